//! Calls with an argument at or beyond its limit. Each is wrong in only one way, because versions of Linux
//! check arguments in different orders.

use std::net::SocketAddrV4;

use linux_raw_sys::{general::*, net::*};

use super::sockets;
use crate::{
    comparison::{
        differences::Row,
        pair::{Compared, Kind, Pair},
    },
    dice::Dice,
    request::{PAGE, Request, inet_address, ints, room, words},
};

/// No call has this flag.
const UNKNOWN: u32 = 1 << 30;

const NULL: u64 = 0;

pub(super) fn call(pair: &mut Pair<'_>, dice: &mut Dice) -> Compared {
    let (descriptor, requests) = if dice.one_in(3) {
        let kind = dice.pick(&[Kind::Tcp, Kind::Udp]);
        let socket = sockets::create(pair, dice, kind)?;
        (socket, on_socket(socket, inet_address(SocketAddrV4::new(pair.host.ip(), pair.host.ports[0]))))
    } else {
        call!(pair, __NR_chdir, &*pair.host.top)?;
        let file = call!(pair, __NR_openat, AT_FDCWD, "valid", O_CREAT | O_RDWR, 0o600)?.value();
        (file, if dice.one_in(2) { on_file(file) } else { on_path("valid") })
    };
    for _ in 0..3 {
        pair.call(dice.pick(Row::Variants.limits(&requests)))?;
    }
    call!(pair, __NR_close, descriptor).map(drop)
}

fn on_path(path: &str) -> Vec<Request> {
    let status = || room(size_of::<stat>());
    let longest_name = "n".repeat(NAME_MAX as usize);
    let longest_path = format!(".{}", "/".repeat(PATH_MAX as usize - 2));
    vec![
        request!(__NR_newfstatat, AT_FDCWD, &*longest_name, status(), 0),
        request!(__NR_mkdirat, AT_FDCWD, longest_name + "n", S_IRWXU),
        request!(__NR_newfstatat, AT_FDCWD, &*longest_path, status(), 0),
        request!(__NR_newfstatat, AT_FDCWD, longest_path + "/", status(), 0),
        request!(__NR_newfstatat, AT_FDCWD, path, status(), UNKNOWN),
        request!(__NR_newfstatat, AT_FDCWD, path, status(), AT_NO_AUTOMOUNT),
        request!(__NR_newfstatat, AT_FDCWD, path, NULL, 0),
        request!(__NR_openat, AT_FDCWD, NULL, O_RDONLY),
        request!(__NR_openat, AT_FDCWD, path, UNKNOWN),
        request!(__NR_unlinkat, AT_FDCWD, path, UNKNOWN),
        request!(__NR_renameat2, AT_FDCWD, path, AT_FDCWD, "new", RENAME_EXCHANGE | RENAME_NOREPLACE),
        request!(__NR_linkat, AT_FDCWD, path, AT_FDCWD, "new", UNKNOWN),
        request!(__NR_symlinkat, "", AT_FDCWD, "new"),
        request!(__NR_readlinkat, AT_FDCWD, path, room(1), 0),
        request!(__NR_faccessat, AT_FDCWD, path, UNKNOWN),
        request!(__NR_faccessat2, AT_FDCWD, path, R_OK, UNKNOWN),
        request!(__NR_fchownat, AT_FDCWD, path, -1, -1, UNKNOWN),
        request!(__NR_utimensat, AT_FDCWD, path, words(&[0, 1_000_000_000, 0, 0]), 0),
        request!(__NR_utimensat, AT_FDCWD, path, NULL, UNKNOWN),
        request!(__NR_truncate, path, -1),
        request!(__NR_getcwd, NULL, PATH_MAX),
    ]
}

fn on_file(file: i32) -> Vec<Request> {
    let lock = |kind: u32, start, length, process| words(&[kind.into(), start, length, process]);
    vec![
        request!(__NR_pread64, file, room(1), 1, -1),
        request!(__NR_pread64, file, room(1), 1, i64::MAX),
        request!(__NR_pwrite64, file, room(1), 1, -1),
        request!(__NR_pwrite64, file, room(1), 1, i64::MAX),
        request!(__NR_readv, file, NULL, 0),
        request!(__NR_readv, file, NULL, 1),
        request!(
            __NR_readv,
            file,
            vec![0; size_of::<libc::iovec>() * (UIO_MAXIOV as usize + 1)],
            UIO_MAXIOV + 1
        ),
        request!(__NR_lseek, file, 0, UNKNOWN),
        request!(__NR_ftruncate, file, -1),
        request!(__NR_fallocate, file, 0, -1, 1),
        request!(__NR_fallocate, file, 0, i64::MAX, 1),
        request!(__NR_fallocate, file, FALLOC_FL_PUNCH_HOLE, 0, 1),
        request!(__NR_fallocate, file, UNKNOWN, 0, 1),
        request!(__NR_sync_file_range, file, 0, 0, UNKNOWN),
        request!(__NR_sync_file_range, file, -1, 0, 0),
        request!(__NR_fadvise64, file, 0, 0, UNKNOWN),
        request!(__NR_utimensat, file, NULL, NULL, AT_SYMLINK_NOFOLLOW),
        request!(__NR_flock, file, LOCK_SH | LOCK_EX),
        request!(__NR_fcntl, file, F_SETLK, lock(9, 0, 0, 0)),
        request!(__NR_fcntl, file, F_SETLK, lock(F_RDLCK, i64::MAX, 2, 0)),
        request!(__NR_fcntl, file, F_OFD_SETLK, lock(F_RDLCK, 0, 0, 1)),
        request!(__NR_fcntl, file, F_GETLK, lock(F_UNLCK, 0, 0, 0)),
        request!(__NR_fcntl, file, F_DUPFD, -1),
        request!(__NR_dup2, file, -1),
        request!(__NR_pipe2, ints(&[0, 0]), UNKNOWN),
        request!(__NR_pipe2, NULL, 0),
        request!(__NR_mmap, NULL, PAGE, PROT_READ, MAP_SHARED, file, 1),
        request!(__NR_mmap, NULL, PAGE, PROT_READ, 0, file, 0),
        request!(__NR_munmap, NULL, 0),
    ]
}

fn on_socket(socket: i32, address: Vec<u8>) -> Vec<Request> {
    const OVERSIZED_DATAGRAM: usize = 65_508;
    let length = address.len();
    let of_other_family = [&[AF_UNIX as u8], &address[1..]].concat();
    vec![
        request!(__NR_socket, AF_INET, SOCK_STREAM, IPPROTO_UDP as u32),
        request!(__NR_socket, AF_INET, SOCK_STREAM | UNKNOWN, 0),
        request!(__NR_socket, AF_UNIX, SOCK_STREAM, IPPROTO_TCP as u32),
        request!(__NR_socketpair, AF_UNIX, SOCK_STREAM, 0, NULL),
        request!(__NR_bind, socket, address.clone(), length - 1),
        request!(__NR_bind, socket, of_other_family, length),
        request!(__NR_bind, socket, NULL, length),
        request!(__NR_bind, socket, room(PAGE), PAGE),
        request!(__NR_connect, socket, address.clone(), 1),
        request!(__NR_sendto, socket, room(OVERSIZED_DATAGRAM), OVERSIZED_DATAGRAM, 0, address, length),
        request!(__NR_sendmsg, socket, NULL, 0),
        request!(__NR_accept4, socket, NULL, NULL, UNKNOWN),
        request!(__NR_shutdown, socket, UNKNOWN),
        request!(__NR_getsockname, socket, room(length), ints(&[-1])),
        request!(__NR_getsockopt, socket, SOL_SOCKET, UNKNOWN, ints(&[0]), ints(&[4])),
        request!(__NR_getsockopt, socket, SOL_SOCKET, SO_TYPE, ints(&[0]), ints(&[-1])),
        request!(__NR_setsockopt, socket, SOL_SOCKET, SO_KEEPALIVE, NULL, 4),
    ]
}
