//! A system call of the guest, and its result.

use linux_raw_sys::{errno::*, general::*};

pub(super) const PAGE: u64 = 4_096;

/// In nanoseconds.
pub(super) const MICROSECOND: u64 = 1_000;
pub(super) const MILLISECOND: u64 = 1_000_000;
pub(super) const SECOND: u64 = 1_000_000_000;

pub(super) const USER: u64 = wavetank_linux::USER as u64;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Call {
    pub(super) number: u32,
    pub(super) args: [u64; 6],
}

/// Why a call returns no value now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stop {
    Error(u32),
    /// Its thread waits, has ended, or continues elsewhere.
    NoReturn,
}

pub(super) type Outcome<T = u64> = Result<T, Stop>;

impl From<u32> for Stop {
    fn from(errno: u32) -> Self {
        Self::Error(errno)
    }
}

pub(super) fn ensure(holds: bool, errno: u32) -> Outcome<()> {
    if holds { Ok(()) } else { Err(errno.into()) }
}

/// Decodes a result as Linux returns it.
pub(super) fn outcome_of(result: u64) -> Outcome {
    match result.wrapping_neg() {
        errno @ 1..PAGE => Err(Stop::Error(errno as u32)),
        _ => Ok(result),
    }
}

pub(super) fn whole_pages(length: u64) -> Outcome {
    Ok(length.checked_next_multiple_of(PAGE).ok_or(ENOMEM)?)
}

impl Call {
    pub(super) fn new(number: u32, given: &[u64]) -> Self {
        let mut args = [0; 6];
        args[..given.len()].copy_from_slice(given);
        Self { number, args }
    }

    pub(super) fn int(&self, nth: usize) -> i32 {
        self.args[nth] as i32
    }

    pub(super) fn flags(&self, nth: usize) -> u32 {
        self.args[nth] as u32
    }

    /// Replaces a legacy call with its modern equivalent, such as `open` with `openat`.
    pub(super) fn modernised(self) -> Self {
        const HERE: u64 = AT_FDCWD as u64;
        const LINK: u64 = AT_SYMLINK_NOFOLLOW as u64;
        let [first, second, third, ..] = self.args;
        let (number, args): (u32, &[u64]) = match self.number {
            __NR_open => (__NR_openat, &[HERE, first, second, third]),
            __NR_creat => (__NR_openat, &[HERE, first, (O_CREAT | O_WRONLY | O_TRUNC).into(), second]),
            __NR_stat => (__NR_newfstatat, &[HERE, first, second]),
            __NR_lstat => (__NR_newfstatat, &[HERE, first, second, LINK]),
            __NR_access => (__NR_faccessat, &[HERE, first, second]),
            __NR_readlink => (__NR_readlinkat, &[HERE, first, second, third]),
            __NR_mkdir => (__NR_mkdirat, &[HERE, first, second]),
            __NR_rmdir => (__NR_unlinkat, &[HERE, first, AT_REMOVEDIR.into()]),
            __NR_unlink => (__NR_unlinkat, &[HERE, first]),
            __NR_rename => (__NR_renameat, &[HERE, first, HERE, second]),
            __NR_link => (__NR_linkat, &[HERE, first, HERE, second]),
            __NR_symlink => (__NR_symlinkat, &[first, HERE, second]),
            __NR_chmod => (__NR_fchmodat, &[HERE, first, second]),
            __NR_chown => (__NR_fchownat, &[HERE, first, second, third]),
            __NR_lchown => (__NR_fchownat, &[HERE, first, second, third, LINK]),
            __NR_pipe => (__NR_pipe2, &[first]),
            __NR_accept => (__NR_accept4, &[first, second, third]),
            __NR_eventfd => (__NR_eventfd2, &[first]),
            __NR_epoll_create => (__NR_epoll_create1, &[]),
            __NR_nanosleep => (__NR_clock_nanosleep, &[CLOCK_MONOTONIC.into(), 0, first, second]),
            __NR_signalfd => (__NR_signalfd4, &[first, second, third]),
            __NR_mknod => (__NR_mknodat, &[HERE, first, second, third]),
            __NR_tkill => (__NR_tgkill, &[0, first, second]),
            _ => return self,
        };
        Self::new(number, args)
    }
}

const SIGNALS: &str = "0 HUP INT QUIT ILL TRAP ABRT BUS FPE KILL USR1 SEGV USR2 PIPE ALRM TERM";

pub(super) fn name_of_signal(number: u32) -> String {
    SIGNALS
        .split(' ')
        .nth(number as usize)
        .map_or_else(|| format!("signal {number}"), |name| format!("SIG{name}"))
}
