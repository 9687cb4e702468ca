//! What the command has printed with `--json`.

use std::{fmt, process::Output};

use serde_json::Value;

pub(crate) struct Report {
    pub(crate) code: Option<i32>,
    pub(crate) lines: Vec<Value>,
    pub(crate) stderr: String,
}

/// Shows the end, since a trace may be long.
impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for line in &self.lines[self.lines.len().saturating_sub(20)..] {
            writeln!(f, "{}", line.get("text").unwrap_or(line))?;
        }
        write!(f, "{}exit code {:?}", self.stderr, self.code)
    }
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

#[track_caller]
pub(crate) fn assert_contains(whole: &str, parts: &[&str]) {
    for part in parts {
        assert!(whole.contains(part), "{part:?} is missing in: {whole}");
    }
}

impl Report {
    pub(crate) fn new(Output { status, stdout, stderr }: Output) -> Self {
        let lines = serde_json::Deserializer::from_slice(&stdout).into_iter().map(Result::unwrap).collect();
        Self { code: status.code(), lines, stderr: String::from_utf8(stderr).unwrap() }
    }

    pub(crate) fn summary(&self) -> &Value {
        self.lines.last().unwrap_or(&Value::Null)
    }

    /// Returns the first value of this field.
    #[track_caller]
    pub(crate) fn field(&self, name: &str) -> &Value {
        self.lines.iter().find_map(|line| line.get(name)).unwrap_or_else(|| panic!("no {name}:\n{self}"))
    }

    #[track_caller]
    pub(crate) fn exits(&self, code: i32) -> &Self {
        assert_eq!(self.code, Some(code), "{self}");
        self
    }

    #[track_caller]
    pub(crate) fn passes(&self) -> &Self {
        assert_ne!(self.summary()["passed"], 0, "{self}");
        assert!(self.summary()["inconclusive"].as_u64() <= Some(0), "{self}");
        self.exits(0)
    }

    /// Nothing has failed, but the search or the scenario must be inconclusive for this reason.
    #[track_caller]
    pub(crate) fn is_inconclusive(&self, part: &str) -> &Self {
        let reasons =
            self.exits(3).lines.iter().flat_map(|line| [text(&line["objection"]), text(&line["reason"])]);
        assert_contains(&reasons.collect::<String>(), &[part]);
        self
    }

    /// Each run must have ended in a known failure, which leaves the search inconclusive.
    #[track_caller]
    pub(crate) fn is_all_known(&self) -> &Self {
        assert_eq!(self.summary()["failed"], 0, "{self}");
        self.is_inconclusive("no run passed")
    }

    /// The first violation must be of this check, and its message must have these parts.
    #[track_caller]
    pub(crate) fn violates(&self, check: &str, parts: &[&str]) -> &Self {
        let violation = self.exits(1).field("violation");
        assert_eq!(violation["check"], check, "{self}");
        assert_contains(text(&violation["message"]), parts);
        self
    }

    #[track_caller]
    pub(crate) fn about(&self) -> &Value {
        &self.field("violation")["about"]
    }

    /// The input must be invalid, and the error must have these parts.
    #[track_caller]
    pub(crate) fn is_rejected(&self, parts: &[&str]) {
        assert_contains(&self.exits(2).stderr, parts);
    }

    /// The trace must have an event for each of these parts, in this order.
    #[track_caller]
    pub(crate) fn shows(&self, parts: &[&str]) -> &Self {
        let mut events = self.lines.iter().filter(|line| line["kind"] != "step");
        for part in parts {
            assert!(
                events.any(|event| text(&event["text"]).contains(part)),
                "no event has {part:?}:\n{self}"
            );
        }
        self
    }

    /// Returns the lines that a server has logged.
    pub(crate) fn log_of(&self, server: u64) -> String {
        let lines = self.lines.iter().filter(|line| line["kind"] == "logged" && line["server"] == server);
        lines.flat_map(|line| [text(&line["message"]), "\n"]).collect()
    }

    /// Returns one field of all events of this kind.
    pub(crate) fn events(&self, kind: &str, field: &str) -> Vec<&str> {
        self.lines.iter().filter(|line| line["kind"] == kind).map(|event| text(&event[field])).collect()
    }

    /// The summary must list the first properties as checked, and the others as not checked.
    #[track_caller]
    pub(crate) fn lists(&self, checked: &[&str], unchecked: &[&str]) -> &Self {
        let lists = text(self.field("service_checks")).split_once("Not checked").unwrap();
        assert_contains(lists.0, checked);
        assert_contains(lists.1, unchecked);
        self
    }

    pub(crate) fn has_warning(&self, part: &str) -> bool {
        let warnings = self.lines.iter().filter_map(|line| line["coverage_warnings"].as_array());
        warnings.flatten().any(|warning| text(warning).contains(part)) || self.stderr.contains(part)
    }

    #[track_caller]
    pub(crate) fn warns(&self, part: &str) -> &Self {
        assert!(self.has_warning(part), "no warning has {part:?}:\n{self}");
        self
    }

    #[track_caller]
    pub(crate) fn has_injected(&self, fault: &str) -> &Self {
        assert!(Some(0) < self.field("faults")[fault]["effective"].as_u64(), "no {fault}:\n{self}");
        self
    }
}
