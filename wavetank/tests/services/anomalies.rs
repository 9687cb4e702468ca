//! Violations of linearizability are told apart by what the client saw.

use planted::black_box::{self, Bug};
use wavetank_process::ClientId;
use wavetank_sim::{
    client::{KvWorkload, recorder},
    kv::{self, Command, Reply},
    run::{self, Keep},
    signature::Signature,
    time::Time,
};

#[test]
fn libraries_and_services_name_the_anomaly() {
    for (seen, expected) in [
        (Some("ab"), "stale-read"),
        (None, "lost-write"),
        (Some("ac"), "lost-write"),
        (Some("abbc"), "write-applied-twice"),
        (Some("a?c"), "unknown-value"),
    ] {
        for mut recorder in [recorder(KvWorkload::default()), black_box::with(&[]).recorder().unwrap()] {
            let append =
                |value: &str| (Command::Append { key: "k".into(), value: value.into() }, Reply::Appended);
            let read = (Command::Get { key: "k".into() }, Reply::Value(seen.map(str::to_owned)));
            for (command, reply) in [append("a"), append("b"), append("c"), read] {
                let operation = recorder.invoke(ClientId(1), &kv::encode(&command), Time::ZERO);
                recorder.complete(operation, &kv::encode(&reply), Time::ZERO);
            }
            assert!(recorder.judge().is_some());
            assert_eq!(recorder.anomaly(), Some(expected), "{seen:?}");
        }
    }
}

#[test]
fn old_entries_match_what_they_matched() {
    let seen = [Bug::ForgetsValues, Bug::InventsValues].map(|bug| {
        let report = run::run_seed_of(&black_box::with(&[bug]), 0, Keep::default());
        report.verdict.violation().unwrap().clone()
    });
    for (fields, expected) in [
        (r#""symptom": null"#, [true, true]),
        (r#""symptom": """#, [true, false]),
        (r#""symptom": "*", "error": """#, [false, true]),
        (r#""symptom": "lost-write""#, [true, false]),
        (r#""symptom": "stale-read""#, [false, false]),
    ] {
        let entry = format!(r#"{{"check": "Linearizability", {fields}}}"#);
        let entry: Signature = serde_json::from_str(&entry).unwrap();
        assert_eq!(seen.each_ref().map(|seen| entry.matches(seen)), expected, "{fields}");
    }
}
