//! Describes how the state machines of two servers differ.
//!
//! The checks compare digests, which only reveal that two states differ. For a service, and when a
//! trace is kept, this module also stores a textual form of the state of the first server to reach
//! each index, and compares it with the states of servers that reach that index later.

use std::collections::BTreeMap;

use wavetank_process::raft_core::{LogIndex, NodeId};

/// The parts of a state, by name.
type StateInWords = BTreeMap<String, String>;

/// The state of the first server that has reached an index.
#[derive(Clone, Debug)]
struct First {
    server: NodeId,
    digest: u128,
    state: StateInWords,
}

/// For each applied index, the state of the first server that reached it.
#[derive(Clone, Debug, Default)]
pub(super) struct Contents {
    first: BTreeMap<LogIndex, First>,
    /// The number of bytes in `first`.
    bytes: usize,
    /// The number of bytes in all states so far.
    noted: usize,
    /// How the state that was noted last differs from the first one at the same index.
    difference: Option<String>,
}

/// How many bytes of states are kept. Beyond this, the states at the lowest indexes are dropped.
const MAX_BYTES: usize = 1 << 24;

/// How many bytes of states are put in words in one run. This takes long for a large state, and
/// happens whenever entries are applied. Beyond this limit, differences are not named.
const MAX_NOTED: usize = 1 << 26;

/// What a part counts in addition to its text. Many small parts cost far more than their bytes.
const BYTES_PER_PART: usize = 64;

/// How many of the differing parts are named.
const MAX_NAMED: usize = 3;

/// How much of a long value is shown, from a little before the first difference.
const SHOWN_CHARACTERS: usize = 40;

impl Contents {
    /// Returns how the state that was noted last differs from the first one at its index, and forgets it.
    pub(super) fn take_difference(&mut self) -> Option<String> {
        self.difference.take()
    }

    /// Whether a state is worth putting in words: it is not the first one at its index again, and there is room.
    pub(super) fn wants(&self, applied: LogIndex, digest: u128) -> bool {
        self.noted < MAX_NOTED && self.first.get(&applied).is_none_or(|first| first.digest != digest)
    }

    /// Notes the state of a server, and compares it with the first one at this index.
    pub(super) fn note(&mut self, server: NodeId, applied: LogIndex, digest: u128, state: StateInWords) {
        self.difference = None;
        self.noted += size(&state);
        if let Some(first) = self.first.get(&applied) {
            self.difference = difference((first.server, &first.state), (server, &state));
            return;
        }
        self.bytes += size(&state);
        self.first.insert(applied, First { server, digest, state });
        while MAX_BYTES < self.bytes
            && let Some((_, forgotten)) = self.first.pop_first()
        {
            self.bytes -= size(&forgotten.state);
        }
    }
}

fn size(state: &StateInWords) -> usize {
    state.iter().map(|(name, value)| BYTES_PER_PART + name.len() + value.len()).sum()
}

/// The first parts that differ; `None` if none do.
fn difference(
    (first, one): (NodeId, &StateInWords),
    (second, other): (NodeId, &StateInWords),
) -> Option<String> {
    let names = one.keys().chain(other.keys().filter(|name| !one.contains_key(*name)));
    let differing = names.filter(|name| one.get(*name) != other.get(*name)).collect::<Vec<_>>();
    let place = |server: NodeId, when: &str| {
        if first == second { when.to_owned() } else { format!("on {server}") }
    };
    let told = differing.iter().take(MAX_NAMED).map(|name| {
        let [one, other] = shown(one.get(*name), other.get(*name));
        format!("{name} is {one} {}, and {other} {}", place(first, "before"), place(second, "now"))
    });
    let told = told.collect::<Vec<_>>().join("; ");
    match differing.len().saturating_sub(MAX_NAMED) {
        _ if differing.is_empty() => None,
        0 => Some(told),
        more => Some(format!("{told}; and {more} more")),
    }
}

/// Two values in quotes. Of long ones, only the part where they begin to differ.
fn shown(one: Option<&String>, other: Option<&String>) -> [String; 2] {
    let characters = |value: Option<&String>| value.map_or(Vec::new(), |value| value.chars().collect());
    let (left, right): (Vec<char>, Vec<char>) = (characters(one), characters(other));
    let same = left.iter().zip(&right).take_while(|(left, right)| left == right).count();
    let is_long = SHOWN_CHARACTERS < left.len().max(right.len());
    let from = if is_long { same.saturating_sub(SHOWN_CHARACTERS / 4) } else { 0 };
    [(one, left), (other, right)].map(|(value, characters)| {
        let part = characters.iter().skip(from).take(SHOWN_CHARACTERS).collect::<String>();
        let [before, after] = [0 < from, from + SHOWN_CHARACTERS < characters.len()]
            .map(|is_cut| if is_cut { "…" } else { "" });
        value.map_or("missing".to_owned(), |_| format!("`{before}{part}{after}`"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn compared(one: &[(&str, &str)], other: &[(&str, &str)]) -> Option<String> {
        let state = |parts: &[(&str, &str)]| {
            parts.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
        };
        let mut contents = Contents::default();
        contents.note(NodeId::new(1).unwrap(), LogIndex(7), 1, state(one));
        assert!(!contents.wants(LogIndex(7), 1) && contents.wants(LogIndex(7), 2));
        contents.note(NodeId::new(3).unwrap(), LogIndex(8), 2, state(other));
        assert_eq!(contents.difference, None, "these are states at different indexes");
        contents.note(NodeId::new(3).unwrap(), LogIndex(7), 2, state(other));
        contents.difference
    }

    #[test]
    fn parts_that_differ_are_named() {
        assert_eq!(compared(&[("x", "1")], &[("x", "1")]), None);
        assert_eq!(compared(&[("x", "1")], &[("x", "2")]).unwrap(), "x is `1` on n1, and `2` on n3");
        let told = compared(&[], &[("a", "1"), ("b", "2"), ("c", ""), ("d", "4"), ("e", "5")]).unwrap();
        let some = "a is missing on n1, and `1` on n3; b is missing on n1, and `2` on n3; c is missing on n1, and `` on n3";
        assert_eq!(told, format!("{some}; and 2 more"));
    }

    #[test]
    fn long_values_are_shown_where_they_differ() {
        let long = "ä".repeat(100);
        let told = compared(&[("x", &format!("{long}1"))], &[("x", &format!("{long}2{long}"))]).unwrap();
        assert_eq!(told.matches("ä1` on n1, and `…").count(), 1, "{told}");
        assert!(told.contains("ä2ä") && told.ends_with("…` on n3") && told.chars().count() < 120, "{told}");
    }
}
