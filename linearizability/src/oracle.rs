//! A reference checker that tries every order, adding one operation at a time. It uses no hints and
//! shares no code with the main search.
//!
//! The tests compare all other checking algorithms against this oracle. It is also used to confirm
//! a violation before it is reported, so that a bug in the search does not cause a false positive.
//!
//! The oracle skips two kinds of orders:
//!
//! - It does not extend an order if it has already tried one with the same completed operations,
//!   the same final state, and a subset of the same unanswered operations. Any continuation of the
//!   new order would also be a valid continuation of the earlier one.
//! - Identical unanswered operations are interchangeable, so they are only tried in invocation
//!   order.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicBool, Ordering},
};

use crate::{
    hash::Interner,
    history::{Ending, Event, EventKind, EventNumber, Operation, OperationId},
    sort,
    specification::{HistoryOf, Keys, OperationOf, Specification},
    states::{INITIAL, Reached, States, StatesOf},
};

/// Returns the first event at which the history stops being linearizable, if any. The search is
/// unbounded, so use this only for histories with a few operations.
pub fn first_violation<S: Specification>(spec: &S, history: &HistoryOf<S>) -> Option<EventNumber> {
    let ends = |event: &&Event| matches!(event.kind, EventKind::Complete | EventKind::Fail);
    let mut candidates = history.events().iter().filter(ends).map(|event| event.number);
    let operations: Vec<_> = history.operations().iter().collect();
    let unlimited =
        Limits { steps: u64::MAX, attempts: u64::MAX, bytes: u64::MAX, stop: &AtomicBool::new(false) };
    let (store_of, keys) = stores(spec, &operations);
    candidates.find(|&last| {
        let mut states = StatesOf::new(spec, &keys[0], &operations);
        let stores = keys.iter().map(|keys| states.number(spec.initial(keys))).collect();
        let orders = Orders::new(&mut states, &|position| store_of[position], last, &|_| true);
        orders.try_all(&mut states, stores, unlimited) == Tried::NoneExplains
    })
}

/// The most steps for confirming a violation. This is enough for a few dozen operations, a dozen of
/// them unanswered.
const CONFIRMATION_STEPS: u64 = 30_000;
/// The most attempts at a step. Among thousands of operations, most may be impossible or change
/// nothing.
const CONFIRMATION_ATTEMPTS: u64 = 100 * CONFIRMATION_STEPS;
/// The bytes of a call in a set of calls, with the copies that are kept of the set.
const BYTES_OF_CALL: u64 = 32;

/// Whether the operations of one part of a history can be explained up to an event. The outcomes of
/// operations that are not `kept` count as unknown.
pub(crate) fn explain(
    states: &mut dyn States,
    last: EventNumber,
    kept: &dyn Fn(OperationId) -> bool,
    bytes: u64,
    stop: &AtomicBool,
) -> Tried {
    let limits = Limits { steps: CONFIRMATION_STEPS, attempts: CONFIRMATION_ATTEMPTS, bytes, stop };
    Orders::new(states, &|_| 0, last, kept).try_all(states, vec![INITIAL], limits)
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
struct Orders {
    /// The calls, sorted by answer; unanswered ones come last, sorted by invocation.
    calls: Vec<Candidate>,
    /// For each answered call: the earliest invocation among it and the later ones.
    earliest: Vec<EventNumber>,
    /// Groups of equal unanswered calls, each sorted by invocation. The groups are sorted by their
    /// first calls.
    twins: Vec<Vec<usize>>,
}

/// A call: an operation that may be part of an order.
struct Candidate {
    position: usize,
    invoked: EventNumber,
    answer: Option<EventNumber>,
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

impl Orders {
    /// The outcomes of operations that are not `kept` count as unknown.
    fn new(
        states: &mut dyn States,
        store_of: &dyn Fn(usize) -> usize,
        last: EventNumber,
        kept: &dyn Fn(OperationId) -> bool,
    ) -> Self {
        let call = |position: usize| {
            let Operation { id, invoked, ending, .. } = states.operation(position);
            let answer = match ending {
                Ending::Completed { event, .. } => Some(event),
                Ending::Failed { event } if event <= last && kept(id) => return None,
                Ending::Open | Ending::Failed { .. } | Ending::Abandoned { .. } => None,
            };
            let answer = answer.filter(|event| *event <= last && kept(id));
            (invoked <= last).then(|| Candidate { position, invoked, answer, store: store_of(position) })
        };
        let mut calls: Vec<_> = (0..states.count()).filter_map(call).collect();
        sort::by_number(&mut calls, |call| call.answer.map_or(u64::MAX, |event| event.0));
        let answered = calls.partition_point(|call| call.answer.is_some());
        let mut earliest: Vec<_> = calls[..answered].iter().map(|call| call.invoked).collect();
        for place in (1..answered).rev() {
            earliest[place - 1] = earliest[place - 1].min(earliest[place]);
        }
        let mut twins = Vec::<Vec<_>>::new();
        for (place, call) in calls.iter().enumerate().skip(answered) {
            let input = states.input(call.position);
            twins.resize_with(twins.len().max(input + 1), Vec::new);
            twins[input].push(place);
        }
        Self { calls, earliest, twins }
    }

    /// Tries the orders until one explains every answer. `stores` are the initial states.
    fn try_all(&self, states: &mut dyn States, stores: Vec<u32>, mut limits: Limits<'_>) -> Tried {
        let nothing = Beginning { explained: 0, ahead: BTreeSet::new(), stores };
        let mut to_continue = vec![(nothing, BTreeSet::new())];
        let mut tried = Tries::default();
        while let Some((beginning, unanswered)) = to_continue.pop() {
            if beginning.explained == self.earliest.len() {
                return Tried::OneExplains;
            }
            for place in self.next(&beginning, &unanswered) {
                let call = &self.calls[place];
                states.enter(beginning.stores[call.store]);
                let attempts = states.attempts();
                if limits.attempts < attempts || limits.stop.load(Ordering::Relaxed) {
                    return Tried::Spent;
                }
                limits.attempts -= attempts;
                for Reached { state, bytes, .. } in states.next(call.position, call.answer.is_some()) {
                    let calls = (beginning.ahead.len() + unanswered.len()) as u64;
                    let bytes = bytes + calls * BYTES_OF_CALL;
                    if limits.steps == 0 || limits.bytes < bytes {
                        return Tried::Spent;
                    }
                    limits = Limits { steps: limits.steps - 1, bytes: limits.bytes - bytes, ..limits };
                    let (mut longer, mut unanswered) = (beginning.clone(), unanswered.clone());
                    longer.stores[call.store] = state;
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
        let first_answer = self.calls[*explained].answer.expect("it is one with an answer");
        let answered = self.earliest.partition_point(|&earliest| earliest < first_answer);
        let is_invoked = |place: &usize| self.calls[*place].invoked < first_answer;
        let begun = self.twins.iter().take_while(|twins| is_invoked(&twins[0]));
        let first = begun.filter_map(|twins| twins.iter().copied().find(|place| !unanswered.contains(place)));
        let mut next: Vec<_> = (*explained..answered).filter(|place| !ahead.contains(place)).collect();
        next.extend(first);
        next.retain(is_invoked);
        sort::by_number(&mut next, |&place| place as u64);
        next.reverse();
        next
    }
}

/// The store that each operation uses, and the keys of each store. There is one store for all keys
/// if some operation concerns several, otherwise one for each key.
pub(crate) fn stores<S: Specification>(
    spec: &S,
    operations: &[&OperationOf<S>],
) -> (Vec<usize>, Vec<Vec<S::Key>>) {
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
    if single.len() < operations.len() || keys.is_empty() {
        return (vec![0; operations.len()], vec![keys]);
    }
    let store_of = single.iter().map(|key| keys.binary_search(key).expect("all keys are here"));
    (store_of.collect(), keys.iter().map(|key| vec![key.clone()]).collect())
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
