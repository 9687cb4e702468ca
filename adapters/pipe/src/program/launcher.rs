//! Lets the command decide how the processes of programs are started, so that it can watch which files they read.

use std::{
    io,
    process::{Child, Command},
    sync::{Mutex, PoisonError},
};

/// Does what [`Command::spawn`] does.
type Launcher = fn(Command) -> io::Result<Child>;

static LAUNCHER: Mutex<Option<Launcher>> = Mutex::new(None);

/// Sets the function that starts programs from now on.
pub fn set_launcher(launcher: Option<Launcher>) {
    *LAUNCHER.lock().unwrap_or_else(PoisonError::into_inner) = launcher;
}

pub(super) fn launch(mut command: Command) -> io::Result<Child> {
    let launcher = *LAUNCHER.lock().unwrap_or_else(PoisonError::into_inner);
    match launcher {
        Some(launcher) => launcher(command),
        None => command.spawn(),
    }
}
