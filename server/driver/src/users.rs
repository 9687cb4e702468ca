//! Decides which users of this machine a connection without TLS may reach.
//!
//! Every user can connect to a loopback port, or listen on one that is free. Linux knows the owner of each
//! socket, so both ends of a local connection can be identified without a password.
//!
//! Invariant: [`Users::Owner`] refuses a connection if its user cannot be determined.

#[cfg(target_os = "linux")]
mod linux;

use std::{
    io,
    net::{IpAddr, TcpListener, TcpStream},
    os::fd::AsFd,
};

use rustix::process::{Uid, geteuid};

#[cfg(target_os = "linux")]
use linux::{id_of_unmapped_users, user_at_other_end};

#[cfg(not(target_os = "linux"))]
fn user_at_other_end(_connection: impl AsFd) -> io::Result<Option<u32>> {
    Err(io::Error::new(io::ErrorKind::Unsupported, "this needs Linux"))
}

#[cfg(not(target_os = "linux"))]
fn id_of_unmapped_users() -> Option<u32> {
    None
}

fn is_owner_or_root(user: u32) -> bool {
    [geteuid(), Uid::ROOT].map(Uid::as_raw).contains(&user)
}

/// The users who may be at the other end of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Users {
    /// The user who runs this process, and root, who can read its files anyway.
    Owner,
    /// Any user, on any machine.
    All,
}

/// Why a connection is refused.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    /// The other end belongs to the user with this id.
    #[error("the other end of the connection belongs to another user (uid {0})")]
    OtherUser(u32),
    /// The other end is closed, not yet accepted, or on another machine.
    #[error("no process on this machine has the other end of the connection open")]
    NoProcess,
    /// The system does not tell.
    #[error("cannot determine the user of a connection: {0}")]
    Unknown(#[from] io::Error),
}

impl Users {
    /// Checks the other end of a TCP connection.
    ///
    /// # Errors
    /// Returns an error unless it is known to belong to one of these users.
    pub fn admit(self, connection: impl AsFd) -> Result<(), Refusal> {
        if self == Self::All {
            return Ok(());
        }
        let user = user_at_other_end(connection)?.ok_or(Refusal::NoProcess)?;
        if is_owner_or_root(user) { Ok(()) } else { Err(Refusal::OtherUser(user)) }
    }

    /// Checks that this process is admitted when it connects to itself at this address.
    ///
    /// # Errors
    /// Returns an error if the system cannot identify users, so that all of them would be refused or admitted.
    pub fn try_out(self, address: IpAddr) -> Result<(), Refusal> {
        if self == Self::All {
            return Ok(());
        }
        let unknown = |cause: &str| Refusal::Unknown(io::Error::other(cause));
        if let Some(id) = id_of_unmapped_users().filter(|id| is_owner_or_root(*id)) {
            return Err(unknown(&format!(
                "this user namespace shows every unmapped user as uid {id}, so run the member with another uid"
            )));
        }
        let listener = TcpListener::bind((address, 0))?;
        let _client = TcpStream::connect(listener.local_addr()?)?;
        let (connection, _) = listener.accept()?;
        self.admit(connection).map_err(|refusal| match refusal {
            // The other end is open. Linux gives the same answer for a missing socket and a missing module.
            Refusal::NoProcess => {
                unknown("the kernel does not describe TCP sockets without its module tcp_diag")
            }
            refusal => refusal,
        })
    }
}
