//! Detects which features an implementation supports by trying each one in a small, fault-free
//! cluster.
//!
//! Many correct Raft implementations omit some features, and users should not have to declare what
//! can be detected automatically. The results matter for several reasons:
//!
//! - An implementation without membership changes would treat a spare server as a voter, so its
//!   runs must not include spares.
//! - A fault or check that requires a missing feature is never exercised, regardless of the number
//!   of runs.
//! - Some [rules](crate::invariants::RULES) do not apply to an implementation that uses
//!   leases, or that lacks CheckQuorum, leader stickiness or prompt elections.
//! - Checks rely on the implementation's descriptions of its messages. If these omit a message kind
//!   or promise that every Raft has, the checks miss bugs.
//! - A Raft may accept a request and [ignore](super::profile::Profile::ignores) it, so that nothing tests its feature.
//!
//! Jobs get the results from a [`Profile`](super::profile::Profile), which runs each trial once.
//!
//! A trial runs without checks and never reports a violation. If the cluster does not work, the
//! result is unknown, and the regular runs that follow reveal the cause.

mod effects;
mod state;

use wavetank_process::{
    Control, Description, MessageKind, RaftOptions, Role,
    raft_core::{ConfChange, MemberChange, NodeId, Term, Transition},
};

use super::{
    Cluster, ClusterOptions, Keep, Subject,
    action::{Action, Effect},
    implementation::Capability,
    launcher, position,
};
pub use crate::checking::design::Feature;
use crate::{
    checking::rules::RULES,
    environment::{
        choices::{Choices, Random},
        client::{ClientOptions, has_reads},
        disk::DiskOptions,
        network::Endpoint,
        time::Span,
    },
    limits::watchdog::WatchedRun,
};
pub use state::ReportedState;

impl Feature {
    /// Returns whether an implementation has this feature, or `None` if the trial cluster did not
    /// make enough progress to tell. The trial has the settings, timeouts, switches and disks of `like`.
    pub(super) fn is_in(self, subject: Subject<'_>, like: &ClusterOptions) -> Option<bool> {
        let RaftOptions { pre_vote, check_quorum, .. } = like.raft;
        let usual = RaftOptions { pre_vote, check_quorum, ..RaftOptions::default() };
        let raft = match self {
            // A server that has lost its pre-vote asks for no votes.
            Self::LeaderStickiness => RaftOptions { pre_vote: false, ..usual },
            Self::SmallBatches => RaftOptions { max_message_bytes: 1, ..usual },
            _ => usual,
        };
        let mut trial = Trial::begin(subject, like, raft)?;
        let is_there = match self {
            // The trial has begun with one.
            Self::Writes => true,
            Self::MembershipChanges => trial.accepts_any(trial.changes())?,
            Self::LeadershipTransfers => trial.accepts_any(vec![Control::Transfer(trial.follower()?)])?,
            Self::Campaigns => trial.accepts(trial.follower()?, Control::Campaign),
            Self::PreVotes => trial.has_sent(MessageKind::RequestPreVote),
            Self::Snapshots => trial.accepts_any(vec![Control::Snapshot])?,
            Self::Leases => trial.has_lease()?,
            Self::CheckQuorum => trial.steps_down_alone(),
            Self::LeaderStickiness => trial.outlasts_candidate()?,
            Self::PromptElections => trial.campaigns_promptly()?,
            Self::SmallBatches => trial.splits_entries()?,
            Self::ReadsWithoutLog => trial.reads_without_log()?,
            Self::LocalAnswers => trial.answers_alone()?,
            Self::LearnersFirst => {
                let stranger = trial.stranger()?;
                let adds_voter =
                    trial.accepts_any(in_each_transition(&[MemberChange::AddVoter(stranger)]))?;
                !adds_voter && trial.accepts_any(in_each_transition(&[MemberChange::AddLearner(stranger)]))?
            }
        };
        trial.cluster.violation().is_none().then_some(is_there)
    }
}

/// Returns the messages that elect a leader and commit an entry, each with its sender. `None` if the cluster does not
/// get that far.
pub(super) fn first_messages(
    subject: Subject<'_>,
    like: &ClusterOptions,
) -> Option<Vec<(Endpoint, Description)>> {
    let mut trial = Trial::begin(subject, like, RaftOptions::default())?;
    // A Raft with a bug may have answered the client before its followers have replied.
    trial.pass(trial.election_timeout(), |_| false);
    let cluster = &trial.cluster;
    let mut sent = Vec::new();
    for message in cluster.messages() {
        sent.extend(message.payload.description.clone().map(|described| (message.from, described)));
    }
    // A run with messages that have no description at all is inconclusive, and says so itself.
    let is_described = !sent.is_empty() && cluster.tally().undescribed_messages == 0;
    (is_described && trial.has_committed_own_entry() && cluster.violation().is_none()).then_some(sent)
}

/// How an implementation reports its pre-votes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PreVotes {
    /// Whether its requests are named `RequestPreVote`.
    pub has_name: bool,
    /// Whether a server stops being a follower when it sends them.
    pub has_role: bool,
}

impl PreVotes {
    /// Returns `None` if the implementation holds no pre-votes with these options. If it does, a follower
    /// that hears no other server sends requests, but stays in its term.
    pub(super) fn find(subject: Subject<'_>, like: &ClusterOptions) -> Option<Self> {
        let mut trial = Trial::begin(
            subject,
            like,
            RaftOptions { pre_vote: like.raft.pre_vote, ..RaftOptions::default() },
        )?;
        let follower = trial.follower()?;
        trial.cut_off(follower);
        let earlier_messages = trial.cluster.messages().len();
        let term_before = term(&trial.cluster, trial.leader);
        let patience = trial.cluster.options().longest_election_timeout() * SILENT_TIMEOUTS;
        let has_role = trial
            .pass(patience, |cluster| cluster.shown(follower).is_some_and(|it| it.role != Role::Follower));
        // Its requests may wait for a write.
        trial.pass(trial.election_timeout() / 2, |_| false);
        let sent = trial.cluster.messages()[earlier_messages..].iter();
        let mut kinds = sent.filter(|it| it.from == follower.into()).map(|it| it.payload.known_kind());
        let has_name = kinds.clone().any(|kind| kind == MessageKind::RequestPreVote);
        let has_asked = has_name || kinds.any(MessageKind::may_hide_pre_vote);
        (has_asked && term(&trial.cluster, follower)? <= term_before?).then_some(Self { has_name, has_role })
    }
}

/// The seed of every trial.
const SEED: u64 = 0;

/// How many of its longest election timeouts a cluster may take to serve a client.
const PATIENCE: u64 = 60;

/// After how many election timeouts in office a leader has a lease, if it ever has one.
const SETTLED_TIMEOUTS: u64 = 5;

/// How many random requests it takes to meet a kind that makes up a tenth of a workload, almost certainly.
const SAMPLED_REQUESTS: u64 = 64;

/// How many writes a follower misses, to see whether they are sent in several messages.
const MISSED_WRITES: u64 = 8;

/// The most events of a trial. A correct cluster needs a few thousand at most.
const MAX_EVENTS: u64 = 20_000;

/// How often a leader gets an order before it counts as refused. It may be busy for a moment.
const ATTEMPTS: u64 = 3;

/// For how many election timeouts a leader may go on alone, and still count as one with CheckQuorum.
/// This is one less than [`StepDown`](crate::checks::StepDown) allows.
const SILENT_TIMEOUTS: u64 = 4;

/// A cluster whose leader has served a client.
struct Trial {
    cluster: Cluster,
    leader: NodeId,
    watched: WatchedRun,
}

impl Trial {
    /// `None` if no leader serves a client in time.
    fn begin(subject: Subject<'_>, like: &ClusterOptions, raft: RaftOptions) -> Option<Self> {
        let mut trial = Self::boot(subject, like, raft)?;
        trial.elect().then_some(trial)
    }

    /// A cluster that has no leader yet.
    fn boot(
        Subject { programs, recorder, .. }: Subject<'_>,
        like: &ClusterOptions,
        raft: RaftOptions,
    ) -> Option<Self> {
        // A service shows none of the messages and states that a trial looks at.
        if !programs[0].offers(Capability::VisibleState) {
            return None;
        }
        let RaftOptions { election_timeout_ticks, heartbeat_ticks, .. } = like.raft;
        let options = ClusterOptions {
            voters: like.voters.max(3),
            raft: RaftOptions { election_timeout_ticks, heartbeat_ticks, ..raft },
            tick: like.tick,
            settings: like.settings.clone(),
            disk: DiskOptions { strict: like.disk.strict, ..DiskOptions::default() },
            // Otherwise a broken rule would end the trial, or begin another one.
            allow: RULES.iter().map(|rule| rule.name.to_owned()).collect(),
            ..ClusterOptions::default()
        };
        let _launcher = launcher::suspend();
        let watched = WatchedRun::new(SEED);
        let keep = Keep { messages: true, ..Keep::default() };
        let choices = Choices::new(Random::new(SEED));
        let cluster = Cluster::of(recorder, options, &[], programs, Vec::new(), choices, keep);
        Some(Self { leader: cluster.servers()[0].id, cluster, watched })
    }

    /// Waits for a leader. Returns whether it serves a client in time.
    fn elect(&mut self) -> bool {
        let patience = self.cluster.options().longest_election_timeout() * PATIENCE;
        self.pass(patience, |cluster| cluster.leader().is_some());
        let Some(leader) = self.cluster.leading_server() else { return false };
        self.leader = leader.id;
        // Some leaders accept no order before they have committed an entry of their term.
        self.is_answered(0, patience)
    }

    /// Lets time pass until a goal is reached. Returns whether it is.
    fn pass(&mut self, most: Span, goal: impl Fn(&Cluster) -> bool) -> bool {
        let until = self.cluster.now() + most;
        self.cluster.run_until(until, |cluster| {
            self.watched.reached(cluster.events());
            goal(cluster) || MAX_EVENTS < cluster.events()
        });
        goal(&self.cluster)
    }

    fn election_timeout(&self) -> Span {
        self.cluster.servers()[position(self.leader)].election_timeout
    }

    /// Whether the leader answers one operation in time, which is a read in this many of 100 cases.
    fn is_answered(&mut self, read_percent: u64, within: Span) -> bool {
        self.is_any_answered(1, read_percent, within)
    }

    /// Like [`is_answered`](Self::is_answered), for any of several concurrent operations.
    fn is_any_answered(&mut self, operations: u64, read_percent: u64, within: Span) -> bool {
        let client = ClientOptions {
            operations: 1,
            read_percent,
            cas_percent: 0,
            append_percent: 0,
            think_min: Span::ZERO,
            think_mean: Span::ZERO,
            only: Some(self.leader),
            ..ClientOptions::default()
        };
        let earlier = self.cluster.clients();
        let has_answer =
            |cluster: &Cluster| cluster.all_clients().skip(earlier).any(|it| 0 < it.counts().acknowledged);
        (0..operations).all(|_| self.cluster.apply(Action::AddClient(client.clone())).is_ok())
            && self.pass(within, has_answer)
    }

    /// Whether the leader has committed an entry of its term, so that a follower has acknowledged it.
    fn has_committed_own_entry(&self) -> bool {
        let shown = self.cluster.servers()[position(self.leader)].observation;
        shown.is_some_and(|shown| shown.last.term == shown.term && shown.last.index <= shown.commit)
    }

    fn follower(&self) -> Option<NodeId> {
        self.cluster.ids().find(|id| *id != self.leader)
    }

    /// One change of each kind. Some implementations accept only joint changes, or only learners.
    fn changes(&self) -> Vec<Control> {
        let stranger = self.stranger();
        let steps = [
            self.follower().map(MemberChange::Remove),
            stranger.map(MemberChange::AddLearner),
            stranger.map(MemberChange::AddVoter),
        ];
        in_each_transition(&Vec::from_iter(steps.into_iter().flatten()))
    }

    /// A server that is no member.
    fn stranger(&self) -> Option<NodeId> {
        NodeId::new(self.cluster.options().servers() + 1)
    }

    /// Whether the leader accepts one of these orders. `None` if it has stopped leading.
    fn accepts_any(&mut self, orders: Vec<Control>) -> Option<bool> {
        for _ in 0..ATTEMPTS {
            self.pass(self.election_timeout() / 2, |_| false);
            if !leads(&self.cluster, self.leader) {
                return None;
            }
            for control in orders.iter().cloned() {
                if self.cluster.apply(Action::Order { server: self.leader, control }).ok()? == Effect::Done {
                    return Some(true);
                }
            }
        }
        Some(false)
    }

    fn accepts(&mut self, server: NodeId, control: Control) -> bool {
        self.cluster.apply(Action::Order { server, control }) == Ok(Effect::Done)
    }

    fn has_sent(&self, kind: MessageKind) -> bool {
        self.cluster.messages().iter().any(|message| message.payload.known_kind() == kind)
    }

    /// Some leaders only rely on their lease after a while in office.
    fn has_lease(&mut self) -> Option<bool> {
        if self.reads_alone()? {
            return Some(true);
        }
        for from in self.cluster.ids() {
            _ = self.cluster.apply(Action::Mend { from, to: self.leader });
        }
        self.pass(self.election_timeout() * SETTLED_TIMEOUTS, |_| false);
        Some(leads(&self.cluster, self.leader) && self.reads_alone() == Some(true))
    }

    /// Whether the leader answers a read just after it was cut off. `None` if it answers none before,
    /// or if the clients cannot be told to read.
    fn reads_alone(&mut self) -> Option<bool> {
        // In some designs only a read begins a lease.
        if !has_reads(self.cluster.recorder()) || !self.is_answered(100, self.election_timeout() * PATIENCE) {
            return None;
        }
        self.cut_off(self.leader);
        Some(self.is_answered(100, self.election_timeout() / 2))
    }

    /// Whether the leader answers any request just after it was cut off. `None` if it has stopped leading.
    fn answers_alone(&mut self) -> Option<bool> {
        self.pass(self.election_timeout() * SETTLED_TIMEOUTS, |_| false);
        leads(&self.cluster, self.leader).then_some(())?;
        self.cut_off(self.leader);
        // An application's clients cannot be told to read, and each write keeps its client waiting.
        Some(self.is_any_answered(SAMPLED_REQUESTS, 100, self.election_timeout() / 2))
    }

    /// Whether the leader's log stays as it is while it answers a read.
    fn reads_without_log(&mut self) -> Option<bool> {
        let before = self.cluster.shown(self.leader)?.last;
        let is_answered =
            has_reads(self.cluster.recorder()) && self.is_answered(100, self.election_timeout() * PATIENCE);
        is_answered.then_some(self.cluster.shown(self.leader)?.last == before)
    }

    fn steps_down_alone(&mut self) -> bool {
        self.cut_off(self.leader);
        let leader = self.leader;
        self.pass(self.election_timeout() * SILENT_TIMEOUTS, |cluster| !leads(cluster, leader))
    }

    /// Whether the leader stays while a follower campaigns that no longer hears it. `None` if that
    /// follower enters no later term.
    fn outlasts_candidate(&mut self) -> Option<bool> {
        let leader = self.leader;
        let candidate = self.follower()?;
        let led = term(&self.cluster, leader);
        self.cluster.apply(Action::Cut { from: leader, to: candidate }).ok()?;
        let patience = self.cluster.options().longest_election_timeout() * SILENT_TIMEOUTS;
        if !self.pass(patience, |cluster| led < term(cluster, candidate)) {
            return None;
        }
        let is_deposed = self.pass(self.election_timeout(), |cluster| led < term(cluster, leader));
        Some(!is_deposed)
    }

    /// Whether a follower that is cut off asks for votes or pre-votes, under any name, when its timer is due.
    fn campaigns_promptly(&mut self) -> Option<bool> {
        let follower = self.follower()?;
        self.cut_off(follower);
        let earlier = self.cluster.messages().len();
        let has_asked = |cluster: &Cluster| {
            let mut sent = cluster.messages()[earlier..].iter();
            sent.any(|message| message.from == follower.into() && !message.payload.known_kind().is_reply())
        };
        let options = self.cluster.options();
        Some(self.pass(options.longest_election_timeout() + options.tick * 2, has_asked))
    }

    /// Whether a follower that has missed several writes acknowledges only a part of them at first.
    fn splits_entries(&mut self) -> Option<bool> {
        let follower = self.follower()?;
        let last = |cluster: &Cluster, server| Some(cluster.shown(server)?.last.index);
        let patience = self.election_timeout() * PATIENCE;
        self.cluster.apply(Action::Cut { from: self.leader, to: follower }).ok()?;
        // Otherwise it might campaign in the meantime.
        self.cluster.apply(Action::Pause(follower)).ok()?;
        self.append_entries()?;
        let before = last(&self.cluster, follower)?;
        let whole = last(&self.cluster, self.leader)?;
        self.cluster.apply(Action::Mend { from: self.leader, to: follower }).ok()?;
        self.cluster.apply(Action::Resume(follower)).ok()?;
        self.pass(patience, |cluster| Some(before) < last(cluster, follower)).then_some(())?;
        Some(last(&self.cluster, follower)? < whole)
    }

    /// Lets clients make the leader's log longer by several entries. A user's workload may also send reads.
    fn append_entries(&mut self) -> Option<()> {
        let last = |trial: &Self| Some(trial.cluster.shown(trial.leader)?.last.index.0);
        let wanted = last(self)? + MISSED_WRITES;
        for _ in 0..SAMPLED_REQUESTS {
            self.is_answered(0, self.election_timeout() * PATIENCE).then_some(())?;
            if wanted <= last(self)? {
                return Some(());
            }
        }
        None
    }

    /// Lets no more messages of other servers reach this one.
    fn cut_off(&mut self, to: NodeId) {
        for from in self.cluster.ids() {
            // A server has no link to itself.
            _ = self.cluster.apply(Action::Cut { from, to });
        }
    }
}

/// The orders to make each of these steps, in each possible way.
fn in_each_transition(steps: &[MemberChange]) -> Vec<Control> {
    let mut changes = Vec::new();
    for transition in [Transition::Automatic, Transition::JointImplicit, Transition::JointExplicit] {
        for step in steps {
            changes.push(Control::Change(ConfChange {
                transition,
                changes: vec![*step],
                ..ConfChange::default()
            }));
        }
    }
    changes
}

fn leads(cluster: &Cluster, server: NodeId) -> bool {
    cluster.servers()[position(server)].observation.is_some_and(|shown| shown.role == Role::Leader)
}

fn term(cluster: &Cluster, server: NodeId) -> Option<Term> {
    cluster.servers()[position(server)].observation.map(|shown| shown.term)
}

#[cfg(test)]
mod tests {
    use wavetank_raft_core::RaftCore;

    use super::*;
    use crate::cluster::implementation;

    #[test]
    fn the_core_has_every_feature_but_leases_unless_it_is_told_to_use_them() {
        let core = [implementation::replica::<RaftCore>()];
        let has = |feature: Feature| feature.is_in(Subject::new(&core), &ClusterOptions::default());
        for feature in [
            Feature::MembershipChanges,
            Feature::LeadershipTransfers,
            Feature::PreVotes,
            Feature::PromptElections,
            Feature::SmallBatches,
            Feature::Snapshots,
            Feature::CheckQuorum,
            Feature::LeaderStickiness,
        ] {
            assert_eq!(has(feature), Some(true), "{feature}");
        }
        assert_eq!(has(Feature::Leases), Some(false));
        assert_eq!(has(Feature::LearnersFirst), Some(false));
    }
}
