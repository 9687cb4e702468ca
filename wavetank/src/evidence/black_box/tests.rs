//! A property of a service counts as checked only if the runs could have disproved it.

use std::ops::ControlFlow;

use planted::black_box::{self, Bug};
use wavetank_sim::random::explore::explore_implementation;

use super::*;

/// Returns the record of these seeds, and its paragraph.
fn explored(bugs: &[Bug], seeds: u64) -> (Evidence, String) {
    let service = black_box::with(bugs);
    let summary = explore_implementation(&service, 0..seeds, |_| ControlFlow::Continue(()));
    let mut evidence = Evidence::default();
    record(&summary, &*service, &mut evidence);
    let properties = paragraph(&evidence, &summary).unwrap();
    (evidence, properties)
}

fn texts(evidence: &Evidence, weight: Weight) -> Vec<&str> {
    evidence.missing().filter(|it| it.lack.weight == weight).map(|it| it.lack.text.as_str()).collect()
}

#[test]
fn all_that_a_correct_service_shows_is_checked() {
    let (evidence, _) = explored(&[], 24);
    assert_eq!([texts(&evidence, Weight::Warning), texts(&evidence, Weight::Doubt)], [[""; 0]; 2]);
    // This black box has no TCP, and reports neither its calls nor its facts.
    assert_eq!(
        texts(&evidence, Weight::Listed),
        [
            "writes succeed while a server is down (never seen)",
            "fail-over from the first leader (never seen)",
            "short reads (no TCP message between servers was cut in two)",
            "Raft's own invariants (no server reports its facts)",
        ]
    );
}

#[test]
fn an_operation_that_never_succeeded_is_not_reported_as_checked() {
    for (bug, doubt, property) in [
        (Bug::ConstantStatus, "State in Status never changed", "equal states (the State never changed)"),
        (Bug::RefusesWrites, "Put never succeeded", "checked: nothing."),
        (Bug::RefusesDeletes, "Delete never succeeded", "the history is linearizable"),
    ] {
        let (evidence, properties) = explored(&[bug], 8);
        let mut doubts = evidence.missing().filter(|it| matches!(it.reason, Reason::Allowable(_)));
        assert!(doubts.any(|it| it.lack.text.contains(doubt)), "{evidence:?}");
        assert!(properties.contains(property), "{properties}");
    }
}

#[test]
fn missing_snapshots_only_give_a_warning() {
    let (evidence, properties) = explored(&[Bug::NoSnapshots], 8);
    assert!(texts(&evidence, Weight::Warning).concat().contains("no snapshot was taken"), "{evidence:?}");
    assert!(properties.contains("snapshots (none was taken)"), "{properties}");
    assert_eq!(texts(&evidence, Weight::Doubt), [""; 0]);
}
