//! Parses a program's answers. The program writes one line for each input.

use std::{collections::BTreeMap, fmt};

use raft_types::NodeId;
use serde::{
    Deserialize, Deserializer,
    de::{Error as _, MapAccess, Visitor},
};
use serde_json::value::RawValue;
use wavetank_process::{FailedCheck, FollowerProgress, Role, preemption::Preempted, service::Thread};

use crate::{
    declaration::ProgramDeclaration,
    entry::JsonEntry,
    members::{JsonMembers, JsonSnapshot},
};

/// The server's state after what has happened, and what it wants done.
#[derive(Debug, Default)]
pub(crate) struct ProgramAnswer<'a> {
    pub(crate) role: Role,
    pub(crate) term: u64,
    pub(crate) vote: Option<NodeId>,
    pub(crate) leader: Option<NodeId>,
    pub(crate) commit: u64,
    /// The members by which the server counts.
    pub(crate) members: Option<JsonMembers>,
    /// A leader's indexes for its followers.
    pub(crate) progress: Vec<FollowerProgress>,
    pub(crate) log: Option<NewEntries>,
    pub(crate) send: Vec<Outgoing<'a>>,
    /// The snapshot that came with a message, and that replaces the log.
    pub(crate) install: Option<JsonSnapshot>,
    /// Answers to reads.
    pub(crate) reads: Vec<ReadAnswer>,
    pub(crate) refuse: Option<String>,
    /// Whether an operator request is neither completed nor refused yet.
    pub(crate) pending: bool,
    /// Commands that were proposed earlier, and will not be appended.
    pub(crate) refused: Vec<LateRefusal>,
    /// Values of the program's own that are written with the rest of this answer. `None` removes one.
    pub(crate) store: StoredValues<'a>,
    /// The coverage points that the server has come to.
    pub(crate) reached: Vec<String>,
    /// The places to which a thread has come for the first time.
    pub(crate) places: Vec<String>,
    pub(crate) preempted: Vec<Preempted>,
    pub(crate) threads: Vec<Thread>,
    pub(crate) ticks: Option<u64>,
    /// What the program's own state machine contains.
    pub(crate) applied: Option<OwnState<'a>>,
    /// A check of the program's own that has failed. Such an answer needs no other field.
    pub(crate) fail: Option<FailedCheck>,
    /// The fields that belong to a [`ProgramDeclaration`], unread. Only the trial reads them.
    pub(crate) declared: Vec<(&'static str, &'a RawValue)>,
}

/// Values of the program's own, by name.
pub(crate) type StoredValues<'a> = BTreeMap<String, Option<&'a RawValue>>;

/// The state of a program's own state machine.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct OwnState<'a> {
    /// The last entry that the state contains.
    pub(crate) index: u64,
    /// Anything that is the same for the same state.
    #[serde(borrow)]
    pub(crate) state: &'a RawValue,
}

/// The answer to a read.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct ReadAnswer {
    /// The number of the read.
    pub(crate) read: u64,
    /// The index that has to be applied before the read is served. `None` if it never will be.
    pub(crate) index: Option<u64>,
    /// Why it will never be served.
    pub(crate) reason: Option<String>,
}

/// A command that was proposed earlier, and will not be appended.
#[derive(Debug, Deserialize)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "a command, or an object with its `command` and a `reason`"
)]
pub(crate) enum LateRefusal {
    Plain(String),
    Explained { command: String, reason: String },
}

/// Entries that replace everything after an index.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct NewEntries {
    pub(crate) after: u64,
    pub(crate) entries: Vec<JsonEntry>,
}

/// A message to another server.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Outgoing<'a> {
    pub(crate) to: NodeId,
    /// Whether the message leaves before the present writes are durable.
    #[serde(default)]
    pub(crate) early: bool,
    /// Its JSON.
    #[serde(borrow, deserialize_with = "raw_json")]
    pub(crate) message: &'a str,
}

fn raw_json<'a, D: Deserializer<'a>>(value: D) -> Result<&'a str, D::Error> {
    <&RawValue>::deserialize(value).map(RawValue::get)
}

impl<'a> ProgramAnswer<'a> {
    pub(crate) fn read(line: &'a str) -> Result<Self, String> {
        serde_json::from_str(line).map_err(|error| error.to_string())
    }
}

/// The name of a field of an answer.
#[derive(Deserialize)]
#[serde(field_identifier, rename_all = "snake_case")]
enum AnswerField {
    Role,
    Term,
    Vote,
    Leader,
    Commit,
    Members,
    Progress,
    Log,
    Send,
    Install,
    Reads,
    Refuse,
    Pending,
    Refused,
    Store,
    Reached,
    Places,
    Preempted,
    Threads,
    Ticks,
    Applied,
    Fail,
    Other(String),
}

/// The names of these fields, for the message about an unknown one.
const FIELD_NAMES: &str = "`role`, `term`, `vote`, `leader`, `commit`, `log`, `send`, `install`, `reads`, \
                           `refuse`, `refused`, `store`, `reached`, `places`, `preempted`, `ticks`, \
                           `pending`, `members`, `progress`, `fail`, `applied`, `threads`";

// This is not derived: serde cannot both refuse unknown fields and leave some to another type.
impl<'a> Deserialize<'a> for ProgramAnswer<'a> {
    fn deserialize<D: Deserializer<'a>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(AnswerVisitor)
    }
}

struct AnswerVisitor;

impl<'a> Visitor<'a> for AnswerVisitor {
    type Value = ProgramAnswer<'a>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object with `role`, `term` and `commit`")
    }

    fn visit_map<M: MapAccess<'a>>(self, mut fields: M) -> Result<Self::Value, M::Error> {
        let mut answer = ProgramAnswer::default();
        let mut role = None;
        let mut term = None;
        let mut commit = None;
        while let Some(field) = fields.next_key()? {
            match field {
                AnswerField::Role => role = Some(fields.next_value()?),
                AnswerField::Term => term = Some(fields.next_value()?),
                AnswerField::Commit => commit = Some(fields.next_value()?),
                AnswerField::Vote => answer.vote = fields.next_value()?,
                AnswerField::Leader => answer.leader = fields.next_value()?,
                AnswerField::Members => answer.members = fields.next_value()?,
                AnswerField::Progress => {
                    answer.progress = fields.next_value::<Option<_>>()?.unwrap_or_default();
                }
                AnswerField::Log => answer.log = fields.next_value()?,
                AnswerField::Send => answer.send = fields.next_value()?,
                AnswerField::Install => answer.install = fields.next_value()?,
                AnswerField::Reads => answer.reads = fields.next_value()?,
                AnswerField::Refuse => answer.refuse = fields.next_value()?,
                AnswerField::Pending => answer.pending = fields.next_value()?,
                AnswerField::Refused => answer.refused = fields.next_value()?,
                AnswerField::Store => answer.store = fields.next_value()?,
                AnswerField::Reached => answer.reached = fields.next_value()?,
                AnswerField::Places => answer.places = fields.next_value()?,
                AnswerField::Preempted => answer.preempted = fields.next_value()?,
                AnswerField::Threads => answer.threads = fields.next_value()?,
                AnswerField::Ticks => answer.ticks = fields.next_value()?,
                AnswerField::Applied => answer.applied = fields.next_value()?,
                AnswerField::Fail => answer.fail = fields.next_value()?,
                AnswerField::Other(name) => {
                    let name = declaring_field(&name).map_err(M::Error::custom)?;
                    answer.declared.push((name, fields.next_value()?));
                }
            }
        }
        if answer.fail.is_some() {
            return Ok(answer);
        }
        answer.role = role.ok_or_else(|| M::Error::missing_field("role"))?;
        answer.term = term.ok_or_else(|| M::Error::missing_field("term"))?;
        answer.commit = commit.ok_or_else(|| M::Error::missing_field("commit"))?;
        Ok(answer)
    }
}

/// The field of a declaration that has this name.
fn declaring_field(name: &str) -> Result<&'static str, String> {
    ProgramDeclaration::field_names().iter().copied().find(|known| *known == name).ok_or_else(|| {
        let declaring = ProgramDeclaration::field_names().join("`, `");
        format!("unknown field `{name}`, expected one of {FIELD_NAMES}, `{declaring}`")
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_or_unknown_field_is_named() {
        for (line, error) in [
            (r#"{"term": 0, "commit": 0}"#, "missing field `role`"),
            (r#"{"role": "leader", "commit": 0}"#, "missing field `term`"),
            (r#"{"role": "leader", "term": 0}"#, "missing field `commit`"),
            (r#"{"sent": []}"#, "unknown field `sent`, expected one of `role`, "),
            (r#"{"member_change": true}"#, "`threads`, `semantics`, "),
            (r#"{"member_change": true}"#, ", `members_change`, "),
        ] {
            let found = ProgramAnswer::read(line).unwrap_err();
            assert!(found.contains(error), "{line}: {found}");
        }
    }
}
