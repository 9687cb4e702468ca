//! Decides which configuration a member has at which applied index.
//!
//! The two are reported separately, and may disagree for a while. On etcd's library, a service may confirm entries
//! before it has applied their membership changes, or the other way round. So a configuration only counts for an
//! index if the member had it for some time before and after it was at that index.
//!
//! These times are the process's *uptime*, which stands still while a sync, a pause or a held thread delays it.

use std::{collections::VecDeque, sync::Arc, time::Duration};

use wavetank_process::{raft_core::LogIndex, service::ReportedMembers};

#[derive(Clone, Default)]
pub(super) struct Configuration {
    /// `None` until the member reports any.
    members: Option<Arc<ReportedMembers>>,
    changed: Duration,
    /// The applied indexes that have not been compared yet, each with the time at which the member reached it.
    stays: VecDeque<(Duration, LogIndex)>,
    /// Lower indexes do not count.
    first_index: LogIndex,
}

impl Configuration {
    /// A member may start with a recent configuration, and then replay older entries. It has caught up with that
    /// configuration at the `highest_index` that its group had at the start.
    pub(super) fn at_start(highest_index: LogIndex) -> Self {
        Self { first_index: highest_index.max(LogIndex(1)), ..Self::default() }
    }

    pub(super) fn change(&mut self, members: &ReportedMembers, applied: LogIndex, now: Duration) {
        if self.members.as_deref() == Some(members) {
            return;
        }
        self.members = Some(Arc::new(members.clone()));
        self.changed = now;
        self.stays.clear();
        self.reach(applied, now);
    }

    pub(super) fn reach(&mut self, applied: LogIndex, now: Duration) {
        if self.members.is_some() && self.first_index <= applied {
            self.stays.push_back((now, applied));
        }
    }

    /// Returns the next index for which the configuration has not changed within the `margin` on either side.
    pub(super) fn take_settled(
        &mut self,
        now: Duration,
        margin: Duration,
    ) -> Option<(LogIndex, Arc<ReportedMembers>)> {
        let earliest = self.changed + margin;
        let latest = now.checked_sub(margin).filter(|latest| earliest <= *latest)?;
        loop {
            let (_, index) = *self.stays.front().filter(|(reached, _)| *reached <= latest)?;
            self.stays.pop_front();
            let left = self.stays.front().map_or(now, |(reached, _)| *reached);
            if earliest < left {
                return Some((index, Arc::clone(self.members.as_ref()?)));
            }
        }
    }
}
