//! A change as a maintainer would describe it: the role, the input, and what the new build does differently.

use std::fmt;

use serde::Serialize;
use wavetank_process::{Role, raft_core::NodeId};

use super::run_name::RunName;

/// What a change is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Area {
    /// One build may be unable to read the messages of the other.
    Format,
    Crash,
    State,
    Disk,
    Message,
    /// An answer to a client or an operator.
    Reply,
    Timer,
}

/// What the new build does differently. Its words contain no values, so that there are only a few effects.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Effect {
    pub(crate) area: Area,
    pub(crate) words: String,
}

impl Effect {
    pub(super) fn new(area: Area, words: impl Into<String>) -> Self {
        Self { area, words: words.into() }
    }
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Change {
    pub(crate) effect: Effect,
    /// The role before the input. `None` while the server recovers.
    pub(crate) role: Option<Role>,
    /// The kind of the message, or a few words for another input.
    pub(crate) input: &'static str,
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { effect: Effect { words, .. }, role, input } = self;
        match role {
            Some(role) => write!(f, "a {} on {input} {words}", role.name()),
            None => write!(f, "a starting server {words}"),
        }
    }
}

/// One input to which the builds react differently.
#[derive(Clone, Debug)]
pub(crate) struct Example {
    pub(crate) run: RunName,
    /// The number of the input among those of all servers in the run.
    pub(crate) input: u64,
    #[cfg_attr(not(feature = "cli"), expect(dead_code, reason = "only JSON and HTML name it separately"))]
    pub(crate) server: NodeId,
    /// The server's state before the input, and the input.
    pub(crate) situation: String,
    /// What only the old build does, and what only the new build does.
    pub(crate) sides: [Vec<String>; 2],
}

/// The times that one change was seen.
#[derive(Clone, Debug)]
pub(crate) struct Occurrences {
    pub(crate) count: u64,
    /// How often it was the first change of its process. Any later one may merely follow from an earlier one.
    pub(crate) first_count: u64,
    /// The earliest in its run. It is the first change of its process, unless there is no such example.
    pub(crate) example: Example,
}

impl Occurrences {
    /// Adds those of other runs.
    pub(super) fn merge(&mut self, other: Self) {
        let rank = |it: &Self| (it.first_count == 0, it.example.input, it.example.run.clone());
        if rank(&other) < rank(self) {
            self.example = other.example;
        }
        self.count += other.count;
        self.first_count += other.first_count;
    }
}
