//! Mistakes of a client are neither dropped nor blamed on the server.

use super::single_store;
use crate::{
    report::assert_contains,
    subject::{GET, PUT, Subject, WAIT},
};

const ANSWER: &str = r#"emit(request, result="ok", value=perform(request))"#;

fn with_client(old: &str, new: &str) -> Subject {
    let subject = single_store("");
    let client = subject.read("client.py");
    assert_contains(&client, &[old]);
    subject.write("client.py", client.replace(old, new));
    subject
}

#[test]
fn ordinary_spellings_and_further_fields_are_read() {
    let fields = r#"Value=perform(request), record=None, node="n1", id=float(request["id"])"#;
    for subject in
        [with_client("value=perform(request)", fields), with_client("print(json", r#"print("\ufeff" + json"#)]
    {
        assert!(!subject.play(&[WAIT, PUT, GET, "recover"]).passes().has_warning("client"));
    }
}

#[test]
fn an_objection_in_another_field_is_not_dropped() {
    let objects = |field| {
        let answer = format!(
            r#"emit(request, result="ok", {field}="an item is lost") if "history" in request else {ANSWER}"#
        );
        with_client(ANSWER, &answer).play(&[WAIT, "recover"])
    };
    objects("error").violates("History", &["an item is lost"]);
    objects("problem").is_inconclusive(r#"ignored: "problem""#);
}

#[test]
fn contradicting_answers_give_a_warning() {
    with_client(ANSWER, &format!(r#"{ANSWER}; emit(request, result="refused")"#))
        .start()
        .passes()
        .warns("both ok and refused");
}

#[test]
fn a_crash_of_the_client_cannot_be_accepted() {
    let subject = with_client("_thread.start_new_thread(serve, (json.loads(line),))", "sys.exit(3)");
    subject.write("known.ron", include_str!("earlier_known.ron"));
    subject.explore_with(1, &["--known=known.ron", "--accept"]);
    assert_eq!(
        subject.explore_with(1, &["--known=known.ron"]).violates("Panic", &[]).about()["kind"],
        "client"
    );
}

#[test]
fn a_set_up_that_never_ends_is_named() {
    let subject = single_store("").edited(
        r#"["/app/store", "init", "primary"]"#,
        r#"["/app/store", "init", "primary"], ["/app/store", "serve"]"#,
    );
    assert_contains(
        &subject.play(&[WAIT, "recover"]).exits(1).field("violation").to_string(),
        &["a set-up command has not exited"],
    );
}

#[test]
fn an_unrelated_file_does_not_move_the_clients_heap() {
    let subject = single_store("")
        .with_prologue("import json, sys; print('at', [id(str(n) * n) for n in range(30)], file=sys.stderr)");
    let log = || subject.start().passes().shows(&["at ["]).log_of(1);
    let before = log();
    subject.write("found/seed-1.ron", "");
    subject.write("notes.txt", "");
    assert_eq!(log(), before);
}

#[test]
fn the_recovery_brings_the_clocks_together() {
    let lease = r#"
    if abs(float(send(request, "time")) - time.time()) > 0.5:
        raise OSError("the lease has expired")
    match request["op"]:"#;
    let subject = with_client(r#"match request["op"]:"#, lease)
        .on("voters: 3")
        .edited("status, setup, final, check", "");
    subject.write("client.py", subject.read("client.py").replace("127.0.0.1", "10.0.0.1"));
    subject
        .play(&[WAIT, r#"skew(server: n2, forward: "6s")"#, "recover"])
        .passes()
        .shows(&["the lease has expired"]);
}

#[test]
fn a_module_with_a_computed_name_is_found() {
    let subject = single_store("").with_prologue("__import__('dri' + 'ver')");
    subject.write("driver.py", "");
    subject.start().passes();
}
