//! Tests an application that keeps its log and its state in one redb file.

mod db;
mod log;
mod sum;

use std::io;

use db::Db;
use openraft::storage::RaftLogStorage;
use sum::Sum;
use wavetank::{Amount, Commands, Failure, FaultModel, Harness, commands::Client};
use wavetank_openraft_tokio::{Application, LogStore, Openraft, State, shared};

openraft::declare_raft_types!(Types: D = u64, R = u64);

/// The log store commits this command without a sync, which is a bug.
const HASTY: u64 = 100;

impl Application for Sum {
    const NAME: &'static str = "redb";
    const IS_PERSISTENT: bool = true;
    type Types = Types;
    type Machine = Self;

    async fn open() -> io::Result<Self> {
        Self::load(shared(async { Db::open() }).await?)
    }

    async fn open_log(_built_in: LogStore<Types>) -> io::Result<impl RaftLogStorage<Types>> {
        shared(async { Db::open() }).await
    }

    async fn state(sum: &Self) -> State {
        State::debug(&sum.total())
    }
}

fn harness(generate: fn(&mut Client<'_, '_>) -> u64) -> Harness {
    // If the file system drops the data of a failed sync, redb's repair relies on pages that are only cached.
    let faults = FaultModel { failed_syncs: Amount::NONE, ..FaultModel::default() };
    Harness::application::<Openraft<Sum>>(Commands::new(generate)).faults(faults)
}

#[test]
fn random_runs_pass() {
    harness(|client| 1 + client.below(9)).run();
}

#[test]
fn a_commit_without_a_sync_is_found() {
    let failure = harness(|_| HASTY).try_run().unwrap_err();
    let Failure::Run(run) = &failure else { panic!("{failure}") };
    assert!(["Promises", "CommitDurability"].contains(&&*run.violation().unwrap().check), "{failure}");
}
