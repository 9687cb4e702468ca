//! The view of a service, which shows its answers, its file operations and at most a status.

mod roster;
mod past;
mod statuses;
mod files;
mod history;
mod setup;
mod recovery;

use std::{
    any::Any,
    cell::{Cell, Ref, RefCell},
    collections::BTreeMap,
    rc::Rc,
};

use wavetank_process::{
    Control, Service, branches,
    raft_core::{LogIndex, MemberChange, NodeId},
    service::{Ending, Instruction, Notice, SETUP},
    service_branches,
};

use super::{
    Cluster, ClusterOptions, Moment,
    action::{Action, Demand, Impossible, possible},
    implementation::Capability,
    server::{SimulatedServer, halves},
    view::{Activity, View},
    world::World,
};
use crate::{
    checking::{
        checks::{self, About, Check, CheckCounters},
        names,
    },
    environment::{disk::FileDamage, order::inserted, time::Span},
    language::Step,
};
use history::History;
use past::Pasts;
use roster::Roster;
use setup::Setup;
use statuses::Statuses;

#[derive(Clone)]
pub(super) struct BlackBoxView {
    service: Service,
    /// The user's own checks. They read a Raft's state, so they cannot run, and are reported as idle.
    idle_checks: Vec<&'static str>,
    roster: RefCell<Roster>,
    statuses: RefCell<Statuses>,
    pasts: RefCell<Pasts>,
    history: RefCell<History>,
    setup: Cell<Setup>,
}

/// Counts something that is too frequent for the trace.
fn count(name: &'static str, world: &mut World) {
    *world.branches.entry(name).or_default() += 1;
}

/// Adapts the cluster options to a service's time scale and disks.
pub(super) fn adapted(mut options: ClusterOptions, service: Service) -> ClusterOptions {
    /// With instant disks, no crash could come between two file operations.
    const USUAL_LATENCY: Span = Span::from_millis(1);

    options.tick = Span::from_nanos(service.election_timeout) / options.raft.election_timeout_ticks;
    let disk = &mut options.disk;
    if disk.latency_mean == Span::ZERO {
        (disk.latency_min, disk.latency_mean) = (USUAL_LATENCY, USUAL_LATENCY);
    }
    disk.strict = disk.strict.or(service.has_strict_disks.then(Default::default));
    // bbolt and etcd's log assume that sector writes are atomic.
    disk.tear = disk.strict.is_some();
    options
}

impl BlackBoxView {
    pub(super) fn new(service: Service, options: &ClusterOptions, checks: &[Box<dyn Check>]) -> Self {
        let built_in = checks::built_in();
        let is_own = |name: &&str| built_in.iter().all(|check| check.name() != *name);
        Self {
            service,
            idle_checks: checks.iter().map(|check| check.name()).filter(is_own).collect(),
            roster: RefCell::new(Roster::new(options, service.has_repeated_changes)),
            statuses: RefCell::default(),
            pasts: RefCell::default(),
            history: RefCell::default(),
            setup: Cell::new(if service.has_setup {
                Setup::Wanted { turn: 0, failures: 0 }
            } else {
                Setup::Done
            }),
        }
    }

    fn mark_damaged(&self, server: &mut SimulatedServer) {
        server.is_damaged = true;
        self.roster.borrow_mut().damaged.insert(server.id());
    }

    fn take_notice(&self, notice: &Notice, server: &SimulatedServer, world: &mut World) {
        let id = server.id();
        let mut history = self.history.borrow_mut();
        match notice {
            Notice::Confirmed(change) => {
                let is_removal = matches!(change, MemberChange::Remove(_));
                world.reach(id, if is_removal { branches::MEMBER_REMOVED } else { branches::VOTER_ADDED });
                world.tally.changes += u64::from(self.roster.borrow_mut().confirm(*change));
            }
            Notice::Began(call, arguments) => history.begin((id, *call), arguments, world),
            Notice::Recorded(call, value) => history.record((id, *call), value, &self.service, world),
            Notice::Finished(call, ending) => {
                match (history.finish((id, *call), ending, &self.service, world), ending) {
                    (Some(SETUP), Ending::Succeeded(_)) => {
                        world.reach(id, service_branches::SET_UP);
                        self.setup.set(Setup::Done);
                    }
                    (Some(SETUP), _) => self.setup.set(self.setup.get().failed_on(id, world)),
                    _ => (),
                }
            }
            Notice::Counted(name) => count(name, world),
            // Some services assert that their disks work.
            Notice::FailedAssertion { .. } if server.is_damaged || server.has_seen_disk_error() => {
                count(service_branches::ASSERTION_EXCUSED, world);
            }
            Notice::FailedAssertion { name, details } => {
                let about = About { reason: Some(name.as_str().into()), ..About::default() };
                let message = format!("{id} fails the assertion \"{name}\"\n{details}");
                world.violate(names::ASSERTION, message, about.servers([id]));
            }
        }
    }

    fn read_status(&self, server: &SimulatedServer, world: &mut World) {
        let shown = server.shown(|process| Some((process.digest(), process.service_status())));
        let Some((digest, status)) = shown.filter(|_| server.status().hears()) else { return };
        world.fingerprint.absorb(halves(digest));
        if let Some(status) = status {
            self.statuses.borrow_mut().record(status, server, &mut self.pasts.borrow_mut(), world);
        }
    }
}

impl View for BlackBoxView {
    fn fork(&self) -> Rc<dyn View> {
        Rc::new(self.clone())
    }

    fn members(&self, world: &World) -> Vec<NodeId> {
        let roster = self.roster.borrow();
        // A damaged server that runs may lead, so clients still need it.
        let is_gone = |id: &NodeId| roster.damaged.contains(id) && !world.observed[*id].hears;
        roster.members().into_iter().filter(|id| !is_gone(id)).collect()
    }

    fn leader(&self, world: &World) -> Option<NodeId> {
        self.statuses.borrow().leader(world)
    }

    fn may_run(&self, server: NodeId) -> bool {
        self.roster.borrow().may_run(server)
    }

    fn admit(&self, request: &Control, to: &SimulatedServer) -> Result<(), &'static str> {
        let Control::Change(change) = request else { return Err("a service only takes membership changes") };
        if !to.declared.members_change {
            return Err("the service has no AddMember and RemoveMember");
        }
        if self.setup.get() != Setup::Done {
            return Err("Setup has not succeeded yet");
        }
        if !self.roster.borrow().damaged.is_empty() {
            return Err("the members cannot change after a disk was damaged");
        }
        self.roster.borrow_mut().request(&change.changes)
    }

    fn damage(
        &self,
        damage: &FileDamage,
        server: &mut SimulatedServer,
        world: &mut World,
    ) -> Result<(), Impossible> {
        possible(self.roster.borrow().may_damage(server.id()), Impossible::NoMinority)?;
        server.ensure_off(world)?;
        files::damage(damage, server, world)?;
        self.mark_damaged(server);
        Ok(())
    }

    fn observe(&self, activity: Activity<'_>, server: &mut SimulatedServer, world: &mut World) {
        match activity {
            Activity::Created => {
                // etcd and HashiCorp's Raft rely on this.
                server.disk.keeps_new_names = true;
                server.exits_when_retired = true;
                if let Some(backdrop) = world.backdrop() {
                    backdrop.is_black_box = true;
                    server.disk.undone = Some(Vec::new());
                }
            }
            Activity::FinishedInput => {
                self.read_status(server, world);
                self.setup.set(self.setup.get().offered_to(server, world));
            }
            Activity::BeganFileOperation(operation) => files::record(operation, server),
            Activity::Notified(notice) => self.take_notice(notice, server, world),
            Activity::GetsStartOrRequest => {
                server.instruct(Instruction::Members(self.roster.borrow().known_to(server.id())));
                if self.setup.get() == Setup::Done {
                    server.instruct(Instruction::Serve);
                }
            }
            Activity::Reached(service_branches::NO_SPACE) => {
                server.disk.count_lack_of_space();
                // A scenario may fill more than a minority of the disks. The additional servers do
                // not count as damaged, so they have to recover.
                if self.roster.borrow().may_damage(server.id()) {
                    self.mark_damaged(server);
                }
            }
            Activity::SwitchedOff { has_lost_power } => {
                self.pasts.borrow_mut().switched_off(server.id(), has_lost_power);
                self.setup.set(self.setup.get().failed_on(server.id(), world));
            }
            Activity::Reached(service_branches::SNAPSHOT_RESTORED) => {
                self.pasts.borrow_mut().restored(server.id());
            }
            Activity::Abandoned => self.roster.borrow_mut().lost = Some(server.id()),
            Activity::AnsweredClient | Activity::Reached(_) => (),
        }
    }

    fn check_counters(&self, _world: &World) -> BTreeMap<String, CheckCounters> {
        let states = (names::STATE_MACHINE_SAFETY, self.statuses.borrow().comparisons);
        let history = (names::HISTORY, self.history.borrow().verdicts);
        let idle = self.idle_checks.iter().map(|name| (*name, CheckCounters::default()));
        let all = idle
            .chain(self.service.has_status.then_some(states))
            .chain(self.service.has_check.then_some(history));
        inserted(all.map(|(name, counters)| (name.to_owned(), counters)))
    }

    fn moment(&self, action: &dyn Fn() -> Action, cluster: &Cluster) -> Option<Moment> {
        cluster.world.recording.as_ref()?;
        let action = action();
        let file_operation =
            action.servers().first().and_then(|server| cluster.pending_file_operation(*server));
        Some(Moment { time: cluster.now(), action, file_operation })
    }

    fn meets(&self, demand: Demand, cluster: &Cluster) -> bool {
        recovery::unsettled(cluster, demand).is_none()
    }

    fn missing(&self, demand: Demand, cluster: &Cluster) -> Option<String> {
        Some(recovery::unsettled(cluster, demand)?.words)
    }

    fn check_demand(&self, demand: Demand, cluster: &mut Cluster) {
        if demand == Demand::History && self.service.has_check {
            return self.history.borrow_mut().check(
                &*cluster.simulated.at(0).program,
                &self.service,
                &mut cluster.world,
            );
        }
        recovery::check(cluster, demand, self.service.has_status);
    }

    fn describe(&self, check: &str, _about: &About, world: &World) -> Vec<String> {
        // Without a status there is nothing to list. Only the steps in the report show which
        // servers are running.
        let mut lines = if self.service.has_status { statuses::lines(&world.observed) } else { Vec::new() };
        // List the features that were not simulated. If a process has ended, its own message
        // already lists them.
        if ![names::PANIC, names::UNSUPPORTED].contains(&check) {
            let gaps = world.branches.keys().filter_map(|name| name.strip_prefix(service_branches::REFUSED));
            lines.extend(service_branches::line_about_gaps(&Vec::from_iter(gaps.map(str::to_owned))));
        }
        lines
    }
}

/// For the `black_box` modules of the later layers.
impl Cluster {
    fn black_box(&self) -> Option<&BlackBoxView> {
        (&*self.world.view as &dyn Any).downcast_ref()
    }

    /// Returns what the implementation has declared, if it is a service.
    #[doc(hidden)] // Internal.
    pub fn service(&self) -> Option<Service> {
        Some(self.black_box()?.service)
    }

    /// # Panics
    /// Panics unless the implementation is a service.
    pub(crate) fn roster(&self) -> Ref<'_, Roster> {
        self.black_box().expect("only a service has a roster").roster.borrow()
    }

    /// Returns what was done to a service, if a recording is kept.
    #[doc(hidden)] // Internal.
    pub fn timeline(&self) -> &[Moment] {
        &self.timeline
    }

    /// Returns `true` if the cluster has shown that it depends on no single founder.
    pub(crate) fn has_formed(&self) -> bool {
        self.black_box().is_some_and(|view| view.statuses.borrow().has_formed(&self.roster().members()))
    }

    /// Returns `true` once all members take part, as far as the simulator can tell.
    pub(crate) fn is_complete(&self) -> bool {
        let all_follow = |view: &BlackBoxView| {
            !view.service.has_status || view.statuses.borrow().all_follow(&self.roster().intact_members())
        };
        0 < self.recorder().acknowledged_writes() && self.black_box().is_some_and(all_follow)
    }

    pub(crate) fn restored_snapshots(&self) -> u64 {
        self.branches().get(service_branches::SNAPSHOT_RESTORED).copied().unwrap_or(0)
    }

    /// Returns `false` if a correct service may never recover from this step, because its cluster is still forming.
    #[doc(hidden)] // Internal.
    pub fn is_ready_for(&self, step: &Step) -> bool {
        match step {
            Step::Abandon(_) => self.has_formed(),
            Step::Damage(..) | Step::Fill(_) => self.is_complete(),
            Step::ChangeVersion(..) => self.may_upgrade(),
            Step::Change(_) => self.may_begin_change() || self.roster().unconfirmed().is_some(),
            _ => true,
        }
    }

    /// Whether a membership change may begin. With repeated changes, all founders must have joined
    /// first: a late founder would be given a different member list than the others.
    pub(crate) fn may_begin_change(&self) -> bool {
        let are_repeated = self.black_box().is_some_and(|view| view.service.has_repeated_changes);
        self.is_set_up() && (!are_repeated || self.is_complete())
    }

    pub(crate) fn may_upgrade(&self) -> bool {
        self.is_complete() && self.roster().unconfirmed().is_none()
    }

    pub(crate) fn is_set_up(&self) -> bool {
        self.black_box().is_none_or(|view| view.setup.get() == Setup::Done)
    }

    pub(crate) fn offers(&self, server: NodeId, capability: Capability) -> bool {
        self.simulated[server].program.offers(capability)
    }

    pub(crate) fn is_damaged(&self, server: NodeId) -> bool {
        self.simulated[server].is_damaged
    }

    /// Returns `true` if a process is still running after SIGTERM or a disk error, and is not
    /// required to serve requests.
    pub(crate) fn lingers(&self, server: NodeId) -> bool {
        let server = &self.simulated[server];
        server.status().hears() && (server.is_terminating || server.has_seen_disk_error())
    }

    /// Returns the place at which this request has held a thread. The place differs from the
    /// request if the request names a class of places.
    #[doc(hidden)] // Internal.
    pub fn struck_place(&self, server: NodeId, request: &str) -> Option<&String> {
        self.simulated[server].preemptions.outcomes.get(request)
    }

    /// The highest index that a running and intact server reports.
    pub(crate) fn highest_applied(&self) -> LogIndex {
        let shown = self.ids().filter(|id| !self.is_damaged(*id)).filter_map(|id| self.shown(id));
        shown.map(|shown| shown.applied).max().unwrap_or_default()
    }
}
