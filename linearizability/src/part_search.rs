//! Searches one part of a history to decide whether it is linearizable and, if it is not, to find
//! the first event that cannot be explained.

use crate::{
    model::StateId,
    partition::{End, Part, PartOperation},
    problem::{Call, NEVER, Problem},
    search::{self, Allowance, Foresight, Reductions, Searched, Spending, Step, Stuck},
    semantics::Model,
    verdict::UnknownReason,
};

/// The search for one part, which may take several rounds.
pub(crate) struct PartSearch<'p> {
    pub(crate) part: &'p Part<'p>,
    reductions: Reductions,
    model: Model<'p>,
    /// The events of answers and failures, in order. A violation can only begin at one of these.
    ends: Vec<u32>,
}

/// The result of a round.
#[derive(Debug)]
pub(crate) enum Round {
    /// Everything up to the requested event can be explained, in this order of operations. The
    /// order names them by their positions in the part.
    Explained(Vec<Step>),
    /// There is a violation.
    Violated(Narrowed),
    /// The limits of the round were too low.
    Spent(UnknownReason),
}

/// A violation, and the range of ends between which its first event lies.
#[derive(Clone, Debug)]
pub(crate) struct Narrowed {
    low: usize,
    high: usize,
    /// The distance of the next probe from `low`.
    stride: usize,
    /// The result of the search up to `high`.
    pub(crate) stuck: Stuck,
}

impl Narrowed {
    /// Whether the first event is known.
    pub(crate) fn is_exact(&self) -> bool {
        self.low == self.high
    }
}

impl<'p> PartSearch<'p> {
    pub(crate) fn new(part: &'p Part<'p>, reductions: Reductions) -> Self {
        let mut ends: Vec<_> = part.operations.iter().filter_map(PartOperation::ended).collect();
        ends.sort_unstable();
        Self { part, reductions, model: part.semantics.model(), ends }
    }

    /// What has to be placed to explain the history up to the event `last`. Operations that are not
    /// `kept` count as unanswered.
    fn calls(&self, last: u32, kept: &dyn Fn(u32) -> bool) -> Vec<Call> {
        let begun = (0..).zip(&self.part.operations).take_while(|(_, operation)| operation.invoked <= last);
        let call = |(name, operation): (u32, &PartOperation)| {
            let (answered, unanswered) = self.model.classes[name as usize];
            let (class, returned) = match operation.returned(last) {
                Some(returned) if kept(name) => (answered, returned),
                Some(_) | None if operation.has_failed(last) && kept(name) => return None,
                Some(_) | None => (unanswered, NEVER),
            };
            Some(Call { name, class, invoked: operation.invoked, returned })
        };
        begun.filter_map(call).collect()
    }

    /// Searches the history up to the event `last`. Operations that are not `kept` count as
    /// unanswered.
    pub(crate) fn search(
        &mut self,
        last: u32,
        allowance: Allowance<'_>,
        kept: &dyn Fn(u32) -> bool,
    ) -> (Searched, Spending) {
        let calls = self.calls(last, kept);
        if allowance.bytes < Problem::bytes_in_progress(&calls) {
            return (Searched::Spent(UnknownReason::Bytes { budget: allowance.bytes }), Spending::default());
        }
        let Model { rules, known, root, .. } = &mut self.model;
        let problem = Problem::new(&**rules, known, *root, calls);
        search::search(&mut **rules, known, &problem, self.reductions, allowance)
    }

    /// Tries to explain everything up to the event `last`.
    pub(crate) fn explain(&mut self, last: u32, allowance: Allowance<'_>) -> (Round, Spending) {
        let (outcome, mut spending) = self.search(last, allowance, &|_| true);
        let round = match outcome {
            Searched::Order(steps) => Round::Explained(steps),
            Searched::Spent(reason) => Round::Spent(reason),
            Searched::Stuck(stuck) => {
                let high = self.ends.partition_point(|&end| end <= last) - 1;
                let mut narrowed = self.narrowed(stuck, 0, high);
                let rest = Allowance { nodes: allowance.nodes.saturating_sub(spending.nodes), ..allowance };
                let more = self.narrow(&mut narrowed, rest);
                spending =
                    Spending { nodes: spending.nodes + more.nodes, bytes: spending.bytes.max(more.bytes) };
                Round::Violated(narrowed)
            }
        };
        (round, spending)
    }

    /// A violation that a search up to the end `high` has found. Its first event is not earlier
    /// than `low`.
    fn narrowed(&self, stuck: Stuck, low: usize, high: usize) -> Narrowed {
        let place = self.ends.partition_point(|&end| end < stuck.event);
        // The search also used the knowledge that operations failed later.
        let failed_later = |operation: &PartOperation| {
            operation.invoked < stuck.event
                && matches!(operation.end, End::Failed { event } if stuck.event < event)
        };
        let is_first = stuck.foresight == Foresight::Unused && !self.part.operations.iter().any(failed_later);
        let high = if is_first { place } else { high };
        Narrowed { low: low.max(place), high, stride: 0, stuck }
    }

    /// Looks for the first event of a violation.
    ///
    /// The event at which a search got stuck is nearly always the first, but may be too early. The
    /// search knows the later answers of operations in progress, and one of these may be the wrong
    /// one. So this searches the history up to other ends, in growing steps from the event, because
    /// the first one is close.
    pub(crate) fn narrow(&mut self, violation: &mut Narrowed, allowance: Allowance<'_>) -> Spending {
        let mut all = Spending::default();
        while violation.low < violation.high {
            let probe = (violation.low + violation.stride).min(violation.high - 1);
            let rest = Allowance { nodes: allowance.nodes.saturating_sub(all.nodes), ..allowance };
            let (outcome, spending) = self.search(self.ends[probe], rest, &|_| true);
            all = Spending { nodes: all.nodes + spending.nodes, bytes: all.bytes.max(spending.bytes) };
            match outcome {
                Searched::Order(_) => {
                    violation.low = probe + 1;
                    violation.stride = 2 * violation.stride + 1;
                }
                Searched::Stuck(stuck) => *violation = self.narrowed(stuck, violation.low, probe),
                Searched::Spent(_) => break,
            }
        }
        all
    }

    /// The earliest and the latest event that may be the first of the violation. Up to the latest
    /// one there certainly is no order.
    pub(crate) fn bounds(&self, violation: &Narrowed) -> (u32, u32) {
        (self.ends[violation.low], self.ends[violation.high])
    }

    /// The bytes that are kept from one search to the next.
    pub(crate) fn bytes(&self) -> u64 {
        self.model.rules.bytes() + self.model.known.bytes()
    }

    pub(crate) fn show_state(&self, state: StateId) -> String {
        self.model.rules.show_state(state)
    }
}
