//! Finds the different entries that a violation compares. The checks only know their digests.

use wavetank_engine::{
    checking::{checks::Violation, names},
    cluster::event::{Event, What},
};
use wavetank_process::raft_core::{EntryId, LogIndex, NodeId};

/// The checks that compare the entries of two logs.
const COMPARING: [&str; 3] = [names::LOG_MATCHING, names::STATE_MACHINE_SAFETY, names::LEADER_COMPLETENESS];

/// Returns a line for each entry that the servers of a violation have had at its index, if they differ.
pub fn rival_entries(Violation { check, about, .. }: &Violation, trace: &[Event]) -> Vec<String> {
    let Some(&index) = about.indexes.first().filter(|_| COMPARING.contains(&check.as_str())) else {
        return Vec::new();
    };
    // Each entry, with the first of the servers that has had it.
    let mut rivals = Vec::<(NodeId, EntryId, &str)>::new();
    for event in trace {
        if let What::Entries { server, kept, entries, .. } = &event.what
            && about.servers.contains(server)
            && let Some((_, entry)) = (kept.0 + 1..).zip(entries).find(|(other, _)| LogIndex(*other) == index)
            && !entry.words.is_empty()
        {
            let id = EntryId { term: entry.term, index };
            let words = entry.words.as_str();
            if !rivals.iter().any(|rival| (rival.1, rival.2) == (id, words)) {
                rivals.push((*server, id, words));
            }
        }
    }
    // Earlier ones have been replaced since.
    let latest = rivals.last_chunk::<2>().into_iter().flatten();
    latest.map(|(server, id, words)| format!("{server} wrote {id} {words}")).collect()
}
