//! Converts Jepsen events into operations on registers and strings: `:read`, `:write`, `:cas`,
//! `:get`, `:put` and `:append`.

use super::{
    super::{
        ReadProblem,
        edn::{NIL, Value},
    },
    KEY, Reading, Recording,
    event::{JepsenEvent, content, pair},
    recorder::Meaning,
};
use crate::specifications::key_value::{Command, Reply};

/// What is known from the events so far.
pub(super) struct RegisterEvents {
    reading: Reading,
    /// Whether keys have texts, which can be appended to.
    has_texts: bool,
    /// The number of reads that returned `nil`.
    nil_reads: u64,
    unexplained_cas: u64,
}

impl RegisterEvents {
    pub(super) fn new(reading: Reading) -> Self {
        Self { reading, has_texts: false, nil_reads: 0, unexplained_cas: 0 }
    }
}

/// The operation that an event invokes.
fn command(event: &JepsenEvent<'_>) -> Result<Command, ReadProblem> {
    let key = event.key_or(KEY)?;
    let (_, value) = event.key_and_value();
    let held = |value: &Value<'_>| held(event, value);
    match (&*event.function, pair(value)) {
        // Some recorders put the later result into the request, so the value is ignored.
        ("read" | "get", _) => Ok(Command::Get { key }),
        ("write", _) if *value == NIL => Ok(Command::Delete { key }),
        ("write" | "put", _) => Ok(Command::Put { key, value: held(value)? }),
        ("append", _) => Ok(Command::Append { key, value: held(value)? }),
        ("cas", Some((from, to))) => {
            let expected = if *from == NIL { None } else { Some(held(from)?) };
            Ok(Command::Cas { key, expected, value: held(to)? })
        }
        ("txn", _) => Err(ReadProblem::expected(
            "single-object operations; to check transactions (`:txn`), use a different tool, such as Elle",
        )),
        _ => Err(ReadProblem::expected(
            "`:read nil`, `:write V`, `:cas [V V]`, `:get nil`, `:put \"V\"` or `:append \"V\"`",
        )),
    }
}

/// The value of a key. In a register, the number 1 and the string "1" are different values.
fn held(event: &JepsenEvent<'_>, value: &Value<'_>) -> Result<String, ReadProblem> {
    if matches!(&*event.function, "read" | "write" | "cas") {
        if let Value::Keyword(keyword) = value {
            return Ok(format!(":{keyword}"));
        }
        let problem = || ReadProblem::expected("a value that is a number, a string or a keyword");
        return content(value).ok_or_else(problem);
    }
    match value {
        Value::Text(text) => Ok(text.clone()),
        _ => Err(ReadProblem::expected("a string value")),
    }
}

impl Meaning for RegisterEvents {
    type Input = Command;
    type Output = Reply;

    fn input(&mut self, event: &JepsenEvent<'_>) -> Result<Command, ReadProblem> {
        self.has_texts |= matches!(&*event.function, "get" | "put" | "append");
        command(event)
    }

    fn is_about(&self, event: &JepsenEvent<'_>, input: &Command) -> bool {
        let (is_function, of) = match input {
            Command::Get { key } => (matches!(&*event.function, "read" | "get"), key),
            Command::Put { key, .. } => (matches!(&*event.function, "write" | "put"), key),
            Command::Delete { key } => (event.function == "write", key),
            Command::Cas { key, .. } => (event.function == "cas", key),
            Command::Append { key, .. } => (event.function == "append", key),
            Command::GetAll { .. } | Command::PutAll { .. } => return false,
        };
        // After an error, the value may be a message and have no key.
        let is_told = event.kind == "ok" || event.key_and_value().0.is_some();
        is_function && (!is_told || event.key_or(KEY).as_ref() == Ok(of))
    }

    fn output(&mut self, event: &JepsenEvent<'_>, input: &Command) -> Result<Option<Reply>, ReadProblem> {
        if let Command::Get { .. } = input {
            let (_, value) = event.key_and_value();
            if *value != NIL {
                return Ok(Some(Reply::Value(Some(held(event, value)?))));
            }
            self.nil_reads += 1;
            return Ok((!self.reading.nil_is_unknown).then_some(Reply::Value(None)));
        }
        if command(event).as_ref() != Ok(input) {
            return Err(ReadProblem::expected("the values that the operation was invoked with"));
        }
        Ok(Some(match input {
            Command::Cas { expected, .. } => Reply::CasResult { ok: true, actual: expected.clone() },
            Command::Append { .. } => Reply::Appended,
            _ => Reply::Written,
        }))
    }

    fn refusal(&mut self, event: &JepsenEvent<'_>, input: &Command) -> Option<Reply> {
        // If the event has other values than the request, they describe an error.
        let may_have_compared =
            matches!(input, Command::Cas { .. }) && !event.has_error && command(event).as_ref() == Ok(input);
        self.unexplained_cas += u64::from(may_have_compared);
        (may_have_compared && self.reading.failed_cas_compared).then_some(Reply::CasFailed)
    }

    fn finish(&self, recording: &mut Recording<Command, Reply>) {
        let nil_is_a_value = 0 < self.nil_reads && !self.reading.nil_is_unknown;
        recording.initial = (self.has_texts && !nil_is_a_value).then_some("");
        (recording.nil_reads, recording.unexplained_cas) = (self.nil_reads, self.unexplained_cas);
    }
}
