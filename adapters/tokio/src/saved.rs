//! A value persisted in a file, for state that a [`Store`](crate::Store) does not cover.

use std::{
    io::{self, ErrorKind, Write},
    ops::Deref,
    path::{Path, PathBuf},
};

use serde::{Serialize, de::DeserializeOwned};
use wavetank_process::{fs, message};

/// A value persisted in a file. [`change`](Self::change) makes every change durable before it
/// returns.
#[derive(Debug)]
pub struct Saved<T> {
    value: T,
    path: PathBuf,
    /// Whether the folder of the file is known to be durable.
    has_folder: bool,
}

impl<T> Deref for Saved<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.value
    }
}

impl<T: Serialize + DeserializeOwned + Default> Saved<T> {
    /// Reads the value from the file, or uses the default value if the file does not exist.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read.
    pub fn open(name: &str) -> io::Result<Self> {
        let path = Path::new("saved").join(name);
        let bytes = match fs::read(&path) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == ErrorKind::NotFound => {
                return Ok(Self { value: T::default(), path, has_folder: false });
            }
            Err(error) => return Err(error),
        };
        // The last process may have been killed between its rename and its sync. This one will rely on
        // what it has read.
        sync_name(&path)?;
        let value = message::decode(&bytes).map_err(io::Error::other)?;
        Ok(Self { value, path, has_folder: true })
    }

    /// Modifies the value and replaces the file.
    ///
    /// # Panics
    /// Panics if the disk fails. The disk's contents are then unknown, so the process must not
    /// continue.
    pub fn change<R>(&mut self, change: impl FnOnce(&mut T) -> R) -> R {
        let result = change(&mut self.value);
        self.save().unwrap_or_else(|error| panic!("{} cannot be written: {error}", self.path.display()));
        result
    }

    fn save(&mut self) -> io::Result<()> {
        if !self.has_folder {
            let folder = self.path.parent().expect("it is in a folder");
            fs::create_dir_all(folder)?;
            folder.ancestors().filter(|folder| folder.parent().is_some()).try_for_each(sync_name)?;
            self.has_folder = true;
        }
        replace(&self.path, &message::encode(&self.value))
    }
}

/// Gives a file a new content, durably and in one step.
pub(crate) fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let new = path.with_extension("new");
    let mut file = fs::File::create(&new)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(new, path)?;
    sync_name(path)
}

/// Makes the name of a file or folder durable, by a sync of the folder that holds it.
fn sync_name(path: &Path) -> io::Result<()> {
    let folder = path.parent().expect("it is in a folder");
    // The parent of a single name is the empty path, which cannot be opened.
    fs::File::open(Path::new(".").join(folder))?.sync_all()
}

#[cfg(test)]
mod tests {
    use std::{iter, rc::Rc};

    use fs::{
        disk::{Operation, TOP},
        simulated,
    };

    use super::*;

    /// The folders that were synced since the last call.
    fn synced_folders() -> Vec<u64> {
        let operations = iter::from_fn(|| simulated::take_operation(u64::MAX));
        let folder =
            |operation| if let Operation::SyncFolder(folder) = operation { Some(folder) } else { None };
        operations.filter_map(folder).collect()
    }

    #[test]
    fn every_name_is_synced_that_a_value_relies_on() {
        simulated::enter(&Rc::default(), || {
            let mut saved = Saved::<u64>::open("term").unwrap();
            saved.change(|term| *term = 7);
            let [root, folder] = synced_folders()[..] else { panic!("two folders must be synced") };
            assert_eq!(root, TOP);
            saved.change(|term| *term = 8);
            assert_eq!(synced_folders(), [folder]);
            assert_eq!(*Saved::<u64>::open("term").unwrap(), 8);
            assert_eq!(synced_folders(), [folder], "the last process may not have synced it");
        });
    }
}
