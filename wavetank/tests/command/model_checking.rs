//! A search of every run of a scope, and what it prints.

use std::{fs, path::Path};

use super::{PASSES, file, path, wavetank};

fn scope(name: &str, script: &str, may: &str) -> String {
    let cluster = "(voters: 2, pre_vote: false, check_quorum: false)";
    file(name, &format!("Scenario(story: \"s\", cluster: {cluster}, script: [{script}], may: ({may}))"))
}

#[test]
fn the_result_says_how_many_states_there_are() {
    let scope = scope("two-elections.ron", "campaign(n1)", "campaign: 1");
    let results = ["1", "2"].map(|threads| {
        wavetank(&["model-check", &scope, "--threads", threads, "--json"]).exited(0).last_json()
    });
    assert!(results[0]["verdict"] == "pass" && results[0]["kinds"]["campaign"].as_u64() > Some(0));
    assert!(10 < results[0]["states"].as_u64().expect("a number"));
    assert_eq!(results[0]["states"], results[1]["states"]);
    let states = format!("every run in this scope passed: {} states", results[0]["states"]);
    wavetank(&["model-check", &scope]).exited(0).says(&states);
}

#[test]
fn a_killed_search_goes_on_where_it_was() {
    let folder = path("kept-search");
    // What a failed test left behind.
    _ = fs::remove_dir_all(&folder);
    let may = "campaign: 1, put: 1";
    let scope_file = scope("kept.ron", "campaign(n1)", may);
    let search = |scope: &str| wavetank(&["model-check", scope, "--output", &folder, "--json"]);
    let result = || {
        let mut result = search(&scope_file).exited(0).last_json();
        result.as_object_mut().expect("an object").remove("wall_seconds");
        result
    };
    let whole = result();
    let journal = Path::new(&folder).join("searched.jsonl");
    let read = || fs::read_to_string(&journal).expect("it is there");
    let write = |text: &str| fs::write(&journal, text).expect("it can be written");
    let text = read();
    let lines = text.split_inclusive('\n').collect::<Vec<_>>();
    assert!(5 < lines.len());
    // Half a line, as if it had been killed while it wrote.
    write(&[lines[..4].concat().as_str(), &lines[4][..100]].concat());
    assert_eq!(result(), whole);
    assert_eq!(read().lines().count(), lines.len());
    assert_eq!(result(), whole, "a search that was complete");

    let other = scope("kept-other.ron", "campaign(n1)", "campaign: 1");
    search(&other).exited(2).complains("the saved search is for a different or modified scope");
    write(&[lines[0], lines[2]].concat());
    search(&scope_file).exited(2).complains("a line is missing");
    write(&text.replace("\"build\":\"", "\"build\":\"0"));
    search(&scope_file).exited(2).complains("its behavior may differ");
}

#[test]
fn a_scope_whose_program_is_gone_is_still_a_scope() {
    let scope = scope("gone.ron", "settle", "campaign: 1");
    let named = fs::read_to_string(&scope)
        .expect("it is there")
        .replace("cluster:", "implementation: \"./gone\", cluster:");
    wavetank(&["model-check", &file("gone.ron", &named)]).exited(2).complains("cannot start ./gone");
}

#[test]
fn an_action_that_was_never_enabled_makes_the_search_inconclusive() {
    let scope = scope("no-leader.ron", "settle", "put: 1");
    let told = wavetank(&["model-check", &scope, "--json"]).exited(3).last_json();
    assert_eq!(told["verdict"], "inconclusive", "{told}");
}

#[test]
fn a_failing_script_is_reported_as_by_run() {
    let scope = scope("wrong-leader.ron", "campaign(n1), settle, expect(leader(n2))", "campaign: 1");
    let shown = "^^^^^^^^^^^^^^^^^^ the leader is n1\n";
    wavetank(&["run", &scope]).exited(1).says(shown);
    wavetank(&["model-check", &scope]).exited(1).says(shown).says("before the search could start");
    let told = wavetank(&["model-check", &scope, "--json"]).exited(1).last_json();
    assert_eq!((&told["verdict"], &told["violation"]["check"]), (&"fail".into(), &"Expectation".into()));
}

#[test]
fn a_file_of_another_kind_gets_an_explanation_of_scopes() {
    let page = file("no-scope.md", "# A page\n");
    wavetank(&["model-check", &page])
        .exited(2)
        .complains("has no `may` section")
        .complains("a section such as `may:");
}

#[test]
fn all_scopes_of_a_folder_are_searched() {
    let folder = path("scopes-and-others");
    fs::create_dir_all(&folder).expect("it can be made");
    file("scopes-and-others/a-scenario.ron", PASSES);
    wavetank(&["model-check", &folder]).exited(2).complains("has no `may` section");
    for (name, may) in [("one", "campaign: 1"), ("two", "campaign: 2")] {
        scope(&format!("scopes-and-others/{name}.ron"), "", may);
    }
    let told = wavetank(&["model-check", &folder, "--json"]).exited(0).json();
    let files = told.iter().map(|line| line["file"].as_str().expect("a text")).collect::<Vec<_>>();
    assert!(files.len() == 2 && files[0].ends_with("one.ron") && files[1].ends_with("two.ron"), "{files:?}");
    fs::remove_dir_all(&folder).expect("it is there");
}

#[test]
fn a_search_in_which_no_campaign_can_win_is_inconclusive() {
    let with_defaults = |name: &str, may: &str| {
        let rest = format!("script: [elect(n2), settle], may: ({may})");
        file(name, &format!("Scenario(story: \"s\", cluster: (voters: 2), {rest})"))
    };
    let sticky = with_defaults("sticky.ron", "campaign: 1, put: 1");
    wavetank(&["model-check", &sticky]).exited(3).says("no `campaign` won").says("`check_quorum: false`");
    for may in ["campaign: 1, in_order: true, steps: [crash(n2)]", "steps: [campaign(n1)]"] {
        wavetank(&["model-check", &with_defaults("not-sticky.ron", may)]).exited(0);
    }
}
