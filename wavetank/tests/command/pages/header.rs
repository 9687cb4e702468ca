//! The header of the HTML trace describes the run that is shown below it.

use planted::adapters::CommitsAnyTerm;

use super::{
    browser::{LAPTOP, finds},
    grid::FIGURE_8,
    runs::drawn,
    search::EVENTFUL,
};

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
