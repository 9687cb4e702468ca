//! A run that is not repeatable leads to its cause.

use std::{
    env,
    process::Command,
    sync::atomic::{AtomicU64, Ordering},
};

use wavetank::{
    Failure, Harness, KvWorkload, StateMachine,
    kv::Kv,
    process::{Bytes, RequestId, RestoreError},
};
use wavetank_raft_core::RaftCore;

/// Stands in for the system clock.
static CLOCK: AtomicU64 = AtomicU64::new(1);

/// A store that remembers when it was last written.
#[derive(Default)]
struct Stamped {
    store: Kv,
    written_at: u64,
}

impl StateMachine for Stamped {
    fn apply(&mut self, id: RequestId, command: &[u8]) -> Bytes {
        self.written_at = CLOCK.fetch_add(1, Ordering::Relaxed);
        self.store.apply(id, command)
    }

    fn is_query(command: &[u8]) -> bool {
        Kv::is_query(command)
    }

    fn query(&self, command: &[u8]) -> Bytes {
        self.store.query(command)
    }

    fn digest(&self) -> u128 {
        self.store.digest() ^ u128::from(self.written_at)
    }

    fn snapshot(&self) -> Bytes {
        self.store.snapshot()
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), RestoreError> {
        self.store.restore(snapshot)
    }
}

/// The test runs itself again to read what it prints.
#[test]
fn an_apply_that_reads_the_clock_is_named_with_its_violation() {
    const IS_CHILD: &str = "UNREPEATABLE_CHILD";
    if env::var_os(IS_CHILD).is_some() {
        let harness = Harness::state_machine::<RaftCore, Stamped>(KvWorkload::default());
        let failure = harness.seeds(0..1).try_run().unwrap_err();
        let Failure::NotRepeatable { difference: Some(difference), violation: Some(violation), .. } =
            &failure
        else {
            panic!("{failure}");
        };
        assert!(difference.contains("in `apply`"), "{difference}");
        assert_eq!(violation.check, "StateMachineSafety");
        for words in ["The runs first differ at event", "also violates StateMachineSafety"] {
            assert!(failure.to_string().contains(words), "{failure}");
        }
        return;
    }
    let mut again = Command::new(env::current_exe().unwrap());
    let child =
        again.args(["an_apply_that_reads_the_clock", "--nocapture"]).env(IS_CHILD, "1").output().unwrap();
    let printed = String::from_utf8_lossy(&child.stderr);
    assert!(child.status.success(), "{printed}");
    assert!(!printed.contains("differ"), "`try_run` returns the report, and does not print it: {printed}");
}
