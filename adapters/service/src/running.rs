//! One start of a service, as [its supervisor](crate::process) sees it: a Go service, or a binary with its client.

use wavetank_pipe::{
    Subprocess,
    crash::{Death, Stack},
};
use wavetank_process::{Context, CrashCause, CrashInfo, service::Thread};

use crate::{
    linux::Linux,
    messages::{ServiceEvent, ServiceInput},
    start::Start,
};

/// The most characters of a log line that the report of a crash quotes.
pub(crate) const QUOTED_CHARACTERS: usize = 2_000;

/// What the end of a process has shown. [Its log](crate::log) may explain more.
#[derive(Default)]
pub(crate) struct End {
    pub(crate) crash: CrashInfo,
    /// `None` after a crash.
    pub(crate) exit: Option<Exit>,
    /// `None` if the log has nothing to add to `crash`.
    pub(crate) death: Option<Death>,
    pub(crate) stack: Stack,
    /// What a Go service has last written to its real standard error. The report quotes that already.
    pub(crate) last_errors: Option<String>,
    /// Whether a runtime may have printed a panic before it ended the process in this way.
    pub(crate) may_be_panic: bool,
    /// What the simulation has denied just before. It becomes the second line of the report.
    pub(crate) suspect: Option<String>,
    /// The last lines of the report.
    pub(crate) notes: Vec<String>,
}

pub(crate) type Ended = Box<End>;

#[derive(Clone, Copy)]
pub(crate) struct Exit {
    pub(crate) code: i64,
    pub(crate) manner: Manner,
}

#[derive(Clone, Copy)]
pub(crate) enum Manner {
    Plain,
    /// From within a function such as Go's `log.Fatal`.
    FatalError,
}

pub(crate) fn crashed(crash: CrashInfo) -> Ended {
    Box::new(End { crash, ..End::default() })
}

pub(crate) fn ended(cause: CrashCause, report: String) -> Ended {
    crashed(CrashInfo { report, cause, ..CrashInfo::default() })
}

/// Starts a real process. A failure is the host's fault.
pub(crate) fn start_process(command: &str, environment: &[(&str, &str)]) -> Result<Subprocess, Ended> {
    Subprocess::start(command, environment)
        .map_err(|error| ended(CrashCause::Host, format!("the process cannot be started: {error}")))
}

/// Starts a service. Its first input is [`ServiceInput::Start`].
pub(crate) type Launcher = Box<dyn Fn(&Start<'_>) -> Result<Box<dyn Running>, Ended>>;

/// A service on the simulated Linux. Its real processes are killed when this is dropped.
pub(crate) trait Running {
    /// Begins an input at this time on the server's clock.
    fn give(&mut self, input: ServiceInput<'_>, now: u64, linux: &mut Linux) -> Result<(), Ended>;

    /// Serves system calls until there is another event.
    fn next(&mut self, linux: &mut Linux, context: &mut Context<'_>) -> Result<ServiceEvent, Ended>;

    /// Comes before the first input for which the setup's result is known, unless that is empty.
    fn keep_setup_result(&mut self, result: &str);

    /// Takes what the service has printed without a system call that the simulator sees.
    fn take_println(&mut self) -> Vec<u8> {
        Vec::new()
    }

    /// Whether something may have happened in the kernel that wakes a thread.
    fn needs_input(&self, linux: &Linux) -> bool;

    /// Returns the server's threads between two inputs, or after its end. It is empty if they cannot be read.
    fn threads(&mut self) -> Vec<Thread>;

    /// Lets the server wait for a debugger before it next runs. `moment` names the server and the event.
    fn await_debugger(&mut self, moment: String);

    /// Lets it stop looking for places at which to hold a thread.
    fn end_preemption(&mut self) -> Result<(), Ended>;
}
