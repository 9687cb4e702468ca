//! File contents, stored either contiguously or as pages, and the edits that modify them.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use bytes::Bytes;

/// The page size in bytes. Linux writes data back in units of this size.
pub const PAGE: usize = 4096;

/// The same, for offsets in a file.
pub(super) const PAGE_BYTES: u64 = PAGE as u64;

/// The sector size in bytes. A disk writes each sector atomically.
pub const SECTOR: usize = 512;

/// A page that has been allocated on disk. `None` is a reserved page, which reads as zeros.
pub type Page = Option<Arc<[u8; PAGE]>>;

/// A page that has space, but no data yet.
const RESERVED: Page = None;

/// A modification to a file. Ranges are given as start and end offsets.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Edit {
    /// `Write(offset, bytes)` writes bytes at an offset.
    Write(u64, Bytes),
    /// `Clear(start, end, stays_reserved)` zeroes a range. Fully covered pages are deallocated
    /// unless `stays_reserved` is set.
    Clear(u64, u64, bool),
    /// `Reserve(start, end, grows)` allocates space for a range. If `grows` is set, the file is
    /// extended to at least `end`.
    Reserve(u64, u64, bool),
    /// `Grow(size)` extends the file.
    Grow(u64),
    /// `Cut(size)` truncates the file and frees the space past its new end.
    Cut(u64),
}

impl Edit {
    /// Returns the byte range that this edit may modify.
    pub fn range(&self) -> (u64, u64) {
        match self {
            Self::Write(offset, bytes) => (*offset, offset.saturating_add(bytes.len() as u64)),
            Self::Clear(start, end, _) | Self::Reserve(start, end, _) => (*start, *end),
            Self::Grow(size) => (*size, *size),
            Self::Cut(size) => (*size, u64::MAX),
        }
    }

    /// Returns `true` if this edit modifies file data rather than only metadata.
    pub fn is_data(&self) -> bool {
        matches!(self, Self::Write(..) | Self::Clear(..))
    }

    /// Returns the length that a file of length `size` would have after this edit.
    pub fn resized(&self, size: u64) -> u64 {
        let (_, end) = self.range();
        match *self {
            Self::Write(..) | Self::Grow(_) => size.max(end),
            Self::Reserve(_, _, grows) if grows => size.max(end),
            Self::Cut(new_size) => size.min(new_size),
            Self::Clear(..) | Self::Reserve(..) => size,
        }
    }

    /// Returns the pages that overlap the edited range.
    pub fn pages(&self) -> Range<u64> {
        let (start, end) = self.range();
        let first = start / PAGE_BYTES;
        if end <= start {
            // An empty range touches no page, even if it lies in the middle of one.
            return first..first;
        }
        first..end.div_ceil(PAGE_BYTES)
    }

    /// Returns the part of this edit that lies within `page` and before offset `size`.
    pub fn within(&self, page: u64, size: u64) -> Self {
        let (start, end) = self.range();
        let page_start = page * PAGE_BYTES;
        let page_end = page_start + PAGE_BYTES;
        let to = end.min(page_end).min(size);
        // If the file ends before the change begins, the part is empty.
        let from = start.max(page_start).min(to);
        match self {
            Self::Write(_, bytes) => {
                let part = from.saturating_sub(start) as usize..to.saturating_sub(start) as usize;
                Self::Write(from, bytes.slice(part))
            }
            Self::Clear(_, _, stays_reserved) => Self::Clear(from, to, *stays_reserved),
            // These are not data, so they do not reach the disk page by page.
            Self::Reserve(..) | Self::Grow(_) | Self::Cut(_) => self.clone(),
        }
    }

    /// Changes a page. A page that is `None` is a hole: it has no space on the disk, and reads as
    /// zeros.
    pub(super) fn change(&self, number: u64, page: &mut Option<Page>) {
        let page_start = number * PAGE_BYTES;
        let in_page = |offset: u64| offset.saturating_sub(page_start).min(PAGE_BYTES) as usize;
        let (start, end) = self.range();
        let part = in_page(start)..in_page(end);
        match self {
            Self::Write(_, bytes) => {
                // These bytes of the write belong to earlier pages.
                let skipped = page_start.saturating_sub(start) as usize;
                let bytes = &bytes[skipped..skipped + part.len()];
                let space = page.get_or_insert(RESERVED);
                let data = space.get_or_insert_with(|| Arc::new([0; PAGE]));
                Arc::make_mut(data)[part].copy_from_slice(bytes);
            }
            Self::Reserve(..) => {
                page.get_or_insert(RESERVED);
            }
            Self::Clear(_, _, stays_reserved) => clear(page, part, *stays_reserved),
            Self::Cut(_) => clear(page, part, false),
            // Bytes past the end of a file already read as zeros.
            Self::Grow(_) => (),
        }
    }
}

/// Zeroes a part of a page.
fn clear(page: &mut Option<Page>, part: Range<usize>, stays_reserved: bool) {
    // A hole reads as zeros already, and gets no space by being cleared.
    let Some(space) = page else { return };
    if part.len() < PAGE {
        if let Some(data) = space {
            Arc::make_mut(data)[part].fill(0);
        }
    } else if stays_reserved {
        *space = RESERVED;
    } else {
        *page = None;
    }
}

/// The content of a file.
pub trait Image: Clone + Default {
    /// Returns the length of the file.
    fn size(&self) -> u64;

    /// Applies an edit.
    fn apply(&mut self, edit: &Edit);

    /// Returns `true` if a page has no data and therefore reads as zeros.
    fn is_empty(&self, page: u64) -> bool;
}

/// A file stored in a contiguous buffer.
impl Image for Vec<u8> {
    fn size(&self) -> u64 {
        self.len() as u64
    }

    fn apply(&mut self, edit: &Edit) {
        match edit {
            Edit::Write(offset, bytes) => overwrite(self, *offset, bytes),
            Edit::Clear(start, end, _) => {
                // Clearing never makes a file longer.
                let start = self.len().min(*start as usize);
                let end = self.len().min(*end as usize);
                self[start..end].fill(0);
            }
            // A contiguous buffer has no holes, so only its length changes.
            Edit::Reserve(..) | Edit::Grow(_) | Edit::Cut(_) => {
                let size = edit.resized(self.size());
                self.resize(size as usize, 0);
            }
        }
    }

    fn is_empty(&self, page: u64) -> bool {
        self.size() <= page * PAGE_BYTES
    }
}

/// The initial capacity of a file's buffer. Most files grow sector by sector, and few exceed this size.
const USUAL_FILE_BYTES: usize = 1 << 14;

/// Writes to a file stored in a contiguous buffer, extending it if necessary. Any gap is filled
/// with zeros. Writing an empty slice has no effect.
#[inline]
pub fn overwrite(image: &mut Vec<u8>, offset: u64, bytes: &[u8]) {
    if bytes.is_empty() {
        return;
    }
    if image.capacity() == 0 {
        image.reserve(USUAL_FILE_BYTES);
    }
    let start = offset as usize;
    if image.len() <= start {
        // Most writes append.
        image.resize(start, 0);
        return image.extend_from_slice(bytes);
    }
    let (replacing, appended) = bytes.split_at(bytes.len().min(image.len() - start));
    image[start..][..replacing.len()].copy_from_slice(replacing);
    image.extend_from_slice(appended);
}

/// File contents stored as pages. Clones share their pages.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pages {
    /// The length of the file.
    pub size: u64,
    /// The allocated pages, keyed by page number. A missing page is a hole.
    pub pages: BTreeMap<u64, Page>,
}

impl Pages {
    /// Reads a range of bytes, stopping at the end of the file.
    pub fn read(&self, offset: u64, length: usize) -> Vec<u8> {
        let wanted_end = offset.saturating_add(length as u64);
        // A read that begins past the end of the file is empty.
        let end = wanted_end.min(self.size).max(offset);
        // Holes and reserved pages keep these zeros.
        let mut bytes = vec![0; (end - offset) as usize];
        let numbers = offset / PAGE_BYTES..end.div_ceil(PAGE_BYTES);
        for (number, page) in self.pages.range(numbers) {
            let Some(data) = page else { continue };
            let page_start = number * PAGE_BYTES;
            let from = offset.max(page_start);
            let to = end.min(page_start + PAGE_BYTES);
            let in_page = (from - page_start) as usize..(to - page_start) as usize;
            let in_bytes = (from - offset) as usize..(to - offset) as usize;
            bytes[in_bytes].copy_from_slice(&data[in_page]);
        }
        bytes
    }

    /// Writes bytes at an offset. A gap before them stays a hole.
    pub fn write(&mut self, mut offset: u64, mut bytes: &[u8]) {
        while !bytes.is_empty() {
            let start = (offset % PAGE_BYTES) as usize;
            let (part, rest) = bytes.split_at(bytes.len().min(PAGE - start));
            let space = self.pages.entry(offset / PAGE_BYTES).or_default();
            let data = space.get_or_insert_with(|| Arc::new([0; PAGE]));
            Arc::make_mut(data)[start..][..part.len()].copy_from_slice(part);
            offset += part.len() as u64;
            bytes = rest;
        }
        self.size = self.size.max(offset);
    }

    /// Returns the space that the pages take.
    pub fn used_bytes(&self) -> u64 {
        self.pages.len() as u64 * PAGE_BYTES
    }

    /// Returns the ranges of adjacent pages that have data, clipped to the file's length and to `within`.
    pub fn written_ranges(&self, within: Range<u64>) -> Vec<Range<u64>> {
        let mut ranges: Vec<Range<u64>> = Vec::new();
        let limit = within.end.min(self.size);
        if limit <= within.start {
            return ranges;
        }
        for (number, page) in self.pages.range(within.start / PAGE_BYTES..limit.div_ceil(PAGE_BYTES)) {
            let start = within.start.max(number * PAGE_BYTES);
            let end = limit.min((number + 1) * PAGE_BYTES);
            match ranges.last_mut() {
                _ if page.is_none() => (),
                Some(last) if last.end == start => last.end = end,
                _ => ranges.push(start..end),
            }
        }
        ranges
    }
}

impl Image for Pages {
    fn size(&self) -> u64 {
        self.size
    }

    fn apply(&mut self, edit: &Edit) {
        let numbers: Vec<u64> = match edit {
            Edit::Write(offset, bytes) => return self.write(*offset, bytes),
            Edit::Reserve(..) => edit.pages().collect(),
            // Visit only allocated pages: these edits do not change holes, and their range may be
            // unbounded.
            Edit::Clear(..) | Edit::Grow(_) | Edit::Cut(_) => {
                self.pages.range(edit.pages()).map(|(number, _)| *number).collect()
            }
        };
        for number in numbers {
            let mut page = self.pages.remove(&number);
            edit.change(number, &mut page);
            if let Some(page) = page {
                self.pages.insert(number, page);
            }
        }
        self.size = edit.resized(self.size);
    }

    fn is_empty(&self, page: u64) -> bool {
        self.pages.get(&page).is_none_or(|space| *space == RESERVED)
    }
}

impl From<&[u8]> for Pages {
    fn from(content: &[u8]) -> Self {
        let mut pages = Self::default();
        pages.write(0, content);
        pages
    }
}
