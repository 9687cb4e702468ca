//! Starts a program in its own process group, and kills every process in that group when done.
//!
//! Invariant: a group never outlives this process, no matter how this process exits. Since no
//! cleanup code runs after `kill -9`, each group has a guard: a shell that reads from a pipe whose
//! write end is held only by this process. When the operating system closes that end, the guard
//! kills its group.

use std::{
    io,
    os::unix::process::CommandExt as _,
    process::{Child, Command, ExitStatus, Stdio},
    sync::atomic::{AtomicUsize, Ordering},
    thread,
    time::Duration,
};

use rustix::{
    io::Errno,
    process::{Pid, Signal, kill_process_group},
};

use super::{
    launcher::launch,
    loaded::note_loaded_code,
    processes::HostProcess,
    variables::first_items,
    words::{plain_words, script},
};

/// The shell. It is not looked up, since `PATH` may lack it.
const SHELL: &str = "/bin/sh";

/// What the guard does. These commands are built into every shell. Signal 16 asks for a Go stack.
const GUARD: &str = "trap '' 16; read -r line; kill -s KILL 0";

/// How many groups there are.
static GROUPS: AtomicUsize = AtomicUsize::new(0);

/// Returns `true` if a program's subprocess is running for any thread.
pub fn is_any_running() -> bool {
    0 < GROUPS.load(Ordering::Relaxed)
}

/// A program, and all processes that it has started. They are killed when this is dropped.
#[derive(Debug)]
pub(super) struct ProcessGroup {
    /// The process of the program. Its three standard streams are pipes.
    pub(super) program: Child,
    /// The leader of the group. Until it is reaped, no other group can get its number.
    guard: Option<Child>,
}

impl ProcessGroup {
    /// Starts the program with this command line. If an `environment` is given, it replaces ours.
    pub(super) fn start(line: &str, environment: Option<&[(&str, &str)]>) -> io::Result<Self> {
        let mut guard = Command::new(SHELL)
            .args(["-c", GUARD])
            .process_group(0)
            .stdin(Stdio::piped())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()?;
        match spawn(line, environment, Pid::from_child(&guard)) {
            Ok(program) => {
                GROUPS.fetch_add(1, Ordering::Relaxed);
                Ok(Self { program, guard: Some(guard) })
            }
            Err(error) => {
                // This closes the guard's input, so it ends.
                _ = guard.wait();
                Err(error)
            }
        }
    }

    /// How the program has ended, unless it is still running after a short wait. A process closes its
    /// pipes a moment before it has a status.
    pub(super) fn own_status(&mut self) -> Option<ExitStatus> {
        const PAUSE: Duration = Duration::from_millis(1);
        const ATTEMPTS: usize = 500;
        for _ in 0..ATTEMPTS {
            if let Some(status) = self.program.try_wait().ok()? {
                return Some(status);
            }
            thread::sleep(PAUSE);
        }
        None
    }

    /// Notes the files of code that the program and its descendants have loaded, if those are watched.
    pub(super) fn note_loaded_code(&self) {
        // Once the program is reaped, another process may have its number.
        if self.guard.is_some() {
            note_loaded_code(|| HostProcess::with_id(self.program.id()).with_descendants());
        }
    }

    /// Makes a Go program print its stack, even behind a wrapper script. Unlike SIGQUIT, this signal cannot be
    /// caught in Go, and leaves no core files of the other processes. Only the patched runtime survives it.
    pub(super) fn request_go_stack(&self) {
        #[cfg(target_os = "linux")]
        if let Some(guard) = &self.guard {
            _ = kill_process_group(Pid::from_child(guard), Signal::STKFLT);
        }
    }

    /// Kills all processes of the group, and returns how the program has ended.
    pub(super) fn kill(&mut self) -> io::Result<ExitStatus> {
        if let Some(mut guard) = self.guard.take() {
            _ = kill_process_group(Pid::from_child(&guard), Signal::KILL);
            // The program may have left the group for one of its own, as `timeout` does. Until it is
            // reaped, no other group can get its number.
            if let Ok(None) = self.program.try_wait() {
                _ = kill_process_group(Pid::from_child(&self.program), Signal::KILL);
                _ = self.program.kill();
            }
            _ = guard.wait();
            GROUPS.fetch_sub(1, Ordering::Relaxed);
        }
        self.program.wait()
    }
}

impl Drop for ProcessGroup {
    fn drop(&mut self) {
        _ = self.kill();
    }
}

/// Starts a program in this group, through a shell only if its command line needs one.
fn spawn(line: &str, environment: Option<&[(&str, &str)]>, group: Pid) -> io::Result<Child> {
    let items = if environment.is_none() { first_items() } else { Vec::new() };
    let line = &items.iter().fold(line.to_owned(), |line, item| item.added_to(&line));
    let spawn = |program: &str, arguments: &[String]| {
        let mut command = Command::new(program);
        command.envs(items.iter().map(|item| (item.variable, item.value())));
        if let Some(variables) = environment {
            command.env_clear().envs(variables.iter().copied());
        }
        command
            .args(arguments)
            .process_group(group.as_raw_nonzero().get())
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped());
        // Only a service has an environment of its own, and its files are simulated.
        if environment.is_some() { command.spawn() } else { launch(command) }
    };
    let Some(words) = plain_words(line) else {
        return spawn(SHELL, &["-c".to_owned(), script(line)]);
    };
    match spawn(&words[0], &words[1..]) {
        // By convention, an executable text without `#!` is a shell script.
        Err(error) if Errno::from_io_error(&error) == Some(Errno::NOEXEC) => spawn(SHELL, &words),
        started => started,
    }
}
