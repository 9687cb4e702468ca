//! Search in the HTML trace finds the text that a reader sees, and the words that a reader knows.

use planted::adapters::CommitsAnyTerm;

use super::{
    browser::{LAPTOP, finds, finds_at},
    grid::FIGURE_8,
    runs::drawn,
};
use crate::sandbox::Sandbox;

/// A run with each kind of event that the tests look for.
pub(super) const EVENTFUL: &str = r#"Scenario(
    story: "Two elections, a membership change and four faults.",
    cluster: (voters: 3, spares: 1),
    script: [
        campaign(n1),
        settle,
        change(learn: [n4]),
        settle,
        transfer(to: n2),
        settle,
        crash(n3),
        lose_power(n4, lost),
        partition([[n1]]),
        heal,
        pause(n1),
        expect(leader(n2)),
    ],
)
"#;

/// Visits every moment, and searches for each line that the page shows there.
const SEARCH_EVERY_LINE: &str = r##"
const missed = new Set();
for (const visited of drawn.moments) {
  go(visited);
  const shown = all(".row.current .text, #detail li, #story .current").map(plain).filter(Boolean);
  for (const line of shown) {
    enter("#search", line);
    if (!hits.includes(visited)) { missed.add(line); }
  }
}
found.push(`missed: [${Array.from(missed)}]`);
enter("#search", "sends RequestVote");
const campaigns = drawn.moments.filter(({ sent }) => sent.some(({ message }) => message === "RequestVote"));
found.push(`campaigns: ${0 < hits.length && hits.length === campaigns.length}`);
"##;

#[test]
#[ignore = "needs chromium"]
fn search_finds_every_line_that_is_shown() {
    let page = drawn(FIGURE_8, planted::adapter::<CommitsAnyTerm>());
    assert_eq!(finds("search-lines", &page, SEARCH_EVERY_LINE, LAPTOP), ["missed: []", "campaigns: true"]);
}

const SEARCH_TOPICS: &str = r##"
for (const word of ["election", "Elections", "membership", "crash", "crashed", "partitions"]) {
  press("Home");
  search(word);
  found.push(`${word}: ${text("#hits")}, ${text("#detail h2 small").replace(/^[\d.]+ s, /, "")}`);
}
"##;

#[test]
#[ignore = "needs chromium"]
fn search_finds_events_by_their_kind() {
    let expected = [
        "election: 1 of 2, election",
        "Elections: 1 of 2, election",
        "membership: 1 of 1, membership change",
        "crash: 1 of 2, crash",
        "crashed: 1 of 2, crash",
        "partitions: 1 of 1, partition",
    ];
    let page = drawn(EVENTFUL, wavetank_built_in::reference());
    assert_eq!(finds("search-topics", &page, SEARCH_TOPICS, LAPTOP), expected);
}

const COUNT_AS_THE_SUMMARY: &str = r##"
const count = word => {
  enter("#search", word);
  return counted(hits.length, word);
};
found.push(`${count("election")}, ${count("membership change")}`);
"##;

#[test]
#[ignore = "needs chromium"]
fn search_finds_as_many_elections_and_changes_as_the_summary_counts() {
    let sandbox = Sandbox::new("search-summary");
    let replayed = sandbox.wavetank(&["replay", "11", "--html=run.html"]);
    let found = finds("search-summary", &sandbox.read("run.html"), COUNT_AS_THE_SUMMARY, LAPTOP);
    replayed.says(&format!(" {}, crashes", found[0]));
}

#[test]
#[ignore = "needs chromium"]
fn search_works_in_a_stored_trace() {
    let sandbox = Sandbox::new("search-stored");
    sandbox.write("before.jsonl", &sandbox.wavetank(&["replay", "3", "--trace", "--json"]).stdout);
    sandbox.wavetank(&["diff", "before.jsonl", "4", "--html=both.html"]).exited(1);
    let script =
        r##"search("sends RequestVote"); found.push(text("#detail .sends").includes("RequestVote"));"##;
    assert_eq!(finds_at("search-stored", &sandbox.read("both.html"), "?side=1", script, LAPTOP), ["true"]);
}

#[test]
#[ignore = "needs chromium"]
fn a_run_in_a_diff_has_the_counts_of_its_summary() {
    let sandbox = Sandbox::new("search-diff");
    sandbox.wavetank(&["diff", "11", "4", "--html=both.html"]).exited(1);
    let found = finds_at("search-diff", &sandbox.read("both.html"), "?side=1", COUNT_AS_THE_SUMMARY, LAPTOP);
    sandbox.wavetank(&["replay", "11"]).says(&format!(" {}, crashes", found[0]));
}

const LIMIT_TO_N4: &str = r##"
const strangers = () => all(".row:not(.step, .fold) .number:not(:empty)").map(({ parentElement }) => drawn.moments[parentElement.dataset.place])
  .filter(({ things, sent }) => !things.concat(sent).some(thing => /\bn4\b|all links/.test(thing.text)));
search("loses power");
found.push(`at first: ${0 < strangers().length}`);
enter("#only", 4);
found.push(`limited: ${strangers().length}`, happened());
search("crash");
found.push(text("#hits"));
search("election");
found.push(text("#hits"));
click("[data-track=n3] .fault");
found.push(`selected elsewhere: ${text(".row.current .text")}`, `flaws: ${flaws()}`);
"##;

#[test]
#[ignore = "needs chromium"]
fn the_list_and_the_search_can_be_limited_to_one_server() {
    let expected = [
        "at first: true",
        "limited: 0",
        "n4 loses power",
        "1 of 1",
        "0 events",
        "selected elsewhere: n3 crashes",
        "flaws: none",
    ];
    let page = drawn(EVENTFUL, wavetank_built_in::reference());
    assert_eq!(finds("search-server", &page, LIMIT_TO_N4, LAPTOP), expected);
}

const SEARCH_AS_A_READER: &str = r##"
const hitsOf = query => {
  enter("#search", query);
  return hits;
};
const allShow = (query, words) => 0 < hitsOf(query).length && hits.every(hit => {
  go(hit);
  return text(".row.current").includes(words);
});
found.push(`appends: ${allShow("appends", "appends")}`, `as before: ${hitsOf("as before").length}`);
found.push(`n3 election: ${allShow("n3 election", "n3 t")}`);
found.push(`new leader: ${hitsOf("new leader").length === hitsOf("election").length}`);
found.push(`n3 membership: ${allShow("n3 membership", "n3 members")}`);
enter("#only", 3);
found.push(`membership of only n3: ${allShow("membership", "n3 members")}`);
"##;

#[test]
#[ignore = "needs chromium"]
fn each_hit_shows_its_line_and_a_kind_can_be_narrowed_to_a_server() {
    let sandbox = Sandbox::new("search-reader");
    sandbox.wavetank(&["replay", "11", "--html=run.html"]);
    let expected = [
        "appends: true",
        "as before: 0",
        "n3 election: true",
        "new leader: true",
        "n3 membership: true",
        "membership of only n3: true",
    ];
    assert_eq!(finds("search-reader", &sandbox.read("run.html"), SEARCH_AS_A_READER, LAPTOP), expected);
}
