//! Describes what a power loss has undone.

use wavetank_process::fs::disk::{Edit, FileOperation, Image as _, TOP, Tree};

use super::file::File;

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

/// A file just before a power loss.
pub(super) struct Before {
    size: u64,
    /// The start and the end of what was written since the last sync.
    unsynced: Option<(u64, u64)>,
    /// The same for a write in progress.
    writing: Option<(u64, u64)>,
}

fn span<'e>(edits: impl Iterator<Item = &'e Edit>) -> Option<(u64, u64)> {
    let ranges = edits.filter(|edit| matches!(edit, Edit::Write(..))).map(Edit::range);
    ranges.reduce(|all, next| (all.0.min(next.0), all.1.max(next.1)))
}

impl Before {
    pub(super) fn of(file: &File) -> Self {
        let in_progress = file.open.iter().filter_map(|open| match &open.operation {
            FileOperation::Edit(edit) => Some(edit),
            _ => None,
        });
        Self {
            size: file.content.now.size(),
            unsynced: span(file.content.unsynced().iter().map(|unwritten| &unwritten.edit)),
            writing: span(in_progress),
        }
    }

    /// Describes what the file has lost, unless the file itself is gone.
    pub(super) fn describe(self, after: &File, has_lost: bool, node: u64, names: &Tree) -> Option<Undone> {
        let path = path(node, names)?;
        let size = after.content.now.size();
        let is_torn = |(start, end): &(u64, u64)| *start < size && size < *end;
        let words = match (self.writing.filter(is_torn), self.unsynced) {
            (Some((start, end)), _) => {
                format!("tears the write of bytes {start} to {end} of {path}, which now ends at {size}")
            }
            _ if !has_lost => return None,
            (_, Some((start, end))) if size != self.size => {
                format!(
                    "loses unsynced data within bytes {start} to {end} of {path}, which now ends at {size}"
                )
            }
            (_, Some((start, end))) => format!("loses unsynced data within bytes {start} to {end} of {path}"),
            (_, None) => {
                format!("loses the resizing of {path} to {} bytes, and it has {size} again", self.size)
            }
        };
        Some((path, words))
    }
}
