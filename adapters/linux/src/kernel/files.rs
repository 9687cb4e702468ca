//! The calls on open files and their memory maps, other than reading and writing.

use std::ops::Range;

use linux_raw_sys::{errno::*, general::*};
use wavetank_fs::disk::{FileOperation, PAGE};

use super::Kernel;
use crate::{
    call::{Call, Outcome, ensure, is_within_offsets, unsupported},
    descriptors::Object,
    device::Device,
    disk::Map,
};

/// The pages that the first two arguments name.
fn pages(call: &Call<'_>) -> Outcome<Range<u64>> {
    let [address, length, ..] = call.args;
    ensure(address.is_multiple_of(PAGE as u64), EINVAL)?;
    Ok(address..address.saturating_add(length).checked_next_multiple_of(PAGE as u64).ok_or(ENOMEM)?)
}

impl Kernel {
    pub(super) fn lseek(&mut self, number: i32, distance: i64, whence: u32) -> Outcome {
        let open = self.descriptors.usable(number)?;
        ensure(whence <= SEEK_MAX, EINVAL)?;
        match &mut open.object {
            Object::File(file) => file.seek(&self.disk, distance, whence),
            Object::Device(Device::Text { content, offset }) => {
                let origin = *[0, *offset, content.len()].get(whence as usize).ok_or(EINVAL)?;
                *offset = origin.checked_add_signed(distance as isize).ok_or(EINVAL)?;
                Ok(*offset as u64)
            }
            Object::Device(Device::Log) | Object::Pipe(_) | Object::Socket => Err(ESPIPE.into()),
            Object::Device(_) | Object::Event(_) => Ok(0),
        }
    }

    pub(super) fn getdents(&mut self, call: &mut Call<'_>) -> Outcome {
        let Object::File(folder) = &mut self.descriptors.usable(call.int(0))?.object else {
            return Err(ENOTDIR.into());
        };
        let buffer = call.buffer(1);
        call.scatter(&buffer, &folder.list(&self.disk, buffer.len())?)
    }

    pub(super) fn ftruncate(&mut self, number: i32, size: u64) -> Outcome {
        let open = self.descriptors.usable(number)?;
        // Some versions of the assertion SDK do not use an output file that they cannot truncate.
        if matches!(open.object, Object::Device(Device::Channel(_))) {
            return Ok(0);
        }
        self.disk.resize(open.node().filter(|_| open.may_write()).ok_or(EINVAL)?, size)?;
        Ok(0)
    }

    pub(super) fn fallocate(&mut self, call: &Call<'_>) -> Outcome {
        let open = self.descriptors.usable(call.int(0))?;
        let start = call.offset(2)?;
        let length = call.offset(3)?;
        ensure(0 < length, EINVAL)?;
        ensure(open.may_write(), EBADF)?;
        match &open.object {
            Object::File(file) => file.allocate(&mut self.disk, call.flags(1), start, length),
            Object::Pipe(_) => Err(ESPIPE.into()),
            _ => Err(ENODEV.into()),
        }
    }

    pub(super) fn fsync(&mut self, number: i32, is_data_only: bool) -> Outcome {
        self.disk.sync(self.descriptors.usable(number)?.node().ok_or(EINVAL)?, is_data_only)
    }

    pub(super) fn syncfs(&mut self, number: i32) -> Outcome {
        if self.descriptors.usable(number)?.node().is_some() { self.disk.sync_all() } else { Ok(0) }
    }

    /// As its manual page warns, this call makes nothing durable.
    pub(super) fn sync_file_range(&mut self, call: &Call<'_>) -> Outcome {
        let open = self.descriptors.usable(call.int(0))?;
        ensure(call.flags(3) & !SYNC_FILE_RANGE_WRITE_AND_WAIT == 0, EINVAL)?;
        call.offset(1)?;
        call.offset(2)?;
        ensure(open.node().is_some(), ESPIPE)?;
        Ok(0)
    }

    pub(super) fn fadvise(&mut self, call: &Call<'_>) -> Outcome {
        ensure(!matches!(self.descriptors.usable(call.int(0))?.object, Object::Pipe(_)), ESPIPE)?;
        call.offset(2)?;
        ensure(call.flags(3) <= POSIX_FADV_NOREUSE, EINVAL)?;
        Ok(0)
    }

    /// This is only advice, and all files are in memory already.
    pub(super) fn readahead(&mut self, call: &Call<'_>) -> Outcome {
        let open = self.descriptors.usable(call.int(0))?;
        ensure(open.may_read(), EBADF)?;
        ensure(open.node().is_some_and(|node| !self.disk.is_folder(node)), EINVAL)?;
        call.offset(2)?;
        Ok(0)
    }

    pub(super) fn mmap(&mut self, call: &Call<'_>) -> Outcome {
        let offset = call.offset(5)?;
        ensure(offset.is_multiple_of(PAGE as u64), EINVAL)?;
        let open = self.descriptors.usable(call.int(4))?;
        let Range { start: address, end } = pages(call)?;
        let kind = call.flags(3) & MAP_TYPE;
        ensure(address < end && matches!(kind, MAP_SHARED | MAP_SHARED_VALIDATE | MAP_PRIVATE), EINVAL)?;
        ensure(is_within_offsets(offset, end - address), EOVERFLOW)?;
        let is_writable = call.flags(2) & PROT_WRITE != 0;
        let is_detached = is_writable && kind == MAP_PRIVATE;
        ensure(open.may_read() && (open.may_write() || !is_writable || is_detached), EACCES)?;
        let file = open.node().filter(|node| !self.disk.is_folder(*node)).ok_or(ENODEV)?;
        self.disk.map(Map {
            address,
            length: end - address,
            file,
            offset,
            is_detached,
            open: open.id,
            has_descriptor: true,
        });
        self.note_read(file, offset, end - address);
        Ok(address)
    }

    /// Returns the maps in the call's address range. A range that covers only part of a map is not
    /// supported.
    fn whole_maps(&self, call: &Call<'_>) -> Outcome<Vec<Map>> {
        let pages = pages(call)?;
        ensure(!pages.is_empty(), EINVAL)?;
        let maps = self.disk.maps_at(pages.clone());
        if maps.iter().any(|map| map.address < pages.start || pages.end < map.address + map.length) {
            return unsupported("munmap or mremap on a part of a file's map");
        }
        Ok(maps)
    }

    pub(super) fn munmap(&mut self, call: &Call<'_>) -> Outcome {
        self.whole_maps(call)?;
        self.disk.unmap(pages(call)?);
        Ok(0)
    }

    /// Moves a map to the memory that the process has reserved at the address in the fifth argument.
    pub(super) fn mremap(&mut self, call: &Call<'_>) -> Outcome {
        let length = call.offset(2)?.next_multiple_of(PAGE as u64);
        ensure(0 < length, EINVAL)?;
        let [old] = self.whole_maps(call)?[..] else { return Err(EFAULT.into()) };
        if old.is_detached || call.flags(3) & MREMAP_MAYMOVE == 0 {
            return unsupported("mremap on a private map, or without MREMAP_MAYMOVE");
        }
        let address = call.args[4];
        ensure(address.is_multiple_of(PAGE as u64) && address.checked_add(length).is_some(), EINVAL)?;
        ensure(is_within_offsets(old.offset, length), EINVAL)?;
        self.disk.map(Map { address, length, ..old });
        self.disk.unmap(pages(call)?);
        Ok(address)
    }

    pub(super) fn msync(&mut self, call: &Call<'_>) -> Outcome {
        let how = call.flags(2) & !MS_INVALIDATE;
        ensure(matches!(how, 0 | MS_ASYNC | MS_SYNC), EINVAL)?;
        let pages = pages(call)?;
        for map in self.disk.maps_at(pages.clone()) {
            if how == MS_SYNC && !map.is_detached {
                let offset_of =
                    |address: u64| map.offset + address.saturating_sub(map.address).min(map.length);
                let [start, end] = [pages.start, pages.end].map(offset_of);
                self.disk.sync_by(map.file, FileOperation::SyncRange { start, end, is_data_only: true })?;
            }
        }
        Ok(0)
    }
}
