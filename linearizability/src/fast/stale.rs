//! Detects two common register violations: a stale read, and two servers that continue with
//! different values. The check is no more expensive than sorting the operations, and it works even
//! if a value is written more than once.
//!
//! If an operation reads or writes a value, the key *held* that value at some instant while the
//! operation was in progress. Consider two operations p and q that hold different values, where q
//! was invoked later. No valid order exists if both of the following are true:
//!
//! - The instant of q cannot be after that of p, because every operation that could have written
//!   q's value returned before p was invoked.
//! - The instant of q cannot be before that of p, because by the time q was invoked, either p or
//!   every operation that could have written p's value had returned.
//!
//! This check is incomplete: a history may contain a violation that it does not detect.

use super::{
    Decision,
    registers::{Kind, Register, RegisterOperation, ValueId},
};
use crate::{hash::Lookup, problem::NEVER, sort};

/// An operation during which the key held a certain value at some moment.
#[derive(Clone, Copy, Debug)]
struct Held {
    operation: u32,
    value: ValueId,
    invoked: u32,
    returned: u32,
    /// Whether the operation read the value, and did not write it.
    is_found: bool,
}

/// Operations that may have written something, sorted by invocation.
#[derive(Debug, Default)]
struct Sources(Vec<Source>);

#[derive(Clone, Copy, Debug)]
struct Source {
    operation: u32,
    invoked: u32,
    /// The last event at which this operation or an earlier one can have taken effect.
    until: u32,
    /// The event at which this is certain: an operation may be known to have failed only much
    /// later.
    certain: u32,
}

impl Sources {
    fn push(&mut self, operation: u32, invoked: u32, until: u32, ended: u32) {
        let (before, certain) = self.0.last().map_or((0, 0), |last| (last.until, last.certain));
        self.0.push(Source { operation, invoked, until: until.max(before), certain: ended.max(certain) });
    }

    /// The operations that were invoked before an event.
    fn before(&self, event: u32) -> &[Source] {
        &self.0[..self.0.partition_point(|source| source.invoked < event)]
    }
}

/// The values that a register held, and what may have written them.
#[derive(Debug)]
struct Holds {
    initial: ValueId,
    /// Sorted by invocation.
    held: Vec<Held>,
    sources: Lookup<ValueId, Sources>,
    /// Operations that may have written any value.
    unclear: Sources,
}

/// Looks for a [typical violation](self). There may be an earlier one.
pub(super) fn find(register: &Register) -> Option<Decision> {
    Holds::of(register).find()
}

impl Holds {
    fn of(register: &Register) -> Self {
        let mut holds = Self {
            initial: register.initial,
            held: Vec::new(),
            sources: Lookup::default(),
            unclear: Sources::default(),
        };
        for (operation, told) in (0..).zip(&register.operations) {
            let RegisterOperation { invoked, returned, failed, answered, unanswered } = *told;
            let ended = returned.min(failed);
            // An operation that did not write could have done so until this was known.
            let until = match answered {
                Kind::Write(_) | Kind::Swap { .. } | Kind::Unclear { may_write: true } => returned,
                _ if ended == NEVER => NEVER,
                _ => 0,
            };
            match unanswered {
                Kind::Write(value) | Kind::Swap { from: _, to: value } => {
                    holds.sources.entry(value).or_default().push(operation, invoked, until, ended);
                }
                Kind::Unclear { .. } => holds.unclear.push(operation, invoked, until, ended),
                Kind::Read(_) | Kind::Nothing => (),
            }
            let mut hold = |value, is_found| {
                holds.held.push(Held { operation, value, invoked, returned, is_found });
            };
            match answered {
                Kind::Read(value) => hold(value, true),
                Kind::Write(value) => hold(value, false),
                Kind::Swap { from, to } => {
                    hold(from, true);
                    hold(to, false);
                }
                Kind::Nothing | Kind::Unclear { .. } => (),
            }
        }
        holds
    }

    /// The last event at which a held value may have been written; `None` if nothing could write
    /// it.
    fn written_until(&self, held: &Held) -> Option<u32> {
        let sources = self.sources.get(&held.value).and_then(|sources| sources.before(held.returned).last());
        let all = sources.into_iter().chain(self.unclear.before(held.returned).last());
        let until = all.map(|source| source.until).fold(0, u32::max);
        (0 < until || held.value == self.initial).then_some(until)
    }

    fn find(&self) -> Option<Decision> {
        let mut to_come = Vec::with_capacity(self.held.len());
        for (position, held) in self.held.iter().enumerate() {
            if let Some(until) = self.written_until(held) {
                // From this event on, no operation that is invoked can hold another value before
                // this one.
                to_come.push((held.returned.min(held.invoked.max(until)), position));
            }
        }
        sort::by_number(&mut to_come, |&(event, _)| event.into());
        let mut to_come = to_come.into_iter().peekable();
        // Of these: the one that was invoked last, and the last one with another value.
        let (mut latest, mut other): (Option<&Held>, Option<&Held>) = (None, None);
        let mut earliest: Option<(u32, Option<&Held>, &Held)> = None;
        for q in &self.held {
            while let Some((_, position)) = to_come.next_if(|(event, _)| *event < q.invoked) {
                let p = &self.held[position];
                if latest.is_none_or(|latest| latest.value == p.value) {
                    latest = latest.filter(|latest| p.invoked < latest.invoked).or(Some(p));
                } else if latest.is_some_and(|latest| latest.invoked < p.invoked) {
                    (other, latest) = (latest, Some(p));
                } else if other.is_none_or(|other| other.invoked < p.invoked) {
                    other = Some(p);
                }
            }
            if !q.is_found {
                continue;
            }
            let proof = match self.written_until(q) {
                None => Some((self.certain(q), None, q)),
                Some(until) => {
                    let p = latest.filter(|latest| latest.value != q.value).or(other);
                    let p = p.filter(|p| until < p.invoked);
                    p.map(|p| (self.certain(q).max(self.certain(p)), Some(p), q))
                }
            };
            let is_earlier = |(event, ..): &(u32, _, _)| earliest.is_none_or(|(before, ..)| *event < before);
            earliest = proof.filter(is_earlier).or(earliest);
        }
        let (event, p, q) = earliest?;
        Some(Decision::Refuted { event, core: self.core(p, q), is_first: false, proof: None })
    }

    /// The event at which everything about a held value is certain. Operations that never ended do
    /// not matter here, because with them there would be no violation.
    fn certain(&self, held: &Held) -> u32 {
        let sources = self.sources.get(&held.value).and_then(|sources| sources.before(held.returned).last());
        let all = sources.into_iter().chain(self.unclear.before(held.returned).last());
        all.map(|source| source.certain).filter(|certain| *certain != NEVER).fold(held.returned, u32::max)
    }

    /// The proof that the two values were not held one after the other: the operations that held
    /// them, and all that could write them.
    fn core(&self, p: Option<&Held>, q: &Held) -> Vec<u32> {
        let mut core = Vec::new();
        for held in p.into_iter().chain([q]) {
            core.push(held.operation);
            let is_before = p.is_some_and(|p| p.operation == held.operation && p.returned < q.invoked);
            if !is_before {
                let sources =
                    self.sources.get(&held.value).map_or(&[][..], |sources| sources.before(held.returned));
                core.extend(
                    sources.iter().chain(self.unclear.before(held.returned)).map(|source| source.operation),
                );
            }
        }
        sort::distinct(&mut core);
        core
    }
}
