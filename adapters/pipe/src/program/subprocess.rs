//! Waits for a subprocess within limits, and finds out why it has ended.
//!
//! A program that answers lines of JSON and a service with its binary records share this.

use std::{
    cell::Cell,
    env, io,
    sync::{LazyLock, OnceLock},
    time::Duration,
};

use wavetank_process::CrashInfo;

use super::{
    blame::{cause_of, host_problem, is_killed_from_outside},
    errors::{LastWords, StandardError},
    go_stack::without_registers,
    group::ProcessGroup,
    pipes::{Broken, Pipes, Wait},
};
use crate::text::shortened;

/// The maximum number of characters in [`CrashInfo::error`]. Files of known failures depend on this number.
const SHORT_ERROR: usize = 200;

/// How many seconds a program may take to answer.
pub static ANSWER_SECONDS: LazyLock<u64> = LazyLock::new(|| {
    let set = env::var("WAVETANK_ANSWER_SECONDS").ok().and_then(|seconds| seconds.parse().ok());
    set.filter(|seconds| 0 < *seconds).unwrap_or(10)
});

pub(super) const RAISE_TIME: &str =
    "\n  if it is just slow, set WAVETANK_ANSWER_SECONDS to raise the timeout";

/// How long a program that has failed may take to write its last words.
const LAST_WORDS: Duration = Duration::from_millis(50);

/// How long a hanging program may take to print its stacks.
const TIME_FOR_STACKS: Duration = Duration::from_secs(1);

/// Returns whether the run on this thread has been cancelled.
static IS_ABANDONED: OnceLock<fn() -> bool> = OnceLock::new();

thread_local! {
    static HANGS: Cell<u64> = const { Cell::new(0) };
    static IS_DEBUGGED: Cell<bool> = const { Cell::new(false) };
}

/// While this is set, the runs on this thread wait for an answer for as long as a person may debug.
pub fn set_debugged(is_debugged: bool) {
    IS_DEBUGGED.set(is_debugged);
}

/// Registers a cancellation check. A run stops waiting for an answer as soon as `is_abandoned`
/// returns `true` on the run's thread. Only the first call has an effect.
pub fn stop_waiting_when(is_abandoned: fn() -> bool) {
    IS_ABANDONED.get_or_init(|| is_abandoned);
}

/// Returns the number of programs that were killed on this thread because they did not answer.
pub fn hangs() -> u64 {
    HANGS.get()
}

pub(super) fn count_hang() {
    HANGS.set(HANGS.get() + 1);
}

/// How long a run waits for one answer.
pub(super) fn wait_for_run() -> Wait {
    const WEEK: u64 = 7 * 24 * 3_600;
    let wait = Wait::at_most(Duration::from_secs(if IS_DEBUGGED.get() { WEEK } else { *ANSWER_SECONDS }));
    match IS_ABANDONED.get() {
        Some(&is_abandoned) => Wait { is_abandoned, ..wait },
        None => wait,
    }
}

/// Ends a program, and returns its exit status in brackets.
pub(super) fn last_status(group: &mut ProcessGroup, pipes: &mut Pipes) -> String {
    // The program may be about to end by itself, and its last output may still be on the way.
    pipes.read_last_errors(LAST_WORDS);
    let status = group.kill();
    pipes.read_last_errors(LAST_WORDS);
    status.map(|status| format!(" ({status})")).unwrap_or_default()
}

/// Describes the crash of a program that has closed its pipes, and ends it. The report begins with `what`.
pub(super) fn crash_of(group: &mut ProcessGroup, pipes: &mut Pipes, what: &str) -> CrashInfo {
    // Check this before we kill the process, or the signal could be our own.
    let is_killed = group.own_status().is_some_and(is_killed_from_outside);
    let status = last_status(group, pipes);
    if is_killed {
        return host_problem(format!("the process was killed from outside{status}"));
    }
    let what = format!("{what}{status}");
    described(&pipes.errors, &what).unwrap_or(CrashInfo {
        report: what,
        error: status,
        ..CrashInfo::default()
    })
}

/// Describes a crash by what a program has printed last. The report begins with `what`.
pub fn crash_in(printed: &str, what: &str) -> Option<CrashInfo> {
    let mut errors = StandardError::default();
    errors.add(printed.as_bytes());
    described(&errors, what)
}

fn described(errors: &StandardError, what: &str) -> Option<CrashInfo> {
    let LastWords { error: whole_error, place, function, caller, callers } = errors.crash()?;
    let mut what = format!("{what}: {whole_error}");
    if let Some(place) = &place {
        what += &format!("\n  crashed at: {}", without_registers(place));
        what.extend(callers.iter().map(|caller| format!("\n  called from: {}", without_registers(caller))));
    }
    let error = shortened(&whole_error, SHORT_ERROR);
    let cause = cause_of(&error);
    Some(CrashInfo {
        report: what,
        cause,
        place,
        function,
        caller,
        error,
        whole_error,
        ..CrashInfo::default()
    })
}

/// A subprocess that exchanges bytes with the simulator. It is killed when this is dropped.
#[derive(Debug)]
pub struct Subprocess {
    group: ProcessGroup,
    pipes: Pipes,
    /// The time that is left for the present input.
    wait: Wait,
}

impl Subprocess {
    /// Starts a command line with only these environment variables.
    pub fn start(line: &str, environment: &[(&str, &str)]) -> io::Result<Self> {
        let mut group = ProcessGroup::start(line, Some(environment))?;
        let pipes = Pipes::of(&mut group.program)?;
        Ok(Self { group, pipes, wait: wait_for_run() })
    }

    /// Begins the time limit for an input.
    pub fn begin_input(&mut self) {
        self.wait = wait_for_run();
    }

    /// Waits for the answer to the present input even if the run is cancelled.
    pub fn ignore_cancellation(&mut self) {
        self.wait = Wait::at_most(self.wait.left);
    }

    /// Sends bytes. An error describes how the subprocess has ended.
    pub fn write(&mut self, bytes: &[u8]) -> Result<(), Box<CrashInfo>> {
        self.pipes.write(bytes, &mut self.wait).map_err(|broken| self.end(&broken))
    }

    /// Waits for more output, and adds it to `unread`.
    pub fn read(&mut self, unread: &mut Vec<u8>) -> Result<(), Box<CrashInfo>> {
        self.pipes.read_more(&mut self.wait).map_err(|broken| self.end(&broken))?;
        unread.append(&mut self.pipes.unread);
        Ok(())
    }

    /// Ends a Go program that hangs, and returns the stack of its running goroutine, innermost first.
    pub fn end_with_go_stack(&mut self) -> Vec<String> {
        self.pipes.errors.begin_anew();
        self.group.request_go_stacks();
        self.pipes.read_last_errors(TIME_FOR_STACKS);
        self.pipes.errors.running_frames()
    }

    fn end(&mut self, broken: &Broken) -> Box<CrashInfo> {
        if let Broken::Closed = broken {
            // A busy computer must not cut the stack short, or the same crash would have no place.
            self.pipes.read_last_errors(self.wait.left);
            return Box::new(crash_of(&mut self.group, &mut self.pipes, "the process ended"));
        }
        if let Broken::Other(error) = broken {
            return Box::new(host_problem(format!("the pipe to the process failed: {error}")));
        }
        if let Broken::Silent = broken {
            count_hang();
        }
        let report =
            format!("the process was still busy with one input after {} s{RAISE_TIME}", *ANSWER_SECONDS);
        Box::new(CrashInfo { report, has_hung: true, ..CrashInfo::default() })
    }
}
