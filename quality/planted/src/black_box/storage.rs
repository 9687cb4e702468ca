//! Files that a server keeps in addition to its Raft's, with bugs that only show at a later start.
//!
//! Each start checks what the earlier processes have left, and panics if a bug has damaged it.

use std::io::{self, Write as _};

use wavetank_process::{fs, raft_core::EntryId};

/// This file gets a record whenever the end of the Raft log changes.
const JOURNAL: &str = "journal";

/// Most records fit into one sector, and some cross into the next.
const RECORD_BYTES: usize = 80;

/// Each start replaces the first file by way of the second, and then overwrites the third.
const GENERATION: &str = "generation";
const NEXT_GENERATION: &str = "generation.new";
const GENERATION_COPY: &str = "generation.copy";

fn record_of(last: EntryId) -> String {
    let fields = format!("{} {}", last.index.0, last.term.0);
    format!("[{fields:<width$}]\n", width = RECORD_BYTES - "[]\n".len())
}

/// Returns the index and the term in a line, unless it is torn.
fn parse(line: &str) -> Option<(u64, u64)> {
    let whole = Some(line).filter(|line| line.len() == RECORD_BYTES)?;
    let fields = whole.strip_prefix('[')?.strip_suffix("]\n")?;
    let (index, term) = fields.trim_end().split_once(' ')?;
    Some((index.parse().ok()?, term.parse().ok()?))
}

fn journal_records() -> Vec<Option<(u64, u64)>> {
    let bytes = fs::read(JOURNAL).unwrap_or_default();
    String::from_utf8_lossy(&bytes).split_inclusive('\n').map(parse).collect()
}

pub(super) fn append_to_journal(last: EntryId) -> io::Result<()> {
    let mut file = fs::File::options().create(true).append(true).open(JOURNAL)?;
    file.write_all(record_of(last).as_bytes())?;
    file.sync_all()
}

/// Stops at a torn record, but does not truncate the journal there.
pub(super) fn recover_without_truncation() -> io::Result<()> {
    let unread = journal_records().into_iter().skip_while(Option::is_some);
    assert!(unread.flatten().next().is_none(), "a synced record is behind a torn one");
    fs::File::open(".")?.sync_all()
}

/// Takes the highest index for the end of the log, although a later record may have removed that entry.
pub(super) fn recover_without_removals() {
    let records = Vec::from_iter(journal_records().into_iter().flatten());
    let term_of = |record: Option<&(u64, u64)>| record.map(|(_, term)| *term);
    assert!(term_of(records.last()) <= term_of(records.iter().max()), "a removed entry has returned");
}

/// Syncs the renamed file instead of its folder.
pub(super) fn replace_generation(generation: u64) -> io::Result<()> {
    let stored = |name| fs::read(name).unwrap_or_default();
    assert!(stored(GENERATION_COPY) <= stored(GENERATION), "the old generation has returned");
    // The copy is created first, because the sync of a new file makes earlier renames durable.
    let mut copy = fs::File::options().create(true).write(true).truncate(false).open(GENERATION_COPY)?;
    copy.sync_all()?;

    let mut file = fs::File::create(NEXT_GENERATION)?;
    file.write_all(&generation.to_be_bytes())?;
    file.sync_all()?;
    fs::rename(NEXT_GENERATION, GENERATION)?;
    file.sync_all()?;

    copy.write_all(&generation.to_be_bytes())?;
    copy.sync_all()
}
