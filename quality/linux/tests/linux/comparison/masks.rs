//! Erases the parts of a successful reply that may differ.

use std::mem::offset_of;

use linux_raw_sys::{general::*, net::*};

use super::differences::Row;
use crate::request::{Reply, Request, UNTOUCHED};

pub(super) fn apply(request: &Request, reply: &mut Reply, held_ports: &[u16]) {
    let Reply { outcome: Ok(value), buffers } = reply else { return };
    match (request.number, &mut buffers[..]) {
        (__NR_getpid | __NR_gettid | __NR_getppid | __NR_getgroups, _) => *value = Row::Computer.limits(0),
        (__NR_getuid | __NR_geteuid | __NR_getgid | __NR_getegid, _) => *value = Row::Permissions.limits(0),
        (__NR_sched_getaffinity, [processors]) => {
            *value %= size_of::<u64>() as u64;
            Row::Computer.masks(processors);
        }
        (__NR_epoll_wait, [events]) => {
            Row::Events
                .limits(&mut events.as_chunks_mut::<{ size_of::<epoll_event>() }>().0[..*value as usize])
                .sort();
        }
        (__NR_timerfd_gettime, [times]) | (__NR_timerfd_settime, [_, times]) => {
            let left = &mut times[offset_of!(itimerspec, it_value)..];
            let is_armed = left.iter().any(|byte| *byte != 0);
            left.fill(Row::Computer.limits(is_armed.into()));
        }
        (__NR_uname, [names]) => {
            let [_system, host, release, version, _machine, domain] = names.as_chunks_mut::<65>().0 else {
                unreachable!("a struct utsname has six names");
            };
            [host, release, version, domain].into_iter().for_each(|name| Row::Computer.masks(name));
        }
        (
            __NR_getrusage | __NR_sysinfo | __NR_clock_gettime | __NR_gettimeofday | __NR_getrandom,
            [bytes],
        ) => {
            stored_words(Row::Computer, bytes);
        }
        (__NR_statfs | __NR_fstatfs, [.., bytes]) => {
            let (before, from_name_length) = bytes.split_at_mut(offset_of!(statfs, f_namelen));
            stored_words(Row::Storage, before);
            stored_words(Row::Storage, &mut from_name_length[size_of::<u64>()..]);
        }
        (__NR_getsockname | __NR_getpeername | __NR_accept4 | __NR_recvmsg, [address, ..])
        | (__NR_recvfrom, [_, address, _]) => chosen_name(address, held_ports),
        _ => (),
    }
}

/// Keeps only which words were stored.
fn stored_words(row: Row, bytes: &mut [u8]) {
    let stored = bytes.as_chunks_mut().0.iter_mut().filter(|word| **word != [UNTOUCHED; size_of::<u64>()]);
    stored.for_each(|word| row.masks(word));
}

/// Replaces a port or an abstract name that the kernel has chosen.
fn chosen_name(address: &mut [u8], held_ports: &[u16]) {
    const INET: u8 = AF_INET as u8;
    const UNIX: u8 = AF_UNIX as u8;
    match address {
        [INET, 0, high, low, ..] => {
            let port = u16::from_be_bytes([*high, *low]);
            if Row::Ports.excuses(port != 0 && !held_ports.contains(&port)) {
                [*high, *low] = *b"??";
            }
        }
        [UNIX, 0, 0, name @ ..] => {
            let digits = name.iter().take_while(|byte| byte.is_ascii_hexdigit()).count();
            Row::Ports.masks(&mut name[..digits]);
        }
        _ => (),
    }
}
