//! Reads and writes history files. The supported formats are Jepsen histories, JSON lines, and
//! reports from etcd's robustness tests.

#[cfg(feature = "formats")]
mod words;
mod order;
mod json;
#[cfg(feature = "formats")]
mod edn;
#[cfg(feature = "formats")]
pub mod jepsen;
pub mod json_lines;
#[cfg(feature = "formats")]
pub mod etcd;

use std::collections::{BTreeMap, BTreeSet};

use crate::{
    hash::Members,
    history::{ClientId, History, OperationId, RecordError},
    printable::{revealed, shorten},
};
pub use order::Order;

/// An error returned when a file cannot be parsed as a history.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("line {line}: {problem}{}", if text.is_empty() { String::new() } else { format!(", in `{text}`") })]
pub struct ReadError {
    /// The line number, starting at 1.
    pub line: u64,
    /// The contents of the line, shortened if it is long. Invisible characters are escaped.
    pub text: String,
    /// The problem with the line.
    pub problem: ReadProblem,
}

/// The reason why a line was rejected.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadProblem {
    /// The line is not in the expected format.
    #[error("expected {expected}")]
    Syntax {
        /// A description of the expected input.
        expected: String,
    },
    /// The event is inconsistent with earlier events.
    #[error("expected an event that is consistent with the earlier ones: {0}")]
    Record(#[from] RecordError),
}

impl ReadProblem {
    fn expected(what: &str) -> Self {
        Self::Syntax { expected: what.to_owned() }
    }
}

/// Statistics about a history file, including a count of everything that the parser skipped.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Contents {
    /// The number of lines in the file.
    pub lines: u64,
    /// The input that was skipped, grouped by kind.
    pub left_out: Vec<LeftOut>,
}

/// One kind of input that was skipped because it is not part of the history.
/// `wavetank check --json` prints these fields.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize)]
#[non_exhaustive]
pub struct LeftOut {
    /// A description of the skipped input, which also explains why it was skipped.
    pub what: &'static str,
    /// The number of occurrences.
    pub count: u64,
    /// The line number of the first occurrence.
    pub first_line: u64,
}

/// The description used for an event that is incomplete because the process writing the file was
/// stopped.
pub const CUT_OFF: &str = "an event that is cut off at the end of the file";

/// The description used if the file ends between two events, but before the bracket that closes their list.
pub const UNCLOSED: &str = "the rest of a list that is cut off at the end of the file";

/// The description used for a logged event that is skipped because it appears to be a quotation of
/// an event.
pub const NOT_FROM_WRITER: &str = "an event from a logger that does not record the history";

impl Contents {
    fn of(text: &str) -> Self {
        Self { lines: text.lines().count() as u64, left_out: Vec::new() }
    }

    fn leave_out(&mut self, what: &'static str, line: u64) {
        match self.left_out.iter_mut().find(|left_out| left_out.what == what) {
            Some(left_out) => left_out.count += 1,
            None => self.left_out.push(LeftOut { what, count: 1, first_line: line }),
        }
    }
}

/// The result of reading a file.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Recording<I, O> {
    /// The parsed history.
    pub history: History<I, O>,
    /// The initial value of every key.
    pub initial: Option<&'static str>,
    /// Statistics about the file, including any skipped input.
    pub contents: Contents,
    /// The number of compare-and-set operations that failed without an `:error`. The file does not
    /// show whether they performed the comparison.
    pub unexplained_cas: u64,
    /// The number of reads that returned `nil`.
    pub nil_reads: u64,
    /// Whether the values contain a mix of quoted and unquoted numbers.
    pub mixes_quotes: bool,
    /// The process name of each client that the file identifies by name rather than by number.
    pub names: BTreeMap<ClientId, String>,
    /// The largest amount, in nanoseconds, by which an event's timestamp precedes that of an event
    /// earlier in the file. This is 0 if a timestamp is missing or a clock went backwards.
    pub disorder_ns: u64,
    /// Whether the events are ordered by file position or by timestamp.
    pub order: Order,
}

impl<I, O> Recording<I, O> {
    /// Returns a sentence such as "client 1 is anna" for each client of these operations that has a
    /// different [name](Self::names) in the file.
    pub fn who_did(&self, operations: &[OperationId]) -> Vec<String> {
        let operations = operations.iter().filter_map(|&id| self.history.operation(id));
        who_are(&self.names, &mut operations.map(|operation| operation.client))
    }

    /// What was read, in the order of the file.
    ///
    /// # Errors
    /// When there is no operation: such a history would pass every check.
    fn new(history: History<I, O>, contents: Contents) -> Result<Self, ReadError> {
        if history.operations().is_empty() {
            return Err(ReadError::new(1, "", ReadProblem::expected("at least one operation")));
        }
        let times = order::Times::of(&history);
        Ok(Self {
            disorder_ns: times.as_ref().map_or(0, |times| times.disorder_ns),
            order: times.unwrap_or_else(|| order::Times::widest(&history)).order(),
            history,
            initial: None,
            contents,
            unexplained_cas: 0,
            nil_reads: 0,
            mixes_quotes: false,
            names: BTreeMap::new(),
        })
    }

    /// The same recording with other inputs and outputs.
    pub(crate) fn map<J, P>(self, input: impl Fn(I) -> J, output: impl Fn(O) -> P) -> Recording<J, P> {
        Recording {
            history: self.history.map(input, output),
            initial: self.initial,
            contents: self.contents,
            unexplained_cas: self.unexplained_cas,
            nil_reads: self.nil_reads,
            mixes_quotes: self.mixes_quotes,
            names: self.names,
            disorder_ns: self.disorder_ns,
            order: self.order,
        }
    }
}

/// Sentences on the names of some clients.
fn who_are(names: &BTreeMap<ClientId, String>, clients: &mut dyn Iterator<Item = ClientId>) -> Vec<String> {
    let clients: Members<_> = clients.collect();
    let named: Vec<_> = names.iter().collect();
    let runs = named.chunk_by(|(one, name), (next, next_name)| one.0 + 1 == next.0 && name == next_name);
    let runs = runs.filter(|run| run.iter().any(|(client, _)| clients.contains(client)));
    let sentences = runs.filter_map(|run| match run {
        [] => None,
        [(client, name)] => Some(format!("{client} is {name}")),
        [(first, name), .., (last, _)] => Some(format!("{first} to {last} are {name}")),
    });
    sentences.collect()
}

/// The words before an element that a read of a set has again.
pub(crate) const AGAIN: &str = "a second ";

/// What a read of a set has found. No set has an element twice, so a repeated one must make the
/// answer impossible: it counts as another element, whose name begins with `again`. No element that
/// is added may begin so.
pub(crate) fn found_in_set(mut elements: Vec<String>, again: &str) -> BTreeSet<String> {
    elements.sort();
    let repeated = elements.windows(2).filter(|pair| pair[0] == pair[1]);
    let repeated: Vec<_> = repeated.map(|pair| format!("{again}{}", pair[0])).collect();
    elements.extend(repeated);
    elements.into_iter().collect()
}

/// The kind of object that a history operates on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Subject {
    /// Registers, maps and strings.
    Map,
    /// Locks without leases.
    Locks,
    /// Locks with leases and tokens.
    Leases,
    /// A set.
    Set,
    /// Queues.
    Queues,
}

/// The most characters of a file in an error.
const SHOWN_CHARACTERS: usize = 200;

/// A text as an error quotes it. An invisible character would make an invalid line look correct.
fn shown(text: &str) -> String {
    revealed(&shorten(text, SHOWN_CHARACTERS))
}

impl ReadError {
    fn new(line: u64, text: &str, problem: ReadProblem) -> Self {
        Self { line, text: shown(text), problem }
    }

    /// An error in this line of a file; lines count from 1.
    fn at(file: &str, line: u64, problem: ReadProblem) -> Self {
        Self::new(line, file.lines().nth(line as usize - 1).unwrap_or_default(), problem)
    }
}
