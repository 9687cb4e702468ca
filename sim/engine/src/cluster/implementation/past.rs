//! Generates the files that a log store would have written, so that a server can start from a given
//! state.

use std::collections::BTreeMap;

use wavetank_process::{
    DiskQueue, LogStore, Persist, Recovered, StoreEvent,
    disk::FileName,
    raft_core::{Entry, EntryId, HardState, LogIndex, LogSlice, Payload, Term},
};

use crate::environment::{
    choices::Choices,
    disk::{DiskOptions, SectorDisk},
    time::Time,
};

/// The state of a server that has nothing but a [founding entry](wavetank_process::Setup::founding_entry).
pub(in crate::cluster) fn with_founding_entry() -> Recovered {
    let entry = Entry { term: Term(1), payload: Payload::Noop };
    Recovered {
        hard_state: HardState::recovered(Term(1), None),
        commit: LogIndex(0),
        snapshot: None,
        log: LogSlice::new(EntryId::ORIGIN, vec![entry]).expect("one entry is a log"),
    }
}

/// Makes a log store write this state to an empty disk, and returns its files. `None` if the store
/// does not write the state.
pub(super) fn write<L: LogStore>(past: &Recovered) -> Option<BTreeMap<FileName, Vec<u8>>> {
    let Recovered { hard_state, commit, snapshot, log } = past.clone();
    // The bytes of a snapshot would have to be saved first.
    if snapshot.is_some() {
        return None;
    }
    let write = Persist { hard_state: Some(hard_state), commit, snapshot: None, entries: Some(log) };
    let mut disk = SectorDisk::new(DiskOptions::default());
    let mut choices = Choices::quiet();
    let mut queue = DiskQueue::default();
    let mut store = L::default();
    store.open(&mut queue);
    loop {
        let requests: Vec<_> = queue.drain().collect();
        // The store has no further requests, but it has not reported the state as durable.
        if requests.is_empty() {
            return None;
        }
        for (id, request) in requests {
            disk.submit(Time::ZERO, id, request, 0, &mut choices);
            let result = disk.complete(id);
            match store.complete(id, result, &mut queue).ok()? {
                StoreEvent::Pending | StoreEvent::SnapshotSaved(_) => (),
                StoreEvent::Recovered(_) => store.append(1, &write, &mut queue),
                StoreEvent::Durable(_) => return Some(disk.files()),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use wavetank_process::{WalStore, raft_core::NodeId};

    use super::*;
    use crate::checking::audit::LogAudit;

    #[test]
    fn an_initial_log_on_disk_is_readable_by_the_audit() {
        let entries = [1, 1, 4].map(|term| Entry { term: Term(term), payload: Payload::Noop });
        let past = Recovered {
            snapshot: None,
            hard_state: HardState::recovered(Term(5), NodeId::new(2)),
            commit: LogIndex(2),
            log: LogSlice::new(EntryId::ORIGIN, entries.to_vec()).expect("rising terms"),
        };
        let files = write::<WalStore>(&past).expect("the log can be written");
        let audit = LogAudit::of(&files[&FileName::from("log.0")]);
        assert_eq!((audit.term(), audit.vote(), audit.commit()), (Term(5), NodeId::new(2), LogIndex(2)));
        assert_eq!(audit.log().iter().map(|entry| entry.term.0).collect::<Vec<_>>(), [1, 1, 4]);
    }
}
