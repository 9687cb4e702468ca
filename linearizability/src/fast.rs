//! Fast paths that check part of a history without searching.
//!
//! A fast path applies when the operations themselves determine their order, which is tested
//! separately for each part. If a value was written twice, or an operation has no generic
//! [view](crate::specification::View), the checker falls back to the search.
//!
//! The verifier replays every order that a fast path finds. When a fast path finds a violation, it
//! lists the operations that prove it, and a search over those operations then confirms the result.

mod registers;
mod unique_writes;
mod collections;
mod stale;
pub(crate) mod sequence;

use std::sync::atomic::{AtomicBool, Ordering};

use crate::{
    oracle::Tried,
    partition::{Part, PartOperation},
    problem::NEVER,
    reason::Reason,
    search::Step,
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
pub(crate) fn decide(part: &Part<'_>, stop: &AtomicBool) -> Decision {
    let register = (part.semantics.keys() == 1).then(|| Register::read(part));
    if let Some(history) = register.as_ref().and_then(unique_writes::UniqueWrites::of) {
        return conclude(part, stop, &|last| history.judge(last));
    }
    let as_sequence = || (MIN_SEQUENCE <= part.operations.len()).then(|| sequence::decide(part))?;
    match collections::decide(part, stop) {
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

fn conclude(part: &Part<'_>, stop: &AtomicBool, judge: &dyn Fn(u32) -> Judgement) -> Decision {
    match judge(NEVER) {
        Judgement::Explained(order) => Decision::Explained(with_events(part, &order)),
        Judgement::Refuted(core) => first_refuted(part, core, stop, judge),
    }
}

/// Gives each operation in the order an event at which it was in progress: the latest invocation so
/// far.
fn with_events(part: &Part<'_>, order: &[u32]) -> Vec<Step> {
    let mut latest = 0;
    let step = |&name: &u32| {
        latest = part.operations[name as usize].invoked.max(latest);
        Step { name, event: latest, state: None }
    };
    order.iter().map(step).collect()
}

/// The first end of an operation up to which a history is refuted, and the proof. After `stop`, the
/// earliest end that was found.
///
/// A refuted history stays refuted when it goes on, so a binary search works. Mostly the first
/// event is the last end of the operations that prove the violation, so that event is tried first.
/// If it is too early, operations that were open then hide the violation, so their end is next.
fn first_refuted(
    part: &Part<'_>,
    mut core: Vec<u32>,
    stop: &AtomicBool,
    judge: &dyn Fn(u32) -> Judgement,
) -> Decision {
    let mut ends: Vec<_> = part.operations.iter().filter_map(PartOperation::ended).collect();
    ends.sort_unstable();
    let proved = |core: &[u32]| {
        let last = core.iter().filter_map(|&position| part.operations[position as usize].ended()).max();
        last.map_or(ends.len() - 1, |last| ends.partition_point(|&end| end < last))
    };
    let (mut low, mut high, mut stride) = (0, ends.len() - 1, 1);
    let mut probe = proved(&core);
    let begun = part.operations.iter().filter(|operation| operation.invoked < ends[probe]);
    let last_end = begun.filter_map(PartOperation::ended).max();
    let mut before_last_end = last_end.map(|last| ends.partition_point(|&end| end < last).saturating_sub(1));
    while low < high && !stop.load(Ordering::Relaxed) {
        match judge(ends[probe]) {
            Judgement::Refuted(earlier) => {
                (high, core) = (probe, earlier);
                let below = high.saturating_sub(stride);
                probe = match proved(&core) {
                    too_early if too_early < low => below.max(low.midpoint(high)),
                    likely => likely.min(below).max(low),
                };
            }
            Judgement::Explained(_) => {
                low = probe + 1;
                let likely = before_last_end.take().filter(|likely| (low..high).contains(likely));
                probe = likely.unwrap_or(low.midpoint(high).min(probe + stride));
            }
        }
        stride = ends.len().min(2 * stride);
    }
    Decision::Refuted { event: ends[high], core, is_first: high <= low, proof: None }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use super::*;
    use crate::{formats::jepsen::read_queues, partition, specifications::queue::Queues};

    #[test]
    fn the_end_of_a_long_drain_is_found_at_once_and_a_stop_is_heeded() {
        let elements: String = (0..500).map(|element| format!("{element} ")).collect();
        let text = format!("0 :invoke :drain nil\n0 :ok :drain #{{{elements}}}\n");
        let history = read_queues(&text).unwrap().history;
        let queues = Queues::default();
        let parts = partition::divide(&queues, &history);
        let last = parts[0].operations.iter().filter_map(PartOperation::ended).max().unwrap();
        for is_stopped in [false, true] {
            let judged = Cell::new(0);
            let judge = |event| {
                judged.set(judged.get() + 1);
                if event < last { Judgement::Explained(Vec::new()) } else { Judgement::Refuted(vec![7]) }
            };
            let decision = conclude(&parts[0], &AtomicBool::new(is_stopped), &judge);
            let Decision::Refuted { event, is_first, .. } = decision else { panic!("{decision:?}") };
            assert_eq!((event, is_first), (last, !is_stopped));
            assert_eq!(judged.get(), if is_stopped { 1 } else { 3 });
        }
    }
}
