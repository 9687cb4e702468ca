//! wavetank's keys stay apart from those that a service's own operations use.

use std::{collections::BTreeSet, sync::Arc};

use planted::black_box;
use wavetank::kv::{self, Command};
use wavetank_process::{
    BlackBox, Boot, Declaration, Process, Service,
    log_line::mask,
    service::{Function, Operation, OperationKind},
};
use wavetank_sim::{
    action::Action,
    choices::{Choices, Random},
    cluster::implementation::Implementation,
    run::{Keep, Run, Subject, Verdict},
    swarm::RunOptions,
};

/// A key-value store that also has an operation of its own.
struct WithOperation;

impl BlackBox for WithOperation {
    fn name(&self) -> &str {
        "with-operation"
    }

    fn declare(&self, _: &mut Declaration) -> &'static Service {
        Box::leak(Box::new(Service {
            election_timeout: 100_000_000,
            requests: Some([Function::Get, Function::Put].into_iter().collect()),
            own_operations: vec![Operation { name: "count", kind: OperationKind::Request }],
            ..Service::default()
        }))
    }

    fn boot(&self, _: Boot) -> Box<dyn Process> {
        unreachable!("it is only asked for its options")
    }

    fn render(&self, _: &[u8]) -> String {
        String::new()
    }
}

fn options_of(service: &dyn Implementation, seed: u64) -> RunOptions {
    RunOptions::choose_from(&Default::default(), service, &mut Choices::new(Random::new(seed)))
}

/// The keys that clients write in a passing run.
fn written_keys(prefixed_keys: bool, seed: u64) -> Vec<String> {
    let programs = [black_box::with(&[])];
    let mut options = options_of(&*programs[0], seed);
    options.cluster.prefixed_keys = prefixed_keys;
    let mut run =
        Run::new(options, Subject::new(&programs), seed, Keep { recording: true, ..Keep::default() });
    while run.step() {}

    let mut keys = Vec::new();
    for moment in run.cluster().journal().timeline() {
        if let Action::Ask { command, .. } = &moment.action
            && let Ok(Command::Put { key, .. }) = kv::decode(command)
        {
            keys.push(key);
        }
    }
    assert_eq!(run.report().verdict, Verdict::Pass);
    keys
}

#[test]
fn only_a_service_with_its_own_operations_gets_prefixed_keys() {
    let with_operation = wavetank_sim::black_box::implementation(Arc::new(WithOperation));
    assert!(options_of(&*with_operation, 0).cluster.prefixed_keys);
    assert!(!options_of(&*black_box::with(&[]), 0).cluster.prefixed_keys);
}

#[test]
fn every_kind_of_key_has_the_prefix_and_the_same_template() {
    for (is_prefixed, expected) in [(false, ["k", "once", "probe"]), (true, ["wtk", "wtonce", "wtprobe"])] {
        let keys = Vec::from_iter((0..4).flat_map(|seed| written_keys(is_prefixed, seed)));
        let stems = BTreeSet::from_iter(keys.iter().map(|key| key.trim_end_matches(char::is_numeric)));
        assert_eq!(stems, expected.into());
        // A known failure whose message names a key must keep matching.
        assert!(keys.iter().all(|key| mask(&format!("lost {key}")) == "lost *"));
    }
}
