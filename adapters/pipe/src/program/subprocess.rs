//! Waits for a subprocess within limits, and finds out why it has ended.
//!
//! A program that answers lines of JSON and a service with its binary records share this.

use std::{env, io, mem, os::unix::process::ExitStatusExt as _, sync::LazyLock, thread, time::Duration};

use wavetank_process::{
    CrashInfo,
    log_line::without_colours,
    waiting::{
        self, count_hang,
        earlier_hangs::{self, Loop},
    },
};

use super::{
    blame::{Killed, cause_of, host_problem, is_killed_from_outside},
    group::ProcessGroup,
    logs::Printed,
    pipes::{Broken, Pipes, Wait},
};
use crate::crash::{Cause, Death, PrintedLine, Stack, last_output, running_functions};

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

/// How long a run waits for one answer.
pub(super) fn wait_for_run() -> Wait {
    const WEEK: u64 = 7 * 24 * 3_600;
    let wait =
        Wait::at_most(Duration::from_secs(if waiting::is_debugged() { WEEK } else { *ANSWER_SECONDS }));
    Wait { is_abandoned: waiting::is_abandoned, ..wait }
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
pub(super) fn crash_of(group: &mut ProcessGroup, pipes: &mut Pipes, what: &str, killed: Killed) -> CrashInfo {
    // Check this before we kill the process, or the signal could be our own.
    let own_status = group.own_status();
    let status = last_status(group, pipes);
    if own_status.is_some_and(|status| is_killed_from_outside(status, killed)) {
        return host_problem(format!("the process was killed from outside{status}"));
    }
    let death = match own_status.and_then(|status| status.signal()) {
        Some(number) => Death::Signal(format!("signal {number}")),
        None => Death::Exit(own_status.and_then(|status| status.code()).unwrap_or_default().into()),
    };
    let printed = pipes.errors.kept();
    let cause = Cause::read(&PrintedLine::all_in(&without_colours(&printed)), &Stack::default());
    let mut crash =
        CrashInfo { report: format!("{what}{status}{}", cause.describe()), ..CrashInfo::default() };
    cause.identify(&death, &mut crash);
    crash.cause = cause_of(&crash.whole_error);
    crash.last_output = Some(last_output(&PrintedLine::all_in(&printed), &Stack::default(), &status));
    crash
}

/// Describes a program that has not answered, by the place of its loop or else by its last lines.
pub(super) fn hang_of(group: &ProcessGroup, pipes: &mut Pipes) -> CrashInfo {
    let mut crash = CrashInfo { has_hung: true, ..CrashInfo::default() };
    let functions = sample_go_stack(group, pipes).names();
    let printed = if functions.is_empty() { without_colours(&pipes.errors.kept()) } else { String::new() };
    let stack = Stack { functions, ..Stack::default() };
    Cause::read(&PrintedLine::all_in(&printed), &stack).identify(&Death::Limit, &mut crash);
    crash
}

/// What samples of a stack have shown.
#[derive(Debug)]
struct Samples {
    /// The functions that stay on it, each with its place. The first one has the loop, whereas a single sample may
    /// begin in any function that the loop calls.
    lasting: Vec<(String, String)>,
    /// Only programs with wavetank's Go runtime survive a sample.
    has_survived: bool,
}

impl Samples {
    fn names(&self) -> Loop {
        self.lasting.iter().map(|(name, _)| name.clone()).collect()
    }
}

fn sample_go_stack(group: &ProcessGroup, pipes: &mut Pipes) -> Samples {
    let mut has_survived = true;
    let earlier = (mem::take(&mut pipes.errors), pipes.printed.take());
    let mut lasting = None::<Vec<(String, String)>>;
    for _ in 0..STACK_SAMPLES {
        pipes.errors.begin_anew();
        group.request_go_stack();
        has_survived = pipes.read_errors_until(END_OF_SAMPLE, &mut Wait::at_most(TIME_FOR_STACKS));
        // The runtime may be between two goroutines.
        if let sample @ [_, ..] = &*running_functions(&pipes.errors.kept()) {
            let lasting = lasting.get_or_insert_with(|| sample.to_vec());
            lasting.retain(|(name, _)| sample.iter().any(|(other, _)| name == other));
        }
        if !has_survived {
            break;
        }
        thread::sleep(SAMPLE_PAUSE);
    }
    (pipes.errors, pipes.printed) = earlier;
    Samples { lasting: lasting.unwrap_or_default(), has_survived }
}

/// A subprocess that exchanges bytes with the simulator. It is killed when this is dropped.
#[derive(Debug)]
pub struct Subprocess {
    group: ProcessGroup,
    pipes: Pipes,
    /// The time that is left for the present input.
    wait: Wait,
    command_line: String,
    earlier_hangs: Vec<Loop>,
    /// The time that follows `wait`, unless the program turns out to be in one of those loops.
    further_time: Duration,
    /// The samples that have shown such a loop.
    repeated_hang: Option<Samples>,
}

impl Drop for Subprocess {
    fn drop(&mut self) {
        self.group.note_loaded_code();
    }
}

impl Subprocess {
    /// Starts a command line with only these environment variables.
    pub fn start(line: &str, environment: &[(&str, &str)]) -> io::Result<Self> {
        let mut group = ProcessGroup::start(line, Some(environment))?;
        let mut pipes = Pipes::of(&mut group.program)?;
        pipes.printed = Some(Printed::default());
        Ok(Self {
            group,
            pipes,
            wait: wait_for_run(),
            command_line: line.to_owned(),
            earlier_hangs: earlier_hangs::of(line),
            further_time: Duration::ZERO,
            repeated_hang: None,
        })
    }

    /// Begins the time limit for an input.
    pub fn begin_input(&mut self) {
        self.wait = wait_for_run();
        if !self.earlier_hangs.is_empty() {
            let whole = self.wait.left;
            self.wait.left = earlier_hangs::limit(whole);
            self.further_time = whole - self.wait.left;
        }
    }

    /// Waits for the answer to the present input even if the run is cancelled.
    pub fn ignore_cancellation(&mut self) {
        self.wait = Wait::at_most(self.wait.left);
    }

    /// Sends bytes. An error describes how the subprocess has ended.
    pub fn write(&mut self, bytes: &[u8]) -> Result<(), Box<CrashInfo>> {
        // A part of the bytes may have been sent when the wait ends, so it cannot be resumed.
        self.wait.left += self.further_time;
        let written = self.pipes.write(bytes, &mut self.wait);
        self.further_time = self.further_time.min(self.wait.left);
        self.wait.left -= self.further_time;
        written.map_err(|broken| self.end(&broken))
    }

    /// Waits for more output, and adds it to `unread`.
    pub fn read(&mut self, unread: &mut Vec<u8>) -> Result<(), Box<CrashInfo>> {
        while let Err(broken) = self.pipes.read_more(&mut self.wait) {
            if !matches!(broken, Broken::Silent) || !self.prolong_wait() {
                return Err(self.end(&broken));
            }
        }
        unread.append(&mut self.pipes.unread);
        Ok(())
    }

    /// Grants the rest of the time limit, unless there is none, or the program is where it has hung before.
    fn prolong_wait(&mut self) -> bool {
        if self.further_time.is_zero() {
            return false;
        }
        let samples = sample_go_stack(&self.group, &mut self.pipes);
        if self.earlier_hangs.contains(&samples.names()) {
            earlier_hangs::note_early_end();
            self.repeated_hang = Some(samples);
            return false;
        }
        self.wait.left = mem::take(&mut self.further_time);
        true
    }

    /// Takes what the subprocess has written to its standard error since the last call.
    pub fn take_errors(&mut self) -> Vec<u8> {
        self.pipes.read_waiting_errors();
        self.pipes.printed.as_mut().map(Printed::take).unwrap_or_default()
    }

    /// Returns the functions in which a Go program hangs, innermost first, each with its place. This may end it.
    pub fn looping_go_functions(&mut self) -> Vec<(String, String)> {
        let samples =
            self.repeated_hang.take().unwrap_or_else(|| sample_go_stack(&self.group, &mut self.pipes));
        if samples.has_survived && !samples.lasting.is_empty() && self.wait.left.is_zero() {
            earlier_hangs::remember(&self.command_line, samples.names());
        }
        samples.lasting
    }

    fn end(&mut self, broken: &Broken) -> Box<CrashInfo> {
        if let Broken::Closed = broken {
            // A busy computer must not cut the stack short, or the same crash would have no place.
            self.pipes.read_last_errors(self.wait.left + self.further_time);
            return Box::new(crash_of(
                &mut self.group,
                &mut self.pipes,
                "the process ended",
                Killed::BySignal,
            ));
        }
        if let Broken::Other(error) = broken {
            return Box::new(host_problem(format!("the pipe to the process failed: {error}")));
        }
        if let Broken::Silent = broken {
            count_hang();
        }
        let report = match self.repeated_hang {
            Some(_) => {
                format!("the process was still busy with one input, where it has hung before{RAISE_TIME}")
            }
            None => {
                format!("the process was still busy with one input after {} s{RAISE_TIME}", *ANSWER_SECONDS)
            }
        };
        Box::new(CrashInfo { report, has_hung: true, ..CrashInfo::default() })
    }
}
