//! One image of a file. It is a contiguous buffer if the file is accessed through disk requests,
//! and a set of pages for blocking code.
//!
//! Both forms are needed. Auditors read a log as a slice at every write, while blocking code
//! preallocates large files, of which each process gets a copy.

use std::sync::{Arc, OnceLock};

use wavetank_process::fs::disk::{Edit, Image, PAGE, Pages, SECTOR, overwrite};

use super::SECTOR_BYTES;

const PAGE_BYTES: u64 = PAGE as u64;
pub(super) const SECTORS_PER_PAGE: u64 = PAGE_BYTES / SECTOR_BYTES;

static ZEROS: [u8; PAGE] = [0; PAGE];

#[derive(Clone, Debug)]
pub(super) enum Content {
    Flat(Vec<u8>),
    Paged(Paged),
}

#[derive(Clone, Debug, Default)]
pub(super) struct Paged {
    pages: Pages,
    /// Whether a missing page is a hole. Otherwise it stands for zeros from a write or from `set_len`.
    has_holes: bool,
    /// A contiguous copy, which is built on demand and cleared by the next change.
    flat: OnceLock<Vec<u8>>,
}

impl Paged {
    fn write(&mut self, mut offset: u64, mut bytes: &[u8]) {
        self.flat.take();
        while !bytes.is_empty() {
            let (part, rest) = bytes.split_at(bytes.len().min(PAGE - (offset % PAGE_BYTES) as usize));
            let is_implied =
                !self.has_holes && ZEROS.starts_with(part) && self.pages.is_empty(offset / PAGE_BYTES);
            if !is_implied {
                self.pages.write(offset, part);
            }
            offset += part.len() as u64;
            self.pages.size = self.pages.size.max(offset);
            bytes = rest;
        }
    }
}

impl Default for Content {
    fn default() -> Self {
        Self::Flat(Vec::new())
    }
}

impl Content {
    /// From now on, a missing page is a hole.
    pub(super) fn allow_holes(&mut self) {
        *self = Self::Paged(Paged { pages: self.to_pages(), has_holes: true, flat: OnceLock::new() });
    }

    /// The pages, if the file can have holes.
    pub(super) fn sparse(&self) -> Option<&Pages> {
        match self {
            Self::Paged(Paged { pages, has_holes: true, .. }) => Some(pages),
            _ => None,
        }
    }

    /// All bytes. For blocking code, this takes as much memory as the file is long.
    pub(super) fn bytes(&self) -> &[u8] {
        match self {
            Self::Flat(bytes) => bytes,
            Self::Paged(paged) => paged.flat.get_or_init(|| paged.pages.read(0, usize::MAX)),
        }
    }

    /// The part that belongs to this sector. It may be short or empty at the end.
    pub(super) fn sector(&self, number: u64) -> &[u8] {
        match self {
            Self::Flat(bytes) => bytes.chunks(SECTOR).nth(number as usize).unwrap_or_default(),
            Self::Paged(paged) => sector(&paged.pages, number),
        }
    }

    /// Writing no bytes has no effect.
    pub(super) fn write(&mut self, offset: u64, bytes: &[u8]) {
        match self {
            Self::Flat(flat) => overwrite(flat, offset, bytes),
            Self::Paged(paged) => paged.write(offset, bytes),
        }
    }

    /// A copy that reads the same.
    pub(super) fn to_pages(&self) -> Pages {
        match self {
            Self::Flat(bytes) => bytes.as_slice().into(),
            Self::Paged(paged) => paged.pages.clone(),
        }
    }

    /// A copy in which written zeros are explicit pages, so that every missing page is a hole.
    pub(super) fn to_allocated_pages(&self) -> Pages {
        let mut copy = self.to_pages();
        if let Self::Paged(Paged { has_holes: false, .. }) = self {
            let zeros = Arc::new(ZEROS);
            for number in 0..copy.size.div_ceil(PAGE_BYTES) {
                copy.pages.entry(number).or_insert_with(|| Some(Arc::clone(&zeros)));
            }
        }
        copy
    }

    /// These pages, stored in the same way as `self`.
    pub(super) fn with_pages(&self, mut pages: Pages) -> Self {
        let Self::Paged(Paged { has_holes, .. }) = *self else {
            return Self::Flat(pages.read(0, usize::MAX));
        };
        pages.pages.retain(|_, page| page.as_ref().is_some_and(|data| has_holes || **data != ZEROS));
        Self::Paged(Paged { pages, has_holes, flat: OnceLock::new() })
    }

    pub(super) fn reads_like(&self, other: &Self) -> bool {
        let [own, other] = [self, other].map(Self::to_pages);
        let mut numbers = own.pages.keys().chain(other.pages.keys());
        own.size == other.size && numbers.all(|number| page(&own, *number) == page(&other, *number))
    }
}

impl Image for Content {
    fn size(&self) -> u64 {
        match self {
            Self::Flat(bytes) => bytes.len() as u64,
            Self::Paged(paged) => paged.pages.size,
        }
    }

    fn apply(&mut self, edit: &Edit) {
        match (self, edit) {
            (content, Edit::Write(offset, bytes)) => content.write(*offset, bytes),
            (Self::Flat(bytes), _) => bytes.apply(edit),
            (Self::Paged(paged), _) => {
                paged.flat.take();
                paged.pages.apply(edit);
            }
        }
    }

    fn is_empty(&self, page: u64) -> bool {
        self.sparse().map_or(self.size() <= page * PAGE_BYTES, |pages| pages.is_empty(page))
    }
}

/// The bytes of a page, as far as the file reaches.
pub(super) fn page(pages: &Pages, number: u64) -> &[u8] {
    let data = pages.pages.get(&number).and_then(Option::as_deref).unwrap_or(&ZEROS);
    &data[..pages.size.saturating_sub(number * PAGE_BYTES).min(PAGE_BYTES) as usize]
}

/// The bytes of a sector, as far as the file reaches.
pub(super) fn sector(pages: &Pages, number: u64) -> &[u8] {
    let page = page(pages, number / SECTORS_PER_PAGE);
    page.chunks(SECTOR).nth((number % SECTORS_PER_PAGE) as usize).unwrap_or_default()
}
