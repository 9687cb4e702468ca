//! Named values that the log stores in addition to the term, vote and entries, and updates in the
//! same writes.

use std::collections::BTreeMap;

use bytes::Bytes;

/// The values stored in a log, keyed by name.
pub type Values = BTreeMap<String, Bytes>;

/// The name of a value, and its new content. `None` removes it.
pub(crate) type ValueChange = (String, Option<Bytes>);

/// Carries out changes, in order.
pub(crate) fn apply(values: &mut Values, changes: Vec<ValueChange>) {
    for (name, content) in changes {
        match content {
            Some(content) => values.insert(name, content),
            None => values.remove(&name),
        };
    }
}

/// The changes that make these values from none.
pub(crate) fn all(values: &Values) -> Vec<ValueChange> {
    values.iter().map(|(name, content)| (name.clone(), Some(content.clone()))).collect()
}

#[cfg(test)]
mod tests {
    use raft_types::{
        Configuration, Entry, EntryId, HardState, LogIndex, LogSlice, NodeId, Payload, SnapshotHandle,
        SnapshotMeta, Term,
    };

    use super::*;
    use crate::{Encoder, NamedSnapshot, Record, SnapshotPlace, recover};

    fn plain() -> Record {
        Record { hard_state: HardState::default(), commit: LogIndex(0), snapshot: None, entries: None }
    }

    fn values(pairs: &[(&str, &'static str)]) -> Values {
        pairs.iter().map(|(name, content)| ((*name).to_owned(), Bytes::from(*content))).collect()
    }

    #[test]
    fn values_survive_with_their_frame() {
        let mut encoder = Encoder::default();
        encoder.set_value("a".to_owned(), Some("1".into()));
        encoder.set_value("b".to_owned(), Some("2".into()));
        let first = encoder.encode(&plain(), 0).unwrap().bytes;
        encoder.set_value("a".to_owned(), None);
        let second = encoder.encode(&plain(), 0).unwrap().bytes;

        let both = [first, second].concat();
        assert_eq!(*recover([&both, &[]]).unwrap().values(), values(&[("b", "2")]));
        let torn = &both[..512 + 34];
        assert_eq!(*recover([torn, &[]]).unwrap().values(), values(&[("a", "1"), ("b", "2")]));
    }

    #[test]
    fn values_move_with_the_log() {
        let entry = Entry { term: Term(1), payload: Payload::Noop };
        let entries = LogSlice::new(EntryId::ORIGIN, vec![entry]).ok();
        let mut encoder = Encoder::default();
        encoder.set_value("a".to_owned(), Some("1".into()));
        let old = encoder.encode(&Record { entries, ..plain() }, 0).unwrap().bytes;

        let mut encoder = Encoder::continuing(&recover([&old, &[]]).unwrap());
        let configuration = Configuration::of_voters(NodeId::new(1));
        let meta = SnapshotMeta { last: EntryId::new(1, 1), configuration, handle: SnapshotHandle(1) };
        let snapshot = Some(NamedSnapshot { meta, place: SnapshotPlace { slot: 0, checksum: 0 } });
        encoder.encode(&Record { snapshot, ..plain() }, 0).unwrap();
        let moved = encoder.compact(LogIndex(1)).unwrap().bytes;
        assert_eq!(*recover([&[], &moved]).unwrap().values(), values(&[("a", "1")]));
    }
}
