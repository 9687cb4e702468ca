//! The pages that the command draws, in a real browser without a network: what shows, and what a pointer and keys find.

mod browser;
mod diff;
mod exam;
mod findings;
mod grid;
mod header;
mod navigation;
mod runs;
mod search;
mod strip;
mod table;

use std::{
    fmt::Write as _,
    fs,
    process::{Command, Stdio},
};

use browser::{LAPTOP, SIGHTS, browser, finds, path, probe};

/// A stale read while a server is cut off, with so many operations on another key before it and after it.
fn history(others: u64) -> String {
    let mut text = r#"{"event":"note","text":"n1 leads"}"#.to_owned() + "\n";
    let mut number = 0;
    let mut ask = |text: &mut String, client: u64, input: &str, output: &str| {
        number += 1;
        writeln!(text, r#"{{"event":"invoke","op":{number},"client":{client},"input":{input}}}"#).unwrap();
        writeln!(text, r#"{{"event":"complete","op":{number},"output":{output}}}"#).unwrap();
    };
    let fill = |text: &mut String, ask: &mut dyn FnMut(&mut String, u64, &str, &str)| {
        for other in 0..others {
            ask(text, 10 + other % 2, r#"{"put":{"key":"a","value":"1"}}"#, r#""written""#);
        }
    };
    fill(&mut text, &mut ask);
    ask(
        &mut text,
        2,
        r#"{"put":{"key":"x","value":"<an old value of more than thirty-six letters>"}}"#,
        r#""written""#,
    );
    text += "{\"event\":\"note\",\"text\":\"n1 is cut off\"}\n";
    ask(&mut text, 1, r#"{"put":{"key":"x","value":"2"}}"#, r#""written""#);
    ask(
        &mut text,
        2,
        r#"{"get":{"key":"x"}}"#,
        r#"{"value":"<an old value of more than thirty-six letters>"}"#,
    );
    text += "{\"event\":\"note\",\"text\":\"n1 is back\",\"ends\":\"n1 is cut off\"}\n";
    fill(&mut text, &mut ask);
    text
}

/// The page that the command draws of a history, and what it prints.
fn drawn(name: &str, history: &str) -> (String, String) {
    let (file, page) = (path(&format!("{name}.jsonl")), path(&format!("{name}-drawn.html")));
    fs::write(&file, history).expect("the directory for temporary files can be written");
    let check = Command::new(env!("CARGO_BIN_EXE_wavetank"))
        .args(["check", "--html"])
        .args([&page, &file])
        .stderr(Stdio::inherit())
        .output()
        .expect("the command starts");
    let page = fs::read_to_string(&page).expect("the page was written");
    (page, String::from_utf8(check.stdout).expect("text"))
}

#[test]
#[ignore = "needs chromium"]
fn the_page_of_a_history_says_what_is_wrong_and_can_be_walked_through() {
    let browser = browser();
    let (page, told) = drawn("history", &history(12));
    let reason = "lient 2 read the old value `<an old value of more than thirty-six letters>` from x after `put x=2` had completed.";
    assert!(told.contains(reason), "{told}");
    let script = concat!(include_str!("pages/contrast.js"), include_str!("pages/history.js"));
    for sight in SIGHTS {
        let found = probe(browser, "history", &page, "", script, sight);
        assert_eq!(found[0], format!("says C{reason}"));
        let expected = [
            "opens at op 15, client 2: get x in sight, whole",
            "label: get x → <an old value of more than thirty-six letters>",
            "proof: op-13,op-14,op-15",
            "clients: client 1,client 2",
            "notes: n1 is cut off,n1 is back",
            "cut off while it happens: true, meanwhile: n1 is cut off",
            "line at its end: true",
            "keys: all 2 keys,x: violation, 3 operations,a: 24 operations",
            "only x: put x=<,put x=2,get x →, at #op=15&key=x",
            "left: op 14, client 1: put x=2",
            "down: op 13, client 2: put x=<an old value of more than thirty-six letters>",
            "clicked at the beginning: op 1, client 10: put a=1 in sight, whole, at #op=1&key=",
            "frame: 0 of more",
            "end: op 15, client 2: get x",
            "frame has moved: true",
            "link: #op=14",
            "too faint: ",
            "too wide: false",
        ];
        assert_eq!(found[1..], expected, "{sight:?}");
    }
}

/// What is drawn of a long history, at its violation and where the address leads.
const LONG_HISTORY: &str = r##"
const bars = document.querySelectorAll(".operation").length;
const [chosen] = document.querySelectorAll(".operation.current");
tell([`${bars < 100 ? "few" : "too many"} bars, ${chosen.id} of ${document.querySelector("#key").value || "all keys"}`]);
"##;

#[test]
#[ignore = "needs chromium"]
fn only_the_visible_ones_of_ten_thousand_operations_are_drawn() {
    let browser = browser();
    let (page, _) = drawn("long-history", &history(5_000));
    for (fragment, shown) in [
        ("", "op-5003 of x"),
        ("#op=5001&key=x", "op-5001 of x"),
        ("#op=5003&key=", "op-5003 of all keys"),
        ("#op=1", "op-1 of all keys"),
    ] {
        let found = probe(browser, "long-history", &page, fragment, LONG_HISTORY, SIGHTS[0]);
        assert_eq!(found, [format!("few bars, {shown}")], "{fragment}");
    }
}

/// The operations by their places in the order, and how many are marked as wrong.
const ORDER: &str = r##"
const places = Array.from(document.querySelectorAll("circle"), circle => {
  const { left, top } = circle.getBoundingClientRect();
  return document.elementsFromPoint(left + 3, top + 3).find(element => element.matches(".operation")).id;
});
tell([document.querySelector("#verdict").textContent, ...places, `wrong: ${document.querySelectorAll("#canvas .core, #canvas .culprit").length}`]);
"##;

#[test]
#[ignore = "needs chromium"]
fn a_line_leads_through_the_order_that_explains_a_history() {
    let browser = browser();
    let history = r#"{"event":"invoke","op":1,"client":1,"input":{"put":{"key":"x","value":"1"}}}
        {"event":"invoke","op":2,"client":2,"input":{"get":{"key":"x"}}}
        {"event":"complete","op":2,"output":{"value":null}}
        {"event":"complete","op":1,"output":"written"}
        {"event":"invoke","op":3,"client":2,"input":{"get":{"key":"x"}}}"#;
    let (page, _) = drawn("order", history);
    let found = probe(browser, "order", &page, "", ORDER, SIGHTS[0]);
    assert_eq!(found, ["linearizable", "op-2", "op-1", "wrong: 0"]);
}

const READ_PROOF: &str = r##"
const lines = all("#story a");
found.push(...lines.slice(0, 2).map(line => plain(line).split(": ")[1]));
found.push(`a long proof: ${7 < lines.length}`, `in sight: ${areInSight("#story .named")}`, `marked: ${all("#story .named").length}`);
"##;

#[test]
#[ignore = "needs chromium"]
fn a_long_proof_begins_with_the_read_and_the_write_that_it_missed() {
    let mut history = String::new();
    let mut number = 0;
    let mut ask = |input: &str, output: &str| {
        number += 1;
        writeln!(history, r#"{{"event":"invoke","op":{number},"client":1,"input":{input}}}"#).unwrap();
        writeln!(history, r#"{{"event":"complete","op":{number},"output":{output}}}"#).unwrap();
    };
    // The proof needs each write of the old value, since any of them could otherwise explain the read.
    for _ in 0..12 {
        ask(r#"{"put":{"key":"x","value":"old"}}"#, r#""written""#);
    }
    ask(r#"{"put":{"key":"x","value":"new"}}"#, r#""written""#);
    ask(r#"{"get":{"key":"x"}}"#, r#"{"value":"old"}"#);
    let (page, _) = drawn("long-proof", &history);
    let expected = [
        "client 1 sent `put x=new` and got `written`",
        "client 1 sent `get x` and got `old`",
        "a long proof: true",
        "in sight: true",
        "marked: 2",
    ];
    assert_eq!(finds("long-proof", &page, READ_PROOF, LAPTOP), expected);
}
