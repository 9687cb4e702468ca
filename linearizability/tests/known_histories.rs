//! The checker against recorded histories whose verdicts are known: the same verdict for every file, and the same
//! first violating event.
//!
//! The histories are not part of this repository. `LINEARIZABILITY_DIR` names a directory that holds them:
//!
//! - `verdicts.json`, a list of objects with `file`, `linearizable` and `first_violating_event` (or null);
//! - the files, `jepsen/*.log` and `kv/*.txt`, in the formats of [`jepsen`];
//! - `knossos/good` and `knossos/bad`, registers of Knossos's own tests, which begin with 0 and take `nil` for "not known".

#![cfg(feature = "formats")]

use std::{
    env,
    error::Error,
    fs,
    io::{self, Write as _},
    path::PathBuf,
};

use linearizability::{
    Budget, Precision, Report, Verdict, check,
    formats::jepsen::{self, Reading},
    specifications::key_value::KeyValue,
};
use serde::Deserialize;

/// One line of the list of verdicts; what else it may tell is passed over.
#[derive(Debug, Deserialize)]
struct Known {
    file: String,
    linearizable: bool,
    first_violating_event: Option<u64>,
    /// How many nodes another checker of this kind took.
    jit_prototype_nodes: u64,
}

/// The directory with the histories. Without one the test is skipped, unless `WAVETANK_REQUIRE_DATA` is set.
fn directory() -> Option<PathBuf> {
    if let Some(directory) = env::var_os("LINEARIZABILITY_DIR") {
        return Some(directory.into());
    }
    let is_required = env::var_os("WAVETANK_REQUIRE_DATA").is_some();
    assert!(!is_required, "WAVETANK_REQUIRE_DATA is set, but LINEARIZABILITY_DIR is not");
    // Not printed but written, or it would be kept back from who should read it.
    let told = writeln!(
        io::stderr(),
        "skipped the known histories: set LINEARIZABILITY_DIR to a directory with verdicts.json to judge them"
    );
    told.expect("standard error is open");
    None
}

fn known() -> Option<(PathBuf, Vec<Known>)> {
    let directory = directory()?;
    let path = directory.join("verdicts.json");
    let unusable = |error: &dyn Error| -> ! {
        panic!("LINEARIZABILITY_DIR is {}, and of {}: {error}", directory.display(), path.display())
    };
    let list = fs::read_to_string(&path).unwrap_or_else(|error| unusable(&error));
    let known = serde_json::from_str(&list).unwrap_or_else(|error| unusable(&error));
    Some((directory, known))
}

fn judge(name: &str, text: &str, reading: Reading, initial: Option<&str>) -> Report {
    let recording = jepsen::read_as(text, reading).unwrap_or_else(|error| panic!("{name}: {error}"));
    check(&KeyValue::starting_with(initial.or(recording.initial)), &recording.history, Budget::default())
}

/// Whether the verdict is the known one; `Err` says how it differs.
fn compare(known: &Known, verdict: &Verdict) -> Result<(), String> {
    match verdict {
        Verdict::Linearizable { .. } if known.linearizable => Ok(()),
        Verdict::Violation(violation) if !known.linearizable => match known.first_violating_event {
            Some(event) if (event, &Precision::Exact) != (violation.first_bad.0, &violation.precision) => {
                Err(format!("{violation:?} instead of event {event}"))
            }
            Some(_) | None => Ok(()),
        },
        Verdict::Linearizable { .. } | Verdict::Violation(_) | Verdict::Unknown { .. } => {
            Err(format!("linearizable: {}, but the verdict is {verdict:?}", known.linearizable))
        }
    }
}

#[test]
fn every_known_history_gets_its_known_verdict() {
    let Some((directory, list)) = known() else { return };
    assert!(list.iter().any(|known| known.linearizable), "no history that is linearizable");
    assert!(list.iter().any(|known| !known.linearizable), "no history that is not");
    let (mut nodes, mut prototype_nodes) = (0, 0);
    // Whoever recorded these has a `:cas` fail if its comparison does, and only then.
    let strict = Reading { failed_cas_compared: true, ..Reading::default() };
    for known in &list {
        let text = fs::read_to_string(directory.join(&known.file)).expect(&known.file);
        let Report { verdict, cost, merged_keys: _ } = judge(&known.file, &text, strict, None);
        println!("{}: {} nodes, prototype {}", known.file, cost.nodes, known.jit_prototype_nodes);
        if known.file.starts_with("jepsen/") {
            nodes += cost.nodes;
            prototype_nodes += known.jit_prototype_nodes;
        }
        compare(known, &verdict).unwrap_or_else(|difference| panic!("{}: {difference}", known.file));
    }
    println!("registers: {nodes} nodes, prototype {prototype_nodes}");
    assert!(nodes <= 2 * prototype_nodes, "{nodes} nodes, where {prototype_nodes} were enough");
}

#[test]
fn histories_of_knossos_get_its_verdicts() {
    let Some(directory) = directory().map(|directory| directory.join("knossos")).filter(|path| path.exists())
    else {
        return;
    };
    let reading = Reading { nil_is_unknown: true, ..Reading::default() };
    for (folder, linearizable) in [("good", true), ("bad", false)] {
        for entry in fs::read_dir(directory.join(folder)).expect(folder) {
            let path = entry.expect("a file").path();
            let name = path.display().to_string();
            let text = fs::read_to_string(&path).expect(&name);
            let verdict = judge(&name, &text, reading, Some("0")).verdict;
            let known =
                Known { file: name, linearizable, first_violating_event: None, jit_prototype_nodes: 0 };
            compare(&known, &verdict).unwrap_or_else(|difference| panic!("{}: {difference}", known.file));
        }
    }
}
