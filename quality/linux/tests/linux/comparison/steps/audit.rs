//! Compares listings and whole trees, to find the effects that a call's own result does not show.

use std::{collections::BTreeMap, ffi::CStr, mem::offset_of};

use linux_raw_sys::general::*;

use crate::{
    comparison::{
        differences::Row,
        pair::{Compared, Kind, Pair, same},
        status::Status,
    },
    dice::Dice,
    request::{Arg, int_at, room, word_at, words},
};

/// More than the steps write at the start of a file.
const COMPARED_BYTES: usize = 1 << 16;

/// Times for `utimensat`, after which the next change shows however coarse the clock is.
pub(super) fn old_times() -> Arg {
    words(&[1, 2, 3, 4])
}

/// By name: the type, the length of the record, and the inode.
type Listing = BTreeMap<String, (u32, usize, u64)>;

fn decode(mut bytes: &[u8], listing: &mut Listing) {
    while !bytes.is_empty() {
        let length = usize::from(int_at(bytes, offset_of!(linux_dirent64, d_reclen)) as u16);
        let name = CStr::from_bytes_until_nul(&bytes[offset_of!(linux_dirent64, d_name)..length]).unwrap();
        let entry = (bytes[offset_of!(linux_dirent64, d_type)].into(), length, word_at(bytes, 0));
        assert!(
            listing.insert(name.to_str().unwrap().to_owned(), entry).is_none(),
            "{name:?} is listed twice"
        );
        bytes = &bytes[length..];
    }
}

/// Reads a folder from its start to its end.
fn list(pair: &mut Pair<'_>, dice: &mut Dice, folder: i32) -> Compared<Listing> {
    call!(pair, __NR_lseek, folder, Row::Listings.limits(0), SEEK_SET)?;
    let length = dice.pick(&[40, 100, 1_000, 1_000]);
    let mut listings = [Listing::new(), Listing::new()];
    loop {
        let [real, model] =
            pair.both(&request!(__NR_getdents64, folder, room(length), length)).map(|it| it.data());
        same("the error", &real.as_ref().err(), &model.as_ref().err())?;
        let parts = [real, model].map(Result::unwrap_or_default);
        if parts.iter().all(Vec::is_empty) {
            break;
        }
        parts.iter().zip(&mut listings).for_each(|(part, listing)| decode(part, listing));
    }
    let [mut real, model] = listings;
    for (name, (_, _, inode)) in &mut real {
        let reply =
            call!(pair.model, __NR_newfstatat, folder, &**name, room(size_of::<stat>()), AT_SYMLINK_NOFOLLOW);
        *inode = Status::decode(&reply.buffers[1]).inode;
    }
    same("the listing, with the model's inodes", &real, &model)?;
    Ok(real)
}

pub(super) fn list_any(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let folder = pair.choose(dice, &[Kind::Folder]);
    list(pair, dice, folder).map(drop)
}

pub(super) fn everything(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let mut waiting = vec![(pair.host.top.clone(), DT_DIR)];
    while let Some((path, kind)) = waiting.pop() {
        let status =
            request!(__NR_newfstatat, AT_FDCWD, &*path, room(size_of::<stat>()), AT_SYMLINK_NOFOLLOW);
        pair.call(status.clone())?;
        if matches!(kind, DT_DIR | DT_REG) {
            let opened = call!(pair, __NR_openat, AT_FDCWD, &*path, O_RDONLY)?.value();
            if kind == DT_DIR {
                let inner = list(pair, dice, opened)?.into_iter().filter(|(name, _)| !name.starts_with('.'));
                waiting.extend(inner.map(|(name, (kind, ..))| (format!("{path}/{name}"), kind)));
            } else {
                call!(pair, __NR_read, opened, room(COMPARED_BYTES), COMPARED_BYTES)?;
            }
            call!(pair, __NR_close, opened)?;
        }
        call!(pair, __NR_utimensat, AT_FDCWD, path, old_times(), AT_SYMLINK_NOFOLLOW)?;
        pair.call(status)?;
    }
    Ok(())
}
