//! The header of the HTML trace describes the run that is shown below it.

use planted::adapters::CommitsAnyTerm;

use super::{
    browser::{LAPTOP, SIGHTS, Sight, finds},
    grid::FIGURE_8,
    runs::drawn,
    search::EVENTFUL,
};
use crate::sandbox::Sandbox;

#[test]
#[ignore = "needs chromium"]
fn the_header_counts_the_faults_of_a_scenario() {
    let script = r##"found.push(text("#seen").replace(/, \d+ lost messages?/, ""), areInSight("#seen"));"##;
    let eventful = "Seen: 2 elections, 1 membership change, 1 crash, 1 power loss, 1 pause, 1 partition";
    for (page, seen) in [
        (drawn(FIGURE_8, planted::adapter::<CommitsAnyTerm>()), "Seen: 3 elections, 2 crashes"),
        (drawn(EVENTFUL, wavetank_built_in::reference()), eventful),
    ] {
        assert_eq!(finds("header-faults", &page, script, LAPTOP), [seen, "true"]);
    }
}

#[test]
#[ignore = "needs chromium"]
fn only_a_leader_that_lacks_a_quorum_shows_check_quorum() {
    let script = r##"found.push(text("#settings").includes("CheckQuorum on"));"##;
    for (step, expected) in
        [("partition([[n1], [n2, n3]])", "true"), ("change(to: n1, remove: [n1])", "false")]
    {
        let scenario = format!(
            r#"Scenario(story: "The leader steps down.", cluster: (check_quorum: true),
                script: [elect(n1), settle, {step}, run_for("1s"), expect(not(leader(n1)))])"#
        );
        let page = drawn(&scenario, wavetank_built_in::reference());
        assert_eq!(finds("header-check-quorum", &page, script, LAPTOP), [expected], "{step}");
    }
}

const COUNT_CLIENTS: &str = r##"
const [, clients] = text("#settings").match(/(\d+) clients?/);
const lanesOfClients = all(".lane.of-client").length;
found.push(`several: ${1 < lanesOfClients}`, `as in the header: ${lanesOfClients === Number(clients)}`);
"##;

#[test]
#[ignore = "needs chromium"]
fn the_header_counts_the_clients_that_the_recovery_adds() {
    let scenario = r#"Scenario(story: "s", script: [elect(server: n1), recover])"#;
    let page = drawn(scenario, wavetank_built_in::reference());
    let expected = ["several: true", "as in the header: true"];
    assert_eq!(finds("header-clients", &page, COUNT_CLIENTS, LAPTOP), expected);
}

/// Only two of these steps skew a clock. The others move clocks to let time pass, or heal one.
const CLOCKS: &str = r#"Scenario(
    story: "Clocks move for many reasons.",
    script: [
        elect(server: n1),
        skew(server: n2, ppm: 50000),
        run_among(servers: [n1, n2]),
        wake(n2),
        skew(server: n3, forward: "10ms"),
        skew(server: n2, ppm: 0),
        expect(leader(n1)),
    ],
)"#;

#[test]
#[ignore = "needs chromium"]
fn only_a_step_that_skews_a_clock_counts_as_a_clock_skew() {
    let script =
        r##"found.push(text("#seen").match(/\d+ clock skews?/)[0], all("[data-track=n1] .fault").length);"##;
    let page = drawn(CLOCKS, wavetank_built_in::reference());
    assert_eq!(finds("header-clocks", &page, script, LAPTOP), ["2 clock skews", "0"]);
}

const READ_LABELS: &str = r##"
const context = one("#context");
found.push(`"Seen" is whole: ${context.scrollHeight <= context.clientHeight}`);
const names = all(".heads > span").map(name => name.getBoundingClientRect());
found.push(`names are apart: ${names.slice(1).every(({ left }, place) => names[place].right + 1 < left)}`);
one("#grid").scrollIntoView();
one("#grid").scrollLeft = one("#grid").scrollWidth;
found.push(`terms in sight: ${areInSight("#grid .pill")}`, `flaws: ${flaws()}`);
"##;

#[test]
#[ignore = "needs chromium"]
fn no_label_is_cut_or_covered_in_any_window() {
    let sandbox = Sandbox::new("labels");
    sandbox.write("stale.ron", include_str!("../../../../scenarios/violations/stale_read.ron"));
    sandbox.wavetank(&["run", "stale.ron", "--html=stale.html"]);
    sandbox.wavetank(&["replay", "11", "--html=seed.html"]);
    // In this window, eight clients have almost enough room for their names.
    let wide = Sight { width: 1400, ..SIGHTS[0] };
    let narrower = Sight { width: 1366, ..wide };
    let expected =
        [r#""Seen" is whole: true"#, "names are apart: true", "terms in sight: true", "flaws: none"];
    let windows =
        [("stale.html", LAPTOP), ("stale.html", SIGHTS[2]), ("seed.html", narrower), ("seed.html", wide)];
    for (file, sight) in windows {
        assert_eq!(finds("labels", &sandbox.read(file), READ_LABELS, sight), expected, "{file} {sight:?}");
    }
}
