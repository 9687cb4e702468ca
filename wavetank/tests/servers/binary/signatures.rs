//! Accepting one crash does not excuse another.

use super::program_with;
use crate::subject::Subject;

const KNOWN: &str = "--known=known.ron";

/// The variable `SECOND` selects the other statement in the same executable.
fn with_causes(flags: &[&str], definitions: &str, [first, second]: [&str; 2]) -> Subject {
    program_with(
        flags,
        &format!(r#"{definitions} void run(void) {{ if (getenv("SECOND")) {{ {second}; }} {first}; }}"#),
    )
}

#[track_caller]
fn assert_separate(subject: Subject) {
    subject.explore_with(1, &[KNOWN, "--accept"]);
    subject.explore_with(1, &[KNOWN]).exits(0);
    subject.with(r#"env: {"SECOND": "1"}"#).explore_with(1, &[KNOWN]).violates("Panic", &[]);
}

#[test]
fn without_symbols() {
    let functions = "int *null; void append(void) { *null = 1; } void compact(void) { *null = 2; }";
    assert_separate(with_causes(&["-s"], functions, ["append()", "compact()"]));
    assert_separate(with_causes(&["-s"], "int sorted, whole;", ["assert(sorted)", "assert(whole)"]));
}

/// These are the names of `Log<int>::append` and `Log<int>::truncate`.
fn template() -> Subject {
    let methods = "void _ZN3LogIiE6appendEv(void) { abort(); } void _ZN3LogIiE8truncateEv(void) { abort(); }";
    with_causes(&[], methods, ["_ZN3LogIiE6appendEv()", "_ZN3LogIiE8truncateEv()"])
}

#[test]
fn in_methods_of_a_template() {
    assert_separate(template());
}

#[test]
fn in_functions_that_are_named_like_the_c_library() {
    let functions = "void abort_transaction(void) { abort(); } void raise_term(void) { abort(); }";
    assert_separate(with_causes(&[], functions, ["abort_transaction()", "raise_term()"]));
}

fn exits() -> Subject {
    let fail = r#"void fail(char *why) { printf("ERROR no metrics\nFATAL %s\n", why); exit(1); }"#;
    with_causes(&[], fail, [r#"fail("address in use")"#, r#"fail("log is corrupt")"#])
}

#[test]
fn after_a_harmless_error() {
    assert_separate(exits());
    let fail = r#"void fail(char *why) { printf("ERROR no metrics\n%s\nexiting\n", why); exit(1); }"#;
    assert_separate(with_causes(&[], fail, [r#"fail("cannot bind")"#, r#"fail("log is corrupt")"#]));
}

#[test]
fn an_entry_of_an_earlier_release_matches_what_it_matched() {
    for subject in [template(), exits()] {
        subject.write("known.ron", include_str!("earlier_known.ron"));
        subject.explore_with(1, &[KNOWN]).exits(0);
    }
}
