//! Catches panics in a simulated process, along with their message and location. Such a panic is
//! reported as a violation instead of crashing the simulator.

use std::{
    any::Any,
    cell::{Cell, RefCell},
    fmt::Display,
    panic::{self, AssertUnwindSafe, Location},
    sync::Once,
};

use wavetank_pipe::{CommittedRemoved, FailedCheck};
use wavetank_process::{CrashCause, CrashInfo, ProgramMistake, StaleSnapshot, Unsupported};

use crate::checking::{
    checks::{About, Panicked, Violation},
    names,
};

/// The rule `committed-kept` says the same, but a program cannot declare that it breaks it.
const COMMITTED_KEPT: &str = "a server never removes entries that it knows are committed";

const APPLIED_KEPT: &str = "a server ignores a snapshot that ends before its applied index";

/// The kind of a violation that the host machine has caused.
const HOST: &str = "host";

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
    /// A program in another language has broken the protocol.
    OfProgram { words: String },
    /// Such a program, or a task on a runtime of its own, has crashed or hung.
    Crashed(Box<CrashInfo>),
    /// Such a program has removed a committed entry, and cannot go on.
    Removed(CommittedRemoved),
    /// A Raft has installed a snapshot that is older than its state machine.
    RolledBack(StaleSnapshot),
    /// A program in another language has checks of its own, and one of them has failed.
    Reported(FailedCheck),
    /// The process uses something that wavetank cannot simulate. Earlier releases may have reported a crash instead.
    Unsupported(String, Option<Box<CrashInfo>>),
    /// The real computer has failed to run the process.
    OfHost(String),
}

impl Panic {
    /// The check under which this is reported.
    pub(crate) fn check(&self) -> &str {
        match self {
            Self::InRust { .. } | Self::OfProgram { .. } | Self::Crashed(_) => names::PANIC,
            Self::Removed(_) | Self::RolledBack(_) => names::MONOTONIC,
            Self::Reported(failed) => &failed.check,
            Self::Unsupported(..) | Self::OfHost(_) => names::UNSUPPORTED,
        }
    }

    /// Says that `who` has panicked.
    pub(crate) fn message_for(&self, who: impl Display) -> String {
        match self {
            Self::InRust { words, place } => format!("{words} ({who} panicked at {place})"),
            Self::OfProgram { words } => format!("{who} runs {words}"),
            Self::Crashed(crash) => format!("{who} runs {}", crash.report),
            Self::Removed(CommittedRemoved { report: words, .. })
            | Self::Reported(FailedCheck { message: words, .. }) => format!("{who}: {words}"),
            Self::RolledBack(StaleSnapshot { last, applied }) => {
                format!("{who} installed a snapshot up to {last}, but had already applied index {applied}")
            }
            Self::Unsupported(words, _) => format!("this is a wavetank limitation, not a bug: {who} {words}"),
            Self::OfHost(words) => format!(
                "this is a problem of this computer, not a bug: {who} runs {words}\n  check its free memory \
                 and its limits (`ulimit -a`), and run again, perhaps with fewer threads"
            ),
        }
    }

    /// What this is about, apart from its server.
    pub(crate) fn about(&self) -> About {
        match self {
            Self::Removed(removed) => {
                let (clause, kind) = (Some(COMMITTED_KEPT.into()), Some("committed-entry-removed".into()));
                About { clause, kind, ..About::default() }.indexes([removed.index])
            }
            Self::RolledBack(snapshot) => About {
                clause: Some(APPLIED_KEPT.into()),
                kind: Some("stale-snapshot-installed".into()),
                indexes: [snapshot.last.index, snapshot.applied].into(),
                ..About::default()
            },
            Self::Reported(FailedCheck { invariant, .. }) => About {
                clause: invariant.as_deref().map(Box::from),
                is_self_reported: true,
                ..About::default()
            },
            Self::Unsupported(_, Some(crash)) => {
                About { former: Some(Box::new(Self::Crashed(crash.clone()).about())), ..About::default() }
            }
            Self::OfHost(_) => About { kind: Some(HOST.into()), ..About::default() },
            Self::Crashed(crash) if crash.former.is_some() => {
                let describe = |read: &CrashInfo| {
                    let cause = crash.cause;
                    let about =
                        Self::Crashed(Box::new(CrashInfo { former: None, cause, ..read.clone() })).about();
                    let kind = if crash.is_of_client { Some(names::CLIENT.into()) } else { about.kind };
                    About { kind, context: read.context.clone().map(Box::from), ..about }
                };
                let former = crash.former.clone().map(|former| Box::new(Self::Crashed(former).about()));
                let of_version_3 = crash.of_version_3.as_deref().map(describe).map(Box::new);
                About { former, of_version_3, ..describe(crash) }
            }
            Self::Crashed(crash) if crash.place.is_none() => About {
                kind: Some(exceeded_limit(crash).unwrap_or("exited").into()),
                detail: (crash.cause == CrashCause::EndlessOutput).then(|| "endless-output".into()),
                error: Some(crash.whole_error.as_str().into()).filter(|_| !crash.whole_error.is_empty()),
                reason: Some(crash.error.as_str().into()),
                ..About::default()
            },
            Self::Crashed(crash) if crash.has_hung => {
                let kind = exceeded_limit(crash).map(Box::from);
                About { kind, panic: self.details().map(Box::new), ..About::default() }
            }
            _ => About { panic: self.details().map(Box::new), ..About::default() },
        }
    }

    /// What tells this panic from others; `None` if it has no place.
    fn details(&self) -> Option<Panicked> {
        match self {
            Self::InRust { words, place } => {
                let error = words.lines().next().unwrap_or_default();
                Some(Panicked {
                    message: words.clone(),
                    place: place.clone(),
                    function: None,
                    caller: None,
                    error: error.to_owned(),
                    whole_error: error.to_owned(),
                    is_program: false,
                })
            }
            Self::Crashed(crash) => {
                let CrashInfo { report, place, function, caller, error, whole_error, .. } = &**crash;
                Some(Panicked {
                    message: report.clone(),
                    place: place.clone()?,
                    function: function.clone(),
                    caller: caller.clone(),
                    error: error.clone(),
                    whole_error: if whole_error.is_empty() { error } else { whole_error }.clone(),
                    is_program: true,
                })
            }
            Self::OfProgram { .. }
            | Self::Removed(_)
            | Self::RolledBack(_)
            | Self::Reported(_)
            | Self::Unsupported(..)
            | Self::OfHost(_) => None,
        }
    }

    fn new(payload: &dyn Any, location: Option<&Location<'_>>) -> Self {
        if let Some(ProgramMistake(words)) = payload.downcast_ref() {
            return Self::OfProgram { words: words.clone() };
        }
        if let Some(removed) = payload.downcast_ref::<CommittedRemoved>() {
            return Self::Removed(removed.clone());
        }
        if let Some(snapshot) = payload.downcast_ref::<StaleSnapshot>() {
            return Self::RolledBack(*snapshot);
        }
        if let Some(failed) = payload.downcast_ref::<FailedCheck>() {
            return Self::Reported(failed.clone());
        }
        if let Some(Unsupported(words)) = payload.downcast_ref() {
            return Self::Unsupported(words.clone(), None);
        }
        if let Some(crash) = payload.downcast_ref::<CrashInfo>() {
            return match crash.cause {
                CrashCause::Unsupported => {
                    Self::Unsupported(format!("runs {}", crash.report), crash.former.clone())
                }
                CrashCause::Host => Self::OfHost(crash.report.clone()),
                CrashCause::Implementation | CrashCause::OutOfMemory | CrashCause::EndlessOutput => {
                    Self::Crashed(Box::new(crash.clone()))
                }
            };
        }
        let words = payload.downcast_ref::<&str>().copied();
        let words = words.or_else(|| payload.downcast_ref::<String>().map(String::as_str));
        Self::InRust {
            words: words.unwrap_or("a panic without a message").to_owned(),
            place: location.map_or_else(|| "an unknown location".to_owned(), ToString::to_string),
        }
    }
}

/// The kind of the violation, if the process has exceeded one of wavetank's limits.
pub(crate) fn exceeded_limit(crash: &CrashInfo) -> Option<&'static str> {
    match crash.cause {
        CrashCause::OutOfMemory => Some("out-of-memory"),
        _ => crash.has_hung.then_some("hung"),
    }
}

impl Violation {
    /// Returns `true` if the cause is a problem of this computer, such as a process that was killed from outside.
    #[must_use]
    pub fn is_of_host(&self) -> bool {
        self.about.kind.as_deref() == Some(HOST)
    }

    /// Returns `true` if this violation terminated a process. In that case, the recorded state of
    /// the process is the one from before its last input.
    #[must_use]
    pub fn ends_process(&self) -> bool {
        [names::PANIC, names::UNSUPPORTED].contains(&&*self.check)
            || self.about.is_self_reported
            || matches!(self.about.clause.as_deref(), Some(COMMITTED_KEPT | APPLIED_KEPT))
    }
}

/// Installs a hook, once, that prints nothing for panics that are caught here.
fn install_hook() {
    static HOOK: Once = Once::new();
    HOOK.call_once(|| {
        let previous = panic::take_hook();
        panic::set_hook(Box::new(move |info| {
            if CATCHING.get() {
                CAUGHT.set(Some(Panic::new(info.payload(), info.location())));
            } else {
                previous(info);
            }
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

/// Returns the text that a user's function renders, or else its panic. Only traced runs render, so this
/// must not change the run.
pub(crate) fn rendered(render: impl FnOnce() -> String) -> String {
    catch(render).unwrap_or_else(|panic| panic.message_for("rendering"))
}

#[cfg(test)]
mod tests {
    use std::panic::{panic_any, resume_unwind};

    use super::ProgramMistake;

    #[test]
    fn a_caught_panic_has_its_message_and_location() {
        let panic = super::catch(|| panic!("no room for {}", 7)).unwrap_err();
        let told = panic.message_for("n1");
        assert!(told.starts_with("no room for 7 (n1 panicked at ") && told.contains("panics.rs:"), "{told}");
        assert!(
            panic
                .details()
                .is_some_and(|details| details.message == "no room for 7" && told.contains(&details.place))
        );
        let mistake = ProgramMistake("./raft: it has ended".to_owned());
        let panic = super::catch(|| panic_any(mistake)).unwrap_err();
        assert_eq!(panic.message_for("n1"), "n1 runs ./raft: it has ended");
        assert_eq!(super::catch(|| 3), Ok(3));
    }

    #[test]
    fn a_panic_that_the_hook_has_not_seen_keeps_its_message() {
        let panic = super::catch(|| resume_unwind(Box::new("no room"))).unwrap_err();
        assert_eq!(panic.message_for("n1"), "no room (n1 panicked at an unknown location)");
    }
}
