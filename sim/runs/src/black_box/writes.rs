//! Decides which values a key may have, for a service whose reads may be stale.
//!
//! A stale read may return any value that was ever written. But once the cluster is at rest, a key must
//! have the value of a write that no acknowledged write has certainly replaced.

use linearizability::OperationId;

/// The writes to one key.
#[derive(Debug, Default)]
pub(crate) struct Writes(Vec<Write>);

#[derive(Debug)]
struct Write {
    operation: OperationId,
    /// `None` for a delete.
    value: Option<String>,
    /// Logical times, counted in history events.
    begun: u64,
    acknowledged: Option<u64>,
    /// Whether a read has returned its value when no other write had that value.
    is_read: bool,
}

impl Writes {
    pub(crate) fn begin(&mut self, operation: OperationId, value: Option<String>, event: u64) {
        self.0.push(Write { operation, value, begun: event, acknowledged: None, is_read: false });
    }

    pub(crate) fn acknowledge(&mut self, operation: OperationId, event: u64) {
        if let Some(write) = self.0.iter_mut().rfind(|write| write.operation == operation) {
            write.acknowledged = Some(event);
        }
    }

    /// Removes a refused write. Returns its value if a read has shown that it took effect nevertheless.
    pub(crate) fn refuse(&mut self, operation: OperationId) -> Option<String> {
        let place = self.0.iter().rposition(|write| write.operation == operation)?;
        let Write { value, is_read, .. } = self.0.remove(place);
        value.filter(|_| is_read)
    }

    /// Notes the result of a read. Returns whether the key may ever have had this value.
    pub(crate) fn read(&mut self, value: Option<&str>) -> bool {
        let mut sources = self.0.iter_mut().filter(|write| write.value.as_deref() == value);
        let Some(source) = sources.next() else { return value.is_none() };
        source.is_read |= sources.next().is_none();
        true
    }

    /// Whether `value` ends with one of the written values, as the result of any put or append must.
    pub(crate) fn may_end(&self, value: &str) -> bool {
        self.0.iter().filter_map(|write| write.value.as_deref()).any(|written| value.ends_with(written))
    }

    /// Returns the value of an acknowledged write that is lost if the key keeps this value.
    pub(crate) fn lost_with(&self, value: Option<&str>) -> Option<Option<&str>> {
        let last = self.0.iter().rfind(|write| write.acknowledged.is_some())?;
        // A write without an answer may take effect at any later time.
        let may_be_later = |write: &&Write| write.acknowledged.is_none_or(|event| last.begun < event);
        let is_possible = self.0.iter().filter(may_be_later).any(|write| write.value.as_deref() == value);
        (!is_possible).then_some(last.value.as_deref())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_value_that_was_certainly_replaced_shows_a_loss() {
        let mut writes = Writes::default();
        let write = |writes: &mut Writes, number, value: &str, begun, acknowledged: Option<u64>| {
            writes.begin(OperationId(number), Some(value.to_owned()), begun);
            if let Some(event) = acknowledged {
                writes.acknowledge(OperationId(number), event);
            }
        };
        write(&mut writes, 1, "unanswered", 1, None);
        assert_eq!(writes.lost_with(None), None);
        write(&mut writes, 2, "replaced", 2, Some(3));
        write(&mut writes, 3, "concurrent", 4, Some(7));
        write(&mut writes, 4, "last", 5, Some(6));
        write(&mut writes, 5, "refused", 8, None);
        assert_eq!(writes.refuse(OperationId(5)), None);
        for possible in ["unanswered", "concurrent", "last"] {
            assert_eq!(writes.lost_with(Some(possible)), None, "{possible}");
        }
        for impossible in [None, Some("replaced"), Some("refused")] {
            assert_eq!(writes.lost_with(impossible), Some(Some("last")), "{impossible:?}");
        }
        assert!(writes.read(Some("replaced")) && writes.read(None) && !writes.read(Some("refused")));
    }

    #[test]
    fn a_write_that_was_read_cannot_be_refused() {
        let mut writes = Writes::default();
        for (number, value) in [(1, "once"), (2, "twice"), (3, "twice")] {
            writes.begin(OperationId(number), Some(value.to_owned()), number);
        }
        assert!(writes.read(Some("once")) && writes.read(Some("twice")));
        assert_eq!(writes.refuse(OperationId(1)).as_deref(), Some("once"));
        assert_eq!(writes.refuse(OperationId(2)), None, "the other write explains the read");
    }
}
