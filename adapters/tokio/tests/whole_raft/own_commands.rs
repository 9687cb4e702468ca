//! The same Raft with an application's own state machine and commands, and without client sessions.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
};

use serde::{Deserialize, Serialize};
use wavetank::{Amount, Commands, Failure, FaultModel, Harness};
use wavetank_sim::script::Step;
use wavetank_tokio::{
    Content, Machine, State, Store, Tokio,
    process::{Boot, message},
};

use crate::raft::{Design, Server, Written};

#[derive(Serialize, Deserialize)]
enum Command {
    Add { key: String },
    Visit,
    Nothing,
    Register(String),
}

#[derive(Debug, Default, Serialize, Deserialize)]
struct Counters {
    totals: BTreeMap<String, u64>,
    /// Snapshots lack this field.
    #[serde(skip)]
    visits: u64,
    names: BTreeSet<String>,
}

impl Machine for Counters {
    type Command = Command;
    type Reply = u64;

    fn apply(&mut self, command: Command) -> u64 {
        match command {
            Command::Add { key } => {
                return *self.totals.entry(key).and_modify(|total| *total += 1).or_insert(1);
            }
            Command::Nothing => (),
            Command::Visit => self.visits += 1,
            Command::Register(name) => assert!(self.names.insert(name), "a name is registered twice"),
        }
        0
    }

    fn state(&self) -> State {
        State::debug(self)
    }

    fn snapshot(&self) -> Vec<u8> {
        message::encode(self).into()
    }

    fn restore(&mut self, snapshot: &[u8]) {
        *self = message::decode(snapshot).unwrap();
    }
}

struct Own;

impl Design for Own {
    fn open(boot: &Boot, describe: fn(&Written) -> (u64, Content)) -> io::Result<Store<Written>> {
        Store::open_with::<Counters>(boot, describe)
    }
}

fn harness(commands: Commands) -> Harness {
    Harness::application::<Tokio<Server<Own>>>(commands)
}

fn additions() -> Commands {
    Commands::new(|client| Command::Add { key: client.key() })
}

fn counted(commands: Commands) -> Commands {
    let key =
        |command: &Command| if let Command::Add { key } = command { key.clone() } else { String::new() };
    commands.specification(key, |total: &mut u64, _: &Command| {
        *total += 1;
        *total
    })
}

/// Runs a few seeds in which many replies are lost. They are too few to inject every fault.
fn lossy_runs(commands: Commands) -> Result<(), String> {
    let model = FaultModel {
        voters: Amount::exactly(3),
        loss_permille: Amount::exactly(100),
        storm_events: Amount::exactly(1_500),
        ..FaultModel::without_faults()
    };
    match harness(commands).faults(model).seeds(0..1).try_run() {
        Ok(_) => Ok(()),
        Err(Failure::Idle { checks, .. }) if !checks.iter().any(|idle| idle == "Linearizability") => Ok(()),
        // The report is wrapped.
        Err(failure) => Err(failure.to_string().split_whitespace().collect::<Vec<_>>().join(" ")),
    }
}

#[test]
fn a_field_that_a_snapshot_lacks_is_named() {
    let steps = r##"campaign(n1), settle, ask(command: r#""Visit""#), settle, snapshot(n2), crash(n2), restart(n2),
        run_for("100ms")"##;
    let failure = harness(additions()).try_play(steps).unwrap_err().to_string();
    let failure = failure.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(failure.contains("visits is `1` on n1, and `0` on n2"), "{failure}");
}

#[test]
fn commands_appear_as_values_in_steps_and_traces() {
    let step = r##"ask(to: n1, command: r#"{"Add":{"key":"k1"}}"#)"##;
    assert_eq!(step.parse::<Step>().unwrap().to_string(), step);
    let messages =
        harness(additions()).play(format!("campaign(n1), settle, {step}, settle").as_str()).messages();
    assert!(messages.contains(r#"{"Add":{"key":"k1"}}"#), "{messages}");
    let failure = harness(additions()).try_play(r#"ask(to: n1, command: "7")"#).unwrap_err().to_string();
    assert!(failure.contains("invalid command"), "{failure}");
}

#[test]
#[ignore = "needs many runs"]
fn a_wrong_reply_that_a_retry_explains_is_reported_as_such() {
    assert_eq!(lossy_runs(additions()), Ok(()), "without a specification, replies are not checked");
    let failure = lossy_runs(counted(additions())).unwrap_err();
    assert!(failure.contains("taken effect twice") && failure.contains("without_retries"), "{failure}");
}

#[test]
fn a_panic_that_needs_a_retry_is_reported_as_such() {
    let failure = lossy_runs(Commands::new(|client| Command::Register(client.value()))).unwrap_err();
    assert!(
        failure.contains("registered twice") && failure.contains("a client retries a request"),
        "{failure}"
    );
}

#[test]
fn without_retries_no_command_is_applied_twice() {
    assert_eq!(lossy_runs(counted(additions().without_retries())), Ok(()));
    let steps = r##"campaign(n1), settle, ask(command: r#""Visit""#), retry(to: n1)"##;
    let failure = harness(additions().without_retries()).try_play(steps).unwrap_err().to_string();
    assert!(failure.contains("never retry"), "{failure}");
}

#[test]
fn a_constant_state_does_not_pass() {
    let failure = lossy_runs(Commands::new(|_| Command::Nothing)).unwrap_err();
    assert!(failure.contains("`state` never changed"), "{failure}");
}

/// The last reply is wrong. The checker would have to try every order of the unanswered commands to show that.
#[test]
fn replies_that_were_not_checked_do_not_pass() {
    let remember = |seen: &mut Vec<String>, command: &Command| {
        let Command::Register(name) = command else { return 1 };
        seen.push(name.clone());
        0
    };
    let commands = Commands::new(|client| Command::Register(client.value()));
    let harness = harness(commands.specification(|_: &Command| (), remember));
    let unanswered = (0..10).map(|name| format!(r##"ask(to: n3, command: r#"{{"Register":"{name}"}}"#),"##));
    let steps = format!(
        r##"campaign(n1), settle, crash(n3), {} ask(to: n1, command: r#""Visit""#), settle"##,
        String::from_iter(unanswered)
    );
    let failure = harness.try_play(steps.as_str()).unwrap_err().to_string();
    assert!(failure.contains("budget"), "{failure}");
}

#[test]
#[ignore = "needs many runs"]
fn a_search_does_not_pass_if_many_of_its_runs_were_not_checked() {
    // This model is correct, but each order of the commands gives it another state.
    let remember = |seen: &mut Vec<String>, command: &Command| {
        let Command::Add { key } = command else { unreachable!() };
        seen.push(key.clone());
        seen.iter().filter(|other| *other == key).count()
    };
    let commands = additions().without_retries().specification(|_: &Command| (), remember);
    let model = FaultModel { voters: Amount::exactly(3), ..FaultModel::default() };
    let failure = harness(commands).faults(model).seeds(0..8).try_run().unwrap_err();
    assert!(
        matches!(&failure, Failure::NothingTested { reason, .. } if reason.contains("its budget")),
        "{failure}"
    );
}
