//! Catches panics in a simulated process, along with their message and location. Such a panic is
//! reported as a violation instead of crashing the simulator.

use std::{
    any::Any,
    cell::{Cell, RefCell},
    fmt::Display,
    panic::{self, AssertUnwindSafe, Location},
    sync::Once,
};

use wavetank_process::{Abort, Broken, CrashCause, CrashInfo, FailedCheck};

use crate::checking::{
    checks::{
        About, BrokenInvariant, CrashKind, CrashSite, CrashedProcess, FailureCause, Panicked, Violation,
    },
    names,
};

/// How the abort for a broken invariant is reported.
struct Invariant {
    broken: Broken,
    check: &'static str,
    kind: &'static str,
    /// `None` if the check's own invariant says it.
    clause: Option<&'static str>,
}

const INVARIANTS: [Invariant; 9] = [
    // The rule `committed-kept` says the same, but a program cannot declare that it breaks it.
    Invariant {
        broken: Broken::CommittedRemoved,
        check: names::MONOTONIC,
        kind: "committed-entry-removed",
        clause: Some("a server never removes entries that it knows are committed"),
    },
    Invariant {
        broken: Broken::StaleSnapshot,
        check: names::MONOTONIC,
        kind: "stale-snapshot-installed",
        clause: Some("a server ignores a snapshot that ends before its applied index"),
    },
    Invariant {
        broken: Broken::TermOrder,
        check: names::LOG_MATCHING,
        kind: "terms-decrease",
        clause: Some(
            "the terms in a log never decrease: a follower removes all entries after a conflicting one",
        ),
    },
    Invariant {
        broken: Broken::OverlappingChanges,
        check: names::CONFIGURATION_SAFETY,
        kind: "overlapping-changes",
        clause: Some("a change of the voters is complete before the next one begins"),
    },
    Invariant {
        broken: Broken::SkippedJoint,
        check: names::CONFIGURATION_SAFETY,
        kind: "joint-skipped",
        clause: Some(
            "if old and new majorities can be disjoint, a joint configuration of both lies between them",
        ),
    },
    Invariant {
        broken: Broken::InvalidMembers,
        check: names::CONFIGURATION_SAFETY,
        kind: "invalid-members",
        clause: Some("a configuration has voters, and none of them is also a learner"),
    },
    Invariant {
        broken: Broken::SnapshotData,
        check: names::SNAPSHOT_DURABILITY,
        kind: "wrong-data",
        clause: Some("a snapshot's data is the state at its index"),
    },
    Invariant {
        broken: Broken::SnapshotNotStored,
        check: names::SNAPSHOT_DURABILITY,
        kind: "not-stored",
        clause: Some("a server stores a snapshot that replaces its log"),
    },
    Invariant { broken: Broken::Adapter, check: names::ADAPTER, kind: "incomplete", clause: None },
];

fn invariant_of(broken: Broken) -> &'static Invariant {
    INVARIANTS.iter().find(|invariant| invariant.broken == broken).expect("each invariant has a row")
}

thread_local! {
    /// The panic of the process that is being called on this thread, if it has panicked.
    static CAUGHT: RefCell<Option<Panic>> = const { RefCell::new(None) };
    static CATCHING: Cell<bool> = const { Cell::new(false) };
}

/// Why a process has ended.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Panic {
    /// Rust code has panicked.
    InRust { words: String, place: String },
    /// The process has reported why it cannot continue.
    Aborted(Abort),
}

impl Panic {
    fn new(payload: &dyn Any, location: Option<&Location<'_>>) -> Self {
        if let Some(abort) = payload.downcast_ref::<Abort>() {
            return Self::Aborted(abort.clone());
        }
        let words = payload.downcast_ref::<&str>().copied();
        let words = words.or_else(|| payload.downcast_ref::<String>().map(String::as_str));
        Self::InRust {
            words: words.unwrap_or("a panic without a message").to_owned(),
            place: location.map_or_else(|| "an unknown location".to_owned(), ToString::to_string),
        }
    }

    /// Whether wavetank or the host is the cause, and not the implementation.
    pub(crate) fn is_limitation(&self) -> bool {
        matches!(self, Self::Aborted(Abort::Unsupported(_) | Abort::Host(_)))
    }

    /// Returns the crash of a subprocess or of another thread, if this is one.
    pub(crate) fn crash(&self) -> Option<&CrashInfo> {
        let Self::Aborted(Abort::Crash(crash)) = self else { return None };
        Some(crash)
    }

    /// The check under which this is reported.
    pub(crate) fn check(&self) -> &str {
        let Self::Aborted(abort) = self else { return names::PANIC };
        match abort {
            Abort::Crash(_) | Abort::ProtocolError(_) => names::PANIC,
            Abort::Broken { invariant, .. } => invariant_of(*invariant).check,
            Abort::FailedCheck(failed) => &failed.check,
            Abort::Unsupported(_) | Abort::Host(_) => names::UNSUPPORTED,
        }
    }

    /// Says that `who` has panicked.
    pub(crate) fn message_for(&self, who: impl Display) -> String {
        match self {
            Self::InRust { words, place } => format!("{words} ({who} panicked at {place})"),
            Self::Aborted(abort) => message_of_abort(abort, who),
        }
    }

    pub(crate) fn cause(&self) -> FailureCause {
        match self {
            Self::InRust { words, place } => FailureCause::Crash(Box::new(crash_in_rust(words, place))),
            Self::Aborted(abort) => cause_of_abort(abort),
        }
    }

    /// The cause if an operator's error excuses the check. A broken invariant then counts only as a crash.
    pub(crate) fn excused_cause(&self) -> FailureCause {
        let Self::Aborted(Abort::Broken { invariant, .. }) = self else { return self.cause() };
        let kind = CrashKind::Excused(invariant_of(*invariant).kind.to_owned());
        FailureCause::Crash(Box::new(CrashedProcess { kind, ..CrashedProcess::default() }))
    }

    /// What this is about, apart from its server.
    pub(crate) fn about(&self) -> About {
        let Self::Aborted(Abort::Broken { indexes, .. }) = self else { return About::default() };
        About::default().indexes(indexes.iter().copied())
    }
}

fn message_of_abort(abort: &Abort, who: impl Display) -> String {
    match abort {
        Abort::Crash(crash) => format!("{who} runs {}", crash.report),
        Abort::ProtocolError(words) => format!("{who} runs {words}"),
        Abort::Broken { invariant: Broken::Adapter, message, .. } => {
            format!("the adapter of {who} {message}")
        }
        // Like the message of the check `Monotonic` for the same bug.
        Abort::Broken { invariant: Broken::CommittedRemoved, message, .. } => format!("{who}: {message}"),
        Abort::Broken { message, .. } => format!("{who} {message}"),
        Abort::FailedCheck(failed) => format!("{who}: {}", failed.message),
        Abort::Unsupported(words) => format!("this is a wavetank limitation, not a bug: {who} {words}"),
        Abort::Host(words) => format!(
            "this is a problem of this computer, not a bug: {who} runs {words}\n  check its free memory \
             and its limits (`ulimit -a`), and run again, perhaps with fewer threads"
        ),
    }
}

fn crash_in_rust(words: &str, place: &str) -> CrashedProcess {
    let error = words.lines().next().unwrap_or_default();
    let panic = Panicked {
        message: words.to_owned(),
        place: place.to_owned(),
        function: None,
        caller: None,
        error: error.to_owned(),
        whole_error: error.to_owned(),
        is_program: false,
    };
    CrashedProcess { site: CrashSite::Known(panic), ..CrashedProcess::default() }
}

fn cause_of_abort(abort: &Abort) -> FailureCause {
    match abort {
        Abort::Crash(crash) => FailureCause::Crash(Box::new(crash_of_program(crash))),
        Abort::ProtocolError(_) => FailureCause::Crash(Box::default()),
        Abort::Broken { invariant, .. } => {
            let Invariant { kind, clause, .. } = *invariant_of(*invariant);
            let clause = clause.map(str::to_owned);
            FailureCause::Invariant(BrokenInvariant {
                clause,
                kind: Some(kind.to_owned()),
                ..BrokenInvariant::default()
            })
        }
        Abort::FailedCheck(FailedCheck { invariant, .. }) => {
            FailureCause::OwnCheck { invariant: invariant.clone() }
        }
        Abort::Host(_) => FailureCause::Host,
        Abort::Unsupported(_) => FailureCause::Unsupported,
    }
}

fn crash_of_program(crash: &CrashInfo) -> CrashedProcess {
    let CrashInfo { report, place, function, caller, error, whole_error, .. } = crash;
    let kind = match place {
        _ if crash.is_of_client => CrashKind::Client,
        Some(_) => exceeded_limit(crash).unwrap_or(CrashKind::Panicked),
        None => exceeded_limit(crash).unwrap_or(CrashKind::Exited),
    };
    let whole_line = (!whole_error.is_empty()).then(|| whole_error.clone());
    let site = match place {
        None => CrashSite::Unknown { line: Some(error.clone()), whole_line },
        Some(place) => CrashSite::Known(Panicked {
            message: report.clone(),
            place: place.clone(),
            function: function.clone(),
            caller: caller.clone(),
            error: error.clone(),
            whole_error: whole_line.unwrap_or_else(|| error.clone()),
            is_program: true,
        }),
    };
    CrashedProcess {
        kind,
        site,
        context: crash.context.clone(),
        has_endless_output: place.is_none() && crash.cause == CrashCause::EndlessOutput,
        last_output: crash.last_output.clone(),
    }
}

/// The kind of the crash, if the process has exceeded one of wavetank's limits.
pub(crate) fn exceeded_limit(crash: &CrashInfo) -> Option<CrashKind> {
    match crash.cause {
        CrashCause::OutOfMemory => Some(CrashKind::OutOfMemory),
        _ => crash.has_hung.then_some(CrashKind::Hung),
    }
}

impl Violation {
    /// Returns `true` if this violation terminated a process. In that case, the recorded state of
    /// the process is the one from before its last input.
    #[must_use]
    pub fn ends_process(&self) -> bool {
        match &self.cause {
            FailureCause::Crash(_)
            | FailureCause::OwnCheck { .. }
            | FailureCause::Unsupported
            | FailureCause::Host => true,
            FailureCause::Invariant(broken) => {
                INVARIANTS.iter().any(|it| self.check == it.check && broken.kind.as_deref() == Some(it.kind))
            }
            _ => false,
        }
    }
}

const ABORT_ADVICE: &str = "wavetank cannot report or shrink this failure, because the Cargo profile has \
    `panic = \"abort\"`. Remove that line, or build with CARGO_PROFILE_RELEASE_PANIC=unwind";

/// Installs a hook, once, that prints nothing for panics that are caught here.
fn install_hook() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if !CATCHING.get() {
                return previous(info);
            }
            let panic = Panic::new(info.payload(), info.location());
            // The process ends now, so there will be no report.
            if cfg!(panic = "abort") {
                eprintln!("error: {}\n{ABORT_ADVICE}", panic.message_for("a simulated server"));
            }
            CAUGHT.set(Some(panic));
        }));
    });
}

/// Calls `act`. A panic is returned with its message and place.
pub(crate) fn catch<T>(act: impl FnOnce() -> T) -> Result<T, Panic> {
    install_hook();
    let before = CATCHING.replace(true);
    let result = panic::catch_unwind(AssertUnwindSafe(act));
    CATCHING.set(before);
    // The process may have replaced the hook.
    result.map_err(|payload| CAUGHT.take().unwrap_or_else(|| Panic::new(&*payload, None)))
}

/// Like [`catch`], but keeps the place of an earlier panic that has yet to reach its own `catch`.
pub(crate) fn catch_nested<T>(act: impl FnOnce() -> T) -> Result<T, Panic> {
    let earlier = CAUGHT.take();
    let result = catch(act);
    CAUGHT.set(earlier);
    result
}

/// Returns the text that a user's function renders, or else its panic. Only traced runs render, so this
/// must not change the run.
pub(crate) fn rendered(render: impl FnOnce() -> String) -> String {
    catch(render).unwrap_or_else(|panic| panic.message_for("rendering"))
}

#[cfg(test)]
mod tests {
    use std::panic::resume_unwind;

    use super::Abort;

    #[test]
    fn a_caught_panic_has_its_message_and_location() {
        let panic = super::catch(|| panic!("no room for {}", 7)).unwrap_err();
        let told = panic.message_for("n1");
        assert!(told.starts_with("no room for 7 (n1 panicked at ") && told.contains("panics.rs:"), "{told}");
        assert!(
            panic
                .cause()
                .panic()
                .is_some_and(|details| details.message == "no room for 7" && told.contains(&details.place))
        );
        let error = Abort::ProtocolError("./raft: it has ended".to_owned());
        let panic = super::catch(|| error.raise()).unwrap_err();
        assert_eq!(panic.message_for("n1"), "n1 runs ./raft: it has ended");
        assert_eq!(super::catch(|| 3), Ok(3));
    }

    #[test]
    fn a_panic_that_the_hook_has_not_seen_keeps_its_message() {
        let panic = super::catch(|| resume_unwind(Box::new("no room"))).unwrap_err();
        assert_eq!(panic.message_for("n1"), "no room (n1 panicked at an unknown location)");
    }
}
