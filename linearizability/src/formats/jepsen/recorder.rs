//! Builds a history from Jepsen events, independently of the object type.

use std::collections::BTreeMap;

use super::{
    super::{Contents, ReadError, ReadProblem, Recording, edn::NIL},
    Reading,
    drains::Drains,
    event::{JepsenEvent, Process, Spelling},
    scan::scan,
    workloads,
};
use crate::{
    hash::Lookup,
    history::{ClientId, History},
};

/// The meaning of events for one kind of object.
pub(super) trait Meaning {
    type Input;
    type Output;

    /// Whether a `:drain` stands for dequeues.
    const HAS_DRAINS: bool = false;

    /// The operation that an event invokes.
    fn input(&mut self, event: &JepsenEvent<'_>) -> Result<Self::Input, ReadProblem>;

    /// Whether an event can belong to an operation with this input.
    fn is_about(&self, event: &JepsenEvent<'_>, input: &Self::Input) -> bool;

    /// The answer in an `:ok`; `None` if it is unknown.
    fn output(
        &mut self,
        event: &JepsenEvent<'_>,
        input: &Self::Input,
    ) -> Result<Option<Self::Output>, ReadProblem>;

    /// The answer in a `:fail`, if that says more than that the operation had no effect.
    fn refusal(&mut self, _event: &JepsenEvent<'_>, _input: &Self::Input) -> Option<Self::Output> {
        None
    }

    /// Adds what is known only at the end of the file.
    fn finish(&self, _recording: &mut Recording<Self::Input, Self::Output>) {}
}

/// Reads a history.
pub(super) fn read<M: Meaning>(
    text: &str,
    reading: Reading,
    meaning: M,
) -> Result<Recording<M::Input, M::Output>, ReadError> {
    let mut contents = Contents::of(text);
    let mut recorder = Recorder {
        meaning,
        history: History::default(),
        faults: BTreeMap::new(),
        clients: Clients::default(),
    };
    let mut spelling = Spelling::default();
    let mut record = |mut event: JepsenEvent<'_>| {
        // Texts are always strings.
        let is_text = matches!(&*event.function, "get" | "put" | "append");
        if event.process != Process::Nemesis && !is_text {
            spelling.look_at(&mut event.value, reading.ignores_quotes);
        }
        recorder.record(&event)
    };
    let scanned = if M::HAS_DRAINS && text.contains("drain") {
        let mut drains = Drains::of(text, reading)?;
        scan(text, &mut contents, &mut |event| drains.expand(event, &mut record))
    } else {
        scan(text, &mut contents, &mut record)
    };
    scanned.map_err(|error| workloads::refusal(text).unwrap_or(error))?;
    let Recorder { meaning, history, faults: _, clients } = recorder;
    let mut recording = Recording::new(history, contents)?.put_in_order()?;
    recording.names = clients.names();
    recording.mixes_quotes = spelling.with_quotes && spelling.without_quotes;
    meaning.finish(&mut recording);
    Ok(recording)
}

struct Recorder<M: Meaning> {
    meaning: M,
    history: History<M::Input, M::Output>,
    /// The last action of the nemesis for each function.
    faults: BTreeMap<String, String>,
    clients: Clients,
}

impl<M: Meaning> Recorder<M> {
    /// Records an action of the nemesis, or the like, as a note. Jepsen logs each action twice: before it, and
    /// with its result.
    fn note(&mut self, event: &JepsenEvent<'_>) {
        let function = &*event.function;
        let text =
            if event.value == NIL { function.to_owned() } else { format!("{function} {}", event.value) };
        let ended = function.strip_prefix("stop").and_then(|of| self.faults.remove(&format!("start{of}")));
        self.history.note(text.clone(), ended.as_deref(), event.time_ns);
        self.faults.insert(function.to_owned(), text);
    }

    fn record(&mut self, event: &JepsenEvent<'_>) -> Result<(), ReadProblem> {
        if event.kind == "invoke" && event.process != Process::Nemesis {
            let client = self.clients.id(&event.process);
            self.history.invoke(client, self.meaning.input(event)?, event.time_ns)?;
            return Ok(());
        }
        let open = self.clients.known(&event.process).and_then(|client| self.history.open_operation(client));
        let Some(operation) = open.filter(|operation| self.meaning.is_about(event, &operation.input)) else {
            // Any process may use `:info` to tell of something that is no operation.
            if event.process == Process::Nemesis || event.kind == "info" {
                self.note(event);
                return Ok(());
            }
            return Err(ReadProblem::expected("this event to end an open operation of the same process"));
        };
        let (id, input) = (operation.id, &operation.input);
        let output = match &*event.kind {
            "info" => None,
            "fail" => match self.meaning.refusal(event, input) {
                Some(output) => Some(output),
                None => {
                    self.history.fail(id)?;
                    return Ok(());
                }
            },
            "ok" => self.meaning.output(event, input)?,
            _ => return Err(ReadProblem::expected("`:invoke`, `:ok`, `:fail` or `:info`")),
        };
        match output {
            Some(output) => self.history.complete(id, output, event.time_ns)?,
            None => self.history.abandon(id)?,
        }
        Ok(())
    }
}

/// Maps processes to clients. A client has the number of its process, unless that number was
/// already given to a named process.
#[derive(Default)]
struct Clients {
    ids: Lookup<Process, u64>,
    /// The processes that do not keep a number of their own, with those that they were given, which
    /// ascend.
    others: Vec<(u64, Process)>,
}

impl Clients {
    fn known(&self, process: &Process) -> Option<ClientId> {
        self.ids.get(process).copied().map(ClientId)
    }

    fn id(&mut self, process: &Process) -> ClientId {
        if let Some(client) = self.known(process) {
            return client;
        }
        let is_given = |number: &u64| self.others.binary_search_by_key(number, |&(given, _)| given).is_ok();
        let number = match process {
            Process::Number(number) if !is_given(number) => *number,
            Process::Number(_) | Process::Name(_) | Process::Nemesis | Process::Helper(..) => {
                // All numbers up to the last given one are in use, and stay so.
                let first = self.others.last().map_or(1, |(last, _)| last + 1);
                let is_free = |number: &u64| self.known(&Process::Number(*number)).is_none();
                let number = (first..).find(is_free).expect("there are more numbers than processes");
                self.others.push((number, process.clone()));
                number
            }
        };
        self.ids.insert(process.clone(), number);
        ClientId(number)
    }

    fn names(self) -> BTreeMap<ClientId, String> {
        let mut names = BTreeMap::new();
        for (client, process) in self.others {
            names.insert(ClientId(client), process.name());
        }
        names
    }
}
