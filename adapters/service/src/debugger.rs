//! Waits until a debugger has attached to the real process of a server.

use std::{
    fs,
    io::{self, Write as _},
    thread,
    time::Duration,
};

const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// The simulation itself uses signals such as SIGSYS and SIGSEGV.
const PASS_SIGNALS: &str = "handle all nostop noprint pass";

fn is_still_alone(process: u32) -> bool {
    let status = fs::read_to_string(format!("/proc/{process}/status")).unwrap_or_default();
    status.contains("\nTracerPid:\t0\n") && !status.contains("\nState:\tZ")
}

/// Prints the command line of gdb with these commands. Attaching stops the process until the user continues it.
#[expect(clippy::disallowed_methods, reason = "a person is waited for, and the run stands still")]
pub(crate) fn wait(moment: &str, process: u32, commands: &[String]) {
    let commands = [PASS_SIGNALS].into_iter().chain(commands.iter().map(String::as_str));
    let words = commands.flat_map(|command| ["-ex", command]);
    let options = shlex::try_join(words).expect("a path has no zero byte");
    _ = writeln!(
        io::stderr(),
        "{moment} is waiting for a debugger. Attach one (perhaps with sudo), set breakpoints, and continue:\n  gdb -p {process} {options}"
    );
    while is_still_alone(process) {
        thread::sleep(POLL_INTERVAL);
    }
}

pub(crate) fn refuse(moment: &str) {
    _ = writeln!(
        io::stderr(),
        "warning: {moment} cannot wait for a debugger, because its process is not idle"
    );
}
