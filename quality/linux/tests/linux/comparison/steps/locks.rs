//! Steps that lock files.

use std::{mem::offset_of, process};

use linux_raw_sys::{errno::EAGAIN, general::*};
use wavetank_linux::Stop;

use crate::{
    comparison::{
        differences::Row,
        pair::{Compared, Kind, ON_DISK, Pair, same},
    },
    dice::Dice,
    request::{Arg, Request, int_at, words},
};

fn choose_file(pair: &Pair<'_>, dice: &mut Dice) -> i32 {
    let file = pair.choose(dice, ON_DISK);
    let may_have_lost_locks = Row::Variants.excuses(!pair.host.maps_keep_locks && !pair.maps.is_empty());
    if may_have_lost_locks || Row::Locks.excuses(!pair.is(file, ON_DISK)) { -1 } else { file }
}

/// A `struct flock`.
fn range(pair: &Pair<'_>, dice: &mut Dice, file: i32, kind: u32, length: i64) -> Arg {
    let is_absolute = Row::Listings.excuses(pair.is(file, &[Kind::Folder])) || !dice.one_in(4);
    let whence = if is_absolute { SEEK_SET } else { dice.pick(&[SEEK_CUR, SEEK_END]) };
    words(&[(kind | whence << u16::BITS).into(), dice.below(10) as i64 - 1, length, 0])
}

/// Linux gets the call that does not wait. The model sometimes gets the other, and must block where Linux refuses.
fn lock(pair: &mut Pair<'_>, dice: &mut Dice, mut request: Request, waiting_command: u32) -> Compared {
    let mut real = pair.on_linux(&request);
    if dice.one_in(3) {
        request.args[1] = waiting_command.into();
        real.outcome = real.outcome.map_err(|stop| if stop == EAGAIN.into() { Stop::Blocked } else { stop });
    }
    same("the last reply", &real, &pair.model.call(request))
}

pub(super) fn lock_file(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let (file, how) = (choose_file(pair, dice), dice.pick(&[LOCK_SH, LOCK_EX, LOCK_UN]));
    lock(pair, dice, request!(__NR_flock, file, how | LOCK_NB), how)
}

pub(super) fn lock_bytes(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let file = choose_file(pair, dice);
    let (command, waiting_command) = dice.pick(&[(F_SETLK, F_SETLKW), (F_OFD_SETLK, F_OFD_SETLKW)]);
    let (kind, length) = (dice.pick(&[F_RDLCK, F_WRLCK, F_WRLCK, F_UNLCK]), dice.pick(&[0, 1, 2, 5, -2]));
    let request = request!(__NR_fcntl, file, command, range(pair, dice, file, kind, length));
    lock(pair, dice, request, waiting_command)
}

pub(super) fn find_obstacle(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let file = choose_file(pair, dice);
    let (kind, length) = (dice.pick(&[F_RDLCK, F_WRLCK]), dice.pick(&[1, 1, 1, 0, -3]));
    let request =
        request!(__NR_fcntl, file, dice.pick(&[F_GETLK, F_OFD_GETLK]), range(pair, dice, file, kind, length));
    let mut replies = pair.both(&request);
    let own_ids = [process::id().cast_signed(), call!(pair.model, __NR_getpid).value()];
    for (reply, own_id) in replies.iter_mut().zip(own_ids) {
        let obstacle = &mut reply.buffers[0];
        let found = u32::from(obstacle[offset_of!(flock, l_type)]);
        let may_be_one_of_several = found == F_RDLCK || found == F_WRLCK && length != 1;
        if may_be_one_of_several {
            Row::Locks.masks(obstacle);
        } else if int_at(obstacle, offset_of!(flock, l_pid)) == own_id {
            obstacle[offset_of!(flock, l_pid)..][..size_of::<i32>()].copy_from_slice(b"self");
        }
    }
    same("the obstacle", &replies[0], &replies[1])
}
