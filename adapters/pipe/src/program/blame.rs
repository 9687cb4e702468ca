//! Recognises a subprocess that has ended through no fault of its own.

use std::{os::unix::process::ExitStatusExt as _, process::ExitStatus};

use rustix::process::Signal;
use wavetank_process::{CrashCause, CrashInfo};

/// The patched Go runtime marks a gap in the simulation with this prefix. It cannot send an answer at that
/// point. The other side is `adapters/go/internal/overlay/gap_patches.go`.
const GAP: &str = "fatal error: wavetank does not simulate ";

/// The errors of Go's runtime when it gets no thread, descriptors or address space.
const STARVED: [&str; 4] = [
    "fatal error: newosproc",
    "fatal error: runtime: netpollinit failed",
    "fatal error: runtime: eventfd failed",
    "fatal error: failed to reserve page summary memory",
];

/// The signals that users, job schedulers and the OOM killer send. A crash raises other signals.
const FROM_OUTSIDE: [Signal; 5] = [Signal::KILL, Signal::TERM, Signal::INT, Signal::HUP, Signal::XCPU];

/// A shell whose child is killed exits with this number plus the signal. So does the JVM when it is terminated.
const EXIT_FOR_SIGNAL: i32 = 128;

/// How a subprocess may show that it was killed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Killed {
    /// A service may choose any exit code after a simulated signal.
    BySignal,
    BySignalOrExitCode,
}

pub(super) fn is_killed_from_outside(status: ExitStatus, killed: Killed) -> bool {
    let of_code = status.code().filter(|_| killed == Killed::BySignalOrExitCode);
    let signal = status.signal().or(of_code.map(|code| code - EXIT_FOR_SIGNAL));
    FROM_OUTSIDE.iter().any(|outside| signal == Some(outside.as_raw()))
}

/// The cause of a crash with this error line.
pub(super) fn cause_of(error: &str) -> CrashCause {
    if error.starts_with(GAP) {
        CrashCause::Unsupported
    } else if STARVED.contains(&error) {
        CrashCause::Host
    } else {
        CrashCause::Implementation
    }
}

pub(super) fn host_problem(report: String) -> CrashInfo {
    CrashInfo { report, cause: CrashCause::Host, ..CrashInfo::default() }
}

#[cfg(test)]
mod tests {
    use std::panic::{AssertUnwindSafe, catch_unwind};

    use wavetank_process::Abort;

    use super::*;
    use crate::{
        input::ProgramInput,
        program::{Program, Subprocess},
    };

    fn cause_in_run(line: &str) -> CrashCause {
        let run = || {
            let program = Program::called(line, None);
            let mut program = program.borrow_mut();
            let report = program.ask(1, &ProgramInput::Stop(true)).unwrap_err();
            program.fail(report)
        };
        match *catch_unwind(AssertUnwindSafe(run)).unwrap_err().downcast().unwrap() {
            Abort::Crash(crash) => crash.cause,
            Abort::Host(_) => CrashCause::Host,
            Abort::Unsupported(_) => CrashCause::Unsupported,
            other => panic!("no crash: {other:?}"),
        }
    }

    #[test]
    fn programs_and_services_are_only_blamed_for_their_own_crashes() {
        for (script, cause) in [
            ("exit 1", CrashCause::Implementation),
            ("kill -s USR1 $$", CrashCause::Implementation),
            ("kill -s KILL $$", CrashCause::Host),
            ("echo panic: an earlier line >&2; kill -s TERM $$", CrashCause::Host),
            ("echo fatal error: newosproc >&2", CrashCause::Host),
            ("echo fatal error: wavetank does not simulate this >&2", CrashCause::Unsupported),
            // This one is killed by wavetank.
            ("exec sleep 5 >&- 2>&-", CrashCause::Implementation),
        ] {
            let line = format!("/bin/sh -c '{script}'");
            let mut service = Subprocess::start(&line, &[]).unwrap();
            assert_eq!(service.read(&mut Vec::new()).unwrap_err().cause, cause, "{script}");
            assert_eq!(cause_in_run(&line), cause, "{script}");
        }
        assert_eq!(cause_in_run("/bin/sh -c '/bin/sh -c \"kill -s KILL \\$\\$\"; exit'"), CrashCause::Host);
        assert_eq!(cause_in_run("./removed-since-its-trial"), CrashCause::Host);
    }
}
