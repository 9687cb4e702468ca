//! The page of a run: it opens where something broke, and can be walked through with keys, pointer and slider.

use std::{fs, process::Command, sync::Arc};

use planted::messages::VotesForEverybody;
use wavetank::{
    implementation::Implementation,
    internal::{self, Drawing},
    scenario,
};
use wavetank_sim::cluster::event::Event;
use wavetank_sim::{
    choices::{Choices, Random},
    run::{self, Keep, Subject},
    swarm::RunOptions,
};

use super::browser::{SIGHTS, browser, path, probe};

/// n3 votes twice.
const DOUBLE_VOTE: &str = r#"Scenario(
    story: "Two servers campaign in one term.",
    cluster: (pre_vote: false),
    script: [
        campaign(n1),
        deliver(kind: RequestVote, to: n3),
        // Nobody has told n2 of that.
        campaign(n2),
        deliver(kind: RequestVote, from: n2, to: n3),
        settle,
        expect(term(n3, 1)),
    ],
)
"#;

/// The page of a scenario, as this program plays it.
pub(super) fn drawn(source: &str, program: Arc<dyn Implementation>) -> String {
    drawn_with(source, program, |_| ())
}

/// The same, after a change to the trace.
pub(super) fn drawn_with(
    source: &str,
    program: Arc<dyn Implementation>,
    change: fn(&mut Vec<Event>),
) -> String {
    let scenario = scenario::parse("drawn.ron", source).unwrap_or_else(|mistake| panic!("{mistake}"));
    let mut outcome = internal::play(&scenario, Subject::new(&[program]));
    change(&mut outcome.trace);
    let drawing = Drawing {
        name: "drawn".to_owned(),
        verdict: outcome.verdict.unwrap_or_else(|mistake| panic!("{mistake}")),
        members: scenario.founding_members(),
        trace: &outcome.trace,
        scenario: Some(&scenario),
        command: "wavetank run drawn.ron".to_owned(),
    };
    internal::page("A <drawn> run", &[drawing])
}

#[test]
#[ignore = "needs chromium"]
fn a_run_can_be_walked_through_from_the_violation_to_its_causes() {
    let browser = browser();
    let page = drawn(DOUBLE_VOTE, planted::adapter::<VotesForEverybody>());
    for sight in SIGHTS {
        let found = probe(
            browser,
            "double-vote",
            &page,
            "",
            concat!(include_str!("contrast.js"), include_str!("walk.js")),
            sight,
        );
        let (copied, found): (Vec<_>, Vec<_>) =
            found.into_iter().partition(|line| line.starts_with("copied: "));
        assert_eq!(
            found,
            [
                "opens at Event 19 in sight: the violation",
                "says Votes",
                "the story ends: n3 → n2 RequestVoteReply t1 granted",
                "n3: n3 term 1 follower vote n1 commit 0 follows nobody",
                "left: Event 18 in sight",
                "right: Event 19 in sight",
                "cause: Event 18 in sight",
                "its cause: Event 16 in sight",
                "home: Event 7 in sight",
                "slider: Event 10 in sight",
                "click: Event 13 in sight, at #event=13",
                "changed: term 1, vote n1",
                "search has the focus: true",
                "found: 1 of 3, Event 16 in sight",
                "too faint: ",
                "too wide: false",
            ],
            "{sight:?}"
        );
        // What is copied is a scenario that ends there, with a claim.
        let copied = copied[0]["copied: ".len()..].replace('⏎', "\n");
        let copied = scenario::parse("copied.ron", &copied).unwrap_or_else(|mistake| panic!("{mistake}"));
        assert_eq!(copied.steps().count(), 4, "{}", copied.source());
    }
}

/// Two frames, each of which opens where the runs part.
const SIDES: &str = r##"
const frames = Array.from(document.querySelectorAll("iframe"));
tell([`${document.querySelector("h1").textContent}`, ...frames.map(frame => `${frame.title} ${new URL(frame.src).search}`)]);
"##;

/// What one of the frames shows.
const SIDE: &str = r##"
const text = name => document.querySelector(name).textContent;
tell([text("h1"), text("#verdict"), text("#message"), text("#detail h2"), `in sight: ${document.querySelector(".row.current") !== null}`]);
"##;

#[test]
#[ignore = "needs chromium"]
fn two_runs_that_differ_stand_side_by_side() {
    let browser = browser();
    let (trace, drawn) = (path("before.jsonl"), path("sides-drawn.html"));
    let run = |arguments: &[&str]| {
        Command::new(env!("CARGO_BIN_EXE_wavetank")).args(arguments).output().expect("the command starts")
    };
    fs::write(&trace, run(&["replay", "3", "--trace", "--json"]).stdout).expect("there is room");
    let [trace, drawn] = [&trace, &drawn].map(|path| path.to_str().expect("it is text"));
    let diff = run(&["diff", trace, "4", "--json", "--html", drawn]);
    assert_eq!(diff.status.code(), Some(1), "{}", String::from_utf8_lossy(&diff.stderr));
    let difference: serde_json::Value = serde_json::from_slice(&diff.stdout).expect("a line of JSON");
    let page = fs::read_to_string(drawn).expect("the page was written");
    let found = probe(browser, "sides", &page, "", SIDES, SIGHTS[0]);
    assert_eq!(found, [format!("{trace} and 4 differ"), format!("{trace} ?side=1"), "4 ?side=2".to_owned()]);
    for (side, name) in [trace, "4"].into_iter().enumerate() {
        let found = probe(browser, "sides", &page, &format!("?side={}", side + 1), SIDE, SIGHTS[0]);
        let (event, first) =
            (&difference["events"][side], difference["then"][side][0].as_str().expect("text"));
        assert_eq!(found[..3], [name, "differs", first]);
        assert!(found[3].starts_with(&format!("Event {event} ")), "{event}: {found:?}");
        assert_eq!(found[4], "in sight: true");
    }
}

/// What a reader of a long run needs: few rows at a time, folds that open, and a search that reaches into them.
const LONG_RUN: &str = r##"
const rows = () => document.querySelectorAll(".row").length;
const lanes = document.querySelector("#lanes");
const found = [`${rows() < 100 ? "few" : "too many"} rows, folded: ${document.querySelector(".row.fold") !== null}`];
const search = document.querySelector("#search");
search.value = "c1 #9";
search.dispatchEvent(new Event("input"));
search.dispatchEvent(new KeyboardEvent("keydown", { key: "Enter", bubbles: true }));
found.push(`shows ${document.querySelector(".row.current.found").textContent.includes("#9 ") ? "it" : "something else"}`);
lanes.scrollTop = lanes.scrollHeight;
found.push(`${rows() < 100 ? "few" : "too many"} rows`);
found.push(`${document.querySelectorAll("#strip *").length < 200 ? "few" : "too many"} shapes`);
tell(found);
"##;

#[test]
#[ignore = "needs chromium"]
fn a_long_run_is_a_small_page_on_which_only_what_is_in_sight_is_drawn() {
    let browser = browser();
    let program = wavetank_built_in::reference();
    let mut options = RunOptions::choose(&*program, &mut Choices::new(Random::new(32)));
    options.faults.events = 12_000;
    options.faults.short_terms = 0;
    let keep = Keep { trace: true, ..Keep::default() };
    let report = run::run(&options, Subject::new(&[program]), 32, keep);
    assert!(10_000 < report.events, "{} events", report.events);
    let drawing = Drawing {
        name: "the whole run".to_owned(),
        verdict: report.verdict,
        members: options.cluster.founding_members(),
        trace: &report.trace,
        scenario: None,
        command: "wavetank replay 32".to_owned(),
    };
    let page = internal::page("A long run", &[drawing]);
    assert!(page.len() < 5 << 20, "{} bytes", page.len());
    let found = probe(browser, "long-run", &page, "", LONG_RUN, SIGHTS[0]);
    assert_eq!(found, ["few rows, folded: true", "shows it", "few rows", "few shapes"]);
}
