//! Sockets, which are not simulated.
//!
//! A server may send on a blocking UDP or Unix socket, because a logger may need that. Servers cannot talk to
//! each other without receiving, so that is refused.

use std::ffi::{c_int, c_void};

use super::{fail, refuse, warn};
use crate::system;

const ADVICE: &str = "Send messages through `Network`, or use the `tonic` feature";

/// Whether others can send to this socket by its address. The two ends of a pair have none.
fn has_address(socket: c_int) -> bool {
    let mut length = 0;
    // SAFETY: with no room for the address, only its length is written.
    let result = unsafe { libc::getsockname(socket, std::ptr::null_mut(), &raw mut length) };
    result == 0 && size_of::<libc::sa_family_t>() < length as usize
}

fn refuse_input(socket: c_int) -> Option<isize> {
    if !system::is_simulated() || !has_address(socket) {
        return None;
    }
    refuse("receives from a real socket", ADVICE);
    Some(fail(libc::ENETDOWN))
}

replace! {
    /// Refuses connections, and the other sockets of `tokio::net`, which do not block.
    fn socket(domain: c_int, kind: c_int, protocol: c_int) -> c_int {
        system::now()?;
        let is_tcp = matches!(domain, libc::AF_INET | libc::AF_INET6) && kind & !libc::SOCK_CLOEXEC == libc::SOCK_STREAM;
        if is_tcp || kind & libc::SOCK_NONBLOCK != 0 {
            refuse("opens a socket", ADVICE);
            return Some(fail(libc::ENETDOWN));
        }
        let deed = if domain == libc::AF_UNIX { "opens a real Unix socket" } else { "opens a real socket" };
        warn(deed, || format!("Its traffic bypasses fault injection and the checks. {ADVICE}"));
        None
    }

    fn listen(socket: c_int, backlog: c_int) -> c_int {
        system::now()?;
        refuse("listens on a real socket", ADVICE);
        Some(fail(libc::ENETDOWN))
    }

    fn recv(socket: c_int, buffer: *mut c_void, length: usize, flags: c_int) -> isize {
        refuse_input(socket)
    }

    fn recvfrom(socket: c_int, buffer: *mut c_void, length: usize, flags: c_int, sender: *mut c_void, sender_length: *mut c_void) -> isize {
        refuse_input(socket)
    }

    fn recvmsg(socket: c_int, message: *mut c_void, flags: c_int) -> isize {
        refuse_input(socket)
    }
}
