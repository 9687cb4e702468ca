//! Directory and path operations that work on either the real or a simulated file system.

use std::{
    ffi::OsString,
    fs,
    io::{self, ErrorKind, Read, Write},
    path::{Path, PathBuf},
};

use super::{
    file::File,
    is_entered,
    metadata::{FileType, Metadata},
    on_either,
};
use crate::disk::{Naming, Rename};

/// A directory entry, like [`std::fs::DirEntry`].
#[derive(Debug)]
pub struct DirEntry {
    path: PathBuf,
    metadata: Metadata,
}

impl DirEntry {
    /// Returns the path that was passed to `read_dir`, joined with this entry's name.
    pub fn path(&self) -> PathBuf {
        self.path.clone()
    }

    /// Returns the name of the file or directory.
    pub fn file_name(&self) -> OsString {
        self.path.file_name().unwrap_or_default().to_owned()
    }

    /// Returns the metadata of the file or directory.
    ///
    /// # Errors
    /// This method never fails.
    pub fn metadata(&self) -> io::Result<Metadata> {
        Ok(self.metadata)
    }

    /// Returns the file type of this entry.
    ///
    /// # Errors
    /// This method never fails.
    pub fn file_type(&self) -> io::Result<FileType> {
        Ok(self.metadata.file_type())
    }
}

/// An iterator over the entries of a directory, like [`std::fs::ReadDir`]. On a simulated disk, the
/// entries are sorted by name.
#[derive(Debug)]
pub struct ReadDir(std::vec::IntoIter<io::Result<DirEntry>>);

impl Iterator for ReadDir {
    type Item = io::Result<DirEntry>;

    fn next(&mut self) -> Option<Self::Item> {
        self.0.next()
    }
}

/// Returns an iterator over the entries of a directory.
///
/// # Errors
/// See [`std::fs::read_dir`].
pub fn read_dir(path: impl AsRef<Path>) -> io::Result<ReadDir> {
    let path = path.as_ref();
    let real = |entry: io::Result<fs::DirEntry>| {
        let entry = entry?;
        Ok(DirEntry { path: entry.path(), metadata: entry.metadata()?.into() })
    };
    let entries: Vec<_> = on_either(
        || Ok(fs::read_dir(path)?.map(real).collect()),
        |files| {
            let names = files.names().names(files.node(path)?)?.iter();
            Ok(names
                .map(|(name, node)| Ok(DirEntry { path: path.join(name), metadata: files.metadata(*node) }))
                .collect())
        },
    )?;
    Ok(ReadDir(entries.into_iter()))
}

/// Returns the metadata of a file or directory.
///
/// # Errors
/// See [`std::fs::metadata`].
pub fn metadata(path: impl AsRef<Path>) -> io::Result<Metadata> {
    let path = path.as_ref();
    on_either(|| fs::metadata(path).map(Metadata::from), |files| Ok(files.metadata(files.node(path)?)))
}

/// Returns `Ok(true)` if a file or directory exists at the given path.
///
/// # Errors
/// See [`std::fs::exists`].
pub fn exists(path: impl AsRef<Path>) -> io::Result<bool> {
    match metadata(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(false),
        found => found.map(|_| true),
    }
}

/// Creates a directory. Its parent must already exist.
///
/// # Errors
/// See [`std::fs::create_dir`].
pub fn create_dir(path: impl AsRef<Path>) -> io::Result<()> {
    let path = path.as_ref();
    on_either(|| fs::create_dir(path), |files| files.name(Naming::Create(files.entry(path)?, true)).map(drop))
}

/// Creates a directory and any missing parent directories.
///
/// # Errors
/// See [`std::fs::create_dir_all`].
pub fn create_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    let path = path.as_ref();
    if !is_entered() {
        return fs::create_dir_all(path);
    }
    match (create_dir(path), path.parent()) {
        (Err(error), Some(parent)) if error.kind() == ErrorKind::NotFound => {
            create_dir_all(parent)?;
            create_dir(path)
        }
        (Err(_), _) if metadata(path).is_ok_and(|found| found.is_dir()) => Ok(()),
        (created, _) => created,
    }
}

/// Removes a file. Any open handles to it remain usable.
///
/// # Errors
/// See [`std::fs::remove_file`].
pub fn remove_file(path: impl AsRef<Path>) -> io::Result<()> {
    let path = path.as_ref();
    on_either(
        || fs::remove_file(path),
        |files| files.name(Naming::Remove(files.entry(path)?, false)).map(drop),
    )
}

/// Removes an empty directory.
///
/// # Errors
/// See [`std::fs::remove_dir`].
pub fn remove_dir(path: impl AsRef<Path>) -> io::Result<()> {
    let path = path.as_ref();
    on_either(|| fs::remove_dir(path), |files| files.name(Naming::Remove(files.entry(path)?, true)).map(drop))
}

/// Removes a directory and all of its contents.
///
/// # Errors
/// See [`std::fs::remove_dir_all`].
pub fn remove_dir_all(path: impl AsRef<Path>) -> io::Result<()> {
    let path = path.as_ref();
    if !is_entered() {
        return fs::remove_dir_all(path);
    }
    for entry in read_dir(path)? {
        let entry = entry?;
        if entry.metadata.is_dir() { remove_dir_all(entry.path) } else { remove_file(entry.path) }?;
    }
    remove_dir(path)
}

/// Renames a file or directory, atomically replacing the destination if it exists.
///
/// # Errors
/// See [`std::fs::rename`].
pub fn rename(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<()> {
    let (from, to) = (from.as_ref(), to.as_ref());
    on_either(
        || fs::rename(from, to),
        |files| files.name(Naming::Rename(files.entry(from)?, files.entry(to)?, Rename::Replace)).map(drop),
    )
}

/// Reads the entire contents of a file.
///
/// # Errors
/// See [`std::fs::read`].
pub fn read(path: impl AsRef<Path>) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    File::open(path)?.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Reads the entire contents of a file into a string.
///
/// # Errors
/// See [`std::fs::read_to_string`].
pub fn read_to_string(path: impl AsRef<Path>) -> io::Result<String> {
    let mut text = String::new();
    File::open(path)?.read_to_string(&mut text)?;
    Ok(text)
}

/// Writes `contents` to a file, replacing any existing contents.
///
/// # Errors
/// See [`std::fs::write`].
pub fn write(path: impl AsRef<Path>, contents: impl AsRef<[u8]>) -> io::Result<()> {
    File::create(path)?.write_all(contents.as_ref())
}

/// Copies a file and returns the number of bytes copied.
///
/// # Errors
/// See [`std::fs::copy`].
pub fn copy(from: impl AsRef<Path>, to: impl AsRef<Path>) -> io::Result<u64> {
    if !is_entered() {
        return fs::copy(from, to);
    }
    let mut source = File::open(from)?;
    if !source.metadata()?.is_file() {
        return Err(ErrorKind::InvalidInput.into());
    }
    io::copy(&mut source, &mut File::create(to)?)
}
