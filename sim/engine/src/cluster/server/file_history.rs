//! The file operations of all processes of a server, at which faults and scenarios aim crashes.

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{Incarnation, SimulatedServer};
use crate::environment::time::Time;

#[derive(Clone, Default)]
pub(in crate::cluster) struct FileHistory {
    /// The name of each operation that has begun, if the view records them.
    names: Vec<String>,
    /// The hash of the last call stack that was reported on this server.
    call_stack: Option<u64>,
    last_site: u64,
    /// The operation that the last crash has interrupted, until the server has recovered.
    pub(super) interrupted: Option<String>,
}

impl FileHistory {
    pub(in crate::cluster) fn note_call_stack(&mut self, hash: u64) {
        self.call_stack = Some(hash);
    }

    pub(in crate::cluster) fn note_operation(&mut self, kind: &str, path: &str) {
        let name = format!("{kind} {path}");
        let ending = name.rsplit_once('.').map(|(_, end)| end);
        let extension = ending.filter(|end| end.bytes().all(|it| it.is_ascii_lowercase()));
        self.last_site = match self.call_stack {
            Some(stack) => {
                xxh3_64_with_seed([kind, extension.unwrap_or_default()].concat().as_bytes(), stack)
            }
            // A black box need not report stacks.
            None => xxh3_64_with_seed(name.as_bytes(), 0),
        };
        self.names.push(name);
    }

    /// Identifies the code that has begun the last operation.
    pub(in crate::cluster) fn last_site(&self) -> u64 {
        self.last_site
    }
}

impl SimulatedServer {
    /// Returns the names of all file operations that a service has begun on this server.
    pub fn file_operations(&self) -> &[String] {
        &self.file_history.names
    }

    /// Returns the index in `file_operations` that follows the last completed operation.
    pub fn next_file_operation(&self) -> usize {
        let before_blocking = self.file_operations().len().saturating_sub(self.is_blocked().into());
        let last_ended = (0..before_blocking).rfind(|position| self.start_of_sync(*position).is_none());
        last_ended.map_or(0, |position| position + 1)
    }

    /// Returns the index of the file operation that a crash would interrupt now. A background sync
    /// counts only at the instant when it begins, since a later crash has a different effect.
    pub(crate) fn pending_file_operation(&self, now: Time) -> Option<usize> {
        let last = self.file_operations().len().checked_sub(1)?;
        (self.is_blocked() || self.start_of_sync(last) == Some(now)).then_some(last)
    }

    fn is_blocked(&self) -> bool {
        self.incarnation.as_ref().is_some_and(Incarnation::waits_for_file_operation)
    }
}
