//! Operator errors that take effect when a server starts. Both steps and actions use them.

use serde::{Deserialize, Serialize};
use wavetank_process::{OperatorMistake, raft_core::NodeId};

/// An error that an operator makes when starting a server. `S` is the type that identifies a
/// server.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum WrongStart<S = NodeId> {
    /// The server gets an empty disk.
    EmptyDisk,
    /// The server gets the copy of its disk that was made with [`Action::BackUp`](crate::action::Action::BackUp).
    OldDisk,
    /// The server gets a copy of this other server's disk.
    DiskOf(S),
    /// The server is configured as if the cluster had begun with these members.
    Founders(Vec<S>),
}

impl<S> WrongStart<S> {
    /// Returns the kind of error, in the form that implementations declare.
    pub fn kind(&self) -> OperatorMistake {
        match self {
            Self::EmptyDisk => OperatorMistake::EmptyDisk,
            Self::OldDisk => OperatorMistake::OldDisk,
            Self::DiskOf(_) => OperatorMistake::OtherDisk,
            Self::Founders(_) => OperatorMistake::OtherFounders,
        }
    }

    /// Converts the server identifiers in this error with `name`.
    ///
    /// # Errors
    /// Returns an error if `name` does.
    pub fn try_map<T, E>(&self, mut name: impl FnMut(&S) -> Result<T, E>) -> Result<WrongStart<T>, E> {
        Ok(match self {
            Self::EmptyDisk => WrongStart::EmptyDisk,
            Self::OldDisk => WrongStart::OldDisk,
            Self::DiskOf(server) => WrongStart::DiskOf(name(server)?),
            Self::Founders(servers) => {
                WrongStart::Founders(servers.iter().map(name).collect::<Result<_, _>>()?)
            }
        })
    }

    /// The names of all servers in this mistake.
    pub fn names(&mut self) -> &mut [S] {
        match self {
            Self::EmptyDisk | Self::OldDisk => &mut [],
            Self::DiskOf(server) => std::slice::from_mut(server),
            Self::Founders(servers) => servers,
        }
    }
}
