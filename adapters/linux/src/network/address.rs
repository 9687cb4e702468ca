//! The addresses of servers and sockets.

use std::net::{Ipv4Addr, SocketAddrV4};

use linux_raw_sys::{errno::*, net::*};

use crate::call::{Outcome, ensure};

/// The size of the largest cluster.
pub(crate) const MAX_SERVERS: u64 = 9;

pub(super) const UNBOUND: SocketAddrV4 = SocketAddrV4::new(Ipv4Addr::UNSPECIFIED, 0);

/// The size of a `struct sockaddr_in`.
pub(super) const INET_BYTES: usize = 16;

/// Returns the address of a server.
pub fn ip_of(server: u64) -> Ipv4Addr {
    Ipv4Addr::new(10, 0, 0, server as u8)
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Address {
    Inet(SocketAddrV4),
    Unix {
        /// A path, or an abstract name that begins with a zero, or nothing.
        name: Vec<u8>,
        /// The file at that path. It identifies the socket, even after a rename.
        node: Option<u64>,
    },
}

impl Address {
    /// Reads a `struct sockaddr_in`.
    pub(crate) fn decode_inet(bytes: &[u8]) -> Outcome<SocketAddrV4> {
        let fields = bytes.first_chunk::<INET_BYTES>().ok_or(EINVAL)?;
        ensure(family_of(bytes) == Some(AF_INET), EAFNOSUPPORT)?;
        let [_, _, high, low, a, b, c, d, ..] = *fields;
        Ok(SocketAddrV4::new(Ipv4Addr::new(a, b, c, d), u16::from_be_bytes([high, low])))
    }

    /// Reads the name in a `struct sockaddr_un`.
    pub(crate) fn decode_unix(bytes: &[u8]) -> Outcome<Vec<u8>> {
        ensure(family_of(bytes) == Some(AF_UNIX) && bytes.len() <= size_of::<sockaddr_un>(), EINVAL)?;
        let name = &bytes[size_of::<u16>()..];
        let end_of_path = name.iter().position(|byte| *byte == 0).filter(|end| 0 < *end);
        Ok(name[..end_of_path.unwrap_or(name.len())].to_vec())
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let family = |family: u32| (family as u16).to_le_bytes();
        match self {
            Self::Inet(inet) => {
                [&family(AF_INET)[..], &inet.port().to_be_bytes(), &inet.ip().octets(), &[0; 8]].concat()
            }
            Self::Unix { name, node: None } => [&family(AF_UNIX)[..], name].concat(),
            Self::Unix { name, .. } => [&family(AF_UNIX)[..], name, &[0]].concat(),
        }
    }

    pub(crate) fn is_unix(&self) -> bool {
        matches!(self, Self::Unix { .. })
    }

    pub(super) fn inet(&self) -> SocketAddrV4 {
        match self {
            Self::Inet(inet) => *inet,
            Self::Unix { .. } => UNBOUND,
        }
    }

    pub(crate) fn is_bound(&self) -> bool {
        match self {
            Self::Inet(inet) => inet.port() != 0,
            Self::Unix { name, .. } => !name.is_empty(),
        }
    }

    /// Whether a socket with this address gets what is sent to the other one.
    pub(super) fn covers(&self, other: &Self) -> bool {
        match (self, other) {
            _ if !self.is_bound() => false,
            (Self::Inet(own), Self::Inet(other)) => {
                own == other || own.port() == other.port() && own.ip().is_unspecified()
            }
            (Self::Unix { node: Some(own), .. }, Self::Unix { node, .. }) => Some(*own) == *node,
            _ => self == other,
        }
    }
}

pub(crate) fn family_of(address: &[u8]) -> Option<u32> {
    address.first_chunk().map(|family| u16::from_le_bytes(*family).into())
}
