//! Steps on open files, other than reading and writing.

use linux_raw_sys::{errno::EOPNOTSUPP, general::*};

use super::audit::old_times;
use crate::{
    comparison::{
        differences::Row,
        pair::{Compared, Kind, ON_DISK, Pair, same},
    },
    dice::Dice,
    request::{PAGE, room},
};

/// An offset or a size, often at the edge of a page.
pub(super) fn offset(dice: &mut Dice) -> usize {
    dice.pick(&[0, 0, 0, 1, 2, 3]) * PAGE + dice.pick(&[0, 0, 1, 10, 700, PAGE - 1])
}

pub(super) fn open(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let access = dice.pick(&[O_RDWR, O_RDWR, O_RDWR, O_RDWR, O_RDONLY, O_WRONLY]);
    let flags = dice.flags(8, &[O_APPEND, O_TRUNC]) | dice.flags(60, &[O_SYNC, O_DSYNC, O_PATH]);
    call!(pair, __NR_openat, AT_FDCWD, dice.pick(&["a", "a", "b"]), O_CREAT | access | flags, 0o644).map(drop)
}

pub(super) fn seek(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let file = pair.choose(dice, &[Kind::File]);
    if Row::Listings.excuses(pair.is(file, &[Kind::Folder])) {
        return Ok(());
    }
    let whence =
        dice.pick(&[SEEK_SET, SEEK_SET, SEEK_CUR, SEEK_CUR, SEEK_END, SEEK_END, SEEK_DATA, SEEK_HOLE]);
    let distance = match whence {
        SEEK_DATA | SEEK_HOLE => Row::Storage.limits(pair.real_status(file).map_or(0, |it| it.size as i64)),
        _ => offset(dice) as i64 * dice.pick(&[1, 1, 0, -1]),
    };
    call!(pair, __NR_lseek, file, distance, whence).map(drop)
}

pub(super) fn resize(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    const BEYOND_32_BITS: usize = 5 << 30;
    let file = pair.choose(dice, &[Kind::File]);
    if dice.one_in(2) {
        return call!(
            pair,
            __NR_ftruncate,
            file,
            if dice.one_in(20) { BEYOND_32_BITS } else { offset(dice) }
        )
        .map(drop);
    }
    let action = dice.pick(&[0, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, FALLOC_FL_ZERO_RANGE]);
    let request = request!(
        __NR_fallocate,
        file,
        action | dice.flags(3, &[FALLOC_FL_KEEP_SIZE]),
        offset(dice),
        offset(dice)
    );
    let real = pair.on_linux(&request);
    // Tmpfs cannot zero a range.
    if !Row::Variants.excuses(real.outcome == Err(EOPNOTSUPP.into())) {
        same("the last reply", &real, &pair.model.call(request))?;
    }
    // File systems disagree on which of these calls change the times.
    if Row::Variants.excuses(pair.is(file, ON_DISK)) {
        call!(pair, __NR_utimensat, file, 0, old_times(), 0)?;
    }
    Ok(())
}

pub(super) fn sync(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let file = pair.choose(dice, ON_DISK);
    let request = match dice.below(5) {
        0 => request!(__NR_fsync, file),
        1 => request!(__NR_fdatasync, file),
        2 => request!(__NR_sync_file_range, file, offset(dice), offset(dice), dice.below(8)),
        3 => request!(__NR_readahead, file, offset(dice), offset(dice)),
        _ => request!(__NR_fadvise64, file, offset(dice), offset(dice), dice.below(6)),
    };
    pair.call(request).map(drop)
}

pub(super) fn inspect(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let file = pair.choose_any(dice);
    call!(pair, __NR_fstatfs, file, room(size_of::<statfs>()))?;
    call!(pair, __NR_fstat, file, room(size_of::<stat>()))?;
    if pair.is(file, ON_DISK) {
        call!(pair, __NR_utimensat, file, 0, old_times(), 0)?;
        call!(pair, __NR_fstat, file, room(size_of::<stat>()))?;
    }
    Ok(())
}
