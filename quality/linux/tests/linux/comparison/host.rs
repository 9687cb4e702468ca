//! What the comparison holds on the real computer: a folder, some ports and a range of descriptors.

use std::{
    collections::BTreeMap,
    env,
    fs::{self, File},
    net::{Ipv4Addr, SocketAddrV4, UdpSocket},
    ops::Range,
    os::unix::fs::{FileExt as _, MetadataExt as _},
    process,
};

use linux_raw_sys::{general::*, net::*};
use tempfile::TempDir;

use super::{raw::Linux, waiter::Waiter};
use crate::request::{PAGE, inet_address, ints};

const DESCRIPTORS: i32 = 40;
const PORTS: usize = 3;

/// Below the ports that Linux and the model hand out.
const CANDIDATE_PORTS: Range<u16> = 21_000..32_000;

/// While a port is bound here, no other program can bind it for all addresses. Each sequence uses it on a
/// loopback address of its own, so even a packet to a closed port can reach no other program.
const HOLDING_ADDRESS: Ipv4Addr = Ipv4Addr::new(127, 64, 0, 1);

#[derive(Default)]
pub(super) struct Tally {
    pub(super) calls: u64,
    pub(super) successes: u64,
}

pub(super) struct Host {
    pub(super) linux: Linux,
    pub(super) is_for_binaries: bool,
    pub(super) waiter: Waiter,
    _folder: TempDir,
    /// The folder of the current sequence.
    pub(super) top: String,
    pub(super) ports: Vec<u16>,
    _held: Vec<UdpSocket>,
    /// Counts sequences, so that none meets the closed connections of an earlier one.
    turn: u32,
    /// These are free between sequences, and all lower ones are in use.
    pub(super) descriptors: Range<i32>,
    memory: File,
    epoll: i32,
    /// Linux 6.6 added this call.
    pub(super) has_fchmodat2: bool,
    /// Since Linux 6.13, a change that follows a `stat` always gets a new time.
    pub(super) has_fine_times: bool,
    pub(super) allows_execution: bool,
    /// On overlayfs, a map does not keep the locks of a closed file.
    pub(super) maps_keep_locks: bool,

    pub(super) tally: BTreeMap<u32, Tally>,
    pub(super) excused: u64,
    pub(super) repeated: u64,
    pub(super) woken: u64,
}

impl Host {
    pub(super) fn new(is_for_binaries: bool) -> Self {
        let mut linux = Linux::new();
        let folder = TempDir::new().unwrap();
        let path = folder.path().canonicalize().unwrap().into_os_string().into_string().unwrap();
        // An inherited access list would override the umask.
        call!(linux, __NR_removexattr, &*path, "system.posix_acl_default");
        let change_time = |_| {
            call!(linux, __NR_chmod, &*path, S_IRWXU).value();
            fs::metadata(&path).unwrap().ctime_nsec()
        };
        let has_fine_times = (0..200).map(change_time).is_sorted_by(|earlier, later| earlier != later);
        let (ports, held) =
            CANDIDATE_PORTS.filter_map(|port| Some((port, hold(&mut linux, port)?))).take(PORTS).unzip();
        Self {
            top: format!("{path}/top"),
            ports,
            is_for_binaries,
            waiter: Waiter::new(&mut linux),
            turn: process::id() << 10,
            memory: File::open("/proc/self/mem").unwrap(),
            epoll: call!(linux, __NR_epoll_create1, 0).value(),
            descriptors: set_descriptors_aside(&mut linux),
            has_fchmodat2: call!(linux, __NR_fchmodat2, AT_FDCWD, &*path, S_IRWXU, 0).outcome.is_ok(),
            has_fine_times,
            allows_execution: allows_execution(&mut linux, &path),
            maps_keep_locks: maps_keep_locks(&mut linux, &path),
            tally: BTreeMap::new(),
            excused: 0,
            repeated: 0,
            woken: 0,
            linux,
            _folder: folder,
            _held: held,
        }
    }

    pub(super) fn begin_sequence(&mut self) {
        self.turn = self.turn.wrapping_add(1);
        call!(self.linux, __NR_umask, 0o022);
        call!(self.linux, __NR_mkdir, &*self.top, S_IRWXU).value();
        env::set_current_dir(&self.top).unwrap();
    }

    pub(super) fn end_sequence(&mut self) {
        // A reset leaves no connection behind.
        let mut reset =
            request!(__NR_setsockopt, -1, SOL_SOCKET, SO_LINGER, ints(&[1, 0]), size_of::<linger>());
        for descriptor in self.descriptors.clone() {
            reset.args[0] = descriptor.into();
            self.linux.perform(&reset);
            call!(self.linux, __NR_close, descriptor);
        }
        fs::remove_dir_all(&self.top).unwrap();
    }

    /// The loopback address of the current sequence.
    pub(super) fn ip(&self) -> Ipv4Addr {
        const ADDRESSES: u32 = 1 << 22;
        Ipv4Addr::from_bits(HOLDING_ADDRESS.to_bits() + 1 + self.turn % ADDRESSES)
    }

    /// Reads a map up to the first page that would cause a fault.
    pub(super) fn accessible(&self, address: u64, length: usize) -> Vec<u8> {
        let mut bytes = vec![0; length];
        let count = self.memory.read_at(&mut bytes, address).unwrap_or(0);
        bytes.truncate(count);
        bytes
    }

    pub(super) fn is_pollable(&mut self, descriptor: i32) -> bool {
        [EPOLL_CTL_ADD, EPOLL_CTL_DEL].into_iter().all(|operation| {
            let event = vec![0; size_of::<epoll_event>()];
            call!(self.linux, __NR_epoll_ctl, self.epoll, operation, descriptor, event).outcome.is_ok()
        })
    }
}

/// Binds a port for both protocols. The TCP socket stays open until the process ends.
fn hold(linux: &mut Linux, port: u16) -> Option<UdpSocket> {
    let address = SocketAddrV4::new(HOLDING_ADDRESS, port);
    let udp = UdpSocket::bind(address).ok()?;
    let tcp = call!(linux, __NR_socket, AF_INET, SOCK_STREAM, 0).value();
    call!(linux, __NR_bind, tcp, inet_address(address), size_of::<sockaddr_in>()).outcome.ok().and(Some(udp))
}

/// Fills the gaps between the descriptors that the process has, up to one that is large enough.
fn set_descriptors_aside(linux: &mut Linux) -> Range<i32> {
    loop {
        let first = call!(linux, __NR_eventfd2, 0, 0).value() + 1;
        let range = first..first + DESCRIPTORS;
        if range.clone().all(|descriptor| call!(linux, __NR_fcntl, descriptor, F_GETFD).outcome.is_err()) {
            return range;
        }
    }
}

fn maps_keep_locks(linux: &mut Linux, folder: &str) -> bool {
    let open = request!(__NR_open, format!("{folder}/locked"), O_CREAT, S_IRWXU);
    let [first, second] = [(); 2].map(|()| linux.perform(&open).value());
    call!(linux, __NR_flock, first, LOCK_EX).value();
    let map = call!(linux, __NR_mmap, 0, PAGE, PROT_READ, MAP_SHARED, first, 0).outcome.unwrap();
    call!(linux, __NR_close, first).value();
    let is_locked = call!(linux, __NR_flock, second, LOCK_EX | LOCK_NB).outcome.is_err();
    call!(linux, __NR_close, second).value();
    call!(linux, __NR_munmap, map, PAGE).value();
    is_locked
}

fn allows_execution(linux: &mut Linux, folder: &str) -> bool {
    let path = format!("{folder}/executable");
    fs::write(&path, "").unwrap();
    call!(linux, __NR_chmod, &*path, S_IRWXU).value();
    call!(linux, __NR_access, path, X_OK).outcome.is_ok()
}
