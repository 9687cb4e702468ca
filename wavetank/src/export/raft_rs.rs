//! Exports scenarios as tests for TiKV's `raft` crate.

use std::collections::BTreeSet;

use wavetank_process::{
    Control,
    raft_core::{MemberChange, Transition},
};
use wavetank_sim::{checking::names, cluster::action::Action};

use super::{
    Gap, Schedule, Written,
    act::{Act, Done, Names, SentMessage, of_members, short_change},
    commented, conversation, numbers,
    sentences::new_leaders,
};

/// What the tests share: a cluster whose messages arrive when a test says so.
const CLUSTER: &str = include_str!("raft_rs_cluster.rs.in");

/// The checks that [`CLUSTER`] has an assertion for.
const ASSERTED: [&str; 4] =
    [names::ELECTION_SAFETY, names::STATE_MACHINE_SAFETY, names::LOG_MATCHING, names::LIVENESS];

/// A file with a test for each of these scenarios.
pub(crate) fn file(schedules: &[Schedule]) -> Written {
    let mut file = Written { text: CLUSTER.to_owned(), gaps: Vec::new() };
    let mut names = BTreeSet::new();
    for schedule in schedules {
        let name = function_name(schedule.scenario.name(), &names);
        let test = schedule.test(&name);
        file.text += &format!("\n{}", test.text);
        file.gaps.extend(test.gaps);
        names.insert(name);
    }
    file
}

/// A name for the test of a scenario. With its prefix it is no keyword, and no name of [`CLUSTER`].
fn function_name(scenario: &str, taken: &BTreeSet<String>) -> String {
    let words =
        scenario.split(|letter: char| !letter.is_ascii_alphanumeric()).filter(|word| !word.is_empty());
    let plain = ["scenario"].into_iter().chain(words).collect::<Vec<_>>().join("_").to_lowercase();
    let numbered = (2..).map(|number| format!("{plain}_{number}"));
    let mut candidates = [plain.clone()].into_iter().chain(numbered);
    candidates.find(|name| !taken.contains(name)).expect("the numbers have no end")
}

impl Schedule {
    fn test(&self, name: &str) -> Written {
        let mut body = self.beginning();
        let mut gaps = Vec::<Gap>::new();
        for done in conversation::settled(&self.acts, &self.messages) {
            let sentence = self.sentence(&done);
            if let Act::Ignore(..) | Act::Skew = done.act {
                body += &commented("//", &format!("{sentence}."));
            } else if let Some(call) = self.call(&done) {
                let remark = if done.leaders.is_empty() {
                    String::new()
                } else {
                    format!(" //{}", new_leaders(&done))
                };
                body += &format!("cluster.{call};{remark}\n");
            } else {
                body += &commented("//", &format!("Unsupported step: {sentence}."));
                gaps.push(self.gap(format!("the test cannot express this: {sentence}")));
            }
        }
        // One is enough to know that the test is a draft.
        gaps.truncate(1);
        if self.has_tuning() {
            gaps.push(self.gap("the test cannot apply the cluster's `tuning`".to_owned()));
        }
        gaps.extend(self.missing_conditions());
        body += "cluster.work();\n";
        let mut attribute = String::new();
        match &self.violation {
            None if gaps.is_empty() => body += &self.assertions(),
            None => (),
            Some(violation) => {
                let asserted = ASSERTED.into_iter().find(|check| *check == violation.check);
                match violation.cause.panic().map(|panic| &*panic.message).or(asserted) {
                    Some(expected) => attribute = format!("#[should_panic(expected = {expected:?})]\n"),
                    None => {
                        body += &commented("//", &format!("No assertion covers this violation: {violation}"));
                        gaps.push(self.gap(format!("the test has no assertion for {}", violation.check)));
                    }
                }
            }
        }
        let body = body.lines().map(|line| format!("    {line}\n")).collect::<String>();
        let story = commented("///", self.scenario.story());
        Written { text: format!("{story}#[test]\n{attribute}fn {name}() {{\n{body}}}\n"), gaps }
    }

    /// The statements that start the cluster.
    fn beginning(&self) -> String {
        let cluster = self.scenario.cluster();
        let members = self.scenario.founding_members();
        let lines = [
            "let config = Config {".to_owned(),
            format!("    pre_vote: {},", cluster.pre_vote),
            format!("    check_quorum: {},", cluster.check_quorum),
            format!("    max_size_per_msg: {},", cluster.max_message_bytes),
            format!("    max_inflight_msgs: {},", cluster.max_inflight_messages),
            "    ..Config::default()".to_owned(),
            "};".to_owned(),
            format!(
                "let mut cluster = Cluster::new({}, &[{}], &[{}], config);",
                cluster.servers(),
                numbers(&members.incoming, ", "),
                numbers(&members.learners, ", ")
            ),
        ];
        let mut text = lines.join("\n") + "\n";
        if cluster.tuning.removed_leader_stays {
            text += "cluster.removed_leader_stays = true;\n";
        }
        text
    }

    /// The assertions on the term, the log and the commit index of each member that is up in the end.
    fn assertions(&self) -> String {
        // `recover` has its own assertion, and goes its own way.
        if self.acts.iter().any(|done| done.act == Act::Recover) {
            return String::new();
        }
        let states = self.states.last().into_iter().flat_map(of_members).filter(|(_, state)| state.is_up);
        let assertions = states.map(|(server, state)| {
            let shown = state.shown;
            format!(
                "assert_eq!(cluster.state({}), State {{ term: {}, last_term: {}, last_index: {}, commit: {} }});\n",
                server.number(),
                shown.term.0,
                shown.last.term.0,
                shown.last.index.0,
                shown.commit.0
            )
        });
        assertions.collect()
    }

    /// An act as a call of [`CLUSTER`]; `None` if it cannot do this.
    fn call(&self, done: &Done) -> Option<String> {
        Some(match &done.act {
            Act::Do(Action::Order { server, control }) => order(server.number(), control)?,
            Act::Do(Action::Crash(server) | Action::Stop(server) | Action::LosePower { server, .. }) => {
                format!("stop({})", server.number())
            }
            Act::Do(Action::Start(server)) => format!("start({})", server.number()),
            Act::Do(Action::Stall { server, after: 0 }) => format!("hang({})", server.number()),
            Act::Do(Action::Mend { from, to }) => {
                format!("cuts().remove(&({}, {}))", from.number(), to.number())
            }
            Act::Do(Action::MendAll) => "cuts().clear()".to_owned(),
            // Any other action is a gap, so none is left out silently.
            Act::Do(_) | Act::Other | Act::Ignore(..) | Act::Skew => return None,
            Act::Propose(server, command) => {
                format!("server({}).propose(vec![], {command:?}.into()).unwrap()", server.number())
            }
            Act::Read(server) => format!("read({})", server.number()),
            Act::Deliver(number) => self.call_with_message("deliver", *number, done.event)?,
            Act::Lose(number, _) => self.call_with_message("take", *number, done.event)?,
            Act::Settle => "settle()".to_owned(),
            Act::Beat(server) => format!("server({}).ping()", server.number()),
            Act::Miss(server) => format!("miss_leader({})", server.number()),
            Act::Cut(links) => {
                let links = links.iter().map(|(from, to)| (from.number(), to.number())).collect::<Vec<_>>();
                format!("cuts().extend({links:?})")
            }
            Act::StepDown(server) => format!("step_down({})", server.number()),
            Act::Compact(server, index) => format!("compact({}, {})", server.number(), index.0),
            Act::Recover => "recover()".to_owned(),
        })
    }

    /// Whether the crate sends the snapshot of this message at the same moment as the scenario does.
    fn is_snapshot_sent_alike(&self, number: usize) -> bool {
        // It sends another snapshot only after a report on the first, and the tests make none.
        let is_for_same_server =
            |other: &SentMessage| other.is_snapshot() && other.to == self.messages[number].to;
        let is_first = !self.messages[..number].iter().rev().any(is_for_same_server);
        // Its storage makes a snapshot at once, while a new member of the scenario waits for the next one.
        let is_change =
            |done: &Done| matches!(done.act, Act::Do(Action::Order { control: Control::Change(_), .. }));
        is_first && !self.acts.iter().any(is_change)
    }

    /// A call that names the message of this number, in this event.
    fn call_with_message(&self, method: &str, number: usize, event: u64) -> Option<String> {
        let message = self.messages[number];
        let kind = Names::of(message.kind)?.in_raft_rs;
        if message.is_snapshot() && !self.is_snapshot_sent_alike(number) {
            return None;
        }
        let earlier = self.messages.waiting_after(event).take_while(|(other, _)| *other < number);
        let overtaken = earlier.filter(|(_, other)| {
            (other.from, other.to, other.kind) == (message.from, message.to, message.kind)
        });
        let call = format!("{method}({}, {}, {kind})", message.from.number(), message.to.number());
        Some(match overtaken.count() {
            0 => call,
            count => format!("overtaking({count}).{call}"),
        })
    }
}

/// An order of an operator as a call.
fn order(server: u64, control: &Control) -> Option<String> {
    Some(match control {
        Control::Campaign => format!("server({server}).campaign().unwrap()"),
        Control::Transfer(to) => format!("server({server}).transfer_leader({})", to.number()),
        Control::Unreachable(peer) => format!("server({server}).report_unreachable({})", peer.number()),
        // The crate has no updates.
        Control::Change(change)
            if change.changes.iter().any(|one| matches!(one, MemberChange::Update(_))) =>
        {
            return None;
        }
        Control::Change(change) => {
            let transition = match change.transition {
                Transition::Automatic => "Auto",
                Transition::JointImplicit => "Implicit",
                Transition::JointExplicit => "Explicit",
            };
            format!("change({server}, {transition}, {:?})", short_change(change))
        }
        Control::ForgetLeader | Control::Snapshot | Control::Compact => return None,
    })
}
