//! The example Rafts in other languages, with edits: a bug, or another design.

use std::fs;

/// A text of a program, and what replaces it.
pub(crate) type Edit<'t> = (&'t str, &'t str);

/// The Raft in Python with these edits.
#[track_caller]
pub(crate) fn python(edits: &[Edit<'_>]) -> String {
    crate::needs::program("python3");
    edited(include_str!("../../../examples/python-raft/raft.py"), edits)
}

/// A source with these edits. One that no longer fits would leave a test without its bug.
#[track_caller]
pub(crate) fn edited(source: &str, edits: &[Edit<'_>]) -> String {
    let mut source = source.to_owned();
    for (old, new) in edits {
        assert_eq!(source.matches(old).count(), 1, "the example must have {old:?} once");
        source = source.replace(old, new);
    }
    source
}

/// The source of the Raft that the mutant of this name changes, with its bug.
pub(crate) fn patched(name: &str) -> String {
    let read = |path: &str| {
        fs::read_to_string(format!("{}/../{path}", env!("CARGO_MANIFEST_DIR"))).expect("it is there")
    };
    let patch = read(&format!("quality/mutants/others/{name}.patch"));
    let mut source = read(patch.lines().find_map(|line| line.strip_prefix("+++ b/")).expect("it is a diff"));
    for hunk in patch.split("\n@@").skip(1) {
        let without = |mark| {
            let lines = hunk.lines().skip(1).filter(|line| !line.starts_with(mark));
            lines.map(|line| format!("\n{}", &line[1..])).collect::<String>() + "\n"
        };
        source = edited(&source, &[(&without('+'), &without('-'))]);
    }
    source
}
