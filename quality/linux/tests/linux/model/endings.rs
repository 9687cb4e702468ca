//! What a peer notices when a process exits, is killed or loses its power.

use linux_raw_sys::{errno::*, general::*, net::*};
use wavetank_linux::Settings;

use super::wire::{MILLISECOND, SECOND, SERVER, Wire};
use crate::{process::Process, request::room};

/// Long enough for some round trips, and too short for any timer.
const MOMENT: u64 = 10 * MILLISECOND;

const ENDINGS: [fn(&mut Wire); 2] = [Wire::kill_server, |wire| wire.server.kernel.end_process()];

#[test]
fn the_end_of_a_process_closes_its_connections_and_ports() {
    for end in ENDINGS {
        let (mut wire, near, far) = Wire::connected();
        wire.faults.duplication_percent = 100;
        wire.server.write(far, b"last").unwrap();
        wire.wait(MOMENT);
        end(&mut wire);
        wire.wait(MOMENT);
        assert_eq!(wire.client.read(near, 9), Ok(b"last".to_vec()));
        assert_eq!(wire.client.read(near, 9), Ok(Vec::new()));
        assert_eq!(wire.client.write(near, b"x"), Ok(1));
        let second = wire.client.dial(SERVER);
        wire.wait(MOMENT);
        assert_eq!(wire.client.write(near, b"x"), Err(EPIPE.into()));
        assert_eq!(wire.client.connect(second, SERVER), Err(ECONNREFUSED.into()));
        assert_eq!(wire.next_event(), None);
    }
}

#[test]
fn unread_bytes_and_unaccepted_connections_cause_a_reset() {
    for end in ENDINGS {
        let (mut wire, near, _) = Wire::connected();
        wire.client.write(near, b"unread").unwrap();
        let unaccepted = wire.client.dial(SERVER);
        wire.wait(MOMENT);
        end(&mut wire);
        wire.wait(MOMENT);
        assert_eq!(wire.client.read(near, 1), Err(ECONNRESET.into()));
        assert_eq!(wire.client.read(unaccepted, 1), Err(ECONNRESET.into()));
    }
}

#[test]
fn the_last_write_comes_before_the_reset_of_a_close() {
    let (mut wire, near, far) = Wire::connected();
    wire.client.write(near, b"unread").unwrap();
    wire.wait(MOMENT);
    wire.server.write(far, b"reply").unwrap();
    call!(wire.server, __NR_close, far).value();
    wire.wait(MOMENT);
    assert_eq!(wire.client.read(near, 9), Ok(b"reply".to_vec()));
    assert_eq!(wire.client.read(near, 9), Err(ECONNRESET.into()));
}

#[test]
fn lost_bytes_are_resent_after_an_exit_but_not_after_a_kill() {
    for (end, expected) in ENDINGS.into_iter().zip([Err(ECONNRESET.into()), Ok(b"lost".to_vec())]) {
        let (mut wire, near, far) = Wire::connected();
        wire.cut();
        wire.server.write(far, b"lost").unwrap();
        wire.wait(MOMENT);
        wire.heal();
        end(&mut wire);
        wire.settle();
        assert_eq!(wire.client.read(near, 9), expected);
    }
}

#[test]
fn a_reboot_is_noticed_only_by_a_write_or_a_probe() {
    for probes in [false, true] {
        let (mut wire, old, _) = Wire::connected();
        wire.server = Process::boot(Settings { server: SERVER, boots: 1, ..Settings::default() });
        let listener = wire.server.listener();
        wire.client.dial(SERVER);
        wire.wait(3_600 * SECOND);
        let new = call!(wire.server, __NR_accept4, listener, 0, 0, O_NONBLOCK).value();
        assert_eq!(wire.client.read(old, 1), Err(EAGAIN.into()));
        if probes {
            wire.client.set(old, SOL_SOCKET, SO_KEEPALIVE, 1);
        } else {
            wire.client.write(old, b"stale").unwrap();
        }
        wire.settle();
        assert_eq!(wire.client.read(old, 1), Err(ECONNRESET.into()));
        assert_eq!(
            wire.server.read(new, 1),
            Err(EAGAIN.into()),
            "the old connection has reached the new one"
        );
    }
}

#[test]
fn the_next_process_inherits_only_the_files() {
    let mut process = Process::new(SERVER, 0);
    for round in 0..2 {
        assert_eq!(call!(process, __NR_getcwd, room(9), 9).data(), Ok(b"/\0".to_vec()));
        assert_eq!(call!(process, __NR_umask, 0o077).value(), 0o022);
        assert_eq!(call!(process, __NR_mkdirat, AT_FDCWD, "folder", S_IRWXU).outcome.is_ok(), round == 0);
        call!(process, __NR_chdir, "folder").value();
        assert_eq!(call!(process, __NR_openat, AT_FDCWD, "lock", O_CREAT, 0o600).value(), 3);
        call!(process, __NR_flock, 3, LOCK_EX | LOCK_NB).value();
        process.listener();
        process.dial(SERVER);
        let deleted = call!(process, __NR_openat, AT_FDCWD, "deleted", O_CREAT | O_RDWR, 0o600).value();
        process.write(deleted, b"x").unwrap();
        call!(process, __NR_mmap, 1 << 20, 1, PROT_READ, MAP_SHARED, deleted, 0).value();
        call!(process, __NR_unlinkat, AT_FDCWD, "deleted", 0).value();
        call!(process, __NR_close, 1).value();
        assert_ne!(process.files.borrow().used_bytes(), 0);

        process.kernel.end_process();
        assert_eq!(process.files.borrow().used_bytes(), 0);
        assert_eq!(process.kernel.count_sockets(), 0);
    }
}
