//! Parses a sequence of JSON values. The values may be written one per line, span several lines,
//! follow each other directly, or be wrapped in an array.

use serde::de::DeserializeOwned;
use serde_json::Deserializer;

use super::{CUT_OFF, Contents, ReadError, ReadProblem, UNCLOSED, shown, words::event_in};

const HEADING: &str = "a line before the first event";

/// An iterator over the values of a text.
#[derive(Debug)]
pub(super) struct JsonValues<'a> {
    text: &'a str,
    /// The number of bytes that were read.
    position: usize,
    /// The line at that position, from 1.
    line: u64,
    place: Place,
    /// The number of values that were read.
    taken: u64,
}

/// The position of the next value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Place {
    /// Not in an array.
    Alone,
    /// First in an array.
    First,
    /// In an array, after another value and a comma.
    Behind,
    /// After the end of the array, where nothing may follow.
    Closed,
}

/// An object of JSON.
pub(super) type Object = serde_json::Map<String, serde_json::Value>;

/// The most lines of a heading.
const MAX_HEADING_LINES: usize = 20;

/// The length of the heading in bytes: the lines before the first value. They can be part of
/// neither a value nor an event in words.
fn heading(text: &str) -> usize {
    let mut bytes = 0;
    for line in text.split_inclusive('\n').take(MAX_HEADING_LINES) {
        if line.trim_start().starts_with(['{', '[']) {
            return bytes;
        }
        if line.contains(['{', '}', '"']) || event_in(line).is_some() {
            return 0;
        }
        bytes += line.len();
    }
    0
}

/// Whether a text consists of JSON objects, perhaps after a heading.
pub(super) fn is_json(text: &str) -> bool {
    let text = text[heading(text)..].trim_start();
    let object = text.strip_prefix('[').unwrap_or(text).trim_start().strip_prefix('{');
    object.is_some_and(|object| object.trim_start().starts_with('"'))
}

impl<'a> JsonValues<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        let mut values = Self { text, position: 0, line: 1, place: Place::Alone, taken: 0 };
        values.pass(heading(text));
        values.skip_blanks();
        if values.take('[') {
            values.place = Place::First;
        }
        values
    }

    /// Calls a function with every value of a text, and the line in which the value begins.
    pub(super) fn read<T: DeserializeOwned>(
        text: &'a str,
        contents: &mut Contents,
        mut record: impl FnMut(&mut Contents, u64, T) -> Result<(), ReadProblem>,
    ) -> Result<(), ReadError> {
        let mut values = Self::new(text);
        values.leave_out_heading(contents);
        while let Some((line, value)) = values.next(contents)? {
            record(contents, line, value).map_err(|problem| ReadError::at(text, line, problem))?;
        }
        Ok(())
    }

    /// Records the heading as left out. Call this before any value is read.
    fn leave_out_heading(&self, contents: &mut Contents) {
        let lines = (1..).zip(self.text[..self.position].lines()).filter(|(_, line)| !line.trim().is_empty());
        lines.filter(|(_, line)| line.trim() != "[").for_each(|(line, _)| contents.leave_out(HEADING, line));
    }

    /// Reads the next value. Returns it with the line in which it begins. A value is left out if the
    /// text ends within it, and in the middle of a line.
    pub(super) fn next<T: DeserializeOwned>(
        &mut self,
        contents: &mut Contents,
    ) -> Result<Option<(u64, T)>, ReadError> {
        self.skip_blanks();
        if self.is_at_end(contents)? {
            return Ok(None);
        }
        let line = self.line;
        let rest = &self.text[self.position..];
        let mut stream = Deserializer::from_str(rest).into_iter::<T>();
        match stream.next() {
            Some(Ok(value)) => {
                self.pass(stream.byte_offset());
                self.taken += 1;
                if self.place == Place::First {
                    self.place = Place::Behind;
                }
                Ok(Some((line, value)))
            }
            Some(Err(error)) if error.is_eof() && is_cut_off(self.text) => {
                self.position = self.text.len();
                contents.leave_out(CUT_OFF, line);
                Ok(None)
            }
            Some(Err(error)) => Err(self.error(&error)),
            None => Ok(None),
        }
    }

    /// Whether there are no more values. In an array, this also reads the comma between two values.
    fn is_at_end(&mut self, contents: &mut Contents) -> Result<bool, ReadError> {
        if self.place == Place::Alone {
            if 0 < self.taken && self.take(',') {
                self.skip_blanks();
            }
            return Ok(self.position == self.text.len());
        }
        let has_comma = self.place == Place::Behind && self.take(',');
        self.skip_blanks();
        // A comma after the last value is accepted: people leave one when they delete the value
        // after it.
        if self.place != Place::Closed && self.take(']') {
            self.place = Place::Closed;
            self.skip_blanks();
        }
        let is_over = self.position == self.text.len();
        let expected = match self.place {
            Place::Closed if is_over => return Ok(true),
            Place::Closed => "no more input after the array",
            _ if is_over && is_cut_off(self.text) => {
                contents.leave_out(UNCLOSED, self.line);
                return Ok(true);
            }
            _ if !is_over && (has_comma || self.place == Place::First) => return Ok(false),
            _ => "a `,` or the closing `]` of the array",
        };
        Err(ReadError::at(self.text, self.line, ReadProblem::expected(expected)))
    }

    fn take(&mut self, character: char) -> bool {
        let is_next = self.text[self.position..].starts_with(character);
        self.position += if is_next { character.len_utf8() } else { 0 };
        is_next
    }

    fn skip_blanks(&mut self) {
        let rest = &self.text[self.position..];
        self.pass(rest.len() - rest.trim_start().len());
    }

    fn pass(&mut self, bytes: usize) {
        let passed = &self.text.as_bytes()[self.position..self.position + bytes];
        self.line += passed.iter().filter(|byte| **byte == b'\n').count() as u64;
        self.position += bytes;
    }

    /// An error of the JSON parser, with its place in the whole text.
    fn error(&self, error: &serde_json::Error) -> ReadError {
        let message = error.to_string();
        let message = shown(message.split(" at line ").next().unwrap_or_default());
        let before = self.text[..self.position].rfind('\n').map_or(0, |end| end + 1);
        let indented = self.text[before..self.position].chars().count();
        let (line, column) = match (error.line() as u64, error.column()) {
            (0 | 1, column) => (self.line, if column == 0 { 0 } else { column + indented }),
            (line, column) => (self.line + line - 1, column),
        };
        if error.column() == 0 && 1 < error.line() && message.starts_with("control character") {
            // A string goes on after the end of its line: its writer was stopped, and started again.
            let expected = "a complete event, but this line is cut off";
            return ReadError::at(self.text, line - 1, ReadProblem::expected(expected));
        }
        // An error about the value as a whole has no column.
        let place = if 0 < column { format!(", column {column}") } else { String::new() };
        let text = self.text.lines().nth(line as usize - 1).unwrap_or_default();
        let quotes = if text.contains(['“', '”']) {
            "; replace the “curly” quotes with \"straight\" ones"
        } else {
            ""
        };
        let expected = format!("a JSON event ({message}{place}{quotes})");
        ReadError::new(line, text, ReadProblem::Syntax { expected })
    }
}

/// Reads the object with which a text begins.
pub(super) fn take_object(rest: &mut &str) -> Result<Object, ReadProblem> {
    let mut objects = Deserializer::from_str(rest).into_iter();
    match objects.next() {
        Some(Ok(object)) => {
            *rest = &rest[objects.byte_offset()..];
            Ok(object)
        }
        Some(Err(error)) => {
            *rest = if error.is_eof() { "" } else { *rest };
            let message = error.to_string();
            let message = shown(message.split(" at line ").next().unwrap_or_default());
            Err(ReadProblem::Syntax { expected: format!("a JSON event ({message})") })
        }
        None => Err(ReadProblem::expected("a JSON event")),
    }
}

/// Whether a text ends in the middle of a line, because its writer was stopped.
pub(super) fn is_cut_off(text: &str) -> bool {
    !text.is_empty() && !text.ends_with('\n')
}

#[cfg(test)]
mod tests {
    use super::*;

    fn all(text: &str) -> Result<Vec<(u64, u64)>, String> {
        let (mut values, mut contents) = (JsonValues::new(text), Contents::default());
        let mut found = Vec::new();
        while let Some(value) = values.next(&mut contents).map_err(|error| error.to_string())? {
            found.push(value);
        }
        found.extend(contents.left_out.iter().map(|cut_off| (cut_off.first_line, u64::MAX)));
        Ok(found)
    }

    #[test]
    fn values_may_stand_in_lines_or_in_an_array() {
        for text in ["1\n2 \n\n", "[1,\n2]\n", "[1\n, 2\n, ]", "1\n2", "1,\n2,\n", "two numbers:\n[1,\n2]"] {
            assert_eq!(
                all(text).unwrap().iter().map(|(_, value)| *value).collect::<Vec<_>>(),
                [1, 2],
                "{text}"
            );
        }
        // An array that is not closed is cut off.
        assert_eq!(
            all(" [ 1 ,\n 2").unwrap().iter().map(|(_, value)| *value).collect::<Vec<_>>(),
            [1, 2, u64::MAX]
        );
        // An array that is not closed is noted as cut off.
        assert_eq!(all(" [ 1 ,\n 2"), Ok(vec![(1, 1), (2, 2), (2, u64::MAX)]));
        assert_eq!(all("\n [\n1,\n\n2]"), Ok(vec![(3, 1), (5, 2)]));
        assert_eq!([all(""), all("[]"), all("[ ]\n")], [Ok(vec![]), Ok(vec![]), Ok(vec![])]);
    }

    #[test]
    fn separators_between_values_are_validated() {
        for (text, line) in [("[1 2]", 1), ("[1,\n2\n", 3), ("[1]\n3", 2), ("[1]]", 1), ("[\n", 2)] {
            let error = all(text).expect_err(text);
            assert!(error.starts_with(&format!("line {line}: ")), "{text}: {error}");
        }
    }
}
