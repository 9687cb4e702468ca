//! A page of many runs begins with a table, which hides no failure.

use std::{fs, process::Command};

use super::browser::{SIGHTS, browser, path, probe};
use crate::{examples, sandbox::VOTES_TWICE};

/// What is in sight at first, after a click on the first row, and after the way back.
const WALK: &str = r##"
const seen = query => Array.from(document.querySelectorAll(query)).filter(element => element.offsetHeight);
const verdicts = () => seen("#table .verdict, #verdict").map(({ className, textContent }) => `${className}: ${textContent}`);
const found = [...verdicts(), `too faint: ${faint()}`, `too wide: ${innerWidth < document.documentElement.scrollWidth}`];
const click = query => new Promise(done => {
  addEventListener("hashchange", done, { once: true });
  seen(query)[0].click();
});
click("#table a")
  .then(() => { found.push("run", ...verdicts()); return click("#all"); })
  .then(() => tell([...found, "back", verdicts()[0]]));
"##;

fn walk(name: &str, arguments: &[&str], expected: &[&str]) {
    let browser = browser();
    let drawn = path(&format!("{name}-drawn.html"));
    let mut wavetank = Command::new(env!("CARGO_BIN_EXE_wavetank"));
    // A failed question is saved in the current folder.
    wavetank.current_dir(env!("CARGO_TARGET_TMPDIR"));
    let output = wavetank.args(arguments).arg("--html").arg(&drawn).output().expect("the command starts");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
    let page = fs::read_to_string(drawn).expect("the page was written");
    for sight in [SIGHTS[0], SIGHTS[3]] {
        let script = [include_str!("contrast.js"), WALK].concat();
        assert_eq!(probe(browser, name, &page, "", &script, sight), expected, "{sight:?}");
    }
}

#[test]
#[ignore = "needs chromium and python3"]
fn the_page_of_an_exam_begins_with_its_failures() {
    let raft = examples::python(&[VOTES_TWICE]);
    let program = path("table-votes-twice.py");
    fs::write(&program, raft).expect("there is room");
    let program = format!("python3 '{}'", program.display());
    let questions = ["quorum-off-by-one", "second-vote-in-a-term", "changes-of-members-overlap"];
    let only = questions.into_iter().flat_map(|question| ["--only", question]);
    let sum = "verdict fail: 1 failed, 1 passed, 1 not supported";
    let expected = [
        sum,
        "verdict fail: FAILED",
        "verdict pass: passed",
        "verdict inconclusive: not supported",
        "too faint: ",
        "too wide: false",
        "run",
        "fail: Monotonic",
        "back",
        sum,
    ];
    walk("exam", &["exam", &program].into_iter().chain(only).collect::<Vec<_>>(), &expected);
}
