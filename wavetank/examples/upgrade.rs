//! Tests a rolling upgrade. All servers start on the old version. From time to time, a server
//! restarts on the new version or rolls back to the old one.
//!
//! [`Audited`] is the next version of the counter in `own_state_machine.rs`. It also counts
//! additions, and stores that count in its snapshots as an extra session for a nonexistent client.
//! The old version treats this as a real session, so its state diverges as soon as it receives a
//! snapshot from an upgraded server.

use bytes::Bytes;
use wavetank::{
    Harness, StateMachine,
    implementation::Upgrade,
    process::{ClientId, RequestId, RestoreError},
};
use wavetank_raft_core::RaftCore;

#[expect(dead_code, reason = "this module is also a standalone example")]
#[path = "own_state_machine.rs"]
mod counter;

use counter::{Counter, CounterWorkload};

/// The fake client whose session stores the number of additions.
const NOBODY: ClientId = ClientId(0);

/// A counter that also tracks the number of additions.
#[derive(Debug, Default)]
struct Audited {
    counter: Counter<true>,
    additions: u64,
}

impl StateMachine for Audited {
    fn is_query(request: &[u8]) -> bool {
        Counter::<true>::is_query(request)
    }

    fn apply(&mut self, id: RequestId, command: &[u8]) -> Bytes {
        self.additions += 1;
        self.counter.apply(id, command)
    }

    fn query(&self, request: &[u8]) -> Bytes {
        self.counter.query(request)
    }

    fn render(command: &[u8]) -> String {
        Counter::<true>::render(command)
    }

    /// Hashes only the state that both versions share.
    fn digest(&self) -> u128 {
        self.counter.digest()
    }

    fn snapshot(&self) -> Bytes {
        let mut told = self.counter.clone();
        told.sessions.insert(NOBODY, (self.additions, 0));
        told.snapshot()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), RestoreError> {
        self.counter.restore(snapshot)?;
        // Snapshots from the old version do not include the count.
        self.additions = self.counter.sessions.remove(&NOBODY).map_or(0, |(additions, _)| additions);
        Ok(())
    }
}

fn harness<S: StateMachine>() -> Harness {
    Harness::state_machine::<RaftCore, S>(CounterWorkload).seeds(0..24).allow_idle("transfer")
}

fn main() {
    match harness::<Counter<true>>().upgraded_to(&harness::<Audited>(), Upgrade::ThereAndBack).try_run() {
        Ok(_) => println!("the old version is compatible with the new one"),
        Err(failure) => println!("{failure}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wavetank::Failure;

    #[test]
    fn a_server_that_misreads_what_the_next_version_has_written_is_found() {
        let failure = harness::<Counter<true>>()
            .upgraded_to(&harness::<Audited>(), Upgrade::ThereAndBack)
            .try_run()
            .unwrap_err();
        let Failure::Run(failed) = failure else { panic!("{failure}") };
        assert_eq!(failed.violation().map(|violation| violation.check.as_str()), Some("StateMachineSafety"));
    }

    #[test]
    fn each_version_is_right_by_itself_and_so_is_an_upgrade_that_changes_no_format() {
        harness::<Audited>().run();
        let summary =
            harness::<Counter<true>>().upgraded_to(&harness::<Counter<true>>(), Upgrade::ThereAndBack).run();
        assert!(20 < summary.faults["upgrade"].effective, "{:?}", summary.faults);
    }
}
