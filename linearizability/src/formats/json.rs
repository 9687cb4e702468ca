//! Parses a sequence of JSON values, which follow each other or are wrapped in an array.
//!
//! A correct text is parsed once. If it has an error or is cut off, a second pass finds out what is wrong.

use std::{fmt, iter};

use serde::{
    Deserializer as _,
    de::{DeserializeOwned, SeqAccess, Visitor},
};
use serde_json::{Deserializer, value::RawValue};

use super::{CUT_OFF, Contents, ReadError, ReadProblem, UNCLOSED, shown};

/// An object of JSON.
#[cfg(feature = "formats")]
pub(super) type Object = serde_json::Map<String, serde_json::Value>;

/// Collects the text of each value. It keeps those before an error, since a file may be cut off.
#[derive(Default)]
struct Parts<'a>(Vec<&'a str>);

impl<'a> Parts<'a> {
    fn add_all(&mut self, text: &'a str) -> serde_json::Result<()> {
        let mut parser = Deserializer::from_str(text);
        if is_array(text) {
            parser.deserialize_seq(self)?;
            return parser.end();
        }
        for value in parser.into_iter::<&RawValue>() {
            self.0.push(value?.get());
        }
        Ok(())
    }
}

impl<'a> Visitor<'a> for &mut Parts<'a> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array")
    }

    fn visit_seq<A: SeqAccess<'a>>(self, mut array: A) -> Result<(), A::Error> {
        while let Some(value) = array.next_element::<&RawValue>()? {
            self.0.push(value.get());
        }
        Ok(())
    }
}

fn is_array(text: &str) -> bool {
    text.trim_start().starts_with('[')
}

/// Skips what JSON counts as white space.
fn after_blanks(text: &str) -> &str {
    text.trim_start_matches([' ', '\t', '\n', '\r'])
}

/// Returns the text from its first value on.
fn from_first_value(text: &str) -> &str {
    let text = text.trim_start();
    text.strip_prefix('[').unwrap_or(text).trim_start()
}

/// Whether a text begins with a JSON object.
pub(super) fn is_json(text: &str) -> bool {
    from_first_value(text).strip_prefix('{').is_some_and(|object| object.trim_start().starts_with('"'))
}

#[cfg(feature = "formats")]
pub(super) fn first_object(text: &str) -> Option<Object> {
    take_object(&mut from_first_value(text)).ok()
}

/// Returns the values before the first error.
pub(super) fn values<T: DeserializeOwned>(text: &str) -> impl Iterator<Item = T> {
    values_with_text(text).map(|(_, value)| value)
}

/// Returns the values before the first error, each with its own part of the text.
fn values_with_text<T: DeserializeOwned>(text: &str) -> impl Iterator<Item = (&str, T)> {
    let (mut before_next, separator) = if is_array(text) { ("[", ",") } else { ("", "") };
    let mut unread = text;
    iter::from_fn(move || {
        let start = after_blanks(after_blanks(unread).strip_prefix(before_next)?);
        let mut values = Deserializer::from_str(start).into_iter();
        let value = values.next()?.ok()?;
        let (part, rest) = start.split_at(values.byte_offset());
        (unread, before_next) = (rest, separator);
        Some((part, value))
    })
}

/// A position in a text.
#[derive(Clone, Copy)]
struct Position {
    offset: usize,
    /// From 1.
    line: u64,
}

impl Position {
    const START: Self = Self { offset: 0, line: 1 };

    /// Moves forward to where this part of the text begins.
    fn advance_to(&mut self, part: &str, text: &str) {
        let offset = part.as_ptr().addr() - text.as_ptr().addr();
        self.line += text[self.offset..offset].matches('\n').count() as u64;
        self.offset = offset;
    }
}

/// Calls a function with every value of a text, and the line in which the value begins. The last value is
/// left out if the text ends within it, and in the middle of a line.
pub(super) fn read<T: DeserializeOwned>(
    text: &str,
    contents: &mut Contents,
    mut record: impl FnMut(&mut Contents, u64, T) -> Result<(), ReadProblem>,
) -> Result<(), ReadError> {
    let mut position = Position::START;
    let mut unread = from_first_value(text);
    let mut count = 0;
    for (part, value) in values_with_text(text) {
        position.advance_to(part, text);
        record(contents, position.line, value)
            .map_err(|problem| ReadError::at(text, position.line, problem))?;
        unread = &text[position.offset + part.len()..];
        count += 1;
    }
    let closing = if is_array(text) { "]" } else { "" };
    if after_blanks(unread).strip_prefix(closing).is_some_and(|rest| after_blanks(rest).is_empty()) {
        return Ok(());
    }

    let mut parts = Parts::default();
    let ending = parts.add_all(text);
    // The next value may be valid JSON, but of the wrong type.
    if let Some(part) = parts.0.get(count)
        && let Err(error) = serde_json::from_str::<T>(part)
    {
        position.advance_to(part, text);
        return Err(placed(&error, position, text));
    }
    let Err(error) = ending else { return Ok(()) };
    if !(error.is_eof() && is_cut_off(text)) {
        return Err(placed(&error, Position::START, text));
    }
    let unfinished = unread.trim_start_matches(|letter: char| letter == ',' || letter.is_whitespace());
    position.advance_to(unfinished, text);
    contents.leave_out(if unfinished.is_empty() { UNCLOSED } else { CUT_OFF }, position.line);
    Ok(())
}

/// The parser's message without its position, which it offers no other way to omit.
fn message_of(error: &serde_json::Error) -> String {
    let message = error.to_string();
    let position = format!(" at line {} column {}", error.line(), error.column());
    shown(message.strip_suffix(&position).unwrap_or(&message))
}

/// Places an error in the whole text. The parser has counted from `start`.
fn placed(error: &serde_json::Error, start: Position, text: &str) -> ReadError {
    let line = start.line + error.line().saturating_sub(1) as u64;
    let start_of_line = text[..start.offset].rfind('\n').map_or(0, |end| end + 1);
    let (line, column) = match (error.line(), error.column()) {
        // The error is about the value as a whole.
        (0 | 1, 0) => (line, None),
        // The parser has just passed the end of the line.
        (_, 0) => (line - 1, None),
        (1, column) => (line, Some(start.offset - start_of_line + column)),
        (_, column) => (line, Some(column)),
    };
    let content = text.lines().nth(line as usize - 1).unwrap_or_default();
    // A string goes on after the end of its line if its writer was stopped, and started again.
    let is_in_string = error.is_syntax() && column == Some(content.len()) && content.contains('"');
    let expected = match column {
        _ if is_in_string && is_unfinished(content) => {
            "a complete event, but this line is cut off".to_owned()
        }
        Some(column) => format!("a JSON event ({}, column {column})", message_of(error)),
        None => format!("a JSON event ({})", message_of(error)),
    };
    ReadError::new(line, content, ReadProblem::Syntax { expected })
}

fn is_unfinished(value: &str) -> bool {
    serde_json::from_str::<&RawValue>(value).is_err_and(|error| error.is_eof())
}

/// Reads the object with which a text begins.
#[cfg(feature = "formats")]
pub(super) fn take_object(rest: &mut &str) -> Result<Object, ReadProblem> {
    let mut objects = Deserializer::from_str(rest).into_iter();
    match objects.next() {
        Some(Ok(object)) => {
            *rest = &rest[objects.byte_offset()..];
            Ok(object)
        }
        Some(Err(error)) => {
            *rest = if error.is_eof() { "" } else { *rest };
            Err(ReadProblem::Syntax { expected: format!("a JSON event ({})", message_of(&error)) })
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

    type WithLines<T> = Vec<(u64, T)>;

    /// Returns the values, and what was left out.
    fn all(text: &str) -> Result<(WithLines<u64>, WithLines<&'static str>), ReadError> {
        let mut contents = Contents::default();
        let mut found = Vec::new();
        read(text, &mut contents, |_, line, value| {
            found.push((line, value));
            Ok(())
        })?;
        Ok((found, contents.left_out.iter().map(|it| (it.first_line, it.what)).collect()))
    }

    #[test]
    fn values_may_stand_in_lines_or_in_an_array() {
        for text in ["1\n2 \n\n", "[1,\n2]\n", "[1\n, 2\n]", "1\n2"] {
            assert_eq!(all(text), Ok((vec![(1, 1), (2, 2)], vec![])), "{text}");
        }
        assert_eq!(all("\n [\n1,\n\n2]").unwrap().0, [(3, 1), (5, 2)]);
        for text in ["", "[]", "[ ]\n"] {
            assert_eq!(all(text), Ok((vec![], vec![])), "{text}");
        }
    }

    #[test]
    fn the_end_of_a_text_that_is_cut_off_is_left_out() {
        assert_eq!(all(" [ 1 ,\n 2"), Ok((vec![(1, 1), (2, 2)], vec![(2, UNCLOSED)])));
        for text in ["1\n\n{\"a\":\n", "[1,\n\n{\"a\":\n"].map(|text| format!("{text}3")) {
            assert_eq!(all(&text), Ok((vec![(1, 1)], vec![(3, CUT_OFF)])), "{text}");
        }
    }

    #[test]
    fn an_error_names_its_line() {
        for (text, line) in [
            ("[1 2]", 1),
            ("[1,\n2\n", 2),
            ("[1]\n3", 2),
            ("[1]]", 1),
            ("[\n", 1),
            ("1\n2,\n3\n", 2),
            ("[1,\n2,\n]", 3),
            ("numbers:\n1\n", 1),
            ("1\n\"cut\n2\n", 2),
            ("1\n\n true\n", 3),
        ] {
            assert_eq!(all(text).expect_err(text).line, line, "{text}");
        }
    }
}
