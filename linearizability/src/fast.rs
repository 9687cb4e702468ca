//! Checks parts of a history without a search, if the operations determine their order. This is
//! tested for each part. If a value was written twice, or an operation has no general
//! [view](crate::specification::View), the search decides.
//!
//! The verifier replays every order that is found here. A refutation names operations that prove
//! it, and a search then confirms it with these.

mod registers;
mod unique_writes;
mod collections;
mod stale;
pub(crate) mod sequence;

use crate::{
    oracle::Tried,
    partition::{Part, PartOperation},
    problem::NEVER,
    reason::Reason,
    search::Step,
    specification::Specification,
};

use registers::Register;

/// The result of a fast path.
#[derive(Debug)]
pub(crate) enum Decision {
    /// This order explains the history.
    Explained(Vec<Step>),
    /// No order explains the history up to this event, and these operations prove it. There may be
    /// an earlier event, unless this `is_first`.
    Refuted { event: u32, core: Vec<u32>, is_first: bool, proof: Option<Proof> },
    /// The search has to decide.
    NotApplicable,
}

/// What is wrong with a history, and whether a second search found an order for the core.
#[derive(Debug)]
pub(crate) struct Proof {
    pub(crate) reason: Reason,
    pub(crate) tried: Tried,
}

/// Shorter sequences are left to the search, which also tells the state before a violation.
const MIN_SEQUENCE: usize = 200;

/// The result for a history that ends with a given event.
#[derive(Debug)]
enum Judgement {
    /// Positions in the part, in an order that explains the history.
    Explained(Vec<u32>),
    /// Positions in the part of operations that prove the violation, sorted.
    Refuted(Vec<u32>),
}

/// Decides a part, if one of the fast paths can.
pub(crate) fn decide<S: Specification>(spec: &S, part: &Part<'_, S>) -> Decision {
    let register = (part.keys.len() == 1).then(|| Register::read(spec, part));
    if let Some(history) = register.as_ref().and_then(unique_writes::History::of) {
        return conclude(part, |last| history.judge(last));
    }
    let as_sequence = || (MIN_SEQUENCE <= part.operations.len()).then(|| sequence::decide(spec, part))?;
    match collections::decide(spec, part) {
        // Only some elements were checked. If nothing overlaps, it is known whether others fail earlier.
        Some(Decision::Refuted { event, core, is_first: false, proof }) => match as_sequence() {
            Some(earlier @ Decision::Refuted { event: first, .. }) if first < event => earlier,
            sequence => Decision::Refuted { event, core, is_first: sequence.is_some(), proof },
        },
        Some(decision) => decision,
        None => {
            register.as_ref().and_then(stale::find).or_else(as_sequence).unwrap_or(Decision::NotApplicable)
        }
    }
}

fn conclude<S: Specification>(part: &Part<'_, S>, judge: impl Fn(u32) -> Judgement) -> Decision {
    match judge(NEVER) {
        Judgement::Explained(order) => Decision::Explained(with_events(part, &order)),
        Judgement::Refuted(core) => {
            let (event, core) = first_refuted(part, core, judge);
            Decision::Refuted { event, core, is_first: true, proof: None }
        }
    }
}

/// Gives each operation in the order an event at which it was in progress: the latest invocation so
/// far.
fn with_events<S: Specification>(part: &Part<'_, S>, order: &[u32]) -> Vec<Step> {
    let mut latest = 0;
    let step = |&name: &u32| {
        latest = part.operations[name as usize].invoked.max(latest);
        Step { name, event: latest, state: None }
    };
    order.iter().map(step).collect()
}

/// The first end of an operation up to which a history is refuted, and the proof.
///
/// A refuted history stays refuted when it goes on, so a binary search works. Mostly the first
/// event is the last end of the operations that prove the violation, so that event is tried first.
fn first_refuted<S: Specification>(
    part: &Part<'_, S>,
    mut core: Vec<u32>,
    judge: impl Fn(u32) -> Judgement,
) -> (u32, Vec<u32>) {
    let mut ends: Vec<_> = part.operations.iter().filter_map(PartOperation::ended).collect();
    ends.sort_unstable();
    let proved = |core: &[u32]| {
        let last = core.iter().filter_map(|&position| part.operations[position as usize].ended()).max();
        last.map_or(ends.len() - 1, |last| ends.partition_point(|&end| end < last))
    };
    let (mut low, mut high, mut stride) = (0, ends.len() - 1, 1);
    let mut probe = proved(&core);
    while low < high {
        match judge(ends[probe]) {
            Judgement::Refuted(earlier) => {
                (high, core) = (probe, earlier);
                probe = proved(&core).min(high.saturating_sub(stride)).max(low);
            }
            Judgement::Explained(_) => {
                low = probe + 1;
                probe = low.midpoint(high).min(probe + stride);
            }
        }
        stride = ends.len().min(2 * stride);
    }
    (ends[high], core)
}
