//! A disk that follows wavetank's own model of power loss, on which one process after another can run.

use std::{cell::RefCell, collections::BTreeMap, iter, rc::Rc};

use wavetank_fs::{
    disk::{Decide, Extent, File, FileOperation, Guarantees, Naming, Operation, Pages, Tree},
    simulated::{self, disk::Files},
};
use wavetank_process::StateHasher;

/// Random numbers from a seed.
pub(super) struct Dice(pub(super) u128);

impl Decide for Dice {
    fn extent(&mut self) -> Extent {
        [Extent::Nothing, Extent::Everything, Extent::Some, Extent::Some][self.choose(4)]
    }

    fn choose(&mut self, options: usize) -> usize {
        let mut hasher = StateHasher::default();
        hasher.add(&self.0);
        self.0 = hasher.digest();
        (self.0 % options as u128) as usize
    }
}

#[derive(Clone, Default)]
pub(super) struct Disk {
    guarantees: Guarantees,
    names: Tree,
    files: BTreeMap<u64, File<Pages>>,
}

impl Disk {
    pub(super) fn new(guarantees: Guarantees) -> Self {
        Self { guarantees, ..Self::default() }
    }

    /// Runs a process on this thread. Returns its operations, which have not changed this disk.
    pub(super) fn run<T>(&self, process: impl FnOnce() -> T) -> (T, Vec<Operation>) {
        let contents = self.files.iter().map(|(id, file)| (*id, file.now.clone())).collect();
        let files = Rc::new(RefCell::new(Files::of_pages(self.names.clone(), contents, None)));
        let result = simulated::enter(&files, process);
        (result, iter::from_fn(|| files.borrow_mut().take_operation(u64::MAX)).collect())
    }

    pub(super) fn apply(&mut self, operation: &Operation) {
        let guarantees = Some(self.guarantees);
        match operation {
            Operation::Name(naming) => {
                let created = self.names.apply(naming).expect("the process has done this");
                if let (Some(id), Naming::Create(_, false)) = (created, naming) {
                    self.files.insert(id, File::default());
                }
            }
            Operation::SyncFolder(folder) => self.names.sync(*folder, guarantees, false, false),
            Operation::File(id, operation) => {
                let file = self.files.get_mut(id).expect("the process has opened it");
                match operation {
                    FileOperation::Edit(edit) => file.edit(edit.clone()),
                    FileOperation::Sync { is_data_only } => {
                        let writes_journal = file.writes_journal(*is_data_only);
                        file.sync(file.last(), guarantees);
                        self.names.sync(*id, guarantees, writes_journal, *is_data_only);
                    }
                    _ => (),
                }
            }
        }
    }

    /// How many changes of files a power loss could undo.
    pub(super) fn unsynced(&self) -> usize {
        self.files.values().map(|file| file.unsynced().len()).sum()
    }

    pub(super) fn lose_power(&mut self, dice: &mut Dice) {
        self.names.lose_power(Some(self.guarantees), || dice.choose(2) == 0);
        self.files.values_mut().for_each(|file| file.lose_power(self.guarantees, dice));
    }
}
