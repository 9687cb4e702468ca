//! Creates a cluster. This is where the engine decides whether it runs a Raft or a service.

use std::{collections::BTreeMap, mem, rc::Rc, sync::Arc};

use wavetank_process::{Declaration, Links, counter::Counter, disk::FileName, raft_core::NodeId};

use super::{
    Action, Cluster, ClusterOptions, Journal, Keep, PerServer, Shared, SimulatedServer, Subject, What, World,
    backdrop::Backdrop,
    black_box_state::ServiceState,
    implementation::{self, Implementation},
    raft_view::RaftView,
    server::Activity,
    view::View,
};
use crate::{
    checking::{
        checker::Checker,
        checks::{Check, CheckSet},
        servers::{ObservedServers, Settings},
    },
    environment::{
        choices::Choices,
        client::{KvWorkload, Recorder, recorder},
        network::{Network, REORDER},
    },
};

impl Cluster {
    /// Like [`of`](Cluster::of), but starts with empty disks and uses key-value store clients.
    ///
    /// # Panics
    /// Panics if there are no implementations or no voters.
    pub fn new(
        options: ClusterOptions,
        programs: &[Arc<dyn Implementation>],
        checks: Vec<Box<dyn Check>>,
        choices: Choices,
        keep: Keep,
    ) -> Self {
        Self::of(recorder(KvWorkload::default()), options, &[], programs, checks, choices, keep)
    }

    /// Creates a cluster and starts its servers. Multiple implementations are assigned round-robin:
    /// n1 runs the first, n2 runs the second, and so on. `recorder` generates the client requests,
    /// which the state machine of every implementation must support.
    ///
    /// `files` contains the initial files on each server's disk, keyed by name. These files are
    /// durable.
    ///
    /// # Panics
    /// Panics if there are no implementations or no voters.
    pub fn of(
        recorder: Box<dyn Recorder>,
        options: ClusterOptions,
        files: &[BTreeMap<FileName, Vec<u8>>],
        programs: &[Arc<dyn Implementation>],
        checks: Vec<Box<dyn Check>>,
        choices: Choices,
        keep: Keep,
    ) -> Self {
        Self::switched_off(options, Subject { programs, recorder, checks }, choices, keep.into())
            .started(files)
    }

    /// Puts these files on the disks, starts the servers, and adds the clients.
    pub fn started(mut self, files: &[BTreeMap<FileName, Vec<u8>>]) -> Self {
        assert!(
            files.len() <= self.simulated.len(),
            "files were given for more servers than the cluster has"
        );
        for (server, files) in self.simulated.iter_mut().zip(files) {
            server.install(&mut self.world, files);
        }
        let servers = self.ids().map(Action::Start);
        let clients = self.options().clients.iter().cloned().map(Action::AddClient);
        let actions = Vec::from_iter(servers.chain(clients));
        // This fails for the spare of a service, and after a process has panicked at its start.
        self.apply_possible(actions);
        self
    }

    /// A cluster whose servers are off, without clients. All other constructors call this one.
    pub fn switched_off(
        mut options: ClusterOptions,
        subject: Subject<'_>,
        mut choices: Choices,
        journal: Journal,
    ) -> Self {
        let design = subject.design(options.settings.clone());
        let Subject { programs, mut recorder, mut checks } = subject;
        if options.prefixed_keys {
            recorder.prefix_keys();
        }
        assert!(
            !programs.is_empty() && 0 < options.voters,
            "a cluster needs at least one implementation and one voter"
        );
        if let Some(ticks) = programs.iter().find_map(|program| program.declaration().setup.election_ticks) {
            options = options.with_election_ticks(ticks);
        }
        let declaration = programs[0].declaration();
        let (view, service): (Rc<dyn View>, _) = match declaration.service {
            #[cfg(feature = "services")]
            Some(service) => {
                options = super::black_box::adapted(options, service);
                let view = super::black_box::BlackBoxView::new(service, &mem::take(&mut checks));
                (Rc::new(view), ServiceState::new(service, &options))
            }
            #[cfg(not(feature = "services"))]
            Some(_) => panic!("this build cannot run a service. Enable the feature `cli` of wavetank"),
            None => {
                let view = RaftView { first_index_is_zero: declaration.vocabulary.first_index_is_zero };
                (Rc::new(view), ServiceState::default())
            }
        };
        let server = |(id, program)| Box::new(SimulatedServer::new(id, program, &options)).into();
        let ids = (1..=options.servers()).filter_map(NodeId::new);
        let simulated: PerServer<Shared<SimulatedServer>> =
            ids.zip(programs.iter().cloned().cycle()).map(server).collect();
        if journal.keeps_recording() {
            choices.note_choices();
        }
        let settings = settings(&options);
        let mut world = World {
            view,
            scheduler: Default::default(),
            choices,
            network: Network::new(options.network.clone()),
            preemption: Default::default(),
            observed: ObservedServers::new(Arc::new(options.founding_members()), &settings),
            service,
            recorder: recorder.into(),
            checker: Checker::new(CheckSet::new(checks, design), settings),
            journal,
            statistics: Default::default(),
            contents: Default::default(),
            options: Arc::new(options),
        };
        for server in simulated.iter() {
            server.tell_installation(&mut world);
        }
        let mut cluster = Self { simulated, clients: Vec::new(), world };
        cluster.prepare(declaration);
        cluster
    }

    /// Opens the trace, and sets up the network and the disks as the implementations need them.
    fn prepare(&mut self, declaration: &Declaration) {
        let election_timeout = self.election_timeout();
        let Self { simulated, world, .. } = self;
        let options = Arc::clone(&world.options);
        world.note(None, || {
            let servers = simulated.len() as u64;
            let vocabulary = declaration.vocabulary.clone();
            let is_program = declaration.is_program();
            let backdrop =
                Backdrop { servers, election_timeout, options, vocabulary, is_program, ..Default::default() };
            What::Opened { backdrop: Arc::new(backdrop) }
        });
        if simulated.iter().any(|server| server.software.declared().semantics.links == Links::Ordered) {
            world.network.keep_order();
        } else if world.options.is_without(REORDER) {
            world.network.forbid_reordering();
        }
        for server in simulated.iter_mut() {
            for (name, value) in world.options.settings.clone() {
                world.statistics.increment(Counter::Setting { name, value });
            }
            server.notify_view(Activity::Created, world);
            if server.software.declared().setup.founding_entry
                && world.observed.founding().contains(server.id())
                && let Some(files) = server.software.program().files(&implementation::with_founding_entry())
            {
                server.install(world, &files);
            }
        }
    }
}

/// The options on which the checks depend.
fn settings(options: &ClusterOptions) -> Settings {
    let ClusterOptions { tick, raft, .. } = options;
    Settings {
        servers: options.servers(),
        tick: *tick,
        heartbeat: options.heartbeat_interval(),
        election_timeout: *tick * raft.election_timeout_ticks,
        longest_election_timeout: options.longest_election_timeout(),
        has_leases: raft.tuning.lease_margin_ticks.is_some(),
        checks_quorum: raft.check_quorum,
        removed_leader_stays: raft.tuning.removed_leader_stays,
    }
}
