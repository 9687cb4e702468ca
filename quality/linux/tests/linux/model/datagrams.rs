//! UDP between two servers.

use std::iter;

use linux_raw_sys::{errno::*, general::*, net::*};

use super::wire::{ADDRESS_BYTES, CLIENT, Faults, SECOND, SERVER, Wire, address_of};
use crate::request::{ints, room};

const COUNT: u8 = 100;

/// Sends numbered datagrams of this size, and returns the numbers that arrive.
fn arrivals(faults: Faults, size: usize) -> Vec<u8> {
    let mut wire = Wire::new(0);
    wire.faults = faults;
    let (near, far) = (wire.client.bound(SOCK_DGRAM), wire.server.bound(SOCK_DGRAM));
    for number in 0..COUNT {
        call!(wire.client, __NR_sendto, near, vec![number; size], size, 0, address_of(SERVER), ADDRESS_BYTES)
            .value();
    }
    wire.settle();
    assert!(wire.server.forecasts[&far].is_readable);
    let receive = || {
        let name_length = ints(&[ADDRESS_BYTES as i32]);
        let reply = call!(
            wire.server,
            __NR_recvfrom,
            far,
            room(2 * size),
            2 * size,
            0,
            room(ADDRESS_BYTES),
            name_length
        );
        let data = reply.data().ok()?;
        assert_eq!(data, vec![data[0]; size]);
        assert_eq!(reply.buffers[1], address_of(CLIENT));
        Some(data[0])
    };
    iter::from_fn(receive).collect()
}

#[test]
fn each_datagram_has_its_own_fate() {
    assert!(arrivals(Faults::default(), 10).into_iter().eq(0..COUNT));
    assert!((30..70).contains(&arrivals(Faults { loss_percent: 50, ..Faults::default() }, 10).len()));
    assert!(
        (130..170).contains(&arrivals(Faults { duplication_percent: 50, ..Faults::default() }, 10).len())
    );
    assert!(!arrivals(Faults { most_delay: SECOND, ..Faults::default() }, 10).is_sorted());
}

#[test]
fn a_full_buffer_drops_the_newest() {
    assert_eq!(arrivals(Faults::default(), 65_507), [0, 1, 2, 3]);
}

#[test]
fn only_a_connected_socket_learns_of_a_closed_port() {
    for is_killed in [false, true] {
        let mut wire = Wire::new(0);
        wire.is_server_killed = is_killed;
        let sockets = [wire.client.socket(SOCK_DGRAM), wire.client.socket(SOCK_DGRAM)];
        wire.client.connect(sockets[0], SERVER).unwrap();
        for (socket, error) in sockets.into_iter().zip([ECONNREFUSED, EAGAIN]) {
            call!(wire.client, __NR_sendto, socket, "x", 1, 0, address_of(SERVER), ADDRESS_BYTES).value();
            wire.settle();
            assert_eq!(wire.client.read(socket, 1), Err(error.into()));
        }
    }
}
