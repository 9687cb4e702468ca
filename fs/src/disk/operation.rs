//! Disk operations and their human-readable descriptions.

use std::ffi::OsString;

use super::{Edit, Naming, Rename, TOP, Tree};

/// An operation on files or directories, which are identified by number.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Operation {
    /// `File(file, operation)` performs an operation on a file.
    File(u64, FileOperation),
    /// Creates, removes or renames a file or directory.
    Name(Naming),
    /// Waits until the entries of a directory are durable.
    SyncFolder(u64),
}

/// An operation on one file.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum FileOperation {
    /// `Read(offset, length)` reads at most `length` bytes at an offset.
    Read(u64, u64),
    /// Changes the content or the length.
    Edit(Edit),
    /// Waits until the content is durable.
    Sync {
        /// Whether the modification time can be left unsynced, as with `fdatasync`.
        is_data_only: bool,
    },
    /// A sync that reports an earlier failure to write data. It does not make any directory entries
    /// durable.
    LateError,
    /// A sync that fails.
    FailedSync,
    /// A background write-back that fails. The next sync reports the error.
    FailedWriteBack,
    /// Like `Sync`, but writes only the pages with these bytes. Only a service does this.
    SyncRange { start: u64, end: u64, is_data_only: bool },
}

impl Operation {
    /// Returns the operation's kind, the file it affects, and a description such as "syncs log".
    pub fn describe(&self, names: &Tree) -> (&'static str, String, String) {
        let file = self.path(names).to_string_lossy().into_owned();
        let (kind, words) = match self {
            Self::File(_, operation) => describe_file_operation(operation, &file),
            Self::Name(naming) => describe_naming(naming, &file, names),
            Self::SyncFolder(TOP) => ("sync_folder", "syncs the root folder".to_owned()),
            Self::SyncFolder(_) => ("sync_folder", format!("syncs the folder {file}")),
        };
        (kind, file, words)
    }

    /// Returns the file or folder that this syncs or fails to sync, if it is a sync.
    pub fn synced_node(&self) -> Option<u64> {
        use FileOperation::{FailedSync, LateError, Sync, SyncRange};
        match self {
            Self::SyncFolder(node)
            | Self::File(node, Sync { .. } | SyncRange { .. } | LateError | FailedSync) => Some(*node),
            Self::File(..) | Self::Name(_) => None,
        }
    }

    /// The path of the file or folder that this concerns, or a description if it has no path.
    fn path(&self, names: &Tree) -> OsString {
        match self {
            Self::File(node, _) | Self::SyncFolder(node) | Self::Name(Naming::Link(node, _)) => {
                match names.path(*node) {
                    Some(path) => path,
                    None if *node == TOP => "the root".into(),
                    // A process can go on using a file that has lost its last name.
                    None => "a removed file".into(),
                }
            }
            Self::Name(Naming::Create(entry, _) | Naming::Remove(entry, _) | Naming::Rename(entry, ..)) => {
                names.path_of(entry)
            }
        }
    }
}

/// Returns the kind of a file operation, and its description.
fn describe_file_operation(operation: &FileOperation, file: &str) -> (&'static str, String) {
    match operation {
        FileOperation::Read(..) => ("read", format!("reads {file}")),
        FileOperation::Edit(edit) => describe_edit(edit, file),
        FileOperation::Sync { .. } => ("sync", format!("syncs {file}")),
        FileOperation::SyncRange { start, end, .. } => ("sync", format!("syncs {start}..{end} of {file}")),
        FileOperation::LateError => ("sync", format!("syncs {file}, which reports an earlier error")),
        FileOperation::FailedSync => ("failed_sync", format!("fails to sync {file}")),
        FileOperation::FailedWriteBack => ("failed_write_back", format!("fails to write back {file}")),
    }
}

/// Returns the kind of an edit, and its description.
fn describe_edit(edit: &Edit, file: &str) -> (&'static str, String) {
    let bytes = |count: u64| if count == 1 { "1 byte".to_owned() } else { format!("{count} bytes") };
    let (start, end) = edit.range();
    match edit {
        Edit::Write(..) => ("write", format!("writes {} at {start} of {file}", bytes(end - start))),
        Edit::Grow(size) | Edit::Cut(size) => ("set_len", format!("makes {file} {} long", bytes(*size))),
        Edit::Clear(..) => ("clear", format!("clears {start}..{end} of {file}")),
        Edit::Reserve(..) => ("reserve", format!("reserves {start}..{end} of {file}")),
    }
}

/// Returns the kind of a directory operation, such as "rename", and its description.
fn describe_naming(naming: &Naming, file: &str, names: &Tree) -> (&'static str, String) {
    match naming {
        Naming::Create(..) => ("create", format!("creates {file}")),
        Naming::Remove(..) => ("remove", format!("removes {file}")),
        Naming::Link(_, new) => ("link", format!("links {file} to {}", names.path_of(new).display())),
        Naming::Rename(_, new, how) => {
            let new = names.path_of(new);
            let words = match how {
                Rename::Exchange => format!("exchanges {file} with {}", new.display()),
                Rename::Replace | Rename::Refuse => format!("renames {file} to {}", new.display()),
            };
            ("rename", words)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_byte_is_singular() {
        assert_eq!(describe_edit(&Edit::Write(0, vec![7].into()), "log").1, "writes 1 byte at 0 of log");
    }
}
