//! Why a run has failed, as data.
//!
//! Reports, signatures and the shrinker match on a [`FailureCause`], and never read a violation's message. A cause leaves out
//! the servers, terms and indexes, which differ between two runs that hit one bug. Those are in [`About`](super::About).
//!
//! Files of known failures store the names of *kinds* and *symptoms*, so these must not change. A kind is the way in
//! which a check fails, such as `no-leader`. A symptom gives the circumstances where a kind covers many bugs, such as
//! `after-restart`. Shrinking preserves the kind, but may change the symptom.

use serde::{Deserialize, Serialize};
use wavetank_process::LastOutput;

use crate::checking::names;

/// Why a run has failed.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum FailureCause {
    /// A check of the servers' states or messages has failed. It may be a user's check.
    Invariant(BrokenInvariant),
    /// A process has ended unexpectedly, or hangs. The check is `Panic`.
    Crash(Box<CrashedProcess>),
    /// The cluster has not recovered. The check is `Liveness`.
    Stall(Box<StuckCluster>),
    /// No order of the operations explains what a client was told. The check is `Linearizability`.
    Answer(Anomaly),
    /// A scenario expects something that does not hold. The check is `Expectation`.
    Step(FailedStep),
    /// The implementation, or the test of a service, says in its own words that something is wrong.
    Complaint(Complaint),
    /// A program on the pipe has failed a check of its own, and has exited.
    OwnCheck {
        /// The whole invariant, if the program states it.
        invariant: Option<String>,
    },
    /// A process uses something that wavetank cannot simulate.
    Unsupported,
    /// A problem of this computer has ended a process. The run is inconclusive.
    Host,
    /// A service has exceeded its budget of work. The run is inconclusive.
    OverBudget,
    /// A repetition of the run differs from it.
    Nondeterminism,
}

/// See [`FailureCause::Invariant`]. A check sets only the fields that tell its violations apart.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct BrokenInvariant {
    /// The broken [rule](crate::invariants), if implementations may deliberately break this part of the invariant.
    pub rule: Option<String>,
    /// The text of that part.
    pub clause: Option<String>,
    pub kind: Option<String>,
    pub symptom: Option<String>,
    /// An error that the implementation has returned.
    pub error: Option<String>,
}

/// See [`FailureCause::Crash`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CrashedProcess {
    pub kind: CrashKind,
    pub site: CrashSite,
    /// The templates of the other lines that tell this crash from similar ones, if the program's output was read.
    pub context: Option<Vec<String>>,
    /// Whether the process has exceeded the limit on its output.
    pub has_endless_output: bool,
    pub last_output: Option<LastOutput>,
}

/// How a process has ended.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum CrashKind {
    /// It has panicked, or has broken the protocol.
    #[default]
    Panicked,
    /// It has exited at an unknown place.
    Exited,
    Hung,
    OutOfMemory,
    /// The client of a binary has failed, and not its server.
    Client,
    /// It has aborted because of a broken invariant, whose kind this is. An operator error excuses the
    /// violation of that invariant, so only the crash is reported.
    Excused(String),
}

/// Where a process has crashed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum CrashSite {
    Known(Panicked),
    Unknown {
        /// The line of its output that names the error, or else its exit status.
        line: Option<String>,
        /// The same line, cut at 2,000 characters instead of 200.
        whole_line: Option<String>,
    },
}

/// A panic, or a crash of an implementation written in another language.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Panicked {
    /// The panic message.
    pub message: String,
    /// The source location of the panic.
    pub place: String,
    /// The function that panicked, if it is known and `place` does not name it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub function: Option<String>,
    /// The name of the function that called the one that panicked, if it is known.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub caller: Option<String>,
    /// The line that names the error, without the stack and the text that wavetank adds to `message`.
    #[serde(default)]
    pub error: String,
    /// The same line. A subprocess's line is cut at 2,000 characters here, and at 200 in `error`.
    #[serde(default)]
    pub whole_error: String,
    /// Whether the implementation is written in another language.
    pub is_program: bool,
}

/// See [`FailureCause::Stall`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StuckCluster {
    /// The broken rule, if the cluster works apart from that.
    pub rule: Option<String>,
    /// The demand that the cluster has missed.
    pub clause: Option<String>,
    /// What the final state lacks.
    pub kind: Option<String>,
    pub symptom: Option<String>,
    pub diagnosis: StallDiagnosis,
    /// A lone voter needs no message to be elected or to commit, so it runs different code.
    pub has_lone_voter: bool,
    /// It is empty for a Raft.
    pub outage: ServiceOutage,
}

/// What a stuck service has said.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ServiceOutage {
    /// The error with which its clients fail.
    pub error: Option<String>,
    /// The line with which a server has last exited.
    pub last_exit: Option<String>,
    /// The error of a function such as `Setup`, and the functions in which threads spin or wait.
    pub context: Option<Vec<String>>,
    /// The violation's message for a run that had no faults. It is not stored.
    pub message_without_faults: Option<String>,
}

/// Where a Raft is stuck, according to the trace of its run.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum StallDiagnosis {
    /// No trace was examined.
    #[default]
    NotExamined,
    /// The trace shows none of the known causes.
    NotFound,
    Found {
        /// Files of known failures store this.
        name: String,
        /// What the servers do, as a sentence.
        seen: String,
    },
}

/// See [`FailureCause::Answer`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Anomaly {
    /// What the client has seen, such as `stale-read`.
    pub symptom: Option<String>,
    /// For a service: what the read has returned, and whether later reads confirm that.
    pub context: Option<Vec<String>>,
    /// Set if a server has refused a write that took effect nevertheless: the rule that forbids this.
    pub refusal_rule: Option<String>,
    /// Whether the test enforces `refusal_rule`. Only then does [`FailureCause::rule`] return it.
    pub is_enforced: bool,
    /// Set if this stale answer has also broken a rule whose violations are allowed: the name of that rule.
    /// The answer is still not linearizable, so the run fails. This field is not stored in JSON.
    pub allowed_rule: Option<&'static str>,
}

/// See [`FailureCause::Step`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FailedStep {
    /// The step, as a scenario spells it.
    pub step: Option<String>,
    /// The rule that the step tests.
    pub rule: Option<String>,
    /// Only a step that has waited for progress is examined.
    pub diagnosis: StallDiagnosis,
}

/// See [`FailureCause::Complaint`].
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Complaint {
    pub kind: ComplaintKind,
    /// The reason that was given, or the name that the user has chosen.
    pub words: String,
    /// The invariant that a service has broken.
    pub clause: Option<String>,
    /// What else tells this complaint from others with the same words.
    pub context: Option<Vec<String>>,
}

/// Who complains, and how.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ComplaintKind {
    /// A process has stopped itself, although its disk is sound.
    Halt,
    /// A server has rejected a message as impossible.
    ImpossibleMessage,
    Assertion,
    ForbiddenLog,
    /// One of a service's own operations has failed the run.
    FailedOperation,
    /// Two such operations have seen different values.
    DifferentValues,
    /// The user's check has rejected the history.
    History,
}

impl FailureCause {
    /// Returns the rule after which the failure is named.
    pub fn rule(&self) -> Option<&str> {
        match self {
            Self::Invariant(BrokenInvariant { rule, .. }) | Self::Step(FailedStep { rule, .. }) => {
                rule.as_deref()
            }
            Self::Stall(stuck) => stuck.rule.as_deref(),
            Self::Answer(answer) => answer.refusal_rule.as_deref().filter(|_| answer.is_enforced),
            _ => None,
        }
    }

    /// Names the failure after this rule, or after none. A cause that cannot break a rule stays as it is.
    pub fn set_rule(&mut self, name: Option<&str>) {
        let name = name.map(str::to_owned);
        match self {
            Self::Invariant(BrokenInvariant { rule, .. }) | Self::Step(FailedStep { rule, .. }) => {
                *rule = name;
            }
            Self::Stall(stuck) => stuck.rule = name,
            Self::Answer(answer) => {
                answer.is_enforced = name.is_some();
                answer.refusal_rule = name.or(answer.refusal_rule.take());
            }
            _ => (),
        }
    }

    /// Returns the text of the violated part of the check's invariant.
    pub fn clause(&self) -> Option<&str> {
        match self {
            Self::Invariant(BrokenInvariant { clause, .. })
            | Self::Complaint(Complaint { clause, .. })
            | Self::OwnCheck { invariant: clause } => clause.as_deref(),
            Self::Stall(stuck) => stuck.clause.as_deref(),
            _ => None,
        }
    }

    /// Returns the name of the kind, if the check distinguishes several. That of an expectation is its step.
    pub fn kind(&self) -> Option<&str> {
        match self {
            Self::Invariant(BrokenInvariant { kind, .. }) | Self::Step(FailedStep { step: kind, .. }) => {
                kind.as_deref()
            }
            Self::Crash(crash) => crash.kind.name(),
            Self::Stall(stuck) => stuck.kind.as_deref(),
            Self::Complaint(complaint) => complaint.kind.name(),
            Self::Host => Some("host"),
            _ => None,
        }
    }

    pub fn symptom(&self) -> Option<&str> {
        match self {
            Self::Invariant(BrokenInvariant { symptom, .. }) | Self::Answer(Anomaly { symptom, .. }) => {
                symptom.as_deref()
            }
            Self::Stall(stuck) => stuck.symptom.as_deref(),
            _ => None,
        }
    }

    /// Returns a finer distinction within the kind, which shrinking preserves. It may differ between two failures
    /// that one bug has caused.
    pub fn detail(&self) -> Option<&str> {
        match self {
            Self::Crash(crash) => crash.has_endless_output.then_some("endless-output"),
            Self::Stall(stuck) => stuck.has_lone_voter.then_some("lone-voter"),
            Self::Answer(answer) => answer.refusal_rule.as_deref(),
            _ => None,
        }
    }

    /// Returns what else tells this failure from similar ones, such as the templates of the lines before a crash.
    pub fn context(&self) -> Option<&[String]> {
        match self {
            Self::Crash(crash) => crash.context.as_deref(),
            Self::Stall(stuck) => stuck.outage.context.as_deref(),
            Self::Answer(Anomaly { context, .. }) | Self::Complaint(Complaint { context, .. }) => {
                context.as_deref()
            }
            _ => None,
        }
    }

    pub fn diagnosis(&self) -> &StallDiagnosis {
        match self {
            Self::Stall(stuck) => &stuck.diagnosis,
            Self::Step(step) => &step.diagnosis,
            _ => &StallDiagnosis::NotExamined,
        }
    }

    /// Returns the place of a crash, if that is known.
    pub fn panic(&self) -> Option<&Panicked> {
        let Self::Crash(crash) = self else { return None };
        if let CrashSite::Known(panic) = &crash.site { Some(panic) } else { None }
    }

    pub fn crash_kind(&self) -> Option<&CrashKind> {
        if let Self::Crash(crash) = self { Some(&crash.kind) } else { None }
    }

    /// See [`Anomaly::allowed_rule`].
    pub fn allowed_rule(&self) -> Option<&'static str> {
        if let Self::Answer(answer) = self { answer.allowed_rule } else { None }
    }

    /// Returns `true` if wavetank or this computer is the cause, and not the implementation.
    pub fn is_limitation(&self) -> bool {
        matches!(self, Self::Unsupported | Self::Host)
    }
}

impl Default for FailureCause {
    /// An invariant that has neither parts nor kinds.
    fn default() -> Self {
        Self::Invariant(BrokenInvariant::default())
    }
}

impl Default for CrashSite {
    fn default() -> Self {
        Self::Unknown { line: None, whole_line: None }
    }
}

impl CrashKind {
    /// Returns its name in signatures and in JSON.
    pub fn name(&self) -> Option<&str> {
        match self {
            Self::Panicked => None,
            Self::Exited => Some("exited"),
            Self::Hung => Some("hung"),
            Self::OutOfMemory => Some("out-of-memory"),
            Self::Client => Some("client"),
            Self::Excused(kind) => Some(kind),
        }
    }

    /// Returns the kind that has this [name](Self::name).
    pub fn named(name: Option<&str>) -> Self {
        let Some(name) = name else { return Self::Panicked };
        let mut kinds = [Self::Exited, Self::Hung, Self::OutOfMemory, Self::Client].into_iter();
        kinds.find(|kind| kind.name() == Some(name)).unwrap_or_else(|| Self::Excused(name.to_owned()))
    }
}

impl StallDiagnosis {
    /// Returns the name of the cause that was found.
    pub fn name(&self) -> Option<&str> {
        if let Self::Found { name, .. } = self { Some(name) } else { None }
    }
}

impl Complaint {
    pub(crate) fn new(kind: ComplaintKind, words: impl Into<String>) -> Self {
        Self { kind, words: words.into(), clause: None, context: None }
    }
}

impl ComplaintKind {
    pub(super) const ALL: [Self; 7] = [
        Self::Halt,
        Self::ImpossibleMessage,
        Self::Assertion,
        Self::ForbiddenLog,
        Self::FailedOperation,
        Self::DifferentValues,
        Self::History,
    ];

    /// Returns the check under which such a complaint is reported.
    pub(crate) fn check(self) -> &'static str {
        match self {
            Self::Halt => names::HALT,
            Self::ImpossibleMessage => names::IMPOSSIBLE_MESSAGE,
            Self::Assertion | Self::ForbiddenLog | Self::FailedOperation | Self::DifferentValues => {
                names::ASSERTION
            }
            Self::History => names::HISTORY,
        }
    }

    /// Returns the name that tells it from the other kinds of its check.
    pub(super) fn name(self) -> Option<&'static str> {
        match self {
            Self::ForbiddenLog => Some("forbidden-log"),
            Self::FailedOperation => Some("operation-failed"),
            Self::DifferentValues => Some("values-differ"),
            Self::Halt | Self::ImpossibleMessage | Self::Assertion | Self::History => None,
        }
    }
}
