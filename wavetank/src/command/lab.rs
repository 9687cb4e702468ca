//! Builds a solution to the MIT 6.5840 Raft lab, so that its folder can be passed wherever an executable
//! is expected.
//!
//! Invariant: only folders given on the command line are built. `programs.rs` rejects any named in a file.

use std::{
    fs::{self, DirEntry},
    path::Path,
    process::Stdio,
};

use super::{go_module, mistake::Mistake, programs, shell::quoted};

/// Builds the solution in this folder if it has changed. The folder's name then refers to the executable.
///
/// # Errors
/// Returns an error if the folder contains no solution or the solution cannot be built.
pub(super) fn build(folder: &str) -> Result<(), Mistake> {
    let is_built = wavetank_pipe::command_line(folder) != folder;
    if is_built {
        return Ok(());
    }
    // A user without any Go code should not be told to install Go.
    if !has_go_files(Path::new(folder)) {
        return Err(Mistake::with_advice(
            format!("{folder} is a folder, but contains no solution to the MIT 6.5840 Raft lab"),
            format!("to test any other Raft, pass its command, such as {}", quoted(&program_in(folder))),
        ));
    }
    let mut script = go_module::script()?;
    script.args(["lab", "-cached", "--", folder]);
    // It may ask whether to download a Go.
    script.stdin(Stdio::inherit()).stderr(Stdio::inherit());
    let built = script.output().map_err(|source| go_module::spawn_error(&source))?;
    if !built.status.success() {
        return Err(Mistake::new(format!("{folder} cannot be tested; see the error above")));
    }
    let program = String::from_utf8_lossy(&built.stdout);
    wavetank_pipe::start_as(folder, &quoted(program.trim_end_matches('\n')));
    Ok(())
}

/// Returns `true` if the folder or any of its subfolders contains Go code.
pub(super) fn has_go_files(folder: &Path) -> bool {
    let is_or_has_one = |entry: DirEntry| {
        let name = entry.file_name().to_string_lossy().into_owned();
        // Links are not followed, since they may form a circle.
        let is_folder = entry.file_type().is_ok_and(|kind| kind.is_dir());
        !name.starts_with('.') && if is_folder { has_go_files(&entry.path()) } else { name.ends_with(".go") }
    };
    fs::read_dir(folder).into_iter().flatten().flatten().any(is_or_has_one)
}

/// The command line of the Raft that `wavetank new` has written to a folder, or else an example of one.
fn program_in(folder: &str) -> String {
    let paths = ["raft.py", "raft.js"].map(|name| Path::new(folder).join(name));
    let script = paths.iter().find(|path| path.is_file());
    let line = script.and_then(|script| programs::with_interpreter(&quoted(script.to_str()?)));
    line.unwrap_or_else(|| "./my-raft".to_owned())
}
