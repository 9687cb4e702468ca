//! How much work a search may do.

use super::*;
use crate::{
    model::{Specified, Values},
    problem::{Call, NEVER},
    specification::Specification as _,
    specifications::register::{Input, Output, Registers},
    testing::Random,
};

/// With unanswered calls, each new node is compared with ever more visited ones.
#[test]
fn a_budget_of_nodes_also_limits_comparisons() {
    let spec = Registers::holding(0);
    let mut random = Random::new(1);
    let mut values = Values::new(1);
    let mut known = Known::default();
    let root = values.state(&spec, spec.initial(&[()]));
    let mut swap = || Input::CompareAndSet { key: (), expected: random.below(8), value: random.below(8) };
    let unanswered = (0..60).map(|name| (name, swap(), None, NEVER)).collect::<Vec<_>>();
    // The last answer is wrong, so every order is tried.
    let answered = (60..100).map(|name| (name, swap(), Some(Output::Swapped), 2 * name + 1));
    let wrong = (100, Input::Read(()), Some(Output::Value(9)), 201);
    let calls =
        unanswered.into_iter().chain(answered).chain([wrong]).map(|(name, input, output, returned)| Call {
            name,
            class: values.class(&spec, &mut known, &input, output.as_ref()),
            invoked: 2 * name,
            returned,
        });
    let calls = calls.collect();
    let mut rules = Specified { spec: &spec, values };
    let problem = Problem::new(&rules, &known, root, calls);
    let mut search = Search::new(&mut rules, &mut known, &problem, Reductions::ALL);
    let budget = 5_000;
    let outcome = search.find(Allowance::new(budget, u64::MAX));
    assert!(matches!(outcome, Searched::Spent(UnknownReason::Nodes { .. })), "{outcome:?}");
    let nodes = search.nodes.len() as u64;
    assert!(search.comparisons < COMPARISONS_IN_A_NODE * budget + nodes, "{}", search.comparisons);
    assert!(nodes < budget, "{nodes} nodes and {} comparisons", search.comparisons);
}
