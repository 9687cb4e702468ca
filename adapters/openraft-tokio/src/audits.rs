//! Decides when the checks open an application's own log store.
//!
//! The checks read a copy of the disk at nearly every file operation. Opening a database that often would
//! take most of a run's time, so they usually read only [what the store has confirmed](crate::storage).
//! During an *audited* write they also open the store itself.
//!
//! The first writes of each kind are audited, and then fewer and fewer. A failure therefore remains when its
//! run is shrunk, and frequent appends do not displace a rare truncation.
//!
//! The checks see nothing but the disk, so the decision is kept in a file. So are the truncations.

use std::{
    io::{self, Write as _},
    mem,
};

use wavetank_tokio::process::{
    Boot,
    fs::{self, simulated::count_operations},
};

use crate::truncation::Truncation;

/// Each decision appends a byte. Overwriting one would make the checks read the disk twice more.
pub(crate) const FILE: &str = "wavetank-audits";
const ON: u8 = b'+';
const OFF: u8 = b'-';

/// During n writes of one kind, about this many times √n file operations are audited.
const OPERATIONS: u64 = 6;

/// A kind of write to the log store.
#[derive(Clone, Copy)]
pub(crate) enum Write {
    Vote,
    Append,
    Truncate,
    /// The first append after a truncation. It may leave stale entries, which later appends overwrite.
    Overwrite,
    Purge,
}

#[derive(Default)]
struct Tally {
    writes: u64,
    audited_operations: u64,
}

/// The audits of one process.
pub(crate) struct Audits {
    audits_all: bool,
    is_on: bool,
    /// For each kind of write.
    tallies: [Tally; 5],
    /// Whether the log has been truncated since the last append.
    is_truncated: bool,
    /// The latest write if it is audited, and the number of file operations before it.
    audited: Option<(Write, u64)>,
}

/// Whether the latest decision recorded on this disk is to audit.
pub(crate) fn is_on() -> bool {
    fs::read(FILE).is_ok_and(|decisions| decisions.ends_with(&[ON]))
}

/// The truncations that are recorded on this disk.
pub(crate) fn truncations() -> Vec<Truncation> {
    let recorded = fs::read(FILE).unwrap_or_default();
    String::from_utf8_lossy(&recorded).lines().filter_map(Truncation::from_line).collect()
}

fn switch(is_on: bool) -> io::Result<()> {
    record("", is_on)
}

/// Appends a string, and then the decision, which must be the file's last byte.
fn record(text: &str, is_on: bool) -> io::Result<()> {
    let mut file = fs::File::options().create(true).append(true).open(FILE)?;
    file.write_all(&[text.as_bytes(), &[if is_on { ON } else { OFF }]].concat())?;
    file.sync_data()
}

impl Audits {
    /// Call this before the store is opened. Every restart is audited. Creating a store is slow,
    /// and the same on all servers, so creation is only audited on the first server.
    pub(crate) fn start(boot: &Boot, audits_all: bool) -> io::Result<Self> {
        let is_on = audits_all || 0 < boot.incarnation || boot.id.number() == 1;
        switch(is_on)?;
        fs::File::open(".")?.sync_all()?;
        Ok(Self { audits_all, is_on, tallies: Default::default(), is_truncated: false, audited: None })
    }

    /// Records a truncation for later audits.
    pub(crate) fn note(&self, truncation: &Truncation) -> io::Result<()> {
        // The next append overwrites the first removed entry.
        if truncation.terms.len() <= 1 {
            return Ok(());
        }
        record(&format!("\n{}\n", truncation.to_line()), self.is_on)
    }

    /// Decides whether to audit a write. The decision lasts until the next write, so it covers a
    /// flush in the background.
    pub(crate) fn before(&mut self, write: Write) -> io::Result<()> {
        if let Some((latest, operations_before)) = self.audited {
            self.tallies[latest as usize].audited_operations += count_operations() - operations_before;
        }
        self.is_truncated |= matches!(write, Write::Truncate);
        let overwrites = matches!(write, Write::Append) && mem::take(&mut self.is_truncated);
        let write = if overwrites { Write::Overwrite } else { write };
        let tally = &mut self.tallies[write as usize];
        tally.writes += 1;
        let is_on = self.audits_all || tally.audited_operations <= OPERATIONS * tally.writes.isqrt();
        if is_on != self.is_on {
            switch(is_on)?;
            self.is_on = is_on;
        }
        self.audited = is_on.then(|| (write, count_operations()));
        Ok(())
    }
}
