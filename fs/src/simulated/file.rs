//! File handles that refer to either real or simulated files.

use std::{
    fs,
    io::{self, ErrorKind, Read, Seek, SeekFrom, Write},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use bytes::Bytes;
use either::{Either, for_both};

use super::{is_entered, metadata::Metadata, with_files};
use crate::disk::{Edit, Naming};

/// An open file or directory, like [`std::fs::File`].
#[derive(Debug)]
pub struct File(Either<fs::File, Handle>);

/// An open file or folder of a simulated server.
#[derive(Clone, Debug)]
struct Handle {
    /// The number of the file or folder.
    node: u64,
    is_folder: bool,
    /// The offset of the next read or write. Clones of a handle share it.
    cursor: Arc<AtomicU64>,
    options: OpenOptions,
}

macro_rules! open_options {
    ($($(#[$doc:meta])* $option:ident,)*) => {
        /// Options that configure how a file is opened, like [`std::fs::OpenOptions`].
        #[derive(Clone, Debug)]
        pub struct OpenOptions {
            $($option: bool,)*
        }

        impl OpenOptions {
            /// Creates a new set of options, all initially set to `false`.
            #[expect(clippy::new_without_default, reason = "as in std::fs")]
            pub fn new() -> Self {
                Self { $($option: false,)* }
            }

            $($(#[$doc])*
            pub fn $option(&mut self, $option: bool) -> &mut Self {
                self.$option = $option;
                self
            })*
        }
    };
}

open_options! {
    /// Sets the option for read access.
    read,
    /// Sets the option for write access.
    write,
    /// Sets the option to append every write to the end of the file.
    append,
    /// Sets the option to truncate the file when it is opened.
    truncate,
    /// Sets the option to create the file if it does not exist.
    create,
    /// Sets the option to create a new file, failing if it already exists.
    create_new,
}

impl OpenOptions {
    /// Opens a file.
    ///
    /// # Errors
    /// See [`std::fs::OpenOptions::open`].
    pub fn open(&self, path: impl AsRef<Path>) -> io::Result<File> {
        let Self { read, write, append, truncate, create, create_new } = *self;
        if is_entered() {
            return self.open_simulated(path.as_ref()).map(|handle| File(Either::Right(handle)));
        }
        let mut real = fs::OpenOptions::new();
        real.read(read).write(write).append(append).truncate(truncate).create(create).create_new(create_new);
        real.open(path).map(|file| File(Either::Left(file)))
    }

    fn may_write(&self) -> bool {
        self.write || self.append
    }

    fn open_simulated(&self, path: &Path) -> io::Result<Handle> {
        let Self { read, append, truncate, create, create_new, .. } = *self;
        let creates = create || create_new;
        let changes_nothing = !self.may_write() && (truncate || creates || !read);
        if changes_nothing || append && truncate && !create_new {
            return Err(ErrorKind::InvalidInput.into());
        }
        with_files(|files| {
            let node = match files.node(path) {
                Ok(_) if create_new => return Err(ErrorKind::AlreadyExists.into()),
                Err(error) if error.kind() == ErrorKind::NotFound && creates => {
                    files.name(Naming::Create(files.entry(path)?, false))?
                }
                node => node?,
            };
            let is_folder = files.names().is_folder(node);
            if is_folder && self.may_write() {
                return Err(ErrorKind::IsADirectory.into());
            }
            if truncate && 0 < files.size(node) {
                files.edit(node, Edit::Cut(0))?;
            }
            Ok(Handle { node, is_folder, cursor: Arc::default(), options: self.clone() })
        })
    }
}

impl File {
    /// Opens a file in read-only mode, or opens a directory so that it can be synced.
    ///
    /// # Errors
    /// See [`std::fs::File::open`].
    pub fn open(path: impl AsRef<Path>) -> io::Result<Self> {
        OpenOptions::new().read(true).open(path)
    }

    /// Opens a file in write-only mode, creating or truncating it.
    ///
    /// # Errors
    /// See [`std::fs::File::create`].
    pub fn create(path: impl AsRef<Path>) -> io::Result<Self> {
        OpenOptions::new().write(true).create(true).truncate(true).open(path)
    }

    /// Creates a file for reading and writing.
    ///
    /// # Errors
    /// See [`std::fs::File::create_new`].
    pub fn create_new(path: impl AsRef<Path>) -> io::Result<Self> {
        OpenOptions::new().read(true).write(true).create_new(true).open(path)
    }

    /// Returns a new [`OpenOptions`] for opening a file in a custom mode.
    pub fn options() -> OpenOptions {
        OpenOptions::new()
    }

    /// Blocks until the file is durable. For a directory, blocks until its entries are durable.
    ///
    /// # Errors
    /// See [`std::fs::File::sync_all`].
    pub fn sync_all(&self) -> io::Result<()> {
        self.0.as_ref().either(fs::File::sync_all, |handle| handle.sync(false))
    }

    /// Blocks until the contents of the file are durable.
    ///
    /// # Errors
    /// See [`std::fs::File::sync_data`].
    pub fn sync_data(&self) -> io::Result<()> {
        self.0.as_ref().either(fs::File::sync_data, |handle| handle.sync(true))
    }

    /// Returns the number that identifies a simulated file on its disk. Renaming the file does not
    /// change it.
    pub fn node(&self) -> Option<u64> {
        self.0.as_ref().right().map(|handle| handle.node)
    }

    /// Truncates the file, or extends it with zeros.
    ///
    /// # Errors
    /// See [`std::fs::File::set_len`].
    pub fn set_len(&self, len: u64) -> io::Result<()> {
        for_both!(&self.0, file => file.set_len(len))
    }

    /// Returns the metadata of the file or directory.
    ///
    /// # Errors
    /// See [`std::fs::File::metadata`].
    pub fn metadata(&self) -> io::Result<Metadata> {
        self.0.as_ref().either(|file| file.metadata().map(Metadata::from), Handle::metadata)
    }

    /// Returns another handle to the same open file. Both handles share the same cursor.
    ///
    /// # Errors
    /// See [`std::fs::File::try_clone`].
    pub fn try_clone(&self) -> io::Result<Self> {
        let cloned = self.0.as_ref().map_either(fs::File::try_clone, |handle| Ok(handle.clone()));
        cloned.factor_err().map(Self)
    }
}

impl Handle {
    /// The file's id, if this is a file and the operation is allowed.
    fn file(&self, allowed: bool) -> io::Result<u64> {
        match (self.is_folder, allowed) {
            (true, _) => Err(ErrorKind::IsADirectory.into()),
            (_, true) => Ok(self.node),
            _ => Err(io::Error::new(ErrorKind::PermissionDenied, "file not opened for this operation")),
        }
    }

    fn len(&self) -> io::Result<u64> {
        let file = self.file(true)?;
        with_files(|files| Ok(files.size(file)))
    }

    fn sync(&self, is_data_only: bool) -> io::Result<()> {
        with_files(|files| files.sync(self.node, is_data_only))
    }

    fn set_len(&self, len: u64) -> io::Result<()> {
        let file = self.file(self.options.may_write())?;
        with_files(|files| {
            let grows = files.size(file) < len;
            files.edit(file, if grows { Edit::Grow(len) } else { Edit::Cut(len) })
        })
    }

    fn metadata(&self) -> io::Result<Metadata> {
        with_files(|files| Ok(files.metadata(self.node)))
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        let file = self.file(self.options.read)?;
        with_files(|files| {
            let bytes = files.read(file, offset, buffer.len());
            buffer[..bytes.len()].copy_from_slice(&bytes);
            Ok(bytes.len())
        })
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<usize> {
        let file = self.file(self.options.may_write())?;
        let offset = if self.options.append { self.len()? } else { offset };
        if !bytes.is_empty() {
            with_files(|files| files.edit(file, Edit::Write(offset, Bytes::copy_from_slice(bytes))))?;
        }
        Ok(bytes.len())
    }
}

impl Read for &Handle {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let offset = self.cursor.load(Ordering::Relaxed);
        let len = self.read_at(buffer, offset)?;
        self.cursor.store(offset + len as u64, Ordering::Relaxed);
        Ok(len)
    }
}

impl Write for &Handle {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if bytes.is_empty() {
            return self.write_at(bytes, 0);
        }
        let offset = if self.options.append { self.len()? } else { self.cursor.load(Ordering::Relaxed) };
        let len = self.write_at(bytes, offset)?;
        self.cursor.store(offset + len as u64, Ordering::Relaxed);
        Ok(len)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for &Handle {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let place = match to {
            SeekFrom::Start(offset) => Some(offset),
            SeekFrom::End(offset) => self.len()?.checked_add_signed(offset),
            SeekFrom::Current(offset) => self.cursor.load(Ordering::Relaxed).checked_add_signed(offset),
        };
        let place = place.ok_or(ErrorKind::InvalidInput)?;
        self.cursor.store(place, Ordering::Relaxed);
        Ok(place)
    }
}

impl Read for &File {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.0.as_ref().read(buffer)
    }
}

impl Write for &File {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.as_ref().write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for &File {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        self.0.as_ref().seek(to)
    }
}

impl Read for File {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        (&*self).read(buffer)
    }
}

impl Write for File {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        (&*self).write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Seek for File {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        (&*self).seek(to)
    }
}

#[cfg(unix)]
impl std::os::unix::fs::FileExt for File {
    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<usize> {
        for_both!(&self.0, file => file.read_at(buffer, offset))
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<usize> {
        for_both!(&self.0, file => file.write_at(bytes, offset))
    }
}
