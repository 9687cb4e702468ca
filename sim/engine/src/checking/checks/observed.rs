//! The view of a server that is available to checks.
//!
//! It has what the server shows, and what several checks or the scripts need to know of its past. What only one check
//! needs belongs to that check. The [`Checker`](crate::checking::checker::Checker) keeps it up to date.

mod members;

use std::{collections::BTreeSet, convert::Infallible, fmt, hash::Hash, ops::Range, sync::Arc};

use wavetank_process::{
    Declaration, LocalTime, Observation, Role, Semantics, StateHasher,
    disk::FileName,
    raft_core::{Configuration, EntryId, LogIndex, LogSlice, NodeId, Term},
};

use super::{appended::Appended, configurations::Configurations, contacts::Contacts};
use crate::{
    checking::{
        audit::{Auditor, DurableState},
        members::Members,
        rules::{Rule, Stance},
    },
    environment::{shared::Shared, time::Span},
};

pub(crate) use members::has_applied_more;

/// An auditor that copies of a cluster share until it reads more.
pub type SharedAuditor = Shared<dyn Auditor>;

/// What the checks may ask a server's process. It is too costly or too rarely needed for every [`Observation`].
pub(crate) trait Inspector {
    /// See the methods of [`Process`](wavetank_process::Process) with these three names.
    fn configuration(&self) -> Option<Configuration>;
    fn configuration_in_force(&self) -> Option<Configuration>;
    fn log_behind(&self, index: LogIndex) -> Option<(EntryId, LogSlice)>;

    /// Whether one of its threads is held at this reading of its clock, or has just been.
    fn may_be_late(&self, clock: LocalTime) -> bool;
}

/// The view of a server that is available to checks.
pub struct ObservedServer {
    // Its setup.
    /// The server's ID.
    pub id: NodeId,
    /// What the running version of the implementation declares.
    pub declared: Arc<Declaration>,
    /// The ways in which the implementation's design differs from etcd's, with the deviations that this run allows.
    pub semantics: Semantics,
    /// The server's base election timeout, measured by its local clock.
    pub election_timeout: Span,
    /// Whether a leader steps down when it loses contact with a quorum.
    pub checks_quorum: bool,

    // What its process shows.
    /// Whether messages still reach the server's process, now or when the process resumes.
    pub hears: bool,
    /// The most recent state of the server's process, if it is running and has finished recovery.
    pub observation: Option<Observation>,
    /// The server's local time when its process last received an input.
    pub clock: LocalTime,
    /// When the process wanted to run again, after the last input that it has finished.
    pub(crate) deadline: Option<LocalTime>,
    /// The configuration most recently reported by the process, if any.
    pub claimed: Option<Configuration>,
    /// The configuration that the process uses for quorums, if it has reported that with its last change.
    pub(crate) claimed_in_force: Option<Configuration>,

    // What its disk holds.
    /// Reads everything that the process has handed to its disk, synced or not.
    pub(crate) written: Option<SharedAuditor>,
    /// Reads what would survive a loss of power now.
    pub(crate) durable: Option<SharedAuditor>,
    /// How often either auditor has read something new.
    pub(crate) log_changes: u64,
    /// `log_changes` when the state of the process was last checked.
    pub(crate) checked_log_changes: u64,
    /// The server's configurations up to the last applied entry, read from its log by an auditor.
    pub configurations: Configurations,
    /// The server's configurations up to the end of the log, for implementations in which a change
    /// takes effect when it is appended.
    pub(crate) appended: Appended,

    // What it has sent and received.
    /// Whether the server has sent messages that could not be described, so that their promises are
    /// unknown.
    pub is_mute: bool,
    /// Whether the server has sent messages whose descriptions are guesses from its state. Their promises are true,
    /// but a message may have another kind or an earlier term, and may promise more.
    pub has_inferred_messages: bool,
    /// How many inputs the server's processes have handled.
    pub(crate) inputs: u64,
    pub(crate) contacts: Contacts,
    /// When an operator last told the server to campaign.
    pub(crate) campaign_request: Option<CampaignRequest>,
    /// The last term in which an operator has told the server to transfer its leadership.
    pub(crate) transfer_requested_in: Option<Term>,

    // What its processes have reached.
    /// The highest commit index of any process of this server.
    pub(crate) highest_commit: LogIndex,
    /// The terms in which the server was a leader.
    pub(crate) led: BTreeSet<Term>,
    /// Whether the latest process that was observed has had any role other than follower.
    pub has_campaigned: bool,
    pub campaigns: CampaignCounts,
    /// How often a running process has entered a later term. A Raft may skip terms, so their numbers do not tell.
    pub terms_entered: u64,
}

/// An operator's request to campaign.
#[derive(Clone, Copy, Debug)]
pub(crate) struct CampaignRequest {
    pub(crate) at: LocalTime,
    /// The number of the input that has brought it.
    pub(crate) input: u64,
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
    /// Records the state of the server's process, and returns its previous state. A new process has none.
    pub(in crate::checking) fn observe(&mut self, now: Observation) -> Option<Observation> {
        self.note_commit(now.commit);
        let before = self.observation.replace(now);
        let campaigned_earlier = before.is_some() && self.has_campaigned;
        self.has_campaigned = campaigned_earlier || now.role != Role::Follower;
        self.terms_entered += u64::from(before.is_some_and(|before| before.term < now.term));
        if let Some(before) = before.filter(|before| before.role != now.role) {
            let was_candidate = before.role == Role::Candidate && before.vote == Some(self.id);
            self.campaigns.begun += u64::from(before.role == Role::Follower);
            self.campaigns.lost += u64::from(was_candidate && now.role != Role::Leader);
        }
        before
    }

    pub(in crate::checking) fn note_commit(&mut self, index: LogIndex) {
        self.highest_commit = self.highest_commit.max(index);
    }

    /// Whether an auditor has read anything new since the state of the process was last checked.
    #[inline]
    pub(crate) fn has_log_changed(&self) -> bool {
        self.log_changes != self.checked_log_changes
    }

    /// Whether one of its timers was due when it got its last input, so that it handles both together.
    #[inline]
    pub(in crate::checking) fn is_timer_due(&self) -> bool {
        self.deadline.is_some_and(|deadline| deadline <= self.clock)
    }

    /// Whether an operator has asked the server to campaign so recently that it may be doing that now.
    pub(super) fn was_asked_to_campaign(&self) -> bool {
        self.campaign_request
            .is_some_and(|request| self.clock < request.at.after(self.election_timeout.0 / 2))
    }

    /// Whether an operator's request to campaign is the last input of its process.
    pub(super) fn handles_campaign_request(&self) -> bool {
        self.campaign_request.is_some_and(|request| request.input == self.inputs)
    }

    /// What the server's implementation and the run have declared about a rule.
    pub(crate) fn stance(&self, rule: &'static Rule) -> Stance {
        Stance::of(rule, &self.semantics, &self.declared.enforces)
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
            declared: _,
            semantics: _,
            election_timeout: _,
            checks_quorum: _,
            hears,
            observation,
            clock,
            // These follow from the state of the process, or it reports them anew before a check reads them.
            deadline: _,
            claimed: _,
            claimed_in_force: _,
            // `digests_of_disk` covers these two.
            written: _,
            durable: _,
            // Only their difference matters.
            log_changes: _,
            checked_log_changes: _,
            configurations,
            appended,
            is_mute,
            // Each such message sets this before the checks see it.
            has_inferred_messages: _,
            // Only the difference between two inputs of the same event matters.
            inputs: _,
            contacts,
            campaign_request,
            // Only warnings and obligations depend on this, and neither tells states apart.
            transfer_requested_in: _,
            // This only excuses the commit of an entry that is committed already, which is harmless.
            highest_commit: _,
            led,
            // Only the conditions of a script read these.
            has_campaigned: _,
            campaigns: _,
            terms_entered: _,
        } = self;
        (hears, observation, clock, self.has_log_changed(), is_mute).hash(state);
        (configurations, appended.latest(), campaign_request.map(|request| request.at), led).hash(state);
        contacts.hash_state(state);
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
    pub(in crate::checking) fn new(id: NodeId, founding: &Arc<Members>) -> Self {
        Self {
            id,
            declared: Arc::default(),
            semantics: Semantics::default(),
            election_timeout: Span::ZERO,
            checks_quorum: false,
            hears: false,
            observation: None,
            clock: LocalTime(0),
            deadline: None,
            claimed: None,
            claimed_in_force: None,
            written: None,
            durable: None,
            log_changes: 0,
            checked_log_changes: 0,
            configurations: Configurations::founding(Arc::clone(founding)),
            appended: Appended::founding(Arc::clone(founding)),
            is_mute: false,
            has_inferred_messages: false,
            inputs: 0,
            contacts: Contacts::default(),
            campaign_request: None,
            transfer_requested_in: None,
            highest_commit: LogIndex(0),
            led: BTreeSet::new(),
            has_campaigned: false,
            campaigns: CampaignCounts::default(),
            terms_entered: 0,
        }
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
            contacts: self.contacts.clone(),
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
