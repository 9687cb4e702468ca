//! A peer that is cut off makes a caller wait, until the times in tcp(7) have passed.

use linux_raw_sys::{errno::*, general::*, net::*};

use super::wire::{SECOND, SERVER, TCP, Wire};

/// Checks that the client hears nothing on this socket, until it times out after this many seconds.
#[track_caller]
fn assert_times_out(wire: &mut Wire, socket: i32, seconds: u64) {
    let waited = wire.wait_until(|wire| wire.client.forecasts[&socket].is_readable);
    assert!(waited.abs_diff(seconds * SECOND) < SECOND, "it took {waited} ns");
    assert_eq!(wire.client.read(socket, 1), Err(ETIMEDOUT.into()));
    assert_eq!(wire.client.write(socket, b"x"), Err(EPIPE.into()));
    assert_eq!(wire.client.kernel.deadline(), None);
}

/// Probes after 15 seconds, and then three times at intervals of 5.
fn keep_alive(wire: &mut Wire, socket: i32) {
    wire.client.set(socket, SOL_SOCKET, SO_KEEPALIVE, 1);
    for (name, value) in [(TCP_KEEPIDLE, 15), (TCP_KEEPINTVL, 5), (TCP_KEEPCNT, 3)] {
        wire.client.set(socket, TCP, name, value);
    }
}

#[test]
fn a_connect_times_out() {
    let mut wire = Wire::new(0);
    wire.cut();
    let socket = wire.client.dial(SERVER);
    assert_eq!(wire.client.connect(socket, SERVER), Err(EALREADY.into()));
    assert_eq!(wire.client.write(socket, b"x"), Err(EAGAIN.into()));
    assert_times_out(&mut wire, socket, 127);
}

#[test]
fn a_write_times_out() {
    for (user_timeout, seconds) in [(0, 924), (20_000, 20)] {
        let (mut wire, near, _) = Wire::connected();
        wire.client.set(near, TCP, TCP_USER_TIMEOUT, user_timeout);
        // Keep-alive applies only to a connection with nothing to resend.
        keep_alive(&mut wire, near);
        wire.cut();
        assert_eq!(wire.client.write(near, b"x"), Ok(1));
        assert_times_out(&mut wire, near, seconds);
    }
}

#[test]
fn a_connection_survives_a_shorter_cut() {
    let (mut wire, near, far) = Wire::connected();
    for _ in 0..2 {
        wire.cut();
        wire.client.write(near, b"late").unwrap();
        wire.wait(900 * SECOND);
        wire.heal();
        wire.wait(SECOND);
        assert_eq!(wire.server.read(far, 9), Ok(b"late".to_vec()));
    }
}

#[test]
fn an_idle_connection_notices_a_cut_only_with_keep_alive() {
    let (mut wire, near, _) = Wire::connected();
    wire.cut();
    assert_eq!(wire.next_event(), None);
    wire.client.set(near, SOL_SOCKET, SO_KEEPALIVE, 1);
    assert_times_out(&mut wire, near, 7_200 + 9 * 75);
}

#[test]
fn keep_alive_follows_its_options() {
    for (user_timeout, seconds) in [(0, 15 + 3 * 5), (20_000, 20), (60_000, 60)] {
        let (mut wire, near, _) = Wire::connected();
        keep_alive(&mut wire, near);
        wire.client.set(near, TCP, TCP_USER_TIMEOUT, user_timeout);
        wire.cut();
        assert_times_out(&mut wire, near, seconds);
    }
}

#[test]
fn answered_probes_keep_a_connection() {
    let (mut wire, near, _) = Wire::connected();
    keep_alive(&mut wire, near);
    let before = wire.sent;
    wire.wait((10 * 15 + 1) * SECOND);
    assert_eq!(wire.sent - before, 10 * 2, "ten probes, and their answers");
    assert_eq!(wire.client.read(near, 1), Err(EAGAIN.into()));
    wire.client.set(near, SOL_SOCKET, SO_KEEPALIVE, 0);
    assert_eq!(wire.next_event(), None);
}

#[test]
fn a_peer_that_never_reads_stalls_a_writer_without_an_error() {
    let (mut wire, near, _) = Wire::connected();
    for _ in 0..20 {
        wire.client.fill_buffer(near);
        wire.wait(100 * SECOND);
    }
    assert_eq!(wire.client.write(near, b"x"), Err(EAGAIN.into()));
}

#[test]
fn sockets_that_no_process_holds_are_given_up() {
    let (mut wire, near, _) = Wire::connected();
    wire.cut();
    call!(wire.client, __NR_close, near).value();
    assert_eq!(wire.settle() / SECOND, 102);
    assert_eq!(wire.client.kernel.count_sockets(), 0);

    let before = wire.server.kernel.count_sockets();
    wire.heal();
    wire.client.dial(SERVER);
    wire.wait_until(|wire| before < wire.server.kernel.count_sockets());
    wire.cut();
    assert_eq!(wire.wait_until(|wire| wire.server.kernel.count_sockets() == before) / SECOND, 63);
}
