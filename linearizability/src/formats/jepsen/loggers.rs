//! Determines which lines of a log may contain events.
//!
//! Operations are also quoted by Jepsen's checkers, in exceptions and by the system under test, and
//! some of that output looks like an event. For this reason, only lines from the loggers that
//! record events are parsed. A line with no logger is treated as a continuation of the previous
//! line.

use super::{
    super::{
        edn::{self, Value},
        words::{KINDS, Words, event_in},
    },
    event::{JepsenEvent, Process},
    syntax::{begins_event, map_in, take_value},
};
use crate::hash::{Lookup, Members};

/// The loggers with which Jepsen writes events; newer versions use the second.
const OF_JEPSEN: [&str; 2] = ["jepsen.util", "jepsen.print"];

/// The most words of a line up to its logger: those of the time, the level and the thread, and of a
/// line before it that lacks its end.
const MAX_WORDS: usize = 64;

/// How a message has an event. The first form is the least likely to be a quotation.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Form {
    Words,
    Map,
    MapAfterText,
}

/// A logger, and a form in which it logs events.
type Writer<'a> = (&'a str, Form);

/// The process of an event, and whether it invokes an operation.
type Role = (Process, bool);

/// The loggers of a text that is read line by line.
#[derive(Default)]
pub(super) struct Loggers<'a> {
    /// Those that write events. If there are none, the text is no log, and all lines are read.
    writers: Members<Writer<'a>>,
    /// Whether events are logged in words. Then a map without a logger continues a message.
    has_words: bool,
    /// Whether the lines without a logger now continue something that is no event.
    is_in_other: bool,
}

impl<'a> Loggers<'a> {
    /// Finds the loggers that write events. The main ones log events of clients in the best form,
    /// and are those of Jepsen if possible. Others count if they do not repeat the main ones.
    pub(super) fn of(text: &'a str) -> Self {
        let mut sources = Lookup::<Writer<'a>, Members<Role>>::default();
        let mut begins_with_bare_map = false;
        for line in text.lines() {
            let (logger, message) = logged(line).unzip();
            let Some((form, role)) = event_of_client(message.unwrap_or(line)) else { continue };
            match (logger, form) {
                (Some(logger), _) => _ = sources.entry((logger, form)).or_default().insert(role),
                (None, _) if sources.keys().any(|&(_, form)| form != Form::MapAfterText) => (),
                (None, Form::Words) if begins_with_event(line) => return Self::default(),
                (None, Form::Map) => begins_with_bare_map = true,
                (None, Form::Words | Form::MapAfterText) => (),
            }
        }
        let rank = |&(logger, form): &Writer<'_>| (form, !OF_JEPSEN.contains(&logger));
        let best = match sources.keys().map(rank).min() {
            Some(best @ (Form::Words, _)) => best,
            Some(best @ (Form::Map, _)) if !begins_with_bare_map => best,
            Some(_) | None => return Self::default(),
        };
        let main = sources.iter().filter(|(source, _)| rank(source) == best);
        let main_roles: Members<_> = main.flat_map(|(_, roles)| roles).cloned().collect();
        let mut writers = Members::from_iter(OF_JEPSEN.map(|logger| (logger, Form::Words)));
        for (source, roles) in &sources {
            let repeats = roles.iter().any(|role| main_roles.contains(role));
            // An exception may quote an event that was never logged, but hardly a whole operation.
            let has_operation =
                roles.iter().any(|(process, invokes)| *invokes && roles.contains(&(process.clone(), false)));
            let is_quoted = source.1 == Form::MapAfterText && !has_operation;
            if rank(source) == best || !repeats && !is_quoted {
                writers.insert(*source);
            }
        }
        Self { writers, has_words: best.0 == Form::Words, is_in_other: false }
    }

    /// Whether the next line can have an event.
    pub(super) fn admit(&mut self, line: &str) -> bool {
        if self.writers.is_empty() {
            return true;
        }
        let Some((logger, message)) = logged(line) else {
            if self.has_words {
                return !self.is_in_other && begins_with_event(line);
            }
            self.is_in_other |= !begins_with_event(line) && !begins_with_map(line);
            return !self.is_in_other;
        };
        let writes = |form| self.writers.contains(&(logger, form));
        let before_map = line.split_once("{:").map_or(line, |(before, _)| before);
        // A misspelt event is admitted, so that it is refused.
        let is_admitted = if begins_with_map(message) {
            writes(Form::Map) || writes(Form::Words)
        } else if event_in(before_map).is_some() {
            // The nemesis may have a logger of its own.
            writes(Form::Words) || writes(Form::Map) || is_of_nemesis(message)
        } else {
            writes(Form::MapAfterText)
        };
        self.is_in_other = !is_admitted;
        is_admitted
    }
}

/// Whether a line has a well-formed event that is more than a map within a sentence.
pub(super) fn has_event(line: &str) -> bool {
    let message = logged(line).map_or(line, |(_, message)| message);
    event_in(line).is_some_and(begins_event) || matches!(event_of_client(message), Some((Form::Map, _)))
}

/// The logger of a line, and its message. The logger is a name with a dot, in any layout:
///
/// ```text
/// INFO  jepsen.util - MESSAGE
/// INFO [2024-01-06 15:07:52,666] jepsen worker 3 - jepsen.util MESSAGE
/// 2024-01-06 15:07:52,666{GMT} INFO [jepsen worker 3] jepsen.util: MESSAGE
/// ```
///
/// Hosts have such names too. So it is one of Jepsen's, or else that before an event, or the first.
fn logged(line: &str) -> Option<(&str, &str)> {
    let is_name = |name: &str| {
        name.starts_with(char::is_alphabetic)
            && name.chars().all(|letter| letter.is_alphanumeric() || "-_$".contains(letter))
    };
    if begins_with_event(line) {
        return None;
    }
    let words = Words::of(line).take(MAX_WORDS);
    // What comes after a keyword, a map or a quote is data.
    let words = words.take_while(|word| !word.starts_with([':', '{', '"']));
    let mut names = words.filter(|word| word.as_bytes().contains(&b'.')).filter_map(|word| {
        let name = undecorated(word);
        let end = word.as_ptr().addr() - line.as_ptr().addr() + word.len();
        let message = line[end..].trim_start_matches([' ', '\t', '-']);
        (name.contains('.') && name.split('.').all(is_name)).then_some((name, message))
    });
    let of_jepsen = names.clone().find(|(name, _)| OF_JEPSEN.contains(name));
    of_jepsen
        .or_else(|| names.clone().find(|(_, message)| leading_event(message).is_some()))
        .or_else(|| names.next())
}

/// A word without brackets, colons and codes of colours around it.
fn undecorated(word: &str) -> &str {
    let mut parts = word.split('\u{1b}');
    let first = parts.next();
    let after_codes = parts.filter_map(|part| Some(part.split_once('m')?.1));
    let mut plain = first.into_iter().chain(after_codes).map(|part| part.trim_matches(['[', ']', ':']));
    plain.find(|part| !part.is_empty()).unwrap_or_default()
}

/// The event in a message, if only a client can have it. An `:info` may be that of any process.
fn event_of_client(message: &str) -> Option<(Form, Role)> {
    let (form, process, kind) = if is_event(message) {
        let mut words = event_in(message)?;
        let process = Process::of(&edn::take(&mut words).ok()??).ok()?;
        (Form::Words, process, words.split_whitespace().next()?.trim_start_matches(':').to_owned())
    } else {
        let mut map = &message[map_in(message, message.len())?..];
        let Value::Map(entries) = take_value(&mut map).ok()?? else { return None };
        let JepsenEvent { process, kind, .. } = JepsenEvent::of_map(entries).ok()?;
        (if begins_with_map(message) { Form::Map } else { Form::MapAfterText }, process, kind)
    };
    let is_of_client = process != Process::Nemesis && matches!(&*kind, "invoke" | "ok" | "fail");
    is_of_client.then_some((form, (process, kind == "invoke")))
}

fn is_of_nemesis(message: &str) -> bool {
    is_event(message) && event_in(message).is_some_and(|event| event.starts_with(":nemesis"))
}

/// The event in words that a message is, even a misspelt one. Some tests put a time before it.
fn leading_event(message: &str) -> Option<&str> {
    event_in(message).filter(|event| !message[..message.len() - event.len()].contains(char::is_alphabetic))
}

/// Whether a message is an event of a known type, in words.
fn is_event(message: &str) -> bool {
    let kind = leading_event(message).and_then(|event| event.split_whitespace().nth(1));
    kind.is_some_and(|kind| KINDS.contains(&kind))
}

fn begins_with_event(line: &str) -> bool {
    // Three words decide, and lines may be long.
    let line = line.trim_start();
    let end = Words::of(line)
        .nth(2)
        .map_or(line.len(), |third| third.as_ptr().addr() - line.as_ptr().addr() + third.len());
    event_in(&line[..end]) == Some(&line[..end])
}

fn begins_with_map(line: &str) -> bool {
    let line = line.trim_start_matches([' ', '\t', '[', '(', ',']);
    line.starts_with('{') || line.starts_with("#jepsen")
}

#[cfg(test)]
mod tests {
    use crate::formats::{
        NOT_FROM_WRITER,
        jepsen::{Reading, check_replacements, read, read_as},
    };

    /// How loggers begin their lines.
    const LAYOUTS: [&str; 8] = [
        "08:00:00 INFO [LOGGER] - ",
        "INFO \u{1b}[1;35mLOGGER\u{1b}[0m: ",
        "May 2 08:00:00 build.test INFO LOGGER - ",
        "INFO  LOGGER - ",
        "INFO [2019-05-02 08:00:00,120] jepsen worker 4 - LOGGER ",
        "2023-05-02 08:00:00,120{GMT}\tINFO\t[jepsen worker 4] LOGGER: ",
        "control | \u{1b}[32mINFO\u{1b}[m [2023-05-02 08:00:00,120] jepsen worker 4 - LOGGER ",
        "08:00:00.120 [main] INFO LOGGER: [ 5120 ] ",
    ];

    /// Loggers, and what they say that is no event.
    const OTHERS: [(&str, &str); 8] = [
        ("knossos.linear", ":space 12 :cost 3.0E2 :op {:process 4, :type :ok, :f :read, :value 9}"),
        ("knossos.search", "[:WGL :at 4021 :stack-depth 77 :cache-size 5]"),
        ("jepsen.core", "Process 4 crashed\njava.io.IOException: in {:process 4, :type :invoke, :f :read"),
        ("jepsen.core", "The prefix was:\n4\t:invoke\t:read\tnil\n\n4\t:ok\t:read\t9"),
        ("jepsen.checker", "Cannot draw\n#knossos.op.Op{:process nil, :type nil}\n\tat a.b(c.clj:1)"),
        ("jepsen.core", "{:valid? false,\n :op\n {:process 4, :type :ok, :f :read, :value \"9}"),
        ("maelstrom.process", "saw \"INFO jepsen.util - 4 :invoke :read nil\""),
        ("jepsen.util", "Retrying {:process 4, :type :invoke, :f :read}\n{:process 4, :type :ok, :f :read}"),
    ];

    #[test]
    fn events_come_only_from_the_loggers_that_write_events() {
        let expected = read("4 :invoke :write 6\n4 :ok :write 6\n").unwrap().history.counts();
        for layout in LAYOUTS {
            let line =
                |logger: &str, message: &str| format!("{}{message}\n", layout.replace("LOGGER", logger));
            for writer in ["jepsen.util", "jepsen.print", "my.test"] {
                let invoke = line(writer, "4\t:invoke\t:write\t6");
                for (logger, message) in OTHERS {
                    let other = line(logger, message);
                    let text = [&*invoke, &other, &line(writer, "4\t:ok\t:write\t6"), &other].concat();
                    let history = read(&text).unwrap_or_else(|error| panic!("{error}:\n{text}")).history;
                    assert_eq!(history.counts(), expected, "{text}");
                    let broken = [&*invoke, &other, &line(writer, "4\t:okay\t:write\t6")].concat();
                    assert_eq!(read(&broken).expect_err(&broken).line, broken.lines().count() as u64);
                }
            }
        }
    }

    /// The number of events that are read, and of those that are reported as left out.
    fn events(lines: &[&str]) -> (usize, u64) {
        let text = lines.join("\n") + "\n";
        let recording = read_as(&text, Reading::default()).unwrap_or_else(|error| panic!("{error}:\n{text}"));
        let left_out = recording.contents.left_out.iter().find(|left_out| left_out.what == NOT_FROM_WRITER);
        (recording.history.events().len(), left_out.map_or(0, |left_out| left_out.count))
    }

    const WRITE: &str = "INFO jepsen.util - 4 :invoke :write 6\nINFO jepsen.util - 4 :ok :write 6";
    const READ_IN_WORDS: [&str; 2] = ["5 :invoke :read nil", "5 :ok :read 7"];
    const READ_IN_MAPS: [&str; 2] =
        ["{:process 5, :type :invoke, :f :read}", "{:process 5, :type :ok, :f :read, :value 7}"];

    #[test]
    fn an_event_is_read_whatever_precedes_it() {
        for (prefix, events_of_read) in [
            ("INFO node db.test - jepsen.util ", READ_IN_WORDS),
            ("WARN my.db - no answerINFO jepsen.util - ", READ_IN_WORDS),
            ("INFO my.client - ", READ_IN_WORDS),
            ("INFO my.client - ", READ_IN_MAPS),
            ("INFO jepsen.util - event: ", READ_IN_MAPS),
        ] {
            let [invoke, ok] = events_of_read.map(|event| format!("{prefix}{event}"));
            assert_eq!(events(&[WRITE, &invoke, &ok]), (4, 0), "{invoke}");
        }
    }

    #[test]
    fn events_that_are_passed_over_are_counted() {
        assert_eq!(events(&[WRITE, "INFO my.echo - 4 :ok :write 6", "INFO my.echo - hello"]), (2, 1));
    }

    #[test]
    fn a_quoted_event_of_another_process_is_no_event() {
        for prefix in
            ["clojure.lang.ExceptionInfo: failed ", "WARN my.client: retrying ", "INFO jepsen.util - saw "]
        {
            for event in READ_IN_MAPS {
                assert_eq!(events(&[WRITE, &format!("{prefix}{event}")]).0, 2, "{prefix}{event}");
            }
        }
    }

    #[test]
    fn the_nemesis_does_not_choose_the_writers() {
        for events_of_read in [READ_IN_WORDS, READ_IN_MAPS] {
            let [invoke, ok] = events_of_read.map(|event| format!("INFO my.test - {event}"));
            assert_eq!(events(&["INFO jepsen.util - :nemesis :info :kill nil", &invoke, &ok]), (2, 0));
        }
    }

    #[test]
    fn a_log_of_maps_has_writers_too() {
        let [invoke, ok] = READ_IN_MAPS.map(|event| format!("INFO jepsen.print - {event}"));
        let exception = "Error: cannot draw\n{:process nil, :type nil}";
        assert_eq!(events(&[&invoke, &ok, exception, "WARN a.b - oh", exception]), (2, 0));
        assert_eq!(read(&format!("{invoke}\n{}\n", ok.replace(":f", ""))).unwrap_err().line, 2);
    }

    #[test]
    fn a_map_below_an_event_in_words_is_no_event() {
        assert_eq!(events(&[WRITE, READ_IN_MAPS[0]]), (2, 1));
        assert_eq!(events(&[WRITE, "Error: cannot draw", "{:process nil, :type nil}"]), (2, 0));
    }

    #[test]
    fn nemesis_events_need_not_be_parsable() {
        let text = "INFO jepsen.util - :nemesis :info :kill {\"n1\" #<Process 12>\n\
                    INFO jepsen.util - 4 :invoke :read nil\n";
        assert_eq!(read(text).unwrap().history.notes()[0].text, "kill {\"n1\" #<Process 12>");
    }

    #[test]
    fn bytes_of_another_code_page_matter_only_in_keys_and_values() {
        let log = |value: &[u8]| {
            let write = b"INFO my.db - d\xe9j\xe0 vu\r\nINFO jepsen.util - 4 :invoke :write ";
            let failure = b"\r\nINFO jepsen.util - 4 :info :write nil refus\xe9\r\n\xa9";
            let text = String::from_utf8_lossy(&[write, value, failure].concat()).into_owned();
            check_replacements(&text).map(|()| text)
        };
        assert_eq!(read(&log(b"6").unwrap()).unwrap().history.counts().abandoned, 1);
        let error = log(b"\"\xe9\"").unwrap_err().to_string();
        assert!(error.starts_with("line 2: expected keys and values in UTF-8"), "{error}");
    }
}
