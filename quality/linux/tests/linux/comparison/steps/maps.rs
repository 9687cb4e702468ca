//! Steps on memory maps. Linux chooses each address, and the model is given the same one.

use linux_raw_sys::general::*;

use super::{audit::old_times, files::offset};
use crate::{
    comparison::{
        differences::Row,
        pair::{Compared, Kind, Map, Pair, same},
    },
    dice::Dice,
    request::PAGE,
};

const MAX_MAPS: usize = 3;

pub(super) fn map(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let file = pair.choose(dice, &[Kind::File]);
    if Row::Maps.excuses(pair.is(file, &[Kind::Tcp])) {
        return Ok(());
    }
    let (length, offset) = (offset(dice), dice.pick(&[0, 0, PAGE]));
    let is_writable = !dice.one_in(3);
    let protection = if is_writable { PROT_READ | PROT_WRITE } else { PROT_READ };
    let sharing = dice.pick(&[MAP_SHARED, MAP_SHARED, MAP_SHARED_VALIDATE, MAP_PRIVATE]);
    let mut request = request!(__NR_mmap, 0, length, protection, sharing, file, offset);
    let real = pair.on_linux(&request);
    if let Ok(address) = real.outcome {
        let inode = pair.real_status(file).unwrap().inode;
        pair.maps.push(Map { address, length: length.next_multiple_of(PAGE), offset, is_writable, inode });
        request.args[0] = address.into();
    }
    same("the last reply", &real, &pair.model.call(request))?;
    pair.compare_news()?;
    let is_copy = real.outcome.is_ok() && is_writable && sharing == MAP_PRIVATE;
    if Row::Maps.excuses(is_copy) || MAX_MAPS < pair.maps.len() {
        unmap(pair, pair.maps.len() - 1)?;
    }
    Ok(())
}

fn unmap(pair: &mut Pair<'_>, nth: usize) -> Compared {
    let map = pair.maps.remove(nth);
    pair.model.maps.remove(&map.address);
    call!(pair, __NR_munmap, map.address, map.length).map(drop)
}

pub(super) fn store(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let file = pair.choose(dice, &[Kind::File]);
    let Some(status) = pair.real_status(file).filter(|_| pair.is(file, &[Kind::File])) else { return Ok(()) };
    let maps = pair
        .maps
        .iter()
        .filter(|map| map.is_writable && map.inode == status.inode)
        .copied()
        .collect::<Vec<_>>();
    let age = request!(__NR_utimensat, file, 0, old_times(), 0);
    if maps.is_empty() || pair.call(age.clone())?.outcome.is_err() {
        return Ok(());
    }
    let map = dice.pick(&maps);
    // File systems disagree on what becomes of stores past the end of the file.
    let end = Row::Variants.limits(status.size as usize).saturating_sub(map.offset).min(map.length);
    if 0 < end {
        let start = offset(dice) % end;
        let length = dice.pick(&[1, 30, PAGE + 1]).min(end - start);
        let bytes = dice.bytes(length);
        pair.host.linux.store(map.address + start as u64, &bytes);
        pair.model.store(map.address + start as u64, &bytes);
    }
    // They also disagree on when a store changes the times.
    pair.call(Row::Variants.limits(age)).map(drop)
}

pub(super) fn change(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    if pair.maps.is_empty() {
        return Ok(());
    }
    let nth = dice.below(pair.maps.len());
    let Map { address, length, .. } = pair.maps[nth];
    let request = match dice.below(5) {
        0 => return unmap(pair, nth),
        1 => return remap(pair, nth, offset(dice) + 1),
        2 => request!(__NR_msync, address, length, dice.flags(3, &[MS_SYNC, MS_ASYNC, MS_INVALIDATE])),
        3 => request!(__NR_madvise, address, length, dice.pick(&[MADV_RANDOM, MADV_WILLNEED, MADV_DONTNEED])),
        _ => request!(__NR_munlock, address, length),
    };
    pair.call(request).map(drop)
}

fn remap(pair: &mut Pair<'_>, nth: usize, length: usize) -> Compared {
    let old = pair.maps[nth];
    let reserved =
        call!(pair.host.linux, __NR_mmap, 0, length, PROT_NONE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0);
    let address = reserved.outcome.unwrap();
    pair.maps[nth] = Map { address, length: length.next_multiple_of(PAGE), ..old };
    pair.model.maps.remove(&old.address);
    call!(pair, __NR_mremap, old.address, old.length, length, MREMAP_MAYMOVE | MREMAP_FIXED, address)
        .map(drop)
}
