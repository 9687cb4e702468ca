//! Memory maps of simulated files. Each map is a copy. Later changes of the file are also made in its shared
//! maps, so that these are never stale.

use std::{
    ffi::{c_int, c_void},
    io,
    ops::Range,
    os::unix::fs::FileExt,
    ptr,
    sync::Mutex,
};

use libc::off64_t;
use wavetank_process::fs;

use super::{
    buffer_at,
    descriptors::{FileId, Open, find, returned},
    fail, refuse,
};
use crate::{system::lock, threads};

struct SharedMap {
    file: FileId,
    part: Range<u64>,
    address: usize,
}

impl SharedMap {
    fn memory(&self) -> Range<usize> {
        self.address..self.address + (self.part.end - self.part.start) as usize
    }

    /// Whether the map has some of this memory.
    fn is_in(&self, memory: *mut c_void, length: usize) -> bool {
        self.address < memory.addr().saturating_add(length) && memory.addr() < self.memory().end
    }

    /// The part of the map within these addresses, unless that is empty.
    fn within(&self, addresses: Range<usize>) -> Option<Self> {
        let start = addresses.start.max(self.address);
        let end = addresses.end.min(self.memory().end);
        let offset = |address: usize| self.part.start + (address - self.address) as u64;
        (start < end).then(|| Self { file: self.file, part: offset(start)..offset(end), address: start })
    }
}

/// Keeps what the maps have before and after the pages that `munmap` removes.
fn forget(memory: *mut c_void, length: usize) {
    // SAFETY: this only reads a constant.
    let page = unsafe { libc::sysconf(libc::_SC_PAGESIZE) } as usize;
    let start = memory.addr();
    let end = length.checked_next_multiple_of(page).and_then(|length| start.checked_add(length));
    // Otherwise the call fails, and removes nothing.
    let Some(end) = end.filter(|end| start < *end && start.is_multiple_of(page)) else { return };
    let mut maps = lock(&MAPS);
    let cut = Vec::from_iter(maps.extract_if(.., |map| map.is_in(memory, end - start)));
    maps.extend(cut.iter().flat_map(|map| [map.within(0..start), map.within(end..usize::MAX)]).flatten());
}

/// An allocator may call `munmap` while this is locked. So it is locked only in `with_current`, which
/// does not nest.
static MAPS: Mutex<Vec<SharedMap>> = Mutex::new(Vec::new());

/// A private copy of a part of a file, in memory that `munmap` frees.
fn copy(file: &fs::File, length: usize, offset: u64) -> io::Result<*mut c_void> {
    let access = libc::PROT_READ | libc::PROT_WRITE;
    let kind = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS;
    // SAFETY: this asks for new memory.
    let memory = unsafe { libc::mmap(ptr::null_mut(), length, access, kind, -1, 0) };
    if memory == libc::MAP_FAILED {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the memory has this length.
    file.read_at(unsafe { buffer_at(memory.cast(), length) }, offset)?;
    Ok(memory)
}

/// Calls `change` with what each shared map has of this part of a file, and with the offset of that in the part.
fn change_maps(open: &Open, part: Range<u64>, change: impl Fn(&mut [u8], usize)) {
    threads::with_current(|thread| {
        for map in lock(&MAPS).iter().filter(|map| map.file == open.id(thread)) {
            let start = map.part.start.max(part.start);
            let length = map.part.end.min(part.end).saturating_sub(start);
            if 0 < length {
                let first = ptr::with_exposed_provenance_mut(map.address + (start - map.part.start) as usize);
                // SAFETY: a map is listed only while its memory exists, and no other thread of its server runs.
                change(unsafe { buffer_at(first, length as usize) }, (start - part.start) as usize);
            }
        }
    });
}

/// These bytes were written to a file.
pub(super) fn show_write(open: &Open, offset: u64, bytes: &[u8]) {
    let written = offset..offset.saturating_add(bytes.len() as u64);
    change_maps(open, written, |mapped, skipped| mapped.copy_from_slice(&bytes[skipped..][..mapped.len()]));
}

/// A file's length was set.
pub(super) fn show_length(open: &Open, length: u64) {
    change_maps(open, length..u64::MAX, |mapped, _| mapped.fill(0));
}

replace! {
    fn mmap64(at: *mut c_void, length: usize, access: c_int, kind: c_int, descriptor: c_int, offset: off64_t) -> *mut c_void {
        let open = find(descriptor)?;
        let is_shared = kind & libc::MAP_SHARED != 0;
        if is_shared && access & libc::PROT_WRITE != 0 {
            refuse("maps a file for writing", "Use `write_all_at` instead");
        }
        let start = offset as u64;
        let copied = copy(&open.file, length, start);
        if let Ok(memory) = copied && is_shared {
            let part = start..start.saturating_add(length as u64);
            threads::with_current(|thread| lock(&MAPS).push(SharedMap { file: open.id(thread), part, address: memory.expose_provenance() }));
        }
        Some(returned(copied.map(|memory| memory as isize)) as *mut c_void)
    }

    fn munmap(memory: *mut c_void, length: usize) -> c_int {
        threads::with_current(|_| forget(memory, length));
        None
    }

    /// The copy would move or grow, without the file's bytes.
    fn mremap(memory: *mut c_void, length: usize, new_length: usize, flags: c_int, to: *mut c_void) -> *mut c_void {
        let is_of_file = threads::with_current(|_| lock(&MAPS).iter().any(|map| map.is_in(memory, length)))?;
        is_of_file.then(|| {
            refuse("resizes the map of a file", "Map the file again instead");
            fail::<isize>(libc::ENOMEM) as *mut c_void
        })
    }
}
