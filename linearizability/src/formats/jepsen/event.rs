//! Represents a single event in any of Jepsen's formats.

use std::{borrow::Cow, collections::BTreeMap};

use super::super::{
    ReadProblem,
    edn::{NIL, Value},
};

/// An event. Fields may be missing.
#[derive(Debug)]
pub(super) struct JepsenEvent<'a> {
    pub(super) process: Process,
    pub(super) kind: String,
    pub(super) function: String,
    pub(super) key: Option<Value<'a>>,
    pub(super) value: Value<'a>,
    pub(super) has_error: bool,
    /// The time: a label.
    pub(super) time_ns: u64,
}

/// The process of an event.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) enum Process {
    Number(u64),
    Name(String),
    /// The nemesis, which is not a client.
    Nemesis,
    /// One of the further clients that do the dequeues of a drain of this process.
    Helper(Box<Self>, usize),
}

impl Process {
    pub(super) fn of(value: &Value<'_>) -> Result<Self, ReadProblem> {
        let name: &str = match value {
            Value::Word(name) | Value::Keyword(name) => name,
            Value::Text(name) => name,
            Value::Vector(_) | Value::Group(_) | Value::Set(_) | Value::Map(_) => "",
        };
        let is_name = name.starts_with(char::is_alphabetic)
            && name.chars().all(|character| character.is_alphanumeric() || "-_".contains(character));
        match name.parse() {
            Ok(number) => Ok(Self::Number(number)),
            Err(_) if name == "nemesis" => Ok(Self::Nemesis),
            Err(_) if is_name && name != "nil" => Ok(Self::Name(name.to_owned())),
            Err(_) => Err(ReadProblem::expected("a process number or name")),
        }
    }

    pub(super) fn name(&self) -> String {
        match self {
            Self::Number(number) => format!("process {number}"),
            Self::Name(name) => name.clone(),
            Self::Nemesis => unreachable!("the nemesis is not a client"),
            Self::Helper(process, _) => format!("part of a drain by {}", process.name()),
        }
    }
}

impl<'a> JepsenEvent<'a> {
    /// An event without a time. What a client does may be written in capitals.
    pub(super) fn new(process: Process, kind: &str, function: &str, value: Value<'a>) -> Self {
        let function =
            if process == Process::Nemesis { function.to_owned() } else { function.to_lowercase() };
        Self { process, kind: kind.to_lowercase(), function, key: None, value, has_error: false, time_ns: 0 }
    }

    /// Reads an event from a map.
    pub(super) fn of_map(mut entries: BTreeMap<Cow<'a, str>, Value<'a>>) -> Result<Self, ReadProblem> {
        let is_result = entries.contains_key("valid?");
        let mut take = |name: &str| entries.get_mut(name).map(|value| std::mem::replace(value, NIL));
        let process = take("process").ok_or_else(|| {
            ReadProblem::expected(match is_result {
                true => "a history such as `history.edn`, but this file contains checker results",
                false => "a `:process`",
            })
        })?;
        let process = Process::of(&process)?;
        let mut keyword = |key| match take(key) {
            Some(Value::Keyword(keyword)) => Ok(keyword),
            // JSON has texts instead of keywords.
            Some(Value::Text(text)) => Ok(text.strip_prefix(':').unwrap_or(&text).to_owned().into()),
            _ => Err(ReadProblem::Syntax { expected: format!("a `:{key}` whose value is a keyword") }),
        };
        let (kind, function) = (keyword("type")?, keyword("f")?);
        let time_ns = match take("time") {
            // JSON may have `1.65E12`.
            Some(Value::Word(time)) => {
                time.parse().unwrap_or_else(|_| time.parse::<f64>().unwrap_or(0.0) as u64)
            }
            _ => 0,
        };
        let key = take("key").filter(|key| *key != NIL);
        let has_error = take("error").is_some_and(|error| error != NIL);
        let value = take("value").unwrap_or(NIL);
        Ok(Self { key, has_error, time_ns, ..Self::new(process, &kind, &function, value) })
    }

    /// The key, if the event has one, and the value.
    pub(super) fn key_and_value(&self) -> (Option<&Value<'a>>, &Value<'a>) {
        match (&self.key, pair(&self.value)) {
            (None, Some((key, value)))
                if self.function != "txn" && (self.function != "cas" || pair(value).is_some()) =>
            {
                (Some(key), value)
            }
            (key, _) => (key.as_ref(), &self.value),
        }
    }

    /// The name of the key, or `default` if the event has none.
    pub(super) fn key_or(&self, default: &str) -> Result<String, ReadProblem> {
        self.key_and_value().0.map_or_else(|| Ok(default.to_owned()), name_of_key)
    }
}

/// How the numbers in the values of a history are written.
#[derive(Default)]
pub(super) struct Spelling {
    pub(super) with_quotes: bool,
    pub(super) without_quotes: bool,
}

impl Spelling {
    /// Notes how the numbers in a value are written, and takes away their quotes if asked to.
    pub(super) fn look_at(&mut self, value: &mut Value<'_>, ignores_quotes: bool) {
        match value {
            Value::Word(word) => self.without_quotes = self.without_quotes || number(word).is_some(),
            // "007" and "7" stay different.
            Value::Text(text) if number(text).as_ref() == Some(text) => {
                self.with_quotes = true;
                if ignores_quotes {
                    *value = Value::Word(std::mem::take(text).into());
                }
            }
            Value::Vector(values) | Value::Group(values) | Value::Set(values) => {
                values.iter_mut().for_each(|value| self.look_at(value, ignores_quotes));
            }
            Value::Text(_) | Value::Keyword(_) | Value::Map(_) => (),
        }
    }
}

pub(super) fn name_of_key(key: &Value<'_>) -> Result<String, ReadProblem> {
    match key {
        Value::Text(key) => Ok(key.clone()),
        Value::Word(key) => Ok(key.to_string()),
        Value::Keyword(key) => Ok(format!(":{key}")),
        Value::Vector(_) | Value::Map(_) | Value::Group(_) | Value::Set(_) => {
            Err(ReadProblem::expected("a key that is a number, a string or a keyword"))
        }
    }
}

/// The parts of a vector with two elements.
pub(super) fn pair<'v, 'a>(value: &'v Value<'a>) -> Option<(&'v Value<'a>, &'v Value<'a>)> {
    match value {
        Value::Vector(parts) if parts.len() == 2 => Some((&parts[0], &parts[1])),
        _ => None,
    }
}

/// The name of a value. Equal values have the same name, although numbers may be written as `1`,
/// `+1`, `1N` and `1.0`. `None` for keywords and collections.
pub(super) fn content(value: &Value<'_>) -> Option<String> {
    match value {
        Value::Text(text) => Some(format!("{text:?}")),
        Value::Word(word) if matches!(&**word, "true" | "false" | "##NaN" | "##Inf" | "##-Inf") => {
            Some(word.to_string())
        }
        Value::Word(word) => number(word),
        Value::Keyword(_) | Value::Vector(_) | Value::Group(_) | Value::Set(_) | Value::Map(_) => None,
    }
}

/// A number in its simplest form.
fn number(word: &str) -> Option<String> {
    let digits = word.strip_suffix(['N', 'M']).unwrap_or(word);
    let (is_negative, digits) = match digits.strip_prefix(['-', '+']) {
        Some(behind) => (digits.starts_with('-'), behind),
        None => (false, digits),
    };
    if let Some((mantissa, exponent)) = digits.split_once(['e', 'E']) {
        let is_number = !mantissa.is_empty() && !exponent.is_empty();
        let value: f64 = digits.parse().ok().filter(|value: &f64| is_number && value.is_finite())?;
        return number(&format!("{}{value}", if is_negative { "-" } else { "" }));
    }
    let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
    let are_digits = |text: &str| text.bytes().all(|byte| byte.is_ascii_digit());
    if whole.is_empty() || !are_digits(whole) || !are_digits(fraction) {
        return None;
    }
    let (whole, fraction) = (whole.trim_start_matches('0'), fraction.trim_end_matches('0'));
    let whole = if whole.is_empty() { "0" } else { whole };
    let plain = if fraction.is_empty() { whole.to_owned() } else { format!("{whole}.{fraction}") };
    Some(if is_negative && plain != "0" { format!("-{plain}") } else { plain })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_number_has_one_name_however_it_is_written() {
        for word in ["17", "+17", "017", "17N", "17M", "17.0", "17.00M", "1.7e1", "170e-1"] {
            assert_eq!(number(word).as_deref(), Some("17"), "{word}");
        }
        let others = ["-0", "-0.50", "123456789012345678901234567890", "1e3", "-2E-1"].map(number);
        let expected = ["0", "-0.5", "123456789012345678901234567890", "1000", "-0.2"];
        assert_eq!(others, expected.map(|number| Some(number.to_owned())));
        for word in ["", "-", "x", "N", "1x", "1..2", ".5", "e5", "1e", "--1", "1/2", "nil", "inf", "1e999"] {
            assert_eq!(number(word), None, "{word}");
        }
    }
}
