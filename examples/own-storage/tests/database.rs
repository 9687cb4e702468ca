//! Tests the state on disk below a Raft that is known to be correct, with crashes and power losses.

use std::io;

use own_storage::state::StateStore;
use wavetank::{
    Database, Harness, KvWorkload, StateMachine as _,
    kv::Kv,
    process::{Bytes, RequestId, raft_core::LogIndex},
};

/// A key-value store in memory, which is saved after each command.
struct Store {
    kv: Kv,
    files: StateStore,
}

impl Database for Store {
    const NAME: &'static str = "own-state";

    fn open() -> io::Result<(Self, LogIndex)> {
        let (files, index, state) = StateStore::open("state")?;
        let mut kv = Kv::default();
        if !state.is_empty() {
            kv.restore(&state).map_err(io::Error::other)?;
        }
        Ok((Self { kv, files }, LogIndex(index)))
    }

    fn apply(&mut self, index: LogIndex, id: RequestId, command: &[u8]) -> io::Result<Bytes> {
        let reply = self.kv.apply(id, command);
        self.files.save(index.0, &self.kv.snapshot())?;
        Ok(reply)
    }

    fn snapshot(&self) -> io::Result<Bytes> {
        Ok(self.kv.snapshot())
    }

    fn restore(&mut self, index: LogIndex, snapshot: &[u8]) -> io::Result<()> {
        self.kv.restore(snapshot).map_err(io::Error::other)?;
        self.files.save(index.0, snapshot)
    }

    fn render(command: &[u8]) -> String {
        Kv::render(command)
    }
}

/// With the bug, the test below would fail. This one expects the failure, and `--nocapture` shows it.
#[cfg(not(feature = "fixed"))]
#[test]
fn an_index_without_its_state_is_found() {
    use wavetank::Failure;

    match Harness::database::<Store>(KvWorkload::default()).try_run() {
        Err(failure @ (Failure::Run(_) | Failure::Scenario(_))) => println!("{failure}"),
        Err(failure) => panic!("the test has failed for another reason: {failure}"),
        Ok(_) => panic!("every run passed: if you have fixed the bug, run `cargo test --features fixed`"),
    }
}

#[cfg(feature = "fixed")]
#[test]
fn the_state_survives() {
    Harness::database::<Store>(KvWorkload::default()).run();
}
