//! Tests of sets, queues and texts that are decided without a search.

use std::sync::atomic::AtomicBool;

use super::fuzz::{first_bad, histories};
use crate::{
    check::{Options, check, check_until},
    fast::{Decision, sequence},
    history::{ClientId, History, OperationId},
    oracle, partition,
    specification::{HistoryOf, Specification},
    specifications::{
        key_value::{Command, KeyValue, Reply},
        queue::{self, Queues},
        set::{self, Set},
    },
    testing::Random,
    verdict::{Budget, Confirmation, Precision, Verdict, Violation},
};

/// A history that is nearly correct, so that its faults are hard to see. One store answers the
/// inputs in turn. But it may forget or repeat an operation, or fall back to an earlier state, and an
/// operation may be recorded at a time when it did not take effect.
fn nearly_correct<S: Specification>(
    spec: &S,
    key: S::Key,
    inputs: &[S::Input],
    random: &mut Random,
) -> HistoryOf<S> {
    let mut state = spec.initial(&[key]);
    let reach = *random.pick(&[4, 15, 30, 60]);
    let mistakes = *random.pick(&[4, 12, 40]);
    let mut states = Vec::new();
    let mut events = Vec::new();
    let mut endings = Vec::new();
    for (place, input) in inputs.iter().enumerate() {
        states.push(state.clone());
        if random.one_in(mistakes) {
            state = random.pick(&states).clone();
        }
        let (output, next) = spec.apply(&state, input).into_vec().remove(0);
        let has_effect = !random.one_in(8);
        let is_honest = !random.one_in(mistakes);
        if has_effect {
            state = next;
        }
        if random.one_in(4 * mistakes) {
            state = spec.apply(&state, random.pick(inputs)).into_vec().remove(0).1;
        }
        let shift = if random.one_in(mistakes) { random.below(80) } else { 40 };
        let moment = 100 + 10 * place as u64 + shift;
        events.push((moment - random.below(reach), place));
        if !random.one_in(7) {
            events.push((moment + 1 + random.below(reach), place));
        }
        endings.push((has_effect == is_honest).then_some(output));
    }
    events.sort_unstable();
    let mut history = History::default();
    let mut ids = vec![None; inputs.len()];
    for (_, place) in events {
        match (ids[place], endings[place].clone()) {
            (None, _) => {
                ids[place] = Some(history.invoke(ClientId(place as u64), inputs[place].clone(), 0).unwrap());
            }
            (Some(id), Some(output)) => history.complete(id, output, 0).unwrap(),
            (Some(id), None) => history.fail(id).unwrap(),
        }
    }
    history
}

/// Compares the fast paths with the search and with the oracle. `input` draws an operation, given a
/// new element.
fn fuzz<S: Specification>(name: &str, spec: &S, key: &S::Key, input: impl Fn(&mut Random, u64) -> S::Input) {
    let mut random = Random::new(5);
    let mut violations = 0;
    let mut fast = 0;
    let mut sequences = 0;
    for number in 0..histories() {
        let inputs: Vec<_> = (0..3 + random.below(8)).map(|element| input(&mut random, element)).collect();
        let history = nearly_correct(spec, key.clone(), &inputs, &mut random);
        let expected = first_bad(spec, &history, Options { fast_paths: false, ..Options::default() });
        assert_eq!(first_bad(spec, &history, Options::default()), expected, "{number}: {history:#?}");
        assert_eq!(oracle::first_violation(spec, &history).map(|event| event.0), expected, "{history:#?}");
        if let [part] = &*partition::divide(spec, &history)
            && let Some(decision) = sequence::decide(part)
        {
            let found =
                if let Decision::Refuted { event, .. } = decision { Some(u64::from(event)) } else { None };
            assert_eq!(found, expected, "{number}, as a sequence: {history:#?}");
            sequences += 1;
        }
        violations += u64::from(expected.is_some());
        fast += u64::from(check(spec, &history, Budget::default()).cost.searched_keys == 0);
    }
    println!(
        "{name}: {} histories, {violations} violations, {fast} fast, {sequences} sequences",
        histories()
    );
    let share = |part: u64| 100 * part / histories();
    assert!((10..90).contains(&share(violations)) && 60 < share(fast) && 5 < share(sequences));
}

/// Mostly the new element, and sometimes the one before.
fn mostly_new(random: &mut Random, element: u64) -> u64 {
    element.saturating_sub(u64::from(random.one_in(12)))
}

#[test]
fn fuzz_growing_sets() {
    fuzz("growing sets", &Set::default(), &0, |random, element| match random.below(60) {
        0..28 => set::Input::Add(mostly_new(random, element)),
        28..40 => set::Input::Contains(random.below(element + 2)),
        40 => set::Input::Remove(random.below(element + 1)),
        _ => set::Input::Elements,
    });
}

#[test]
fn fuzz_queues_of_unique_elements() {
    fuzz("queues of unique elements", &Queues::default(), &(), |random, element| {
        if random.one_in(2) {
            queue::Input::Enqueue((), mostly_new(random, element))
        } else {
            queue::Input::Dequeue(())
        }
    });
}

#[test]
fn fuzz_texts_of_unique_pieces() {
    // Some pieces begin like others, and some are two others in a row.
    let pieces = ["a", "b", "é", "c", "cd", "ab", "e", "ef", "g", "d"];
    let key = || "x".to_owned();
    for initial in [None, Some("a")] {
        fuzz("texts of unique pieces", &KeyValue::starting_with(initial), &key(), |random, element| {
            let value = pieces[usize::try_from(mostly_new(random, element)).unwrap()].to_owned();
            if random.below(5) < 3 {
                Command::Append { key: key(), value }
            } else {
                Command::Get { key: key() }
            }
        });
    }
}

/// A history in which one client asks all this, in turn.
fn in_turn<I, O>(operations: impl IntoIterator<Item = (I, O)>) -> History<I, O> {
    let mut history = History::default();
    for (input, output) in operations {
        let id = history.invoke(ClientId(1), input, 0).unwrap();
        history.complete(id, output, 0).unwrap();
    }
    history
}

/// The violation in a history, which must be found without a search, and be confirmed.
fn violation<S: Specification>(spec: &S, history: &HistoryOf<S>) -> Violation {
    let verdict = check(spec, history, Budget { nodes: 0, ..Budget::default() }).verdict;
    let Verdict::Violation(violation) = verdict else { panic!("{verdict}") };
    assert_eq!(violation.confirmation, Confirmation::Core, "{}", violation.story);
    *violation
}

const LENGTH: u64 = 3_000;

#[test]
fn a_set_names_what_it_lost() {
    let adds = (0..LENGTH).map(|element| (set::Input::Add(element), set::Output::Done));
    let rest = (0..LENGTH).filter(|element| ![40, 900].contains(element));
    let history = in_turn(adds.chain([(set::Input::Elements, set::Output::Elements(rest.collect()))]));
    let found = violation(&Set::default(), &history);
    assert_eq!(
        found.reason(),
        "client 1 did not find `40` in the set, although the add of `40` had been acknowledged at event 82. \
         Also missing: `900`."
    );
    assert_eq!(found.core, [41, LENGTH + 1].map(OperationId));
}

#[test]
fn a_set_tells_what_it_lost_from_what_was_removed() {
    let adds = (0..LENGTH).map(|element| (set::Input::Add(element), set::Output::Done));
    let read = (set::Input::Elements, set::Output::Elements((2..LENGTH).collect()));
    let history = in_turn(adds.chain([(set::Input::Remove(0), set::Output::Done), read]));
    let found = violation(&Set::default(), &history);
    assert_eq!(
        found.reason(),
        "client 1 did not find `1` in the set, although the add of `1` had been acknowledged at event 4."
    );
    assert_eq!(found.precision, Precision::Exact);
}

#[test]
fn a_queue_names_what_it_lost() {
    let without = |lost: u64| {
        let enqueues =
            (0..LENGTH).map(|element| (queue::Input::Enqueue("q", element), queue::Output::Enqueued));
        let rest = (0..LENGTH).filter(|element| *element != lost).map(queue::Output::Dequeued);
        let dequeues = rest.chain([queue::Output::Empty]).map(|output| (queue::Input::Dequeue("q"), output));
        violation(&Queues::default(), &in_turn(enqueues.chain(dequeues)))
    };
    let found = without(40);
    assert_eq!(
        found.reason(),
        "client 1 dequeued `41` from q while `40` was ahead of it: the enqueue of `40` had been acknowledged \
         at event 82, and no dequeue returned it."
    );
    assert!(
        found.story.to_string().contains("events 81 to 82: client 1 sent `enqueue q, 40`"),
        "{}",
        found.story
    );
    // The HTML report links each line to its operation.
    let enqueue = found.story.proof.iter().find(|(_, line)| line.contains("`enqueue q, 40`"));
    assert_eq!(enqueue.and_then(|(operation, _)| *operation), Some(OperationId(41)));
    assert!(
        without(LENGTH - 1).reason().starts_with("client 1 found q empty while it still contained `2999`: ")
    );
}

#[test]
fn a_text_names_what_is_wrong_with_it() {
    let reason = |change: fn(String) -> String| {
        let pieces = || (0..LENGTH).map(|number| format!("<{number}"));
        let appends = pieces().map(|value| (Command::Append { key: "x".into(), value }, Reply::Appended));
        let read = (Command::Get { key: "x".into() }, Reply::Value(Some(change(pieces().collect()))));
        violation(&KeyValue::default(), &in_turn(appends.chain([read]))).reason().to_owned()
    };
    let acknowledged = "the append of `<40` had been acknowledged at event 82";
    assert_eq!(
        reason(|text| text.replace("<40<", "<")),
        format!("client 1 did not find `<40` in x, although {acknowledged}.")
    );
    assert_eq!(
        reason(|text| text.replace("<40<41<", "<41<40<")),
        format!(
            "client 1 found `<41` ahead of `<40` in x, although {acknowledged}, and `<41` was only appended later."
        )
    );
    assert_eq!(reason(|text| text + "<7"), "client 1 found `<7` twice in x, but it was only appended once.");
    assert_eq!(reason(|text| text + "?"), "client 1 found `?` in x, but no client had appended `?`.");
}

/// The time of an invocation, its input, and the time of the answer with the output.
type Timed<I, O> = (u64, I, Option<(u64, O)>);

/// A history in which each operation has a client of its own.
fn at_times<I: Clone, O: Clone>(operations: &[Timed<I, O>]) -> History<I, O> {
    let mut history = History::default();
    let mut ids = vec![OperationId(0); operations.len()];
    for time in 0..100 {
        for (client, (invoked, input, answer)) in operations.iter().enumerate() {
            if *invoked == time {
                ids[client] = history.invoke(ClientId(client as u64), input.clone(), 0).unwrap();
            }
            if let Some((_, output)) = answer.as_ref().filter(|(answered, _)| *answered == time) {
                history.complete(ids[client], output.clone(), 0).unwrap();
            }
        }
    }
    history
}

#[test]
fn reads_of_a_set_must_fit_one_order_of_the_adds() {
    let read = |element| (1, set::Input::Elements, Some((9, set::Output::Elements([element].into()))));
    let forked = at_times(&[(2, set::Input::Add(1), None), (2, set::Input::Add(2), None), read(1), read(2)]);
    assert_eq!(
        violation(&Set::default(), &forked).reason(),
        "client 2 found `1` but not `2` in the set, while client 3 found `2` but not `1`."
    );
    let first = (2, set::Input::Add(1), Some((3, set::Output::Done)));
    let overtaken = at_times(&[first, (4, set::Input::Add(2), None), read(2)]);
    assert_eq!(
        violation(&Set::default(), &overtaken).reason(),
        "client 2 found `2` but not `1` in the set, although the add of `1` had been acknowledged at event 3, \
         and `2` was only added later."
    );
}

#[test]
fn a_dequeue_without_an_answer_takes_what_was_acknowledged_first() {
    let enqueue = |element, invoked, answered| {
        (invoked, queue::Input::Enqueue("q", element), Some((answered, queue::Output::Enqueued)))
    };
    let dequeue = |invoked, answer| (invoked, queue::Input::Dequeue("q"), answer);
    let mut operations = vec![
        enqueue(1, 1, 20),
        enqueue(2, 2, 3),
        dequeue(4, None),
        dequeue(5, Some((6, queue::Output::Empty))),
    ];
    check(&Queues::default(), &at_times(&operations), Budget::default()).assert_linearizable();
    // It takes only one element.
    operations.push(dequeue(21, Some((22, queue::Output::Empty))));
    assert!(violation(&Queues::default(), &at_times(&operations)).reason().contains("one of `1`, `2`"));
}

#[test]
fn operations_that_do_not_overlap_need_no_search() {
    let budget = Budget { nodes: 0, ..Budget::default() };
    let enqueues = (0..LENGTH).map(|number| (queue::Input::Enqueue((), number % 3), queue::Output::Enqueued));
    let dequeues = (0..LENGTH).map(|number| (queue::Input::Dequeue(()), queue::Output::Dequeued(number % 3)));
    check(&Queues::default(), &in_turn(enqueues.chain(dequeues)), budget).assert_linearizable();
    let adds = (0..LENGTH).map(|element| (set::Input::Add(element), set::Output::Done));
    let read = (set::Input::Elements, set::Output::Elements((1..LENGTH).collect()));
    let history = in_turn(adds.chain([(set::Input::Remove(0), set::Output::Done), read]));
    check(&Set::default(), &history, budget).assert_linearizable();
}

#[test]
fn an_explanation_ends_with_the_time_and_the_memory() {
    let enqueues = (0..150).map(|number| (queue::Input::Enqueue((), number % 3), queue::Output::Enqueued));
    let dequeues = (0..60).map(|number| (queue::Input::Dequeue(()), queue::Output::Dequeued(number % 3)));
    let history =
        in_turn(enqueues.chain(dequeues).chain([(queue::Input::Dequeue(()), queue::Output::Empty)]));
    for (bytes, is_late) in [(Budget::default().bytes, true), (1_000, false)] {
        let budget = Budget { bytes, ..Budget::default() };
        let verdict = check_until(&Queues::default(), &history, budget, &AtomicBool::new(is_late)).verdict;
        let Verdict::Violation(found) = verdict else { panic!("{verdict}") };
        assert_eq!(
            (found.first_bad.0, found.core.len(), found.confirmation),
            (422, 211, Confirmation::Nothing)
        );
    }
}
