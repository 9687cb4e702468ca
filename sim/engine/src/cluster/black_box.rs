//! The view of a service, which shows its answers, its file operations and at most a status.

mod roster;
mod past;
mod statuses;
mod files;
mod recovery;

use std::{
    any::Any,
    cell::{Ref, RefCell},
    collections::BTreeMap,
    rc::Rc,
};

use wavetank_process::{
    Control, Service, branches,
    raft_core::{LogIndex, MemberChange, NodeId},
    service_branches,
};

use super::{
    Cluster, ClusterOptions, Moment,
    action::{Action, Demand},
    server::{SimulatedServer, halves},
    view::{Activity, View},
    world::World,
};
use crate::{
    checking::{
        checks::{self, About, Check, CheckCounters},
        names,
    },
    environment::{order::inserted, time::Span},
};
use past::Pasts;
use roster::Roster;
use statuses::Statuses;

#[derive(Clone)]
pub(super) struct BlackBoxView {
    service: Service,
    /// The user's own checks. They read a Raft's state, so they cannot run, and are reported as idle.
    idle_checks: Vec<&'static str>,
    roster: RefCell<Roster>,
    statuses: RefCell<Statuses>,
    pasts: RefCell<Pasts>,
}

/// The same cluster with the time scale and the disks of a service.
pub(super) fn adapted(mut options: ClusterOptions, service: Service) -> ClusterOptions {
    /// With instant disks, no crash could come between two file operations.
    const USUAL_LATENCY: Span = Span::from_millis(1);

    options.tick = Span::from_nanos(service.election_timeout) / options.raft.election_timeout_ticks;
    let disk = &mut options.disk;
    if disk.latency_mean == Span::ZERO {
        (disk.latency_min, disk.latency_mean) = (USUAL_LATENCY, USUAL_LATENCY);
    }
    disk.strict = disk.strict.or(service.has_strict_disks.then(Default::default));
    // bbolt and etcd's log rely on it that a sector is written entirely or not at all.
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
            roster: RefCell::new(Roster::new(options)),
            statuses: RefCell::default(),
            pasts: RefCell::default(),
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

    fn members(&self, _world: &World) -> Vec<NodeId> {
        self.roster.borrow().members()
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
        self.roster.borrow_mut().request(&change.changes)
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
            Activity::FinishedInput => self.read_status(server, world),
            Activity::BeganFileOperation(operation) => files::record(operation, server),
            Activity::Confirmed(change) => {
                let is_removal = matches!(change, MemberChange::Remove(_));
                world.reach(
                    server.id(),
                    if is_removal { branches::MEMBER_REMOVED } else { branches::VOTER_ADDED },
                );
                world.tally.changes += u64::from(self.roster.borrow_mut().confirm(change));
            }
            Activity::SwitchedOff { has_lost_power } => {
                self.pasts.borrow_mut().switched_off(server.id(), has_lost_power);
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
        let idle = self.idle_checks.iter().map(|name| (*name, CheckCounters::default()));
        let all = idle.chain(self.service.has_status.then_some(states));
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
        recovery::check(cluster, demand, self.service.has_status);
    }

    fn describe(&self, _check: &str, _about: &About, world: &World) -> Vec<String> {
        // Without a status, only the reader's own steps say which servers run.
        if self.service.has_status { statuses::lines(&world.observed) } else { Vec::new() }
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
    #[doc(hidden)] // Internal.
    pub fn has_formed(&self) -> bool {
        self.black_box().is_some_and(|view| view.statuses.borrow().has_formed(&self.roster().members()))
    }

    pub(crate) fn chooses_places(&self) -> bool {
        self.black_box().is_some_and(|view| view.service.chooses_places)
    }

    /// Returns the place at which this request has held a thread. They differ if the request names a class.
    #[doc(hidden)] // Internal.
    pub fn struck_place(&self, server: NodeId, request: &str) -> Option<&String> {
        self.simulated[server].preemptions.outcomes.get(request)
    }

    /// The highest index that a running server reports.
    pub(crate) fn highest_applied(&self) -> LogIndex {
        let shown = self.servers().iter().filter_map(|server| server.observation);
        shown.map(|shown| shown.applied).max().unwrap_or_default()
    }
}
