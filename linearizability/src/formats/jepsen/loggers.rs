//! Tells which lines of a log can have events.
//!
//! Jepsen's checkers, exceptions and the tested programs quote operations, and some print words that
//! look like an event. So only the loggers that write events are read. A line without a logger
//! continues the one above.

use std::collections::BTreeSet;

use super::super::words::{KINDS, event_in};

/// The loggers with which Jepsen writes events; newer versions use the second.
const OF_JEPSEN: [&str; 2] = ["jepsen.util", "jepsen.print"];

/// The most words of a line up to its logger: those of the time, the level and the thread.
const MAX_WORDS: usize = 16;

/// The loggers of a text that is read line by line.
pub(super) struct Loggers<'a> {
    /// Those that write events. If there are none, the text is no log, and all lines are read.
    writers: BTreeSet<&'a str>,
    /// Whether the last line with a logger was one of another logger.
    is_in_other: bool,
}

impl<'a> Loggers<'a> {
    /// Finds the loggers that write events: those of Jepsen, or else all that log an event in words.
    pub(super) fn of(text: &'a str) -> Self {
        let mut writers = BTreeSet::new();
        for line in text.lines() {
            match logged(line) {
                Some((logger, message)) if is_event(message) => {
                    if OF_JEPSEN.contains(&logger) {
                        writers = OF_JEPSEN.into();
                        break;
                    }
                    writers.insert(logger);
                }
                None if writers.is_empty() && begins_with_event(line) && is_event(line) => break,
                Some(_) | None => (),
            }
        }
        Self { writers, is_in_other: false }
    }

    /// Whether the next line can have an event.
    pub(super) fn admit(&mut self, line: &str) -> bool {
        if self.writers.is_empty() {
            return true;
        }
        let Some((logger, message)) = logged(line) else {
            return !self.is_in_other && (begins_with_event(line) || begins_with_map(line));
        };
        // A map further on is only quoted. A misspelt event is admitted, so that it is refused.
        let before_map = line.split_once("{:").map_or(line, |(before, _)| before);
        self.is_in_other =
            !self.writers.contains(logger) || event_in(before_map).is_none() && !begins_with_map(message);
        !self.is_in_other
    }
}

/// The logger of a line, and its message. The logger is the first name with a dot, in any layout:
///
/// ```text
/// INFO  jepsen.util - MESSAGE
/// INFO [2024-01-06 15:07:52,666] jepsen worker 3 - jepsen.util MESSAGE
/// 2024-01-06 15:07:52,666{GMT} INFO [jepsen worker 3] jepsen.util: MESSAGE
/// ```
fn logged(line: &str) -> Option<(&str, &str)> {
    let is_name = |name: &str| {
        name.starts_with(char::is_alphabetic)
            && name.chars().all(|letter| letter.is_alphanumeric() || "-_$".contains(letter))
    };
    let words = line.split_whitespace().take(MAX_WORDS);
    // What comes after a keyword, a map or a quote is data.
    for word in words.take_while(|word| !word.starts_with([':', '{', '"'])) {
        let logger = word.strip_suffix(':').unwrap_or(word);
        if logger.contains('.') && logger.split('.').all(is_name) {
            let end = word.as_ptr().addr() - line.as_ptr().addr() + word.len();
            return Some((logger, line[end..].trim_start_matches([' ', '\t', '-'])));
        }
    }
    None
}

/// Whether a message is an event of a known type, in words. Some tests put a time before it.
fn is_event(message: &str) -> bool {
    event_in(message).is_some_and(|event| {
        let before = &message[..message.len() - event.len()];
        let kind = event.split_whitespace().nth(1).unwrap_or_default();
        !before.contains(char::is_alphabetic) && KINDS.contains(&kind)
    })
}

fn begins_with_event(line: &str) -> bool {
    event_in(line) == Some(line.trim_start())
}

fn begins_with_map(line: &str) -> bool {
    let line = line.trim_start_matches([' ', '\t', '[', '(', ',']);
    line.starts_with('{') || line.starts_with("#jepsen")
}

#[cfg(test)]
mod tests {
    use crate::formats::jepsen::{decode, read};

    /// How loggers begin their lines.
    const LAYOUTS: [&str; 5] = [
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
        ("maelstrom.process", "saw jepsen.util - 4 :invoke :read nil"),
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

    #[test]
    fn what_the_nemesis_says_need_not_be_readable() {
        let text = "INFO jepsen.util - :nemesis :info :kill {\"n1\" #<Process 12>\n\
                    INFO jepsen.util - 4 :invoke :read nil\n";
        assert_eq!(read(text).unwrap().history.notes()[0].text, "kill {\"n1\" #<Process 12>");
    }

    #[test]
    fn bytes_of_another_code_page_matter_only_in_keys_and_values() {
        let log = |value: &[u8]| {
            let write = b"INFO my.db - d\xe9j\xe0 vu\r\nINFO jepsen.util - 4 :invoke :write ";
            decode(&[write, value, b"\r\nINFO jepsen.util - 4 :info :write nil refus\xe9\r\n\xa9"].concat())
        };
        assert_eq!(read(&log(b"6").unwrap()).unwrap().history.counts().abandoned, 1);
        let error = log(b"\"\xe9\"").unwrap_err().to_string();
        assert!(error.starts_with("line 2: expected keys and values in UTF-8"), "{error}");
    }
}
