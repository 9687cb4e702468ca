//! Waits for a subprocess within limits, and finds out why it has ended.
//!
//! A program that answers lines of JSON and a service with its binary records share this.

use std::{
    cell::Cell,
    env, io, mem,
    os::unix::process::ExitStatusExt as _,
    sync::{LazyLock, OnceLock},
    thread,
    time::Duration,
};

use wavetank_process::{CrashCause, CrashInfo, log_line::without_colours};

use super::{
    blame::{cause_of, host_problem, is_killed_from_outside},
    group::ProcessGroup,
    logs::Printed,
    pipes::{Broken, Pipes, Wait},
};
use crate::crash::{Cause, Death, PrintedLine, legacy, running_functions};

/// How many seconds a program may compute or sleep before it answers.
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

/// How often the stack of a hanging Go program is sampled, and the pause between two samples.
const STACK_SAMPLES: usize = 50;
const SAMPLE_PAUSE: Duration = Duration::from_millis(2);

/// The patched Go runtime prints this after each sample. The other side is `adapters/go/internal/overlay`.
const END_OF_SAMPLE: &str = "wavetank: end of stack";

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
    let own_status = group.own_status();
    let status = last_status(group, pipes);
    if own_status.is_some_and(is_killed_from_outside) {
        return host_problem(format!("the process was killed from outside{status}"));
    }
    let death = match own_status.and_then(|status| status.signal()) {
        Some(number) => Death::Signal(format!("signal {number}")),
        None => Death::Exit(own_status.and_then(|status| status.code()).unwrap_or_default().into()),
    };
    let printed = pipes.errors.kept();
    let cause = Cause::read(&PrintedLine::all_in(&without_colours(&printed)));
    let mut crash =
        CrashInfo { report: format!("{what}{status}{}", cause.describe()), ..CrashInfo::default() };
    cause.identify(&death, &[], &mut crash);
    crash.cause = cause_of(&crash.whole_error);
    if crash.cause == CrashCause::Implementation {
        crash.former = Some(Box::new(legacy::of_standard_error(&printed, &status)));
    }
    crash
}

/// Describes a program that has not answered, by the place of its loop or else by its last lines.
pub(super) fn hang_of(group: &ProcessGroup, pipes: &mut Pipes) -> CrashInfo {
    let mut crash = CrashInfo { has_hung: true, ..CrashInfo::default() };
    crash.former = Some(Box::new(crash.clone()));
    let functions = Vec::from_iter(looping_go_functions(group, pipes).into_iter().map(|(name, _)| name));
    let printed = if functions.is_empty() { without_colours(&pipes.errors.kept()) } else { String::new() };
    Cause::read(&PrintedLine::all_in(&printed)).identify(&Death::Limit, &functions, &mut crash);
    crash
}

/// Returns the functions that stay on the stack of a Go program, each with its place. The first one has the loop,
/// whereas a single sample may begin in any function that the loop calls. Other programs end at the first sample.
fn looping_go_functions(group: &ProcessGroup, pipes: &mut Pipes) -> Vec<(String, String)> {
    let earlier = (mem::take(&mut pipes.errors), pipes.printed.take());
    let mut lasting = None::<Vec<(String, String)>>;
    for _ in 0..STACK_SAMPLES {
        pipes.errors.begin_anew();
        group.request_go_stack();
        let continues = pipes.read_errors_until(END_OF_SAMPLE, &mut Wait::at_most(TIME_FOR_STACKS));
        // The runtime may be between two goroutines.
        if let sample @ [_, ..] = &*running_functions(&pipes.errors.kept()) {
            let lasting = lasting.get_or_insert_with(|| sample.to_vec());
            lasting.retain(|(name, _)| sample.iter().any(|(other, _)| name == other));
        }
        if !continues {
            break;
        }
        thread::sleep(SAMPLE_PAUSE);
    }
    (pipes.errors, pipes.printed) = earlier;
    lasting.unwrap_or_default()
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
        let mut pipes = Pipes::of(&mut group.program)?;
        pipes.printed = Some(Printed::default());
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

    /// Takes what the subprocess has written to its standard error since the last call.
    pub fn take_errors(&mut self) -> Vec<u8> {
        self.pipes.read_waiting_errors();
        self.pipes.printed.as_mut().map(Printed::take).unwrap_or_default()
    }

    /// Returns the functions in which a Go program hangs, innermost first, each with its place. This may end it.
    pub fn looping_go_functions(&mut self) -> Vec<(String, String)> {
        looping_go_functions(&self.group, &mut self.pipes)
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
