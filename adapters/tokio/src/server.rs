//! Wraps a tokio-based Raft as a process that the simulator can drive.

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    io, mem, panic,
    rc::Rc,
    sync::{Arc, OnceLock},
    time::Duration,
};

use tokio::runtime::{Builder, Runtime};
use wavetank_cores::Pin;
use wavetank_process::{
    Boot, Context, Declaration, Description, FollowerProgress, HaltReason, Input, Label, LastingFault,
    LocalTime, Observation, Output, Process, Refusal, Role, Semantics, Server, Setup, branches, message,
    raft_core::{Configuration, Entry, EntryId, LogIndex, LogSlice, SnapshotMeta, Term},
};

#[cfg(feature = "tonic")]
use crate::grpc;
use crate::{
    alone,
    application::{Application, Settings},
    fatal::{self, Fatal},
    host::{self, Flavor, Host},
    inputs::Parts,
    message::Message,
    network::Network,
    operator::{OpenRequests, Reply},
    progress::Progress,
    read_back,
    restoring::Stored,
    system,
    view::LogView,
    wire::Wire,
};

/// A simulated server that runs an application on tokio.
#[expect(missing_debug_implementations, reason = "applications have none")]
pub struct Tokio<A: Application> {
    boot: Boot,
    /// The length of a tick on the server's clock, in nanoseconds.
    tick: u64,
    /// When the process has handled its last input.
    now: LocalTime,
    phase: Phase<A>,
    /// The stored state that the server still has to restore. `None` before it runs, and once it
    /// has restored that state.
    unrestored: Option<Stored>,
    open_requests: OpenRequests,
    progress: Progress,
    /// What was refused to the application while it was observed. Only an input can end the run.
    refused: Cell<Option<Fatal>>,
    /// Keeps the simulator on the core that the server's threads have inherited from it.
    pin: Option<Rc<Pin>>,
}

enum Phase<A: Application> {
    /// The server was not started, or it has halted.
    Off,
    /// The storage is open, and the checks can see it.
    Opened(A::Storage),
    /// The host also holds the parts, and is dropped last. The parts are therefore dropped on one
    /// of the server's threads.
    Running(Arc<Parts<A>>, Host),
}

thread_local! {
    /// A runtime that never runs, for an [`Application::open`] that spawns tasks.
    static DORMANT: RefCell<Option<Runtime>> = const { RefCell::new(None) };
}

/// Opens the storage on the simulator's thread, for the checks. The caller must be [watching](fatal::watching),
/// since this also drops the application's tasks.
fn open_for_checks<A: Application>(boot: &Boot, now: u64) -> io::Result<A::Storage> {
    let runtime = DORMANT.take().map_or_else(|| Builder::new_current_thread().enable_time().build(), Ok)?;
    let opened = {
        let _alone = alone::keep_servers_waiting();
        let _entered = runtime.enter();
        fatal::while_opening(|| system::with_clock(now, || A::open(boot)))
    };
    // Reuse the runtime only if it has no tasks, since they would keep their captured values alive.
    if runtime.metrics().num_alive_tasks() == 0 {
        DORMANT.set(Some(runtime));
    } else {
        runtime.shutdown_background();
    }
    let opened = opened?;
    let Some(reading) = A::read_back(&opened) else { return Ok(opened) };
    read_back::run(reading, flavor::<A>()).inspect(|_| A::after_read_back())
}

fn flavor<A: Application>() -> Flavor {
    if A::BLOCKS_IN_PLACE { Flavor::Worker } else { Flavor::CurrentThread }
}

impl<A: Application> Tokio<A> {
    /// Starts the application on a thread of its own. There it opens its storage again, because the
    /// order of a hash map depends on the thread.
    fn start(&mut self, context: &mut Context<'_>) {
        // If all choices are 0, all servers choose the same seed. Their ids make the seeds differ.
        let seed = context.choose(Label::SEED, 1 << 32) << 8 | self.boot.id.number() & 0xff;
        let time = |ticks: u64| Duration::from_nanos(ticks * self.tick);
        let settings = Settings {
            boot: Boot { seed, ..self.boot.clone() },
            heartbeat: time(self.boot.options.heartbeat_ticks),
            election_timeout: time(self.boot.options.election_timeout_ticks),
        };
        let wire = Wire::new(self.boot.id, self.boot.incarnation, settings.election_timeout);
        let network = Network::new(&wire);
        let parts = Arc::new(Parts::<A> {
            #[cfg(feature = "tonic")]
            grpc: grpc::Grpc::new(&wire, A::rpcs()),
            wire,
            storage: OnceLock::new(),
            server: OnceLock::new(),
        });
        if A::BLOCKS_IN_PLACE && !cfg!(all(target_os = "linux", target_env = "gnu")) {
            Fatal::Unsupported("calls `block_in_place`. This needs Linux with glibc".to_owned()).report();
        }
        self.pin = Pin::of_thread();
        let host = Host::start(seed, flavor::<A>(), Arc::clone(&parts));
        #[cfg(feature = "tonic")]
        host.attach(&parts.grpc);
        self.phase = Phase::Running(Arc::clone(&parts), host);

        let Phase::Running(_, host) = &self.phase else { unreachable!("it was just set") };
        host.run(self.now, move || {
            let storage = match A::open(&settings.boot) {
                Ok(storage) => parts.storage.get_or_init(|| storage).clone(),
                Err(error) => return network.halt(error),
            };
            tokio::spawn(async move {
                match A::start(settings, storage, network.clone()).await {
                    Ok(server) => _ = parts.server.set(server),
                    Err(reason) => network.halt(reason),
                }
            });
        });
    }

    fn storage(&self) -> Option<&A::Storage> {
        match &self.phase {
            Phase::Off => None,
            Phase::Opened(storage) => Some(storage),
            Phase::Running(parts, _) => parts.storage.get(),
        }
    }

    /// The application, once it has started.
    fn server(&self) -> Option<&A> {
        if let Phase::Running(parts, _) = &self.phase { parts.server.get() } else { None }
    }

    /// Calls the application with its storage. It sees the server's clock.
    fn show<R>(&self, show: impl FnOnce(&A::Storage) -> Option<R>) -> Option<R> {
        let (shown, refused) =
            fatal::try_watching(|| system::with_clock(self.now.0, || show(self.storage()?)));
        if refused.is_some() {
            self.refused.set(self.refused.take().or(refused));
        }
        shown.unwrap_or_else(|payload| panic::resume_unwind(payload))
    }

    fn view<R>(&self, show: impl FnOnce(&dyn LogView) -> Option<R>) -> Option<R> {
        self.show(|storage| show(A::view(storage)?))
    }

    /// Reports an operator request that stays open. The server has run for `awake` more nanoseconds.
    fn notice_overdue_request(&mut self, awake: u64, context: &mut Context<'_>) {
        let election_timeout = self.boot.options.election_timeout_ticks * self.tick;
        let mut requests = mem::take(&mut self.open_requests);
        let is_leader = || self.observe().is_some_and(|shown| shown.role == Role::Leader);
        if requests.is_overdue_after(awake, election_timeout, is_leader) {
            context.emit(Output::Reached { branch: branches::OPERATOR_WAITS });
        }
        self.open_requests = requests;
    }

    /// From the moment when the server has restored its state, the checks see what it shows.
    fn notice_restoration(&mut self) {
        let Some((stored, server)) = self.unrestored.zip(self.server()) else { return };
        let shown = self.show(|storage| Some(A::observe(storage, Some(server))));
        if shown.is_some_and(|shown| stored.complete(shown) == shown) {
            self.unrestored = None;
        }
    }
}

impl<A: Application> Drop for Tokio<A> {
    fn drop(&mut self) {
        if matches!(self.phase, Phase::Opened(_)) {
            // The storage of a disk copy must not harm real files either. A server reports the same
            // refusal when it starts.
            let (dropped, refused) = fatal::try_watching(|| self.phase = Phase::Off);
            if let (Err(payload), None) = (dropped, refused) {
                panic::resume_unwind(payload);
            }
        }
    }
}

impl<A: Application> Process for Tokio<A> {
    fn handle(&mut self, input: Input, context: &mut Context<'_>) {
        if let Some(fatal) = self.refused.take() {
            fatal.report();
        }
        // A server runs in every tick unless it is paused or waits for its disk, which does not count.
        let awake = context.now().0.saturating_sub(self.now.0).min(self.tick);
        self.now = context.now();
        if input == Input::Start {
            fatal::require_flags();
            match fatal::watching(|| open_for_checks::<A>(&self.boot, self.now.0)) {
                Ok(storage) => self.phase = Phase::Opened(storage),
                Err(error) => context.emit(Output::Halt { reason: HaltReason::Other(error.to_string()) }),
            }
            return;
        }
        if matches!(self.phase, Phase::Opened(_)) {
            self.unrestored = self.show(|storage| Some(Stored::of::<A>(storage, &A::observe(storage, None))));
            // This drops the storage.
            fatal::watching(|| self.phase = Phase::Off);
            self.start(context);
        }
        let Phase::Running(parts, host) = &self.phase else { return };
        let reply = matches!(input, Input::Control(_)).then(Reply::default);
        if let (Input::Control(control), Some(reply)) = (&input, &reply) {
            self.open_requests.watch(control, reply);
        }
        let hearing = Arc::clone(parts);
        let told = reply.clone();
        self.now = host.run(self.now, move || {
            hearing.wire.pass_time();
            if input != Input::Timer {
                host::spawn_first(hearing.hear(input, told));
            }
        });

        // The simulator considers an operator request accepted unless it is refused immediately,
        // before any file operation.
        if let Some(Err(reason)) = reply.as_deref().and_then(OnceLock::get) {
            context.emit_after(0, Output::ControlRefused { reason: Refusal::Other(reason.clone()) });
        }
        for (operations, output) in parts.wire.take_outputs() {
            if matches!(output, Output::Halt { .. }) {
                context.emit_after(operations, output);
                // Discard the outputs that other tasks produced after the halt.
                self.phase = Phase::Off;
                return;
            }
            context.emit_after(operations, output);
        }
        self.progress.show(A::NAME, self.boot.id, self.now);
        self.notice_restoration();
        self.notice_overdue_request(awake, context);
    }

    /// tokio does not report when its next timer fires, so the process wakes at least once per tick.
    fn deadline(&self) -> Option<LocalTime> {
        match &self.phase {
            Phase::Off => None,
            Phase::Opened(_) => Some(self.now),
            Phase::Running(_, host) => {
                let next_tick = LocalTime((self.now.0 / self.tick + 1) * self.tick);
                Some(host.deadline().map_or(next_tick, |deadline| deadline.min(next_tick)))
            }
        }
    }

    fn observe(&self) -> Option<Observation> {
        self.show(|storage| {
            let shown = A::observe(storage, self.server());
            let stored = match self.phase {
                Phase::Opened(_) => Some(Stored::of::<A>(storage, &shown)),
                Phase::Off | Phase::Running(..) => self.unrestored,
            };
            Some(stored.map_or(shown, |stored| stored.complete(shown)))
        })
    }

    fn progress(&self) -> Vec<FollowerProgress> {
        self.show(|_| self.server().map(A::progress)).unwrap_or_default()
    }

    fn contents(&self) -> BTreeMap<String, String> {
        self.view(|view| Some(view.contents())).unwrap_or_default()
    }

    fn log(&self) -> Option<LogSlice> {
        if let Some(log) = self.view(|view| Some(view.log())) {
            return Some(log);
        }
        let log = self.show(|storage| Some(A::log(storage)))?.into_iter();
        let entries = log.map(|(term, command)| Entry { term: Term(term), payload: command.into() });
        let log = LogSlice::checked(EntryId::ORIGIN, entries.collect());
        Some(log.unwrap_or_else(|error| panic!("{} has an invalid log: {error}", A::NAME)))
    }

    fn log_behind(&self, index: LogIndex) -> Option<(EntryId, LogSlice)> {
        let viewed = self.view(|view| Some(view.log_behind(index)));
        viewed.or_else(|| self.log().map(|log| log.log_behind(index)))
    }

    fn log_digest(&self, index: LogIndex) -> Option<u64> {
        self.view(|view| view.log_digest(index))
    }

    fn configuration(&self) -> Option<Configuration> {
        if !A::MEMBERS_CHANGE {
            return self.boot.founding().ok();
        }
        // The members are those of the state machine.
        let is_restored = self.observe()?.is_restored();
        self.view(|view| view.configuration()).filter(|_| is_restored)
    }

    fn configuration_in_force(&self) -> Option<Configuration> {
        self.show(|_| self.server()?.configuration_in_force())
    }

    fn snapshot(&self) -> Option<SnapshotMeta> {
        self.view(|view| view.snapshot())
    }

    fn discards(&self, bytes: &[u8]) -> bool {
        let Phase::Running(parts, _) = &self.phase else { return false };
        message::decode(bytes).is_ok_and(|message| parts.wire.is_late(&message))
    }
}

impl<A: Application> Server for Tokio<A> {
    const NAME: &'static str = A::NAME;
    const MEMBERS_CHANGE: bool = A::MEMBERS_CHANGE;

    fn semantics() -> Semantics {
        A::semantics()
    }

    fn endures() -> BTreeSet<LastingFault> {
        A::endures()
    }

    fn setup() -> Setup {
        A::setup()
    }

    fn declare(declaration: &mut Declaration) {
        declaration.integration = wavetank_process::Integration::Tokio;
        A::declare(declaration);
        #[cfg(feature = "tonic")]
        grpc::declare_paths(&A::rpcs(), declaration);
    }

    fn boot(boot: Boot, tick: u64) -> Self {
        Self {
            boot,
            tick,
            now: LocalTime(0),
            phase: Phase::Off,
            unrestored: None,
            open_requests: OpenRequests::default(),
            progress: Progress::start(),
            refused: Cell::default(),
            pin: None,
        }
    }

    fn describe(bytes: &[u8]) -> Option<Description> {
        message::decode::<Message>(bytes).ok().map(|message| message.tag.describe())
    }

    fn render(bytes: &[u8]) -> String {
        match message::decode::<Message>(bytes) {
            #[cfg(feature = "tonic")]
            Ok(message) if message.is_grpc() => grpc::render(&message, &A::rpcs(), &A::render_command),
            Ok(message) => {
                let rendered = message.call().and_then(|call| A::render_call(&call));
                let rendered = rendered.map(|call| format!("{} {call}", message.tag.heading()));
                rendered.unwrap_or_else(|| message.render::<A::Call>(&A::render_command))
            }
            Err(reason) => reason,
        }
    }

    fn render_command(command: &[u8]) -> String {
        A::render_command(command)
    }
}
