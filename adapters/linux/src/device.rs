//! The standard streams, and the few files that every server has outside its disk.

use linux_raw_sys::general::*;
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    network::{MAX_SERVERS, ip_of},
    random::Random,
    status::{Status, USER},
};

/// The only symbolic link outside the disk, and its target.
pub(crate) const LINK_TO_EXECUTABLE: &[u8] = b"/proc/self/exe";
pub(crate) const EXECUTABLE: &[u8] = b"/wavetank-service";

pub(crate) const BOOT_ID: &[u8] = b"/proc/sys/kernel/random/boot_id";

/// The path of the device to which a process reports its assertions.
pub const ASSERTIONS: &str = "/dev/assertions";
/// The same for the facts of its Raft.
pub const RAFT_FACTS: &str = "/dev/raft-facts";

/// A device that passes lines on to the simulator.
#[derive(Clone, Copy, Debug)]
pub enum Channel {
    /// At [`ASSERTIONS`].
    Assertions,
    /// At [`RAFT_FACTS`].
    RaftFacts,
}

#[derive(Debug)]
pub(crate) enum Device {
    Null,
    Zeros,
    Random,
    /// Standard output or standard error.
    Log,
    Channel(Channel),
    /// A file that can only be read.
    Text {
        content: String,
        offset: usize,
    },
}

pub(crate) fn host_name(server: u64, domain: Option<&str>) -> String {
    domain.map_or_else(|| format!("n{server}"), |domain| format!("n{server}.{domain}"))
}

impl Device {
    pub(crate) fn at(path: &[u8], domain: Option<&str>) -> Option<Self> {
        let content = match path {
            b"/dev/null" | b"/dev/stdin" => return Some(Self::Null),
            b"/dev/zero" => return Some(Self::Zeros),
            b"/dev/random" | b"/dev/urandom" => return Some(Self::Random),
            b"/dev/stdout" | b"/dev/stderr" | b"/dev/fd/1" | b"/dev/fd/2" | b"/proc/self/fd/1"
            | b"/proc/self/fd/2" => return Some(Self::Log),
            // The executable appears empty, because its real content differs between builds.
            EXECUTABLE | LINK_TO_EXECUTABLE => String::new(),
            b"/etc/passwd" => format!("service:x:{USER}:{USER}::/:/bin/sh\n"),
            b"/etc/group" => format!("service:x:{USER}:\n"),
            b"/etc/nsswitch.conf" => "hosts: files\n".to_owned(),
            // gRPC also looks up TXT records. The connection to this name server is refused, and
            // gRPC ignores the error.
            b"/etc/resolv.conf" => "nameserver 127.0.0.1\noptions use-vc\n".to_owned(),
            b"/etc/hosts" => {
                let lines = (1..=MAX_SERVERS).map(|server| {
                    let alias = domain.map(|_| format!(" {}", host_name(server, None))).unwrap_or_default();
                    format!("{} {}{alias}\n", ip_of(server), host_name(server, domain))
                });
                format!("127.0.0.1 localhost\n{}", lines.collect::<String>())
            }
            _ if path == ASSERTIONS.as_bytes() => return Some(Self::Channel(Channel::Assertions)),
            _ if path == RAFT_FACTS.as_bytes() => return Some(Self::Channel(Channel::RaftFacts)),
            _ => return None,
        };
        Some(Self::Text { content, offset: 0 })
    }

    /// Returns the file at [`BOOT_ID`], which has a random UUID.
    pub(crate) fn boot_id(seed: u64) -> Self {
        let mut random = Random::new(seed);
        let digit = |place| match place {
            'x' => format!("{:x}", random.below(16)),
            'y' => format!("{:x}", 8 + random.below(4)),
            fixed => fixed.to_string(),
        };
        let content = "xxxxxxxx-xxxx-4xxx-yxxx-xxxxxxxxxxxx\n".chars().map(digit).collect();
        Self::Text { content, offset: 0 }
    }

    pub(crate) fn status(&self) -> Status {
        match self {
            Self::Null => Status::special(1, S_IFCHR | 0o666),
            Self::Zeros => Status::special(2, S_IFCHR | 0o666),
            Self::Random => Status::special(3, S_IFCHR | 0o666),
            Self::Log => Status::special(4, S_IFIFO | 0o600),
            Self::Channel(Channel::Assertions) => Status::special(5, S_IFCHR | 0o600),
            Self::Channel(Channel::RaftFacts) => Status::special(6, S_IFCHR | 0o600),
            Self::Text { content, .. } => Status {
                size: content.len() as u64,
                ..Status::special(xxh3_64(content.as_bytes()), S_IFREG | 0o444)
            },
        }
    }

    pub(crate) fn read(&mut self, at: Option<u64>, most: usize, random: &mut Random) -> Vec<u8> {
        match self {
            Self::Null | Self::Log | Self::Channel(_) => Vec::new(),
            Self::Zeros => vec![0; most],
            Self::Random => random.bytes(most),
            Self::Text { content, offset } => {
                let start = at.map_or(*offset, |at| at as usize);
                let bytes = content.bytes().skip(start).take(most).collect::<Vec<_>>();
                if at.is_none() {
                    *offset += bytes.len();
                }
                bytes
            }
        }
    }
}
