//! A single file on a disk, with its cached and durable images and its in-flight requests.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use bytes::Bytes;
use litemap::LiteMap;
use wavetank_process::{
    disk::{FileName, RequestId},
    fs::disk::{self, Edit, FailedSyncs, FileOperation, Guarantees, Image as _, Pages, Unwritten},
};

use super::{
    CrashReport, DiskCounters, MAX_FILE_BYTES, SECTOR_BYTES,
    content::{self, Content, Paged, SECTORS_PER_PAGE},
    power_loss::PowerLoss,
};
use crate::environment::{
    choices::labels,
    order::inserted,
    time::{Span, Time},
};

/// One file.
#[derive(Clone, Debug, Default)]
pub(super) struct File {
    /// The cached image, the durable one, and how they differ.
    pub(super) content: disk::File<Content>,
    /// Whether the next sync has to report that data could not be written back.
    pub(super) owes_error: bool,
    /// The open requests, in the order of submission.
    pub(super) open: VecDeque<OpenRequest>,
}

/// Up to this number of files, a linear search is faster than a binary search. A Raft's disk seldom has more.
const FEW_FILES: usize = 8;

/// Looks up a file, which each request does several times.
pub(super) fn find<'f>(files: &'f LiteMap<FileName, Box<File>>, name: &FileName) -> Option<&'f File> {
    if FEW_FILES < files.len() {
        return files.get(name).map(|file| &**file);
    }
    files.iter().find(|(other, _)| *other == name).map(|(_, file)| &**file)
}

/// Like [`find`], to change the file.
pub(super) fn find_mut<'f>(
    files: &'f mut LiteMap<FileName, Box<File>>,
    name: &FileName,
) -> Option<&'f mut File> {
    if FEW_FILES < files.len() {
        return files.get_mut(name).map(|file| &mut **file);
    }
    files.iter_mut().find(|(other, _)| *other == name).map(|(_, file)| &mut **file)
}

/// Sectors, each with the number of the last write to it.
type Sectors = BTreeMap<u64, u64>;

/// A request under way.
#[derive(Clone, Debug)]
pub(super) struct OpenRequest {
    pub(super) id: RequestId,
    completes: Time,
    /// Whether this request may complete before older requests to the same file.
    overtakes: bool,
    pub(super) operation: FileOperation,
    /// The last change that had completed when the request was submitted. A sync must cover the
    /// changes up to this one.
    pub(super) covers: u64,
}

impl File {
    pub(super) fn durable(content: Content) -> Box<Self> {
        Box::new(Self { content: disk::File::durable(content), ..Self::default() })
    }

    pub(super) fn of_blocking_code() -> Box<Self> {
        Self::durable(Content::Paged(Paged::default()))
    }

    pub(super) fn has_holes(&self) -> bool {
        self.content.now.sparse().is_some()
    }

    /// A write under way that has an effect: its offset, and its bytes.
    fn written<'a>(&self, request: &'a OpenRequest) -> Option<(u64, &'a Bytes)> {
        let FileOperation::Edit(edit @ Edit::Write(offset, bytes)) = &request.operation else { return None };
        let fits = edit.range().1 <= MAX_FILE_BYTES || self.has_holes();
        (fits && !bytes.is_empty()).then_some((*offset, bytes))
    }

    pub(super) fn submit(
        &mut self,
        id: RequestId,
        operation: FileOperation,
        completes: Time,
        overtakes: bool,
    ) -> Time {
        let older = self.open.iter().filter(|_| !overtakes);
        let completes = older.map(|open| open.completes + Span::from_nanos(1)).fold(completes, Time::max);
        let covers = self.content.last();
        self.open.push_back(OpenRequest { id, completes, overtakes, operation, covers });
        completes
    }

    /// The position of a request among the open ones, if it may complete now. The oldest request
    /// may complete, and so may each request that can overtake others.
    pub(super) fn place_of(&self, id: RequestId) -> Option<usize> {
        let place = self.open.iter().position(|open| open.id == id)?;
        (place == 0 || self.open[place].overtakes).then_some(place)
    }

    /// Removes a request that completes.
    pub(super) fn take(&mut self, id: RequestId) -> OpenRequest {
        let request = self.place_of(id).and_then(|place| self.open.remove(place));
        request.unwrap_or_else(|| panic!("{id:?} must wait for earlier requests to the same file"))
    }

    /// Whether the file would grow by an operation.
    pub(super) fn is_outgrown_by(&self, operation: &FileOperation) -> bool {
        let size = self.content.now.size();
        matches!(operation, FileOperation::Edit(edit) if size < edit.resized(size))
    }

    /// Changes the cache. Unless the file can have holes, a gap between its end and a write is filled
    /// with zeros, which are written too. The error says why the file cannot grow so large.
    pub(super) fn edit(&mut self, mut edit: Edit) -> Result<(), String> {
        let (size, (start, end)) = (self.content.now.size(), edit.range());
        if let Some(pages) = self.content.now.sparse() {
            match edit {
                // A power loss decides about each sector of a change, so holes are left out.
                Edit::Clear(..) => {
                    for range in pages.written_ranges(start..end) {
                        self.content.edit(Edit::Clear(range.start, range.end, false));
                    }
                }
                Edit::Reserve(..) => self.content.edit(Edit::Grow(edit.resized(size))),
                Edit::Write(..) if start == end => (),
                _ => self.content.edit(edit),
            }
            return Ok(());
        }
        if let Edit::Write(_, bytes) = &edit {
            if MAX_FILE_BYTES < end {
                return Err(format!(
                    "no space left: the file would grow to {end} bytes, but the limit is {MAX_FILE_BYTES}"
                ));
            }
            if bytes.is_empty() {
                return Ok(());
            }
        }
        // A new length is metadata, so a power loss cannot tear it as it tears written zeros.
        if size < start && !matches!(edit, Edit::Cut(_) | Edit::Grow(_)) {
            let mut bytes = vec![0; (end - size) as usize];
            if let Edit::Write(_, written) = &edit {
                bytes[(start - size) as usize..].copy_from_slice(written);
            }
            edit = Edit::Write(size, bytes.into());
        }
        self.content.edit(edit);
        Ok(())
    }

    /// The sectors that were written and not synced. If they `are_dirty`, the next sync writes
    /// them.
    fn sectors(&self, are_dirty: bool) -> Sectors {
        let mut sectors = Sectors::new();
        for Unwritten { number, edit, is_dirty } in self.content.unsynced() {
            let (start, end) = edit.range();
            if let Edit::Cut(size) = edit {
                sectors.split_off(&size.div_ceil(SECTOR_BYTES));
            } else if (*is_dirty || !are_dirty) && !matches!(edit, Edit::Grow(_)) {
                sectors.extend(
                    (start / SECTOR_BYTES..end.div_ceil(SECTOR_BYTES)).map(|sector| (sector, *number)),
                );
            }
        }
        sectors
    }

    /// The shortest length since the last sync, if the file was truncated.
    fn cut(&self) -> Option<u64> {
        let cuts = self.content.unsynced().iter().filter_map(|unwritten| match unwritten.edit {
            Edit::Cut(size) => Some(size),
            _ => None,
        });
        cuts.min()
    }

    /// The length to which `set_len` or a hole has extended the file since the last sync, or 0. No written
    /// sector accounts for that length.
    fn end_of_new_hole(&self) -> u64 {
        let mut size = self.content.on_disk.size();
        let mut end = 0;
        for Unwritten { edit, .. } in self.content.unsynced() {
            match *edit {
                Edit::Grow(length) if size < length => end = length,
                Edit::Write(start, _) if size < start && self.has_holes() => end = start,
                Edit::Cut(cut) => end = end.min(cut),
                _ => (),
            }
            size = edit.resized(size);
        }
        end.min(self.content.now.size())
    }

    /// The operating system could not write data back. The next sync reports this.
    pub(super) fn fail_write_back(&mut self, failed_syncs: FailedSyncs, counters: &mut DiskCounters) {
        self.owes_error = true;
        self.fail_sync(self.content.last(), failed_syncs, counters);
    }

    /// A sync has failed. This sync should have made durable what the writes up to `covers` have
    /// written.
    pub(super) fn fail_sync(&mut self, covers: u64, failed_syncs: FailedSyncs, counters: &mut DiskCounters) {
        let is_concerned = u64::from(self.content.fail(covers, failed_syncs));
        match failed_syncs {
            FailedSyncs::Reverted => counters.reverted += is_concerned,
            _ => counters.forgotten += is_concerned,
        }
    }

    pub(super) fn has_unsynced_start(&self) -> bool {
        let begins = |open| {
            self.written(open).is_some_and(|(offset, bytes)| offset == 0 && SECTOR_BYTES < bytes.len() as u64)
        };
        let first = self.last_dirty_write(0);
        (first.is_some() && first == self.last_dirty_write(1)) || self.open.iter().any(begins)
    }

    /// What [`sectors`](Self::sectors) says of one dirty sector. The fault injector asks this at every event.
    fn last_dirty_write(&self, sector: u64) -> Option<u64> {
        for Unwritten { number, edit, is_dirty } in self.content.unsynced().iter().rev() {
            let (start, end) = edit.range();
            match edit {
                Edit::Cut(size) if size.div_ceil(SECTOR_BYTES) <= sector => return None,
                Edit::Cut(_) | Edit::Grow(_) => (),
                _ if *is_dirty && (start / SECTOR_BYTES..end.div_ceil(SECTOR_BYTES)).contains(&sector) => {
                    return Some(*number);
                }
                _ => (),
            }
        }
        None
    }

    /// How many bytes of the file are not synced. Forgotten sectors do not count: no sync would
    /// write them.
    pub(super) fn unsynced_bytes(&self) -> u64 {
        if self.content.unsynced().is_empty() {
            return 0;
        }
        let sectors = self.sectors(true);
        let written = sectors.keys().map(|number| self.content.now.sector(*number).len() as u64);
        // A hole has no bytes to lose, so its length counts as one, as a name does.
        let has_grown = 0 < self.end_of_new_hole();
        written.sum::<u64>()
            + u64::from(has_grown)
            + self.cut().map_or(0, |cut| self.content.on_disk.size().saturating_sub(cut))
    }

    /// Decides what is left of each unsynced sector, and then of each sector that was being
    /// written. Afterwards both images hold the result. With a `tear`, only this many bytes of the
    /// last write reach the disk. Returns whether the tear has cut anything off.
    pub(super) fn lose_power(&mut self, loss: &mut PowerLoss<'_>, mut tear: Option<u64>) -> bool {
        let strict = loss.options.strict.filter(|_| loss.options.lose || loss.given.is_some());
        if let (Some(guarantees), None) = (strict, tear) {
            self.lose_power_as(guarantees, loss);
            return false;
        }
        let last_open = self.open.iter().rposition(|open| matches!(open.operation, FileOperation::Edit(_)));
        let last_write =
            tear.filter(|_| last_open.is_none()).and_then(|_| self.sectors(true).into_values().max());
        let mut sectors_cut = 0;
        // How many bytes of a sector reach the disk, if it `belongs` to the torn write.
        let mut torn = |belongs: bool, len: usize| {
            let left = tear.as_mut().filter(|_| belongs)?;
            let reached = (len as u64).min(*left);
            *left -= reached;
            sectors_cut += u64::from(reached < len as u64);
            Some(reached)
        };
        let mut end_of_hole = self.end_of_new_hole();
        let mut surviving = std::mem::take(&mut self.content.on_disk);
        // When a sync fails, some of its data may have been written nevertheless.
        let mut undecided = self.sectors(false);
        if let Some(cut) = self.cut() {
            if loss.keeps() {
                surviving.apply(&Edit::Cut(cut));
            } else {
                // The file has its old length again. After the point where it was truncated, all
                // later content is lost.
                loss.report.bytes_lost += self.content.now.size().abs_diff(surviving.size()).max(1);
                undecided.split_off(&(cut / SECTOR_BYTES));
                self.open.clear();
                end_of_hole = 0;
            }
        }
        let old_size = surviving.size();
        let keeps_hole = end_of_hole <= old_size || loss.keeps();
        loss.block = None;
        for (number, written) in &undecided {
            let new = self.content.now.sector(*number);
            let torn = torn(Some(*written) == last_write, new.len());
            loss.write(labels::DISK_UNSYNCED, &mut surviving, number * SECTOR_BYTES, new, torn);
        }
        loss.report.bytes_lost += self.bytes_missing_in(&surviving, &undecided);
        for (place, request) in self.open.iter().enumerate() {
            let Some((offset, bytes)) = self.written(request) else { continue };
            loss.block = None;
            let (mut start, mut rest) = (offset, &bytes[..]);
            while !rest.is_empty() {
                let (new, next) =
                    rest.split_at(rest.len().min((SECTOR_BYTES - start % SECTOR_BYTES) as usize));
                let torn = torn(Some(place) == last_open, new.len());
                loss.write(labels::DISK_IN_FLIGHT, &mut surviving, start, new, torn);
                (start, rest) = (start + new.len() as u64, next);
            }
        }
        // Data cannot be in a preallocated part without the length of that part.
        if keeps_hole || old_size < surviving.size() {
            surviving.apply(&Edit::Grow(end_of_hole));
        } else {
            loss.report.bytes_lost += 1;
        }
        loss.report.sectors_torn += sectors_cut;
        self.content = disk::File::durable(surviving);
        0 < sectors_cut
    }

    /// Leaves what a real file system may leave, also of the writes under way.
    fn lose_power_as(&mut self, guarantees: Guarantees, loss: &mut PowerLoss<'_>) {
        let mut lossy = self.content.converted(Content::to_allocated_pages);
        let (old, last) = (lossy.on_disk.clone(), lossy.now.clone());
        let under_way =
            self.open.iter().filter(|_| loss.given.is_none()).filter_map(|open| self.written(open));
        under_way.for_each(|(offset, bytes)| lossy.edit(Edit::Write(offset, bytes.clone())));
        let new = lossy.now.clone();
        lossy.lose_power(guarantees, loss);
        let left = lossy.now;
        count_effects([&old, &last, &new, &left], self.has_holes(), loss.report);
        loss.report.bytes_lost += u64::from(left.size < self.end_of_new_hole());
        self.content = disk::File::durable(self.content.now.with_pages(left));
    }

    /// How many bytes of unsynced data are different or missing in `image`.
    fn bytes_missing_in(&self, image: &Content, undecided: &Sectors) -> u64 {
        let missing = undecided.keys().map(|number| {
            let (before, after) = (self.content.now.sector(*number), image.sector(*number));
            let same = before.iter().zip(after).filter(|(before, after)| before == after).count();
            (before.len() - same) as u64
        });
        missing.sum()
    }
}

/// Counts what a power loss has done to a file. The images are the durable one, the cached one, that with the
/// writes under way, and what is left.
fn count_effects(images: [&Pages; 4], has_holes: bool, report: &mut CrashReport) {
    let [_, _, new, left] = images;
    let sectors = new.size.max(left.size).div_ceil(SECTOR_BYTES);
    let pages: BTreeSet<u64> = if has_holes {
        inserted(images.iter().flat_map(|image| image.pages.keys().copied()))
    } else {
        inserted(0..sectors.div_ceil(SECTORS_PER_PAGE))
    };
    let differs =
        |page: &u64| images.iter().any(|image| content::page(image, *page) != content::page(left, *page));
    for page in pages.into_iter().filter(differs) {
        for number in page * SECTORS_PER_PAGE..sectors.min((page + 1) * SECTORS_PER_PAGE) {
            let [old, last, new, left] = images.map(|image| content::sector(image, number));
            if left == last {
                report.sectors_kept += u64::from(left != old);
                continue;
            }
            report.sectors_lost += u64::from(left == old);
            report.sectors_mixed += u64::from(left != old && left != new);
            // A write under way may have replaced it.
            let is_lost = |(place, byte): &(usize, &u8)| {
                let [left, new] = [left.get(*place), new.get(*place)];
                left != Some(*byte) && left != new
            };
            report.bytes_lost += last.iter().enumerate().filter(is_lost).count() as u64;
        }
    }
}
