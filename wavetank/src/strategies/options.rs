//! Proptest strategies that generate configurations and fault plans. They shrink toward fewer
//! servers and no faults.
//!
//! The harness derives each configuration from a seed, so the seed alone is enough to reproduce a
//! failure. With these strategies, proptest generates the configuration instead, and shrinks it
//! when the run fails. The report then shows only what is required to trigger the failure. The
//! random choices made during the run come from a separate seed, which is not shrunk.

use std::sync::Arc;

use proptest::{prelude::*, sample::select};
use wavetank_sim::random::{
    model::ChosenAmounts,
    swarm::{Amount, FaultModel, RunOptions},
};
use wavetank_sim::{
    cluster::implementation::Implementation,
    environment::choices::{Choices, Random},
};

/// Returns a strategy that generates run configurations. The configurations do not specify an
/// implementation, because the harness supplies one.
///
/// Some values, such as clock drift, vary between servers or clients. The variation is derived from
/// a seed, and only the largest value is shrunk.
///
/// # Panics
/// Panics if the model is not [valid](FaultModel::validate).
pub fn run_options(model: &FaultModel) -> impl Strategy<Value = RunOptions> + use<> {
    let allows_short_terms = model.allows_short_terms();
    amounts(model).prop_map(move |(mut chosen, seed)| {
        if !allows_short_terms {
            chosen.short_terms = 0;
        }
        // These need a declaration or a feature, which the implementation may lack.
        (chosen.empty_rejoins, chosen.unreachable_reports) = (0, 0);
        if chosen.lasting_fault() == Some(wavetank_process::LastingFault::CutLinks) {
            chosen.lasting_fault = 0;
        }
        RunOptions {
            programs: Vec::new(),
            ..RunOptions::of(&chosen, "", &mut Choices::new(Random::new(seed)))
        }
    })
}

/// Like [`run_options`], but excludes faults that the given implementation does not support.
///
/// # Panics
/// Panics if the model is not [valid](FaultModel::validate).
pub fn run_options_for(
    model: &FaultModel,
    program: Arc<dyn Implementation>,
) -> impl Strategy<Value = RunOptions> + use<> {
    let model = model.clone();
    amounts(&model).prop_map(move |(chosen, seed)| {
        RunOptions::supported(chosen, &model, &*program, &mut Choices::new(Random::new(seed)))
    })
}

/// The amounts of a run, and the seed for those that differ between its servers or clients.
fn amounts(model: &FaultModel) -> impl Strategy<Value = (ChosenAmounts, u64)> + use<> {
    let valid = model.validate();
    assert!(valid.is_ok(), "invalid fault model: {valid:?}");
    let model = model.clone();
    let amounts = model.amounts().into_iter().map(|(_, amount)| strategy(amount)).collect::<Vec<_>>();
    let chosen = amounts.prop_map(move |amounts| {
        let mut amounts = amounts.into_iter();
        model.choose(&mut |_, _| amounts.next().expect("there is one for each"))
    });
    (chosen, any::<u64>().no_shrink())
}

fn strategy(amount: &Amount) -> BoxedStrategy<u64> {
    match amount {
        Amount::Within(range) => range.clone().boxed(),
        Amount::Sometimes(range) => prop_oneof![Just(0), range.clone()].boxed(),
        Amount::OneOf(amounts) => select(amounts.clone()).boxed(),
    }
}
