//! The view of a server that is available to checks.

use std::{collections::BTreeSet, convert::Infallible, fmt, hash::Hash, ops::Range, sync::Arc};

use wavetank_process::{
    Declaration, InForce, Integration, LocalTime, Observation, Role, Semantics, StateHasher, Writes,
    disk::FileName,
    raft_core::{Configuration, EntryId, LogIndex, NodeId, Term},
};

use super::{
    appended::{self, Appended},
    configurations::Configurations,
};
use crate::{
    checking::{
        audit::{Auditor, DurableState},
        design::Feature,
        members::Members,
        rules::{self, Consequence},
    },
    environment::{shared::Shared, time::Span},
};

/// The hint for a server that counts by the members that it has applied, although it has not declared that.
pub(super) const APPLIES_CHANGES_LATER: &str = "\nhint: if this Raft only uses a new configuration once it is \
    committed, set `semantics.configuration` to `InForce::WhenApplied` in `Raft::declare`";

/// An auditor that copies of a cluster share until it reads more.
pub type SharedAuditor = Shared<dyn Auditor>;

/// The view of a server that is available to checks.
pub struct ObservedServer {
    /// The server's ID.
    pub id: NodeId,
    /// The most recent state of the server's process, if it is running and has finished recovery.
    pub observation: Option<Observation>,
    /// The server's local time when its process last received an input.
    pub clock: LocalTime,
    /// The server's base election timeout, measured by its local clock.
    pub election_timeout: Span,
    /// See [`Semantics::steps_down_as_etcd`].
    pub steps_down_as_etcd: bool,
    /// The ways in which the implementation's design differs from etcd's.
    pub semantics: Semantics,
    /// What the running version of the implementation declares.
    pub declared: Arc<Declaration>,
    /// The configuration most recently reported by the process, if any.
    pub claimed: Option<Configuration>,
    /// The members by which the process counts, if it has reported them with its last change.
    pub(crate) claimed_in_force: Option<Configuration>,
    /// Whether leaders may serve lease-based reads.
    pub has_leases: bool,
    /// Whether a leader steps down when it loses contact with a quorum.
    pub checks_quorum: bool,
    /// Whether the server has sent messages that could not be described, so that their promises are
    /// unknown.
    pub is_mute: bool,
    /// Whether the server has sent messages whose descriptions are guesses from its state. Their promises are true,
    /// but a message may have another kind or an earlier term, and may promise more.
    pub has_inferred_messages: bool,
    /// Whether the server has sent a message that is marked as a vote for another server.
    pub(crate) has_marked_vote: bool,
    /// Whether the server has sent a snapshot in the chunks of a `Replica`.
    pub(crate) sends_chunks: bool,
    /// Whether messages still reach the server's process, now or when the process resumes.
    pub hears: bool,
    /// How many inputs the server's processes have handled.
    pub(crate) inputs: u64,
    /// What the server's clock showed when an operator last told the server to campaign.
    pub(crate) campaign_requested_at: Option<LocalTime>,
    /// Whether that request is the last input of its process.
    pub(crate) handles_campaign_request: bool,
    /// The last term in which an operator has told the server to transfer its leadership.
    pub(crate) transfer_requested_in: Option<Term>,
    /// Whether one of the server's timers is due, so that the process handles this timer together with
    /// the message that arrives. This is set only for messages of earlier terms.
    pub(crate) is_timer_due: bool,
    /// Whether the disk has requests to answer when a message arrives. A process that blocks handles the
    /// message only later.
    pub(crate) waits_for_disk: bool,
    /// Whether the message that arrives is a reply to a leader that no longer waits for it.
    pub(crate) discards_reply: bool,
    /// Whether a fault has struck the server's disk, so that the process may refuse to start.
    pub(crate) has_disk_fault: bool,
    /// Whether the server's state machine keeps its state on disk.
    pub(crate) keeps_state: bool,
    /// Whether an auditor has read anything new in the server's log, written or durable, since the
    /// process was last observed.
    pub(crate) log_changed: bool,
    /// The server's configurations up to the last applied entry, read from its log by an auditor.
    pub configurations: Configurations,
    /// The server's configurations up to the end of the log, for implementations in which a change
    /// takes effect when it is appended.
    pub(crate) appended: Appended,
    /// The highest commit index that any of the server's processes has reached.
    pub(crate) highest_commit: LogIndex,
    /// The highest commit index that a leader had reached when the server received a message from it.
    pub(crate) leader_commit: LogIndex,
    /// The terms in which the server was a leader.
    pub(crate) led: BTreeSet<Term>,
    /// Whether the latest process that was observed has had any role other than follower.
    pub has_campaigned: bool,
    pub campaigns: CampaignCounts,
    /// Reads everything that the process has handed to its disk, synced or not.
    pub(crate) written: Option<SharedAuditor>,
    /// Reads what would survive a loss of power now.
    pub(crate) durable: Option<SharedAuditor>,
}

/// The campaigns of all processes of a server.
#[derive(Clone, Copy, Debug, Default)]
pub struct CampaignCounts {
    /// How often a running process has stopped being a follower.
    pub begun: u64,
    /// How often one has voted for itself, and then stopped being a candidate without having won.
    pub lost: u64,
}

impl ObservedServer {
    /// Takes the declaration: at first, and after each change of the version.
    pub(crate) fn declare(&mut self, declared: &Declaration) {
        self.semantics = declared.semantics.clone();
        self.steps_down_as_etcd = declared.semantics.steps_down_as_etcd;
        self.declared = Arc::new(declared.clone());
    }

    /// Lets the server break these rules, in addition to those that it has declared.
    pub(crate) fn allow(&mut self, rules: &[String]) {
        self.semantics.deviations.extend(rules.iter().map(|rule| (rule.clone(), String::new())));
    }

    /// Records the state of the server's process, and returns its previous state. A new process has none.
    pub(crate) fn observe(&mut self, now: Observation) -> Option<Observation> {
        let before = self.observation.replace(now);
        let campaigned_earlier = before.is_some() && self.has_campaigned;
        self.has_campaigned = campaigned_earlier || now.role != Role::Follower;
        if let Some(before) = before.filter(|before| before.role != now.role) {
            let was_candidate = before.role == Role::Candidate && before.vote == Some(self.id);
            self.campaigns.begun += u64::from(before.role == Role::Follower);
            self.campaigns.lost += u64::from(was_candidate && now.role != Role::Leader);
        }
        before
    }

    /// Whether the process has reported the members by which it counts. For a subprocess and for a `Raft`, the applied
    /// configuration is wavetank's own.
    pub(crate) fn reports_members(&self) -> bool {
        let is_own = !self.declared.is_program && !self.declared.is_plain_raft;
        let counts_by_applied = self.semantics.configuration == InForce::WhenApplied;
        self.claimed_in_force.is_some() || is_own && counts_by_applied && self.claimed.is_some()
    }

    /// Whether an operator has asked the server to campaign so recently that it may be doing that now.
    pub(super) fn was_asked_to_campaign(&self) -> bool {
        self.campaign_requested_at.is_some_and(|asked| self.clock < asked.after(self.election_timeout.0 / 2))
    }

    /// Returns what follows if this server breaks the rule. `has` tells the features of its implementation.
    pub(super) fn consequence(&self, rule: &str, has: impl Fn(Feature) -> Option<bool>) -> Consequence {
        let fails_with_chunks = || rules::find(rule).is_ok_and(|rule| rule.fails_with_chunks);
        match Consequence::of(rule, &self.semantics, &self.declared.enforces, has) {
            Consequence::Warning if self.sends_chunks && fails_with_chunks() => Consequence::Failure,
            consequence => consequence,
        }
    }

    /// A copy. `None` if an auditor cannot be copied.
    pub(crate) fn fork(&self) -> Option<Self> {
        let copy = |auditor: &Option<SharedAuditor>| match auditor {
            Some(auditor) => auditor.fork().map(Some),
            None => Some(None),
        };
        let (written, durable) = (copy(&self.written)?, copy(&self.durable)?);
        Some(Self { written, durable, ..self.clone() })
    }

    /// Adds everything that the checks may see of this server from now on, except its disk.
    pub(crate) fn hash_state(&self, state: &mut StateHasher) {
        let Self {
            id: _,
            observation,
            clock,
            election_timeout: _,
            steps_down_as_etcd: _,
            semantics: _,
            declared: _,
            // The process reports this anew when it applies entries.
            claimed: _,
            // The process reports this anew before a check reads it.
            claimed_in_force: _,
            has_leases: _,
            checks_quorum: _,
            is_mute,
            // Only the advice of a report depends on this.
            has_marked_vote: _,
            // Each such message sets these before the checks see it.
            has_inferred_messages: _,
            sends_chunks: _,
            hears,
            // Only the difference between two inputs of the same event matters.
            inputs: _,
            campaign_requested_at,
            // Each input sets this anew.
            handles_campaign_request: _,
            // Only warnings and obligations depend on this, and neither tells states apart.
            transfer_requested_in: _,
            is_timer_due: _,
            waits_for_disk: _,
            discards_reply: _,
            has_disk_fault,
            keeps_state: _,
            log_changed,
            configurations,
            appended,
            // These only excuse the commit of an entry that is committed already, which is harmless.
            highest_commit: _,
            leader_commit: _,
            led,
            // Only the conditions of a script read this.
            has_campaigned: _,
            campaigns: _,
            written: _,
            durable: _,
        } = self;
        (observation, clock, is_mute, hears, campaign_requested_at, has_disk_fault, log_changed).hash(state);
        (configurations, appended.latest(), led).hash(state);
    }

    /// Digests of what the auditors have read.
    pub fn digests_of_disk(&self, state: &mut StateHasher) -> [Option<u128>; 2] {
        [&self.written, &self.durable].map(|auditor| {
            let digest = auditor.as_ref()?.digest(|auditor| {
                auditor.state().hash(state);
                Ok::<_, Infallible>(state.digest())
            });
            digest.ok()
        })
    }

    /// Whether an auditor reads this file.
    pub(crate) fn reads(&self, file: &FileName) -> bool {
        self.written.as_deref().is_some_and(|auditor| auditor.reads(file))
    }

    /// A server that has not started yet. Only the founding members are known.
    pub(crate) fn new(id: NodeId, founding: &Arc<Members>) -> Self {
        Self {
            id,
            observation: None,
            clock: LocalTime(0),
            election_timeout: Span::ZERO,
            steps_down_as_etcd: false,
            semantics: Semantics::default(),
            declared: Arc::default(),
            claimed: None,
            claimed_in_force: None,
            has_leases: false,
            checks_quorum: false,
            is_mute: false,
            has_marked_vote: false,
            has_inferred_messages: false,
            sends_chunks: false,
            hears: false,
            inputs: 0,
            campaign_requested_at: None,
            handles_campaign_request: false,
            transfer_requested_in: None,
            is_timer_due: false,
            waits_for_disk: false,
            discards_reply: false,
            has_disk_fault: false,
            keeps_state: false,
            log_changed: false,
            configurations: Configurations::founding(Arc::clone(founding)),
            appended: Appended::founding(Arc::clone(founding)),
            highest_commit: LogIndex(0),
            leader_commit: LogIndex(0),
            led: BTreeSet::new(),
            has_campaigned: false,
            campaigns: CampaignCounts::default(),
            written: None,
            durable: None,
        }
    }

    /// Returns the configuration in effect on this server, or the last one in effect if the server
    /// is down. An auditor derives it from either the applied part of the log or the [entire
    /// log](InForce). Without an auditor, the configuration reported by the process is used.
    pub fn members(&self) -> &Members {
        self.shared_members()
    }

    /// Like [`members`](Self::members), for a check that stores the configuration.
    pub(crate) fn shared_members(&self) -> &Arc<Members> {
        match self.semantics.configuration {
            InForce::WhenApplied => {
                self.configurations.at(self.observation.map_or(LogIndex(u64::MAX), |shown| shown.applied))
            }
            InForce::WhenAppended => self.appended.latest(),
        }
    }

    /// Returns the configuration in effect at an index that the server has applied since it last
    /// started.
    pub fn members_at(&self, applied: LogIndex) -> &Members {
        self.configurations.at(applied)
    }

    /// Every configuration that was in force on this server at some time during an event, in order.
    pub(crate) fn in_force(
        &self,
        before: &Observation,
        now: &Observation,
    ) -> impl Iterator<Item = &Arc<Members>> {
        self.in_force_since(before.applied, now)
    }

    /// Every configuration that was in force on this server since it had applied `from`, in order.
    pub(super) fn in_force_since(
        &self,
        from: LogIndex,
        now: &Observation,
    ) -> impl Iterator<Item = &Arc<Members>> {
        let (applied, appended) = match self.semantics.configuration {
            InForce::WhenApplied => (Some(self.configurations.between(from, now.applied)), None),
            InForce::WhenAppended => (None, Some(self.appended.during_event())),
        };
        applied.into_iter().flatten().chain(appended.into_iter().flatten())
    }

    /// The configurations that the server's log leads to, committed or not, each with the index of
    /// its change. Empty without an auditor.
    pub(crate) fn configurations_in_log(&self, now: &Observation) -> Vec<(LogIndex, Arc<Members>)> {
        let founding = self.configurations.at(LogIndex(0));
        self.written().map(|log| appended::configurations(log, founding, now.last.index)).unwrap_or_default()
    }

    /// Whether this log of the server has an entry, or a snapshot that covers it. Without an auditor
    /// there is no log, and only the last entry is known.
    pub fn holds(&self, log: Option<&DurableState>, entry: EntryId) -> bool {
        match log {
            Some(log) => log.contains(entry) || log.covers(entry.index),
            None => self.observation.is_some_and(|shown| shown.last == entry),
        }
    }

    /// Whether the process has handed entries to its disk that are not durable yet.
    pub(super) fn is_writing(&self) -> bool {
        self.written().map(DurableState::last) != self.durable().map(DurableState::last)
    }

    /// The remedy if a server has relied on a write that is still in progress. A Raft that waits for its writes
    /// does that if its adapter does not say so.
    pub(super) fn remedy_for_early_use(&self) -> Option<&'static str> {
        let state = |log: &DurableState| (log.term, log.vote, log.last());
        let in_memory = self.observation.map(|shown| (shown.term, shown.vote, shown.last));
        let is_pending = self.written().map(state) != self.durable().map(state)
            || in_memory.is_some_and(|in_memory| Some(in_memory) != self.durable().map(state));
        self.remedy_for_early_message().filter(|_| is_pending)
    }

    /// The same for a message that has left before the state that it promises was durable.
    pub(super) fn remedy_for_early_message(&self) -> Option<&'static str> {
        match self.declared.integration {
            _ if self.semantics.writes == Writes::BeforeNextInput => None,
            Integration::Adapter => Some(
                "if the Raft has issued the missing write, the adapter did not wait for it. Set `writes: \
                 Writes::BeforeNextInput` in `semantics`. Or put votes and acknowledgements in `outputs.promises`, \
                 and count a leader's own entries only after `persisted`",
            ),
            Integration::Program => Some(
                "if the Raft has issued the missing write, report it in the same response as its message, and leave \
                 out `\"early\": true` for votes and acknowledgements. A leader counts its own entries only after \
                 `durable`",
            ),
            _ => None,
        }
    }

    /// Whether the implementation has left open when a membership change takes effect.
    pub(super) fn has_default_design(&self) -> bool {
        !self.declared.has_chosen_configuration && self.semantics.configuration == InForce::default()
    }

    /// Whether the implementation is a [`Raft`](wavetank_process::raft::Raft) with that trait's default, by which a
    /// change takes effect when it is appended.
    pub(super) fn has_default_of_paper(&self) -> bool {
        self.declared.is_plain_raft
            && !self.declared.has_chosen_configuration
            && self.semantics.configuration == InForce::WhenAppended
    }

    /// A hint for the message of a violation. If the latest configuration in the log would give a
    /// quorum, the adapter has perhaps forgotten to declare [`InForce::WhenAppended`]. A value
    /// that was chosen gets no hint, since to take it back would hide a bug.
    pub(super) fn wrong_declaration(&self, now: &Observation, agrees: impl Fn(NodeId) -> bool) -> String {
        if self.has_default_of_paper() && self.members_at(now.applied).is_quorum(&agrees) {
            return APPLIES_CHANGES_LATER.to_owned();
        }
        if !self.has_default_design() {
            return String::new();
        }
        let latest = self.configurations_in_log(now).pop().map(|(_, members)| members);
        match latest.filter(|latest| **latest != *self.members() && latest.is_quorum(agrees)) {
            None => String::new(),
            Some(latest) => format!(
                "\nhint: this would be a majority of {latest}. If this Raft uses a new configuration as soon \
                 as it is appended to the log, declare that in `Semantics::configuration`"
            ),
        }
    }

    /// The configurations that have been in force on this server since it booted, the latest first.
    pub(crate) fn latest_configurations(&self) -> impl Iterator<Item = &Arc<Members>> {
        self.configurations.iter().rev().map(|(_, members)| members)
    }

    /// Returns the state that the process has written to disk, whether synced or not. Returns
    /// `None` if there is no auditor.
    pub fn written(&self) -> Option<&DurableState> {
        self.written.as_deref().map(Auditor::state)
    }

    /// Whether the server runs, and has committed an entry of its term. Of a log that cannot be read, this
    /// is assumed.
    pub(crate) fn has_committed_in_term(&self) -> bool {
        let Some(now) = self.observation else { return false };
        self.written().is_none_or(|log| log.term_at(now.commit) == Some(now.term))
    }

    /// The part of the log that was written last, on the disk or in the cache. Corruption there looks
    /// like a torn tail.
    pub fn unproven(&self) -> Option<Range<u64>> {
        let (written, durable) = (self.written.as_ref()?.unproven()?, self.durable.as_ref()?.unproven()?);
        Some(written.start.min(durable.start)..written.end.max(durable.end))
    }

    /// Returns the state that would survive a power loss, or `None` if there is no auditor.
    pub fn durable(&self) -> Option<&DurableState> {
        self.durable.as_deref().map(Auditor::state)
    }
}

impl Clone for ObservedServer {
    /// A copy that shares the auditors with the original.
    fn clone(&self) -> Self {
        Self {
            semantics: self.semantics.clone(),
            declared: Arc::clone(&self.declared),
            claimed: self.claimed.clone(),
            claimed_in_force: self.claimed_in_force.clone(),
            configurations: self.configurations.clone(),
            appended: self.appended.clone(),
            led: self.led.clone(),
            written: self.written.as_ref().map(Shared::share),
            durable: self.durable.as_ref().map(Shared::share),
            ..*self
        }
    }
}

impl fmt::Debug for ObservedServer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ObservedServer")
            .field("id", &self.id)
            .field("observation", &self.observation)
            .field("members", self.members())
            .field("written", &self.written())
            .field("durable", &self.durable())
            .finish()
    }
}
