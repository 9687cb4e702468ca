//! The report of an exam names every failed question at its top, and groups the open ones by their reason.

use super::browser::{LAPTOP, SIGHTS, finds};
use crate::{examples, needs, sandbox::Sandbox};

pub(super) const RAFT: &str = include_str!("../../../../examples/js-raft/raft.js");

/// With this edit, that Raft commits entries of earlier terms by counting replicas.
pub(super) const COMMITS_ANY_TERM: (&str, &str) =
    (" && this.termAt(index) === this.term; index--", "; index--");

/// Two that fail, one that passes, and three that need pre-votes or CheckQuorum.
const QUESTIONS: [&str; 6] = [
    "older-term-committed-by-counting",
    "figure-8-without-early",
    "second-vote-in-a-term",
    "deaf-leader-leads-on",
    "pre-vote-uses-up-the-vote",
    "pre-vote-counted-as-a-vote",
];

fn report(name: &str) -> String {
    report_of(name, &QUESTIONS)
}

fn report_of(name: &str, questions: &[&str]) -> String {
    needs::program("node");
    let sandbox = Sandbox::new(name);
    sandbox.write("raft.js", &examples::edited(RAFT, &[COMMITS_ANY_TERM]));
    let mut arguments = vec!["exam", "node ./raft.js", "--html=exam.html"];
    arguments.extend(questions.iter().flat_map(|question| ["--only", *question]));
    sandbox.wavetank(&arguments).exited(1);
    sandbox.read("exam.html")
}

const READ_FAILURES: &str = r##"
found.push(text(".failure .verdict"), text(".failure .id"), `in sight: ${areInSight(".failure .verdict")}`);
found.push(text(".failure dd .meaning"), text("#table tbody:first-child .id"), `flaws: ${flaws()}`);
await followLink(all(".failure li a").at(-1));
found.push(one("#run").selectedOptions[0].text.split(":")[0]);
"##;

#[test]
#[ignore = "needs chromium and node"]
fn the_first_screen_names_and_links_every_failed_question() {
    let expected = [
        "FAILED; stopped",
        "older-term-committed-by-counting; figure-8-without-early",
        "in sight: true",
        "stopped: another rule was broken, so the test shows nothing about its own",
        "older-term-committed-by-counting; figure-8-without-early",
        "flaws: none",
        "stopped",
    ];
    assert_eq!(finds("exam-failures", &report("exam-failures"), READ_FAILURES, LAPTOP), expected);
}

const READ_REASONS: &str = r##"
const item = all("#untested details").find(details => plain(details).startsWith("3 questions: not reached"));
item.open = true;
for (const group of item.querySelectorAll(".same-reason")) {
  found.push(`${plain(group.querySelector("p"))}, links: ${group.querySelectorAll("a").length}`);
}
enter("#filter", "needs prevote");
const rows = all("#table tr").filter(row => row.offsetHeight);
found.push(`${text("#matches")}, chapters: ${rows.filter(row => row.querySelector("th")).length}`, `flaws: ${flaws()}`);
await followLink(item.querySelector("a"));
found.push(text("#message"));
"##;

#[test]
#[ignore = "needs chromium and node"]
fn questions_that_were_not_reached_are_grouped_by_their_reason() {
    let expected = [
        "needs PreVote, but this Raft held no pre-vote (2), links: 2",
        "needs CheckQuorum, but this Raft's leader did not step down (1), links: 1",
        "2 of 6, chapters: 1",
        "flaws: none",
        "not reached: needs PreVote, but this Raft held no pre-vote",
    ];
    assert_eq!(finds("exam-reasons", &report("exam-reasons"), READ_REASONS, SIGHTS[3]), expected);
}

const GO_AND_RETURN: &str = r##"
const last = all("#table a").at(-1);
last.focus();
const top = scrollY;
await followLink(last);
await followLink(one("#all"));
await nextTask();
found.push(`scrolled: ${0 < top}`, `same position: ${scrollY === top}`, `same focus: ${document.activeElement === last}`);
"##;

#[test]
#[ignore = "needs chromium and node"]
fn the_way_back_to_the_report_keeps_the_position() {
    let expected = ["scrolled: true", "same position: true", "same focus: true"];
    assert_eq!(finds("exam-return", &report("exam-return"), GO_AND_RETURN, LAPTOP), expected);
}

const READ_QUESTION: &str = r##"
const settings = all(".failure dt").find(term => plain(term) === "Settings").nextElementSibling;
const needs = all(".same-reason b").map(plain).filter(reason => reason.includes(", but "));
found.push(plain(settings).split(", ")[0], ...needs);
for (const query of ["prevote", "consensus joint", '"consensus joint"', '"not supported" transfer']) {
  enter("#filter", query);
  found.push(`${query}: ${text("#matches")}`);
}
await followLink(one(".failure li a"));
found.push(text("#seen").replace(/, \d+ lost messages?/, ""), `marks on n1: ${all("[data-track=n1] .fault").length}`);
search("clock skew");
found.push(`clock skews: ${text("#hits")}`);
const ending = ({ to }) => to?.things.find(thing => thing.to === "c1")?.text.match(/#\d/)[0] ?? (to ? "next request" : "never");
found.push(`c1's bars end at: ${drawn.waits.map(ending).join(", ")}`);
"##;

#[test]
#[ignore = "needs chromium and node"]
fn a_report_has_settings_missing_features_and_only_real_faults() {
    let questions =
        ["older-term-committed-by-counting", "pre-vote-uses-up-the-vote", "joint-transfer-ignored"];
    let expected = [
        "3 servers",
        "needs PreVote, but this Raft held no pre-vote",
        "asks for joint consensus, but n1 refuses: one server at a time",
        "prevote: 1 of 3",
        "consensus joint: 1 of 3",
        r#""consensus joint": 0 of 3"#,
        r#""not supported" transfer: 1 of 3"#,
        "Seen: 2 elections, 1 crash, 2 disk stalls",
        "marks on n1: 0",
        "clock skews: 0 events",
        "c1's bars end at: #1, next request, never",
    ];
    let page = report_of("exam-question", &questions);
    assert_eq!(finds("exam-question", &page, READ_QUESTION, LAPTOP), expected);
}
