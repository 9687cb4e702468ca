//! The recovery phase, which checks that the cluster makes progress once all faults are healed.
//!
//! In some runs, one server stays down and the others must recover without it. This exposes bugs in
//! which two servers reject each other's logs, which a third server could otherwise mask.

use std::{collections::BTreeSet, iter};

use wavetank_process::{
    Control, RaftOptions,
    raft_core::{MemberChange, NodeId, Term, Transition},
};

use super::{OptionalStep, Run, Stage, overload::OverloadWatch};
use crate::random::model::FaultKind;
use wavetank_engine::{
    checking::members::Members,
    cluster::{
        Demands,
        action::{Action, Demand},
    },
    environment::{
        client::{self, ClientOptions},
        disk::DiskOptions,
        network::NetworkOptions,
        order::inserted,
        time::{Span, Time},
    },
};

/// Begins a step of the recovery phase, and says what the run then waits for. `None` if the step
/// does not apply to this run.
pub(super) type RecoveryStep = fn(&mut Run) -> Option<Stage>;

/// How a run checks that its cluster recovers.
#[derive(Clone, Copy, Debug)]
pub(super) struct RecoveryPlan {
    pub(super) steps: &'static [RecoveryStep],
    pub(super) wait: Wait,
    /// How reports name the setting that raises the time limits.
    pub(super) factor_name: &'static str,
    /// The event limit of a run is at least this.
    pub(super) least_events: u64,
}

/// Advances a run that has to meet this demand by this time.
type Wait = fn(&mut Run, Demand, Time);

/// The plan for a Raft that shows its state.
pub(super) const PLAN: RecoveryPlan =
    RecoveryPlan { steps: &STEPS, wait: Run::wait_for, factor_name: "`recovery_factor`", least_events: 0 };

/// The recovery phase. Each step begins when the one before it is complete.
const STEPS: [RecoveryStep; 30] = [
    // Elect a leader, and answer every client.
    Run::answer_clients,
    // If a joint configuration has lasted until now, serve new clients in it.
    Run::agree_while_joint,
    Run::serve_while_joint,
    // Leave a joint configuration, and replace a member that is permanently lost.
    Run::settle,
    // Serve new clients, and apply the same log on all members. If a member is off, the run ends
    // here.
    Run::serve_new_clients,
    // This finds clusters that depose working leaders again and again, but serve clients in between.
    Run::keep_leader,
    // This finds leaders that drop requests, which retries would hide.
    Run::ask_leader_once,
    // Add a server; or remove one if all are members. After a removal, all others lose power, and
    // only a bare quorum restarts and has to elect a leader. This finds servers that forget the
    // removal, and then wait for the vote of the removed server.
    Run::change_nothing,
    Run::change_members,
    Run::complete_removal,
    Run::lose_power,
    Run::restart_members,
    Run::add_again,
    // If stopped servers are reported, restart the leader. No client writes, so no later entry
    // repairs what its successor has concluded from the reports.
    Run::stop_leader,
    Run::miss_stopped,
    Run::restart_stopped,
    // Some runs end with a removed server that rejoins with an empty disk.
    Run::hold_replies,
    Run::remove_rejoining,
    Run::wipe_and_add,
    Run::start_empty,
    Run::end_after_rejoin,
    // Replace a leader that has just taken over. This finds clusters that elect a leader only while
    // every server is up. In some runs the leader is not off, but has a lasting fault, and so have others.
    Run::hand_over,
    Run::lose_leader,
    Run::catch_up,
    Run::settle,
    Run::serve_new_clients,
    // The run ends here, unless there is such a fault. Then the leader of the others keeps leading, and a
    // faulty server is removed.
    Run::count_lasting_fault,
    Run::keep_leader,
    Run::remove_faulty,
    Run::serve_new_clients,
];

/// The number of recovery steps up to and including the one that serves new clients.
pub const STEPS_UNTIL_CLIENTS_ARE_SERVED: usize = 5;

/// The coverage point for a wait of a Raft's recovery phase that has ended at its time limit. Such a wait takes
/// more events than the rest of its run.
pub const WAIT_EXPIRED: &str = "recovery_wait_expired";

/// The coverage point for clients that were replaced early, because an election has made them fail.
pub const CLIENTS_REPLACED: &str = "recovery_clients_replaced";

/// How long a working leader must keep leading after the recovery, in multiples of the longest
/// election timeout.
const REST: u64 = 4;

/// How soon a lost leader must be replaced, in the same unit as [`REST`].
const SUCCESSION: u64 = 10;

/// How many elections are allowed while a leader should keep leading. A message that was in flight
/// for long may depose one leader, and another such message its successor.
const REST_ELECTIONS: u64 = 2;

/// How many clients ask the leader once, at about the same time.
const SINGLE_REQUESTS: usize = 3;

/// How far the recovery phase has come.
#[derive(Debug)]
pub(super) struct RecoveryProgress {
    pub(super) plan: RecoveryPlan,
    /// How many steps of the plan have begun.
    pub(super) begun_steps: usize,
    /// The server that the last change of members removes, if it removes one.
    removed: Option<NodeId>,
    /// The server that may still refuse the request of the present step, because it was busy.
    pub(super) asked: Option<NodeId>,
    /// The optional step that is complete once the present demand is met.
    pub(super) attempted: Option<OptionalStep>,
    /// The leader that is being restarted.
    stopped: Option<NodeId>,
    /// The server that is to rejoin with an empty disk.
    pub(super) rejoining: Option<NodeId>,
    /// Whether a change of members has been requested a second time.
    pub(super) has_retried: bool,
    /// The servers that a service has lost at the end of this phase.
    #[cfg(feature = "services")]
    pub(super) losses: super::black_box::Losses,
    /// The number of elections when new clients were added. `None` once they have been added again.
    elections_at_probe: Option<u64>,
    /// Whether the present step has replaced its clients before its deadline.
    has_replaced_clients: bool,
    /// Whether the last new clients have included one for each server, which does not retry.
    has_asked_each_server: bool,
    /// The last term whose leader got a command because it had appended nothing.
    last_command: Term,
    /// When the present step began.
    pub(super) step_began: Time,
    overload: OverloadWatch,
}

impl RecoveryProgress {
    pub(super) fn before(plan: RecoveryPlan) -> Self {
        Self {
            plan,
            begun_steps: 0,
            removed: None,
            asked: None,
            attempted: None,
            stopped: None,
            rejoining: None,
            #[cfg(feature = "services")]
            losses: Default::default(),
            has_retried: false,
            elections_at_probe: None,
            has_replaced_clients: false,
            has_asked_each_server: false,
            last_command: Term(0),
            step_began: Time::ZERO,
            overload: OverloadWatch::default(),
        }
    }
}

impl Run {
    /// Heals all faults, and begins the first step.
    pub(super) fn begin_recovery(&mut self) {
        self.injector.before_recovery(&mut self.cluster);
        _ = self.cluster.apply(Action::StopClients);
        // Without changes, no later step would wait for its end.
        self.injector.operator.let_joint_last(0 < self.options.faults.changes);
        self.injector.end_faults(&mut self.cluster);
        // These actions may lead to a violation, which ends the run.
        if self.cluster.violation().is_some() {
            return;
        }
        // Disks may still reorder requests. This is no fault, because real disks do it all the
        // time. The file systems stay the same too.
        let DiskOptions { reorder, strict, file_system, .. } = self.options.cluster.disk;
        let options = DiskOptions { reorder, strict, file_system, ..DiskOptions::default() };
        let disks = self.cluster.ids().map(|server| Action::SetDisk { server, options: options.clone() });
        let network = [Action::SetNetwork(NetworkOptions::default())];
        for action in disks.chain(network).collect::<Vec<_>>() {
            self.cluster.apply(action).expect("options can be set");
        }
        self.begin_next_step();
    }

    /// Begins the next step that applies to this run. After the last one, the run is over.
    pub(super) fn begin_next_step(&mut self) {
        self.recovery.step_began = self.cluster.now();
        self.recovery.overload = OverloadWatch::default();
        self.recovery.asked = None;
        self.recovery.attempted = None;
        self.recovery.has_replaced_clients = false;
        while let Some(begin) = self.recovery.plan.steps.get(self.recovery.begun_steps) {
            self.recovery.begun_steps += 1;
            if let Some(stage) = begin(self) {
                self.stage = stage;
                return;
            }
        }
        self.stage = Stage::Over;
    }

    /// Runs the next event. If the demand is met, begins the next step instead. If the time for the
    /// demand is over, checks the demand, or gives the cluster a second chance.
    fn wait_for(&mut self, demand: Demand, until: Time) {
        let is_void = demand != Demand::Answers && self.injector.operator.has_given_up_joint(&self.cluster);
        if is_void {
            return self.begin_next_step();
        }
        if self.cluster.meets(demand) {
            if let Some(step) = self.recovery.attempted {
                self.cluster.count(step.completed);
            }
            return self.begin_next_step();
        }
        if self.notices_refusal() {
            self.recovery.removed = None;
            return self.skip_step();
        }
        if demand == Demand::Service && self.has_lost_clients_to_election() {
            self.cluster.count(CLIENTS_REPLACED);
            self.recovery.has_replaced_clients = true;
            self.recovery.step_began = self.cluster.now();
            self.stage = self.add_new_clients();
            return;
        }
        // Without membership changes, no wait would replace that member.
        if demand == Demand::Settlement
            && !self.injector.operator.members_change()
            && self.keeps_lost_member()
        {
            return self.begin_next_step();
        }
        if self.is_due(until) {
            self.recovery.overload.observe(&self.cluster, self.recovery.step_began, until);
            let waiting = Demands::of(&self.cluster).waits_for_command(demand);
            if let Some(term) = waiting.filter(|term| self.recovery.last_command < *term) {
                self.recovery.last_command = term;
                let client = ClientOptions { operations: 1, read_percent: 0, ..self.patient_client(until) };
                _ = self.cluster.apply(Action::AddClient(client));
            }
            _ = self.injector.step(&mut self.cluster);
            return;
        }
        self.cluster.count(WAIT_EXPIRED);
        match demand {
            // The change may have been lost when its leader was deposed. But a retry would mask a member that
            // is stuck since the change took effect.
            Demand::Membership { server, belongs }
                if !self.recovery.has_retried
                    && !Demands::of(&self.cluster).is_stuck_after_change(server, belongs) =>
            {
                self.recovery.has_retried = true;
                let again = if self.lasting.is_some() { Self::remove_faulty } else { Self::change_members };
                match again(self) {
                    Some(stage) => self.stage = stage,
                    None => self.begin_next_step(),
                }
            }
            // A deposed leader may have lost requests that are sent only once.
            Demand::Service if self.was_deposed_since_probe() => {
                let until = self.after(self.limit);
                self.probe(until);
                self.stage = Stage::Demand { demand, until };
            }
            Demand::Settlement if self.keeps_lost_member() => self.skip_step(),
            // This may be only a warning, and then the run goes on.
            Demand::Replies(_) => {
                _ = self.cluster.apply(Action::Claim(demand));
                if self.cluster.violation().is_none() {
                    self.begin_next_step();
                }
            }
            _ => self.check_demand(demand),
        }
    }

    /// Whether a client that does not retry has failed, and an election explains that. The rest of the wait could
    /// change nothing. This is `true` at most once in a step.
    fn has_lost_clients_to_election(&self) -> bool {
        !self.recovery.has_replaced_clients
            && self.recovery.elections_at_probe.is_some_and(|before| before < self.cluster.elections())
            && Demands::of(&self.cluster).has_failed_client()
    }

    /// Whether a leader was elected since new clients were added. Later calls in this step
    /// return `false`.
    fn was_deposed_since_probe(&mut self) -> bool {
        let before = self.recovery.elections_at_probe.take();
        before.is_some_and(|before| before < self.cluster.elections())
    }

    /// Whether a lost member cannot be replaced. The reason may be that members do not change in
    /// this run. Or the implementation accepts only other changes, such as those of learners: then
    /// no leader has ever accepted the removal of a lost member. During a joint configuration no
    /// leader is asked, so the answer is `false`.
    fn keeps_lost_member(&self) -> bool {
        self.cluster.lost_member().is_some()
            && !self.injector.operator.has_replaced()
            && !self.cluster.stays_joint()
    }

    /// Reports a violation if a demand is not met. The cluster need not meet it without a quorum, after
    /// an operator error, or while it is overloaded.
    pub(super) fn check_demand(&mut self, demand: Demand) {
        let is_divided = self.cluster.keeps_cut_links() && self.cluster.possible_leader().is_none();
        if is_divided || self.cluster.lost_quorum().is_some() {
            self.stage = Stage::Over;
            return;
        }
        if let Some(server) = self.cluster.checker().mistaken_server() {
            self.stage = Stage::Unrecovered { server };
            return;
        }
        if let Some(backlog) = self.recovery.overload.backlog(&self.cluster, demand) {
            self.stage = Stage::Overloaded { backlog };
            return;
        }
        self.cluster.apply(Action::Claim(demand)).expect("anything can be claimed");
        // The time for a transfer is the implementation's own, and not a limit of the simulator.
        if let Stage::Demand { until, .. } = self.stage
            && !matches!(demand, Demand::Leadership(_))
        {
            let waited = until.since(self.recovery.step_began.min(until));
            let timeouts = waited.0 / self.cluster.election_timeout().0;
            let setting = self.cluster.spell(self.recovery.plan.factor_name);
            self.cluster.note_time_limit(format!(
                "time limit: {timeouts} election timeouts ({waited}). To allow more, set {setting}"
            ));
        }
    }

    /// The time at which this many of the longest election timeouts will have passed.
    pub(super) fn after(&self, timeouts: u64) -> Time {
        self.cluster.now() + self.options.cluster.longest_election_timeout() * timeouts
    }

    fn answer_clients(&mut self) -> Option<Stage> {
        let slowest = self.options.cluster.clients.iter().map(|client| client.timeout).max();
        let until = self.after(self.limit) + slowest.unwrap_or(Span::ZERO);
        Some(Stage::Demand { demand: Demand::Answers, until })
    }

    fn agree_while_joint(&mut self) -> Option<Stage> {
        let stage = Stage::Demand { demand: Demand::Agreement, until: self.after(self.limit) };
        self.injector.operator.keeps_joint(&self.cluster).then_some(stage)
    }

    fn serve_while_joint(&mut self) -> Option<Stage> {
        if self.injector.operator.keeps_joint(&self.cluster) { self.serve_new_clients() } else { None }
    }

    fn settle(&mut self) -> Option<Stage> {
        self.injector.operator.let_joint_last(false);
        let Stage::Demand { until, .. } = self.stage else { return None };
        let must_replace = self.cluster.lost_member().is_some() && self.injector.operator.members_change();
        let is_whole = self.cluster.member_switched_off().is_none() && self.lasting.is_none();
        let changes = is_whole && 0 < self.options.faults.changes;
        let until = until.max(self.after(self.limit));
        self.recovery.attempted = must_replace.then_some(OptionalStep::REPLACEMENT);
        (must_replace || changes).then_some(Stage::Demand { demand: Demand::Settlement, until })
    }

    fn serve_new_clients(&mut self) -> Option<Stage> {
        // With CheckQuorum, removed servers cannot disturb a leader. An implementation that needs them
        // switched off ignores that setting.
        if !self.options.cluster.raft.check_quorum || self.cluster.switches_off_removed() {
            self.switch_off_removed();
        }
        if self.lasting.is_some() {
            _ = self.cluster.apply(Action::StopClients);
        }
        Some(self.add_new_clients())
    }

    fn add_new_clients(&mut self) -> Stage {
        let until = self.after(self.limit);
        // A stale leader can still lose requests, so the election that has replaced it counts as a later one.
        let leaders = self.cluster.ids().filter(|id| self.cluster.believes_to_lead(*id)).count();
        let has_stale_leader = 1 < leaders;
        let elections = self.cluster.elections().saturating_sub(u64::from(has_stale_leader));
        self.recovery.elections_at_probe = Some(elections);
        self.probe(until);
        Stage::Demand { demand: Demand::Service, until }
    }

    fn keep_leader(&mut self) -> Option<Stage> {
        if self.cluster.member_switched_off().is_some() {
            return Some(Stage::Over);
        }
        // Raft does not promise that a leader with a lasting fault stays.
        let leader = self.cluster.leading_server().map(|leader| leader.id);
        if leader.is_some_and(|leader| self.cluster.is_faulty(leader)) {
            return None;
        }
        let demand = Demand::Rest { elections: self.cluster.elections() + REST_ELECTIONS };
        Some(Stage::Rest { demand: Some(demand), until: self.after(REST) })
    }

    /// Adds clients that each send one read to the leader, and do not retry. An implementation that
    /// [answers every request](wavetank_process::Semantics::answers_every_request) has usually had such
    /// clients at every server already.
    fn ask_leader_once(&mut self) -> Option<Stage> {
        let leader = self.cluster.leading_server()?;
        let now = leader.observation?;
        // A new leader may drop requests until it has committed an entry of its term.
        let is_established = now.last.term == now.term && now.applied == now.last.index;
        let is_all_well =
            self.cluster.checker().mistaken_server().is_none() && self.cluster.lost_quorum().is_none();
        if self.recovery.has_asked_each_server || !is_established || !is_all_well {
            return None;
        }
        let client = ClientOptions {
            operations: 1,
            think_mean: Span::from_millis(1),
            timeout: self.options.cluster.longest_election_timeout() * REST,
            only: Some(leader.id),
            ..self.one_shot_reader(self.after(REST))
        };
        // A violation may have ended the run in the meantime.
        self.cluster.apply_possible(vec![Action::AddClient(client); SINGLE_REQUESTS]);
        Some(Stage::Demand { demand: Demand::Replies(now.term), until: self.after(REST) })
    }

    /// Asks for a change of members without effect, if this run has changes of members. Such a
    /// change must not block the next one.
    fn change_nothing(&mut self) -> Option<Stage> {
        let leader = self.cluster.leading_server().filter(|_| self.injector.operator.members_change())?;
        let (leader, last) = (leader.id, leader.observation?.last.index);
        if self.ask_for_change(leader, Transition::Automatic, MemberChange::AddVoter(leader)) {
            return Some(Stage::Append { last, until: self.cluster.now() + self.cluster.election_timeout() });
        }
        Some(Stage::Demand { demand: Demand::Agreement, until: self.after(self.limit) })
    }

    /// Adds a server that is no member. If all servers are members, removes one. `None` if there is
    /// no other server than the leader.
    fn change_members(&mut self) -> Option<Stage> {
        self.recovery.removed = None;
        if !self.injector.operator.members_change() {
            return None;
        }
        let leader = self.cluster.leading_server()?;
        let (leader, members) = (leader.id, leader.members());
        let is_there =
            |id: &NodeId| *id != leader && !self.cluster.is_lost(*id) && !self.cluster.is_retired(*id);
        let others = || self.cluster.ids().filter(is_there);
        let stranger = others().find(|id| !members.contains(*id));
        let server = stranger.or_else(|| others().next_back())?;
        let (belongs, change) = match stranger {
            Some(_) => (true, MemberChange::AddVoter(server)),
            None => (false, MemberChange::Remove(server)),
        };
        // A server that is no member may have been switched off.
        _ = self.cluster.apply(Action::Start(server));
        let demand = Demand::Membership { server, belongs };
        // An implementation may accept only other changes, such as those of learners.
        let is_accepted = self.ask_for_change(leader, Transition::Automatic, change);
        self.attempt(OptionalStep::CHANGE, is_accepted)?;
        self.recovery.removed = (!belongs).then_some(server);
        Some(Stage::Demand { demand, until: self.after(self.limit) })
    }

    /// Waits until all consequences of a removal are durable.
    fn complete_removal(&mut self) -> Option<Stage> {
        self.recovery.removed?;
        self.switch_off_removed();
        Some(Stage::Rest { demand: None, until: self.after(1) })
    }

    /// Cuts the power of all members, and restarts a bare quorum of them without the leader. The
    /// restarted members must not wait for the vote of a removed server.
    fn lose_power(&mut self) -> Option<Stage> {
        if self.options.cluster.is_without(FaultKind::PowerLoss.name()) || !self.can_restart() {
            return None;
        }
        self.recovery.removed?;
        let leader = self.cluster.leading_server()?;
        let members = leader.members();
        let all = self.members(members);
        let mut back = all.clone();
        for server in iter::once(leader.id).chain(all.iter().copied()) {
            if members.is_quorum(|id| id != server && back.contains(&id)) {
                back.remove(&server);
            }
        }
        let losses = all.into_iter().map(|server| Action::LosePower { server, fate: None });
        let starts = back.into_iter().map(Action::Start);
        // A violation may have ended the run in the meantime.
        self.cluster.apply_possible(losses.chain(starts));
        Some(Stage::Demand { demand: Demand::Leader, until: self.after(SUCCESSION * self.factor) })
    }

    /// Whether servers can return from a crash. The options of a scenario do not depend on that.
    pub(super) fn can_restart(&self) -> bool {
        !self.cluster.servers().iter().any(|server| server.declared.setup.lacks_persistence)
    }

    fn restart_members(&mut self) -> Option<Stage> {
        self.recovery.removed?;
        let members = self.members(self.cluster.latest_members());
        // Most members are up already, and refuse to start again.
        self.cluster.apply_possible(members.into_iter().map(Action::Start));
        Some(Stage::Demand { demand: Demand::Agreement, until: self.after(self.limit) })
    }

    fn add_again(&mut self) -> Option<Stage> {
        self.recovery.removed?;
        self.change_members()
    }

    fn stop_leader(&mut self) -> Option<Stage> {
        if !self.options.cluster.reports_unreachable || !self.can_restart() {
            return None;
        }
        self.switch_off_removed();
        self.recovery.stopped = Some(self.crash_leader()?);
        Some(Stage::Demand { demand: Demand::Leader, until: self.after(SUCCESSION * self.factor) })
    }

    /// Gives the new leader time to lose its first messages to the old one.
    fn miss_stopped(&mut self) -> Option<Stage> {
        let until = self.cluster.now() + self.cluster.election_timeout() / 2;
        self.recovery.stopped.map(|_| Stage::Rest { demand: None, until })
    }

    fn restart_stopped(&mut self) -> Option<Stage> {
        self.cluster.apply(Action::Start(self.recovery.stopped?)).ok()?;
        Some(Stage::Demand { demand: Demand::Agreement, until: self.after(self.limit) })
    }

    /// Crashes the leader, if the others are a quorum, and returns it.
    fn crash_leader(&mut self) -> Option<NodeId> {
        let leader = self.cluster.leading_server()?;
        let server = leader.id;
        let may_crash = leader.members().is_quorum(|id| id != server)
            && !self.options.cluster.is_without(FaultKind::Crash.name());
        (may_crash && self.cluster.apply(Action::Crash(server)).is_ok()).then_some(server)
    }

    /// The servers among these members that are not permanently lost.
    pub(super) fn members(&self, members: &Members) -> BTreeSet<NodeId> {
        inserted(self.cluster.ids().filter(|id| members.contains(*id) && !self.cluster.is_lost(*id)))
    }

    /// Tells the leader to hand over to another voter, if this run has transfers. `None` if there
    /// is no other voter, or if the leader refuses.
    fn hand_over(&mut self) -> Option<Stage> {
        // While there is no leader, removed servers would disturb every election.
        self.switch_off_removed();
        let leader = self.cluster.leading_server().filter(|_| 0 < self.options.faults.transfers)?;
        let to = self.cluster.ids().rfind(|id| *id != leader.id && leader.members().votes(*id))?;
        let is_accepted = self.ask(leader.id, Control::Transfer(to));
        self.attempt(OptionalStep::TRANSFER, is_accepted)?;
        Some(Stage::Demand { demand: Demand::Leadership(to), until: self.after(1) })
    }

    /// Switches the leader off until the end of the run, or begins a lasting fault. If the others are a
    /// quorum, they must elect a new one and go on.
    fn lose_leader(&mut self) -> Option<Stage> {
        if let Some(stage) = self.begin_lasting_fault() {
            return Some(stage);
        }
        if self.crash_leader().is_none() {
            return Some(Stage::Over);
        }
        Some(Stage::Demand { demand: Demand::Answers, until: self.after(SUCCESSION * self.factor) })
    }

    /// Switches off removed servers. They do not know that they were removed, and may campaign for
    /// ever (§4.2.3).
    pub(super) fn switch_off_removed(&mut self) {
        let Some(leader) = self.cluster.leading_server() else { return };
        let removed = Vec::from_iter(self.cluster.ids().filter(|id| !leader.members().contains(*id)));
        // A server may be off already.
        self.cluster.apply_possible(removed.into_iter().map(Action::Crash));
    }

    /// Adds a client that must be served, because older clients may have stopped waiting. This
    /// client may retry without limit: a message that was in flight for long may still depose a
    /// leader. Other clients ask one server each, and only once, if the implementation declares
    /// that it answers every request.
    fn probe(&mut self, until: Time) {
        let client = self.patient_client(until);
        // Clients that ask only one server make no pauses, so that several reads wait for the same
        // quorum.
        let alone = ClientOptions { operations: 4, think_mean: Span::ZERO, ..self.one_shot_reader(until) };
        // Some workloads have no reads, so these clients write. A write that a follower has passed
        // on may be lost: the leader may refuse it, or a snapshot that covers its entry may replace
        // the follower's log.
        let has_reads = client::has_reads(self.cluster.recorder());
        let RaftOptions { snapshots, tuning, .. } = &self.options.cluster.raft;
        let has_snapshots = snapshots.snapshot_every_entries.or(snapshots.snapshot_every_bytes).is_some();
        let loses_writes = has_snapshots || tuning.max_uncommitted_bytes.is_some();
        let mut servers = self.cluster.servers().iter();
        let answer_always = (has_reads || !loses_writes)
            && self.lasting.is_none()
            && servers.all(|server| server.semantics.answers_every_request);
        self.recovery.has_asked_each_server = answer_always;
        let members =
            if answer_always { self.members(self.cluster.latest_members()) } else { BTreeSet::new() };
        let is_up = |id: &NodeId| self.cluster.shown(*id).is_some();
        let others =
            members.into_iter().filter(is_up).map(|only| ClientOptions { only: Some(only), ..alone.clone() });
        let clients = iter::once(client).chain(others).map(Action::AddClient);
        let actions = Vec::from_iter(self.mild_network().into_iter().chain(clients));
        // A violation may have ended the run in the meantime.
        self.cluster.apply_possible(actions);
    }

    /// A client that retries until this time.
    pub(super) fn patient_client(&self, until: Time) -> ClientOptions {
        ClientOptions {
            keys: self.options.cluster.clients.first().map_or(1, |client| client.keys),
            read_percent: 50,
            operations: 8,
            attempts: u64::MAX,
            tries_every_server: true,
            timeout: until.since(self.cluster.now()).max(Span::from_secs(1)),
            ..ClientOptions::default()
        }
    }

    /// A client that only reads, and never retries. It waits for an answer until this time.
    fn one_shot_reader(&self, until: Time) -> ClientOptions {
        ClientOptions {
            attempts: 1,
            read_percent: 100,
            cas_percent: 0,
            append_percent: 0,
            think_min: Span::ZERO,
            ..self.patient_client(until)
        }
    }

    /// Lets messages overtake each other again, if they did before. So several requests may be
    /// answered at once.
    fn mild_network(&self) -> Option<Action> {
        let NetworkOptions { latency_min, latency_mean, .. } = self.options.cluster.network;
        let usual = NetworkOptions::default();
        let options = NetworkOptions { latency_min: usual.latency_min / 4, ..usual };
        (latency_min < latency_mean).then_some(Action::SetNetwork(options))
    }
}
