//! What the `black_box` modules of the later layers ask about a service.

use wavetank_process::{
    ClientId, Service,
    counter::Counter,
    raft_core::{LogIndex, NodeId},
    service::{Call, Function},
    service_branches,
};

use crate::{
    cluster::{
        Cluster,
        action::Demand,
        black_box_state::{ServiceState, Setup, roster::Roster},
    },
    environment::time::Span,
    language::Step,
};

/// A cluster that runs a service.
#[derive(Clone, Copy)]
#[expect(missing_debug_implementations, reason = "it only borrows a cluster")]
pub struct AsService<'a> {
    cluster: &'a Cluster,
    state: &'a ServiceState,
}

impl Cluster {
    pub fn as_service(&self) -> AsService<'_> {
        AsService { cluster: self, state: &self.world.service }
    }
}

impl<'a> AsService<'a> {
    pub fn declared(self) -> &'static Service {
        self.cluster.service().expect("only the code for a service asks")
    }

    pub fn has_status(self) -> bool {
        self.declared().has(Function::Status)
    }

    pub fn roster(self) -> &'a Roster {
        &self.state.roster
    }

    /// Returns `true` if the cluster has shown that it depends on no single founder.
    pub fn has_formed(self) -> bool {
        self.state.statuses.has_formed(&self.roster().members())
    }

    /// Returns `true` once all members take part, as far as the simulator can tell.
    pub fn is_complete(self) -> bool {
        let all_follow = || self.state.statuses.all_follow(&self.roster().intact_members());
        0 < self.cluster.recorder().acknowledged_writes() && (!self.has_status() || all_follow())
    }

    /// A cluster may need all its members for a cold start, and has nothing to read back before its first write.
    pub fn wants_final_restart(self) -> bool {
        let is_whole =
            self.roster().intact_members() == self.roster().members() && self.cluster.lost_member().is_none();
        self.cluster.options().final_restart
            && !self.cluster.options().is_without("crash")
            && !self.declared().in_memory
            && is_whole
            && self.is_complete()
    }

    /// Returns the probers that have not been stopped, each with its member.
    pub(super) fn probers(self) -> Vec<(ClientId, NodeId)> {
        let active = self.cluster.all_clients().filter(|client| !client.is_done());
        active.filter_map(|client| Some((client.id(), client.only()?))).collect()
    }

    /// Returns the server without which the cluster has to meet this demand, after it had recovered.
    ///
    /// A recording has this loss as a crash that is followed by new probers for all other members.
    pub(crate) fn finally_lost(self, demand: Demand) -> Option<NodeId> {
        // During other demands the probers are stopped, and each remains only until its last request ends.
        if demand != Demand::Service {
            return None;
        }
        let probers = Some(self.probers()).filter(|probers| !probers.is_empty())?;
        let is_unprobed = |server: &NodeId| probers.iter().all(|(_, probed)| probed != server);
        let ever_probed = self.cluster.all_clients().filter_map(|client| client.only());
        ever_probed.filter(is_unprobed).find(|server| !self.cluster.server(*server).is_up())
    }

    pub fn restored_snapshots(self) -> u64 {
        self.cluster.branches().get(service_branches::SNAPSHOT_RESTORED).copied().unwrap_or(0)
    }

    /// Returns `false` if a correct service may never recover from this step, because its cluster is still forming.
    pub fn is_ready_for(self, step: &Step) -> bool {
        match step {
            // Clocks drift from the start.
            Step::Skew { .. } => true,
            _ if self.delays_faults() => !step.all().into_iter().any(Step::is_fault),
            Step::Abandon(_) => self.has_formed(),
            Step::Damage(..) | Step::Fill(_) => self.is_complete(),
            Step::ChangeVersion(..) => self.may_upgrade(),
            Step::Change(_) => self.may_begin_change() || self.roster().unconfirmed().is_some(),
            _ => true,
        }
    }

    /// Whether a membership change may begin. With repeated changes, all founders must have joined
    /// first: a late founder would be given a different member list than the others.
    pub fn may_begin_change(self) -> bool {
        // After a removal, the servers that have lost their memory might no longer be a minority.
        self.is_set_up()
            && self.roster().emptied.is_empty()
            && (!self.declared().repeated_changes || self.is_complete())
    }

    pub fn may_upgrade(self) -> bool {
        self.is_complete() && self.roster().unconfirmed().is_none()
    }

    pub(crate) fn is_set_up(self) -> bool {
        self.state.setup == Setup::Done
    }

    /// Returns the time to add to a wait for this function. A slow one may have to be tried on each server, and
    /// `Started` follows `Setup`.
    pub fn allowance_for(self, name: &str) -> Span {
        Span::from_nanos(self.declared().extra_time_of(name)) * (self.cluster.options().voters + 1)
    }

    /// Returns `true` while faults have to wait for the setup.
    pub fn delays_faults(self) -> bool {
        !self.is_set_up() && self.declared().faults_after_setup
    }

    /// Returns `true` if a client's call is in progress, and is not yet overdue.
    pub fn is_busy(self) -> bool {
        let is_awaited = |call: &Call| {
            // The server's clock may be slow, and a call needs a moment to notice its timeout.
            let patience = 2 * self.declared().timeout_of(&call.arguments.name);
            !call.arguments.is_of_operator()
                && !call.has_returned()
                && self.cluster.now().0 < call.start + patience
        };
        let history = &self.state.history;
        history.positions.values().any(|position| is_awaited(&history.calls[*position]))
    }

    pub fn is_damaged(self, server: NodeId) -> bool {
        self.state.is_damaged(server)
    }

    /// The highest index that a running and intact server reports.
    pub fn highest_applied(self) -> LogIndex {
        let shown =
            self.cluster.ids().filter(|id| !self.is_damaged(*id)).filter_map(|id| self.cluster.shown(id));
        shown.map(|shown| shown.applied).max().unwrap_or_default()
    }

    /// Returns the path and the used length of each file that is not empty.
    pub fn stored_files(self, server: NodeId) -> Vec<(String, u64)> {
        let disk = &self.cluster.simulated[server].disk;
        disk.stored_files().iter().map(|file| (file.path.clone(), disk.used_length(file))).collect()
    }

    /// Returns how often any server has been at the place of this server's last file operation.
    pub fn visits_of_place(self, server: NodeId) -> u64 {
        self.state
            .places
            .get(&self.cluster.simulated[server].file_history.last_site())
            .map_or(0, |place| place.visits)
    }

    /// Returns the number of crashes at each place that the run has reached.
    pub fn crashes_by_place(self) -> impl Iterator<Item = (Counter, u64)> {
        self.state.places.iter().map(|(hash, place)| (Counter::CrashPlace(*hash), place.crashes))
    }
}
