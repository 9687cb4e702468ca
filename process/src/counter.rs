//! Counters that carry data, such as the text of a service's warning.
//!
//! Public reports and stored explorations have one map for all counters, `branches`, with strings as its
//! keys. Those keys are a stored format, and only this module writes and reads them.

use serde::{Deserialize, Serialize};

use crate::service_branches::interned;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Counter {
    Warning(String),
    /// See [`Notice::Doubt`](crate::service::Notice::Doubt).
    Doubt(String),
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

impl Counter {
    /// Returns its key in `branches`.
    pub fn key(&self) -> &'static str {
        interned(&match self {
            Self::Warning(text) => format!("warning: {text}"),
            Self::Doubt(text) => format!("doubt: {text}"),
            Self::Gap(Gap::Feature(name)) => format!("refused: {name}"),
            Self::Gap(Gap::Unmounted(path)) => format!("refused: unmounted {path}"),
            Self::AssertionWanted(name) => format!("assertion_wanted: {name}"),
            Self::AssertionHeld(name) => format!("assertion_held: {name}"),
            Self::LoggedProblem(line) => format!("logged_problem: {line}"),
            Self::ClientError(error) => format!("client_error: {error}"),
            Self::Tried(name) => format!("tried: {name}"),
            Self::Input(input) => format!("input: {input}"),
            Self::CrashPlace(hash) => format!("crash_place: {hash:x}"),
            Self::ServedWithout { server, founders } => format!("served_without: n{server} of {founders}"),
            Self::Setting { name, value } => format!("setting: {name}={value}"),
        })
    }

    /// Reads a key of `branches`. Returns `None` for a plain coverage point.
    pub fn from_key(key: &str) -> Option<Self> {
        let (kind, data) = key.split_once(": ")?;
        Some(match kind {
            "warning" => Self::Warning(data.into()),
            "doubt" => Self::Doubt(data.into()),
            "refused" => Self::Gap(match data.strip_prefix("unmounted ") {
                Some(path) => Gap::Unmounted(path.into()),
                None => Gap::Feature(data.into()),
            }),
            "assertion_wanted" => Self::AssertionWanted(data.into()),
            "assertion_held" => Self::AssertionHeld(data.into()),
            "logged_problem" => Self::LoggedProblem(data.into()),
            "client_error" => Self::ClientError(data.into()),
            "tried" => Self::Tried(data.into()),
            "input" => Self::Input(data.into()),
            "crash_place" => Self::CrashPlace(u64::from_str_radix(data, 16).ok()?),
            "served_without" => {
                let (server, founders) = data.strip_prefix('n')?.split_once(" of ")?;
                Self::ServedWithout { server: server.parse().ok()?, founders: founders.parse().ok()? }
            }
            "setting" => {
                let (name, value) = data.split_once('=')?;
                Self::Setting { name: name.into(), value: value.into() }
            }
            _ => return None,
        })
    }

    pub fn warning(&self) -> Option<&str> {
        if let Self::Warning(text) = self { Some(text) } else { None }
    }

    pub fn doubt(&self) -> Option<&str> {
        if let Self::Doubt(text) = self { Some(text) } else { None }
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counters_keep_their_released_keys() {
        for (counter, key) in [
            (Counter::Warning("slow: n1".into()), "warning: slow: n1"),
            (Counter::Doubt("a".into()), "doubt: a"),
            (Counter::Gap(Gap::Feature("fork".into())), "refused: fork"),
            (Counter::Gap(Gap::Unmounted("/etc/a".into())), "refused: unmounted /etc/a"),
            (Counter::AssertionWanted("a".into()), "assertion_wanted: a"),
            (Counter::AssertionHeld("a".into()), "assertion_held: a"),
            (Counter::LoggedProblem("a".into()), "logged_problem: a"),
            (Counter::ClientError("Get: a".into()), "client_error: Get: a"),
            (Counter::Tried("a".into()), "tried: a"),
            (Counter::CrashPlace(255), "crash_place: ff"),
            (Counter::ServedWithout { server: 2, founders: 3 }, "served_without: n2 of 3"),
            (Counter::Setting { name: "a".into(), value: "b=c".into() }, "setting: a=b=c"),
        ] {
            assert_eq!(counter.key(), key);
            assert_eq!(Counter::from_key(key), Some(counter));
        }
        for plain in ["final_restart", "call_succeeded: Watch", "crash_place: x", "served_without: n of"] {
            assert_eq!(Counter::from_key(plain), None);
        }
    }
}
