//! Prepares a server's disk.
//!
//! Invariant: no fault lets a server see a set-up that is incomplete. A marker is created once all is durable,
//! and a disk without it is cleared.

use wavetank_linux::{Kernel, Outcome};

use super::recipe::Plan;

/// The marker has a folder of its own, so that syncing it makes nothing of the server's durable.
const FOLDER: &str = "/.wavetank";
const MARKER: &str = "/.wavetank/ready";

/// Writes the files, and removes the set-up commands unless they have to run. Returns whether [`finish`] is needed.
pub(super) fn begin(kernel: &mut Kernel, plan: &mut Plan) -> Outcome<bool> {
    let setup_commands = plan.commands.len() - 1;
    let needs_marker = 0 < setup_commands || !plan.folders.is_empty();
    if kernel.exists(MARKER) {
        plan.commands.drain(..setup_commands);
    } else if needs_marker {
        kernel.clear_disk()?;
        kernel.create_folders(FOLDER)?;
    }
    for folder in &plan.folders {
        kernel.create_folders(folder)?;
    }
    for (path, content) in &plan.files {
        kernel.write_file(path, content.as_bytes())?;
    }
    Ok(needs_marker)
}

/// Comes after the set-up commands.
pub(super) fn finish(kernel: &mut Kernel) -> Outcome<()> {
    if !kernel.exists(MARKER) {
        kernel.sync_disk()?;
        kernel.write_file(MARKER, &[])?;
    }
    // A kill may have come between its creation and this sync.
    kernel.sync_path(FOLDER)
}
