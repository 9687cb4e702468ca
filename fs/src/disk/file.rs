//! Models a file and the states it can be left in after a power loss.
//!
//! Linux keeps written pages in memory and may flush them at any time up to the next sync. Until
//! then, the disk may hold any version of a page since the last sync, or a sector-by-sector mix of
//! two versions. Similarly, the file may have any of its earlier lengths.

use std::{collections::BTreeMap, mem, ops::Range, sync::Arc};

use serde::{Deserialize, Serialize};

use super::{
    Decide, Extent, Guarantees,
    content::{Edit, Image, PAGE, PAGE_BYTES, Page, Pages, SECTOR},
};

/// At least this many recent changes stay unsynced, and may be lost. Older ones are eventually
/// written back, as on Linux.
const REMEMBERED: usize = 4_096;

/// Large changes are written back sooner, because each of them is kept in memory.
const REMEMBERED_BYTES: usize = 128 << 20;

const SECTORS_PER_PAGE: usize = PAGE / SECTOR;

/// A file whose contents are stored either contiguously or as pages.
#[derive(Clone, Debug, Default)]
pub struct File<I> {
    /// The current contents, as seen by reads.
    pub now: I,
    /// The contents that are guaranteed to be on disk.
    pub on_disk: I,
    /// The changes that may not be on the disk, in order.
    unsynced: Vec<Unwritten>,
    /// The number of the last change; 0 if there was none.
    last: u64,
    /// Whether any unsynced change counts as written.
    has_forgotten: bool,
    /// Whether the file's modification time has changed since it was last written to the journal.
    has_new_time: bool,
}

/// A change that may not have reached the disk yet.
#[derive(Clone, Debug)]
pub struct Unwritten {
    /// The sequence number of this change within the file, starting at 1.
    pub number: u64,
    /// The edit that was made.
    pub edit: Edit,
    /// Whether the next sync will write this change. After a failed sync it will not, even though
    /// the change may be missing from the disk.
    pub is_dirty: bool,
}

/// Specifies what happens to data after a sync or a background write-back fails to write it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum FailedSyncs {
    /// The data remains unsynced and is written by the next sync, as on FreeBSD.
    #[default]
    Retried,
    /// The data is marked as written. Reads still return it and the next sync succeeds without
    /// writing it, so it may be lost in a power loss. This is how ext4 and XFS behave.
    Forgotten,
    /// The data is discarded immediately and reads return the old contents, as on Btrfs.
    Reverted,
}

impl<I: Image> File<I> {
    /// Creates a file whose contents are fully durable.
    pub fn durable(content: I) -> Self {
        Self { now: content.clone(), on_disk: content, ..Self::default() }
    }

    /// Returns a page-based copy of this file, for a power loss.
    pub fn converted(&self, in_pages: fn(&I) -> Pages) -> File<Pages> {
        File {
            now: in_pages(&self.now),
            on_disk: in_pages(&self.on_disk),
            unsynced: self.unsynced.clone(),
            last: self.last,
            ..File::default()
        }
    }

    /// Returns the changes that may not have reached the disk, in order.
    pub fn unsynced(&self) -> &[Unwritten] {
        &self.unsynced
    }

    /// Returns the sequence number of the last change.
    pub fn last(&self) -> u64 {
        self.last
    }

    /// Returns `true` if a sync would have anything to write.
    pub fn is_dirty(&self) -> bool {
        self.unsynced.iter().any(|unwritten| unwritten.is_dirty)
    }

    /// Modifies the file in memory. Because Linux writes whole pages, data that was skipped after a
    /// failed sync will still be written if its page is modified again.
    pub fn edit(&mut self, edit: Edit) {
        if self.has_forgotten && edit.is_data() {
            let pages = edit.pages();
            for unwritten in &mut self.unsynced {
                // A forgotten change lies within one page: `forget` has split it.
                if !unwritten.is_dirty && pages.contains(&unwritten.edit.pages().start) {
                    unwritten.is_dirty = true;
                }
            }
        }
        if matches!(&edit, Edit::Write(_, data) if REMEMBERED_BYTES / REMEMBERED < data.len()) {
            self.limit_unsynced_bytes();
        }
        self.now.apply(&edit);
        self.has_new_time = true;
        self.last += 1;
        self.unsynced.push(Unwritten { number: self.last, edit, is_dirty: true });
        // Old changes are written in batches, because each sync goes through the whole list.
        if 2 * REMEMBERED < self.unsynced.len() {
            let old_changes = self.unsynced.len() - REMEMBERED;
            let covered = self.unsynced[old_changes - 1].number;
            self.sync(covered, None);
        }
    }

    /// Returns `true` if a sync started now would commit the journal on a journalling file system.
    pub fn writes_journal(&mut self, is_data_only: bool) -> bool {
        let writes_journal = if is_data_only {
            self.unsynced.iter().any(|unwritten| unwritten.is_dirty && self.needs_journal(&unwritten.edit))
        } else {
            self.has_new_time
        };
        // A journal commit includes the modification time, even for `fdatasync`.
        if writes_journal {
            self.has_new_time = false;
        }
        writes_journal
    }

    /// Whether a change cannot be read back from the disk without new metadata.
    fn needs_journal(&self, edit: &Edit) -> bool {
        if !edit.is_data() {
            return true;
        }
        let size = self.on_disk.size();
        let grows = size < edit.resized(size);
        grows || edit.pages().any(|page| self.on_disk.is_empty(page))
    }

    /// Makes all changes up to number `covered` durable. Data that was marked as written by a
    /// failed sync is not written, but the resulting file length becomes durable, except on a mild
    /// disk.
    pub fn sync(&mut self, covered: u64, guarantees: Option<Guarantees>) {
        let is_mild = guarantees.is_none();
        for unwritten in self.unsynced.iter().filter(|unwritten| unwritten.number <= covered) {
            if unwritten.is_dirty {
                self.on_disk.apply(&unwritten.edit);
            } else if !is_mild {
                let size = unwritten.edit.resized(self.on_disk.size());
                self.on_disk.apply(&Edit::Grow(size));
            }
        }
        if self.has_forgotten {
            self.cut_forgotten(covered);
        }
        // Forgotten changes stay in the list, because a power loss still has to decide about them.
        self.unsynced.retain(|unwritten| covered < unwritten.number || !unwritten.is_dirty);
    }

    /// Like [`sync`](Self::sync), but the data outside the pages with these bytes stays unsynced.
    pub fn sync_range(&mut self, covered: u64, bytes: Range<u64>, guarantees: Option<Guarantees>) {
        let pages = bytes.start / PAGE_BYTES..bytes.end.div_ceil(PAGE_BYTES);
        let mut outside = Vec::<Unwritten>::new();
        for unwritten in mem::take(&mut self.unsynced) {
            let is_due = unwritten.is_dirty && unwritten.number <= covered;
            if let (Edit::Cut(size), true) = (&unwritten.edit, is_due) {
                // The truncation becomes durable, so no later write-back may bring back what it has removed.
                outside.retain(|earlier| earlier.edit.range().0 < *size);
                outside.iter_mut().for_each(|it| it.edit = it.edit.within(it.edit.pages().start, *size));
            }
            if !is_due || !unwritten.edit.is_data() {
                self.unsynced.push(unwritten);
                continue;
            }
            for page in unwritten.edit.pages() {
                let part = Unwritten { edit: unwritten.edit.within(page, u64::MAX), ..unwritten };
                if pages.contains(&page) { self.unsynced.push(part) } else { outside.push(part) }
            }
        }
        self.sync(covered, guarantees);
        self.unsynced.append(&mut outside);
        self.unsynced.sort_by_key(|unwritten| unwritten.number);
    }

    /// Writes back all but the last [`REMEMBERED_BYTES`].
    fn limit_unsynced_bytes(&mut self) {
        let mut bytes = 0;
        let too_old = self.unsynced.iter().rfind(|unwritten| {
            let later = bytes;
            bytes += if let Edit::Write(_, data) = &unwritten.edit { data.len() } else { 0 };
            REMEMBERED_BYTES < later
        });
        if let Some(unwritten) = too_old {
            self.sync(unwritten.number, None);
        }
    }

    /// Applies the truncations up to number `covered` to the forgotten changes before them. The
    /// truncations are durable, so no power loss may bring back the data that they removed.
    fn cut_forgotten(&mut self, covered: u64) {
        let mut cuts = Vec::new();
        for unwritten in self.unsynced.iter().filter(|unwritten| unwritten.number <= covered) {
            if let Edit::Cut(size) = unwritten.edit {
                cuts.push((unwritten.number, size));
            }
        }
        for forgotten in self.unsynced.iter_mut().filter(|unwritten| !unwritten.is_dirty) {
            for &(number, size) in &cuts {
                if forgotten.number < number {
                    let page = forgotten.edit.pages().start;
                    forgotten.edit = forgotten.edit.within(page, size);
                }
            }
        }
    }

    /// Records that the changes up to number `covered` could not be written. Returns `true` if the
    /// next sync will not write them either.
    pub fn fail(&mut self, covered: u64, how: FailedSyncs) -> bool {
        match how {
            FailedSyncs::Retried => false,
            FailedSyncs::Forgotten => self.forget(covered),
            FailedSyncs::Reverted => self.revert(covered),
        }
    }

    /// Discards the changes up to number `covered`, so that reads no longer see them. Returns
    /// whether any of them changed data.
    fn revert(&mut self, covered: u64) -> bool {
        let dropped = self.unsynced.partition_point(|unwritten| unwritten.number <= covered);
        let has_lost_data = self.unsynced[..dropped].iter().any(|unwritten| unwritten.edit.is_data());
        self.unsynced.drain(..dropped);
        // A change cannot be undone, so the content is built again from those that stay.
        self.now.clone_from(&self.on_disk);
        for unwritten in &self.unsynced {
            self.now.apply(&unwritten.edit);
        }
        has_lost_data
    }

    /// Marks the data up to number `covered` as written, although each of its pages may be missing
    /// from the disk. Returns whether there was such data.
    fn forget(&mut self, covered: u64) -> bool {
        let mut has_found_data = false;
        for unwritten in mem::take(&mut self.unsynced) {
            let is_concerned = unwritten.is_dirty && unwritten.number <= covered && unwritten.edit.is_data();
            if !is_concerned {
                self.unsynced.push(unwritten);
                continue;
            }
            has_found_data = true;
            // One change for each page, because a later write makes only its own pages dirty again.
            for page in unwritten.edit.pages() {
                let edit = unwritten.edit.within(page, u64::MAX);
                self.unsynced.push(Unwritten { number: unwritten.number, edit, is_dirty: false });
            }
        }
        self.has_forgotten |= has_found_data;
        has_found_data
    }

    /// Starts a background write-back. This makes the file's metadata durable, but not necessarily
    /// its data.
    pub fn write_back(&mut self) {
        // The steps below would make the data of a failed sync dirty again.
        if self.has_forgotten {
            return;
        }
        // A sync skips forgotten data. So to sync only the metadata, temporarily mark the data as
        // forgotten.
        self.forget(self.last);
        self.sync(self.last, Some(Guarantees::Ext4));
        for unwritten in &mut self.unsynced {
            unwritten.is_dirty = true;
        }
        self.has_forgotten = false;
    }
}

impl File<Vec<u8>> {
    /// Returns a page-based copy of this file.
    pub fn in_pages(&self) -> File<Pages> {
        self.converted(|content| Pages::from(content.as_slice()))
    }
}

impl File<Pages> {
    /// Simulates a power loss, replacing the contents with whatever survives on disk.
    pub fn lose_power(&mut self, guarantees: Guarantees, fate: &mut impl Decide) {
        let Self { mut on_disk, unsynced, .. } = mem::take(self);
        // A file without unsynced changes uses up no decision.
        if !unsynced.is_empty() {
            let has_journal = guarantees == Guarantees::Ext4;
            on_disk = surviving_content(&on_disk, &unsynced, has_journal, fate);
        }
        *self = Self::durable(on_disk);
    }
}

/// Returns a file's content after a power loss, given its durable content and its unsynced changes.
///
/// Saved runs and seeds depend on the order of the decisions: the extent, the length, and then each
/// page, from the first one on.
fn surviving_content(
    on_disk: &Pages,
    unsynced: &[Unwritten],
    has_journal: bool,
    fate: &mut impl Decide,
) -> Pages {
    let extent = fate.extent();
    let lengths = lengths(on_disk.size, unsynced);
    let length = lengths[extent.version(lengths.len(), fate)];
    // A journal may get the new length before the data of new pages, or after it.
    let ends_before_zeros = has_journal && fate.choose(2) == 0;

    // Metadata reaches the disk in order: if a length survives, so do all earlier truncations and
    // reservations.
    let mut content = on_disk.clone();
    for unwritten in unsynced {
        if unwritten.number <= length.change && !unwritten.edit.is_data() {
            content.apply(&unwritten.edit);
        }
    }
    content.size = length.size;

    // Data reaches the disk in any order, so each page is decided by itself.
    for (number, changes) in changes_by_page(unsynced) {
        let durable = on_disk.pages.get(&number).cloned();
        let versions = versions(number, durable, &changes, length.change);
        let page = surviving_page(&versions, extent, has_journal, fate);
        let is_latest = versions.last() == Some(&page);
        if ends_before_zeros && on_disk.is_empty(number) && !is_latest {
            // The file has not grown into this page. Only a cut can make it shorter than it was.
            let end = length.lowest.max(number * PAGE_BYTES);
            content.size = content.size.min(end);
        }
        match page {
            Some(page) => content.pages.insert(number, page),
            None => content.pages.remove(&number),
        };
    }

    // What is beyond the end reads as zeros if the file grows again.
    let stays_reserved = true;
    content.apply(&Edit::Clear(content.size, u64::MAX, stays_reserved));
    content
}

/// A length that a file has had since its last sync.
#[derive(Clone, Copy)]
struct Length {
    size: u64,
    /// The lowest of this length and all earlier ones.
    lowest: u64,
    /// The number of the change that has made this length; 0 for the durable length.
    change: u64,
}

/// Every length of a file that may be on the disk, from the oldest one on.
fn lengths(durable_size: u64, unsynced: &[Unwritten]) -> Vec<Length> {
    let mut length = Length { size: durable_size, lowest: durable_size, change: 0 };
    let mut lengths = vec![length];
    for Unwritten { number, edit, .. } in unsynced {
        let size = edit.resized(length.size);
        // A truncation counts even if the length is unchanged, because it frees the space past the end.
        if size != length.size || matches!(edit, Edit::Cut(_)) {
            length = Length { size, lowest: length.lowest.min(size), change: *number };
            lengths.push(length);
        }
    }
    lengths
}

/// Each page that has unsynced data, with all unsynced changes that touch it, in order.
fn changes_by_page(unsynced: &[Unwritten]) -> BTreeMap<u64, Vec<&Unwritten>> {
    // Collect the pages with data first, because a truncation affects an unbounded range of pages.
    let mut by_page = BTreeMap::new();
    for unwritten in unsynced.iter().filter(|unwritten| unwritten.edit.is_data()) {
        for page in unwritten.edit.pages() {
            by_page.insert(page, Vec::new());
        }
    }
    for unwritten in unsynced {
        for (_, changes) in by_page.range_mut(unwritten.edit.pages()) {
            changes.push(unwritten);
        }
    }
    by_page
}

/// Returns every version of a page that may be on the disk, oldest first. `reached` is the number
/// of the last length change that reached the disk.
fn versions(number: u64, mut page: Option<Page>, changes: &[&Unwritten], reached: u64) -> Vec<Option<Page>> {
    let mut versions = vec![page.clone()];
    for Unwritten { number: change, edit, .. } in changes {
        if let Edit::Cut(size) = edit {
            if *change <= reached {
                // The cut is on the disk, so no older version can bring back what it has removed.
                for version in &mut versions {
                    edit.change(number, version);
                }
            } else if *size <= number * PAGE_BYTES {
                // The truncation was lost, so the page keeps its old block. Later writes went to a
                // different block.
                break;
            }
        }
        edit.change(number, &mut page);
        if edit.is_data() {
            versions.push(page.clone());
        }
    }
    versions
}

/// Decides which version of a page is on the disk. It may be a torn mix of two versions, unless the
/// page is new and there is a journal.
fn surviving_page(
    versions: &[Option<Page>],
    extent: Extent,
    has_journal: bool,
    fate: &mut impl Decide,
) -> Option<Page> {
    let position = extent.version(versions.len(), fate);
    let new = &versions[position];
    let can_tear = extent == Extent::Some && 0 < position;
    if !can_tear || !fate.tears() {
        return new.clone();
    }
    let old = &versions[fate.choose(position)];
    // One bit for each sector: whether it has the new version.
    let new_sectors = fate.choose(1 << SECTORS_PER_PAGE);
    if has_journal && data(old).is_none() {
        // The journal gives a new page to the file only when all of it is written.
        return new.clone();
    }
    let zeros = [0; PAGE];
    let mut torn = *data(old).unwrap_or(&zeros);
    let new = data(new).unwrap_or(&zeros);
    for sector in 0..SECTORS_PER_PAGE {
        if new_sectors & (1 << sector) != 0 {
            let bytes = sector * SECTOR..(sector + 1) * SECTOR;
            torn[bytes.clone()].copy_from_slice(&new[bytes]);
        }
    }
    Some(Some(Arc::new(torn)))
}

/// The bytes of a page. `None` if it is a hole, or only reserved.
fn data(page: &Option<Page>) -> Option<&[u8; PAGE]> {
    page.as_ref()?.as_deref()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use Guarantees::{AsDocumented, Ext4};

    use super::*;

    /// Random decisions.
    struct Random(u64);

    impl Decide for Random {
        fn extent(&mut self) -> Extent {
            [Extent::Nothing, Extent::Everything, Extent::Some][self.choose(3)]
        }

        fn choose(&mut self, options: usize) -> usize {
            self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (self.0 >> 33) as usize % options
        }
    }

    fn durable(bytes: &[u8]) -> File<Pages> {
        File::durable(bytes.into())
    }

    fn write(file: &mut File<Pages>, offset: usize, bytes: &[u8]) {
        file.edit(Edit::Write(offset as u64, bytes.to_vec().into()));
    }

    /// What power losses leave of a file.
    fn outcomes(file: &File<Pages>, guarantees: Guarantees) -> BTreeSet<Vec<u8>> {
        let outcome = |seed| {
            let mut file = file.clone();
            file.lose_power(guarantees, &mut Random(seed));
            file.now.read(0, usize::MAX)
        };
        (0..1_000).map(outcome).collect()
    }

    #[test]
    fn a_failed_sync_may_have_written_some_pages() {
        let mut file = durable(&[1; 2 * PAGE]);
        write(&mut file, 0, &[2; 2 * PAGE]);
        file.fail(file.last(), FailedSyncs::Forgotten);
        assert!(!file.is_dirty(), "the next sync writes nothing");
        file.sync(file.last(), Some(AsDocumented));
        let found = outcomes(&file, AsDocumented);
        for pages in [[1, 1], [1, 2], [2, 1], [2, 2]] {
            assert!(found.contains(&pages.map(|byte| [byte; PAGE]).concat()), "{pages:?}");
        }
    }

    /// A record, and then the mark that says that it is complete, in one page.
    #[test]
    fn sectors_of_a_page_arrive_in_any_order() {
        let mut file = durable(&[0; PAGE]);
        write(&mut file, 2 * SECTOR, b"record");
        write(&mut file, 0, b"complete");
        let found = outcomes(&file, AsDocumented);
        let found: BTreeSet<_> = found.iter().map(|bytes| (bytes[0], bytes[2 * SECTOR])).collect();
        assert_eq!(found, BTreeSet::from([(0, 0), (0, b'r'), (b'c', 0), (b'c', b'r')]));
    }

    #[test]
    fn truncated_data_does_not_return_once_the_truncation_is_durable() {
        let mut file = durable(&[1; 2 * PAGE]);
        file.edit(Edit::Cut(100));
        file.edit(Edit::Grow(2 * PAGE as u64));
        file.fail(file.last(), FailedSyncs::Forgotten);
        file.sync(file.last(), Some(AsDocumented));
        let expected = [vec![1; 100], vec![0; 2 * PAGE - 100]].concat();
        assert_eq!(outcomes(&file, AsDocumented), BTreeSet::from([expected]));
    }

    #[test]
    fn old_changes_reach_the_disk_without_a_sync() {
        let mut file = durable(&[0]);
        for number in 1..=3 * REMEMBERED as u64 {
            write(&mut file, 0, &number.to_le_bytes());
        }
        assert!(file.unsynced().len() <= 2 * REMEMBERED);
        let left = u64::from_le_bytes(file.on_disk.read(0, 8).try_into().expect("it has 8 bytes"));
        assert!((1..=2 * REMEMBERED as u64).contains(&left), "{left}");
    }

    #[test]
    fn old_changes_reach_the_disk_after_a_large_sync_has_failed() {
        let pages = 3 * REMEMBERED;
        let mut file = durable(&[1; PAGE]);
        write(&mut file, PAGE, &vec![2; pages * PAGE]);
        file.fail(file.last(), FailedSyncs::Forgotten);
        for number in 1..=REMEMBERED as u64 + 10 {
            write(&mut file, 0, &number.to_le_bytes());
        }
        assert_eq!(file.unsynced().len(), pages + REMEMBERED);
        assert_eq!(file.on_disk.read(0, 8), 10_u64.to_le_bytes());
    }

    /// With a journal, the new length may be there before the data of the new pages is.
    #[test]
    fn new_pages_have_their_data_or_read_as_zeros() {
        let mut file = durable(&[1; PAGE]);
        file.edit(Edit::Reserve(0, 4 * PAGE as u64, false));
        write(&mut file, PAGE, &[2; 2 * PAGE]);
        let pages = |bytes: &Vec<u8>| {
            let is_whole = bytes.chunks(PAGE).all(|page| page.iter().all(|byte| *byte == page[0]));
            is_whole.then(|| bytes.iter().step_by(PAGE).copied().collect::<Vec<_>>())
        };
        assert!(outcomes(&file, AsDocumented).iter().any(|bytes| pages(bytes).is_none()), "sectors are lost");
        let found: Option<BTreeSet<_>> = outcomes(&file, Ext4).iter().map(pages).collect();
        let expected = [&[1][..], &[1, 2], &[1, 0, 0], &[1, 0, 2], &[1, 2, 0], &[1, 2, 2]];
        assert_eq!(found, Some(expected.map(<[u8]>::to_vec).into()));
        // A file that is emptied and written again may be empty.
        let mut file = durable(&[1; 100]);
        file.edit(Edit::Cut(0));
        write(&mut file, 0, &[2; 100]);
        let expected = [vec![], vec![0; 100], vec![1; 100], vec![2; 100]];
        assert_eq!(outcomes(&file, Ext4), BTreeSet::from(expected));
    }
}
