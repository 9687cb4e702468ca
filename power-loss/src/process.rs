//! Runs the store in a subprocess by re-executing the current binary.
//!
//! The store is linked into the test binary, so the test starts that binary again, passing the
//! test's name and putting a [`Task`] in the environment. The subprocess reaches the same call to
//! [`run`](crate::PowerLoss::run), performs its task, and exits without returning from the call.

use std::{
    env,
    ffi::OsString,
    io::{self, Read as _},
    os::unix::process::CommandExt as _,
    process::{Child, Command, ExitStatus, Stdio},
    sync::mpsc,
    thread,
    time::Duration,
};

use rustix::process::{Pid, Signal, WaitId, WaitIdOptions, getpid, kill_process, kill_process_group, waitid};
use serde::{Deserialize, Serialize};

use crate::{
    global_sync,
    implementation::{Implementation, Recorder},
    items::ReadError,
    notes::{self, Note, note_call},
    place::Place,
    shared::NOTES_NAME,
};

const VARIABLE: &str = "WAVETANK_POWER_LOSS_TASK";

/// How long a store may take to open, write and read.
pub(crate) const LIMIT: Duration = Duration::from_secs(30);

/// What a process does for its test.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Task {
    Write(Recorder),
    Read,
}

/// Does the task of this process, if it works for this test, and then does not return. Otherwise
/// tells whether this process runs tests itself.
pub(crate) fn runs_tests(implementation: &dyn Implementation, place: &Place) -> bool {
    let Ok(order) = env::var(VARIABLE) else { return true };
    match serde_json::from_str::<(String, Task)>(&order) {
        Ok((test, task)) if test == place.id() => work(implementation, task),
        // It works for another test in the same function.
        _ => false,
    }
}

fn work(implementation: &dyn Implementation, task: Task) -> ! {
    end_with_the_test();
    global_sync::forbid_if_asked();
    let folder = env::current_dir().expect("the test has chosen a folder");
    let mut notes = folder.clone().into_os_string();
    notes.push(NOTES_NAME);
    notes::begin(notes.as_ref()).expect("the test takes notes");
    Note::Reached.send();
    match task {
        Task::Read => {
            note_call("`Implementation::read`");
            Note::Found(implementation.read(&folder)).send();
        }
        Task::Write(recorder) => {
            note_call("`Implementation::write`");
            if let Err(error) = implementation.write(&folder, &recorder) {
                Note::Found(Err(ReadError::DoesNotOpen(error))).send();
            }
        }
    }
    Note::Done.send();
    end()
}

/// Ends this process at once, as if it was killed, and with it those that the store has started. A
/// store that hangs while its process exits cannot prevent it, and one that saves something only
/// then does not get to it.
fn end() -> ! {
    _ = kill_process_group(getpid(), Signal::KILL);
    // Only in a debugger it has no group of its own.
    _ = kill_process(getpid(), Signal::KILL);
    loop {
        thread::park();
    }
}

/// Ends this process when its test has ended, or when it takes too long.
fn end_with_the_test() {
    let (ended, has_ended) = mpsc::channel();
    thread::spawn(move || {
        _ = io::stdin().read(&mut [0]);
        _ = ended.send(());
    });
    thread::spawn(move || {
        _ = has_ended.recv_timeout(LIMIT);
        end()
    });
}

/// How this program is started again, up to the same test.
#[derive(Clone, Debug)]
pub(crate) struct Again {
    test: String,
    arguments: Vec<OsString>,
}

impl Again {
    /// `None` if it is not known how to come to this place again.
    pub(crate) fn new(place: &Place) -> Option<Self> {
        let arguments = match place.thread.as_deref()? {
            "main" => env::args_os().skip(1).collect(),
            test => {
                let options = ["--exact", "--nocapture", "--include-ignored", "--test-threads=1"];
                [test.into()].into_iter().chain(options.map(OsString::from)).collect()
            }
        };
        Some(Self { test: place.id(), arguments })
    }

    pub(crate) fn command(&self, task: &Task) -> Command {
        let order =
            serde_json::to_string(&(&self.test, task)).expect("a task has nothing that JSON cannot express");
        let mut command = Command::new(env::current_exe().unwrap_or_else(|_| "/proc/self/exe".into()));
        command.args(&self.arguments).env(VARIABLE, order).process_group(0);
        command.stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::piped());
        command
    }
}

/// Waits until a process ends, and ends those that it has started. Returns what it has written to
/// stderr.
pub(crate) fn wait(mut process: Child) -> io::Result<(ExitStatus, String)> {
    // The process ends when this is closed.
    let _open = process.stdin.take();
    let mut errors = process.stderr.take().expect("stderr is a pipe");
    let errors = thread::spawn(move || {
        let mut bytes = Vec::new();
        _ = errors.read_to_end(&mut bytes);
        String::from_utf8_lossy(&bytes).into_owned()
    });
    let group = Pid::from_child(&process);
    // Its number stays its own until `wait`, so nothing else can be hit.
    waitid(WaitId::Pid(group), WaitIdOptions::EXITED | WaitIdOptions::NOWAIT)?;
    _ = kill_process_group(group, Signal::KILL);
    Ok((process.wait()?, errors.join().unwrap_or_default()))
}

/// Why a process has ended that has not done its task. `call` is what it did last.
pub(crate) fn failure(status: ExitStatus, errors: &str, call: &str) -> String {
    let is_told =
        |line: &&str| !line.is_empty() && !line.starts_with("note: ") && !line.starts_with("stack backtrace");
    let lines: Vec<_> = errors.lines().filter(is_told).take(4).collect();
    let lines = if lines.is_empty() { String::new() } else { format!(": {}", lines.join("\n  ")) };
    format!("terminated ({status}) in {call}{lines}")
}
