//! Holds up some system calls of a thread and of the processes that it starts, until a listener has seen them.

#![expect(unsafe_code, reason = "the standard library has neither seccomp nor ioctl")]

use std::{
    ffi::{c_long, c_ulong},
    io,
    os::fd::{AsRawFd as _, FromRawFd as _, OwnedFd},
};

use linux_raw_sys::{
    errno::{EINTR, ENOENT},
    general::{__NR_ioctl, __NR_prctl, __NR_seccomp},
    prctl::PR_SET_NO_NEW_PRIVS,
};

// From `linux/seccomp.h`.
const SET_MODE_FILTER: usize = 1;
/// Without this flag, some kernels turn off speculative execution for a filtered process.
const FLAG_SPEC_ALLOW: usize = 1 << 2;
const FLAG_NEW_LISTENER: usize = 1 << 3;
const RET_USER_NOTIF: u32 = 0x7fc0_0000;
const RET_ALLOW: u32 = 0x7fff_0000;
const IOCTL_NOTIF_RECV: usize = 0xc050_2100;
const IOCTL_NOTIF_SEND: usize = 0xc018_2101;
const USER_NOTIF_FLAG_CONTINUE: u32 = 1;

// The instructions of classic BPF that the filter needs.
const LOAD_WORD: u16 = 0x20;
const JUMP_IF_EQUAL: u16 = 0x15;
const RETURN: u16 = 0x06;

/// `struct sock_filter`.
#[repr(C)]
struct Instruction {
    code: u16,
    skipped_if_true: u8,
    skipped_if_false: u8,
    operand: u32,
}

/// `struct sock_fprog`.
#[repr(C)]
struct Filter {
    length: u16,
    instructions: *const Instruction,
}

/// `struct seccomp_notif`.
#[derive(Default)]
#[repr(C)]
pub(super) struct HeldCall {
    id: u64,
    pub(super) thread: u32,
    flags: u32,
    pub(super) number: u32,
    architecture: u32,
    instruction_pointer: u64,
    pub(super) arguments: [u64; 6],
}

/// `struct seccomp_notif_resp`.
#[repr(C)]
struct Response {
    id: u64,
    value: i64,
    error: i32,
    flags: u32,
}

unsafe extern "C" {
    fn syscall(number: c_long, ...) -> c_long;
}

/// Makes a system call.
///
/// # Safety
/// Each argument that the call takes as an address must point to a value of the type that it expects.
unsafe fn call(number: u32, [first, second, third]: [usize; 3]) -> io::Result<c_long> {
    const UNUSED: c_ulong = 0;
    // SAFETY: the caller vouches for the arguments.
    let result = unsafe { syscall(number as c_long, first, second, third, UNUSED, UNUSED) };
    if result < 0 { Err(io::Error::last_os_error()) } else { Ok(result) }
}

pub(super) struct Listener(OwnedFd);

impl Listener {
    /// Holds up the calls with these numbers from now on.
    pub(super) fn filter_this_thread(numbers: &[u32]) -> io::Result<Self> {
        let instruction =
            |code, operand| Instruction { code, skipped_if_true: 0, skipped_if_false: 0, operand };
        // The number is the first word of a call's data.
        let mut instructions = vec![instruction(LOAD_WORD, 0)];
        for number in numbers {
            instructions.push(Instruction { skipped_if_false: 1, ..instruction(JUMP_IF_EQUAL, *number) });
            instructions.push(instruction(RETURN, RET_USER_NOTIF));
        }
        instructions.push(instruction(RETURN, RET_ALLOW));
        let filter = Filter { length: instructions.len() as u16, instructions: instructions.as_ptr() };
        let flags = FLAG_NEW_LISTENER | FLAG_SPEC_ALLOW;
        // SAFETY: the only address is that of the filter. The second call returns a new descriptor.
        unsafe {
            // Linux demands this of a thread without privileges.
            call(__NR_prctl, [PR_SET_NO_NEW_PRIVS as usize, 1, 0])?;
            let listener = call(__NR_seccomp, [SET_MODE_FILTER, flags, &raw const filter as usize])?;
            Ok(Self(OwnedFd::from_raw_fd(listener as _)))
        }
    }

    /// Shows each call to `look`, and then lets it continue. Returns only if the kernel cannot do that.
    pub(super) fn serve(self, look: fn(&HeldCall)) {
        // A signal may end the wait of this thread, or that of the caller.
        let is_passing = |error: io::Error| {
            error.raw_os_error().is_some_and(|code| [EINTR, ENOENT].contains(&(code as u32)))
        };
        while self.serve_one(look).map_or_else(is_passing, |()| true) {}
    }

    fn serve_one(&self, look: fn(&HeldCall)) -> io::Result<()> {
        let listener = self.0.as_raw_fd() as usize;
        let mut held = HeldCall::default();
        // SAFETY: this request fills a `HeldCall`.
        unsafe { call(__NR_ioctl, [listener, IOCTL_NOTIF_RECV, &raw mut held as usize]) }?;
        look(&held);
        let response = Response { id: held.id, value: 0, error: 0, flags: USER_NOTIF_FLAG_CONTINUE };
        loop {
            // SAFETY: this request reads a `Response`.
            match unsafe { call(__NR_ioctl, [listener, IOCTL_NOTIF_SEND, &raw const response as usize]) } {
                // Without its response, the caller would wait for ever.
                Err(error) if error.kind() == io::ErrorKind::Interrupted => (),
                sent => return sent.map(drop),
            }
        }
    }
}
