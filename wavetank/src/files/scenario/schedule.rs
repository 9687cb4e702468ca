//! Writes a scenario for the maintainers of a Raft: as numbered sentences, and as tests of two
//! projects.
//!
//! A [listener] hears what was done when the scenario was played. The result is a list of
//! [acts](Act), and [`Done::words`] has each act in the words of all three forms.

mod listener;
mod words;
mod sentences;
mod interaction;
mod raft_rs;

use std::{collections::BTreeMap, ops::Range};

use wavetank_process::{Observation, raft_core::NodeId};

use super::{Mistake, Scenario, play::player};
use crate::{
    action::Action,
    checks::Violation,
    cluster::Keep,
    report,
    run::{Subject, Verdict},
};

pub(crate) use raft_rs::file as raft_rs;

/// What happened when a scenario was played.
#[derive(Debug)]
pub(crate) struct Schedule {
    scenario: Scenario,
    acts: Vec<Done>,
    mail: Vec<UnderWay>,
    violation: Option<Violation>,
}

/// A message between servers, and the events in which it was sent, and arrived or was dropped.
type UnderWay = (Mail, Range<u64>);

/// An act, and what is known about it.
#[derive(Clone, Debug)]
struct Done {
    act: Act,
    /// The number of its event.
    event: u64,
    /// The act, or the content of its message, as a trace shows it.
    trace: String,
    /// Sentences that name the servers which lead from then on.
    leaders: String,
    /// The states of all servers after the act, and whether each believes that it votes.
    states: BTreeMap<NodeId, (Observation, bool)>,
}

/// Something that is done to a cluster. Servers are numbers.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Act {
    /// An order, a fault or a restart. An election that a timer starts is an order, too.
    Do(Action),
    /// A leader gets a client's command.
    Propose(u64, String),
    /// A leader is asked to confirm that it leads, for a read.
    Read(u64),
    Deliver(Mail),
    Lose(Mail),
    /// Messages arrive until none is under way.
    Settle,
    /// The heartbeat timer of a leader fires.
    Beat(u64),
    /// For an election timeout, a server has not heard from its leader.
    Miss(u64),
    /// Links are cut, from one server to another.
    Cut(Vec<(u64, u64)>),
    /// A leader that does not hear from a quorum steps down.
    StepDown(u64),
    /// A server discards its entries up to this index.
    Compact(u64, u64),
    /// All faults are healed, and time passes.
    Recover,
    /// What only sentences can say.
    Other,
}

/// A message between servers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct Mail {
    /// The event in which it was sent.
    sent: u64,
    from: u64,
    to: u64,
    kind: &'static str,
}

impl Schedule {
    /// Plays a scenario, and lists what was done.
    ///
    /// # Errors
    /// When the script has a mistake.
    pub(crate) fn of<'p>(scenario: &Scenario, subject: impl Fn() -> Subject<'p>) -> Result<Self, Mistake> {
        let outcome = super::play(scenario, subject());
        let violation = match outcome.verdict? {
            Verdict::Fail(violation) => Some(violation),
            Verdict::Pass | Verdict::Inconclusive(_) => None,
        };
        let (acts, ends) = listener::hear(scenario, &outcome.trace);
        let until = |mail: Mail| (mail, mail.sent..ends.get(&mail).copied().unwrap_or(u64::MAX));
        let mail = sent(scenario, subject())?.into_iter().map(until).collect::<Vec<_>>();
        Ok(Self { scenario: scenario.clone(), acts: joined(&acts, &mail), mail, violation })
    }

    /// The check that the scenario's file names, if this implementation does not violate it.
    pub(crate) fn missing_violation(&self) -> Option<&str> {
        self.scenario.breaks().filter(|_| self.violation.is_none())
    }

    /// The other messages of this kind that wait for the same server.
    fn like<'a>(&'a self, mail: &'a Mail, event: u64) -> impl Iterator<Item = &'a Mail> {
        let waiting = self.mail.iter().filter(move |(_, time)| time.start < event && event < time.end);
        waiting
            .map(|(other, _)| other)
            .filter(move |other| *other != mail && (other.to, other.kind) == (mail.to, mail.kind))
    }

    /// The voters, the learners and the other servers at the beginning, separated in this way.
    fn servers(&self, name: &str, separator: &str) -> [String; 3] {
        let cluster = &self.scenario.cluster;
        let mut ids = 1..;
        [cluster.voters, cluster.learners, cluster.spares].map(|count| {
            let ids = ids.by_ref().take(count as usize).map(|id: u64| format!("{name}{id}"));
            ids.collect::<Vec<_>>().join(separator)
        })
    }

    /// The position of the recovery phase.
    fn recovery(&self) -> usize {
        self.acts.iter().position(|done| done.act == Act::Recover).unwrap_or(self.acts.len())
    }
}

/// Every message between servers that the script leads to.
fn sent(scenario: &Scenario, subject: Subject<'_>) -> Result<Vec<Mail>, Mistake> {
    let mut player = player(scenario, subject, Keep::default())?;
    for scripted in scenario.script.iter().chain(&scenario.then) {
        if player.cluster().violation().is_some() {
            break;
        }
        _ = player.take(&scripted.step);
    }
    let mail = player.cluster().messages().iter().filter_map(|message| {
        let (from, to) = (message.from.server()?.number(), message.to.server()?.number());
        Some(Mail { sent: message.id.event, from, to, kind: message.payload.kind() })
    });
    Ok(mail.collect())
}

/// A conversation of fewer messages is written message by message.
const SHORT: usize = 3;

/// The same acts, with conversations that leave nothing under way as [`Act::Settle`], and without
/// heartbeats that change nothing.
fn joined(acts: &[Done], mail: &[UnderWay]) -> Vec<Done> {
    let arrives = |done: &Done| matches!(done.act, Act::Deliver(_) | Act::Settle);
    let mut joined = Vec::<Done>::new();
    let mut parts = acts.chunk_by(|one, next| arrives(one) && arrives(next)).peekable();
    while let Some(part) = parts.next() {
        let last = &part[part.len() - 1];
        // Until then, disks may complete writes, on which more messages depend.
        let next = parts.peek().map_or(u64::MAX, |next| next[0].event.max(last.event + 1));
        let is_settled = !mail.iter().any(|(_, time)| time.start < next && last.event < time.end);
        // Otherwise it may matter that a message has overtaken another.
        let is_ordered = part.is_sorted_by_key(|done| match &done.act {
            Act::Deliver(mail) => mail.sent,
            _ => 0,
        });
        if is_settled && is_ordered && SHORT <= part.len() {
            let leaders = part.iter().map(|done| &*done.leaders).collect();
            joined.push(Done { act: Act::Settle, leaders, ..last.clone() });
        } else {
            joined.extend_from_slice(part);
        }
        let beat = joined.iter().rposition(|done| !arrives(done)).unwrap_or(0);
        if let [before, Done { act: Act::Beat(_), .. }, ..] = &joined[beat.saturating_sub(1)..]
            && is_settled
            && joined.last().is_some_and(|last| last.states == before.states)
        {
            joined.truncate(beat);
        }
    }
    joined
}

/// A text as lines of comments.
fn commented(mark: &str, text: &str) -> String {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    report::wrapped_behind(&format!("{mark} "), &text).join("\n") + "\n"
}

/// A comment in place of an act that a test cannot do.
fn impossible(mark: &str, sentence: &str) -> String {
    commented(mark, &format!("Not possible here: {sentence}."))
}
