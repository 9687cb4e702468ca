//! Lists a folder. As on ext4, the order follows from a seeded hash of the names.

use std::{collections::BTreeMap, os::unix::ffi::OsStrExt as _};

use linux_raw_sys::general::S_IFMT;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::Disk;
use crate::call::bytes_of;

/// The bytes of a `struct linux_dirent64` before its name.
const HEADER_BYTES: usize = 19;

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
        ordered.iter().zip(1..).map(|(((_, name), node), next)| self.entry(name, *node, next)).collect()
    }

    fn entry(&self, name: &[u8], node: u64, next_offset: u64) -> Vec<u8> {
        let length = (HEADER_BYTES + name.len() + 1).next_multiple_of(align_of::<u64>());
        let kind = (self.kind(node) >> S_IFMT.trailing_zeros()) as u8;
        let mut entry =
            [&bytes_of(&[node, next_offset])[..], &(length as u16).to_le_bytes(), &[kind], name].concat();
        entry.resize(length, 0);
        entry
    }
}
