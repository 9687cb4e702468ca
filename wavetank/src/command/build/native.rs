//! Decides which executables and libraries are part of a build, and which programs consist of nothing else.

use std::{
    fs,
    path::{Path, PathBuf},
};

use wavetank_pipe::HostProcess;

use super::words_of;
use crate::command::programs;

/// The folders that the system's package manager owns. An update there does not make another build.
const OF_SYSTEM: [&str; 11] = [
    "/bin",
    "/sbin",
    "/lib",
    "/lib32",
    "/lib64",
    "/usr/bin",
    "/usr/sbin",
    "/usr/lib",
    "/usr/lib32",
    "/usr/lib64",
    "/usr/libexec",
];

pub(super) fn is_of_system(path: &Path) -> bool {
    OF_SYSTEM.iter().any(|folder| path.starts_with(folder))
}

/// The libraries of this process that do not belong to the system. An adapter in Rust may link its Raft as one.
pub(super) fn own_libraries() -> Vec<PathBuf> {
    let this = HostProcess::current();
    let executable = this.executable();
    let mut files = this.code_files();
    files.retain(|path| !is_of_system(path) && Some(path) != executable.as_ref());
    files.sort();
    files.dedup();
    files
}

/// A command line whose process shows all its code, unless it hands the work to another executable.
pub(super) enum Compiled {
    /// The path has no links.
    Executable(PathBuf),
    Jar,
}

impl Compiled {
    pub(super) fn of(program: &str) -> Option<Self> {
        let is_assignment = |word: &String| word.split_once('=').is_some_and(|(name, _)| !name.contains('/'));
        let words = Vec::from_iter(words_of(program).into_iter().skip_while(is_assignment));
        let (first, arguments) = words.split_first()?;
        let tool = first.rsplit('/').next().unwrap_or_default();
        if tool == "java" {
            return arguments.iter().any(|word| word == "-jar").then_some(Self::Jar);
        }
        // Interpreters, and installed tools such as `cargo`, run code from elsewhere.
        let whole = |path: &Path| fs::canonicalize(path).ok();
        let executable = whole(Path::new(first))?;
        let is_installed =
            programs::installed(tool).is_some_and(|path| whole(&path).as_ref() == Some(&executable));
        // A tool needs arguments, and is not given by a relative path. A user's own folder may be in `PATH` too.
        let is_tool = is_installed && Path::new(first).is_absolute() && !arguments.is_empty();
        let is_compiled = first.contains('/') && programs::is_compiled(&executable);
        (is_compiled && !is_tool && !programs::is_interpreter(tool)).then_some(Self::Executable(executable))
    }

    pub(super) fn is_run_by(&self, process: &HostProcess) -> bool {
        process.executable().is_some_and(|running| match self {
            Self::Executable(path) => running == *path,
            Self::Jar => running.ends_with("java"),
        })
    }
}

/// Whether a helper process runs an executable of the user's, or has ended. Any other may interpret unknown files.
pub(super) fn is_compiled_helper(process: &HostProcess) -> bool {
    process.executable().is_none_or(|path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        !is_of_system(&path) && !programs::is_interpreter(&name)
    })
}
