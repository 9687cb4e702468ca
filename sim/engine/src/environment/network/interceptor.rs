//! Counts the messages of a script, and holds or drops those that match its rules.
//!
//! A single step can send a message and deliver it, so this has to happen when the message is sent.

use std::collections::BTreeSet;

use litemap::LiteMap;
use wavetank_process::MessageKind;

use super::Endpoint;

/// Selects messages. A field without a value matches every message.
#[derive(Clone, Debug)]
pub struct Filter {
    pub kind: Option<String>,
    pub from: Option<Endpoint>,
    pub to: Option<Endpoint>,
}

impl Filter {
    pub fn matches(&self, [from, to]: [Endpoint; 2], kind: &str) -> bool {
        self.from.is_none_or(|named| named == from)
            && self.to.is_none_or(|named| named == to)
            && self.kind.as_ref().is_none_or(|named| is_of_kind(kind, named))
    }

    /// Whether this filter matches every message that the other one does.
    fn includes(&self, other: &Self) -> bool {
        let has_kind = |named: &String| other.kind.as_ref().is_some_and(|kind| is_of_kind(kind, named));
        self.from.is_none_or(|from| other.from == Some(from))
            && self.to.is_none_or(|to| other.to == Some(to))
            && self.kind.as_ref().is_none_or(has_kind)
    }
}

/// Whether a message is of the kind that a step names. `InstallSnapshot` is the paper's name, so it also
/// stands for the chunks in which a replica sends the snapshots of its Raft.
fn is_of_kind(kind: &str, named: &str) -> bool {
    kind == named || (named == MessageKind::InstallSnapshot.name() && MessageKind::of(kind).has_snapshot())
}

/// What a rule does to a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Treatment {
    Hold,
    Drop,
}

#[derive(Clone, Debug)]
struct Rule {
    filter: Filter,
    treatment: Treatment,
    /// The number of the step that added the rule.
    step: usize,
    has_matched: bool,
}

/// The state of a script's rules for messages, and the counts that its conditions read.
#[derive(Clone, Debug, Default)]
pub struct Interceptor {
    /// The number of messages by link and kind, including those that were lost.
    sent: LiteMap<([Endpoint; 2], &'static str), u64>,
    /// The rules in force, oldest first.
    rules: Vec<Rule>,
    /// The step of a rule that was lifted before it matched a message.
    lifted_unused: Option<usize>,
    /// The steps of the rules that matched a message which was lost as it was sent.
    missed: BTreeSet<usize>,
}

impl Interceptor {
    pub(crate) fn count(&mut self, ends: [Endpoint; 2], kind: &'static str) {
        *self.sent.entry((ends, kind)).or_default() += 1;
    }

    pub fn sent(&self, filter: &Filter) -> u64 {
        let matching = self.sent.iter().filter(|((ends, kind), _)| filter.matches(*ends, kind));
        matching.map(|(_, count)| count).sum()
    }

    pub fn reset_counts(&mut self) {
        // The keys still say which kinds the implementation uses.
        self.sent.iter_mut().for_each(|(_, count)| *count = 0);
    }

    /// The ends and the kinds of all messages since the script began.
    pub fn routes(&self) -> impl Iterator<Item = ([Endpoint; 2], &'static str)> {
        self.sent.keys().copied()
    }

    /// The kinds of all messages between servers since the script began.
    pub fn peer_kinds(&self) -> BTreeSet<&'static str> {
        let between_servers =
            self.sent.keys().filter(|(ends, _)| ends.iter().all(|end| end.server().is_some()));
        between_servers.map(|(_, kind)| *kind).collect()
    }

    pub(crate) fn note_lost(&mut self, ends: [Endpoint; 2], kind: &str) {
        let matching = self.rules.iter().filter(|rule| rule.filter.matches(ends, kind));
        self.missed.extend(matching.map(|rule| rule.step));
    }

    pub fn has_missed(&self, step: usize) -> bool {
        self.missed.contains(&step)
    }

    pub fn add_rule(&mut self, filter: Filter, treatment: Treatment, step: usize) {
        self.rules.push(Rule { filter, treatment, step, has_matched: false });
    }

    /// Finds the newest rule that matches a message, and notes that it was used.
    pub fn treat(&mut self, ends: [Endpoint; 2], kind: &str) -> Option<Treatment> {
        let rule = self.rules.iter_mut().rfind(|rule| rule.filter.matches(ends, kind))?;
        rule.has_matched = true;
        Some(rule.treatment)
    }

    /// Removes the rules that the filter includes, and returns their filters.
    pub fn lift(&mut self, filter: &Filter) -> Vec<Filter> {
        let lifted = self.rules.extract_if(.., |rule| filter.includes(&rule.filter)).collect::<Vec<_>>();
        self.lifted_unused = self.lifted_unused.or(first_unused(&lifted));
        lifted.into_iter().map(|rule| rule.filter).collect()
    }

    /// The step of a rule that has never matched.
    pub fn unused_rule(&self) -> Option<usize> {
        self.lifted_unused.or(first_unused(&self.rules))
    }
}

fn first_unused(rules: &[Rule]) -> Option<usize> {
    rules.iter().find(|rule| !rule.has_matched).map(|rule| rule.step)
}
