//! Reads one line of a user's client. Any spelling is accepted that leaves no doubt about its meaning.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Map, Value, value::RawValue};
use wavetank_linux::MAX_LINE_BYTES;
use wavetank_process::{
    lack::{Lack, Weight},
    service::{Finding, plain_text},
};

/// These fields have a meaning, or repeat the request. A client may send others too.
const KNOWN_FIELDS: [&str; 10] =
    ["id", "result", "value", "error", "record", "op", "key", "client", "sequence", "history"];

/// What one line says about a request.
pub(super) enum Statement {
    Finding(Finding),
    /// A value for the history, as JSON.
    Record(String),
    Answer {
        reply: Reply,
        /// Whether it also has a field `fail` or `agree` that is no finding.
        has_stray_finding: bool,
    },
}

/// The field `result` of an answer.
#[derive(Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Reply {
    #[serde(rename = "ok")]
    Done,
    Refused,
    Unknown,
}

impl Statement {
    /// Reads a line and its parsed fields. Only an operation may have findings and records.
    pub(super) fn of(line: &str, fields: &Value, is_of_operation: bool) -> Result<Self, &'static str> {
        // A client may use one struct for all its lines, and leave the unused fields null.
        let has_result = !fields["result"].is_null();
        let may_stand_alone = is_of_operation && !has_result;
        let has_stray_finding = match finding_in(line, fields).transpose() {
            None => false,
            // An answer may have further fields of any name.
            Some(Err(_)) if has_result => true,
            Some(finding) if may_stand_alone && fields["record"].is_null() => {
                return finding.map(Self::Finding);
            }
            Some(_) => {
                return Err("a \"fail\" or \"agree\" needs a line of its own, with the id of an operation");
            }
        };
        match fields.get("record") {
            Some(record) if may_stand_alone => return Ok(Self::Record(record.to_string())),
            Some(Value::Null) if has_result => (),
            Some(_) => return Err("a \"record\" needs a line of its own, with the id of an operation"),
            None => (),
        }
        let name = Some(&fields["result"]).filter(|result| result.is_string());
        let reply = name.and_then(|name| Reply::deserialize(name).ok());
        let reply = reply.ok_or("its \"result\" must be \"ok\", \"refused\" or \"unknown\"")?;
        Ok(Self::Answer { reply, has_stray_finding })
    }
}

/// Some libraries begin their output with a byte order mark.
fn without_mark(line: &str) -> &str {
    line.trim_start_matches('\u{feff}')
}

pub(super) fn parse(line: &str) -> Result<Value, &'static str> {
    serde_json::from_slice(without_mark(line).as_bytes()).map_err(|_| match line.len() {
        ..MAX_LINE_BYTES => "it is not JSON. Print anything else to standard error",
        _ => "it is longer than the limit of 64 MiB",
    })
}

/// Some libraries turn every number into a float or a string.
pub(super) fn id_of(answer: &Value) -> Option<usize> {
    plain_text(&answer["id"]).trim_end_matches(".0").parse().ok()
}

/// Returns what a line states with the field `fail` or `agree`.
fn finding_in(line: &str, answer: &Value) -> Result<Option<Finding>, &'static str> {
    const SHAPE: &str = r#"it needs either "fail" with a "kind" and "details", or "agree" with a "subject", an "index" and a "value""#;
    let fields = ["fail", "agree"].into_iter().filter(|name| !answer[name].is_null());
    let fields = Map::from_iter(fields.map(|name| (name.to_owned(), answer[name].clone())));
    if fields.is_empty() {
        return Ok(None);
    }
    let mut finding = serde_json::from_str(&Value::Object(fields).to_string()).or(Err(SHAPE))?;
    if let Finding::Agree { index, value, .. } = &mut finding {
        let [exact_index, exact_value] = exact_statement(line).ok_or(SHAPE)?;
        // If 1 and "1" were two indexes, their values would never be compared.
        if !index.is_string() {
            *index = exact_index.into();
        }
        *value = exact_value.into();
    }
    Ok(Some(finding))
}

fn fields_of(json: &str) -> Option<BTreeMap<String, &RawValue>> {
    serde_json::from_str(json).ok()
}

/// Returns the texts of the index and the value in a line with `agree`.
fn exact_statement(line: &str) -> Option<[String; 2]> {
    let statement = fields_of(without_mark(line))?.remove("agree")?.get();
    // Serde also reads a struct from an array of its fields.
    let [_, index, value] = match fields_of(statement) {
        Some(fields) => ["subject", "index", "value"].map(|name| fields.get(name).copied()),
        None => serde_json::from_str::<[&RawValue; 3]>(statement).ok()?.map(Some),
    };
    Some([exact_text(index?)?, exact_text(value?)?])
}

/// Returns one spelling of some JSON. A [`Value`] would round long integers, and confuse adjacent floats.
fn exact_text(json: &RawValue) -> Option<String> {
    let json = json.get();
    Some(match json.bytes().next()? {
        b'{' => {
            let field = |(name, value)| Some(format!("{}:{}", Value::String(name), exact_text(value)?));
            let fields = fields_of(json)?.into_iter().map(field).collect::<Option<Vec<_>>>()?;
            format!("{{{}}}", fields.join(","))
        }
        b'[' => {
            let items = serde_json::from_str::<Vec<&RawValue>>(json).ok()?;
            let items = items.into_iter().map(exact_text).collect::<Option<Vec<_>>>()?;
            format!("[{}]", items.join(","))
        }
        b'"' => serde_json::from_str::<Value>(json).ok()?.to_string(),
        b'-' | b'0'..=b'9' if json.contains(['.', 'e', 'E']) => {
            exact_float(json).unwrap_or_else(|| json.to_owned())
        }
        _ => json.to_owned(),
    })
}

/// Spells a number as `{:?}` spells a float, but with all its digits. Returns `None` if the exponent is huge.
fn exact_float(json: &str) -> Option<String> {
    let (sign, unsigned) = json.strip_prefix('-').map_or(("", json), |rest| ("-", rest));
    let (mantissa, exponent) = unsigned.split_once(['e', 'E']).unwrap_or((unsigned, "0"));
    let (whole, fraction) = mantissa.split_once('.').unwrap_or((mantissa, ""));
    let padded = format!("{whole}{fraction}");
    let significant = padded.trim_start_matches('0');
    let digits = significant.trim_end_matches('0');
    if digits.is_empty() {
        return Some("0.0".to_owned());
    }
    // This is the power of ten of the first digit.
    let power =
        i64::from(exponent.parse::<i32>().ok()?) + significant.len() as i64 - fraction.len() as i64 - 1;
    let places = power.unsigned_abs() as usize;
    Some(match power {
        -4..=-1 => format!("{sign}0.{}{digits}", "0".repeat(places - 1)),
        0..=15 => {
            let filled = format!("{digits:0<width$}", width = places + 2);
            let (whole, fraction) = filled.split_at(places + 1);
            format!("{sign}{whole}.{fraction}")
        }
        _ => {
            let (first, rest) = digits.split_at(1);
            let point = if rest.is_empty() { "" } else { "." };
            format!("{sign}{first}{point}{rest}e{power}")
        }
    })
}

/// Returns the error of an answer if its type is that of a failed `assert` in Python, Java or JavaScript.
pub(super) fn failed_assertion(answer: &Value) -> Option<&str> {
    error_of_type(answer, &["AssertionError"])
}

/// Returns the error of an answer if it says that the client lacks a handler, a name or a module.
pub(super) fn missing_code(answer: &Value) -> Option<&str> {
    error_of_type(
        answer,
        &["NotImplementedError", "NameError", "ReferenceError", "ImportError", "ModuleNotFoundError"],
    )
}

fn error_of_type<'a>(answer: &'a Value, types: &[&str]) -> Option<&'a str> {
    let error = answer["error"].as_str().filter(|_| answer["result"] == "unknown")?;
    let qualified_type = error.split([':', ' ']).next()?;
    types.contains(&qualified_type.rsplit('.').next()?).then_some(error)
}

/// Go, for one, capitalises the names of fields.
pub(super) fn value_of(answer: &Value) -> &Value {
    let mut fields = answer.as_object().into_iter().flatten();
    let capitalised = fields.find_map(|(name, value)| name.eq_ignore_ascii_case("value").then_some(value));
    answer.get("value").or(capitalised).unwrap_or(&Value::Null)
}

/// Returns the JSON of the value as it is written. A [`Value`] would round a long integer, which may be a key.
pub(super) fn exact_value(line: &str) -> Option<String> {
    let fields = fields_of(line)?;
    fields.iter().rfind(|(name, _)| name.eq_ignore_ascii_case("value")).map(|(_, value)| value.to_string())
}

/// Returns a lack of this weight if an answer has no value, but a text in a field that may be meant as one.
pub(super) fn misplaced_value(answer: &Value, op: &str, weight: Weight) -> Option<Lack> {
    let fields = answer.as_object()?;
    if fields.keys().any(|name| name.eq_ignore_ascii_case("value")) {
        return None;
    }
    let has_content =
        |value: &Value| value.as_str().is_some_and(|text| !text.is_empty()) || value.get(0).is_some();
    let (name, _) =
        fields.iter().find(|(name, value)| !KNOWN_FIELDS.contains(&name.as_str()) && has_content(value))?;
    let kind = format!(
        "the client's answer to {op} has no \"value\", which counts as null, and this field is ignored"
    );
    Some(Lack::new(weight, kind).with_detail(format!("{name:?}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compared_text(value: &str) -> String {
        let line = format!(r#"{{"agree": {{"subject": "s", "index": 1, "value": {value} }}}}"#);
        let Ok(Some(Finding::Agree { value, .. })) = finding_in(&line, &parse(&line).unwrap()) else {
            panic!("{line} is no statement")
        };
        plain_text(&value)
    }

    #[test]
    fn only_equal_values_agree() {
        for [one, other] in [["1", r#""1""#], ["[18446744073709551616]", "[18446744073709551617]"]] {
            assert_ne!(compared_text(one), compared_text(other));
        }
        assert_eq!(compared_text(r#"{"b": [1e2, null], "a": "\u0061"}"#), r#"{"a":"a","b":[100.0,null]}"#);
    }

    #[test]
    fn a_number_has_one_spelling_with_all_its_digits() {
        for (number, expected) in [
            ("12345678901234567.01", "1.234567890123456701e16"),
            ("12345678901234567.02", "1.234567890123456702e16"),
            ("0.10000000000000000001", "0.10000000000000000001"),
            ("1", "1"),
            ("1.00", "1.0"),
            ("0.01E+2", "1.0"),
            ("-1250e-2", "-12.5"),
            ("-0.0", "0.0"),
            ("1.2e-4", "0.00012"),
            ("0.000012", "1.2e-5"),
            ("1e15", "1000000000000000.0"),
            ("10e15", "1e16"),
            ("1e-400", "1e-400"),
            ("1e-99999999999", "1e-99999999999"),
        ] {
            assert_eq!(compared_text(number), expected, "{number}");
        }
    }
}
