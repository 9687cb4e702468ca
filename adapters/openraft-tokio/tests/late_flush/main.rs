//! Tests an application whose log store flushes in the background, as openraft recommends. Its servers use
//! and apply entries that are not on their own disks yet.

mod files;
mod log;
mod sum;

use std::io;

use openraft::storage::RaftLogStorage;
use sum::Sum;
use wavetank::{Commands, Failure, Harness, commands::Client};
use wavetank_openraft_tokio::{Application, LogStore, Openraft, State};

openraft::declare_raft_types!(Types: D = u64, R = u64);

/// For this command, the log store calls back without a flush, which is a bug.
const HASTY: u64 = 100;

impl Application for Sum {
    const NAME: &'static str = "sum";
    type Types = Types;
    type Machine = Self;

    async fn open() -> io::Result<Self> {
        Self::load()
    }

    async fn state(sum: &Self) -> State {
        State::debug(&sum.total())
    }

    async fn open_log(_built_in: LogStore<Types>) -> io::Result<impl RaftLogStorage<Types>> {
        log::Log::open()
    }
}

fn harness(generate: fn(&mut Client<'_, '_>) -> u64) -> Harness {
    Harness::application::<Openraft<Sum>>(Commands::new(generate))
}

#[test]
fn random_runs_pass() {
    harness(|client| 1 + client.below(9)).seeds(0..40).run();
}

#[test]
fn entries_may_be_used_before_they_are_flushed() {
    assert_eq!(harness(|_| 1).play_folder("tests/late_flush/scenarios").len(), 5);
}

#[test]
fn a_callback_before_the_flush_is_found() {
    let failure = harness(|_| HASTY).try_run().unwrap_err();
    let Failure::Run(run) = &failure else { panic!("{failure}") };
    assert!(["Promises", "CommitDurability"].contains(&&*run.violation().unwrap().check), "{failure}");
}
