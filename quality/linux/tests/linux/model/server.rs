//! What the seed decides, and the files and flags that the comparison cannot use in its folder.

use std::{collections::BTreeSet, mem::offset_of};

use linux_raw_sys::{errno::*, general::*, net::*};

use crate::{
    process::Process,
    request::{PAGE, int_at, ints, room},
};

/// Returns the different results that seeds have. Each seed must repeat its own.
fn variety<T: Ord>(observe: fn(&mut Process) -> T) -> BTreeSet<T> {
    let observe_all = || (0..40).map(|seed| observe(&mut Process::new(1, seed)));
    assert!(observe_all().eq(observe_all()));
    observe_all().collect()
}

fn open(process: &mut Process, path: &str, flags: u32) -> i32 {
    call!(process, __NR_openat, AT_FDCWD, path, flags, 0o600).value()
}

#[test]
fn seeds_vary_buffers() {
    let sizes = variety(|process| {
        let socket = process.socket(SOCK_STREAM);
        int_at(
            &call!(process, __NR_getsockopt, socket, SOL_SOCKET, SO_SNDBUF, room(4), ints(&[4])).buffers[0],
            0,
        )
    });
    assert_eq!(sizes, [4 << 10, 16 << 10, 64 << 10, 256 << 10].into());
}

#[test]
fn seeds_vary_listings() {
    let orders = variety(|process| {
        for name in ["a", "b", "c"] {
            open(process, name, O_CREAT);
        }
        let folder = open(process, ".", O_RDONLY);
        let listing = call!(process, __NR_getdents64, folder, room(PAGE), PAGE).data().unwrap();
        // Each entry has three words, and its name is in the last.
        let initials =
            listing.chunks(3 * size_of::<u64>()).map(|entry| entry[offset_of!(linux_dirent64, d_name)]);
        Vec::from_iter(initials.filter(u8::is_ascii_lowercase))
    });
    assert_eq!(orders.len(), 6);
}

#[test]
fn seeds_vary_what_a_server_may_store() {
    let ids = variety(|process| call!(process, __NR_getpid).value());
    let ports = variety(|process| {
        let socket = process.socket(SOCK_STREAM);
        call!(process, __NR_listen, socket, 1).value();
        call!(process, __NR_getsockname, socket, room(16), ints(&[16])).buffers.remove(0)
    });
    let inodes = variety(|process| {
        let file = open(process, "file", O_CREAT);
        let status = call!(process, __NR_fstat, file, room(size_of::<stat>())).buffers.remove(0);
        int_at(&status, offset_of!(stat, st_ino))
    });
    let boots = variety(|process| {
        let file = open(process, "/proc/sys/kernel/random/boot_id", O_RDONLY);
        process.read(file, 99).unwrap()
    });
    assert_eq!([ids.len(), ports.len(), inodes.len(), boots.len()], [40; 4]);
}

#[test]
fn seeds_vary_random_bytes() {
    let from_call = variety(|process| call!(process, __NR_getrandom, room(8), 8, 0).data().unwrap());
    let from_device = variety(|process| {
        let device = open(process, "/dev/urandom", O_RDONLY);
        process.read(device, 8).unwrap()
    });
    assert_eq!([from_call.len(), from_device.len()], [40, 40]);
}

#[test]
fn devices_are_read_and_written() {
    let process = &mut Process::new(1, 0);
    for (path, start) in [("/dev/null", ""), ("/dev/zero", "\0\0\0"), ("/etc/hosts", "127")] {
        let device = open(process, path, O_RDONLY);
        assert_eq!(process.read(device, 3), Ok(start.into()));
    }
    for (path, printed) in [("/dev/null", ""), ("/dev/stderr", "line")] {
        let device = open(process, path, O_WRONLY);
        assert_eq!(process.forecasts[&device].is_log, !printed.is_empty());
        assert_eq!(process.write(device, b"line"), Ok(4));
        assert_eq!(process.kernel.take_printed(), printed.as_bytes());
    }
}

#[test]
fn direct_writes_need_whole_sectors() {
    let process = &mut Process::new(1, 0);
    let file = open(process, "file", O_CREAT | O_RDWR | O_DIRECT);
    assert_eq!(process.write(file, &[1; 511]), Err(EINVAL.into()));
    assert_eq!(process.write(file, &[1; 512]), Ok(512));
}

#[test]
fn every_way_to_sync_reports_a_failure() {
    const MAP: u64 = 1 << 20;
    let process = &mut Process::new(1, 0);
    let file = open(process, "file", O_CREAT | O_RDWR | O_DSYNC);
    call!(process, __NR_mmap, MAP, PAGE, PROT_READ, MAP_SHARED, file, 0).value();
    let plain = [__NR_fsync, __NR_fdatasync].map(|number| request!(number, file));
    for request in plain
        .iter()
        .chain(&[request!(__NR_write, file, room(1), 1), request!(__NR_msync, MAP, PAGE, MS_SYNC)])
    {
        process.files.borrow_mut().set_failing(true, false);
        assert_eq!(process.perform(request).outcome, Err(EIO.into()), "{request:?}");
        process.perform(request).value();
    }
    // These do not take the error away from the file's own sync.
    for (number, outcome) in [(__NR_syncfs, Err(EIO.into())), (__NR_sync, Ok(0))] {
        process.files.borrow_mut().set_failing(true, false);
        assert_eq!(call!(process, number, file).outcome, outcome);
        assert_eq!(call!(process, __NR_fsync, file).outcome, Err(EIO.into()));
        call!(process, __NR_fsync, file).value();
    }
}
