//! A server: a Raft on tokio, as a process that the simulator drives.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use wavetank_process::{
    Boot, Context, Description, Input, Label, LocalTime, Observation, Output, Process, Semantics, Server,
    frame_command, message,
    raft_core::{Configuration, Entry, EntryId, LogSlice, Term},
};

use crate::{
    application::{Application, Settings},
    host::Host,
    network::{Message, Network},
};

/// A server of an application on tokio.
#[expect(missing_debug_implementations, reason = "applications have none")]
pub struct Tokio<A: Application> {
    boot: Boot,
    /// The length of a tick on the server's clock, in nanoseconds.
    tick: u64,
    /// When the process has handled its last input.
    now: LocalTime,
    phase: Phase<A>,
}

enum Phase<A: Application> {
    /// The server was not started, or it has halted.
    Off,
    /// The storage is open, and the checks can see it.
    Opened(A::Storage),
    Running(Running<A>),
}

struct Running<A: Application> {
    host: Host,
    network: Network<A::Call>,
    parts: Arc<Parts<A>>,
}

/// What the application has returned so far.
struct Parts<A: Application> {
    storage: OnceLock<A::Storage>,
    server: OnceLock<A>,
}

impl<A: Application> Tokio<A> {
    /// Starts the application on a thread of its own. There it opens its storage again, because the
    /// order of a hash map depends on the thread.
    fn start(&self, context: &mut Context<'_>) -> Running<A> {
        // If all choices are 0, all servers choose the same seed. Their ids make the seeds differ.
        let seed = context.choose(Label::SEED, 1 << 32) << 8 | self.boot.id.number() & 0xff;
        let time = |ticks: u64| Duration::from_nanos(ticks * self.tick);
        let settings = Settings {
            boot: Boot { seed, ..self.boot.clone() },
            heartbeat: time(self.boot.options.heartbeat_ticks),
            election_timeout: time(self.boot.options.election_timeout_ticks),
        };
        let network = Network::new(self.boot.id, self.boot.incarnation, settings.election_timeout);
        let parts = Arc::new(Parts { storage: OnceLock::new(), server: OnceLock::new() });
        let running = Running { host: Host::start(seed, self.now), network, parts };
        let (network, parts) = (running.network.clone(), Arc::clone(&running.parts));
        running.host.run(self.now, move || {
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
        running
    }
}

impl<A: Application> Running<A> {
    /// Passes an input on to the application. Until the application has started, nothing answers.
    fn hear(&self, input: Input, context: &mut Context<'_>) {
        let (parts, network) = (Arc::clone(&self.parts), self.network.clone());
        let task = async move {
            let server = parts.server.get();
            match (input, server) {
                (Input::Message { from, bytes }, _) => match message::decode::<Message>(&bytes) {
                    Ok(message) if message.is_answer => network.answered(message),
                    Ok(message) => {
                        if let Some(server) = server
                            && let Ok(call) = message::decode(&message.body)
                            && let Some(answer) = server.answer(call).await
                        {
                            network.answer(from, &message, answer);
                        }
                    }
                    Err(reason) => {
                        network.emit(Output::MessageRefused { from, reason, is_impossible: false });
                    }
                },
                (Input::Request { id, bytes }, Some(server)) => {
                    if let Some(outcome) = server.propose(frame_command(id, &bytes)).await {
                        network.emit(Output::Reply { id, outcome });
                    }
                }
                (Input::Control(_), _) => {
                    let reason = "a Raft on tokio takes no requests of operators".to_owned();
                    network.emit(Output::ControlRefused { reason });
                }
                _ => (),
            }
        };
        self.host.run(context.now(), || drop(tokio::task::spawn_local(task)));
    }
}

impl<A: Application> Process for Tokio<A> {
    fn handle(&mut self, input: Input, context: &mut Context<'_>) {
        self.now = context.now();
        if input == Input::Start {
            match A::open(&self.boot) {
                Ok(storage) => self.phase = Phase::Opened(storage),
                Err(error) => context.emit(Output::Halt { reason: error.to_string() }),
            }
            return;
        }
        if matches!(self.phase, Phase::Opened(_)) {
            self.phase = Phase::Off;
            self.phase = Phase::Running(self.start(context));
        }
        let Phase::Running(running) = &self.phase else { return };
        running.hear(input, context);
        for (operations, output) in running.network.take_outputs() {
            let is_last = matches!(output, Output::Halt { .. });
            context.emit_after(operations, output);
            if is_last {
                // What other tasks did meanwhile never happened.
                self.phase = Phase::Off;
                break;
            }
        }
    }

    /// tokio does not say when its next timer fires. So the process looks once in a tick.
    fn deadline(&self) -> Option<LocalTime> {
        match self.phase {
            Phase::Off => None,
            Phase::Opened(_) => Some(self.now),
            Phase::Running(_) => Some(LocalTime((self.now.0 / self.tick + 1) * self.tick)),
        }
    }

    fn observe(&self) -> Option<Observation> {
        match &self.phase {
            Phase::Off => None,
            Phase::Opened(storage) => Some(A::observe(storage, None)),
            Phase::Running(Running { parts, .. }) => {
                Some(A::observe(parts.storage.get()?, parts.server.get()))
            }
        }
    }

    fn log(&self) -> Option<LogSlice> {
        let log = match &self.phase {
            Phase::Off => return None,
            Phase::Opened(storage) => A::log(storage),
            Phase::Running(Running { parts, .. }) => A::log(parts.storage.get()?),
        };
        let entries =
            log.into_iter().map(|(term, command)| Entry { term: Term(term), payload: command.into() });
        let log = LogSlice::new(EntryId::ORIGIN, entries.collect());
        Some(log.unwrap_or_else(|error| panic!("{} keeps a log that cannot be: {error}", A::NAME)))
    }

    fn configuration(&self) -> Option<Configuration> {
        self.boot.founding().ok()
    }
}

impl<A: Application> Server for Tokio<A> {
    const NAME: &'static str = A::NAME;
    const MEMBERS_CHANGE: bool = false;

    fn semantics() -> Semantics {
        A::semantics()
    }

    fn boot(boot: Boot, tick: u64) -> Self {
        Self { boot, tick, now: LocalTime(0), phase: Phase::Off }
    }

    fn describe(bytes: &[u8]) -> Option<Description> {
        message::decode::<Message>(bytes).ok().map(|message| message.describe())
    }

    fn render(bytes: &[u8]) -> String {
        message::decode::<Message>(bytes)
            .map_or_else(|reason| reason, |message| message.render::<A::Call>(&A::render_command))
    }

    fn render_command(command: &[u8]) -> String {
        A::render_command(command)
    }
}
