//! Counters that carry data, such as the text of a service's warning.
//!
//! A coverage point has only a name. JSON reports and stored explorations list both in one map, `branches`,
//! in which the key of a counter is its text. Stored explorations also have the counters as data, so the names of
//! these variants and fields must not change.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::lack::{Lack, Weight};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Counter {
    /// See [`Notice::Lack`](crate::service::Notice::Lack).
    Lack(Lack),
    Gap(Gap),
    /// The assertion with this name must hold in some run.
    AssertionWanted(String),
    AssertionHeld(String),
    /// A warning or an error in a server's log, without the parts that vary.
    LoggedProblem(String),
    /// An operation and the error that has left its outcome unknown, without the parts that vary.
    ClientError(String),
    /// The hash of a place at which a file is changed. The count is that of the crashes there.
    CrashPlace(u64),
    /// This server was down during a successful write.
    ServedWithout {
        server: u64,
        founders: u64,
    },
    /// A kind of input of a Raft, and the state in which it has arrived.
    Input(String),
    /// A client has called this long operation or maintenance task. Some runs leave those out.
    Tried(String),
    /// One of the service's own operations has succeeded.
    CallSucceeded(String),
    /// A server had this value of a setting.
    Setting {
        name: String,
        value: String,
    },
}

/// Something that a binary has requested, and that is not simulated.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Gap {
    Feature(String),
    /// A path that exists only on the user's computer.
    Unmounted(String),
}

impl fmt::Display for Counter {
    /// Writes its key in `branches`, which scripts may read.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Lack(lack) if lack.weight < Weight::Doubt => write!(f, "warning: {lack}"),
            Self::Lack(lack) => write!(f, "doubt: {lack}"),
            Self::Gap(Gap::Feature(name)) => write!(f, "refused: {name}"),
            Self::Gap(Gap::Unmounted(path)) => write!(f, "refused: unmounted {path}"),
            Self::AssertionWanted(name) => write!(f, "assertion_wanted: {name}"),
            Self::AssertionHeld(name) => write!(f, "assertion_held: {name}"),
            Self::LoggedProblem(line) => write!(f, "logged_problem: {line}"),
            Self::ClientError(error) => write!(f, "client_error: {error}"),
            Self::Tried(name) => write!(f, "tried: {name}"),
            Self::CallSucceeded(name) => write!(f, "call_succeeded: {name}"),
            Self::Input(input) => write!(f, "input: {input}"),
            Self::CrashPlace(hash) => write!(f, "crash_place: {hash:x}"),
            Self::ServedWithout { server, founders } => write!(f, "served_without: n{server} of {founders}"),
            Self::Setting { name, value } => write!(f, "setting: {name}={value}"),
        }
    }
}

impl Counter {
    pub fn lack(&self) -> Option<&Lack> {
        if let Self::Lack(lack) = self { Some(lack) } else { None }
    }

    pub fn gap(&self) -> Option<&Gap> {
        if let Self::Gap(gap) = self { Some(gap) } else { None }
    }
}

/// Returns the lines with which the report of a failure lists these gaps.
pub fn lines_about_gaps<'a>(gaps: impl IntoIterator<Item = &'a Gap>) -> Vec<String> {
    let mut paths = Vec::new();
    let mut features = Vec::new();
    for gap in gaps {
        match gap {
            Gap::Unmounted(path) => paths.push(path.as_str()),
            Gap::Feature(name) => features.push(name.as_str()),
        }
    }
    let lists = [
        ("the server looked for these paths, which your computer has but `mounts` lacks", paths),
        ("wavetank refused these", features),
    ];
    let filled = lists.iter().filter(|(_, items)| !items.is_empty());
    filled.map(|(heading, items)| format!("{heading}: {}", items.join(", "))).collect()
}
