//! Checks a complete history by splitting it into parts, checking each part, and combining the
//! results.

use std::{
    iter, mem,
    sync::atomic::{AtomicBool, Ordering},
};

use crate::{
    core_operations, fast,
    hash::Members,
    history::{EventNumber, OperationId},
    oracle::{self, Tried},
    part_search::{Narrowed, PartSearch, Round},
    partition::{self, Part, bare, ended},
    proof,
    reason::reason,
    search::{Allowance, NEVER_STOPPED, Reductions, Searched, Spending, Step, Stuck},
    sort,
    specification::{HistoryOf, Specification},
    story,
    verdict::{Budget, Confirmation, Cost, Precision, Report, Story, UnknownReason, Verdict, Violation},
    witness::verify_witness,
};

/// Checks whether a history is linearizable.
///
/// # Panics
/// Panics if the verifier rejects the order that the checker found, if one of the specification's
/// hints turns out to be wrong, or if an operation has no key.
pub fn check<S: Specification>(spec: &S, history: &HistoryOf<S>, budget: Budget) -> Report {
    check_with(spec, history, budget, Options::default(), &NEVER_STOPPED)
}

/// Checks a history, stopping early once `stop` is set (for example, by a timeout thread).
///
/// If the check finishes in time, the result is the same as that of [`check`]. Otherwise the
/// verdict is [`Unknown`](Verdict::Unknown), and the number of nodes searched so far is reported as
/// the budget. If `stop` is set while a violation is being explained, the violation may have a
/// larger core and may be unconfirmed.
///
/// # Panics
/// Panics under the same conditions as [`check`].
pub fn check_until<S: Specification>(
    spec: &S,
    history: &HistoryOf<S>,
    budget: Budget,
    stop: &AtomicBool,
) -> Report {
    check_with(spec, history, budget, Options::default(), stop)
}

/// Checks a history, trying a candidate order first, such as the order of a replicated log.
///
/// If the candidate explains every response, it becomes the witness and no search is needed.
/// Otherwise the candidate may simply be wrong, so the history is checked as usual.
///
/// # Panics
/// Panics under the same conditions as [`check`].
pub fn check_with_candidate<S: Specification>(
    spec: &S,
    history: &HistoryOf<S>,
    candidate: Vec<OperationId>,
    budget: Budget,
) -> Report {
    if verify_witness(spec, history, &candidate).is_err() {
        return check(spec, history, budget);
    }
    let parts = partition::divide(spec, history);
    let cost = Cost { fast_keys: parts.len() as u64, ..Cost::default() };
    let verdict = Verdict::Linearizable { witness: candidate };
    Report { verdict, cost, merged_keys: merged_keys(&parts) }
}

/// Options for tests. They must not change a verdict.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Options {
    pub(crate) reductions: Reductions,
    /// Whether parts may be decided without a search.
    pub(crate) fast_paths: bool,
}

impl Default for Options {
    fn default() -> Self {
        Self { reductions: Reductions::ALL, fast_paths: true }
    }
}

pub(crate) fn check_with<S: Specification>(
    spec: &S,
    history: &HistoryOf<S>,
    budget: Budget,
    options: Options,
    stop: &AtomicBool,
) -> Report {
    let parts = partition::divide(spec, history);
    let report = check_parts(&parts, bare(history.events().len() as u64), budget, options, stop);
    if let Verdict::Linearizable { witness } = &report.verdict {
        let certificate = verify_witness(spec, history, witness);
        assert!(certificate.is_ok(), "the verifier rejected the order that was found: {certificate:?}");
    }
    report
}

/// Checks the parts of a history whose last event is `end`.
fn check_parts(parts: &[Part<'_>], end: u32, budget: Budget, options: Options, stop: &AtomicBool) -> Report {
    let mut check = Check::new(parts, end, budget, options, stop);
    check.decide();
    let (verdict, cost) = check.into_verdict();
    Report { verdict, cost, merged_keys: merged_keys(parts) }
}

fn merged_keys(parts: &[Part<'_>]) -> Vec<Vec<String>> {
    let merged = parts.iter().filter(|part| 1 < part.semantics.keys());
    merged.map(|part| part.semantics.show_keys()).collect()
}

/// Works on each part, on the threads of the caller's rayon pool.
fn side_by_side<'p>(parts: &mut [&mut Judged<'p>], work: &(dyn Fn(&mut Judged<'p>) + Sync)) {
    match parts {
        [] => (),
        [part] => work(part),
        _ => {
            let (first, second) = parts.split_at_mut(parts.len() / 2);
            rayon_core::join(|| side_by_side(first, work), || side_by_side(second, work));
        }
    }
}

/// The nodes for each part in the first round. Every further round allows [`ROUND_FACTOR`] times as
/// many, so that an easy violation is found before hard parts are finished.
const FIRST_ROUND_NODES: u64 = 1_000;
/// See [`FIRST_ROUND_NODES`].
const ROUND_FACTOR: u64 = 4;
/// The most nodes for finding an earlier event, if a violation was found without a search. This
/// should stay fast.
const EARLIER_EVENT_NODES: u64 = 100_000;
/// The most parts that are searched at the same time, whatever the number of threads, because they
/// share the memory budget.
const AT_THE_SAME_TIME: usize = 8;

/// The state of a check.
struct Check<'p> {
    stop: &'p AtomicBool,
    budget: Budget,
    reductions: Reductions,
    cost: Cost,
    /// The last event of the history.
    end: u32,
    parts: Vec<Judged<'p>>,
}

/// A part of the history, and what is known about it.
struct Judged<'p> {
    part: &'p Part<'p>,
    /// The search, created when it is needed. Most parts need none.
    search: Option<Box<PartSearch<'p>>>,
    status: Status,
    /// The cost of the latest round.
    spending: Spending,
}

#[derive(Debug)]
enum Status {
    /// The search has not begun.
    Open,
    /// The search has reached a limit, with this limit of memory.
    Spent { reason: UnknownReason, bytes: u64 },
    /// All events up to the earliest violation, or up to the end, can be explained.
    Explained(Vec<Step>),
    /// The search has found a bad event.
    Violated(Narrowed),
    /// A fast path found a bad event, and operations that prove it. If there may be an earlier one,
    /// `earlier` is the number of nodes that may still be searched for it.
    Refuted { event: u32, core: Vec<u32>, earlier: Option<u64>, proof: Option<fast::Proof> },
}

impl<'p> Judged<'p> {
    /// Searches the part for one round.
    fn attempt(&mut self, reductions: Reductions, last: u32, allowance: Allowance<'_>) -> Spending {
        let search = self.search.get_or_insert_with(|| Box::new(PartSearch::new(self.part, reductions)));
        if let Status::Refuted { event, earlier, .. } = &mut self.status
            && let Some(nodes) = *earlier
        {
            let allowance = Allowance { nodes: allowance.nodes.min(nodes), ..allowance };
            let (round, spending) = search.explain(last.min(*event - 1), allowance);
            match round {
                Round::Explained(_) => *earlier = None,
                Round::Violated(narrowed) => self.status = Status::Violated(narrowed),
                // Each round may use more than the one before, or it would only repeat the earlier
                // round.
                Round::Spent(_) => *earlier = Some(nodes.saturating_sub(spending.nodes.max(1))),
            }
            return spending;
        }
        if let Status::Violated(narrowed) = &mut self.status {
            return search.narrow(narrowed, allowance);
        }
        let (round, spending) = search.explain(last, allowance);
        self.status = match round {
            Round::Explained(steps) => Status::Explained(steps),
            Round::Violated(narrowed) => Status::Violated(narrowed),
            Round::Spent(reason) => Status::Spent { reason, bytes: allowance.bytes },
        };
        spending
    }

    /// Whether this amount of memory may be enough.
    fn fits(&self, bytes: u64) -> bool {
        !matches!(self.status, Status::Spent { reason: UnknownReason::Bytes { .. }, bytes: before } if bytes <= before)
    }

    /// The earliest and the latest event that may be the first of a violation, if there is one.
    fn bounds(&self) -> Option<(u32, u32)> {
        match &self.status {
            Status::Open | Status::Spent { .. } | Status::Explained(_) => None,
            Status::Violated(narrowed) => self.search.as_ref().map(|search| search.bounds(narrowed)),
            Status::Refuted { event, earlier: None, .. } => Some((*event, *event)),
            Status::Refuted { event, earlier: Some(_), .. } => Some((1, *event)),
        }
    }

    /// Whether further searching may give a result, given the earliest violation of all parts.
    fn is_open(&self, earliest: Option<u32>) -> bool {
        match &self.status {
            Status::Open | Status::Spent { .. } => true,
            Status::Explained(_) => false,
            Status::Refuted { earlier, .. } => earlier.is_some_and(|nodes| 0 < nodes),
            Status::Violated(_) => {
                let (low, high) = self.bounds().expect("a violation has bounds");
                low < high && earliest.is_none_or(|earliest| low < earliest)
            }
        }
    }
}

impl<'p> Check<'p> {
    fn new(parts: &'p [Part<'p>], end: u32, budget: Budget, options: Options, stop: &'p AtomicBool) -> Self {
        let open = |part| Judged { part, search: None, status: Status::Open, spending: Spending::default() };
        let mut parts: Vec<_> = parts.iter().map(open).collect();
        let try_fast_paths = |judged: &mut Judged<'_>| {
            judged.status = match fast::decide(judged.part, stop) {
                fast::Decision::Explained(steps) => Status::Explained(steps),
                fast::Decision::Refuted { event, core, is_first, proof } => Status::Refuted {
                    event,
                    core,
                    earlier: (!is_first).then_some(EARLIER_EVENT_NODES),
                    proof,
                },
                fast::Decision::NotApplicable => Status::Open,
            };
        };
        if options.fast_paths {
            side_by_side(&mut parts.iter_mut().collect::<Vec<_>>(), &try_fast_paths);
        }
        let searched_keys = parts.iter().filter(|part| part.is_open(None)).count() as u64;
        let fast_keys = parts.len() as u64 - searched_keys;
        let cost = Cost { fast_keys, searched_keys, ..Cost::default() };
        Self { stop, budget, reductions: options.reductions, cost, end, parts }
    }

    /// Searches the parts until all are decided or the budget ends.
    fn decide(&mut self) {
        let mut round_nodes = FIRST_ROUND_NODES;
        while !self.is_stopped() {
            // The earliest event up to which some part certainly has no order.
            let earliest = self.parts.iter().filter_map(Judged::bounds).map(|(_, high)| high).min();
            let open = self.parts.iter().filter(|part| part.is_open(earliest)).count() as u64;
            let left = self.budget.nodes - self.cost.nodes;
            let nodes = round_nodes.min(left.checked_div(open).unwrap_or(0));
            let bytes = self.budget.bytes / open.clamp(1, AT_THE_SAME_TIME as u64);
            if nodes == 0 || self.round(earliest, Allowance { nodes, bytes, stop: self.stop }) == 0 {
                return;
            }
            round_nodes = round_nodes.saturating_mul(ROUND_FACTOR);
        }
    }

    /// Searches every open part once, and returns how many were searched. The results depend only
    /// on the part and these arguments, not on threads.
    fn round(&mut self, earliest: Option<u32>, allowance: Allowance<'_>) -> u64 {
        // After a violation was found, only earlier events matter.
        let last = earliest.map_or(self.end, |event| event - 1);
        let has_chance = |part: &&mut Judged<'_>| part.is_open(earliest) && part.fits(allowance.bytes);
        let mut open: Vec<_> = self.parts.iter_mut().filter(has_chance).collect();
        for some in open.chunks_mut(AT_THE_SAME_TIME) {
            let reductions = self.reductions;
            side_by_side(some, &|part| part.spending = part.attempt(reductions, last, allowance));
            for part in some {
                let Spending { nodes, bytes } = part.spending;
                self.cost.nodes += nodes;
                self.cost.peak_bytes = self.cost.peak_bytes.max(bytes);
            }
        }
        open.len() as u64
    }

    fn into_verdict(mut self) -> (Verdict, Cost) {
        let violated =
            (0..self.parts.len()).filter_map(|part| Some((self.parts[part].bounds()?.1, part))).min();
        let verdict = match violated {
            Some((event, part)) => match self.violation(part, event) {
                Some(violation) => Verdict::Violation(Box::new(violation)),
                None => Verdict::Unknown {
                    reason: UnknownReason::Contradiction { event: EventNumber(u64::from(event)) },
                    undecided_keys: self.parts[part].part.semantics.show_keys(),
                },
            },
            None => self.unknown().unwrap_or_else(|| Verdict::Linearizable { witness: self.merge() }),
        };
        (verdict, self.cost)
    }

    /// The keys of all undecided parts, given the earliest violation.
    fn undecided_keys(&self, earliest: Option<u32>) -> Vec<String> {
        let open = self.parts.iter().filter(|part| part.is_open(earliest));
        open.flat_map(|part| part.part.semantics.show_keys()).collect()
    }

    fn is_stopped(&self) -> bool {
        self.stop.load(Ordering::Relaxed)
    }

    fn unknown(&self) -> Option<Verdict> {
        let nodes = if self.is_stopped() { self.cost.nodes } else { self.budget.nodes };
        let reason = self.parts.iter().find_map(|part| match part.status {
            Status::Open | Status::Spent { reason: UnknownReason::Nodes { .. }, .. } => {
                Some(UnknownReason::Nodes { budget: nodes })
            }
            Status::Spent { reason: UnknownReason::Bytes { .. }, .. } => {
                Some(UnknownReason::Bytes { budget: self.budget.bytes })
            }
            Status::Spent { reason, .. } => Some(reason),
            Status::Explained(_) | Status::Violated(_) | Status::Refuted { .. } => None,
        })?;
        Some(Verdict::Unknown { reason, undecided_keys: self.undecided_keys(None) })
    }

    /// Merges the orders of all parts into one. Each step has an event at which its operation was
    /// in progress. Sorted by these events, every operation stays between its invocation and its
    /// answer. The sort is stable, so each part keeps its order.
    fn merge(&mut self) -> Vec<OperationId> {
        let mut all = Vec::new();
        for Judged { part, status, .. } in &mut self.parts {
            if let Status::Explained(steps) = mem::replace(status, Status::Open) {
                all.extend(steps.iter().map(|step| (step.event, part.operations[step.name as usize].id)));
            }
        }
        sort::by_number(&mut all, |&(event, _)| event.into());
        all.into_iter().map(|(_, id)| id).collect()
    }

    /// Describes a violation; `None` if the second search finds an order after all.
    fn violation(&mut self, place: usize, event: u32) -> Option<Violation> {
        let mut undecided_keys = self.undecided_keys(Some(event));
        let part = self.parts[place].part;
        let keys = part.semantics.show_keys();
        let (explanation, is_first) = match mem::replace(&mut self.parts[place].status, Status::Open) {
            Status::Refuted { core, earlier, proof: Some(proof), event: _ } => {
                (self.tell_proof(part, event, core, &proof)?, earlier.is_none())
            }
            Status::Refuted { core, earlier, proof: None, event: _ } => {
                (self.explain(place, event, core, None)?, earlier.is_none())
            }
            Status::Violated(narrowed) => {
                (self.explain(place, event, ended(part, event), Some(&narrowed.stuck))?, narrowed.is_exact())
            }
            status => panic!("there is no violation in {status:?}"),
        };
        if !is_first && !undecided_keys.contains(&keys[0]) {
            undecided_keys.extend_from_slice(&keys);
        }
        let precision =
            if undecided_keys.is_empty() { Precision::Exact } else { Precision::AtMost { undecided_keys } };
        let Explanation { core, confirmation, story } = explanation;
        let core = core.iter().map(|&position| part.operations[position as usize].id).collect();
        let first_bad = EventNumber(u64::from(event));
        Some(Violation { keys, first_bad, precision, core, confirmation, story })
    }

    /// Puts the proof of a fast path into words, unless the second search contradicts it.
    fn tell_proof(
        &self,
        part: &Part<'_>,
        event: u32,
        core: Vec<u32>,
        proof: &fast::Proof,
    ) -> Option<Explanation> {
        let confirmation = match proof.tried {
            Tried::OneExplains => return None,
            Tried::NoneExplains => Confirmation::Core,
            Tried::Spent => Confirmation::Nothing,
        };
        let story = story::tell(part, event, &mut iter::empty(), &core, confirmation, &proof.reason);
        Some(Explanation { core, confirmation, story })
    }

    /// Confirms a violation, reduces its core, and looks for a reason. `stuck` is how far the search
    /// got, if it was the search that found the violation.
    fn explain(
        &mut self,
        place: usize,
        event: u32,
        mut core: Vec<u32>,
        stuck: Option<&Stuck>,
    ) -> Option<Explanation> {
        let Self { stop, reductions, .. } = *self;
        let Judged { part, search, .. } = &mut self.parts[place];
        let part = *part;
        let bytes = self.budget.bytes.min(EXPLANATION_BYTES);
        let second = SecondSearch { part, event, bytes, stop };
        let all = second.explain(&|_| true);
        if all == Tried::OneExplains {
            return None;
        }
        let is_reduced = part.operations.len() <= MAX_OPERATIONS_TO_REDUCE;
        if is_reduced {
            let search = search.get_or_insert_with(|| Box::new(PartSearch::new(part, reductions)));
            let bytes = self.budget.bytes.min(search.bytes() + EXPLANATION_BYTES);
            if stuck.is_none() {
                core = confirm(search, event, core, bytes, &second)?;
            }
            core = core_operations::reduce(search, event, core, bytes, stop);
        }
        let confirmation = second.confirm(all, &mut core)?;
        // The operations that the first sentence names are also part of the core.
        let reason = reason(part, event, &core, confirmation);
        core.extend(&reason.operations);
        sort::distinct(&mut core);
        // The search may have stopped at an earlier event because of its look-ahead. Then its
        // states are not those at this event.
        let stuck = stuck.filter(|stuck| stuck.event == event && is_reduced);
        let show = |&state| search.as_ref().expect("it has reduced the core").show_state(state);
        let mut states = stuck.map_or(&[][..], |stuck| &stuck.states).iter().map(show);
        let story = story::tell(part, event, &mut states, &core, confirmation, &reason);
        Some(Explanation { core, confirmation, story })
    }
}

/// The parts of a [`Violation`] that say why it is one.
struct Explanation {
    /// Positions in the part.
    core: Vec<u32>,
    confirmation: Confirmation,
    story: Story,
}

/// A second, independent search for an order up to the violation. A violation is not reported on
/// the word of one search.
struct SecondSearch<'a> {
    part: &'a Part<'a>,
    event: u32,
    bytes: u64,
    stop: &'a AtomicBool,
}

impl SecondSearch<'_> {
    /// Tries to explain the operations. The outcomes of those that are not `kept` count as unknown.
    fn explain(&self, kept: &dyn Fn(OperationId) -> bool) -> Tried {
        let last = EventNumber(u64::from(self.event));
        oracle::explain(&mut *self.part.semantics.states(), last, kept, self.bytes, self.stop)
    }

    fn ids(&self, core: &[u32]) -> Members<OperationId> {
        core.iter().map(|&position| self.part.operations[position as usize].id).collect()
    }

    /// Whether the operations at these positions prove the violation.
    fn prove(&self, core: &[u32]) -> Tried {
        let ids = self.ids(core);
        proof::explain(self.part, self.event, &|id| ids.contains(&id), self.bytes, self.stop)
    }

    /// How much of the violation is confirmed. `all` is the result for all operations. A core that
    /// proves nothing is replaced with all operations that had ended. `None` if there is no
    /// violation.
    fn confirm(&self, all: Tried, core: &mut Vec<u32>) -> Option<Confirmation> {
        let ids = self.ids(core);
        match (self.explain(&|id| ids.contains(&id)), all) {
            (Tried::NoneExplains, _) => Some(Confirmation::Core),
            (Tried::OneExplains, Tried::NoneExplains) => {
                *core = ended(self.part, self.event);
                Some(Confirmation::Core)
            }
            (Tried::OneExplains, _) => None,
            // With many operations, there are too many orders to try.
            (Tried::Spent, _) if self.prove(core) == Tried::NoneExplains => Some(Confirmation::Core),
            (Tried::Spent, Tried::NoneExplains) => Some(Confirmation::Violation),
            (Tried::Spent, _) => Some(Confirmation::Nothing),
        }
    }
}

/// Confirms the refutation of a fast path with the search: first with the operations that should
/// prove it, then with all operations. `None` if the search finds an order.
fn confirm(
    search: &mut PartSearch<'_>,
    event: u32,
    core: Vec<u32>,
    bytes: u64,
    second: &SecondSearch<'_>,
) -> Option<Vec<u32>> {
    let allowance = Allowance { nodes: CONFIRMATION_NODES, bytes, stop: second.stop };
    let is_kept = |position: u32| core.binary_search(&position).is_ok();
    let (outcome, _) = search.search(event, allowance, &is_kept);
    let proves = match outcome {
        Searched::Stuck(_) => true,
        Searched::Order(_) => false,
        Searched::Spent(_) => second.prove(&core) == Tried::NoneExplains,
    };
    if proves {
        return Some(core);
    }
    let (outcome, _) = search.search(event, allowance, &|_| true);
    (!matches!(outcome, Searched::Order(_))).then(|| ended(search.part, event))
}

/// The most nodes for confirming a refutation.
const CONFIRMATION_NODES: u64 = 20_000;

/// The most bytes for each search that confirms or explains a violation. The verdict is known by
/// then, and is not worth the whole budget again.
const EXPLANATION_BYTES: u64 = 48 << 20;

/// If a part has more operations, its core is not reduced.
const MAX_OPERATIONS_TO_REDUCE: usize = 20_000;
