//! Reads Jepsen histories: log files, `history.txt`, `history.edn`, and the same events encoded as
//! JSON.
//!
//! A client event is either a line of text, optionally preceded by a logger prefix, or an EDN or
//! JSON map. Maps may be tagged and may be wrapped in a vector. A file may mix all of these forms,
//! and a line may contain several events:
//!
//! ```text
//! INFO  jepsen.util - 3   :invoke :cas    [1 2]
//! INFO [2024-01-06 15:07:52,666] jepsen worker 3 - jepsen.util 3   :fail   :cas    [1 2]
//! 4   :invoke :read   nil
//! 4   :info   :read   nil     :timed-out
//! {:process 5, :type :invoke, :f :write, :value 2}
//! #jepsen.history.Op{:index 6, :time 1803755, :type :ok, :process 5, :f :write, :value 2}
//! {"process": 5, "type": "invoke", "f": "write", "value": 2}
//! ```
//!
//! | function | object | value |
//! |---|---|---|
//! | `:read`, `:write`, `:cas` | registers | a number, a string, a keyword, `true` or `false`; `nil` for a register that was never written |
//! | `:get`, `:put`, `:append` | strings | a string; a missing key reads as the empty string, unless some `:get` returns `nil` |
//! | `:acquire`, `:release` | locks | |
//! | `:add`, `:remove`, `:contains`, `:read` | sets | an element; for `:read`, all elements |
//! | `:enqueue`, `:dequeue`, `:drain` | queues | an element; for `:drain`, all the elements it removed |
//!
//! The key is taken from the event's `:key` field. If that field is missing and the value is a
//! pair, the first element is the key, as in `:read [k nil]` and `:cas [k [1 2]]`. Otherwise, all
//! events refer to a single register, set or other object.
//!
//! - `:info` means that the operation may take effect at any later time, or never. An `:info` event
//!   that does not end an operation is recorded as a note.
//! - `:fail` means that the operation had no effect, but does not give the reason. A failed
//!   compare-and-set may have found a different value, or may never have been attempted.
//! - A set or `:drain` whose value is `nil` is empty. If a set read returns `1` twice, it is
//!   treated as returning `1` and `a second 1`, an element that was never added.
//! - Use [`Reading`] to change how `:fail` and `nil` are interpreted.
//! - Nemesis actions are recorded as [notes](History::note): `:stop` ends `:start`, and
//!   `:stop-partition` ends `:start-partition`.
//! - In a log file, events are taken from the `jepsen.util` and `jepsen.print` loggers. If those
//!   have no events, the loggers that do are used instead. An additional logger is included if its
//!   events do not duplicate the invocations or completions of their processes. Lines from other
//!   loggers, including continuation lines, are [skipped](Contents). Only the keys and values of
//!   events have to be valid UTF-8.
//! - Only client events are numbered. A `:drain` counts as one dequeue per element, plus one
//!   dequeue that finds the queue empty.
//! - If an event's timestamp is more than 110 ms before that of an earlier event in the file, all
//!   events are sorted by timestamp.

mod event;
mod syntax;
mod loggers;
mod scan;
mod workloads;
mod drains;
mod recorder;
mod registers;
mod objects;

pub use super::Recording;
use super::{Contents, ReadError, ReadProblem, Subject};
use crate::{
    history::History,
    specifications::{
        key_value::{Command, Reply},
        mutex, queue, set,
    },
};

/// The key used for the register when a history has no keys.
pub const KEY: &str = "register";

/// A history, together with the initial value of its keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Recorded {
    /// The parsed history.
    pub history: History<Command, Reply>,
    /// The initial value of every key.
    pub initial: Option<&'static str>,
}

/// Options for interpreting the ambiguous parts of a Jepsen history. The default makes no
/// assumptions.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reading {
    /// Assume that a compare-and-set that failed without an `:error` performed the comparison and
    /// found a different value. This holds for some recorders.
    pub failed_cas_compared: bool,
    /// Treat `:ok :read nil` as an unknown value, as Knossos does. By default, it means that there
    /// was no value or that the set was empty.
    pub nil_is_unknown: bool,
    /// Treat `"4"` and `4` as the same value. This is useful for clients that do not convert the
    /// values they read.
    pub ignores_quotes: bool,
}

/// Reads a history of operations on registers or strings.
///
/// # Errors
/// Returns an error if an event cannot be parsed or is inconsistent with earlier events, or if
/// there are no operations. Only the first error is reported.
pub fn read(text: &str) -> Result<Recorded, ReadError> {
    let Recording { history, initial, .. } = read_as(text, Reading::default())?;
    Ok(Recorded { history, initial })
}

/// Reads a history of operations on registers or strings, using the given options.
///
/// # Errors
/// Returns the same errors as [`read`].
pub fn read_as(text: &str, reading: Reading) -> Result<Recording<Command, Reply>, ReadError> {
    recorder::read(text, reading, registers::RegisterEvents::new(reading))
}

/// Reads a history of lock operations.
///
/// # Errors
/// Returns the same errors as [`read`].
pub fn read_locks(text: &str) -> Result<Recording<mutex::Input<String>, mutex::Output>, ReadError> {
    recorder::read(text, Reading::default(), objects::LockEvents)
}

/// Reads a history of operations on a single set.
///
/// # Errors
/// Returns the same errors as [`read`]. Also returns an error if the history involves several sets;
/// use [`read_sets`] in that case.
pub fn read_set(text: &str) -> Result<Recording<set::Input<String>, set::Output<String>>, ReadError> {
    let recording = read_sets(text)?;
    let mut keys = recording.history.operations().iter().map(|operation| &operation.input.0);
    let first = keys.next();
    if keys.any(|key| Some(key) != first) {
        return Err(ReadError::new(1, "", ReadProblem::expected("operations on one set, found several")));
    }
    Ok(recording.map(|(_, input)| input, |output| output))
}

/// An operation on a set, paired with the key of that set.
pub type OfSet = (String, set::Input<String>);

/// Reads a history of operations on one or more sets.
///
/// # Errors
/// Returns the same errors as [`read`].
pub fn read_sets(text: &str) -> Result<Recording<OfSet, set::Output<String>>, ReadError> {
    read_sets_as(text, Reading::default())
}

/// Reads a history of operations on one or more sets, using the given options.
///
/// # Errors
/// Returns the same errors as [`read`].
pub fn read_sets_as(
    text: &str,
    reading: Reading,
) -> Result<Recording<OfSet, set::Output<String>>, ReadError> {
    recorder::read(text, reading, objects::SetEvents::new(reading))
}

/// Reads a history of queue operations.
///
/// # Errors
/// Returns the same errors as [`read`].
pub fn read_queues(
    text: &str,
) -> Result<Recording<queue::Input<String, String>, queue::Output<String>>, ReadError> {
    read_queues_as(text, Reading::default())
}

/// Reads a history of queue operations, using the given options.
///
/// # Errors
/// Returns the same errors as [`read`].
pub fn read_queues_as(
    text: &str,
    reading: Reading,
) -> Result<Recording<queue::Input<String, String>, queue::Output<String>>, ReadError> {
    recorder::read(text, reading, objects::QueueEvents)
}

/// Checks a log in which invalid bytes were replaced by U+FFFD. Such logs occur because Java writes
/// messages in the system's code page.
///
/// # Errors
/// Returns an error if the key or value of an operation had invalid bytes, because different
/// values could then compare as equal. Also returns an error for the first event that cannot be
/// parsed.
pub fn check_replacements(text: &str) -> Result<(), ReadError> {
    let is_damaged = |value: &super::edn::Value<'_>| value.to_string().contains(char::REPLACEMENT_CHARACTER);
    scan::scan(text, &mut Contents::default(), &mut |event| {
        // The value of a failure may be a message.
        let counts = event.process != event::Process::Nemesis && matches!(&*event.kind, "invoke" | "ok");
        if counts && event.key.iter().chain([&event.value]).any(is_damaged) {
            return Err(ReadProblem::expected("keys and values in UTF-8"));
        }
        Ok(())
    })
}

/// Returns the error to report for a lease history, which Jepsen's format cannot represent.
pub fn no_leases() -> ReadError {
    ReadError::new(
        1,
        "",
        ReadProblem::expected(
            "JSON lines, because Jepsen events lack the tokens needed to distinguish leases",
        ),
    )
}

/// Infers from the first events which kind of object a history operates on.
pub fn subject(text: &str) -> Subject {
    // A scan first reads all lines, to find the loggers. The beginning nearly always suffices.
    let beginning = text.split_inclusive('\n').take(FIRST_LINES).map(str::len).sum();
    first_subject(&text[..beginning]).or_else(|| first_subject(text)).unwrap_or(Subject::Map)
}

/// How many lines are looked at first, to find out what a history is about.
const FIRST_LINES: usize = 10_000;

/// What the first event that shows it is about.
fn first_subject(text: &str) -> Option<Subject> {
    let mut subject = None;
    let mut look = |event: event::JepsenEvent<'_>| {
        let found = match &*event.function {
            // Actions of the nemesis may have the same names as operations.
            _ if event.process == event::Process::Nemesis || event.kind == "info" => None,
            "acquire" | "release" => Some(Subject::Locks),
            "add" | "remove" | "contains" => Some(Subject::Set),
            "enqueue" | "dequeue" | "drain" => Some(Subject::Queues),
            // A `:read` alone does not show that the object is a set, but a set as its value does.
            "read" => {
                matches!(event.key_and_value().1, super::edn::Value::Group(_) | super::edn::Value::Set(_))
                    .then_some(Subject::Set)
            }
            _ => Some(Subject::Map),
        };
        subject = found;
        match found {
            // An error ends the scan, because the subject is now known.
            Some(_) => Err(ReadProblem::expected("nothing more")),
            None => Ok(()),
        }
    };
    _ = scan::scan(text, &mut Contents::default(), &mut look);
    subject
}

/// Returns `true` if `text` contains at least one event, even a malformed one.
pub fn is_history(text: &str) -> bool {
    scan::is_history(text)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        formats::CUT_OFF,
        history::{Ending, EventNumber},
    };

    /// The operations of a history, one on each line.
    fn shown(text: &str) -> Vec<String> {
        let recorded = read(text).unwrap_or_else(|error| panic!("{error}"));
        let operations = recorded.history.operations().iter().map(|operation| {
            let ending = match &operation.ending {
                Ending::Open => String::from("open"),
                Ending::Completed { event: EventNumber(event), at_ns: _, output } => {
                    format!("{event} {output}")
                }
                Ending::Failed { event: EventNumber(event) } => format!("{event} failed"),
                Ending::Abandoned { event: EventNumber(event) } => format!("{event} abandoned"),
            };
            format!("{} {} {}: {ending}", operation.client.0, operation.invoked.0, operation.input)
        });
        operations.collect()
    }

    #[test]
    fn events_on_one_line_are_read_like_those_on_many() {
        let events = [
            "{:process 0, :type :invoke, :f :write, :value 1}",
            "{:other {:map 1}}",
            "{1 2} {:process 0, :type :ok, :f :write, :value 1}",
            "text {:process 1,\n :type :invoke, :f :read, :value nil}",
            "{:type :ok :process 1 :f :read :value 1}",
        ];
        let log = |events: &[&str], separator| format!("user=> (pr history)\n{}\n", events.join(separator));
        assert_eq!(shown(&log(&events, " ")).len(), 2);
        assert_eq!(shown(&log(&events, " ")), shown(&log(&events, "\n")));
        let hidden = "{:pro\u{200b}cess 0, :type :ok, :f :write, :value 1}";
        assert!(read(&log(&[events[0], hidden], " ")).is_err());
    }

    #[test]
    fn transactions_are_refused_with_the_kind_of_tool_that_judges_them() {
        for value in ["[[:append 5 1]]", "[[:r 5 nil] [:append 5 1]]"] {
            let refusal =
                read(&format!("{{:process 0, :type :invoke, :f :txn, :value {value}}}")).unwrap_err();
            assert!(refusal.to_string().contains("Elle"), "{value}: {refusal}");
        }
    }

    /// The same events as a log, as `history.txt`, and in two forms as `history.edn`.
    #[test]
    fn all_output_formats_of_jepsen_give_the_same_history() {
        let events = [
            ("0", "invoke", "read", "nil", ""),
            ("1", "invoke", "write", "4", ""),
            (":nemesis", "info", "start", "nil", ""),
            ("0", "ok", "read", "nil", ""),
            ("0", "invoke", "cas", "[4 2]", ""),
            ("0", "ok", "cas", "[4 2]", ""),
            ("0", "invoke", "cas", "[4 2]", ""),
            ("0", "fail", "cas", "[4 2]", ""),
            ("0", "invoke", "cas", "[nil 2]", ""),
            ("0", "fail", "cas", "[nil 2]", ":refused"),
            ("0", "invoke", "read", "nil", ""),
            ("1", "info", "write", "4", ":timed-out"),
            ("0", "fail", "read", "nil", ":timed-out"),
            ("0", "invoke", "read", "nil", ""),
            ("0", "ok", "read", "2", ""),
        ];
        let expected = [
            "0 1 get register: 3 ∅",
            "1 2 put register=4: 11 abandoned",
            "0 4 cas register 4→2: 5 swapped",
            "0 6 cas register 4→2: 7 failed",
            "0 8 cas register ∅→2: 9 failed",
            "0 10 get register: 12 failed",
            "0 13 get register: 14 2",
        ];
        let written = |line: &dyn Fn(&str) -> String, map: bool| {
            let lines = events.iter().map(|(process, kind, function, value, error)| {
                line(&match map {
                    false => format!("{process}\t:{kind}\t:{function}\t{value}\t{error}"),
                    true => {
                        let error = if error.is_empty() { String::new() } else { format!(", :error {error}") };
                        format!(":time 17, :type :{kind}, :process {process}, :f :{function}, :value {value}{error}")
                    }
                })
            });
            lines.collect::<String>()
        };
        let texts = [
            written(&|event| format!("{event}\n"), false),
            written(
                &|event| format!("INFO  jepsen.util - {event}\nINFO  jepsen.core - Worker 1 starting\n"),
                false,
            ),
            written(
                &|event| format!("INFO [2024-01-06 15:07:52,664] jepsen worker 0 - jepsen.util {event}\n"),
                false,
            ),
            written(
                &|event| {
                    format!("2024-01-06 15:07:52,664{{GMT}}\tINFO\t[jepsen worker 0] jepsen.util: {event}\n")
                },
                false,
            ),
            written(&|event| format!("{{{event}}}\n"), true),
            written(&|event| format!("#jepsen.history.Op{{:index 3, {event}}}\n"), true),
            format!("[{}]\n", written(&|event| format!("{{{event}}}\n "), true)),
            format!(
                "; kept\n({})",
                written(&|event| format!("{{:clock-offsets {{\"n1\" -0.5}},\n {event}}}"), true)
            ),
        ];
        for text in texts {
            assert_eq!(shown(&text), expected, "{text}");
        }
    }

    #[test]
    fn keys_are_read_from_a_field_or_from_the_value() {
        let text = "{:process 0, :type :invoke, :f :read, :value [7 nil]}
            {:process 0, :type :ok, :f :read, :value [7 \"1\"]}
            {:process 0, :type :invoke, :f :cas, :value [\"x\" [1 2]]}
            {:process 0, :type :info, :f :cas, :value :timed-out}
            {:process 1, :type :invoke, :f :write, :key :y, :value 3}
            {:process 1, :type :ok, :f :write, :key :y, :value 3}";
        let expected = ["0 1 get 7: 2 \"1\"", "0 3 cas x 1→2: 4 abandoned", "1 5 put :y=3: 6 written"];
        assert_eq!(shown(text), expected);
    }

    #[test]
    fn a_missing_text_is_the_empty_one_unless_the_store_tells_them_apart() {
        let initial = |value: &str| {
            let text = format!(
                "{{:process 0 :type :invoke :f :append :key \"5\" :value \"a\"}}
                 {{:process 0 :type :ok :f :append :key \"5\" :value \"a\"}}
                 {{:process 0, :type :invoke, :f :get, :key \"6\", :value nil}}
                 {{:process 0, :type :ok, :f :get, :key \"6\", :value {value}}}"
            );
            let expected = [
                "0 1 append 5+=a: 2 appended".to_owned(),
                format!("0 3 get 6: 4 {}", value.trim_matches('"').replace("nil", "∅")),
            ];
            assert_eq!(shown(&text), expected);
            read(&text).expect("a history").initial
        };
        assert_eq!([initial("\"\""), initial("\"b\""), initial("nil")], [Some(""), Some(""), None]);
        assert_eq!(read("0 :invoke :read nil").expect("a history").initial, None);
    }

    /// What was left out of a text, each with its count and the line of the first.
    fn left_out(text: &str) -> Vec<(&'static str, u64, u64)> {
        let contents = read_as(text, Reading::default()).unwrap_or_else(|error| panic!("{error}")).contents;
        contents
            .left_out
            .iter()
            .map(|left_out| (left_out.what, left_out.count, left_out.first_line))
            .collect()
    }

    #[test]
    fn every_event_of_a_text_is_read_wherever_it_stands() {
        let expected = ["0 1 put register=3: 2 written", "1 3 get register: 4 7"];
        let texts = [
            "0 :invoke :write 3  0 :ok :write 3  1 :invoke :read nil  1 :ok :read 7",
            "0 :invoke :write 3 0 :ok :write 3 :slow 1 :invoke :read 1 :ok :read 7\n",
            "0 :invoke :write 3\n0 :ok :write 3\n{:process 1, :type :invoke, :f :read}\n\
             #jepsen.history.Op{:process 1,\n :type :ok, :f :read, :value 7}\n",
            "My history, of Friday\n\n[{:process 0, :type :invoke, :f :write, :value 3N}\n\
             {:process 0, :type :ok, :f :write, :value 3}, {:process 1 :type :invoke :f :read :value 7}\n\
             {:process 1 :type :ok :f :read :value 7.0}]",
            r#"{"process":0,"type":"invoke","f":"write","value":3}
               {"process":0,"type":"ok","f":"write","value":3}
               {"process":1,"type":"invoke","f":"read","value":null}
               {"process":1,"type":"ok","f":"read","value":7}"#,
            r#"[{"process":"0","type":":invoke","f":":write","value":3},
                {"process":0,"type":"ok","f":"write","value":3}, {"process":1,"type":"invoke","f":"read"},
                {"process":1,"type":"ok","f":"read","value":7}]"#,
        ];
        for text in texts {
            assert_eq!(shown(text), expected, "{text}");
        }
    }

    #[test]
    fn json_below_events_in_words_is_read_or_refused() {
        let words = "4 :invoke :write 8\n4 :ok :write 8\n";
        let json = "{\"process\":5,\"type\":\"invoke\",\"f\":\"read\"}\n\
                    INFO util - {\n \"process\" : 5, \"type\":\"ok\",\n\"f\":\"read\",\"value\":null}\n";
        for heading in ["", "of {today}\n", "the \"second\" try\n{\"n1\" :ok}\n"] {
            let text = [heading, words, json].concat();
            assert_eq!(shown(&text), ["4 1 put register=8: 2 written", "5 3 get register: 4 ∅"], "{text}");
            let error = read(&text.replace("\"ok\",", "\"ok\"")).expect_err("a comma is missing");
            assert_eq!(error.line, heading.lines().count() as u64 + 4, "{error}");
        }
    }

    #[test]
    fn a_missing_bracket_or_quote_is_no_end_of_the_file() {
        let event = |process: u64, end: &str| {
            format!("{{:process {process}, :type :invoke, :f :write, :value \"a{end}\n")
        };
        let whole = event(1, "\"}");
        for (begin, broken) in [("", "\""), ("[", "\""), ("words\n", "\""), ("", "}"), ("words\n", "}")] {
            let text = [begin, &whole, &event(2, broken), &event(3, "\"}"), "{:process 4, :ty"].concat();
            let error = read(&text).expect_err(&text);
            assert_eq!(error.line, begin.lines().count() as u64 + 2 - u64::from(begin == "["), "{error}");
            // The last event is incomplete.
            let text = [begin, &whole, event(2, broken).trim_end()].concat();
            assert_eq!(left_out(&text).last().map(|(what, ..)| *what), Some(CUT_OFF), "{text}");
        }
        let text = "words\n{:process 2, :type :invoke, :f :read\n3 :invoke :read nil\n3 :ok :read 1";
        assert_eq!(read(text).expect_err("a bracket is missing").line, 2);
    }

    #[test]
    fn skipped_input_is_counted() {
        let text = "INFO jepsen.core - hello\n; 1 :invoke :read nil\n0 :invoke :write 3\nanother line\n0 :ok :write 3\n\
                    INFO jepsen.core - {:valid? false,\n :op {:process 0, :type :ok, :f :read, :value 4}}\n1 :invoke :wri";
        let expected = [
            ("a line without an event", 2, 1),
            ("a comment", 1, 2),
            ("a map that is not an event", 1, 6),
            (CUT_OFF, 1, 8),
        ];
        assert_eq!(left_out(text), expected);
        assert_eq!(shown(text), ["0 1 put register=3: 2 written"]);
        for text in [
            "[{:process 0, :type :invoke, :f :read}\n{:process 0, :type :ok, :f",
            "{:process 0, :type :invoke, :f :read}\n{:process 0, :type :ok, :f :read, :value \"a",
            "{\"process\":0,\"type\":\"invoke\",\"f\":\"read\"}\n{\"process\":0,\"ty",
        ] {
            assert_eq!(left_out(text), [(CUT_OFF, 1, 2)], "{text}");
            assert_eq!(shown(text), ["0 1 get register: open"]);
        }
    }

    #[test]
    fn clients_may_have_names() {
        let text = "anna :invoke :write 1\n1 :invoke :read nil\n0 :invoke :read nil\nanna :ok :write 1\n\
                    :clock :info :skew 5\n";
        let recording = read_as(text, Reading::default()).unwrap();
        assert_eq!(
            shown(text),
            ["1 1 put register=1: 4 written", "2 2 get register: open", "0 3 get register: open"]
        );
        let names: Vec<_> = recording.names.iter().map(|(client, name)| (client.0, name.as_str())).collect();
        assert_eq!((&*names, recording.history.notes().len()), (&[(1, "anna"), (2, "process 1")][..], 1));
    }

    #[test]
    fn many_clients_with_names_get_the_numbers_that_are_free() {
        let text: String = (0..500).map(|name| format!("n{name} :invoke :read nil\n")).collect();
        let names = read_as(&format!("3 :invoke :read nil\n{text}"), Reading::default()).unwrap().names;
        let last = names.last_key_value().map(|(client, name)| (client.0, name.as_str()));
        assert_eq!((names.len(), last), (500, Some((501, "n499"))));
    }

    #[test]
    fn options_decide_how_ambiguous_results_are_read() {
        let text = "0 :invoke :cas [1 2]\n0 :fail :cas [1 2]\n0 :invoke :read nil\n0 :ok :read nil\n";
        let taken = |reading| {
            let recording = read_as(text, reading).unwrap();
            assert_eq!((recording.unexplained_cas, recording.nil_reads), (1, 1));
            recording.history.counts()
        };
        let strict = taken(Reading { failed_cas_compared: true, ..Reading::default() });
        assert_eq!((strict.completed, strict.failed), (2, 0));
        let unknown = taken(Reading { nil_is_unknown: true, ..Reading::default() });
        assert_eq!((unknown.abandoned, unknown.failed), (1, 1));
    }

    #[test]
    fn locks_sets_and_queues_are_recognised_and_read() {
        let event = |kind: &str, function: &str, value: &str| {
            format!("{{:process 0 :type :{kind} :f :{function} :value {value}}}\n")
        };
        let operation = |function: &str, asked: &str, told: &str| {
            event("invoke", function, asked) + &event("ok", function, told)
        };
        let locks = operation("acquire", "nil", "nil");
        let set =
            operation("read", "nil", "#{}") + &operation("add", "1", "1") + &operation("read", "nil", "[1]");
        let queue = operation("enqueue", "1", "1") + &operation("dequeue", "nil", "1");
        let register = operation("read", "nil", "nil") + &operation("write", "1", "1");
        assert_eq!(
            [&locks, &set, &queue, &register].map(|text| subject(text)),
            [Subject::Locks, Subject::Set, Subject::Queues, Subject::Map]
        );
        assert_eq!(read_locks(&locks).unwrap().history.counts().completed, 1);
        assert_eq!(read_set(&set).unwrap().history.counts().completed, 3);
        assert_eq!(read_queues(&queue).unwrap().history.counts().completed, 2);
        let error = read(&operation("txn", "[[:r 1 nil]]", "[[:r 1 2]]")).unwrap_err().to_string();
        assert!(error.contains("such as Elle"), "{error}");
    }

    #[test]
    fn nemesis_events_do_not_determine_the_workload() {
        for process in [":nemesis", ":members"] {
            let text = format!("{process} :info :remove \"n2\"\n3 :invoke :write 6\n3 :ok :write 6\n");
            assert_eq!((subject(&text), shown(&text).len()), (Subject::Map, 1), "{text}");
        }
    }

    #[test]
    fn an_answer_repeats_what_was_asked() {
        let repeated = "line 2: expected the values that the operation was invoked with";
        let error = read_queues("1 :invoke :enqueue 5\n1 :ok :enqueue 6\n").unwrap_err().to_string();
        assert!(error.starts_with(repeated), "{error}");
        let error = |asked: &str, told: &str| {
            let text = format!("1 :invoke {asked}\n1 :ok {told}\n");
            read_set(&text).map_or_else(|error| error.to_string(), |_| String::new())
        };
        assert!(error(":add 5", ":add 6").starts_with(repeated));
        assert_eq!(error(":add 5", ":add nil"), "");
    }

    #[test]
    fn the_missing_text_stays_empty_where_nil_is_unknown() {
        let text = "1 :invoke :get nil\n1 :ok :get \"\"\n1 :invoke :get nil\n1 :ok :get nil\n";
        let initial = |nil_is_unknown| {
            let reading = Reading { nil_is_unknown, ..Reading::default() };
            read_as(text, reading).expect("a history").initial
        };
        assert_eq!([initial(false), initial(true)], [None, Some("")]);
    }

    #[test]
    fn errors_name_the_line_the_text_and_what_was_expected() {
        let command = "`:read nil`, `:write V`, `:cas [V V]`, `:get nil`, `:put \"V\"` or `:append \"V\"`";
        let number = "a value that is a number, a string or a keyword";
        let open = "this event to end an open operation of the same process";
        let fields = "process, type, function and value";
        let cases = [
            ("INFO jepsen.util - 1 :invoke", fields),
            ("1 :invoke :write", fields),
            ("INFO jepsen.util 0:invoke :read nil", fields),
            ("INFO jepsen.util - :invoke :read nil", "a process number or name"),
            ("1 :invoke :transfer 4", command),
            ("1 :invoke :cas 1 2", command),
            ("1 :invoke :write x", number),
            ("1 :invoke :put 1", "a string value"),
            ("1 :invoke :write \"a", "the closing quote of a string"),
            ("1 :ok :read nil", open),
            ("7 :ok :write 1", open),
            ("7 :ok :read [1 2]", open),
            ("7 :ok :read {:timed :out}", number),
            ("7 :ok :read", fields),
            ("7 :done :read 1", "`:invoke`, `:ok`, `:fail` or `:info`"),
            ("8 :ok :write 2", "the values that the operation was invoked with"),
        ];
        for (line, expected) in cases {
            let open = "INFO jepsen.util - 7 :invoke :read nil\n\n8 :invoke :write 1\n9 :invoke :cas [1 2]\n";
            let error = read(&[open, line, "\n"].concat()).expect_err(line);
            assert_eq!(error, ReadError::new(5, line, ReadProblem::expected(expected)));
        }
    }

    #[test]
    fn an_event_that_cannot_be_read_is_named_by_the_line_in_which_it_begins() {
        let cases = [
            ("{:process 0,\n :type :invoke}", "a `:f` whose value is a keyword"),
            ("{:type :ok}", "a `:process`"),
            ("{:process [0], :type :ok, :f :read}", "a process number or name"),
            ("{:process 0, :type :invoke, :f :read", "a closing `}`"),
            ("nonsense", "a map, `{:key value, ...}`"),
            ("}", "a map or the closing `]`"),
            ("", "a map or the closing `]`"),
        ];
        for (event, expected) in cases {
            let end = if event.is_empty() { "" } else { "\n" };
            let text = format!("[{{:process 1,\n  :type :invoke, :f :read}}\n{event}{end}");
            let error = read(&text).expect_err(event);
            assert_eq!((error.line, error.problem), (3, ReadProblem::expected(expected)), "{event}");
        }
    }

    #[test]
    fn nemesis_events_become_notes() {
        let text = r#"
            :nemesis :info :start-partition nil
            :nemesis :info :start-partition [:isolated {"n1" #{"n2"}}]
            1 :invoke :read nil
            :nemesis :info :kill ["n1" "n2"]
            :nemesis :info :stop-partition nil
            :nemesis :info :stop nil"#;
        let recorded = read(text).unwrap();
        let notes: Vec<_> = recorded
            .history
            .notes()
            .iter()
            .map(|note| (&*note.text, note.ends.as_deref(), note.after.0))
            .collect();
        let expected = [
            ("start-partition", None, 0),
            ("start-partition isolated n1 from n2", None, 0),
            ("kill n1 n2", None, 1),
            ("stop-partition", Some("start-partition isolated n1 from n2"), 1),
            ("stop", None, 1),
        ];
        assert_eq!(notes, expected);
    }

    #[test]
    fn a_file_without_operations_is_refused() {
        let nemesis = "{:process :nemesis, :type :info, :f :start}";
        for text in
            ["", "\n \n", "[]", "Dec 17 05:54:18 - hello", "INFO jepsen.core - {:valid? true}", nemesis]
        {
            let error = read(text).expect_err(text);
            assert_eq!(error.to_string(), "line 1: expected at least one operation", "{text}");
        }
    }

    #[test]
    fn a_process_that_invokes_twice_is_refused() {
        let error = read("1 :invoke :read nil\n1 :invoke :read nil\n").expect_err("it is busy");
        assert!(matches!(error, ReadError { line: 2, problem: ReadProblem::Record(_), .. }), "{error:?}");
    }
}
