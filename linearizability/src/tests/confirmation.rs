//! A second search has to confirm every violation. In these tests, wrong hints mislead the first
//! search.

use super::{
    hints::{Mistake, Wrong},
    workloads::Registers,
};
use crate::{
    check::check,
    history::{ClientId, EventNumber, History, OperationId},
    online::{Online, Progress},
    specifications::{
        key_value::{Command, KeyValue, Reply},
        register::{Input, Output},
    },
    verdict::{Budget, Confirmation, UnknownReason, Verdict, Violation},
};

/// This hint says that writes change nothing, so an unanswered write is left out.
const MISLEADING: Wrong = Wrong(Mistake::ReadThatChanges);

fn violation(verdict: Verdict) -> Violation {
    let Verdict::Violation(violation) = verdict else { panic!("{verdict}") };
    *violation
}

#[test]
fn an_inconsistent_checker_reports_no_violation() {
    let mut history = History::default();
    let write = history.invoke(ClientId(1), Input::Write(0, 1), 0).unwrap();
    let read = history.invoke(ClientId(2), Input::Read(0), 0).unwrap();
    history.complete(read, Output::Value(1), 0).unwrap();
    let reason = UnknownReason::Contradiction { event: EventNumber(3) };
    let verdict = Verdict::Unknown { reason, undecided_keys: vec!["0".into()] };
    assert_eq!(check(&MISLEADING, &history, Budget::default()).verdict, verdict);

    let mut online = Online::new(MISLEADING, Budget::default());
    assert_eq!(online.advance(&history), Progress::Unknown(reason));
    assert_eq!(online.report(&history).verdict, verdict);
    // Once it is answered, the write counts. This does not undo the contradiction.
    history.complete(write, Output::Written, 0).unwrap();
    check(&MISLEADING, &history, Budget::default()).assert_linearizable();
    assert_eq!(online.report(&history).verdict, verdict);
}

#[test]
fn an_inconsistent_checker_without_a_search_reports_no_violation() {
    let mut history = History::default();
    for (input, output) in [(Input::Write(0, 1), Output::Written), (Input::Read(0), Output::Value(1))] {
        let id = history.invoke(ClientId(1), input, 0).unwrap();
        history.complete(id, output, 0).unwrap();
    }
    let verdict = check(&Wrong(Mistake::ReadOfAnother), &history, Budget::default()).verdict;
    let reason = UnknownReason::Contradiction { event: EventNumber(4) };
    assert_eq!(verdict, Verdict::Unknown { reason, undecided_keys: vec!["0".into()] });
}

#[test]
fn operations_that_prove_nothing_are_not_said_to_prove_a_violation() {
    let mut history = History::default();
    let told = [
        (Input::Write(0, 1), Output::Written),
        (Input::Read(0), Output::Value(1)),
        (Input::Read(0), Output::Value(0)),
    ];
    for (input, output) in told {
        let id = history.invoke(ClientId(1), input, 0).unwrap();
        history.complete(id, output, 0).unwrap();
    }
    // For the first search, the first read alone proves the violation, because it ignores the
    // unanswered write.
    let found = violation(check(&MISLEADING, &history, Budget::default()).verdict);
    assert_eq!((found.first_bad, found.confirmation), (EventNumber(6), Confirmation::Core));
    assert_eq!(found.core, [1, 2, 3].map(OperationId));
}

#[test]
fn a_stale_read_among_many_repeated_values_is_confirmed() {
    let mut history = History::default();
    let mut record = |input, output| {
        let id = history.invoke(ClientId(1), input, 0).unwrap();
        history.complete(id, output, 0).unwrap();
    };
    for number in 0..24_000_u32 {
        record(Input::Write(0, 1 + (number % 2) as u8), Output::Written);
    }
    record(Input::Read(0), Output::Value(1));
    let found = violation(check(&Registers::holding(0), &history, Budget::default()).verdict);
    // The core has all writes of the old value, the last write of the other value, and the read.
    assert_eq!((found.confirmation, found.core.len()), (Confirmation::Core, 12_002));
}

/// Nine appends, answered or not, and a read of a value that was never appended. Two append the
/// same, so a search is needed.
fn lost_in_orders(are_answered: bool) -> Violation {
    let mut history = History::default();
    let key = || "x".to_owned();
    for client in 0..9 {
        let append = Command::Append { key: key(), value: (client % 8).to_string() };
        let id = history.invoke(ClientId(client), append, 0).unwrap();
        if are_answered {
            history.complete(id, Reply::Appended, 0).unwrap();
        }
    }
    let read = history.invoke(ClientId(9), Command::Get { key: key() }, 0).unwrap();
    history.complete(read, Reply::Value(Some("z".into())), 0).unwrap();
    violation(check(&KeyValue::default(), &history, Budget::default()).verdict)
}

#[test]
fn a_violation_says_how_much_of_it_was_confirmed() {
    // No order of nine appends gives this value. It would take too long to try all orders.
    let one_order = lost_in_orders(true);
    assert_eq!(one_order.confirmation, Confirmation::Violation);
    assert!(
        one_order.story.to_string().contains("this list was not confirmed by a second search"),
        "{}",
        one_order.story
    );
    assert!(!one_order.story.to_string().contains("This violation is unconfirmed"), "{}", one_order.story);
    let all_orders = lost_in_orders(false);
    assert_eq!(all_orders.confirmation, Confirmation::Nothing);
    assert!(all_orders.story.to_string().contains("This violation is unconfirmed"), "{}", all_orders.story);
}
