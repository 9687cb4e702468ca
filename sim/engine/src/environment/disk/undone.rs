//! Describes the changes of names that a power loss has undone.

use wavetank_process::fs::disk::{TOP, Tree};

/// A path, and what has happened to it.
pub(crate) type Undone = (String, String);

fn path(node: u64, names: &Tree) -> Option<String> {
    Some(names.path(node)?.to_string_lossy().into_owned())
}

/// Returns the files and folders that `other` does not have under the same name. A folder stands for all it
/// contains.
fn differing(names: &Tree, other: &Tree) -> Vec<u64> {
    let mut differing = Vec::new();
    let mut folders = vec![TOP];
    while let Some(folder) = folders.pop() {
        for (name, &node) in names.names(folder).into_iter().flatten() {
            if other.find(folder, name) == Ok(node) {
                folders.push(node);
            } else {
                differing.push(node);
            }
        }
    }
    differing
}

pub(super) fn names(before: &Tree, after: &Tree) -> Vec<Undone> {
    let mut undone = Vec::new();
    for node in differing(before, after) {
        let Some(new) = path(node, before) else { continue };
        let words = match path(node, after) {
            Some(old) => format!("loses the rename of {old} to {new}"),
            None if before.is_folder(node) => format!("loses the folder {new}"),
            None => format!("loses the file {new}"),
        };
        undone.push((new, words));
    }
    let removed = differing(after, before).into_iter().filter(|node| before.path(*node).is_none());
    for old in removed.filter_map(|node| path(node, after)) {
        let words = format!("gets back the old {old}");
        undone.push((old, words));
    }
    undone
}

/// Describes the loss of data in a file, unless the file itself is gone.
pub(super) fn data(file: u64, bytes: u64, names: &Tree) -> Option<Undone> {
    let path = path(file, names).filter(|_| 0 < bytes)?;
    let words = format!("loses {bytes} unsynced byte{} of {path}", if bytes == 1 { "" } else { "s" });
    Some((path, words))
}
