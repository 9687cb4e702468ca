//! Names the file operations of a service. Faults aim at rare ones, and scenarios wait for them.

use wavetank_process::{fs::disk::Operation, raft_core::NodeId};

use crate::cluster::{Cluster, server::SimulatedServer};

pub(super) fn record(operation: &Operation, server: &mut SimulatedServer) {
    let (kind, path, _) = server.disk.describe_operation(operation);
    server.file_operations.push(format!("{kind} {}", without_numbers(&path)));
}

impl Cluster {
    /// Returns the names of all file operations that a service has begun on this server.
    #[doc(hidden)] // Internal.
    pub fn file_operations(&self, server: NodeId) -> &[String] {
        &self.simulated[server].file_operations
    }

    /// Returns the number of syncs that the present process of a server has begun.
    pub(crate) fn begun_syncs(&self, server: NodeId) -> u64 {
        self.simulated[server].begun_syncs()
    }

    pub(crate) fn has_tearable_append(&self, server: NodeId) -> bool {
        self.simulated[server].disk.has_tearable_append()
    }

    /// Returns the position among these from which on none has ended.
    #[doc(hidden)] // Internal.
    pub fn next_file_operation(&self, server: NodeId) -> usize {
        let server = &self.simulated[server];
        let is_blocked = server.waits_for_file_operation();
        let before_blocking = server.file_operations.len().saturating_sub(usize::from(is_blocked));
        let last_ended = (0..before_blocking).rfind(|position| server.start_of_sync(*position).is_none());
        last_ended.map_or(0, |position| position + 1)
    }

    /// Returns the position of the one at which the process stands. It stands at a background sync only
    /// when that begins: a later crash is not the same as one at the beginning.
    pub(crate) fn pending_file_operation(&self, server: NodeId) -> Option<usize> {
        let server = self.simulated.of(server)?;
        let last = server.file_operations.len().checked_sub(1)?;
        (server.waits_for_file_operation() || server.start_of_sync(last) == Some(self.now())).then_some(last)
    }
}

/// Replaces each decimal or hexadecimal number in a path with `*`, so that all snapshots have one name.
fn without_numbers(path: &str) -> String {
    let is_separator = |letter: char| !letter.is_ascii_alphanumeric();
    let mut name = String::new();
    for part in path.split_inclusive(is_separator) {
        let word = part.trim_end_matches(is_separator);
        let stem = match word.find(|letter: char| letter.is_ascii_digit()) {
            Some(_) if word.chars().all(|letter| letter.is_ascii_hexdigit()) => "",
            Some(first_digit) => &word[..first_digit],
            None => {
                name += part;
                continue;
            }
        };
        name.extend([stem, "*", &part[word.len()..]]);
    }
    name
}

#[cfg(test)]
mod tests {
    #[test]
    fn numbers_in_a_path_are_replaced_and_words_are_kept() {
        let name = super::without_numbers("n1.etcd/db/00a2-face7.snap.tmp384");
        assert_eq!(name, "n*.etcd/db/*-*.snap.tmp*");
    }
}
