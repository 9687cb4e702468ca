//! Random runs use every operation that an implementation can have.
//!
//! The names are read from the sources, so a new operation cannot be forgotten: it needs a line here, which says what shows
//! that it took effect.

use std::{collections::BTreeSet, fs, path::Path, sync::Arc};

use wavetank::{
    explore::Summary,
    implementation::Implementation,
    run::{Keep, run_seed_of},
};

/// What shows that an operation took effect in random runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Proof {
    /// Without it, no run would pass.
    EachRun,
    /// The runs have reached this branch.
    Branch(&'static str),
    /// The trace of a run has a line with these words.
    Trace(&'static str),
    /// Nothing: random runs do not use it, for this reason.
    Unused(&'static str),
}

/// Fails unless `listed` names exactly the operations in the sources, and the runs in `summary` prove each.
pub(crate) fn assert_used(
    listed: &[(&str, Proof)],
    sources: &BTreeSet<String>,
    summary: &Summary,
    program: &Arc<dyn Implementation>,
) {
    let names = listed.iter().map(|(name, _)| (*name).to_owned()).collect::<BTreeSet<_>>();
    assert_eq!(names, *sources, "each operation has a line, and each line an operation");
    let is_traced = |words: &str| {
        let trace = |seed| run_seed_of(program, seed, Keep { trace: true, ..Keep::default() }).trace;
        (0..10).any(|seed| trace(seed).iter().any(|event| event.what.to_string().contains(words)))
    };
    for (name, proof) in listed {
        let is_proven = match proof {
            Proof::EachRun => 0 < summary.passed,
            Proof::Branch(branch) => summary.branches.contains_key(*branch),
            Proof::Trace(words) => is_traced(words),
            Proof::Unused(reason) => !reason.is_empty(),
        };
        assert!(is_proven, "`{name}` never took effect: there is no {proof:?} in {:?}", summary.branches);
    }
}

/// What follows `before` in the lines of a file, from the line `first` to the next line that is a brace.
pub(crate) fn names(file: &str, first: &str, before: &str) -> BTreeSet<String> {
    let mut folders = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    let root = folders.find(|folder| folder.join("Cargo.lock").exists()).expect("this is a workspace");
    let path = root.join(file);
    let source = fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()));
    let lines = source.lines().skip_while(|line| !line.starts_with(first)).take_while(|line| *line != "}");
    let name = |line: &str| {
        let rest = line.strip_prefix(before)?;
        let end = rest.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(rest.len());
        (0 < end).then(|| rest[..end].to_owned())
    };
    let names = lines.filter_map(name).collect::<BTreeSet<_>>();
    assert!(!names.is_empty(), "{file} has no {first}");
    names
}
