//! The strip of a whole run, and the HTML trace of a service. No test depends on who wins an election.

use std::sync::Arc;

use planted::{
    adapters::CommitsAnyTerm,
    black_box::{self, Bug},
};
use wavetank::implementation::Implementation;
use wavetank_process::{
    logging::{Level, Line},
    raft_core::NodeId,
};
use wavetank_sim::cluster::event::{Event, What};

use super::{
    browser::{LAPTOP, SIGHTS, finds},
    grid::{FIGURE_8, PROMOTION},
    runs::{drawn, drawn_with},
};

/// Checks the lines that a script adds to `found`, in a wide and light window and in a narrow and dark one.
fn assert_finds(name: &str, page: &str, script: &str, expected: &[&str]) {
    for sight in [SIGHTS[0], SIGHTS[3]] {
        assert_eq!(finds(name, page, script, sight), expected, "{sight:?}");
    }
}

const OUTAGE: &str = r#"Scenario(
    story: "One write succeeds, one times out and one is refused.",
    cluster: (voters: 3),
    script: [
        run_for("2s"),
        put(key: "x", value: "1"),
        run_for("500ms"),
        partition([[n1], [n2], [n3]]),
        run_for("500ms"),
        crash(n2),
        put(to: n2, key: "x", value: "2"),
        run_for("500ms"),
        restart(n2),
        run_for("100ms"),
        put(to: n2, key: "x", value: "3"),
        run_for("500ms"),
        heal,
        run_for("2s"),
        expect(not(no_leader)),
    ],
)
"#;

const USE_STRIP: &str = r##"
found.push(text("#verdict"), text("#strip .names div"));
click(".succeeded");
const leader = all(".server").find(card => card.querySelector(".role").textContent === "leader").dataset.server;
found.push(`the leader answers: ${happened().startsWith(`n${leader} → c1`)}`);
found.push(`and has a bar: ${isCursorAt(`[data-track=n${leader}] .leader`)}`);
click("[data-track=n2] .fault");
found.push(happened(), text('[data-server="2"] .role'));
press("p");
found.push(`back at the partition: ${isCursorAt("[data-track=network] .fault")}`);
press("n");
found.push(happened());
press("n");
found.push(`then a new ${text(".role.new")}`);
click(".cut", 0.5);
found.push(`between marks: ${text('[data-server="2"] .role')}`, `flaws: ${flaws()}`);
"##;

fn assert_strip_works(name: &str, implementation: Arc<dyn Implementation>) {
    let expected = [
        "passed",
        "n1; n2; n3; network; succeeded; refused; timed out",
        "the leader answers: true",
        "and has a bar: true",
        "n2 crashes",
        "crashed",
        "back at the partition: true",
        "n2 crashes",
        "then a new leader",
        "between marks: crashed",
        "flaws: none",
    ];
    assert_finds(name, &drawn(OUTAGE, implementation), USE_STRIP, &expected);
}

#[test]
#[ignore = "needs chromium"]
fn the_strip_of_a_library_leads_to_leaders_faults_and_results() {
    assert_strip_works("library-strip", wavetank_built_in::reference());
}

#[test]
#[ignore = "needs chromium"]
fn the_strip_of_a_service_leads_to_leaders_faults_and_results() {
    assert_strip_works("service-strip", black_box::with(&[]));
}

const FIND_CHANGE: &str = r##"
click("[data-track=members] .change", 0);
found.push(text("#detail h2 small").includes("membership change"), text("#members").includes("learner n4"));
"##;

#[test]
#[ignore = "needs chromium"]
fn the_strip_leads_to_a_membership_change() {
    let page = drawn(PROMOTION, wavetank_built_in::reference());
    assert_finds("strip-members", &page, FIND_CHANGE, &["true", "true"]);
}

/// Whether the last label fits depends on the width.
const FIND_CLIPPED_LABELS: &str = r##"
const clipped = [];
for (let width = 150; width < 420; width += 3) {
  one("#strip").style.width = `${width}px`;
  strip.draw();
  const end = one("#strip").getBoundingClientRect().right;
  const labels = all(".axis span");
  if (!labels.length || labels.some(label => end < label.getBoundingClientRect().right)) { clipped.push(width); }
}
found.push(`clipped at: [${clipped}]`);
"##;

#[test]
#[ignore = "needs chromium"]
fn no_label_of_the_strip_is_clipped() {
    let page = drawn(FIGURE_8, planted::adapter::<CommitsAnyTerm>());
    assert_eq!(finds("strip-labels", &page, FIND_CLIPPED_LABELS, LAPTOP), ["clipped at: []"]);
}

const READ_SERVICE: &str = r##"
found.push(text(".server").replace(/n\d /g, "").replace(/[1-9]\d*/g, "N").split("; ").sort().join("; "));
search("slow");
found.push(text(".row.current.warn .text"), `flaws: ${flaws()}`);
click("[data-track=n2] .fault");
search("→ bytes");
found.push(`segments: ${text("#hits")}`);
one("#segments").click();
found.push(`on demand: ${0 < parseInt(text("#hits"))}, still at ${happened()}`);
"##;

#[test]
#[ignore = "needs chromium"]
fn a_service_shows_its_statuses_and_log_lines_and_hides_its_segments() {
    // The planted service logs nothing.
    let page = drawn_with(OUTAGE, black_box::with(&[]), |trace| {
        let message = "[WRN] </script><b>slow</b>\u{202e}".to_owned();
        let line = Line { level: Level::Warn, target: "log".to_owned(), message };
        let server = NodeId::new(1).unwrap();
        trace.push(Event { what: What::Logged { server, line }, ..*trace.last().unwrap() });
    });
    let expected = [
        "leader applied N; running applied N; running applied N",
        r"n1 log: [WRN] </script><b>slow</b>\u{202e}",
        "flaws: none",
        "segments: 0 events",
        "on demand: true, still at n2 crashes",
    ];
    assert_finds("passing-service", &page, READ_SERVICE, &expected);
}

const READ_FAILURE: &str = r##"
found.push(text("#verdict"), text('[data-server="2"]'), `ended: ${all(".server.ended").length}`);
found.push(`at the violation: ${isCursorAt(".broken")}`, `flaws: ${flaws()}`);
press("p");
found.push(text('[data-server="2"]').replace(/[1-9]\d*$/, "N"));
"##;

#[test]
#[ignore = "needs chromium"]
fn a_server_that_a_violation_has_ended_is_not_shown_as_running() {
    let page = drawn(OUTAGE, black_box::with(&[Bug::PanicsAtRestart(1)]));
    let expected = [
        "Panic",
        "n2 ended",
        "ended: 1",
        "at the violation: true",
        "flaws: none",
        "n2 crashed had applied N",
    ];
    assert_finds("failing-service", &page, READ_FAILURE, &expected);
}
