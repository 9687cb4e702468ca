//! Damages the durable files of a server that is down.

use serde::{Deserialize, Serialize};
use wavetank_process::fs::disk::{Edit, Image as _, TOP};

use super::{DiskOperation, File, SectorDisk, blocking::name_of};

/// What happens to the disk of a service's server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FileDamage {
    /// Flips the bit with this number in this file.
    FlippedBit(String, u64),
    /// Cuts this file to this length.
    TruncatedFile(String, u64),
    /// Replaces the disk with an empty one.
    LostDisk,
}

/// A file of blocking code that is not empty.
pub(crate) struct StoredFile {
    pub(crate) path: String,
    node: u64,
}

impl SectorDisk {
    pub(crate) fn stored_files(&self) -> Vec<StoredFile> {
        let mut stored = Vec::new();
        let mut nodes = vec![TOP];
        while let Some(node) = nodes.pop() {
            if let Ok(names) = self.names.names(node) {
                nodes.extend(names.values());
            } else if self.files.get(&name_of(node)).is_some_and(|file| 0 < file.content.now.size()) {
                let path = self.names.path(node).unwrap_or_default().to_string_lossy().into_owned();
                stored.push(StoredFile { path, node });
            }
        }
        stored
    }

    pub(crate) fn length(&self, file: &StoredFile) -> u64 {
        self.files[&name_of(file.node)].content.now.to_pages().size
    }

    /// Returns the length of a file without the zeros at its end, which are usually preallocated.
    pub(crate) fn used_length(&self, file: &StoredFile) -> u64 {
        let pages = self.files[&name_of(file.node)].content.now.to_pages();
        let last = pages.written_ranges(0..pages.size).into_iter().rev().find_map(|range| {
            let bytes = pages.read(range.start, (range.end - range.start) as usize);
            Some(range.start + bytes.iter().rposition(|byte| *byte != 0)? as u64)
        });
        last.map_or(pages.size, |last| last + 1)
    }

    /// Flips a bit, and describes the effect. Here and in the next method, offsets wrap around at
    /// the end of the file.
    pub(crate) fn flip_bit(&mut self, file: &StoredFile, bit: u64) -> String {
        let pages = self.files[&name_of(file.node)].content.now.to_pages();
        let offset = bit / 8 % pages.size;
        let flipped = pages.read(offset, 1)[0] ^ (1 << (bit % 8));
        self.edit_durably(file, &Edit::Write(offset, vec![flipped].into()));
        format!("gets a flipped bit in byte {offset} of {} ({} bytes)", file.path, pages.size)
    }

    pub(crate) fn truncate(&mut self, file: &StoredFile, length: u64) -> String {
        let size = self.files[&name_of(file.node)].content.now.size();
        self.edit_durably(file, &Edit::Cut(length % size));
        format!("has {} cut from {size} to {} bytes", file.path, length % size)
    }

    fn edit_durably(&mut self, file: &StoredFile, edit: &Edit) {
        let name = name_of(file.node);
        let mut content = self.files[&name].content.now.clone();
        content.apply(edit);
        self.files.insert(name, File::durable(content));
    }

    pub(crate) fn wipe(&mut self) {
        let undone = self.undone.take();
        self.exchange(Self { name_sync: self.name_sync, undone, ..Self::default() });
    }

    /// Counts an operation that was refused before it reached this disk, because the disk is full.
    pub(crate) fn count_lack_of_space(&mut self) {
        self.faults.strike(DiskOperation::Write, true);
        self.counters.failed += 1;
    }
}
