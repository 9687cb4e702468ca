//! Exports scenarios as interaction tests for the `testdata` folder of etcd's raft.
//!
//! The library's test environment does not support restarts, reads, pauses, disk faults or
//! `recover`, and it delivers all messages of one type to a server in a single batch. The exported
//! test therefore ends at the last step that it can fully express, and [asserts](expectation) the
//! state after that step. A crashed or partitioned server is modeled by dropping its messages.
//! Restarts at the very end of a scenario only produce a warning.

mod expectation;

use std::collections::{BTreeMap, BTreeSet};

use wavetank_process::{
    Control, MessageKind, Role,
    raft_core::{NodeId, Transition},
};
use wavetank_sim::{checking::names, cluster::action::Action, script::ScenarioCluster};

use super::{
    Gap, Schedule, Written,
    act::{Act, Done, Names, SentMessage, short_change},
    commented, conversation, numbers,
    sentences::new_leaders,
};

/// The environment wants a snapshot at the beginning, up to this index. All later indexes are higher by it.
const FIRST: u64 = 2;

/// The election timeout of the environment, in heartbeats.
const ELECTION_TICKS: u64 = 3;

/// How many `Ready`s one input can lead to. A lone voter has one each for its pre-vote, its vote, its entry,
/// and the commit of that entry.
const READIES: usize = 4;

impl Schedule {
    /// The scenario as an interaction file.
    pub(crate) fn interaction(&self) -> Written {
        // Each try that meets an obstacle is followed by one that ends before its step.
        let mut steps = self.states.len() - 1;
        let mut first_obstacle = None;
        let mut writer = loop {
            let (acts, later) = self.acts.split_at(self.acts.partition_point(|done| done.step <= steps));
            let last_event = later.first().map_or(u64::MAX, |next| next.event.saturating_sub(1));
            let mut writer = Writer::new(self);
            match writer.write(acts, last_event) {
                Ok(()) => break writer,
                // Not even the beginning can be expressed, so there is nothing to expect.
                Err(obstacle) if obstacle.step == 0 => {
                    let explanation =
                        format!("the test cannot reproduce the initial state: {}", self.sentence(obstacle));
                    return Written { text: commented("#", &explanation), gaps: vec![self.gap(explanation)] };
                }
                Err(obstacle) => {
                    steps = obstacle.step - 1;
                    first_obstacle.get_or_insert(obstacle);
                }
            }
        };
        let mut gaps = self.differences();
        if let Some(obstacle) = first_obstacle {
            let sentence = self.sentence(obstacle);
            writer.comment(&format!("The scenario continues with an unsupported step: {sentence}."));
            let explanation = format!(
                "the test ends after step {steps} of the script because it cannot express this: {sentence}"
            );
            gaps.push(Gap { is_harmless: self.only_restarts_after(steps), ..self.gap(explanation) });
        } else if let Some(violation) = &self.violation {
            writer.comment(&format!("Violation: {}", violation.message));
            let explanation =
                "the test asserts the incorrect state that this implementation reached".to_owned();
            gaps.push(self.gap(explanation));
        }
        let expected = expectation::of(&self.states[steps], &self.commands, &writer.have_got_snapshot);
        Written { text: writer.text + &expected, gaps }
    }

    /// Whether servers only crash and restart after this step. What they recover is up to the application,
    /// so the library has nothing left to do.
    fn only_restarts_after(&self, step: usize) -> bool {
        let mut rest = self.acts.iter().filter(|done| step < done.step);
        rest.all(|done| {
            matches!(
                done.act,
                Act::Do(Action::Crash(_) | Action::Stop(_) | Action::LosePower { .. } | Action::Start(_))
            )
        })
    }

    /// Why the file may say something else than the scenario, even if it has all its steps.
    fn differences(&self) -> Vec<Gap> {
        let mut gaps = Vec::new();
        let limits_messages =
            self.scenario.cluster().max_message_bytes != ScenarioCluster::default().max_message_bytes;
        if self.has_tuning() || limits_messages {
            gaps.push(
                self.gap("the test cannot apply the cluster's `tuning` or `max_message_bytes`".to_owned()),
            );
        }
        gaps.extend(self.missing_conditions());
        if self.scenario.breaks() == Some(names::PROMISES) {
            gaps.push(
                self.gap(
                    "the test cannot detect a message that is sent before its write is durable".to_owned(),
                ),
            );
        }
        let learns_in_election = self.acts.windows(2).any(|pair| {
            let Act::Deliver(number) = pair[1].act else { return false };
            let SentMessage { to, kind, .. } = self.messages[number];
            let commit = |done: &Done| done.shown.get(&to).map(|shown| shown.commit);
            let is_of_election = matches!(
                kind,
                MessageKind::RequestPreVote
                    | MessageKind::RequestPreVoteReply
                    | MessageKind::RequestVote
                    | MessageKind::RequestVoteReply
            );
            let leads = pair[1].shown.get(&to).is_some_and(|shown| shown.role == Role::Leader);
            is_of_election && !leads && commit(&pair[0]) < commit(&pair[1])
        });
        if learns_in_election {
            let explanation = "a server learns of a commit during an election. This never happens in etcd's \
                               raft, so the test may fail there \
                               (https://github.com/etcd-io/etcd/issues/12359)";
            gaps.push(Gap { is_harmless: true, ..self.gap(explanation.to_owned()) });
        }
        gaps
    }
}

/// What the environment counts for a leader. At each election timeout it ends a transfer, and checks its
/// quorum.
#[derive(Default)]
struct Leadership {
    ticks: u64,
    is_transferring: bool,
}

/// An interaction file while it is written.
struct Writer<'s> {
    schedule: &'s Schedule,
    text: String,
    /// The messages that an earlier directive has delivered or dropped along with another one.
    done_early: BTreeSet<usize>,
    leaderships: BTreeMap<NodeId, Leadership>,
    /// The servers whose logs begin where the library's snapshot ends.
    have_got_snapshot: BTreeSet<NodeId>,
}

impl<'s> Writer<'s> {
    fn new(schedule: &'s Schedule) -> Self {
        let mut writer = Self {
            schedule,
            text: commented("#", schedule.scenario.story()),
            done_early: BTreeSet::new(),
            leaderships: BTreeMap::new(),
            have_got_snapshot: BTreeSet::new(),
        };
        writer.directive("log-level none");
        writer.add_nodes();
        writer
    }

    fn add_nodes(&mut self) {
        let scenario = &self.schedule.scenario;
        let cluster = scenario.cluster();
        let members = scenario.founding_members();
        let mut founding = format!("voters=({})", numbers(&members.incoming, ","));
        if !members.learners.is_empty() {
            founding += &format!(" learners=({})", numbers(&members.learners, ","));
        }
        self.directive(&format!(
            "add-nodes {} {founding} index={FIRST} prevote={} checkquorum={} inflight={} step-down-on-removal={}",
            cluster.servers(),
            cluster.pre_vote,
            cluster.check_quorum,
            cluster.max_inflight_messages,
            !cluster.tuning.removed_leader_stays,
        ));
    }

    /// Adds a directive that reports nothing.
    fn directive(&mut self, directive: &str) {
        self.text += &format!("\n{directive}\n----\nok\n");
    }

    /// Adds a directive that gives a server an input, and lets it write, send and apply what follows.
    fn input(&mut self, server: NodeId, directive: &str) {
        self.directive(directive);
        self.directive(&format!("process-ready {}", numbers(&[server; READIES], " ")));
    }

    fn comment(&mut self, comment: &str) {
        self.text += &format!("\n{}", commented("#", comment));
    }

    /// Writes the acts up to this event. The error is the first one that cannot be expressed.
    fn write(&mut self, acts: &'s [Done], last_event: u64) -> Result<(), &'s Done> {
        for (part, end) in conversation::parts(acts) {
            if !self.write_as_stabilize(part, end.min(last_event)) {
                for (place, done) in part.iter().enumerate() {
                    self.write_act(done, &part[place..]).ok_or(done)?;
                }
            }
            for done in part.iter().filter(|done| !done.leaders.is_empty()) {
                self.comment(&new_leaders(done));
                self.leaderships
                    .extend(done.leaders.iter().map(|(leader, _)| (*leader, Leadership::default())));
            }
        }
        Ok(())
    }

    /// Writes a whole conversation in a few directives, if some servers get all their messages in it, and
    /// the others none. It is over with the event `end`.
    fn write_as_stabilize(&mut self, conversation: &[Done], end: u64) -> bool {
        let messages = &self.schedule.messages;
        let mut delivered = Vec::new();
        let mut lost = Vec::new();
        for done in conversation {
            match done.act {
                Act::Deliver(number) => delivered.push(messages[number]),
                Act::Lose(number, _) => lost.push(messages[number]),
                _ => return false,
            }
        }
        let receivers = delivered.iter().map(|message| message.to).collect::<BTreeSet<_>>();
        let losers = lost.iter().map(|message| message.to).collect::<BTreeSet<_>>();
        let is_concerned =
            |message: &SentMessage| receivers.contains(&message.to) || losers.contains(&message.to);
        let is_over = !messages.waiting_after(end).any(|(_, message)| is_concerned(message));
        let is_plain = delivered.iter().all(|message| Names::of(message.kind).is_some())
            && !lost.iter().any(SentMessage::is_snapshot)
            && conversation::is_in_order(conversation);
        if delivered.len() < conversation::SHORT || !receivers.is_disjoint(&losers) || !is_over || !is_plain {
            return false;
        }
        self.directive(&format!("stabilize {}", numbers(&receivers, " ")));
        if !losers.is_empty() {
            self.directive(&format!("deliver-msgs drop=({})", numbers(&losers, ",")));
        }
        self.have_got_snapshot
            .extend(delivered.iter().filter(|message| message.is_snapshot()).map(|message| message.to));
        true
    }

    /// Writes an act, which is the first of these of a conversation. `None` if it cannot be expressed.
    fn write_act(&mut self, done: &Done, rest: &[Done]) -> Option<()> {
        match &done.act {
            Act::Do(Action::Order { server, control }) => self.order(*server, control)?,
            // These show in the messages that are dropped.
            Act::Do(
                Action::Crash(_)
                | Action::Stop(_)
                | Action::LosePower { .. }
                | Action::Abandon(_)
                | Action::Mend { .. }
                | Action::MendAll,
            )
            | Act::Cut(_)
            | Act::Skew
            | Act::Ignore(..) => self.comment(&format!("{}.", self.schedule.sentence(done))),
            // Any other action ends the file, so none is left out silently.
            Act::Do(_) | Act::Read(_) | Act::Settle | Act::Recover | Act::Other => return None,
            Act::Propose(server, command) => {
                self.input(*server, &format!("propose {} {}", server.number(), as_word(command)));
            }
            Act::Deliver(number) | Act::Lose(number, _) if self.done_early.contains(number) => (),
            Act::Deliver(number) => {
                let (message, kind) = self.take_batch(*number, rest)?;
                self.input(message.to, &format!("deliver-msgs {} type={kind}", message.to.number()));
                if message.is_snapshot() {
                    self.have_got_snapshot.insert(message.to);
                }
            }
            // The library would wait for a report that the snapshot is lost, and there is no directive for it.
            Act::Lose(number, _) if self.schedule.messages[*number].is_snapshot() => return None,
            Act::Lose(number, _) => {
                let (message, kind) = self.take_batch(*number, rest)?;
                self.directive(&format!("deliver-msgs drop=({}) type={kind}", message.to.number()));
            }
            Act::Beat(leader) => self.beat(*leader)?,
            Act::Miss(server) => {
                // With a longer timeout of its own, the server does not campaign.
                let timeout = 2 * ELECTION_TICKS - 1;
                self.directive(&format!(
                    "set-randomized-election-timeout {} timeout={timeout}",
                    server.number()
                ));
                self.directive(&format!("tick-election {}", server.number()));
            }
            Act::StepDown(leader) => self.step_down(*leader, done.event)?,
            // The index may be before the end of the library's snapshot.
            Act::Compact(server, _) if self.have_got_snapshot.contains(server) => return None,
            Act::Compact(server, index) => {
                self.directive(&format!("compact {} {}", server.number(), index.0 + FIRST));
            }
        }
        Some(())
    }

    fn order(&mut self, server: NodeId, control: &Control) -> Option<()> {
        let id = server.number();
        let directive = match control {
            Control::Campaign => format!("campaign {id}"),
            Control::Transfer(to) => {
                self.leaderships.insert(server, Leadership { ticks: 0, is_transferring: true });
                format!("transfer-leadership from={id} to={}", to.number())
            }
            Control::Unreachable(peer) => format!("report-unreachable {id} {}", peer.number()),
            Control::Change(change) => {
                let transition = match change.transition {
                    Transition::Automatic => "auto",
                    Transition::JointImplicit => "implicit",
                    Transition::JointExplicit => "explicit",
                };
                format!("propose-conf-change {id} transition={transition}\n{}", short_change(change))
            }
            Control::ForgetLeader => format!("forget-leader {id}"),
            Control::Snapshot | Control::Compact => return None,
        };
        self.input(server, directive.trim_end());
        Some(())
    }

    /// Returns a message and its type in etcd, if one directive can stand for it. A directive affects all
    /// in-flight messages of that type to the same server. So the same must happen to these, before
    /// anything else happens to that server.
    fn take_batch(&mut self, number: usize, acts: &[Done]) -> Option<(SentMessage, &'static str)> {
        let messages = &self.schedule.messages;
        let message = messages[number];
        let (first, rest) = acts.split_first()?;
        let like = messages
            .waiting_after(first.event)
            .filter(|(_, other)| other.to == message.to && other.kind == message.kind)
            .map(|(other, _)| other)
            .filter(|other| !self.done_early.contains(other))
            .collect::<Vec<_>>();
        let is_delivered = matches!(first.act, Act::Deliver(_));
        // For the same server, what happens next, and whether it arrives.
        let next = rest.iter().filter_map(|done| match done.act {
            Act::Deliver(other) if messages[other].to == message.to => Some((other, true)),
            Act::Lose(other, _) if messages[other].to == message.to => Some((other, false)),
            _ => None,
        });
        let next = next.filter(|(other, _)| !self.done_early.contains(other));
        let is_overtaking = is_delivered && like.first().is_some_and(|other| *other < number);
        if is_overtaking || !next.take(like.len()).eq(like.iter().map(|other| (*other, is_delivered))) {
            return None;
        }
        self.done_early.extend(like);
        Some((message, Names::of(message.kind)?.in_etcd))
    }

    fn beat(&mut self, leader: NodeId) -> Option<()> {
        let leadership = self.leaderships.entry(leader).or_default();
        leadership.ticks += 1;
        // The environment's timeout is shorter than the scenario's, so the transfer would end too early.
        if leadership.is_transferring && ELECTION_TICKS <= leadership.ticks {
            return None;
        }
        self.input(leader, &format!("tick-heartbeat {}", leader.number()));
        Some(())
    }

    /// Lets two election timeouts pass: in the first one, the leader may still have heard from a quorum.
    fn step_down(&mut self, leader: NodeId, event: u64) -> Option<()> {
        // The heartbeats of that time have to be dropped, and no others with them.
        let mut waiting = self.schedule.messages.waiting_after(event);
        if waiting.any(|(_, message)| message.kind == MessageKind::Heartbeat) {
            return None;
        }
        let tick = format!("tick-election {}", leader.number());
        self.directive(&tick);
        self.input(leader, &tick);
        let servers =
            (1..=self.schedule.scenario.cluster().servers()).filter_map(NodeId::new).collect::<Vec<_>>();
        self.directive(&format!("deliver-msgs drop=({}) type=MsgHeartbeat", numbers(&servers, ",")));
        Some(())
    }
}

/// A command as one word of a directive.
fn as_word(command: &str) -> String {
    let word = command.replace(|letter: char| !letter.is_ascii_alphanumeric(), "_");
    if word.is_empty() { "_".to_owned() } else { word }
}
