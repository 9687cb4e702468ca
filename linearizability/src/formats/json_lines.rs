//! The JSON lines format for histories: one object per event, in the order in which the events
//! occurred. An object may span several lines, and the objects may be wrapped in an array:
//!
//! ```text
//! {"event":"invoke","op":1,"client":1,"time_ns":1500,"input":{"put":{"key":"x","value":"1"}}}
//! {"event":"complete","op":1,"time_ns":2750,"output":"written"}
//! {"event":"invoke","op":2,"client":1,"time_ns":3000,"input":{"cas":{"key":"x","expected":"1","value":"2"}}}
//! {"event":"abandon","op":2}
//! {"event":"invoke","op":3,"client":2,"time_ns":3500,"input":{"get":{"key":"x"}}}
//! {"event":"fail","op":3}
//! {"event":"note","time_ns":4000,"text":"n1 is cut off"}
//! {"event":"note","time_ns":9000,"text":"n1 is back","ends":"n1 is cut off"}
//! ```
//!
//! - `op` identifies an operation. Each `invoke` must use a different value.
//! - `client` identifies the client and can be any number.
//! - `time_ns` is optional and informational, because only the order of the lines matters. If the
//!   lines are out of order, they can be [sorted](Recording::by_time) by these timestamps.
//! - `input` and `output` are the [commands](crate::specifications::key_value::Command) and
//!   [replies](crate::specifications::key_value::Reply) of a key-value map, or any other types that
//!   serde can deserialize.
//! - A `note` records some other occurrence, such as a fault or a leader change. Notes are shown in
//!   the background of the HTML report and do not affect the verdict. To record something that has
//!   a duration, add a second note whose `ends` field is the text of the first.
//!
//! Blank lines are skipped.

use std::io;

use serde::{
    Deserialize, Deserializer, Serialize,
    de::{DeserializeOwned, Error as _},
};
use serde_json::Value;

use super::{Contents, ReadError, ReadProblem, Recording, Subject, json};
use crate::{
    hash::Lookup,
    history::{ClientId, Ending, EventKind, History, Note, Operation, OperationId, RecordError},
};

/// One line of a history file.
#[derive(Serialize, Deserialize)]
#[serde(tag = "event", rename_all = "snake_case", deny_unknown_fields)]
enum EventLine<I, O> {
    Invoke {
        #[serde(deserialize_with = "number")]
        op: u64,
        #[serde(deserialize_with = "number")]
        client: u64,
        #[serde(default, deserialize_with = "number")]
        time_ns: u64,
        input: I,
    },
    Complete {
        #[serde(deserialize_with = "number")]
        op: u64,
        #[serde(default, deserialize_with = "number")]
        time_ns: u64,
        output: O,
    },
    Fail {
        #[serde(deserialize_with = "number")]
        op: u64,
        #[serde(default, skip_serializing, deserialize_with = "number", rename = "time_ns")]
        _time_ns: u64,
    },
    Abandon {
        #[serde(deserialize_with = "number")]
        op: u64,
        #[serde(default, skip_serializing, deserialize_with = "number", rename = "time_ns")]
        _time_ns: u64,
    },
    Note {
        #[serde(default, deserialize_with = "number")]
        time_ns: u64,
        text: String,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        ends: Option<String>,
    },
}

/// A whole number. `1.0` and `"1"`, as spreadsheets write it, are accepted.
fn number<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    let value = Value::deserialize(deserializer)?;
    // Above this limit, floating-point numbers cannot represent every whole number.
    let is_whole = |number: &f64| number.fract() == 0.0 && (0.0..=9_007_199_254_740_992.0).contains(number);
    let float = || value.as_f64().filter(is_whole).map(|number| number as u64);
    let text = || value.as_str()?.trim().parse().ok();
    let number = value.as_u64().or_else(float).or_else(text);
    number.ok_or_else(|| D::Error::custom(format_args!("expected a whole number, found {value}")))
}

/// Writes a history in the [JSON lines format](self).
///
/// # Errors
/// Returns an error if writing fails.
pub fn write<I: Serialize, O: Serialize>(
    history: &History<I, O>,
    out: &mut impl io::Write,
) -> io::Result<()> {
    let mut notes = history.notes().iter().peekable();
    let mut write_line = |line: &EventLine<&I, &O>| {
        serde_json::to_writer(&mut *out, line)?;
        out.write_all(b"\n")
    };
    for event in history.events() {
        while let Some(note) = notes.next_if(|note| note.after < event.number) {
            write_line(&line_of_note(note))?;
        }
        let operation = history.operation(event.operation).expect("an event is about an operation");
        write_line(&line(event.kind, operation))?;
    }
    notes.try_for_each(|note| write_line(&line_of_note(note)))
}

fn line_of_note<I, O>(note: &Note) -> EventLine<I, O> {
    let Note { text, ends, after: _, at_ns } = note.clone();
    EventLine::Note { time_ns: at_ns, text, ends }
}

fn line<I, O>(kind: EventKind, operation: &Operation<I, O>) -> EventLine<&I, &O> {
    let op = operation.id.0;
    match (kind, &operation.ending) {
        (EventKind::Invoke, _) => {
            let Operation { client, input, invoked_at_ns, .. } = operation;
            EventLine::Invoke { op, client: client.0, time_ns: *invoked_at_ns, input }
        }
        (EventKind::Complete, Ending::Completed { at_ns, output, event: _ }) => {
            EventLine::Complete { op, time_ns: *at_ns, output }
        }
        (EventKind::Fail, _) => EventLine::Fail { op, _time_ns: 0 },
        (EventKind::Abandon, _) => EventLine::Abandon { op, _time_ns: 0 },
        (EventKind::Complete, Ending::Open | Ending::Failed { .. } | Ending::Abandoned { .. }) => {
            unreachable!("{} has a completion event but no output", operation.id)
        }
    }
}

/// Reads a history in the [JSON lines format](self). Operations are renumbered in invocation order.
///
/// # Errors
/// Returns an error if a line is not an event or is inconsistent with earlier events, or if there
/// are no operations. Only the first error is reported.
pub fn read<I: DeserializeOwned, O: DeserializeOwned>(text: &str) -> Result<History<I, O>, ReadError> {
    read_answers(text, |_, _| true)
}

/// Like [`read`], but uses `can_have` to check that each output is valid for its input. An invalid
/// output is reported as an error in the recording rather than as a violation.
///
/// # Errors
/// Returns the same errors as [`read`]. Also returns an error for the first output that `can_have`
/// rejects.
pub fn read_answers<I, O>(text: &str, can_have: impl Fn(&I, &O) -> bool) -> Result<History<I, O>, ReadError>
where
    I: DeserializeOwned,
    O: DeserializeOwned,
{
    read_all(text, can_have).map(|recording| recording.history)
}

/// Like [`read_answers`], but also returns information about the rest of the file.
///
/// # Errors
/// Returns the same errors as [`read_answers`].
pub fn read_all<I, O>(text: &str, can_have: impl Fn(&I, &O) -> bool) -> Result<Recording<I, O>, ReadError>
where
    I: DeserializeOwned,
    O: DeserializeOwned,
{
    let (mut history, mut contents) = (History::default(), Contents::of(text));
    let mut names = Lookup::default();
    json::read(text, &mut contents, |_, _, event| record(&mut history, &mut names, &can_have, event))?;
    Recording::new(history, contents)
}

/// Returns `true` if `text` starts like a file in this format. The file may still contain errors.
pub fn is_history(text: &str) -> bool {
    json::is_json(text)
}

/// Infers from the first request which kind of object a history operates on.
pub fn subject(text: &str) -> Subject {
    let mut events = json::values::<Value>(text);
    let Some(event) = events.find(|event| event["event"] == "invoke") else { return Subject::Map };
    let input = &event["input"];
    let name = input.as_object().and_then(|input| input.keys().next()).map(String::as_str);
    match name.or(input.as_str()) {
        Some("acquire" | "renew" | "release") if text.contains("\"token\"") => Subject::Leases,
        Some("acquire" | "release") => Subject::Locks,
        Some("add" | "remove" | "contains" | "elements") => Subject::Set,
        Some("enqueue" | "dequeue") => Subject::Queues,
        _ => Subject::Map,
    }
}

/// Records one event. `names` maps the operations' names in the file to their numbers.
fn record<I, O>(
    history: &mut History<I, O>,
    names: &mut Lookup<u64, OperationId>,
    can_have: impl Fn(&I, &O) -> bool,
    event: EventLine<I, O>,
) -> Result<(), ReadProblem> {
    let named = |op| names.get(&op).copied().ok_or(RecordError::UnknownOperation(OperationId(op)));
    match event {
        EventLine::Invoke { op, client, time_ns, input } => {
            if named(op).is_ok() {
                return Err(RecordError::DuplicateOperation(OperationId(op)).into());
            }
            names.insert(op, history.invoke(ClientId(client), input, time_ns)?);
        }
        EventLine::Complete { op, time_ns, output } => {
            let id = named(op)?;
            if !history.operation(id).is_some_and(|operation| can_have(&operation.input, &output)) {
                return Err(ReadProblem::expected("an output that matches the type of this operation"));
            }
            history.complete(id, output, time_ns)?;
        }
        EventLine::Fail { op, .. } => history.fail(named(op)?)?,
        EventLine::Abandon { op, .. } => history.abandon(named(op)?)?,
        EventLine::Note { time_ns, text, ends } => history.note(text, ends.as_deref(), time_ns),
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        history::OutcomeCounts,
        specifications::key_value::{Command, Reply},
    };

    type KvHistory = History<Command, Reply>;

    fn get() -> Command {
        Command::Get { key: "x".into() }
    }

    fn put(value: &str) -> Command {
        Command::Put { key: "x".into(), value: value.into() }
    }

    /// A history with every ending, and notes at the beginning, in the middle and at the end.
    fn example() -> KvHistory {
        let mut history = KvHistory::default();
        history.note("n1 is cut off", None, 5);
        let written = history.invoke(ClientId(1), put("1"), 10).unwrap();
        let abandoned = history.invoke(ClientId(2), put("2"), 10).unwrap();
        history.complete(written, Reply::Written, 20).unwrap();
        history.note("n1 is back", Some("n1 is cut off"), 25);
        let failed = history.invoke(ClientId(1), put("3"), 30).unwrap();
        history.abandon(abandoned).unwrap();
        history.fail(failed).unwrap();
        history.invoke(ClientId(2), get(), 40).unwrap();
        history.note("n2 leads", None, 50);
        history
    }

    fn written(history: &KvHistory) -> String {
        let mut out = Vec::new();
        write(history, &mut out).unwrap();
        String::from_utf8(out).unwrap()
    }

    #[test]
    fn the_file_format_is_the_documented_one() {
        let expected = r#"{"event":"note","time_ns":5,"text":"n1 is cut off"}
{"event":"invoke","op":1,"client":1,"time_ns":10,"input":{"put":{"key":"x","value":"1"}}}
{"event":"invoke","op":2,"client":2,"time_ns":10,"input":{"put":{"key":"x","value":"2"}}}
{"event":"complete","op":1,"time_ns":20,"output":"written"}
{"event":"note","time_ns":25,"text":"n1 is back","ends":"n1 is cut off"}
{"event":"invoke","op":3,"client":1,"time_ns":30,"input":{"put":{"key":"x","value":"3"}}}
{"event":"abandon","op":2}
{"event":"fail","op":3}
{"event":"invoke","op":4,"client":2,"time_ns":40,"input":{"get":{"key":"x"}}}
{"event":"note","time_ns":50,"text":"n2 leads"}
"#;
        assert_eq!(written(&example()), expected);
    }

    #[test]
    fn histories_round_trip() {
        assert_eq!(read(&written(&example())), Ok(example()));
    }

    #[test]
    fn every_command_and_reply_reads_back_the_same() {
        let mut history = KvHistory::default();
        let (key, value) = (String::from("k\"\n"), String::from("é"));
        for (input, output) in [
            (get(), Reply::Value(None)),
            (get(), Reply::Value(Some(value.clone()))),
            (put(""), Reply::Other("stale".into())),
            (
                Command::Cas { key: key.clone(), expected: None, value: value.clone() },
                Reply::CasResult { ok: true, actual: None },
            ),
            (
                Command::Cas { key: key.clone(), expected: Some("1".into()), value: value.clone() },
                Reply::CasFailed,
            ),
            (Command::Append { key, value }, Reply::Appended),
        ] {
            let id = history.invoke(ClientId(1), input, 1).unwrap();
            history.complete(id, output, 2).unwrap();
        }
        assert_eq!(read(&written(&history)), Ok(history));
    }

    #[test]
    fn operations_may_have_any_names_in_a_file_and_need_no_times() {
        let text = r#"
            {"event":"invoke","op":70,"client":0,"time_ns":0,"input":{"get":{"key":"x"}}}

            {"event":"invoke","op":7.0,"client":"1","input":{"get":{"key":"x"}}}
            {"event":"complete","op":"70","output":{"value":null}}"#;
        let history: KvHistory = read(text).unwrap();
        assert_eq!(history.counts(), OutcomeCounts { open: 1, completed: 1, failed: 0, abandoned: 0 });
        assert_eq!(history.events()[2].operation, OperationId(1));
    }

    /// The error of a file that consists of [`example`] and this line.
    fn error_of(line: &str) -> String {
        let error = read::<Command, Reply>(&(written(&example()) + line)).unwrap_err();
        assert_eq!((error.line, error.text.as_str()), (11, line));
        error.to_string()
    }

    #[test]
    fn errors_name_the_line_the_text_and_what_was_expected() {
        let cases = [
            ("nonsense", "line 11: expected a JSON event (expected ident, column 2), in `nonsense`"),
            (
                r#"{"event":"leave","op":1}"#,
                "line 11: expected a JSON event (unknown variant `leave`, expected one of `invoke`, `complete`, \
                 `fail`, `abandon`, `note`, column 16), in `{\"event\":\"leave\",\"op\":1}`",
            ),
            (
                r#"{"event":"fail","op":1}"#,
                "line 11: expected an event that is consistent with the earlier ones: op 1 has already \
                 ended (completed at event 3), in `{\"event\":\"fail\",\"op\":1}`",
            ),
            (
                r#"{"event":"abandon","op":9}"#,
                "line 11: expected an event that is consistent with the earlier ones: op 9 was never invoked, \
                 in `{\"event\":\"abandon\",\"op\":9}`",
            ),
        ];
        for (line, message) in cases {
            assert_eq!(error_of(line), message);
        }
        for line in [
            r#"{"event":"fail","op":-1}"#,
            r#"{"event":"fail"}"#,
            r#"{"event":"note"}"#,
            r#"{"event":"fail","op":4,"time":1}"#,
            r#"{"event":"complete","op":4,"time_ns":1,"output":"read"}"#,
            r#"{"event":"invoke","op":5,"client":2,"time_ns":1,"input":{"get":{"key":"x"}}}"#,
            r#"{"event":"invoke","op":1,"client":9,"time_ns":1,"input":{"get":{"key":"x"}}}"#,
            // A missing field does not count as `null`.
            r#"{"event":"invoke","op":5,"client":9,"time_ns":60,"input":{"cas":{"key":"x","value":"1"}}}"#,
            r#"{"event":"complete","op":4,"time_ns":60,"output":{"cas_result":{"ok":true}}}"#,
        ] {
            error_of(line);
        }
    }

    #[test]
    fn a_line_that_is_cut_off_before_others_is_named() {
        let whole = r#"{"event":"invoke","op":1,"client":1,"input":{"get":{"key":"x"}}}"#;
        for rest in ["", whole] {
            let text = format!("{whole}\n{{\"event\":\"complete\",\"op\":1,\"outp\n{rest}\n");
            let error = read::<Command, Reply>(&text).unwrap_err().to_string();
            assert!(error.starts_with("line 2: ") && error.contains("cut off"), "{error}");
        }
    }

    #[test]
    fn a_file_without_events_is_refused() {
        for text in ["", "\n \n", r#"{"event":"note","text":"nobody asked"}"#] {
            let error = read::<Command, Reply>(text).unwrap_err();
            assert_eq!(error.to_string(), "line 1: expected at least one operation");
        }
    }

    #[test]
    fn a_long_line_is_cut_off_in_an_error() {
        let error = read::<Command, Reply>(&"é".repeat(1000)).unwrap_err();
        assert_eq!(error.text.chars().count(), super::super::SHOWN_CHARACTERS);
    }
}
