//! Memory maps of simulated files. Each map is a copy, so unlike a real shared map it does not
//! reflect later writes. Such a write triggers a warning.

use std::{
    ffi::{c_int, c_void},
    io,
    ops::Range,
    os::unix::fs::FileExt,
    sync::Mutex,
};

use libc::off64_t;
use wavetank_process::fs;

use super::{
    buffer_at,
    descriptors::{FileId, Open, find, returned},
    refuse, warn,
};
use crate::{system::lock, threads};

struct SharedMap {
    file: FileId,
    part: Range<u64>,
    address: usize,
}

/// An allocator may call `munmap` while this is locked. So it is locked only in `with_current`, which
/// does not nest.
static MAPS: Mutex<Vec<SharedMap>> = Mutex::new(Vec::new());

/// A private copy of a part of a file, in memory that `munmap` frees.
fn copy(file: &fs::File, length: usize, offset: u64) -> io::Result<*mut c_void> {
    let access = libc::PROT_READ | libc::PROT_WRITE;
    let kind = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS;
    // SAFETY: this asks for new memory.
    let memory = unsafe { libc::mmap(std::ptr::null_mut(), length, access, kind, -1, 0) };
    if memory == libc::MAP_FAILED {
        return Err(io::Error::last_os_error());
    }
    // SAFETY: the memory has this length.
    file.read_at(unsafe { buffer_at(memory.cast(), length) }, offset)?;
    Ok(memory)
}

/// This part of a file was written.
pub(super) fn note_write(open: &Open, written: Range<u64>) {
    let is_missed = threads::with_current(|thread| {
        let overlaps = |part: &Range<u64>| part.start.max(written.start) < part.end.min(written.end);
        lock(&MAPS).iter().any(|map| map.file == open.id(thread) && overlaps(&map.part))
    });
    if is_missed == Some(true) {
        warn("writes to a mapped part of a file", || {
            format!(
                "The map of {} is a copy and still has the old bytes. Remap the file, or use `read_exact_at`",
                open.path.display()
            )
        });
    }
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
            threads::with_current(|thread| lock(&MAPS).push(SharedMap { file: open.id(thread), part, address: memory.addr() }));
        }
        Some(returned(copied.map(|memory| memory as isize)) as *mut c_void)
    }

    fn munmap(memory: *mut c_void, length: usize) -> c_int {
        threads::with_current(|_| lock(&MAPS).retain(|map| map.address != memory.addr()));
        None
    }
}
