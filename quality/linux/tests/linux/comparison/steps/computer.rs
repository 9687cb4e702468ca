//! Steps that ask about the process and its computer.

use std::process;

use linux_raw_sys::general::*;

use crate::{
    comparison::{
        differences::Row,
        pair::{Compared, Pair, same},
    },
    dice::Dice,
    request::{room, word_at, words},
};

const IDENTITIES: [u32; 8] = [
    __NR_getpid,
    __NR_gettid,
    __NR_getppid,
    __NR_getuid,
    __NR_geteuid,
    __NR_getgid,
    __NR_getegid,
    __NR_getgroups,
];

/// Larger than each structure, so that it shows how much was stored.
const AMPLE: usize = 160;

/// Enough for the most processors that Linux supports.
const MASK_BYTES: usize = 1_024;

pub(super) fn ask(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let request = match dice.below(12) {
        0 => request!(__NR_uname, room(size_of::<libc::utsname>())),
        1 => request!(__NR_getrusage, dice.pick(&[-2, -1, 0, 1, 2]), room(AMPLE)),
        2 => request!(__NR_sysinfo, room(AMPLE)),
        3 => request!(__NR_clock_gettime, dice.pick(&[0, 1, 2, 3, 4, 5, 6, 7, CLOCK_TAI, 99]), room(AMPLE)),
        4 => request!(__NR_gettimeofday, room(AMPLE), 0),
        5 => request!(__NR_getrandom, room(AMPLE), dice.pick(&[0, 8, 64]), dice.below(9)),
        6 => {
            request!(__NR_sched_getaffinity, 0, dice.pick(&[0, 7, MASK_BYTES, MASK_BYTES]), room(MASK_BYTES))
        }
        7 => {
            // The signal 0 is not sent. It only asks whether the process exists.
            let real = pair.on_linux(&request!(__NR_kill, process::id(), 0));
            let own_id = call!(pair.model, __NR_getpid).value();
            return same("the last reply", &real, &call!(pair.model, __NR_kill, own_id, 0));
        }
        _ => request!(dice.pick(&IDENTITIES)),
    };
    pair.call(request).map(drop)
}

/// Uses the limit of message queues, of which this process has none.
pub(super) fn limit(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let old = || room(size_of::<rlimit>());
    // Only root may raise a hard limit, so it stays as it is.
    let current = call!(pair.host.linux, __NR_getrlimit, RLIMIT_MSGQUEUE, old());
    let hard = Row::Computer.limits(word_at(&current.buffers[0], size_of::<u64>()).cast_signed());
    call!(pair, __NR_setrlimit, RLIMIT_MSGQUEUE, words(&[0, hard]))?;
    call!(pair, __NR_prlimit64, 0, RLIMIT_MSGQUEUE, words(&[dice.pick(&[1, hard, -1]), hard]), old())?;
    call!(pair, __NR_getrlimit, dice.pick(&[RLIMIT_MSGQUEUE, RLIM_NLIMITS]), old()).map(drop)
}
