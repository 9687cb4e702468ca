//! Unpacks the Go module that is embedded in the executable into the user's cache. The module's
//! `wavetank-go` script does everything else, just as it does in a clone of the repository.

use std::{env, fs, io, path::PathBuf, process::Command};

use wavetank_process::StateHasher;

use super::mistake::Mistake;
use crate::files::{io::write, mistake::plainly};

/// The path and the text of each file. `build.rs` writes this list.
const FILES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/go_module.rs"));

/// Returns a command that runs the module's script, with no arguments yet.
///
/// # Errors
/// Returns an error if the module cannot be written.
pub(super) fn script() -> Result<Command, Mistake> {
    let mut script = Command::new("/bin/sh");
    script.arg(unpack()?.join("wavetank-go"));
    // Its messages name the command that the user has typed.
    script.env("WAVETANK_GO_NAME", format!("{} go", super::invocation::command()));
    Ok(script)
}

/// Returns the error to report when the script cannot be started.
pub(super) fn spawn_error(source: &io::Error) -> Mistake {
    Mistake::new(format!("cannot start /bin/sh, which is needed to build a Raft in Go: {}", plainly(source)))
}

/// Writes the module, and returns its folder. Each version of the module has its own.
fn unpack() -> Result<PathBuf, Mistake> {
    let mut hasher = StateHasher::default();
    hasher.add(&FILES);
    let folder = cache()?.join(format!("module-{:032x}", hasher.digest()));
    for (name, text) in FILES {
        let path = folder.join(name);
        // Each file is compared, since cleaners of caches remove single files.
        if fs::read(&path).is_ok_and(|present| present == text.as_bytes()) {
            continue;
        }
        let written = fs::create_dir_all(path.parent().unwrap_or(&folder)).and_then(|()| write(&path, text));
        written.map_err(|source| {
            Mistake::with_advice(Mistake::unwritable(&path, &source).to_string(), OTHER_CACHE)
        })?;
    }
    Ok(folder)
}

const OTHER_CACHE: &str = "set XDG_CACHE_HOME to the absolute path of a folder that you can write to";

/// The folder in which the script also keeps what it builds and downloads.
fn cache() -> Result<PathBuf, Mistake> {
    let named = |variable| env::var_os(variable).map(PathBuf::from).filter(|path| path.is_absolute());
    let caches = named("XDG_CACHE_HOME").or_else(|| Some(named("HOME")?.join(".cache")));
    let missing = || Mistake::with_advice("no cache folder for Go builds: HOME is not set", OTHER_CACHE);
    Ok(caches.ok_or_else(missing)?.join("wavetank-go"))
}
