//! The checks: each compares every run with one invariant, after every event.
//!
//! The simulator passes [facts](Fact) to a check, one at a time. Each fact is about one server, but
//! the check may look at the whole [cluster](ObservedServer) at that moment. The check also reports
//! whether it was *exercised*, that is, whether the fact could have been a violation. A check that
//! was never exercised has proved nothing. The counters of a run show this.
//!
//! Built-in checks share identifiers with the implementations, but no logic. They [count
//! quorums](crate::members) themselves, and read the configurations from the logs. An [independent
//! reader](crate::audit) reads the disk for them. So one bug cannot affect both an implementation
//! and the check that should find it. Only without such a reader do the checks use the members that
//! an implementation reports.
//!
//! Some checks look at steps, not outcomes: which votes elected a leader, where a term came from,
//! why a leader committed. The chain of accidents in Figure 8 is seldom complete in a random run.
//! But its wrong step, committing an entry of an earlier term by counting, happens in almost every
//! run of an implementation with that bug.
//!
//! For a check of your own, implement [`Check`] and pass it to the simulator. To add a built-in
//! check, implement `BuiltIn` in a file beside the others, and add a line to [`built_in`], and its name to
//! [`names`]. To prove that the check fires,
//! add a Raft that violates the invariant to `wavetank/tests/seeds/broken.rs`.
//! `UPDATE_GOLDEN=1 cargo test --test tidy` then lists the check in `docs/checks.md`.
//!
//! A check runs only when there is a fact. For a time limit, compare [`ObservedServer::clock`] when the
//! leader sends a heartbeat, as `step_down.rs` does. Before a check demands progress, ask whether a
//! correct leader without a quorum could make it.

mod configurations;
mod appended;
mod observed;
mod vote_request;
mod election_safety;
mod election_quorum;
mod pre_vote_quorum;
mod term_origin;
mod votes;
mod promises;
mod monotonic;
mod recovery;
mod leader_append_only;
mod log_matching;
mod state_machine_safety;
mod leader_completeness;
mod commit_term;
mod commit_durability;
mod configuration_safety;
mod snapshots;
mod catch_up;
mod step_down;
mod fresh_answers;
mod set;

use std::{
    collections::BTreeSet,
    fmt,
    hash::{Hash, Hasher},
    sync::Arc,
};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use wavetank_process::{
    ClientId, Description, Observation, RequestId, Role, StateHasher,
    raft_core::{LogIndex, LogSlice, NodeId, Term},
};

use crate::checking::{members::Members, names, rules::RULES};

pub use catch_up::CatchUp;
pub use commit_durability::CommitDurability;
pub use commit_term::CommitTerm;
pub use configuration_safety::ConfigurationSafety;
pub(crate) use configurations::Configurations;
pub use election_quorum::ElectionQuorum;
pub use election_safety::ElectionSafety;
pub use fresh_answers::FreshAnswers;
pub use leader_append_only::LeaderAppendOnly;
pub use leader_completeness::LeaderCompleteness;
pub use log_matching::LogMatching;
pub use monotonic::Monotonic;
pub use observed::ObservedServer;
pub(crate) use observed::SharedAuditor;
pub use pre_vote_quorum::PreVoteQuorum;
pub use promises::Promises;
pub use recovery::Recovery;
pub(crate) use set::{CheckSet, Found};
pub use snapshots::SnapshotDurability;
pub use state_machine_safety::StateMachineSafety;
pub use step_down::StepDown;
pub use term_origin::TermOrigin;
pub use votes::Votes;

#[doc(hidden)]
pub use crate::compat::checks::*;

/// A server that a check remembers only to mention it in its messages. For a [search](crate::exhaustive),
/// states are the same if they differ in nothing else.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Mentioned(NodeId);

impl Hash for Mentioned {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// A value on which only warnings depend. A [search](crate::exhaustive) reports none, so states are the
/// same if they differ in nothing else.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Unhashed<T>(pub(crate) T);

impl<T> Hash for Unhashed<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// The leader of the latest term that has one.
pub(crate) fn leader(cluster: &[ObservedServer]) -> Option<&ObservedServer> {
    let leading = cluster.iter().filter_map(|server| {
        let now = server.observation.filter(|now| now.role == Role::Leader)?;
        Some(((now.term, server.id), server))
    });
    leading.max_by_key(|(latest, _)| *latest).map(|(_, server)| server)
}

/// The server that has led this term, if one is known.
fn leader_of(term: Term, cluster: &[ObservedServer]) -> Option<NodeId> {
    cluster.iter().find(|server| server.led.contains(&term)).map(|server| server.id)
}

/// Something that has just happened on a server.
#[derive(Clone, Copy, Debug)]
pub enum Fact<'a> {
    /// The state of the process before and after an event. Both are of the same incarnation.
    Observed {
        /// Before the event.
        before: &'a Observation,
        /// After the event.
        now: &'a Observation,
    },
    /// The process has recovered, and this is its first state in this incarnation.
    Recovered {
        /// The state.
        now: &'a Observation,
        /// The log of the process, if the implementation can show it.
        log: Option<&'a LogSlice>,
    },
    /// A message from a peer has arrived, and the process handles it now.
    Received {
        /// The sender.
        from: NodeId,
        /// The description of the message.
        message: &'a Description,
    },
    /// The process sends a message.
    Sent {
        /// The receiver.
        to: NodeId,
        /// The description of the message.
        message: &'a Description,
    },
    /// The process has handed something to its disk.
    Wrote {
        /// If the process has replaced entries, the last index before them.
        kept: Option<LogIndex>,
    },
    /// More of the server's state is durable now.
    Persisted,
    /// The server has crashed, and what is left on its disk is known.
    Crashed,
}

/// The kinds of [facts](Fact). Observations are divided by whether they show a change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FactKind {
    /// [`Fact::Observed`] with a change.
    Changed,
    /// [`Fact::Observed`] without a change.
    Unchanged,
    /// [`Fact::Recovered`].
    Recovered,
    /// [`Fact::Received`].
    Received,
    /// [`Fact::Sent`].
    Sent,
    /// [`Fact::Wrote`].
    Wrote,
    /// [`Fact::Persisted`].
    Persisted,
    /// [`Fact::Crashed`].
    Crashed,
}

impl FactKind {
    const ALL: [Self; 8] = [
        Self::Changed,
        Self::Unchanged,
        Self::Recovered,
        Self::Received,
        Self::Sent,
        Self::Wrote,
        Self::Persisted,
        Self::Crashed,
    ];
}

/// The result of a check for one fact.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Finding {
    /// The fact does not concern this check.
    Unconcerned,
    /// The invariant holds trivially: there was nothing to compare with.
    Trivial,
    /// The invariant holds, and could have been violated.
    Holds,
    /// The invariant is violated.
    Violated(Box<ViolationDetails>),
}

/// How an invariant is violated.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ViolationDetails {
    /// What was found, in a sentence that names servers, terms and indexes.
    pub message: String,
    /// The servers, terms and indexes concerned. The server and the term of the fact itself are
    /// added later.
    pub about: About,
}

impl Finding {
    /// A violation, with a message that names servers, terms and indexes.
    pub fn violated(message: impl Into<String>) -> Self {
        Self::Violated(Box::new(ViolationDetails { message: message.into(), about: About::default() }))
    }

    /// Adds servers that the violation is about. The explanation then says what happened to them.
    #[must_use]
    pub fn with(self, servers: impl IntoIterator<Item = NodeId>) -> Self {
        self.about(|about| about.servers(servers))
    }

    /// Adds places in the log to what the violation is about.
    #[must_use]
    pub fn at(self, indexes: impl IntoIterator<Item = LogIndex>) -> Self {
        self.about(|about| about.indexes(indexes))
    }

    /// Adds terms to what the violation is about, beside the term of the fact that has caused it.
    #[must_use]
    fn in_terms(self, terms: impl IntoIterator<Item = Term>) -> Self {
        self.about(|about| about.terms(terms))
    }

    /// Says that the violation breaks this [rule](RULES), which a correct Raft may break on purpose.
    #[must_use]
    pub fn breaks(self, rule: &str) -> Self {
        debug_assert!(RULES.iter().any(|known| known.name == rule), "there is no rule {rule}");
        self.about(|about| About { rule: Some(rule.to_owned()), ..about })
    }

    /// Says which part of the check's invariant is broken.
    #[must_use]
    fn against(self, clause: &str) -> Self {
        self.about(|about| About { clause: Some(clause.into()), ..about })
    }

    fn about(mut self, add: impl FnOnce(About) -> About) -> Self {
        if let Self::Violated(details) = &mut self {
            details.about = add(std::mem::take(&mut details.about));
        }
        self
    }
}

/// The servers, terms and indexes that something is about.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct About {
    /// The servers.
    pub servers: BTreeSet<NodeId>,
    /// The terms.
    pub terms: BTreeSet<Term>,
    /// The places in the log.
    pub indexes: BTreeSet<LogIndex>,
    /// The client whose last request is concerned.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub client: Option<ClientId>,
    /// The state of the servers at the violation, in words. Servers in the same state share a line.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub state: Vec<String>,
    /// The [rule](crate::invariants) that is broken, if an implementation may break it on purpose.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule: Option<String>,
    /// The part of the check's invariant that is broken, if it has several and this one is no rule.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub clause: Option<Box<str>>,
    /// The message or the answer that has broken the invariant. It never arrives, so no trace shows it.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sent: Option<String>,
    /// The panic of a process, if its place in the source is known.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub panic: Option<Box<Panicked>>,
    /// Whether a program has found the violation itself, and has ended with it. Then `clause` is its
    /// whole invariant.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub is_self_reported: bool,
}

/// A panic, or the crash of a program in another language.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Panicked {
    /// What the process said.
    pub message: String,
    /// The place in its source.
    pub place: String,
    /// Whether the process is a program in another language.
    pub is_program: bool,
}

impl About {
    /// Adds these servers.
    #[must_use]
    pub fn servers(mut self, servers: impl IntoIterator<Item = NodeId>) -> Self {
        self.servers.extend(servers);
        self
    }

    /// Adds these terms.
    #[must_use]
    pub fn terms(mut self, terms: impl IntoIterator<Item = Term>) -> Self {
        self.terms.extend(terms);
        self
    }

    /// Adds these places in the log.
    #[must_use]
    pub fn indexes(mut self, indexes: impl IntoIterator<Item = LogIndex>) -> Self {
        self.indexes.extend(indexes);
        self
    }
}

impl Fact<'_> {
    fn kind(&self) -> FactKind {
        match self {
            Self::Observed { before, now } if before == now => FactKind::Unchanged,
            Self::Observed { .. } => FactKind::Changed,
            Self::Recovered { .. } => FactKind::Recovered,
            Self::Received { .. } => FactKind::Received,
            Self::Sent { .. } => FactKind::Sent,
            Self::Wrote { .. } => FactKind::Wrote,
            Self::Persisted => FactKind::Persisted,
            Self::Crashed => FactKind::Crashed,
        }
    }

    /// The term of the state or of the message.
    fn terms(&self) -> Option<Term> {
        match self {
            Self::Observed { now, .. } | Self::Recovered { now, .. } => Some(now.term),
            Self::Received { message, .. } | Self::Sent { message, .. } => Some(message.term),
            Self::Wrote { .. } | Self::Persisted | Self::Crashed => None,
        }
    }

    /// The server at the other end of the message.
    fn peer(&self) -> Option<NodeId> {
        match self {
            Self::Received { from: peer, .. } | Self::Sent { to: peer, .. } => Some(*peer),
            _ => None,
        }
    }
}

/// Makes one check for one run.
pub type MakeCheck = Arc<dyn Fn() -> Box<dyn Check> + Send + Sync>;

/// Compares a run with an invariant.
pub trait Check: Send {
    /// The name of the check; for a property in Figure 3 of the Raft paper, the property's name.
    fn name(&self) -> &'static str;

    /// What must always hold, and which source says so. This text is shown with every violation.
    fn invariant(&self) -> Option<&'static str> {
        None
    }

    /// Whether the check wants facts of this kind. The simulator calls this function once. Every
    /// event has several facts, so runs are faster if a check takes only those that concern it.
    fn wants(&self, kind: FactKind) -> bool {
        _ = kind;
        true
    }

    /// Whether the check wants [unchanged](FactKind::Unchanged) states even if the simulator has found
    /// nothing new in the server's log since the last one. So it is after most events.
    fn wants_idle_servers(&self) -> bool {
        true
    }

    /// Looks at a fact about the server at `position` of the cluster. Not all servers need
    /// be [members](ObservedServer::members).
    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding;

    /// Looks at an answer that the server at `position` of the cluster has given to a client.
    fn check_answer(&mut self, answer: &Answer<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        _ = (answer, position, cluster);
        Finding::Unconcerned
    }

    /// A copy that remembers the same. `None` if there can be none. With copies, failures are reduced
    /// faster: what many runs have in common is run only once.
    fn fork(&self) -> Option<Box<dyn Check>> {
        None
    }

    /// Adds everything that the check remembers, for [exhaustive searches](crate::exhaustive).
    /// Returns `false` if it cannot, which is the default. A check that remembers nothing returns
    /// `true`.
    fn hash_state(&self, state: &mut StateHasher) -> bool {
        _ = state;
        false
    }
}

/// The answer of a server to the last request of a client. Refusals are not shown.
#[non_exhaustive]
pub struct Answer<'a> {
    /// The id of the request; the same for all attempts.
    pub id: RequestId,
    /// The request, encoded.
    pub request: &'a Bytes,
    /// The answer, encoded.
    pub reply: &'a Bytes,
    /// The highest commit index of any server when the client sent the request for the first time.
    pub committed: LogIndex,
    /// The highest index that any leader had applied by then. Clients may have been told of it.
    pub(crate) applied_by_leader: LogIndex,
    /// The configurations that were in force on any server when the client first sent the request.
    pub members: &'a [Arc<Members>],
    /// Whether the server can have heard from a given other server, directly or through others,
    /// since the client first sent the request.
    pub has_heard: &'a dyn Fn(NodeId) -> bool,
    /// Like `has_heard`, but the time begins one longest election timeout before the request.
    pub has_heard_lately: &'a dyn Fn(NodeId) -> bool,
    /// The state of the server after the answer.
    pub now: &'a Observation,
}

impl fmt::Debug for Answer<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { id, committed, now, .. } = self;
        f.debug_struct("Answer")
            .field("id", id)
            .field("committed", committed)
            .field("now", now)
            .finish_non_exhaustive()
    }
}

/// All built-in checks of a cluster's inner state.
pub fn built_in() -> Vec<Box<dyn Check>> {
    vec![
        Box::new(ElectionSafety::default()),
        Box::new(ElectionQuorum::default()),
        Box::new(PreVoteQuorum::default()),
        Box::new(TermOrigin::default()),
        Box::new(Votes::default()),
        Box::new(Promises),
        Box::new(Monotonic::default()),
        Box::new(Recovery),
        Box::new(LeaderAppendOnly::default()),
        Box::new(LogMatching::default()),
        Box::new(StateMachineSafety::default()),
        Box::new(LeaderCompleteness::default()),
        Box::new(CommitTerm),
        Box::new(CommitDurability::default()),
        Box::new(ConfigurationSafety::default()),
        Box::new(SnapshotDurability),
        Box::new(CatchUp::default()),
        Box::new(StepDown::default()),
        Box::new(FreshAnswers),
    ]
}

/// A built-in check. All of them can be copied. See [`Check`] for what each part means.
#[doc(hidden)]
pub trait BuiltIn: Clone + Hash + Send + 'static {
    const NAME: &'static str;
    const INVARIANT: &'static str;
    const WANTS: &'static [FactKind] = &FactKind::ALL;
    const WANTS_IDLE_SERVERS: bool = false;

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding;

    fn check_answer(&mut self, _: &Answer<'_>, _: usize, _: &[ObservedServer]) -> Finding {
        Finding::Unconcerned
    }
}

impl<C: BuiltIn> Check for C {
    fn name(&self) -> &'static str {
        C::NAME
    }

    fn invariant(&self) -> Option<&'static str> {
        Some(C::INVARIANT)
    }

    fn wants(&self, kind: FactKind) -> bool {
        C::WANTS.contains(&kind)
    }

    fn wants_idle_servers(&self) -> bool {
        C::WANTS_IDLE_SERVERS
    }

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        BuiltIn::check(self, fact, position, cluster)
    }

    fn check_answer(&mut self, answer: &Answer<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        BuiltIn::check_answer(self, answer, position, cluster)
    }

    fn fork(&self) -> Option<Box<dyn Check>> {
        Some(Box::new(self.clone()))
    }

    fn hash_state(&self, state: &mut StateHasher) -> bool {
        state.add(self)
    }
}

/// How often a check ran, and how often it was exercised.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CheckCounters {
    /// How often the check looked at a fact that concerns it.
    pub evaluations: u64,
    /// How often such a fact could have violated the invariant.
    pub non_trivial: u64,
}

impl CheckCounters {
    /// Adds another run's counters.
    pub fn add(&mut self, other: Self) {
        let Self { evaluations, non_trivial } = other;
        self.evaluations += evaluations;
        self.non_trivial += non_trivial;
    }

    /// Counts what a check has found. A violation is returned instead, since it may be excused.
    #[inline]
    fn count_unless_violated(&mut self, finding: Finding) -> Option<Box<ViolationDetails>> {
        match finding {
            Finding::Unconcerned => (),
            Finding::Trivial => self.count(false),
            Finding::Holds => self.count(true),
            Finding::Violated(details) => return Some(details),
        }
        None
    }

    #[inline]
    fn count(&mut self, is_exercised: bool) {
        self.evaluations += 1;
        self.non_trivial += u64::from(is_exercised);
    }
}

/// An invariant is violated.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Violation {
    /// The check that found the violation.
    pub check: String,
    /// The event after which the violation was found.
    pub event: u64,
    /// What was found.
    pub message: String,
    /// The servers, terms and indexes that the violation is about.
    pub about: About,
}

impl Violation {
    /// A violation that is about no server in particular.
    pub fn new(check: &str, event: u64, message: String) -> Self {
        Self { check: check.to_owned(), event, message, about: About::default() }
    }

    /// Adds the message between servers that has broken the invariant.
    #[doc(hidden)]
    pub fn add_sent(&mut self, sent: String) {
        self.message += &sent_line(&sent);
        self.about.sent = Some(sent);
    }

    /// What was found, without the [message that was sent](About::sent).
    pub fn finding(&self) -> &str {
        let line = self.about.sent.as_deref().map(sent_line).unwrap_or_default();
        self.message.strip_suffix(&line).unwrap_or(&self.message)
    }
}

/// Begins the line of a violation's message that has the message with which a server broke the rule.
pub const SENT: &str = "with this message: ";

fn sent_line(sent: &str) -> String {
    format!("\n{SENT}{sent}")
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} violated at event {}: {}", self.check, self.event, self.message)?;
        // This check finds that something does not happen, so the state is all there is to see.
        if self.check == names::LIVENESS && !self.about.state.is_empty() {
            f.write_str("\nin the end:")?;
            self.about.state.iter().try_for_each(|line| write!(f, "\n  {line}"))?;
        }
        Ok(())
    }
}

#[cfg(test)]
pub(crate) mod testing;

#[cfg(test)]
mod tests;
