//! Reads a history for any model and hides the model's types behind a trait object, so that the
//! code that uses the history is compiled only once.

use std::{collections::BTreeMap, sync::atomic::AtomicBool};

use linearizability::{
    Budget, ClientId, Ending, History, OperationId, Report, Specification, check_until,
    formats::{
        Contents, Order, ReadError, Subject, etcd,
        jepsen::{self, Recording},
        json_lines,
    },
    html, is_vacuous, key_value, of_strings,
    specifications::{
        etcd::Etcd,
        key_value::{Command, KeyValue, Reply},
        lock, mutex, queue, set,
    },
};

use super::{super::format::Format, repeats, taken::Taken};

/// A history as it was read, with its specification.
pub(super) trait Recorded {
    fn summary(&self) -> Summary<'_>;

    fn judge(&self, budget: Budget, stop: &AtomicBool) -> Report;

    /// See [`is_vacuous`].
    fn is_vacuous(&self) -> bool;

    /// The HTML report. With a `doubt`, its verdict is unknown.
    fn page(&self, title: &str, doubt: Option<&str>, remarks: &[String], report: &Report) -> String;

    /// See [`Recording::who_did`].
    fn who_did(&self, operations: &[OperationId]) -> Vec<String>;

    /// A guess at the initial value of the keys.
    fn initial(&self) -> Option<String>;

    /// Why these keys needed a search, if a repeated value is the cause.
    fn repeat(&self, keys: &[String]) -> Option<String>;
}

/// What a [`Recording`] has beside its operations.
pub(super) struct Summary<'a> {
    pub(super) operations: u64,
    /// The operations that returned a response.
    pub(super) completed: u64,
    pub(super) events: u64,
    pub(super) notes: u64,
    pub(super) contents: &'a Contents,
    pub(super) names: &'a BTreeMap<ClientId, String>,
    pub(super) order: Order,
    pub(super) unexplained_cas: u64,
    pub(super) nil_reads: u64,
    pub(super) mixes_quotes: bool,
}

/// Reads the text of a file; of a report of etcd, those of all its files.
pub(super) fn read(
    format: Format,
    subject: Subject,
    texts: &[String],
    taken: &Taken,
) -> Result<Box<dyn Recorded>, ReadError> {
    let text = &texts[0];
    let is_of_jepsen = format == Format::Jepsen;
    match subject {
        _ if format == Format::Etcd => {
            let mut report = etcd::Report::default();
            texts.iter().try_for_each(|file| report.add(file))?;
            Typed::new(Etcd, report.finish()?, check_until).taken(taken)
        }
        Subject::Map => {
            let recording =
                if is_of_jepsen { jepsen::read_as(text, taken.reading)? } else { key_value::read_all(text)? };
            let map = KeyValue::starting_with(taken.initial().or(recording.initial));
            let typed = Typed::new(map, recording, key_value::judge_until);
            Typed { initial: read_before_written, repeat: repeats::in_map, ..typed }.taken(taken)
        }
        Subject::Locks => {
            let recording = if is_of_jepsen {
                jepsen::read_locks(text)?
            } else {
                json_lines::read_all(text, |_, _| true)?
            };
            Typed::new(mutex::Mutexes::default(), recording, check_until).taken(taken)
        }
        Subject::Leases if is_of_jepsen => Err(jepsen::no_leases()),
        Subject::Leases => {
            let recording = json_lines::read_all(text, lock::Input::can_have)?;
            Typed::new(lock::Locks::<String>::default(), recording, check_until).taken(taken)
        }
        Subject::Set if is_of_jepsen => {
            let recording = jepsen::read_sets_as(text, taken.reading)?;
            Typed::new(set::Sets::of(&recording.history), recording, of_strings::check_sets).taken(taken)
        }
        Subject::Set => {
            Typed::new(set::Set::default(), of_strings::read_set(text)?, of_strings::check_set).taken(taken)
        }
        Subject::Queues => {
            let recording = if is_of_jepsen {
                jepsen::read_queues_as(text, taken.reading)?
            } else {
                of_strings::read_queues(text)?
            };
            let typed = Typed::new(queue::Queues::default(), recording, of_strings::check_queues);
            Typed { repeat: repeats::in_queues, ..typed }.taken(taken)
        }
    }
}

type HistoryOf<S> = History<<S as Specification>::Input, <S as Specification>::Output>;

/// The checker for a specification. This program is not optimized, so it uses those that
/// `linearizability` has compiled, where there are any.
type Checker<S> = fn(&S, &HistoryOf<S>, Budget, &AtomicBool) -> Report;

struct Typed<S: Specification> {
    specification: S,
    recording: Recording<S::Input, S::Output>,
    checker: Checker<S>,
    initial: fn(&HistoryOf<S>) -> Option<String>,
    repeat: fn(&HistoryOf<S>, &[String]) -> Option<String>,
}

impl<S: Specification + 'static> Typed<S> {
    fn new(specification: S, recording: Recording<S::Input, S::Output>, checker: Checker<S>) -> Self {
        Self { specification, recording, checker, initial: |_| None, repeat: |_, _| None }
    }

    /// The history, with its events in the order that was asked for.
    fn taken(self, taken: &Taken) -> Result<Box<dyn Recorded>, ReadError> {
        let recording = if taken.by_time {
            self.recording.by_time()?
        } else if taken.by_known_times {
            self.recording.by_known_times()
        } else {
            self.recording
        };
        Ok(Box::new(Self { recording, ..self }))
    }
}

impl<S: Specification> Recorded for Typed<S> {
    fn summary(&self) -> Summary<'_> {
        let recording = &self.recording;
        Summary {
            operations: recording.history.operations().len() as u64,
            completed: recording.history.counts().completed,
            events: recording.history.events().len() as u64,
            notes: recording.history.notes().len() as u64,
            contents: &recording.contents,
            names: &recording.names,
            order: recording.order,
            unexplained_cas: recording.unexplained_cas,
            nil_reads: recording.nil_reads,
            mixes_quotes: recording.mixes_quotes,
        }
    }

    fn judge(&self, budget: Budget, stop: &AtomicBool) -> Report {
        (self.checker)(&self.specification, &self.recording.history, budget, stop)
    }

    fn is_vacuous(&self) -> bool {
        is_vacuous(&self.specification, &self.recording.history)
    }

    fn page(&self, title: &str, doubt: Option<&str>, remarks: &[String], report: &Report) -> String {
        let (specification, history) = (&self.specification, &self.recording.history);
        match doubt {
            Some(doubt) => html::inconclusive_page(title, doubt, remarks, specification, history, report),
            None => html::page_with(title, remarks, specification, history, report),
        }
    }

    fn who_did(&self, operations: &[OperationId]) -> Vec<String> {
        self.recording.who_did(operations)
    }

    fn initial(&self) -> Option<String> {
        (self.initial)(&self.recording.history)
    }

    fn repeat(&self, keys: &[String]) -> Option<String> {
        (self.repeat)(&self.recording.history, keys)
    }
}

/// The initial value that keys seem to have: the first value that was read from a key before any
/// write of it began. No other initial value would explain that read.
fn read_before_written(history: &History<Command, Reply>) -> Option<String> {
    // The first invocation that may have written a value to a key. `None` stands for all values,
    // because an append may lead to any.
    let mut first_writes = BTreeMap::new();
    let mut reads = Vec::new();
    for operation in history.operations() {
        let mut write = |key, value| _ = first_writes.entry((key, value)).or_insert(operation.invoked);
        let answer = match &operation.ending {
            Ending::Failed { .. } => continue,
            Ending::Completed { event, output, .. } => Some((*event, output)),
            Ending::Open | Ending::Abandoned { .. } => None,
        };
        match (&operation.input, answer) {
            (Command::Cas { .. }, Some((_, Reply::CasFailed | Reply::CasResult { ok: false, .. }))) => (),
            (Command::Put { key, value } | Command::Cas { key, value, .. }, _) => write(key, Some(value)),
            (Command::PutAll { values }, _) => values.iter().for_each(|(key, value)| write(key, Some(value))),
            (Command::Append { key, .. }, _) => write(key, None),
            (Command::Get { .. } | Command::GetAll { .. } | Command::Delete { .. }, _) => (),
        }
        match (&operation.input, answer) {
            (Command::Get { key }, Some((event, Reply::Value(Some(value)))))
            | (Command::Cas { key, .. }, Some((event, Reply::CasResult { ok: _, actual: Some(value) }))) => {
                reads.push((event, key, value));
            }
            (_, Some((event, Reply::Values(values)))) => {
                reads.extend(values.iter().map(|(key, value)| (event, key, value)));
            }
            _ => (),
        }
    }
    let is_unwritten = |&(answered, key, value): &(_, _, _)| {
        let mut writes = [Some(value), None].into_iter().filter_map(|value| first_writes.get(&(key, value)));
        writes.all(|&invoked| answered < invoked)
    };
    let (_, _, value) = reads.into_iter().filter(is_unwritten).min()?;
    Some(value.clone())
}
