//! The form of a violation in JSON reports and in stored explorations.
//!
//! Users' scripts read it, so it may only gain fields. It has one object, `about`, for both [`About`] and the
//! [`FailureCause`], and the name of the check says which cause that is.

use std::ops::Not;

use serde::{Deserialize, Serialize};
use wavetank_process::LastOutput;

use super::Violation;
use crate::checking::{
    checks::{
        About, Anomaly, BrokenInvariant, Complaint, ComplaintKind, CrashKind, CrashSite, CrashedProcess,
        FailedStep, FailureCause, Panicked, ServiceOutage, StallDiagnosis, StuckCluster,
    },
    names,
};

#[derive(Serialize, Deserialize)]
pub(super) struct JsonViolation {
    check: String,
    event: u64,
    message: String,
    about: JsonAbout,
}

#[derive(Serialize, Deserialize)]
struct JsonAbout {
    #[serde(flatten)]
    involved: About,
    #[serde(flatten)]
    cause: JsonCause,
}

/// The fields of all causes. Some have a different meaning for each cause:
///
/// | cause | `reason` | `error` | `detail` |
/// |---|---|---|---|
/// | `Invariant` | | `error` | |
/// | `Crash` | `line` of an unknown site | its `whole_line` | set if `has_endless_output` |
/// | `Stall` | `outage.last_exit` | `outage.error` | set if `has_lone_voter` |
/// | `Answer` | | | `refusal_rule`, which is also in `rule` if it is enforced |
/// | `Complaint` | `words` | | |
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct JsonCause {
    #[serde(skip_serializing_if = "Option::is_none")]
    rule: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    clause: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    kind: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    diagnosis: Option<JsonDiagnosis>,
    #[serde(skip_serializing_if = "Option::is_none")]
    detail: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    symptom: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    reason: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    context: Option<Vec<String>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    panic: Option<Panicked>,
    #[serde(skip_serializing_if = "Option::is_none")]
    last_output: Option<LastOutput>,
    #[serde(skip_serializing_if = "Not::not")]
    is_self_reported: bool,
}

/// Both texts are empty if no cause was found.
#[derive(Default, Serialize, Deserialize)]
struct JsonDiagnosis {
    name: String,
    seen: String,
}

impl JsonViolation {
    /// Leaves out the long fields that the message repeats.
    pub(super) fn abridged(mut self) -> Self {
        self.about.involved.sent = None;
        self.about.cause.panic = None;
        self.about.cause.last_output = None;
        self
    }
}

impl From<Violation> for JsonViolation {
    fn from(Violation { check, event, message, cause, about }: Violation) -> Self {
        Self { check, event, message, about: JsonAbout { involved: about, cause: JsonCause::of(cause) } }
    }
}

impl From<JsonViolation> for Violation {
    fn from(JsonViolation { check, event, message, about }: JsonViolation) -> Self {
        Self { cause: about.cause.into_cause(&check), check, event, message, about: about.involved }
    }
}

impl JsonCause {
    fn of(cause: FailureCause) -> Self {
        let common = Self {
            rule: cause.rule().map(str::to_owned),
            clause: cause.clause().map(str::to_owned),
            kind: cause.kind().map(str::to_owned),
            diagnosis: match cause.diagnosis().clone() {
                StallDiagnosis::NotExamined => None,
                StallDiagnosis::NotFound => Some(JsonDiagnosis::default()),
                StallDiagnosis::Found { name, seen } => Some(JsonDiagnosis { name, seen }),
            },
            detail: cause.detail().map(str::to_owned),
            symptom: cause.symptom().map(str::to_owned),
            context: cause.context().map(<[String]>::to_vec),
            ..Self::default()
        };
        match cause {
            FailureCause::Invariant(broken) => Self { error: broken.error, ..common },
            FailureCause::Crash(crash) => {
                let common = Self { last_output: crash.last_output, ..common };
                match crash.site {
                    CrashSite::Known(panic) => Self { panic: Some(panic), ..common },
                    CrashSite::Unknown { line, whole_line } => {
                        Self { reason: line, error: whole_line, ..common }
                    }
                }
            }
            FailureCause::Stall(stuck) => {
                Self { error: stuck.outage.error, reason: stuck.outage.last_exit, ..common }
            }
            FailureCause::Complaint(complaint) => Self { reason: Some(complaint.words), ..common },
            FailureCause::OwnCheck { .. } => Self { is_self_reported: true, ..common },
            _ => common,
        }
    }

    pub(super) fn into_cause(self, check: &str) -> FailureCause {
        let Self { rule, clause, kind, detail, symptom, error, reason, context, panic, last_output, .. } =
            self;
        let diagnosis = match self.diagnosis {
            None => StallDiagnosis::NotExamined,
            Some(JsonDiagnosis { name, .. }) if name.is_empty() => StallDiagnosis::NotFound,
            Some(JsonDiagnosis { name, seen }) => StallDiagnosis::Found { name, seen },
        };
        match check {
            // A program may give its own check any name.
            _ if self.is_self_reported => FailureCause::OwnCheck { invariant: clause },
            names::PANIC => FailureCause::Crash(Box::new(CrashedProcess {
                kind: CrashKind::named(kind.as_deref()),
                site: panic.map_or(CrashSite::Unknown { line: reason, whole_line: error }, CrashSite::Known),
                context,
                has_endless_output: detail.is_some(),
                last_output,
            })),
            names::LIVENESS => {
                let outage =
                    ServiceOutage { error, last_exit: reason, context, message_without_faults: None };
                let has_lone_voter = detail.is_some();
                FailureCause::Stall(Box::new(StuckCluster {
                    rule,
                    clause,
                    kind,
                    symptom,
                    diagnosis,
                    has_lone_voter,
                    outage,
                }))
            }
            names::LINEARIZABILITY => FailureCause::Answer(Anomaly {
                symptom,
                context,
                is_enforced: rule.is_some(),
                refusal_rule: rule.or(detail),
                allowed_rule: None,
            }),
            names::EXPECTATION => FailureCause::Step(FailedStep { step: kind, rule, diagnosis }),
            names::UNSUPPORTED if kind.as_deref() == FailureCause::Host.kind() => FailureCause::Host,
            names::UNSUPPORTED => FailureCause::Unsupported,
            names::OVER_BUDGET => FailureCause::OverBudget,
            names::DETERMINISM => FailureCause::Nondeterminism,
            _ => {
                let is_meant = |it: &ComplaintKind| it.check() == check && it.name() == kind.as_deref();
                match ComplaintKind::ALL.into_iter().find(is_meant).zip(reason) {
                    Some((kind, words)) => {
                        FailureCause::Complaint(Complaint { kind, words, clause, context })
                    }
                    None => FailureCause::Invariant(BrokenInvariant { rule, clause, kind, symptom, error }),
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::{Value, json};

    use super::*;

    /// Returns the cause that these fields stand for, after checking that it is written with the same fields.
    fn read(check: &str, mut about: Value) -> FailureCause {
        for involved in ["servers", "terms", "indexes"] {
            about[involved] = json!([2]);
        }
        let stored = json!({"check": check, "event": 7, "message": "it is wrong", "about": about});
        let violation: Violation = serde_json::from_value(stored.clone()).unwrap();
        assert_eq!(serde_json::to_value(&violation).unwrap(), stored);
        violation.cause
    }

    #[test]
    fn each_cause_keeps_its_fields() {
        let panic =
            json!({"message": "a", "place": "b", "error": "c", "whole_error": "d", "is_program": true});
        let output = json!({"lines": ["a"], "recent": 1, "functions": [], "is_exit_of_service": true});
        let hang =
            read("Panic", json!({"kind": "hung", "panic": panic, "context": [], "last_output": output}));
        assert_eq!(hang.crash_kind(), Some(&CrashKind::Hung));
        let exit =
            read("Panic", json!({"kind": "exited", "detail": "endless-output", "reason": "a", "error": "b"}));
        assert_eq!((exit.crash_kind(), exit.panic()), (Some(&CrashKind::Exited), None));

        let outage = json!({"kind": "a", "clause": "b", "symptom": "c", "error": "d", "reason": "e", "context": ["f"]});
        assert!(matches!(read("Liveness", outage), FailureCause::Stall(_)));
        let unexplained = json!({"detail": "lone-voter", "diagnosis": {"name": "", "seen": ""}});
        assert_eq!(*read("Liveness", unexplained).diagnosis(), StallDiagnosis::NotFound);
        let step = json!({"kind": "a", "rule": "b", "diagnosis": {"name": "c", "seen": "d"}});
        assert_eq!(read("Expectation", step).diagnosis().name(), Some("c"));

        assert_eq!(read("Linearizability", json!({"detail": "a", "symptom": "b"})).rule(), None);
        assert_eq!(read("Linearizability", json!({"detail": "a", "rule": "a"})).rule(), Some("a"));
        let log = read(
            "Assertion",
            json!({"kind": "forbidden-log", "reason": "a", "clause": "b", "context": ["c"]}),
        );
        assert!(matches!(log, FailureCause::Complaint(Complaint { kind: ComplaintKind::ForbiddenLog, .. })));
        assert!(matches!(
            read("Assertion", json!({"is_self_reported": true, "clause": "a"})),
            FailureCause::OwnCheck { .. }
        ));
        assert!(matches!(
            read("Recovery", json!({"symptom": "a", "error": "b"})),
            FailureCause::Invariant(_)
        ));
        assert_eq!(read("Unsupported", json!({"kind": "host"})), FailureCause::Host);
        assert_eq!(read("Unsupported", json!({})), FailureCause::Unsupported);
    }
}
