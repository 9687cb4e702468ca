//! Invariant checks. Each check verifies one invariant after every event of a run.
//!
//! The simulator passes [facts](Fact) to a check one at a time. Each fact concerns a single server,
//! but the check can inspect the current state of the whole [cluster](ObservedServer). The check
//! also reports whether it was *exercised*, meaning that the fact could have violated the
//! invariant. A check that was never exercised proves nothing, so each run counts how often this
//! happened.
//!
//! The built-in checks share identifier types with the implementations, but no logic. They [count
//! quorums](crate::members) themselves and derive configurations from the logs, which they access
//! through an [independent reader](crate::audit). As a result, a single bug cannot affect both an
//! implementation and the check that is meant to catch it. The checks only fall back to the
//! membership reported by the implementation if no such reader is available.
//!
//! Some checks verify individual steps rather than outcomes, such as which votes elected a leader,
//! where a term came from, or why a leader committed an entry. For example, a random run rarely
//! produces the full sequence of failures in Figure 8. However, an implementation with that bug
//! takes the incorrect step (committing an entry from an earlier term by counting replicas) in
//! almost every run.
//!
//! To write a custom check, implement [`Check`] and pass it to the simulator. `CONTRIBUTING.md` lists the steps to add
//! a built-in check or a rule.
//!
//! Checks only run in response to facts. To enforce a time limit, read [`ObservedServer::clock`]
//! when the leader sends a heartbeat, as `catch_up.rs` does. A built-in rule that requires progress is
//! better written as an obligation in `checking/progress.rs`, which knows when a server is excused.

mod about;
mod cause;
mod violation;
mod configurations;
mod appended;
mod unwritten;
mod contacts;
mod observed;
mod advice;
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
mod safe_commit;
mod commit_term;
mod commit_durability;
mod configuration_safety;
mod snapshots;
mod catch_up;
mod step_down;
mod fresh_answers;
mod warnings;
mod set;
pub mod reported;

use std::{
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

use crate::checking::{members::Members, rules::RULES};

pub use about::{About, Overdue};
pub use catch_up::CatchUp;
pub use cause::{
    Anomaly, BrokenInvariant, Complaint, ComplaintKind, CrashKind, CrashSite, CrashedProcess, FailedStep,
    FailureCause, Panicked, ServiceOutage, StallDiagnosis, StuckCluster,
};
pub use commit_durability::CommitDurability;
pub use commit_term::CommitTerm;
pub use configuration_safety::ConfigurationSafety;
pub(crate) use contacts::Contacts;
pub(super) use contacts::Moment;
pub use election_quorum::ElectionQuorum;
pub use election_safety::ElectionSafety;
pub use fresh_answers::FreshAnswers;
pub use leader_append_only::LeaderAppendOnly;
pub use leader_completeness::LeaderCompleteness;
pub use log_matching::LogMatching;
pub use monotonic::Monotonic;
pub use observed::ObservedServer;
pub use observed::{CampaignCounts, SharedAuditor};
pub(crate) use observed::{CampaignRequest, Inspector, has_applied_more};
pub use pre_vote_quorum::PreVoteQuorum;
pub use promises::Promises;
pub use recovery::Recovery;
pub(crate) use recovery::STATE_LOST;
pub(super) use safe_commit::is_safe_commit;
pub(crate) use set::{CheckSet, Found};
pub use snapshots::SnapshotDurability;
pub use state_machine_safety::StateMachineSafety;
pub(crate) use state_machine_safety::{STATES_DIFFER, states_differ};
pub use step_down::StepDown;
pub use term_origin::TermOrigin;
pub use violation::{SENT, Violation};
pub use votes::Votes;
pub use warnings::{RuleWarning, Warnings};

/// A value that does not distinguish the states of a [search](crate::exhaustive), such as one on which only
/// warnings or the wording of a violation depend.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Unhashed<T>(pub(crate) T);

impl<T> Hash for Unhashed<T> {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

/// How an event has changed one server: a [`Fact::Observed`] with its server and its cluster.
#[derive(Clone, Copy)]
pub(super) struct Transition<'a> {
    pub(super) server: &'a ObservedServer,
    pub(super) before: &'a Observation,
    pub(super) now: &'a Observation,
    pub(super) cluster: &'a [ObservedServer],
}

/// The leader of the latest term that has one. If that term has two, it is the one with the higher id.
pub(crate) fn leader(cluster: &[ObservedServer]) -> Option<&ObservedServer> {
    let mut leader = None;
    let mut latest = Term(0);
    for server in cluster {
        if let Some(now) = &server.observation
            && now.role == Role::Leader
            && latest <= now.term
        {
            (leader, latest) = (Some(server), now.term);
        }
    }
    leader
}

/// Whether the descriptions of this sender's messages [may be guesses](ObservedServer::has_inferred_messages).
pub(crate) fn has_inferred_messages(sender: NodeId, cluster: &[ObservedServer]) -> bool {
    cluster.iter().any(|server| server.id == sender && server.has_inferred_messages)
}

/// The server that has led this term, if one is known.
fn leader_of(term: Term, cluster: &[ObservedServer]) -> Option<NodeId> {
    cluster.iter().find(|server| server.led.contains(&term)).map(|server| server.id)
}

/// Something that just happened on a server.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub enum Fact<'a> {
    /// The state of the process before and after an event. Both states belong to the same
    /// incarnation.
    Observed {
        /// The state before the event.
        before: &'a Observation,
        /// The state after the event.
        now: &'a Observation,
    },
    /// The process finished recovery. This is its first state in the new incarnation.
    Recovered {
        /// The recovered state.
        now: &'a Observation,
        /// The recovered log, if the implementation exposes it.
        log: Option<&'a LogSlice>,
    },
    /// The process is about to handle a message from a peer.
    Received {
        /// The sender.
        from: NodeId,
        /// The description of the message.
        message: &'a Description,
    },
    /// The process is sending a message.
    Sent {
        /// The receiver.
        to: NodeId,
        /// The description of the message.
        message: &'a Description,
    },
    /// The process submitted a write to its disk.
    Wrote {
        /// If the write replaced existing entries, the index of the last entry that was kept.
        kept: Option<LogIndex>,
    },
    /// More of the server's state became durable.
    Persisted,
    /// The server crashed, and the surviving contents of its disk are known.
    Crashed,
    /// The process responded to a client's latest request. Refusals are not passed to checks.
    Answered(&'a Answer<'a>),
}

/// The kind of a [`Fact`]. Observations are split into two kinds, depending on whether the state
/// changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FactKind {
    /// A [`Fact::Observed`] in which the state changed.
    Changed,
    /// A [`Fact::Observed`] in which the state did not change.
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
    /// [`Fact::Answered`].
    Answered,
}

impl FactKind {
    const ALL: [Self; 9] = [
        Self::Changed,
        Self::Unchanged,
        Self::Recovered,
        Self::Received,
        Self::Sent,
        Self::Wrote,
        Self::Persisted,
        Self::Crashed,
        Self::Answered,
    ];
}

/// The result of a check for one fact.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Finding {
    /// The fact is not relevant to this check.
    Unconcerned,
    /// The invariant holds trivially because there was nothing to compare.
    Trivial,
    /// The invariant holds, and this fact could have violated it.
    Holds,
    /// The invariant is violated.
    Violated(Box<ViolationDetails>),
}

/// One part of an invariant.
#[derive(Clone, Copy)]
struct Clause {
    /// See [`FailureCause::kind`].
    kind: &'static str,
    text: &'static str,
}

/// The details of an invariant violation.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ViolationDetails {
    /// A one-sentence description that names the servers, terms and indexes involved.
    pub message: String,
    /// The servers, terms and indexes involved. The server and term of the fact itself are added
    /// later.
    pub about: About,
    /// What tells this violation from others of its check.
    pub cause: FailureCause,
    /// Whether the evidence rules out the correct designs for whose sake the rule only warns.
    pub(crate) is_certain: bool,
}

impl ViolationDetails {
    pub(crate) fn new(message: String, cause: FailureCause, about: About) -> Box<Self> {
        Box::new(Self { message, about, cause, is_certain: false })
    }
}

impl Finding {
    /// Creates a violation. The message should name the servers, terms and indexes involved.
    pub fn violated(message: impl Into<String>) -> Self {
        Self::Violated(ViolationDetails::new(message.into(), FailureCause::default(), About::default()))
    }

    /// Marks these servers as involved in the violation, so that the explanation includes their
    /// events.
    #[must_use]
    pub fn with(self, servers: impl IntoIterator<Item = NodeId>) -> Self {
        self.about(|about| about.servers(servers))
    }

    /// Marks these log indexes as involved in the violation.
    #[must_use]
    pub fn at(self, indexes: impl IntoIterator<Item = LogIndex>) -> Self {
        self.about(|about| about.indexes(indexes))
    }

    /// Adds terms to what the violation is about, beside the term of the fact that has caused it.
    #[must_use]
    fn in_terms(self, terms: impl IntoIterator<Item = Term>) -> Self {
        self.about(|about| about.terms(terms))
    }

    /// Attributes the violation to a [rule](RULES), which an implementation may be allowed to break.
    #[must_use]
    pub fn breaks(self, rule: impl AsRef<str>) -> Self {
        let rule = rule.as_ref();
        assert!(RULES.iter().any(|known| known.name == rule), "unknown rule {rule}");
        self.with_cause(|broken| broken.rule = Some(rule.to_owned()))
    }

    /// Lets the violation fail the run although its rule only warns, if `is_certain`.
    #[must_use]
    fn failing_if(mut self, is_certain: bool) -> Self {
        if let Self::Violated(details) = &mut self {
            details.is_certain = is_certain;
        }
        self
    }

    /// Names the way in which the invariant is broken. See [`FailureCause::kind`].
    #[must_use]
    fn of_kind(self, kind: &str) -> Self {
        self.with_cause(|broken| broken.kind = Some(kind.to_owned()))
    }

    /// Attributes the violation to one part of the check's invariant.
    #[must_use]
    fn against(self, Clause { kind, text }: Clause) -> Self {
        self.of_kind(kind).with_cause(|broken| broken.clause = Some(text.to_owned()))
    }

    /// Says what to change in the adapter, if that is the likely cause.
    #[must_use]
    fn with_remedy(self, remedy: Option<&str>) -> Self {
        self.about(|about| About { remedy: remedy.map(Box::from), ..about })
    }

    fn with_cause(mut self, edit: impl FnOnce(&mut BrokenInvariant)) -> Self {
        if let Self::Violated(details) = &mut self
            && let FailureCause::Invariant(broken) = &mut details.cause
        {
            edit(broken);
        }
        self
    }

    fn about(mut self, add: impl FnOnce(About) -> About) -> Self {
        if let Self::Violated(details) = &mut self {
            details.about = add(std::mem::take(&mut details.about));
        }
        self
    }
}

/// Among equally serious findings the last one counts. The first may be a violation that is allowed.
fn most_serious<const N: usize>(findings: [Finding; N]) -> Finding {
    findings.into_iter().max_by_key(weight).unwrap_or(Finding::Unconcerned)
}

/// Ranks findings, to report the most serious one.
fn weight(finding: &Finding) -> u8 {
    match finding {
        Finding::Unconcerned => 0,
        Finding::Trivial => 1,
        Finding::Holds => 2,
        Finding::Violated(_) => 3,
    }
}

impl Fact<'_> {
    #[inline]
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
            Self::Answered(_) => FactKind::Answered,
        }
    }

    /// The term of the state or of the message.
    fn terms(&self) -> Option<Term> {
        match self {
            Self::Observed { now, .. } | Self::Recovered { now, .. } => Some(now.term),
            Self::Received { message, .. } | Self::Sent { message, .. } => Some(message.term),
            Self::Wrote { .. } | Self::Persisted | Self::Crashed | Self::Answered(_) => None,
        }
    }

    /// The client that gets the response.
    fn client(&self) -> Option<ClientId> {
        if let Self::Answered(answer) = self { Some(answer.id.client) } else { None }
    }

    /// The server at the other end of the message.
    fn peer(&self) -> Option<NodeId> {
        match self {
            Self::Received { from: peer, .. } | Self::Sent { to: peer, .. } => Some(*peer),
            _ => None,
        }
    }
}

/// A factory that creates a new instance of a check for each run.
pub type MakeCheck = Arc<dyn Fn() -> Box<dyn Check> + Send + Sync>;

/// Verifies an invariant during a run.
pub trait Check: Send {
    /// Returns the name of the check. Checks for the properties in Figure 3 of the Raft paper are
    /// named after the property.
    fn name(&self) -> &'static str;

    /// Returns a description of the invariant and its source. This text is shown with every
    /// violation.
    fn invariant(&self) -> Option<&'static str> {
        None
    }

    /// Returns `true` if the check should receive facts of this kind. The simulator calls this
    /// method once. Every event produces several facts, so runs are faster if a check only
    /// subscribes to the kinds it needs.
    fn wants(&self, kind: FactKind) -> bool {
        _ = kind;
        true
    }

    /// Returns `true` if the check should receive [unchanged](FactKind::Unchanged) states even when
    /// the server's log has not changed since the previous observation. This is the case after most
    /// events.
    fn wants_idle_servers(&self) -> bool {
        true
    }

    /// Returns `true` if the check should receive [sent](FactKind::Sent) acknowledgements, and by default all
    /// other messages too. Otherwise it only receives votes and the messages of a pre-vote, which are a small share.
    fn wants_all_sent(&self) -> bool {
        true
    }

    /// Returns `true` if the check should receive [sent](FactKind::Sent) messages that promise nothing, such as
    /// entries and heartbeats. It always receives those of a pre-vote.
    fn wants_sent_without_promise(&self) -> bool {
        self.wants_all_sent()
    }

    /// Checks a fact about the server at `position` in `cluster`. The slice may include servers
    /// that are not [members](ObservedServer::members).
    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding;

    /// Returns a copy of this check with the same state, or `None` if it cannot be copied. Copying
    /// speeds up shrinking, because a prefix shared by many runs only has to be executed once.
    fn fork(&self) -> Option<Box<dyn Check>> {
        None
    }

    /// Hashes the state of the check for model checking. Returns `false` if
    /// this is not supported, which is the default. A stateless check should return `true`.
    fn hash_state(&self, state: &mut StateHasher) -> bool {
        _ = state;
        false
    }
}

/// A server's response to a client's latest request.
#[non_exhaustive]
pub struct Answer<'a> {
    /// The request ID, which is the same for all attempts.
    pub id: RequestId,
    /// The encoded request.
    pub request: &'a Bytes,
    /// The encoded response.
    pub reply: &'a Bytes,
    /// The highest commit index on any server when the client first sent the request.
    pub committed: LogIndex,
    /// The highest index that any leader had applied by then. Clients may have been told of it.
    pub(crate) applied_by_leader: LogIndex,
    /// The configurations that were in effect on any server when the client first sent the request.
    pub members: &'a [Arc<Members>],
    /// Returns `true` if this server could have heard from the given server, directly or
    /// indirectly, since the client first sent the request.
    pub has_heard: &'a dyn Fn(NodeId) -> bool,
    /// Like `has_heard`, but the window starts one maximum election timeout before the request.
    pub has_heard_lately: &'a dyn Fn(NodeId) -> bool,
    /// Whether the server may rely on a lease.
    pub(crate) has_leases: bool,
    /// The state of the server after it responded.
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

/// Creates all built-in checks that inspect the internal state of a cluster.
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
        Box::new(CommitTerm::default()),
        Box::new(CommitDurability::default()),
        Box::new(ConfigurationSafety::default()),
        Box::new(SnapshotDurability),
        Box::new(CatchUp::default()),
        Box::new(StepDown::default()),
        Box::new(FreshAnswers),
    ]
}

/// A built-in check. All built-in checks can be copied. See [`Check`] for the meaning of each item.
pub trait BuiltIn: Clone + Hash + Send + 'static {
    const NAME: &'static str;
    const INVARIANT: &'static str;
    const WANTS: &'static [FactKind] = &FactKind::ALL;
    const WANTS_IDLE_SERVERS: bool = false;
    const WANTS_ALL_SENT: bool = true;
    const WANTS_SENT_WITHOUT_PROMISE: bool = Self::WANTS_ALL_SENT;

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding;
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

    fn wants_all_sent(&self) -> bool {
        C::WANTS_ALL_SENT
    }

    fn wants_sent_without_promise(&self) -> bool {
        C::WANTS_SENT_WITHOUT_PROMISE
    }

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        BuiltIn::check(self, fact, position, cluster)
    }

    fn fork(&self) -> Option<Box<dyn Check>> {
        Some(Box::new(self.clone()))
    }

    fn hash_state(&self, state: &mut StateHasher) -> bool {
        state.add(self)
    }
}

/// Counts how often a check ran and how often it was exercised.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct CheckCounters {
    /// The number of relevant facts that the check evaluated.
    pub evaluations: u64,
    /// The number of those facts that could have violated the invariant.
    pub non_trivial: u64,
}

impl CheckCounters {
    /// Adds the counters from another run.
    pub fn add(&mut self, other: Self) {
        let Self { evaluations, non_trivial } = other;
        self.evaluations += evaluations;
        self.non_trivial += non_trivial;
    }

    /// Counts what a check has found. A violation is returned instead, since it may be excused.
    ///
    /// Most facts do not concern a check. If this were inlined, they would all pay for its jump table.
    #[inline(never)]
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

#[cfg(test)]
pub(crate) mod testing;

#[cfg(test)]
mod tests;
