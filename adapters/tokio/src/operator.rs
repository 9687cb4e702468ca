//! Notices an operator request that a server other than the leader neither completes nor refuses.

use std::sync::{Arc, OnceLock};

use wavetank_process::Control;

/// Receives the result of an operator request. An error is a refusal.
pub(crate) type Reply = Arc<OnceLock<Result<(), String>>>;

/// How many election timeouts the rule `operator-answered` allows.
const TIMEOUTS: u64 = 2;

/// The requests that are still open on a server that has not been the leader since they arrived.
#[derive(Default)]
pub(crate) struct OpenRequests {
    /// Each request, and for how many nanoseconds it has been open.
    requests: Vec<(Reply, u64)>,
}

impl OpenRequests {
    /// Watches a request, if only a leader can carry it out. Others may wait for the disk or for an
    /// election.
    pub(crate) fn watch(&mut self, control: &Control, reply: &Reply) {
        if matches!(control, Control::Transfer(_) | Control::Change(_)) {
            self.requests.push((Arc::clone(reply), 0));
        }
    }

    /// Lets time pass, and returns `true` if a request has now been open for too long.
    pub(crate) fn is_overdue_after(
        &mut self,
        span: u64,
        election_timeout: u64,
        is_leader: impl FnOnce() -> bool,
    ) -> bool {
        self.requests.retain(|(reply, _)| reply.get().is_none());
        // A leader may wait for its followers for any time.
        if !self.requests.is_empty() && is_leader() {
            self.requests.clear();
        }
        let open = self.requests.len();
        self.requests.retain_mut(|(_, waited)| {
            *waited += span;
            *waited <= TIMEOUTS * election_timeout
        });
        self.requests.len() < open
    }
}
