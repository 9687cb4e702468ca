//! Compares what `stat` returns. Inode numbers and clocks differ, so this compares which files are the
//! same, and which times have changed or were set.

use std::{collections::BTreeMap, mem::offset_of};

use linux_raw_sys::general::*;

use super::differences::Row;
use crate::request::{int_at, word_at};

/// Steps set only times before this second, and both clocks are past it.
pub(super) const LONG_AGO: i64 = 1_000_000;

type Time = (i64, u64);

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) struct Status {
    pub(super) inode: u64,
    pub(super) mode: u32,
    links: u64,
    pub(super) size: u64,
    /// `None` for a time from the clock.
    accessed: Option<Time>,
    modified: Option<Time>,
    changed: Time,
}

impl Status {
    /// Leaves out the owner ([`Row::Permissions`]), the device and the blocks ([`Row::Storage`]).
    pub(super) fn decode(bytes: &[u8]) -> Self {
        let time = |offset| (word_at(bytes, offset).cast_signed(), word_at(bytes, offset + size_of::<u64>()));
        let if_set = |time: Time| (time.0 < LONG_AGO).then_some(time);
        Self {
            inode: word_at(bytes, offset_of!(stat, st_ino)),
            mode: int_at(bytes, offset_of!(stat, st_mode)).cast_unsigned(),
            links: word_at(bytes, offset_of!(stat, st_nlink)),
            size: word_at(bytes, offset_of!(stat, st_size)),
            accessed: if_set(time(offset_of!(stat, st_atime))),
            modified: if_set(time(offset_of!(stat, st_mtime))),
            changed: time(offset_of!(stat, st_ctime)),
        }
    }

    pub(super) fn is_folder(&self) -> bool {
        self.mode & S_IFMT == S_IFDIR
    }
}

/// The files that a sequence has looked at.
#[derive(Default)]
pub(super) struct Seen {
    /// By the model's inode: the last status on Linux and on the model.
    last: BTreeMap<u64, [Status; 2]>,
    /// By Linux's inode: that of the model. Linux reuses the numbers of deleted files.
    newest: BTreeMap<u64, u64>,
}

impl Seen {
    pub(super) fn compare(
        &mut self,
        [real, model]: [Status; 2],
        is_on_disk: bool,
        has_fine_times: bool,
    ) -> Result<(), String> {
        let mut expected = Status { inode: model.inode, changed: model.changed, ..real };
        if Row::Storage.excuses(real.is_folder()) {
            (expected.size, expected.links) = (model.size, model.links);
        }
        if Row::Times.excuses(real.accessed.is_none() || !is_on_disk) {
            expected.accessed = model.accessed;
        }
        if Row::Times.excuses(!is_on_disk) {
            expected.modified = model.modified;
        }
        if expected != model {
            return Err(format!("Linux: {expected:?}\nmodel: {model:?}"));
        }
        if is_on_disk { self.compare_with_last([real, model], has_fine_times) } else { Ok(()) }
    }

    fn compare_with_last(&mut self, [real, model]: [Status; 2], has_fine_times: bool) -> Result<(), String> {
        let counterpart = self.newest.insert(real.inode, model.inode);
        let Some([last_real, last_model]) = self.last.insert(model.inode, [real, model]) else {
            return Ok(());
        };
        if counterpart != Some(model.inode) {
            return Err(format!("the model's inode {} is another file on Linux", model.inode));
        }
        // Overlayfs does not note the removal of the last name, and tmpfs gives a folder the time of its entry.
        let may_miss_change = Row::Variants.excuses(!has_fine_times || real.links == 0 || real.is_folder());
        match (last_real.changed != real.changed, last_model.changed != model.changed) {
            (true, false) => Err("the ctime has changed only on Linux".to_owned()),
            (false, true) if !may_miss_change => Err("the ctime has changed only in the model".to_owned()),
            _ => Ok(()),
        }
    }
}
