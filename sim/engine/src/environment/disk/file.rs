//! A single file on a disk, with its cached and durable images and its in-flight requests.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use wavetank_process::{
    disk::RequestId,
    fs::disk::{self, Edit, FailedSyncs, FileOperation, Guarantees, Image as _, Unwritten},
};

use super::{DiskCounters, MAX_FILE_BYTES, SECTOR_BYTES, power_loss::PowerLoss};
use crate::environment::{
    choices::labels,
    time::{Span, Time},
};

/// One file.
#[derive(Clone, Debug, Default)]
pub(super) struct File {
    /// The cached image, the durable one, and how they differ.
    pub(super) content: disk::File<Vec<u8>>,
    /// Whether the next sync has to report that data could not be written back.
    pub(super) owes_error: bool,
    /// The open requests, in the order of submission.
    pub(super) open: VecDeque<OpenRequest>,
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

/// The part of an image that belongs to this sector. It may be short or empty at the end of the
/// image.
fn sector(image: &[u8], number: u64) -> &[u8] {
    let start = ((number * SECTOR_BYTES) as usize).min(image.len());
    &image[start..(start + SECTOR_BYTES as usize).min(image.len())]
}

/// A write under way that has an effect: its offset, and its bytes.
fn written(request: &OpenRequest) -> Option<(u64, &Bytes)> {
    match &request.operation {
        FileOperation::Edit(edit @ Edit::Write(offset, bytes)) if edit.range().1 <= MAX_FILE_BYTES => {
            Some((*offset, bytes)).filter(|_| !bytes.is_empty())
        }
        _ => None,
    }
}

impl File {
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

    /// Changes the cache. A gap between the end of the file and a write is filled with zeros, which
    /// are written too. The error says why the file cannot grow so large.
    pub(super) fn edit(&mut self, mut edit: Edit) -> Result<(), String> {
        let (size, (start, end)) = (self.content.now.size(), edit.range());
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
        if size < start && !matches!(edit, Edit::Cut(_)) {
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
            } else if *is_dirty || !are_dirty {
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
            written(open).is_some_and(|(offset, bytes)| offset == 0 && SECTOR_BYTES < bytes.len() as u64)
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
                Edit::Cut(_) => (),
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
        let written = sectors.keys().map(|number| sector(&self.content.now, *number).len() as u64);
        written.sum::<u64>() + self.cut().map_or(0, |cut| self.content.on_disk.size().saturating_sub(cut))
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
        let mut surviving = std::mem::take(&mut self.content.on_disk);
        // When a sync fails, some of its data may have been written nevertheless.
        let mut undecided = self.sectors(false);
        if let Some(cut) = self.cut() {
            if loss.keeps() {
                surviving.truncate(cut as usize);
            } else {
                // The file has its old length again. After the point where it was truncated, all
                // later content is lost.
                loss.report.bytes_lost += self.content.now.len().abs_diff(surviving.len()).max(1) as u64;
                undecided.split_off(&(cut / SECTOR_BYTES));
                self.open.clear();
            }
        }
        loss.block = None;
        for (number, written) in &undecided {
            let new = sector(&self.content.now, *number);
            let torn = torn(Some(*written) == last_write, new.len());
            loss.write(labels::DISK_UNSYNCED, &mut surviving, number * SECTOR_BYTES, new, torn);
        }
        loss.report.bytes_lost += self.bytes_missing_in(&surviving, &undecided);
        for (place, request) in self.open.iter().enumerate() {
            let Some((offset, bytes)) = written(request) else { continue };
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
        loss.report.sectors_torn += sectors_cut;
        self.content = disk::File::durable(surviving);
        0 < sectors_cut
    }

    /// Leaves what a real file system may leave, also of the writes under way.
    fn lose_power_as(&mut self, guarantees: Guarantees, loss: &mut PowerLoss<'_>) {
        let old = std::mem::take(&mut self.content);
        let mut lossy = old.in_pages();
        let under_way = self.open.iter().filter(|_| loss.given.is_none()).filter_map(written);
        under_way.for_each(|(offset, bytes)| lossy.edit(Edit::Write(offset, bytes.clone())));
        let new = lossy.now.read(0, usize::MAX);
        lossy.lose_power(guarantees, loss);
        let left = lossy.now.read(0, usize::MAX);
        for number in 0..(new.len().max(left.len()) as u64).div_ceil(SECTOR_BYTES) {
            let [old, last, new, left] =
                [&old.on_disk, &old.now, &new, &left].map(|image| sector(image, number));
            let report = &mut *loss.report;
            report.sectors_kept += u64::from(left == last && left != old);
            report.sectors_lost += u64::from(left == old && left != last);
            report.sectors_mixed += u64::from(left != old && left != last && left != new);
            // A write under way may have replaced it.
            let is_lost = |(place, byte): &(usize, &u8)| {
                let [left, new] = [left.get(*place), new.get(*place)];
                left != Some(*byte) && left != new
            };
            report.bytes_lost += last.iter().enumerate().filter(is_lost).count() as u64;
        }
        self.content = disk::File::durable(left);
    }

    /// How many bytes of unsynced data are different or missing in `image`.
    fn bytes_missing_in(&self, image: &[u8], undecided: &Sectors) -> u64 {
        let missing = undecided.keys().map(|number| {
            let (before, after) = (sector(&self.content.now, *number), sector(image, *number));
            let same = before.iter().zip(after).filter(|(before, after)| before == after).count();
            (before.len() - same) as u64
        });
        missing.sum()
    }
}
