//! Generates random histories for the tests.

use std::collections::BTreeMap;

use rand_xoshiro::{
    SplitMix64,
    rand_core::{Rng as _, SeedableRng as _},
};

use crate::{
    history::{ClientId, History, OperationId},
    specification::{Keys, Specification, narrowed},
};

/// Numbers that follow from a seed.
#[derive(Clone, Debug)]
pub(crate) struct Random(SplitMix64);

impl Random {
    /// Starts with this seed.
    pub(crate) fn new(seed: u64) -> Self {
        Self(SplitMix64::seed_from_u64(seed))
    }

    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        self.0.next_u64() % bound
    }

    pub(crate) fn one_in(&mut self, bound: u64) -> bool {
        self.below(bound) == 0
    }

    pub(crate) fn pick<'a, T>(&mut self, options: &'a [T]) -> &'a T {
        &options[usize::try_from(self.below(options.len() as u64)).unwrap()]
    }
}

/// A specification with random operations and answers.
pub(crate) trait Workload: Specification {
    /// All keys of the operations, sorted.
    fn all_keys(&self) -> Vec<Self::Key>;
    /// A random operation. `number` is unique within the history.
    fn random_input(&self, random: &mut Random, number: u64) -> Self::Input;
    /// A random answer of the right kind.
    fn random_output(&self, random: &mut Random, input: &Self::Input) -> Self::Output;
    /// The answer as the history records it, which may have less detail.
    fn recorded(&self, _random: &mut Random, output: Self::Output) -> Self::Output {
        output
    }
}

/// The open operation of a client while a history is generated.
struct OpenCall<S: Specification> {
    id: OperationId,
    input: S::Input,
    /// The store's answer, once the operation took effect.
    output: Option<S::Output>,
}

/// The shape of a random history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Shape {
    pub(crate) clients: u64,
    pub(crate) operations: u64,
    /// One in this number of answers is random.
    pub(crate) lies: Option<u64>,
    /// One in this number of operations is abandoned.
    pub(crate) abandoned: Option<u64>,
    /// Of the operations that had no effect so far, one in this number fails.
    pub(crate) failed: Option<u64>,
}

impl Shape {
    /// Up to 4 clients and 9 operations. A third of the histories has no random answers, a third
    /// some, and a third only random ones. A quarter of the operations has no answer.
    pub(crate) fn small(random: &mut Random) -> Self {
        Self {
            clients: 1 + random.below(4),
            operations: 2 + random.below(6) + random.below(3),
            lies: *random.pick(&[None, Some(6), Some(1)]),
            abandoned: Some(5),
            failed: Some(10),
        }
    }
}

/// The content of the keys while a history is generated: one store for all keys, or one for each.
struct Store<'w, W: Workload> {
    workload: &'w W,
    stores: BTreeMap<Option<W::Key>, W::State>,
    merged: bool,
}

impl<'w, W: Workload> Store<'w, W> {
    fn new(workload: &'w W, inputs: &[W::Input]) -> Self {
        let merged = inputs.iter().any(|input| !matches!(workload.keys(input), Keys::One(_)));
        Self { workload, stores: BTreeMap::new(), merged }
    }

    fn take_effect(&mut self, random: &mut Random, input: &W::Input) -> Option<W::Output> {
        let key = match self.workload.keys(input) {
            Keys::One(key) if !self.merged => Some(key),
            Keys::One(_) | Keys::Several(_) | Keys::All => None,
        };
        let keys = key.clone().map_or_else(|| self.workload.all_keys(), |key| vec![key]);
        let state = self.stores.entry(key).or_insert_with(|| self.workload.initial(&keys));
        let outcomes = self.workload.apply(state, input).into_vec();
        if outcomes.is_empty() {
            return None;
        }
        let (output, next) = random.pick(&outcomes).clone();
        *state = narrowed(self.workload, next, Some(&output));
        Some(output)
    }
}

/// A history with the answers of a correct store, except for the random answers, some of which
/// happen to be correct.
pub(crate) fn random_history<W: Workload>(
    workload: &W,
    random: &mut Random,
    shape: Shape,
) -> History<W::Input, W::Output> {
    let inputs: Vec<_> = (0..shape.operations).map(|number| workload.random_input(random, number)).collect();
    let mut store = Store::new(workload, &inputs);
    let mut inputs = inputs.into_iter();
    let mut history = History::default();
    let mut open = BTreeMap::<u64, OpenCall<W>>::new();
    let mut late: Vec<W::Input> = Vec::new();
    let mut next_client = BTreeMap::new();
    let one_in = |random: &mut Random, bound: Option<u64>| bound.is_some_and(|bound| random.one_in(bound));
    for _ in 0..6 * shape.operations {
        let client = random.below(shape.clients);
        let Some(call) = open.get_mut(&client) else {
            let Some(input) = inputs.next() else { continue };
            let client_id = *next_client.entry(client).or_insert(client);
            let id = history.invoke(ClientId(client_id), input.clone(), 0).unwrap();
            open.insert(client, OpenCall { id, input, output: None });
            continue;
        };
        if !late.is_empty() && random.one_in(6) {
            let place = usize::try_from(random.below(late.len() as u64)).unwrap();
            store.take_effect(random, &late.swap_remove(place));
        }
        if call.output.is_none() && !random.one_in(3) {
            call.output = store.take_effect(random, &call.input);
            continue;
        }
        if one_in(random, shape.abandoned) {
            history.abandon(call.id).unwrap();
            late.extend(call.output.is_none().then(|| call.input.clone()));
        } else if let Some(output) = call.output.take() {
            let lie = one_in(random, shape.lies);
            let output = if lie { workload.random_output(random, &call.input) } else { output };
            history.complete(call.id, workload.recorded(random, output), 0).unwrap();
        } else if one_in(random, shape.failed) {
            history.fail(call.id).unwrap();
        } else {
            continue;
        }
        open.remove(&client);
    }
    history
}
