//! Lists a folder. As on ext4, the order follows from a seeded hash of the names.

use std::{collections::BTreeMap, os::unix::ffi::OsStrExt as _};

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::Disk;
use crate::status::directory_entry;

impl Disk {
    /// Returns a `struct linux_dirent64` for each entry.
    pub(super) fn listing(&self, folder: u64) -> Vec<Vec<u8>> {
        let files = self.files.borrow();
        let parent = files.names().parent(folder).unwrap_or(folder);
        let names =
            files.names().names(folder).into_iter().flatten().map(|(name, node)| (name.as_bytes(), *node));
        let mut ordered = BTreeMap::new();
        for (name, node) in names.chain([(&b"."[..], folder), (b"..", parent)]) {
            ordered.insert((xxh3_64_with_seed(name, self.seed), name), node);
        }
        ordered
            .iter()
            .zip(1..)
            .map(|(((_, name), node), next)| directory_entry(name, self.inode(*node), self.kind(*node), next))
            .collect()
    }
}
