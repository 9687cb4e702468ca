//! Prepares a server's disk.
//!
//! Invariant: no fault lets a server see a set-up that is incomplete. A marker is created once all is durable,
//! and a disk without it is cleared. A service without a set-up gets the marker too, since it may be upgraded to
//! a version that has one.

use wavetank_linux::{Kernel, Outcome};

use super::recipe::Plan;

/// The marker has a folder of its own, so that syncing it makes nothing of the server's durable.
const FOLDER: &str = "/.wavetank";
const MARKER: &str = "/.wavetank/ready";

/// This exists while an upgrade adds folders, so that they are synced even if a kill comes in between.
const UNFINISHED: &str = "/.wavetank/adding-folders";

/// Writes the files, and removes the set-up commands from the plan unless they have to run.
pub(super) fn begin(kernel: &mut Kernel, plan: &mut Plan) -> Outcome<()> {
    let is_prepared = kernel.exists(MARKER);
    if is_prepared {
        let setup_commands = plan.commands.len() - 1;
        plan.commands.drain(..setup_commands);
    } else {
        kernel.clear_disk()?;
        kernel.create_folders(FOLDER)?;
    }
    let has_new_folders = plan.folders.iter().any(|folder| !kernel.exists(folder));
    if is_prepared && has_new_folders {
        kernel.write_file(UNFINISHED, &[])?;
    }
    for folder in &plan.folders {
        kernel.create_folders(folder)?;
    }
    // An upgrade may add folders, and `finish` syncs only a new disk.
    if kernel.exists(UNFINISHED) {
        kernel.sync_disk()?;
        kernel.remove_file(UNFINISHED)?;
    }
    for (path, content) in &plan.files {
        kernel.write_file(path, content.as_bytes())?;
    }
    Ok(())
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
