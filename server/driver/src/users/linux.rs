//! Asks Linux for the owner of the other end of a local TCP connection, with sock_diag(7).

use std::{
    fs, io,
    net::SocketAddr,
    os::fd::{AsFd, BorrowedFd},
};

use netlink_packet_core::{NLM_F_REQUEST, NetlinkMessage, NetlinkPayload};
use netlink_packet_sock_diag::{
    SockDiagMessage,
    constants::{AF_INET, AF_INET6, IPPROTO_TCP, TCP_ESTABLISHED, TCP_FIN_WAIT1, TCP_FIN_WAIT2},
    inet::{ExtensionFlags, InetRequest, InetResponseHeader, SocketId, StateFlags},
};
use rustix::{
    io::Errno,
    net::{
        AddressFamily, RecvFlags, SendFlags, SocketFlags, SocketType, getpeername, getsockname, netlink,
        recv, send, socket_with,
    },
};

/// The index of the loopback interface, in every network namespace.
const LOOPBACK: u32 = 1;

/// Matches any socket with the given addresses.
const ANY_COOKIE: [u8; 8] = [0xff; 8];

/// Room for the description of one socket.
const MAX_ANSWER: usize = 8 << 10;

/// The states of a socket whose other end is open. It may have finished sending, and wait for an answer.
const CONNECTED: [u8; 3] = [TCP_ESTABLISHED, TCP_FIN_WAIT1, TCP_FIN_WAIT2];

/// The default of /proc/sys/kernel/overflowuid.
const NOBODY: u32 = 65_534;

/// The overflow uid, which Linux reports for unmapped users. `None` if this user namespace maps every uid.
pub(super) fn id_of_unmapped_users() -> Option<u32> {
    // Each line has the first id inside, the first id outside and the number of ids: see user_namespaces(7).
    let ranges = fs::read_to_string("/proc/self/uid_map").unwrap_or_default();
    let lengths = ranges.lines().filter_map(|range| range.split_whitespace().nth(2)?.parse::<u64>().ok());
    let maps_all = lengths.sum::<u64>() == u64::from(u32::MAX);
    let overflow = fs::read_to_string("/proc/sys/kernel/overflowuid").unwrap_or_default();
    (!maps_all).then(|| overflow.trim().parse().unwrap_or(NOBODY))
}

/// The id of the user who owns the other end. `None` if no process on this machine has it open.
pub(super) fn user_at_other_end(connection: impl AsFd) -> io::Result<Option<u32>> {
    let connection = connection.as_fd();
    let Some(theirs) = other_address(connection)? else { return Ok(None) };
    let ours = SocketAddr::try_from(getsockname(connection)?)?;
    let Some(socket) = describe(theirs, ours)? else { return Ok(None) };
    // If the connection is gone, Linux describes a listener on its port instead.
    let is_connected = CONNECTED.contains(&socket.state);
    // A socket that is closed or not yet accepted has no inode, and may be reported as root's.
    let is_open = socket.inode != 0;
    // After a reset, another user's new connection may have the same addresses.
    let is_same_connection = other_address(connection)?.is_some();
    Ok((is_connected && is_open && is_same_connection).then_some(socket.uid))
}

/// `None` if the connection was reset.
fn other_address(connection: BorrowedFd<'_>) -> io::Result<Option<SocketAddr>> {
    match getpeername(connection) {
        Err(Errno::NOTCONN) => Ok(None),
        address => Ok(address?.map(SocketAddr::try_from).transpose()?),
    }
}

/// The socket that has the address `source` and is connected to `destination`.
fn describe(source: SocketAddr, destination: SocketAddr) -> io::Result<Option<InetResponseHeader>> {
    let request = InetRequest {
        // Linux finds IPv4 sockets by their IPv4-mapped addresses, and the reverse.
        family: if source.is_ipv4() { AF_INET } else { AF_INET6 },
        protocol: IPPROTO_TCP,
        extensions: ExtensionFlags::empty(),
        states: StateFlags::all(),
        socket_id: SocketId {
            source_address: source.ip(),
            source_port: source.port(),
            destination_address: destination.ip(),
            destination_port: destination.port(),
            // This also finds the sockets that are bound to no interface.
            interface_id: LOOPBACK,
            cookie: ANY_COOKIE,
        },
    };
    match ask(SockDiagMessage::InetRequest(request))? {
        NetlinkPayload::InnerMessage(SockDiagMessage::InetResponse(response)) => Ok(Some(response.header)),
        NetlinkPayload::Error(error) if error.to_io().kind() == io::ErrorKind::NotFound => Ok(None),
        NetlinkPayload::Error(error) => Err(error.to_io()),
        other => Err(io::Error::other(format!("unexpected answer from the kernel: {other:?}"))),
    }
}

fn ask(request: SockDiagMessage) -> io::Result<NetlinkPayload<SockDiagMessage>> {
    let mut message = NetlinkMessage::from(request);
    message.header.flags = NLM_F_REQUEST;
    message.finalize();
    let mut bytes = vec![0; message.buffer_len()];
    message.serialize(&mut bytes);
    // The kernel answers before `send` returns, so nothing has to wait.
    let flags = SocketFlags::CLOEXEC | SocketFlags::NONBLOCK;
    let kernel = socket_with(AddressFamily::NETLINK, SocketType::DGRAM, flags, Some(netlink::SOCK_DIAG))?;
    send(&kernel, &bytes, SendFlags::empty())?;
    let mut answer = [0; MAX_ANSWER];
    let (length, _) = recv(&kernel, &mut answer, RecvFlags::empty())?;
    Ok(NetlinkMessage::deserialize(&answer[..length]).map_err(io::Error::other)?.payload)
}

#[cfg(test)]
mod tests {
    use std::{
        net::{Shutdown, TcpListener, TcpStream},
        time::Duration,
    };

    use rustix::{net::sockopt::set_socket_linger, process::geteuid};

    use super::*;

    /// The client's end and the server's.
    fn connect(listen: &str, dial: &str) -> (TcpStream, TcpStream) {
        let listener = TcpListener::bind((listen, 0)).unwrap();
        let client = TcpStream::connect((dial, listener.local_addr().unwrap().port())).unwrap();
        (client, listener.accept().unwrap().0)
    }

    fn user(connection: &TcpStream) -> Option<u32> {
        user_at_other_end(connection).unwrap()
    }

    #[test]
    fn both_ends_are_found() {
        for address in ["127.0.0.1", "127.0.0.2"] {
            let (client, server) = connect(address, address);
            assert_eq!([user(&client), user(&server)], [Some(geteuid().as_raw()); 2], "{address}");
        }
    }

    #[test]
    fn an_end_has_a_user_only_while_a_process_has_it_open() {
        let (client, server) = connect("127.0.0.1", "127.0.0.1");
        client.shutdown(Shutdown::Write).unwrap();
        assert_eq!(user(&server), Some(geteuid().as_raw()), "it waits for an answer");
        drop(client);
        assert_eq!(user(&server), None, "it is closed");

        let (client, server) = connect("127.0.0.1", "127.0.0.1");
        set_socket_linger(&client, Some(Duration::ZERO)).unwrap();
        drop(client);
        assert_eq!(user(&server), None, "it is reset");

        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let client = TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        assert_eq!(user(&client), None, "it is not accepted");
    }
}
