//! What a service may report about its Raft groups. `docs/facts.md` describes each fact and its JSON.

use std::collections::BTreeSet;

use raft_types::{EntryId, LogIndex, Term};
use serde::{Deserialize, Deserializer, Serialize, de::Error};
use serde_json::Value;
use xxhash_rust::xxh3::xxh3_64;

use crate::Role;

/// The checks keep a record for every index up to the highest, and a run appends far fewer entries.
#[cfg(feature = "services")]
const MAX_INDEX: u64 = 1_000_000;

/// The rules that facts are checked for.
pub const FACT_RULES: [&str; 7] = [
    "written-before-sent",
    "promise-kept",
    "term-kept",
    "vote-kept",
    "committed-kept",
    "log-contiguous",
    "members-agree",
];

/// A fact about the reporting server's member of one group.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupFact {
    #[serde(default, deserialize_with = "text")]
    pub group: String,
    #[serde(flatten)]
    pub fact: RaftFact,
}

/// The ids of members are those of the service. An empty id is no vote.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "fact", rename_all = "snake_case", deny_unknown_fields)]
pub enum RaftFact {
    /// What the member has read from its disk.
    Started {
        #[serde(deserialize_with = "text")]
        id: String,
        term: Term,
        #[serde(default, deserialize_with = "text")]
        vote: String,
        #[serde(default)]
        snapshot: EntryId,
        #[serde(default)]
        entries: Vec<ReportedEntry>,
        #[serde(default)]
        in_memory: bool,
    },
    State {
        term: Term,
        #[serde(default, deserialize_with = "text")]
        vote: String,
        role: Role,
    },
    /// Unless the log has this entry already, it replaces all entries from its index on.
    Appended(ReportedEntry),
    Removed {
        from: LogIndex,
    },
    Committed {
        index: LogIndex,
    },
    /// Unless the log has the snapshot's last entry, the snapshot replaces the whole log.
    Snapshot {
        index: LogIndex,
        term: Term,
    },
    /// The member is about to write a snapshot, which it reports only if that succeeds.
    SnapshotBegun {
        index: LogIndex,
        term: Term,
    },
    /// The configuration that results from the entries that the member has applied.
    Members(ReportedMembers),
    Promised {
        promise: ReportedPromise,
    },
    Arrived {
        #[serde(deserialize_with = "text")]
        from: String,
        promise: ReportedPromise,
    },
    /// The member is about to delete its state on purpose.
    Deleted {},
    /// The process has several groups, and cannot tell them apart.
    UnnamedGroups {},
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReportedMembers {
    #[serde(deserialize_with = "ids")]
    pub voters: BTreeSet<String>,
    /// The old voters of a joint configuration.
    #[serde(default, deserialize_with = "ids")]
    pub outgoing: BTreeSet<String>,
    #[serde(default, deserialize_with = "ids")]
    pub learners: BTreeSet<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReportedEntry {
    pub index: LogIndex,
    pub term: Term,
    #[serde(default, deserialize_with = "digest", skip_serializing)]
    pub digest: u64,
}

/// A message promises its term, and perhaps a vote or the entries up to an index.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct ReportedPromise {
    pub term: Term,
    #[serde(default, deserialize_with = "text")]
    pub vote: String,
    #[serde(default)]
    pub holds: LogIndex,
}

/// Reads a string or a number, so that 1 and "1" are the same id.
fn text<'d, D: Deserializer<'d>>(deserializer: D) -> Result<String, D::Error> {
    match Value::deserialize(deserializer)? {
        Value::Null => Ok(String::new()),
        Value::String(text) => Ok(text),
        Value::Number(number) if !number.is_f64() => Ok(number.to_string()),
        other => Err(D::Error::custom(format!("expected a string or an integer of 64 bits, not {other}"))),
    }
}

fn ids<'d, D: Deserializer<'d>>(deserializer: D) -> Result<BTreeSet<String>, D::Error> {
    let id = |value| text::<Value>(value).map_err(D::Error::custom);
    Vec::<Value>::deserialize(deserializer)?.into_iter().map(id).collect()
}

fn digest<'d, D: Deserializer<'d>>(deserializer: D) -> Result<u64, D::Error> {
    text(deserializer).map(|text| xxh3_64(text.as_bytes()))
}

impl ReportedEntry {
    pub fn id(&self) -> EntryId {
        EntryId { term: self.term, index: self.index }
    }
}

impl RaftFact {
    /// Returns the lowest index of an entry in this fact, and the highest index of any kind.
    pub fn indexes(&self) -> (Option<LogIndex>, LogIndex) {
        match self {
            Self::Started { snapshot, entries, .. } => {
                let indexes = entries.iter().map(|entry| entry.index);
                (indexes.clone().min(), indexes.fold(snapshot.index, LogIndex::max))
            }
            Self::Appended(ReportedEntry { index, .. }) | Self::Removed { from: index } => {
                (Some(*index), *index)
            }
            Self::Committed { index } | Self::Snapshot { index, .. } => (None, *index),
            _ => (None, LogIndex(0)),
        }
    }
}

#[cfg(feature = "services")]
impl GroupFact {
    /// Reads one line.
    ///
    /// # Errors
    /// Returns what is wrong with the line.
    pub fn parse(line: &str) -> Result<Self, String> {
        let parsed: Self = serde_json::from_str(line).map_err(|error| error.to_string())?;
        let (lowest, highest) = parsed.fact.indexes();
        match &parsed.fact {
            RaftFact::Started { id, .. } if id.is_empty() => Err("its id is empty".to_owned()),
            _ if lowest == Some(LogIndex(0)) => {
                Err("a log begins at index 1. Add 1 to every index".to_owned())
            }
            _ if MAX_INDEX < highest.0 => {
                Err(format!("an index may be at most {MAX_INDEX}. Subtract an offset"))
            }
            _ => Ok(parsed),
        }
    }
}

#[cfg(all(test, feature = "services"))]
mod tests {
    use super::*;

    const LINES: [&str; 5] = [
        r#"{"fact":"started","id":1,"term":2,"vote":null,"entries":[{"index":1,"term":1,"digest":"x"}]}"#,
        r#"{"group":7,"fact":"appended","index":2,"term":2,"digest":18446744073709551615}"#,
        r#"{"fact":"arrived","from":"b","promise":{"term":2,"holds":2}}"#,
        r#"{"group":"g","fact":"deleted"}"#,
        r#"{"fact":"members","voters":[2,"1"],"learners":[]}"#,
    ];

    #[test]
    fn ids_may_be_numbers_or_strings() {
        let state =
            |vote| GroupFact::parse(&format!(r#"{{"fact":"state","term":1,"vote":{vote},"role":"leader"}}"#));
        assert_eq!(state("1").unwrap(), state(r#""1""#).unwrap());
        assert_eq!(GroupFact::parse(LINES[1]).unwrap().group, "7");
    }

    #[test]
    fn an_invalid_line_is_refused_with_its_cause() {
        for (line, cause) in [
            (r#"{"fact":"commited","index":1}"#, "`committed`"),
            (r#"{"fact":"committed","index":1,"trem":1}"#, "unknown field `trem`"),
            (r#"{"fact":"appended","index":1,"term":1,"data":1}"#, "unknown field `data`"),
            (r#"{"fact":"appended","index":0,"term":1}"#, "index 1"),
            (r#"{"fact":"committed","index":18446744073709551615}"#, "at most"),
            (r#"{"fact":"started","id":1.5,"term":1}"#, "an integer"),
        ] {
            let error = GroupFact::parse(line).unwrap_err();
            assert!(error.contains(cause), "{line}: {error}");
        }
    }

    #[test]
    fn damaged_lines_give_a_fact_or_an_error() {
        let mut refused = 0;
        for line in LINES {
            assert!(GroupFact::parse(line).is_ok(), "{line}");
            for (position, replacement) in
                (0..line.len()).flat_map(|at| ["", "9", "-", "[", "\""].map(|it| (at, it)))
            {
                let damaged = [&line[..position], replacement, &line[position + 1..]].concat();
                refused += u64::from(GroupFact::parse(&damaged).is_err());
            }
        }
        assert!(0 < refused);
    }
}
