//! Scans the contents of a file for events.

use std::iter;

use super::{
    super::{
        CUT_OFF, Contents, NOT_FROM_WRITER, ReadError, ReadProblem, UNCLOSED,
        edn::{self, NIL, Value},
        json::{self, is_cut_off},
        words::event_in,
    },
    event::{JepsenEvent, Process},
    loggers::{Loggers, has_event},
    syntax::{begins_event, entries_of_json, map_in, take_value},
};
use crate::printable::is_invisible;

/// A function that is called with every event of a text.
pub(super) type Record<'r, 'a> = dyn FnMut(JepsenEvent<'a>) -> Result<(), ReadProblem> + 'r;

/// Calls a function for every event of a text.
pub(super) fn scan<'a>(
    text: &'a str,
    contents: &mut Contents,
    record: &mut Record<'_, 'a>,
) -> Result<(), ReadError> {
    if json::is_json(text) {
        return json::read(text, contents, |_, _, event| {
            JepsenEvent::of_map(entries_of_json(event)).and_then(&mut *record)
        });
    }
    let scanner = Scanner { text, rest: text, line: 1, contents, record };
    if is_edn(text) { scanner.scan_maps() } else { scanner.scan_lines() }
}

/// Whether a text contains an event, even one with errors.
pub(super) fn is_history(text: &str) -> bool {
    if json::is_json(text) {
        return json::first_object(text).is_some_and(|object| object.contains_key("process"));
    }
    is_edn(text) || text.lines().any(|line| event_in(line).is_some() || has_event_map(line))
}

fn has_event_map(line: &str) -> bool {
    map_in(line, line.len()).is_some_and(|begin| is_event_map(&line[begin..], line.len() - begin))
}

/// Whether a text begins like `history.edn`.
fn is_edn(mut text: &str) -> bool {
    edn::skip_blanks(&mut text);
    text = text.strip_prefix(['[', '(']).unwrap_or(text).trim_start();
    text.starts_with("#jepsen") || text.strip_prefix('{').is_some_and(|map| map.trim_start().starts_with(':'))
}

/// Whether the event with which a text begins is the last one. If another one follows, the first is
/// not incomplete: it lacks a bracket or a quote, and so contains the rest of the text.
fn is_last_event(text: &str) -> bool {
    let events = |name: &str| text.matches(name).count();
    events(":process") + events("\"process\"") <= 1
        && !text.lines().skip(1).any(|line| event_in(line).is_some_and(begins_event))
}

/// Whether a terminal shows more events in a line than it has, because of invisible characters or colour codes.
/// Skipping such an event could hide a violation.
fn hides_event(line: &str) -> bool {
    let is_hidden =
        |character: char| is_invisible(character) || character.is_control() && !character.is_whitespace();
    let is_plain = |byte: u8| byte.is_ascii_graphic() || byte.is_ascii_whitespace();
    if line.bytes().all(is_plain) || !line.contains(is_hidden) {
        return false;
    }
    // A reader sees each of these characters as a space, or not at all.
    let plain = without_escape_codes(line);
    let seen = [" ", ""].map(|seen| plain.replace(is_hidden, seen));
    let is_comment = line.trim_start().starts_with([';', '#']);
    !is_comment && seen.iter().any(|seen| count_events(line) < count_events(seen))
}

/// The number of well-formed events in a line.
fn count_events(line: &str) -> usize {
    let events = iter::successors(event_in(line), |event| event_in(event.split_once(char::is_whitespace)?.1));
    events.filter(|event| begins_event(event)).count().max(usize::from(has_event(line)))
}

/// A line without the escape sequences of ECMA-48, which include colours.
fn without_escape_codes(line: &str) -> String {
    let mut parts = line.split('\u{1b}');
    let first = parts.next();
    let after_codes = parts.map(|part| {
        let last_letter = match part.strip_prefix('[') {
            Some(control) => control.trim_start_matches(|letter| (' '..='?').contains(&letter)),
            None => part.trim_start_matches(|letter| (' '..='/').contains(&letter)),
        };
        last_letter.get(1..).unwrap_or(last_letter)
    });
    first.into_iter().chain(after_codes).collect()
}

/// The descriptions of what is left out of a log.
const NO_EVENT: &str = "a line without an event";
const COMMENT: &str = "a comment";
const OTHER_MAP: &str = "a map that is not an event";

/// Reads a text from its beginning to its end.
struct Scanner<'a, 'c> {
    text: &'a str,
    rest: &'a str,
    /// The line in which the rest begins, from 1.
    line: u64,
    contents: &'c mut Contents,
    record: &'c mut Record<'c, 'a>,
}

impl<'a> Scanner<'a, '_> {
    /// Reads maps, one after the other or all in a vector.
    fn scan_maps(mut self) -> Result<(), ReadError> {
        let mut rest = self.rest;
        edn::skip_blanks(&mut rest);
        let end = match rest.chars().next() {
            Some('[') => "]",
            Some('(') => ")",
            _ => "",
        };
        rest = &rest[end.len()..];
        loop {
            edn::skip_blanks(&mut rest);
            // Errors name the line in which an event begins, wherever the parser notices them.
            self.pass(self.rest.len() - rest.len());
            match edn::take(&mut rest) {
                Ok(Some(Value::Map(entries))) => self.record(JepsenEvent::of_map(entries))?,
                Ok(Some(_)) => return Err(self.error(ReadProblem::expected("a map, `{:key value, ...}`"))),
                Ok(None) if rest.strip_prefix(end).is_some_and(|rest| rest.trim().is_empty()) => {
                    return Ok(());
                }
                Ok(None) if rest.is_empty() && is_cut_off(self.text) => {
                    self.contents.leave_out(UNCLOSED, self.line);
                    return Ok(());
                }
                Ok(None) => {
                    let expected = format!("a map or the closing `{end}`");
                    return Err(self.error(ReadProblem::Syntax { expected }));
                }
                Err(_) if rest.is_empty() && is_cut_off(self.text) && is_last_event(self.rest) => {
                    self.contents.leave_out(CUT_OFF, self.line);
                    return Ok(());
                }
                Err(problem) => return Err(self.error(problem)),
            }
        }
    }

    /// Reads a log line by line. Only maps may span several lines.
    fn scan_lines(mut self) -> Result<(), ReadError> {
        let mut loggers = Loggers::of(self.text);
        let mut follows_map = false;
        while !self.rest.is_empty() {
            // All events may be on one line. Rescanning its remainder after each event would be quadratic.
            let next_map = if follows_map { self.end_of_next_map() } else { None };
            let end = next_map.unwrap_or_else(|| self.end_of_line());
            let line = &self.rest[..end];
            let event = event_in(line);
            let event_begin = event.map_or(end, |event| end - event.len());
            if line.chars().all(|character| character.is_whitespace() || "[](),".contains(character)) {
                // What stands between maps.
            } else if hides_event(line) {
                return Err(self
                    .error(ReadProblem::expected("an event without invisible characters or colour codes")));
            } else if !loggers.admit(line) {
                self.contents.leave_out(if has_event(line) { NOT_FROM_WRITER } else { NO_EVENT }, self.line);
            } else if line.trim_start().starts_with([';', '#']) && !line.trim_start().starts_with("#jepsen") {
                self.contents.leave_out(COMMENT, self.line);
            } else if let Some(begin) = map_in(self.rest, end).filter(|begin| *begin < event_begin) {
                self.take_map(begin, end)?;
                follows_map = true;
                continue;
            } else if let Some(events) = event {
                self.take_events(events, time_in(&self.rest[..event_begin]))?;
            } else {
                self.contents.leave_out(NO_EVENT, self.line);
            }
            self.pass(self.end_of_line());
            follows_map = false;
        }
        Ok(())
    }

    fn end_of_line(&self) -> usize {
        self.rest.find('\n').map_or(self.rest.len(), |end| end + 1)
    }

    /// Where the next map ends, if all of it is in this line, and no event in words comes first.
    fn end_of_next_map(&self) -> Option<usize> {
        let stop = self.rest.find(['{', '\n'])?;
        let begin = map_in(self.rest, stop + 1)?;
        let mut behind = &self.rest[begin..];
        take_value(&mut behind).ok()??;
        let piece = &self.rest[..self.rest.len() - behind.len()];
        // Without commas, the entries of a map may look like an event in words.
        let event_begin = event_in(piece).map_or(piece.len(), |event| piece.len() - event.len());
        (!piece.contains('\n') && begin < event_begin).then_some(piece.len())
    }

    fn pass(&mut self, bytes: usize) {
        self.line += self.rest[..bytes].matches('\n').count() as u64;
        self.rest = &self.rest[bytes..];
    }

    fn record(&mut self, event: Result<JepsenEvent<'a>, ReadProblem>) -> Result<(), ReadError> {
        event.and_then(&mut *self.record).map_err(|problem| self.error(problem))
    }

    fn error(&self, problem: ReadProblem) -> ReadError {
        ReadError::at(self.text, self.line, problem)
    }

    /// Reads the map that begins in this line, and continues after it.
    fn take_map(&mut self, begin: usize, end_of_line: usize) -> Result<(), ReadError> {
        let map = &self.rest[begin..];
        let is_event = is_event_map(map, end_of_line - begin);
        let mut behind = map;
        match take_value(&mut behind) {
            Ok(Some(Value::Map(entries))) if entries.contains_key("process") => {
                self.record(JepsenEvent::of_map(entries))?;
            }
            Ok(_) => self.contents.leave_out(OTHER_MAP, self.line),
            Err(_) if is_event && behind.is_empty() && is_cut_off(self.text) && is_last_event(map) => {
                self.contents.leave_out(CUT_OFF, self.line);
            }
            Err(problem) if is_event => return Err(self.error(problem)),
            Err(_) => {
                self.contents.leave_out(NO_EVENT, self.line);
                behind = &self.rest[end_of_line..];
            }
        }
        self.pass(self.rest.len() - behind.len());
        Ok(())
    }

    /// Reads the events of a line, which was logged at this time.
    fn take_events(&mut self, mut line: &'a str, time_ns: u64) -> Result<(), ReadError> {
        while !line.trim().is_empty() {
            match take_event(&mut line) {
                Err(_) if line.is_empty() && !self.rest.contains('\n') && is_cut_off(self.text) => {
                    self.contents.leave_out(CUT_OFF, self.line);
                    return Ok(());
                }
                event => self.record(event.map(|event| JepsenEvent { time_ns, ..event }))?,
            }
        }
        Ok(())
    }
}

/// The time in what a logger writes before an event, such as `[2024-01-06 15:07:52,666]`, in
/// nanoseconds since 1970. 0 if there is none.
fn time_in(prefix: &str) -> u64 {
    let numbers = prefix.split(|character: char| !character.is_ascii_digit());
    // Before the year there may be codes of colours.
    let mut numbers = numbers.skip_while(|word| word.len() != 4).filter(|word| !word.is_empty());
    let date: [u64; 7] =
        std::array::from_fn(|_| numbers.next().and_then(|word| word.parse().ok()).unwrap_or(0));
    let [
        year @ 1970..=9999,
        month @ 1..=12,
        day @ 1..=31,
        hour @ 0..24,
        minute @ 0..60,
        second @ 0..=60,
        millisecond @ 0..1_000,
    ] = date
    else {
        return 0;
    };
    // Years begin with March here, so that a leap day is the last day of its year.
    let (year, month) = if month < 3 { (year - 1, month + 9) } else { (year, month - 3) };
    let days = 365 * year + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 + day - 719_469;
    ((((days * 24 + hour) * 60 + minute) * 60 + second) * 1_000 + millisecond) * 1_000_000
}

/// Reads an event in words, and the description of its error, which goes on up to the next event.
fn take_event<'a>(rest: &mut &'a str) -> Result<JepsenEvent<'a>, ReadProblem> {
    let missing = || ReadProblem::expected("process, type, function and value");
    let mut next = || edn::take(rest)?.ok_or_else(missing);
    let (process, kind, function) = (next()?, next()?, next()?);
    let (Value::Keyword(kind), Value::Keyword(function)) = (kind, function) else { return Err(missing()) };
    let process = Process::of(&process)?;
    let may_lack_value = match &*function {
        "acquire" | "release" => true,
        "read" | "get" | "dequeue" | "drain" => kind != "ok",
        _ => kind == "info",
    };
    let value = if may_lack_value && (rest.trim().is_empty() || begins_event(rest)) {
        NIL
    } else if process == Process::Nemesis {
        take_remark(rest)
    } else {
        edn::take(rest)?.ok_or_else(missing)?
    };
    let mut has_error = false;
    while !rest.trim().is_empty() && !begins_event(rest) {
        has_error = true;
        // Descriptions of errors need not be valid EDN.
        if !matches!(edn::take(rest), Ok(Some(_))) {
            *rest = "";
        }
    }
    Ok(JepsenEvent { has_error, ..JepsenEvent::new(process, &kind, &function, value) })
}

/// Reads the value of an action of the nemesis. It is only shown, so it need not be valid EDN.
fn take_remark<'a>(rest: &mut &'a str) -> Value<'a> {
    let remark = rest.trim();
    edn::take(rest).ok().flatten().unwrap_or_else(|| {
        *rest = "";
        if remark.is_empty() { NIL } else { Value::Word(remark.into()) }
    })
}

/// Whether the map with which a text begins should be an event. Decided by the names before the
/// next bracket, or on the same line.
fn is_event_map(text: &str, end_of_line: usize) -> bool {
    let bracket = text[1..].find(['{', '}']).map_or(text.len(), |place| 1 + place);
    let beginning = &text[..bracket.max(end_of_line)];
    let has = |names: [&str; 2]| names.iter().all(|name| beginning.contains(name));
    has([":process", ":type"]) || has(["\"process\"", "\"type\""])
}
