//! File and directory metadata.

use std::fs;

/// The metadata of a file or directory, like [`std::fs::Metadata`] but without permissions or
/// timestamps.
#[derive(Clone, Copy, Debug)]
pub struct Metadata {
    len: u64,
    file_type: FileType,
}

/// Indicates whether an entry is a file or a directory, like [`std::fs::FileType`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub struct FileType {
    is_file: bool,
    is_dir: bool,
}

impl From<fs::FileType> for FileType {
    fn from(of: fs::FileType) -> Self {
        Self { is_file: of.is_file(), is_dir: of.is_dir() }
    }
}

impl From<fs::Metadata> for Metadata {
    fn from(of: fs::Metadata) -> Self {
        Self { len: of.len(), file_type: of.file_type().into() }
    }
}

impl FileType {
    /// Returns `true` if this is a file.
    pub fn is_file(&self) -> bool {
        self.is_file
    }

    /// Returns `true` if this is a directory.
    pub fn is_dir(&self) -> bool {
        self.is_dir
    }
}

#[expect(clippy::len_without_is_empty, reason = "as in std::fs")]
impl Metadata {
    pub(super) fn new(is_dir: bool, len: u64) -> Self {
        Self { len, file_type: FileType { is_file: !is_dir, is_dir } }
    }

    /// Returns the length of the file in bytes.
    pub fn len(&self) -> u64 {
        self.len
    }

    /// Returns the file type.
    pub fn file_type(&self) -> FileType {
        self.file_type
    }

    /// Returns `true` if this metadata is for a file.
    pub fn is_file(&self) -> bool {
        self.file_type.is_file
    }

    /// Returns `true` if this metadata is for a directory.
    pub fn is_dir(&self) -> bool {
        self.file_type.is_dir
    }
}
