//! Tests an application that has its own log store, standard leader ids, and one bug for each kind of
//! command but `Add`. The commands select the bug, so that openraft is compiled only once.

#![expect(clippy::disallowed_types, reason = "the simulator controls hash maps and clocks on tokio")]

mod log;
#[path = "../common/memory.rs"]
mod memory;

use std::{
    collections::{BTreeSet, HashMap},
    fmt, io,
    time::{SystemTime, UNIX_EPOCH},
};

use memory::{Data, Memory};
use openraft::{impls::leader_id_std::LeaderId, storage::RaftLogStorage};
use serde::{Deserialize, Serialize};
use wavetank::{Commands, Failure, Harness, commands::Client};
use wavetank_openraft_tokio::{Application, LogStore, Openraft, Reply, Request, Server, State, Unserved};

openraft::declare_raft_types!(Types: D = Command, R = u64, LeaderId = LeaderId<u64, u64>, Node = ());

#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(tag = "kind")]
enum Command {
    Add {
        key: String,
    },
    /// Like `Add`, but it is refused if a deposed leader discards its entry.
    AddOrRefuse {
        key: String,
    },
    CountLate,
    Toggle {
        key: String,
    },
    Stamp,
    PickAny,
    KeepIndex,
    Nothing,
}

impl fmt::Display for Command {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Fields {
    totals: HashMap<String, u64>,
    /// A snapshot has a later value than at its index.
    late: u64,
    /// Installing a snapshot keeps the old elements.
    merged: BTreeSet<String>,
    stamp: u128,
    picked: Option<u8>,
    keeps_index: bool,
}

impl Data<Types> for Fields {
    fn apply(&mut self, command: Command) -> u64 {
        match command {
            Command::Add { key } | Command::AddOrRefuse { key } => {
                return *self.totals.entry(key).and_modify(|total| *total += 1).or_insert(1);
            }
            Command::CountLate => self.late += 1,
            Command::Toggle { key } => _ = self.merged.remove(&key) || self.merged.insert(key),
            Command::Stamp => self.stamp = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_millis(),
            Command::PickAny => self.picked = HashMap::from([(1, ()), (2, ())]).into_keys().next(),
            Command::KeepIndex => self.keeps_index = true,
            Command::Nothing => (),
        }
        0
    }

    fn save(&self) -> Vec<u8> {
        serde_json::to_vec(self).unwrap()
    }

    fn amend(&self, saved: &mut Vec<u8>) {
        *saved = Self { late: self.late, ..serde_json::from_slice(saved).unwrap() }.save();
    }

    fn keeps_index(&self) -> bool {
        self.keeps_index
    }

    fn load(&mut self, saved: &[u8]) {
        let old = std::mem::replace(self, serde_json::from_slice(saved).unwrap());
        self.merged.extend(old.merged);
    }
}

struct App;

impl Application for App {
    const NAME: &'static str = "fields";
    type Types = Types;
    type Machine = Memory<Types, Fields>;

    async fn open() -> io::Result<Self::Machine> {
        Ok(Memory::new())
    }

    async fn state(machine: &Self::Machine) -> State {
        State::debug(&machine.0.lock().await.data)
    }

    async fn serve(server: &Server<Self>, request: Request) -> Result<Reply, Unserved> {
        let command = request.decode();
        let refuses_discarded = matches!(command, Command::AddOrRefuse { .. });
        match server.raft().client_write(command).await {
            Err(error) if refuses_discarded && error.forward_to_leader().is_some() => {
                Err(Unserved::Refused { leader: None })
            }
            written => Ok(Reply::new(&written?.data)),
        }
    }

    async fn open_log(_built_in: LogStore<Types>) -> io::Result<impl RaftLogStorage<Types>> {
        log::Log::open()
    }
}

fn harness(generate: fn(&mut Client<'_, '_>) -> Command) -> Harness {
    Harness::application::<Openraft<App>>(Commands::new(generate))
}

fn assert_differs(field: &str, generate: fn(&mut Client<'_, '_>) -> Command) {
    let failure = harness(generate).try_run().unwrap_err();
    println!("{failure}");
    let Failure::Run(run) = &failure else { panic!("no run has failed") };
    let violation = run.violation().unwrap();
    assert_eq!(violation.check, "StateMachineSafety");
    assert!(violation.message.contains(&format!(": {field}")), "{}", violation.message);
}

#[test]
fn a_correct_application_passes() {
    harness(|client| Command::Add { key: client.key() }).enforce("refused-not-committed").seeds(0..60).run();
}

#[test]
fn a_snapshot_that_is_not_a_point_in_time_copy_is_found() {
    assert_differs("late is", |_| Command::CountLate);
}

#[test]
fn a_restore_that_keeps_old_state_is_found() {
    assert_differs("merged[", |client| Command::Toggle { key: client.key() });
}

#[test]
fn an_applied_index_that_differs_from_the_snapshot_is_named() {
    let failure = harness(|_| Command::KeepIndex).try_run().unwrap_err();
    let Failure::Run(run) = &failure else { panic!("{failure}") };
    assert!(run.violation().unwrap().message.contains("`meta.last_log_id`, Some("), "{failure}");
}

#[test]
fn an_apply_that_reads_the_clock_is_found() {
    assert_differs("stamp is", |_| Command::Stamp);
}

#[test]
fn an_apply_that_depends_on_map_order_is_found() {
    assert_differs("picked is", |_| Command::PickAny);
}

#[test]
fn a_state_that_never_changes_does_not_pass() {
    let failure = harness(|_| Command::Nothing).seeds(0..2).try_run().unwrap_err();
    assert!(
        matches!(&failure, Failure::NothingTested { reason, .. } if reason.contains("`state` never changed")),
        "{failure}"
    );
}

const DISCARDED: &str = "tests/applications/discarded_entry_is_committed.ron";

fn assert_wrongly_refused(harness: &Harness, evidence: &str) {
    let Err(failure) = harness.try_play(DISCARDED) else { panic!("the scenario has passed") };
    let report = failure.to_string();
    assert!(report.contains("violates Linearizability") && report.contains(evidence), "{report}");
}

#[test]
fn a_refused_command_that_is_committed_is_a_warning() {
    let harness = harness(|_| Command::Nothing);
    harness.play(DISCARDED);
    assert_wrongly_refused(&harness.enforce("refused-not-committed"), "but it is committed as entry 2@3");
}

#[test]
fn a_refused_command_that_changes_a_reply_is_found() {
    let count = |total: &mut u64, _: &Command| {
        *total += 1;
        *total
    };
    let commands = || Commands::new(|_| Command::Nothing).specification(|_: &Command| (), count);
    for commands in [commands(), commands().without_retries()] {
        assert_wrongly_refused(&Harness::application::<Openraft<App>>(commands), "but it has taken effect");
    }
}
