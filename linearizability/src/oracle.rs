//! The oracle: tries every order, one operation after the other. It uses no hints and shares no
//! code with the search.
//!
//! The tests compare every other way of checking with it. It also has to confirm a violation before
//! the violation is reported, so that a mistake in the search cannot accuse a correct store.
//!
//! The oracle skips two kinds of orders:
//!
//! - An order is not continued if a similar one was already tried. The earlier order has the same
//!   answered operations, the same final state, and all or some of the same unanswered operations,
//!   but no others. Whatever can follow the new order can also follow the earlier one.
//! - Of equal unanswered operations, the one that was invoked first takes effect first, because
//!   they could change places.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicBool, Ordering},
};

use crate::{
    hash::Interner,
    history::{Ending, Event, EventKind, EventNumber, Operation, OperationId},
    sort,
    specification::{HistoryOf, Keys, Specification},
};

/// The first event up to which no order explains the history, if there is one. This has no limits,
/// so use it for histories of a few operations only.
pub fn first_violation<S: Specification>(spec: &S, history: &HistoryOf<S>) -> Option<EventNumber> {
    let ends = |event: &&Event| matches!(event.kind, EventKind::Complete | EventKind::Fail);
    let mut candidates = history.events().iter().filter(ends).map(|event| event.number);
    let operations: Vec<_> = history.operations().iter().collect();
    let unlimited =
        Limits { steps: u64::MAX, attempts: u64::MAX, bytes: u64::MAX, stop: &AtomicBool::new(false) };
    candidates.find(|&last| {
        Orders::new(spec, &operations, last, &|_| true).try_all(unlimited) == Tried::NoneExplains
    })
}

/// The most steps for confirming a violation. This is enough for a few dozen operations, a dozen of
/// them unanswered.
const CONFIRMATION_STEPS: u64 = 30_000;
/// The most attempts at a step. Among thousands of operations, most may be impossible or change
/// nothing.
const CONFIRMATION_ATTEMPTS: u64 = 100 * CONFIRMATION_STEPS;
/// An attempt copies a state. It counts once more for each time that the state has this many bytes.
const BYTES_OF_ATTEMPT: u64 = 128;
/// The bytes of a call in a set of calls, with the copies that are kept of the set.
const BYTES_OF_CALL: u64 = 32;

/// The number of attempts that it counts as to apply an operation to this state.
pub(crate) fn attempts_for<S: Specification>(spec: &S, state: &S::State) -> u64 {
    1 + spec.state_bytes(state) / BYTES_OF_ATTEMPT
}

/// Whether some operations of a history can be explained up to an event. The outcomes of operations
/// that are not `kept` count as unknown.
pub(crate) fn explain<'a, S: Specification<Input: 'a, Output: 'a>>(
    spec: &S,
    operations: impl Iterator<Item = &'a Operation<S::Input, S::Output>>,
    last: EventNumber,
    kept: &dyn Fn(OperationId) -> bool,
    bytes: u64,
    stop: &AtomicBool,
) -> Tried {
    let limits = Limits { steps: CONFIRMATION_STEPS, attempts: CONFIRMATION_ATTEMPTS, bytes, stop };
    Orders::new(spec, &operations.collect::<Vec<_>>(), last, kept).try_all(limits)
}

/// The result of trying orders.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tried {
    OneExplains,
    NoneExplains,
    /// A limit was reached first.
    Spent,
}

/// The limits for trying orders.
#[derive(Clone, Copy)]
struct Limits<'a> {
    /// Steps: each adds an operation to an order.
    steps: u64,
    /// Attempts: each applies an operation to see whether it can come next.
    attempts: u64,
    /// The bytes of all states and sets of calls.
    bytes: u64,
    stop: &'a AtomicBool,
}

/// All orders of the operations up to an event.
struct Orders<'a, S: Specification> {
    spec: &'a S,
    /// The calls, sorted by answer; unanswered ones come last, sorted by invocation.
    calls: Vec<Call<'a, S>>,
    /// For each answered call: the earliest invocation among it and the later ones.
    earliest: Vec<EventNumber>,
    /// Groups of equal unanswered calls, each sorted by invocation. The groups are sorted by their
    /// first calls.
    twins: Vec<Vec<usize>>,
    /// The initial states: one for all keys if some operation concerns several, otherwise one for
    /// each key.
    stores: Vec<S::State>,
}

struct Call<'a, S: Specification> {
    input: &'a S::Input,
    invoked: EventNumber,
    answer: Option<(EventNumber, &'a S::Output)>,
    store: usize,
}

/// The state of the search after the first operations of an order.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Beginning {
    /// How many of the first answers are explained.
    explained: usize,
    /// The other answered calls in the order.
    ahead: BTreeSet<usize>,
    /// The states of the stores, by number.
    stores: Vec<u32>,
}

impl<'a, S: Specification> Orders<'a, S> {
    /// The outcomes of operations that are not `kept` count as unknown.
    fn new(
        spec: &'a S,
        operations: &[&'a Operation<S::Input, S::Output>],
        last: EventNumber,
        kept: &dyn Fn(OperationId) -> bool,
    ) -> Self {
        let (store_of, stores) = stores(spec, operations);
        let call = |(operation, store): (&&'a Operation<_, _>, usize)| {
            let Operation { id, client: _, input, invoked, invoked_at_ns: _, ending } = *operation;
            let answer = match ending {
                Ending::Completed { event, at_ns: _, output } => Some((*event, output)),
                Ending::Failed { event } if *event <= last && kept(*id) => return None,
                Ending::Open | Ending::Failed { .. } | Ending::Abandoned { .. } => None,
            };
            let answer = answer.filter(|(event, _)| *event <= last && kept(*id));
            (*invoked <= last).then_some(Call { input, invoked: *invoked, answer, store })
        };
        let mut calls: Vec<_> = operations.iter().zip(store_of).filter_map(call).collect();
        sort::by_number(&mut calls, |call| call.answer.map_or(u64::MAX, |(event, _)| event.0));
        let answered = calls.partition_point(|call| call.answer.is_some());
        let mut earliest: Vec<_> = calls[..answered].iter().map(|call| call.invoked).collect();
        for place in (1..answered).rev() {
            earliest[place - 1] = earliest[place - 1].min(earliest[place]);
        }
        let (mut inputs, mut twins) = (Interner::default(), Vec::<Vec<_>>::new());
        for (place, call) in calls.iter().enumerate().skip(answered) {
            let input = inputs.intern(call.input) as usize;
            twins.resize_with(inputs.values().len(), Vec::new);
            twins[input].push(place);
        }
        Self { spec, calls, earliest, twins, stores }
    }

    /// Tries the orders until one explains every answer.
    fn try_all(&self, mut limits: Limits<'_>) -> Tried {
        let mut states = Interner::default();
        let stores = self.stores.iter().map(|state| states.intern(state.clone())).collect();
        let nothing = Beginning { explained: 0, ahead: BTreeSet::new(), stores };
        let mut to_continue = vec![(nothing, BTreeSet::new())];
        let mut tried = Tries::default();
        while let Some((beginning, unanswered)) = to_continue.pop() {
            if beginning.explained == self.earliest.len() {
                return Tried::OneExplains;
            }
            for place in self.next(&beginning, &unanswered) {
                let call = &self.calls[place];
                let state = states.value(beginning.stores[call.store]).clone();
                let attempts = attempts_for(self.spec, &state);
                if limits.attempts < attempts || limits.stop.load(Ordering::Relaxed) {
                    return Tried::Spent;
                }
                limits.attempts -= attempts;
                for (output, next) in self.spec.apply(&state, call.input) {
                    let is_possible = match call.answer {
                        Some((_, told)) => self.spec.agrees(&output, told),
                        None => next != state,
                    };
                    if !is_possible {
                        continue;
                    }
                    let calls = (beginning.ahead.len() + unanswered.len()) as u64;
                    let bytes = self.spec.state_bytes(&next) + calls * BYTES_OF_CALL;
                    if limits.steps == 0 || limits.bytes < bytes {
                        return Tried::Spent;
                    }
                    limits = Limits { steps: limits.steps - 1, bytes: limits.bytes - bytes, ..limits };
                    let (mut longer, mut unanswered) = (beginning.clone(), unanswered.clone());
                    longer.stores[call.store] = states.intern(next);
                    if call.answer.is_some() {
                        longer.explain(place);
                    } else {
                        unanswered.insert(place);
                    }
                    if tried.is_new(&longer, &unanswered) {
                        to_continue.push((longer, unanswered));
                    }
                }
            }
        }
        Tried::NoneExplains
    }

    /// The calls that can come next: those invoked before the first unexplained answer. They are
    /// returned in reverse, because the last one is tried first.
    fn next(&self, beginning: &Beginning, unanswered: &BTreeSet<usize>) -> Vec<usize> {
        let Beginning { explained, ahead, stores: _ } = beginning;
        let (first_answer, _) = self.calls[*explained].answer.expect("it is one with an answer");
        let answered = self.earliest.partition_point(|&earliest| earliest < first_answer);
        let is_invoked = |place: &usize| self.calls[*place].invoked < first_answer;
        let begun = self.twins.iter().take_while(|twins| is_invoked(&twins[0]));
        let first = begun.filter_map(|twins| twins.iter().copied().find(|place| !unanswered.contains(place)));
        let mut next: Vec<_> = (*explained..answered).filter(|place| !ahead.contains(place)).collect();
        next.extend(first);
        next.retain(is_invoked);
        next.sort_unstable();
        next.reverse();
        next
    }
}

/// The store that each operation uses, and the initial states of the stores.
fn stores<S: Specification>(
    spec: &S,
    operations: &[&Operation<S::Input, S::Output>],
) -> (Vec<usize>, Vec<S::State>) {
    let (mut single, mut keys) = (Vec::new(), BTreeSet::new());
    for operation in operations {
        match spec.keys(&operation.input) {
            Keys::One(key) => single.push(key),
            Keys::Several(several) => keys.extend(several),
            Keys::All => (),
        }
    }
    keys.extend(single.iter().cloned());
    let keys: Vec<_> = keys.into_iter().collect();
    if single.len() < operations.len() {
        return (vec![0; operations.len()], vec![spec.initial(&keys)]);
    }
    let store_of = single.iter().map(|key| keys.binary_search(key).expect("all keys are here"));
    (store_of.collect(), keys.iter().map(|key| spec.initial(std::slice::from_ref(key))).collect())
}

impl Beginning {
    /// Adds an answered call.
    fn explain(&mut self, place: usize) {
        self.ahead.insert(place);
        while self.ahead.remove(&self.explained) {
            self.explained += 1;
        }
    }
}

/// The beginnings that were tried.
#[derive(Default)]
struct Tries {
    beginnings: Interner<Beginning>,
    /// For each beginning: the sets of unanswered calls with which it was tried.
    unanswered: Vec<Vec<BTreeSet<usize>>>,
}

impl Tries {
    /// Whether a beginning was not yet tried with these unanswered calls or with some of them.
    fn is_new(&mut self, beginning: &Beginning, unanswered: &BTreeSet<usize>) -> bool {
        let number = self.beginnings.intern(beginning.clone()) as usize;
        if number == self.unanswered.len() {
            self.unanswered.push(Vec::new());
        }
        let tried = &mut self.unanswered[number];
        let is_new = !tried.iter().any(|fewer| fewer.is_subset(unanswered));
        if is_new {
            tried.push(unanswered.clone());
        }
        is_new
    }
}
