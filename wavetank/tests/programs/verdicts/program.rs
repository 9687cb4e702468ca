//! Variants of `examples/js-raft/raft.js`, a correct Raft of the dissertation's design.

use std::{fs, path::Path, sync::Arc};

use wavetank::{checks::Violation, implementation::Implementation, internal, scenario};
use wavetank_sim::run::{Subject, Verdict};

use crate::{examples::edited, needs};

/// A text of the program, and what replaces it.
pub(crate) type Edit = (&'static str, &'static str);

/// A server campaigns only when its timer fires.
pub(crate) const NO_CAMPAIGN: Edit = ("in line) return this.campaign(true);", "in line) return 'no';");

/// A server keeps its members to itself.
pub(crate) const NO_MEMBERS: Edit = ("commit, members, log,", "commit, log,");

/// The Raft with these edits and these further fields of its semantics.
pub(crate) fn raft(name: &str, edits: &[Edit], semantics: &str) -> Arc<dyn Implementation> {
    wavetank_built_in::piped(&command(name, edits, semantics))
}

/// The command line of such a Raft.
pub(crate) fn command(name: &str, edits: &[Edit], semantics: &str) -> String {
    needs::program("node");
    // Each test decides what is declared and enforced.
    let enforced = ("  enforces: [", "  // [");
    let declaration = ("confirms_answers: true", semantics);
    let example = include_str!("../../../../examples/js-raft/raft.js");
    let source = edited(&edited(example, &[declaration, enforced]), edits);
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("verdicts");
    fs::create_dir_all(&folder).expect("there is room");
    let file = folder.join(format!("{name}.js"));
    fs::write(&file, source).expect("there is room");
    format!("node {}", file.display())
}

/// Plays steps in a cluster with these settings, and returns the violation.
pub(crate) fn violation(program: &Arc<dyn Implementation>, cluster: &str, steps: &str) -> Option<Violation> {
    let text =
        format!(r#"Scenario(story: "A test.", cluster: ({cluster}), breaks: Panic, script: [{steps}])"#);
    let scenario = scenario::parse("test.ron", &text).unwrap_or_else(|mistake| panic!("{mistake}"));
    let outcome = internal::play(&scenario, Subject::new(&[Arc::clone(program)]));
    match outcome.verdict.unwrap_or_else(|mistake| panic!("{mistake}")) {
        Verdict::Pass => None,
        Verdict::Fail(violation) => Some(violation),
        inconclusive => panic!("{inconclusive}"),
    }
}

/// Plays steps that must pass.
#[track_caller]
pub(crate) fn assert_passes(program: &Arc<dyn Implementation>, cluster: &str, steps: &str) {
    if let Some(violation) = violation(program, cluster, steps) {
        panic!("{violation}");
    }
}
