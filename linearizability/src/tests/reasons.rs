//! Tests the one-sentence reasons why a history is not linearizable: their text, and that a read
//! that may be correct never has one.

use super::workloads::{Registers, UniqueRegisters};
use crate::{
    check::check,
    history::{ClientId, EventNumber, History, OperationId},
    oracle, partition,
    reason::{Reason, impossible_read},
    specifications::{
        key_value::{Command, KeyValue, Reply},
        register,
    },
    testing::{Random, Shape, Workload, random_history},
    verdict::{Budget, Verdict},
};

/// The reason after these operations of other clients, followed by a read or a swap of client 9. An
/// operation is a command, a value, and whether it was answered.
fn reason(told: &[(&str, &str, bool)], read: Command, reply: Reply) -> String {
    let mut history = History::default();
    let key = || "x".to_owned();
    for (client, &(command, value, is_answered)) in (1..).zip(told) {
        let value = value.to_owned();
        let (input, output) = match command {
            "put" => (Command::Put { key: key(), value }, Reply::Written),
            "append" => (Command::Append { key: key(), value }, Reply::Appended),
            command => panic!("{command}"),
        };
        let id = history.invoke(ClientId(client), input, 0).unwrap();
        if is_answered {
            history.complete(id, output, 0).unwrap();
        }
    }
    let id = history.invoke(ClientId(9), read, 0).unwrap();
    history.complete(id, reply, 0).unwrap();
    let Verdict::Violation(violation) = check(&KeyValue::default(), &history, Budget::default()).verdict
    else {
        panic!("{told:?} can be explained")
    };
    violation.reason().to_owned()
}

#[test]
fn an_impossible_read_is_explained_in_one_sentence() {
    let get = || Command::Get { key: "x".into() };
    let found = |value: &str| Reply::Value(Some(value.into()));
    let unwritten = "client 9 read `1` from x, but no client had written `1`.";
    assert_eq!(reason(&[], get(), found("1")), unwritten);
    assert_eq!(reason(&[("put", "2", true), ("put", "3", false)], get(), found("1")), unwritten);
    assert_eq!(
        reason(&[("put", "1", true)], get(), Reply::Value(None)),
        "client 9 read nothing from x after `put x=1` had completed."
    );
    assert_eq!(
        reason(&[("put", "1", true), ("put", "2", true)], get(), found("1")),
        "client 9 read the old value `1` from x after `put x=2` had completed."
    );
    let swap = Command::Cas { key: "x".into(), expected: Some("1".into()), value: "2".into() };
    assert_eq!(
        reason(&[], swap, Reply::CasResult { ok: true, actual: Some("1".into()) }),
        "client 9 found `1` in x, but no client had written `1`."
    );
    let mut history = History::default();
    for (client, input, output) in [
        (1, Command::Put { key: "x".into(), value: "1".into() }, Reply::Written),
        (1, Command::Put { key: "x".into(), value: "2".into() }, Reply::Written),
        (1, Command::Put { key: "x".into(), value: "1".into() }, Reply::Written),
        (2, get(), found("1")),
        (3, get(), found("2")),
    ] {
        let id = history.invoke(ClientId(client), input, 0).unwrap();
        history.complete(id, output, 0).unwrap();
    }
    let verdict = check(&KeyValue::default(), &history, Budget::default()).verdict;
    let Verdict::Violation(violation) = verdict else { panic!("{verdict}") };
    assert_eq!(
        violation.reason(),
        "client 3 read `2` from x after client 2 had seen `1`, with no write of `2` in between."
    );
    assert_eq!(violation.core, [2, 4, 5].map(OperationId));
    // The value after an append is not computed.
    assert_eq!(
        reason(&[("put", "3", true), ("append", "2", true)], get(), found("1")),
        "client 9 sent `get x` and got `1`, which no order of the operations on x can explain."
    );
}

/// Looks for impossible reads in every prefix of random histories. Where there is one, the oracle
/// must find no order either.
fn assert_only_violations_have_reasons<W: Workload>(workload: &W) {
    let mut random = Random::new(1);
    let mut found = 0;
    for _ in 0..super::fuzz::histories() {
        let shape = Shape::small(&mut random);
        let history = random_history(workload, &mut random, shape);
        let first_bad = oracle::first_violation(workload, &history).unwrap_or(EventNumber(u64::MAX));
        for part in partition::divide(workload, &history) {
            for last in 1..=u32::try_from(history.events().len()).unwrap() {
                let mut reads = 0..u32::try_from(part.operations.len()).unwrap();
                if let Some(Reason { sentence: reason, .. }) =
                    reads.find_map(|read| impossible_read(&part, read, last, |_| true))
                {
                    assert!(first_bad.0 <= u64::from(last), "at event {last}: {reason} {history:#?}");
                    found += 1;
                }
            }
        }
    }
    assert!(100 < found, "{found}");
}

#[test]
fn a_possible_read_gets_no_explanation() {
    assert_only_violations_have_reasons::<Registers>(&register::Registers::holding(0));
    assert_only_violations_have_reasons::<UniqueRegisters>(&register::Registers::holding(0));
    assert_only_violations_have_reasons(&KeyValue::default());
}
