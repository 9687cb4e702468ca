//! Workarounds for the three bugs that each end nearly every run, as flags for [`DEngine`](crate::DEngine).
//! All are off by default, because they also hide other bugs in the same code.

pub const NONE: u8 = 0;
/// Writes the term and vote before a message leaves. The library only writes them when it shuts down.
pub const WRITE_VOTE: u8 = 1 << 0;
/// Writes entries before they are acknowledged.
pub const WRITE_ENTRIES: u8 = 1 << 1;
/// Includes followers that have acknowledged nothing when a leader computes its majority.
pub const COUNT_SILENT_FOLLOWERS: u8 = 1 << 2;
pub const ALL: u8 = WRITE_VOTE | WRITE_ENTRIES | COUNT_SILENT_FOLLOWERS;

/// The flags that are switched on.
#[derive(Clone, Copy)]
pub(crate) struct Workarounds(pub(crate) u8);

impl Workarounds {
    pub(crate) fn has(self, flag: u8) -> bool {
        self.0 & flag != 0
    }
}
