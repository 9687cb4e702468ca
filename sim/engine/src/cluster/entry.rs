//! A single action in a recorded run.

use serde::{Deserialize, Serialize};

use super::action::Action;

/// The highest event number allowed in a recording. Higher numbers are reserved for events that
/// occur after the recording has been replayed.
pub const MAX_EVENT: u64 = 1 << 44;

/// The first event number used for events that were not part of the original run. Such events only
/// appear in saved runs that were shrunk by an earlier version.
pub const FIRST_ADDED: u64 = 1 << 40;

/// A single action in a recorded run.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    /// The number of events before this action.
    pub event: u64,
    /// The number of nanoseconds that the server's clock advanced since the previous entry for the
    /// same server.
    #[serde(default)]
    pub clock: u64,
    /// The action.
    pub action: Action,
    /// The random choices made by the affected processes and disks before the next entry: election
    /// timeouts, the outcome for each unsynced sector, and the order of queued inputs. For the
    /// entry that ends the fault phase ([`Action::StopClients`]), this is the seed of the recovery
    /// phase, or 0 if there is none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub choices: Vec<u64>,
}

impl Entry {
    /// The seed of the recovery phase, if this entry ends the faults.
    pub fn recovery_seed(&self) -> Option<u64> {
        (self.action == Action::StopClients).then(|| self.choices.first().copied().unwrap_or_default())
    }
}
