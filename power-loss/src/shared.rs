//! The disks of a single mount, shared between the test and the thread that handles kernel
//! requests.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use wavetank_fs::disk::Guarantees;

use crate::mounted::Mounted;

/// What is added to a disk's name for the file that takes notes.
pub(crate) const NOTES_NAME: &str = ".notes";

/// The same disks, for the kernel and for their owner.
#[derive(Clone, Debug, Default)]
pub(crate) struct Shared(Arc<Mutex<State>>);

#[derive(Debug, Default)]
pub(crate) struct State {
    /// The disks and their names, by numbers. A disk that has lost its power gets another number, and
    /// with it other inodes. So nothing that the kernel remembers of the old one can show up on the
    /// new one.
    pub(crate) disks: BTreeMap<u64, (String, Mounted)>,
    last: u64,
    /// Who has mounted this: user and group.
    pub(crate) owner: (u32, u32),
    /// Decides what survives, if the caller does not.
    pub(crate) seed: u64,
    /// What new disks keep.
    pub(crate) guarantees: Guarantees,
    /// How many requests have waited for each disk that hangs, by its number.
    pub(crate) hanging: BTreeMap<u64, usize>,
}

impl Shared {
    pub(crate) fn state(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl State {
    pub(crate) fn insert(&mut self, name: &str, mounted: Mounted) {
        self.last += 1;
        self.disks.insert(self.last, (name.to_owned(), mounted));
    }

    /// The number of a disk.
    pub(crate) fn number(&self, name: &str) -> Option<u64> {
        self.disks.iter().find_map(|(number, (named, _))| (named == name).then_some(*number))
    }

    /// Whether a disk hangs. If so, a request has to wait.
    pub(crate) fn delays(&mut self, number: u64) -> bool {
        self.hanging.get_mut(&number).map(|waiting| *waiting += 1).is_some()
    }

    pub(crate) fn hangs(&self, number: u64) -> bool {
        self.hanging.contains_key(&number)
    }

    pub(crate) fn take(&mut self, name: &str) -> Option<Mounted> {
        let number = self.number(name)?;
        self.hanging.remove(&number);
        self.disks.remove(&number).map(|(_, mounted)| mounted)
    }
}
