//! Tests openraft itself, with wavetank's key-value store as the application. The exam's questions need
//! that store.

#[path = "common/memory.rs"]
mod memory;

use std::{fmt, io};

use memory::{Data, Memory};
use openraft::ReadPolicy;
use serde::{Deserialize, Serialize};
use wavetank::{Harness, StateMachine, kv::Kv, process::frame_command};
use wavetank_openraft_tokio::{Application, Openraft, Reply, Request, Server, State, Unserved, shared};

openraft::declare_raft_types!(Types: D = Framed, R = Vec<u8>);

/// A command with the id of its request.
#[derive(Debug, Serialize, Deserialize)]
struct Framed(Vec<u8>);

impl fmt::Display for Framed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.escape_ascii().fmt(f)
    }
}

impl Data<Types> for Kv {
    fn apply(&mut self, command: Framed) -> Vec<u8> {
        wavetank_tokio::apply(self, &command.0).into()
    }

    fn save(&self) -> Vec<u8> {
        self.snapshot().into()
    }

    fn load(&mut self, saved: &[u8]) {
        self.restore(saved).unwrap();
    }
}

struct Store<const USES_LEASES: bool = false>;

impl<const USES_LEASES: bool> Application for Store<USES_LEASES> {
    const NAME: &'static str = if USES_LEASES { "openraft-0.10-leases" } else { "openraft-0.10" };
    type Types = Types;
    type Machine = Memory<Types, Kv>;

    async fn open() -> io::Result<Self::Machine> {
        shared(async { Ok(Memory::new()) }).await
    }

    async fn state(machine: &Self::Machine) -> State {
        State::debug(&machine.0.lock().await.data.digest())
    }

    async fn serve(server: &Server<Self>, request: Request) -> Result<Reply, Unserved> {
        if Kv::is_query(&request.bytes) {
            let policy = if USES_LEASES { ReadPolicy::LeaseRead } else { ReadPolicy::ReadIndex };
            server.raft().ensure_linearizable(policy).await?;
            return Ok(Reply(server.shared::<Self::Machine>().0.lock().await.data.query(&request.bytes)));
        }
        let command = Framed(frame_command(request.id, &request.bytes).into());
        Ok(Reply(server.raft().client_write(command).await?.data.into()))
    }
}

const KNOWN: &str = "tests/known.ron";

#[test]
fn random_runs_of_openraft_pass_and_change_the_members() {
    // `run` also fails if a check or a fault stays idle.
    let summary = Harness::server::<Openraft<Store>>().known_failures(KNOWN).run();
    assert!(summary.passed < summary.changes, "only {} membership changes took effect", summary.changes);
}

#[test]
fn the_exam_passes() {
    Harness::server::<Openraft<Store>>().known_failures(KNOWN).exam();
}

#[test]
fn random_runs_of_openraft_pass_with_lease_reads() {
    Harness::server::<Openraft<Store<true>>>().seeds(200..300).run();
}

#[test]
fn lease_reads_pass_all_questions() {
    Harness::server::<Openraft<Store<true>>>().exam();
}

#[test]
fn late_flushes_broken_connections_and_delayed_transfers_pass() {
    assert_eq!(Harness::server::<Openraft<Store>>().play_folder("tests/scenarios").len(), 3);
}
