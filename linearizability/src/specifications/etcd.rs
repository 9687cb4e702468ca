//! A model of etcd's client-visible behavior: keys with revisions and versions, conditional
//! transactions, and leases.
//!
//! All keys share a single revision, which every change increments and every response includes. The
//! history therefore cannot be partitioned by key, but there is rarely more than one candidate for
//! the next operation.

use litemap::LiteMap;

use crate::specification::{Effect, Keys, Outcomes, Specification};

/// An operation on etcd.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Input {
    /// Reads a range of keys.
    Range(Range),
    /// Runs one of two lists of actions, depending on whether the conditions hold.
    Transaction {
        /// The conditions to evaluate.
        conditions: Vec<Condition>,
        /// The actions to run if all conditions hold.
        then: Vec<Action>,
        /// The actions to run if any condition does not hold.
        otherwise: Vec<Action>,
    },
    /// Grants a lease.
    Grant(i64),
    /// Revokes a lease and deletes the keys attached to it.
    Revoke(i64),
}

/// A range of keys.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Range {
    /// The first key in the range.
    pub start: String,
    /// The exclusive end of the range. Use an empty string to select only `start`, or `"\0"` to
    /// select all keys from `start` onward.
    pub end: String,
    /// The maximum number of keys to return, or zero for no limit.
    pub limit: u64,
    /// Whether to return only the keys, without their values.
    pub keys_only: bool,
}

/// A condition in a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Condition {
    /// The key to compare.
    pub key: String,
    /// The required version, which is the number of writes to the key since it was created. Zero
    /// matches any version.
    pub version: i64,
    /// The required revision of the key's last write, used only if `version` is zero. A revision of
    /// zero means that the key must not exist.
    pub revision: i64,
}

/// An action in a transaction.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Action {
    /// Reads a range of keys.
    Range(Range),
    /// Writes a key.
    Put {
        /// The key to write.
        key: String,
        /// The new value of the key.
        value: String,
        /// The lease to attach the key to, or zero for no lease.
        lease: i64,
    },
    /// Deletes a key.
    Delete(String),
}

/// A response from etcd.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Output {
    /// A complete response.
    Answer {
        /// The revision after the operation.
        revision: i64,
        /// Whether the conditions of a transaction held.
        succeeded: bool,
        /// The result of each action.
        results: Vec<Found>,
    },
    /// The operation got no response, but some client observed its effect. Contains the revision at
    /// which it took effect, if known.
    TookEffect(Option<i64>),
}

/// The result of an action.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub struct Found {
    /// The keys that were read, up to the limit.
    pub entries: Vec<(String, Entry)>,
    /// The total number of matching keys, ignoring the limit.
    pub count: u64,
    /// The number of keys that were deleted.
    pub deleted: u64,
}

/// The value and metadata of a key.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct Entry {
    /// The value of the key.
    pub value: String,
    /// The revision of the last write.
    pub revision: i64,
    /// The number of writes to the key since it was created, or zero if the response does not
    /// include it.
    pub version: i64,
}

/// The complete state of etcd. It is stored in sorted lists, which are no slower than trees here
/// because every operation copies the state.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct State {
    revision: i64,
    entries: LiteMap<String, Entry>,
    leases: LiteMap<i64, ()>,
    /// The lease of each key that has one.
    leased: LiteMap<String, i64>,
}

/// A specification of an etcd store that is initially empty.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Etcd;

impl State {
    fn find(&self, Range { start, end, limit, keys_only }: &Range) -> Found {
        let is_asked = |key: &String| match end.as_str() {
            "" => key == start,
            "\0" => true,
            end => key.as_str() < end,
        };
        let all: Vec<_> = self
            .entries
            .iter()
            .skip_while(|(key, _)| *key < start)
            .take_while(|(key, _)| is_asked(key))
            .collect();
        let most = if *limit == 0 { usize::MAX } else { usize::try_from(*limit).unwrap_or(usize::MAX) };
        let told = |entry: &Entry| match keys_only {
            true => Entry { value: String::new(), ..*entry },
            false => entry.clone(),
        };
        let entries = all.iter().take(most).map(|(key, entry)| ((*key).clone(), told(entry)));
        Found { entries: entries.collect(), count: all.len() as u64, deleted: 0 }
    }

    fn holds(&self, Condition { key, version, revision }: &Condition) -> bool {
        let entry = self.entries.get(key);
        match version {
            0 => entry.map_or(0, |entry| entry.revision) == *revision,
            version => entry.is_some_and(|entry| entry.version == *version),
        }
    }

    fn remove(&mut self, key: &str) -> bool {
        self.leased.remove(key);
        self.entries.remove(key).is_some()
    }

    /// Applies an action that changes the state at this revision.
    fn act(&mut self, action: &Action, revision: i64) -> Found {
        match action {
            Action::Range(range) => self.find(range),
            Action::Put { key, value, lease } if *lease == 0 || self.leases.contains_key(lease) => {
                let version = self.entries.get(key).map_or(1, |entry| entry.version + 1);
                self.entries.insert(key.clone(), Entry { value: value.clone(), revision, version });
                self.leased.remove(key);
                if *lease != 0 {
                    self.leased.insert(key.clone(), *lease);
                }
                self.revision = revision;
                Found::default()
            }
            Action::Put { .. } => Found::default(),
            Action::Delete(key) => {
                let is_there = self.remove(key);
                self.revision = if is_there { revision } else { self.revision };
                Found { deleted: u64::from(is_there), ..Found::default() }
            }
        }
    }

    fn revoke(&mut self, lease: i64) {
        self.leases.remove(&lease);
        let keys: Vec<_> =
            self.leased.iter().filter(|(_, of)| **of == lease).map(|(key, _)| key.clone()).collect();
        self.revision += i64::from(!keys.is_empty());
        for key in keys {
            self.remove(&key);
        }
    }
}

impl Specification for Etcd {
    type Key = ();
    type Input = Input;
    type Output = Output;
    type State = State;
    type Value = ();

    fn keys(&self, _input: &Input) -> Keys<()> {
        Keys::One(())
    }

    fn initial(&self, _keys: &[()]) -> State {
        State { revision: 1, entries: LiteMap::new(), leases: LiteMap::new(), leased: LiteMap::new() }
    }

    fn apply(&self, state: &State, input: &Input) -> Outcomes<Output, State> {
        let mut next = state.clone();
        let (succeeded, results) = match input {
            Input::Range(range) => (true, vec![state.find(range)]),
            Input::Transaction { conditions, then, otherwise } => {
                let succeeded = conditions.iter().all(|condition| state.holds(condition));
                let actions = if succeeded { then } else { otherwise };
                let results = actions.iter().map(|action| next.act(action, state.revision + 1));
                (succeeded, results.collect())
            }
            Input::Grant(lease) => {
                next.leases.insert(*lease, ());
                (true, Vec::new())
            }
            Input::Revoke(lease) => {
                next.revoke(*lease);
                (true, Vec::new())
            }
        };
        Outcomes::one(Output::Answer { revision: next.revision, succeeded, results }, next)
    }

    fn agrees(&self, foretold: &Output, observed: &Output) -> bool {
        let Output::Answer { revision, succeeded, results } = foretold else { return false };
        match observed {
            Output::TookEffect(at) => at.is_none_or(|at| at == *revision),
            Output::Answer { revision: told, succeeded: told_so, results: found } => {
                (revision, succeeded, results.len()) == (told, told_so, found.len())
                    && results.iter().zip(found).all(|(foretold, found)| foretold.agrees(found))
            }
        }
    }

    fn effect(&self, input: &Input) -> Effect {
        let is_read = |action: &Action| matches!(action, Action::Range(_));
        match input {
            Input::Range(_) => Effect::Read,
            Input::Transaction { then, otherwise, .. } if then.iter().chain(otherwise).all(is_read) => {
                Effect::Read
            }
            Input::Transaction { .. } | Input::Grant(_) | Input::Revoke(_) => Effect::Update,
        }
    }

    fn state_bytes(&self, state: &State) -> u64 {
        let entry =
            |(key, entry): (&String, &Entry)| 2 * key.len() + entry.value.len() + 4 * size_of::<Entry>();
        (size_of::<State>() + state.entries.iter().map(entry).sum::<usize>()) as u64
    }

    fn show_key(&self, _key: &()) -> String {
        "etcd".to_owned()
    }

    fn show_input(&self, input: &Input) -> String {
        let all = |actions: &[Action]| actions.iter().map(show_action).collect::<Vec<_>>().join(", ");
        match input {
            Input::Range(range) => show_range(range),
            Input::Transaction { conditions, then, otherwise }
                if conditions.is_empty() && otherwise.is_empty() =>
            {
                all(then)
            }
            Input::Transaction { conditions, then, otherwise } => {
                let conditions =
                    conditions.iter().map(|Condition { key, version, revision }| match version {
                        0 => format!("revision of {key} = {revision}"),
                        version => format!("version of {key} = {version}"),
                    });
                let conditions = conditions.collect::<Vec<_>>().join(" and ");
                let otherwise =
                    if otherwise.is_empty() { String::new() } else { format!(" else {}", all(otherwise)) };
                format!("if {conditions} then {}{otherwise}", all(then))
            }
            Input::Grant(lease) => format!("grant lease {lease}"),
            Input::Revoke(lease) => format!("revoke lease {lease}"),
        }
    }

    fn show_output(&self, output: &Output) -> String {
        let (revision, succeeded, results) = match output {
            Output::TookEffect(None) => return "no response, but it took effect".to_owned(),
            Output::TookEffect(Some(revision)) => {
                return format!("no response, but it took effect at revision {revision}");
            }
            Output::Answer { revision, succeeded, results } => (revision, succeeded, results),
        };
        let entry =
            |(key, Entry { value, revision, .. }): &(String, Entry)| format!("{key}={value} ({revision})");
        let mut parts: Vec<_> = results.iter().flat_map(|found| found.entries.iter().map(entry)).collect();
        let deleted: u64 = results.iter().map(|found| found.deleted).sum();
        parts.extend((0 < deleted).then(|| format!("{deleted} deleted")));
        parts.extend((!succeeded).then(|| "condition failed".to_owned()));
        parts.push(format!("revision {revision}"));
        parts.join(", ")
    }

    fn show_state(&self, state: &State) -> String {
        format!("revision {}", state.revision)
    }
}

impl Found {
    /// Whether this result agrees with a recorded one, in which versions may be missing.
    fn agrees(&self, found: &Self) -> bool {
        let same = |((key, entry), (told_key, told)): (&(String, Entry), &(String, Entry))| {
            key == told_key
                && (&entry.value, entry.revision) == (&told.value, told.revision)
                && (told.version == 0 || told.version == entry.version)
        };
        (self.count, self.deleted, self.entries.len()) == (found.count, found.deleted, found.entries.len())
            && self.entries.iter().zip(&found.entries).all(same)
    }
}

fn show_range(Range { start, end, limit, keys_only }: &Range) -> String {
    let limit = if *limit == 0 { String::new() } else { format!(", at most {limit}") };
    let keys_only = if *keys_only { ", keys only" } else { "" };
    match end.as_str() {
        "" => format!("get {start}{limit}{keys_only}"),
        end => format!("get {start} to {end}{limit}{keys_only}"),
    }
}

fn show_action(action: &Action) -> String {
    match action {
        Action::Range(range) => show_range(range),
        Action::Put { key, value, lease: 0 } => format!("put {key}={value}"),
        Action::Put { key, value, lease } => format!("put {key}={value} with lease {lease}"),
        Action::Delete(key) => format!("delete {key}"),
    }
}
