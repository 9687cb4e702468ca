//! A forecast promises nothing that the process cannot know by itself.

use linux_raw_sys::{errno::EAGAIN, general::*};

use super::wire::{SECOND, Wire};
use crate::{process::Process, request::PAGE};

#[test]
fn two_descriptors_do_not_get_the_same_bytes() {
    let (mut wire, near, far) = Wire::connected();
    wire.server.write(far, b"once").unwrap();
    wire.wait(SECOND);
    assert_eq!(wire.client.forecasts[&near].unread, Some(b"once".to_vec()));
    let copy = call!(wire.client, __NR_dup, near).value();
    assert_eq!(wire.client.read(near, 9), Ok(b"once".to_vec()));
    assert_eq!(wire.client.read(copy, 9), Err(EAGAIN.into()));
}

#[test]
fn a_write_shows_in_a_map_when_it_returns() {
    const MAP: u64 = 1 << 20;
    let mut process = Process::new(1, 0);
    let file = call!(process, __NR_openat, AT_FDCWD, "file", O_CREAT | O_RDWR, 0o600).value();
    assert_ne!(process.forecasts[&file].room, 0);
    call!(process, __NR_mmap, MAP, PAGE, PROT_READ, MAP_SHARED, file, 0).value();
    process.write(file, b"new").unwrap();
    assert!(process.maps[&MAP].starts_with(b"new"));
}
