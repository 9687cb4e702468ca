//! Maps of files on the simulated disk.
//!
//! Such a *view* is a copy in anonymous memory, which the simulator keeps up to date. Its pages are
//! write-protected, so that the first store to each one is noticed, as Linux does it.

use std::ops::Range;

use linux_raw_sys::general::*;

use super::{
    call::{Outcome, PAGE},
    host::{self, ANONYMOUS, READ_WRITE},
    link::Link,
};
use crate::protocol::Report;

const HAS_MEMORY: &str = "the host has memory for a file's map";

pub(super) struct View {
    pub(super) addresses: Range<u64>,
    pub(super) is_writable: bool,
    /// The file has no pages from this address on.
    end_of_file: u64,
}

#[derive(Default)]
pub(super) struct Views {
    all: Vec<View>,
    /// The pages whose changes the simulator does not know yet.
    stored: Vec<u64>,
    pub(super) overlap: bool,
}

fn pages(address: u64, length: usize) -> impl Iterator<Item = u64> {
    (address - address % PAGE..address.saturating_add(length as u64)).step_by(PAGE as usize)
}

impl Views {
    /// Registers a view in memory that is reserved, but not accessible yet.
    pub(super) fn add(&mut self, address: u64, length: u64, is_writable: bool) {
        self.all.push(View { addresses: address..address + length, is_writable, end_of_file: address });
    }

    pub(super) fn remove(&mut self, address: u64, length: u64) {
        self.all.retain(|view| length <= view.addresses.start.wrapping_sub(address));
    }

    pub(super) fn within(&self, address: u64, length: u64) -> Option<&View> {
        let end = address.saturating_add(length);
        self.all.iter().find(|view| address < view.addresses.end && view.addresses.start < end)
    }

    pub(super) fn is_past_end_of_file(&self, address: u64) -> bool {
        self.within(address, 1).is_some_and(|view| view.end_of_file <= address)
    }

    pub(super) fn resize(&mut self, address: u64, accessible: u64) {
        let Some(view) = self.all.iter_mut().find(|view| view.addresses.start == address) else { return };
        let end = address + accessible;
        let changed = match end.checked_sub(view.end_of_file) {
            Some(added) => host::protect(view.end_of_file, added, PROT_READ),
            None => host::map(end, view.end_of_file - end, PROT_NONE, ANONYMOUS | MAP_FIXED, None),
        };
        changed.expect(HAS_MEMORY);
        view.end_of_file = end;
    }

    /// Copies changed file content into a view.
    pub(super) fn fill(&mut self, address: u64, bytes: &[u8]) {
        host::patch(address, bytes, PROT_READ).expect(HAS_MEMORY);
    }

    /// Handles a write fault in a view, by making the page writable and marking it dirty. Returns
    /// `false` if the guest may not write there.
    pub(super) fn allow_store(&mut self, address: u64) -> bool {
        let is_allowed =
            self.within(address, 1).is_some_and(|view| view.is_writable && address < view.end_of_file);
        if is_allowed {
            let page = address - address % PAGE;
            host::protect(page, PAGE, READ_WRITE).expect(HAS_MEMORY);
            self.stored.push(page);
        }
        is_allowed
    }

    /// Writes a call's output to the guest's memory, even if the target is a write-protected view.
    pub(super) fn write(&mut self, address: u64, bytes: &[u8]) -> Outcome {
        for page in pages(address, bytes.len()) {
            self.allow_store(page);
        }
        host::write(address, bytes)
    }

    /// Lets the loader store a small result at any of these addresses.
    pub(super) fn allow_results(&mut self, addresses: &[u64]) {
        const MAX_RESULT_BYTES: usize = 256;
        for page in addresses.iter().flat_map(|address| pages(*address, MAX_RESULT_BYTES)) {
            if self.within(page, 1).is_some() && !self.stored.contains(&page) {
                self.allow_store(page);
            }
        }
    }

    /// Whether a store may have left another view out of date.
    pub(super) fn may_be_stale(&self) -> bool {
        self.overlap && !self.stored.is_empty()
    }

    pub(super) fn send_stores(&mut self, link: &mut Link) {
        for page in self.stored.drain(..) {
            // The file may have shrunk since.
            let Ok(bytes) = host::read(page, PAGE as usize) else { continue };
            link.send(&Report::Stored(page, bytes.into()));
            host::protect(page, PAGE, PROT_READ).expect(HAS_MEMORY);
        }
    }
}
