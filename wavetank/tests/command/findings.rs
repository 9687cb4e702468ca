//! What an exploration reports on the terminal and in files, and the options that control it.

use std::collections::BTreeMap;

use ::wavetank::FaultModel;

use super::{
    PASSES,
    sandbox::{READS, Sandbox, VOTES_TWICE},
    wavetank,
};

#[test]
fn a_passing_summary_is_short_and_verbose_explains_its_names() {
    let told = wavetank(&["explore", "--seeds=1"]).exited(0);
    assert!(told.says("not tested").stdout.lines().count() <= 15, "{told:?}");
    wavetank(&["explore", "--seeds=1", "--without=pause", "--verbose"]).says("pause: A process is paused");
}

#[test]
fn a_shard_suggests_more_seeds_than_all_shards_have() {
    let sandbox = Sandbox::new("shard-advice");
    for command in [&["explore", "--seeds=16", "--shard=3/16", "--output=s3"][..], &["merge", "s3"]] {
        let told = sandbox.wavetank(command);
        assert!(told.unwrapped().contains("try --seeds 160"), "{told:?}");
    }
}

#[test]
fn explain_shows_earlier_events_for_a_rise_that_has_none() {
    let told = wavetank(&["explain", "../scenarios/violations/stale_read.ron"]).exited(1);
    let earlier = told.stdout.split_once("These come just before it:");
    assert!(earlier.is_some_and(|(_, events)| events.contains(" → ")), "{told:?}");
}

#[test]
fn seeds_can_be_a_range() {
    let hash = |seeds: &[&str]| {
        wavetank(&[&["explore", "--json"], seeds].concat()).exited(0).last_json()["hash"].clone()
    };
    let expected = hash(&["--first-seed=3", "--seeds=2"]);
    assert_eq!(hash(&["--seeds=3..5"]), expected);
    assert_eq!(hash(&["--seeds=3..=4"]), expected);
    for range in ["3..3", "5..3", "0..0", "3..", "0..=18446744073709551615"] {
        wavetank(&["explore", "--seeds", range]).exited(2).complains("at least one seed");
    }
    wavetank(&["explore", "--seeds=3..5", "--first-seed=3"]).exited(2).complains("remove --first-seed");
    wavetank(&["run", &super::file("range.ron", PASSES), "--seeds=5..7"]).says("with 2 seeds");
}

#[test]
fn shrink_is_an_option_wherever_a_run_is_shrunk() {
    for subcommand in ["explore", "merge", "exam", "replay", "shrink", "model-check"] {
        wavetank(&[subcommand, "--help"]).says("--shrink");
    }
    for option in ["--shrink=0", "--until=0"] {
        let told = wavetank(&["replay", "../scenarios/violations/stale_read.ron", option]).exited(1);
        assert!(told.stdout.starts_with("FAILED") && !told.stdout.contains("shrunk"), "{told:?}");
    }
}

#[test]
fn every_fault_has_a_plain_description() {
    for name in FaultModel::reported_names() {
        assert!(FaultModel::describe(name).is_some_and(|text| !text.contains(['[', '(', '§'])), "{name}");
    }
}

#[test]
#[ignore = "needs python3"]
fn the_summary_of_an_exam_has_its_failed_and_its_unasked_questions() {
    let sandbox = Sandbox::with_python("exam-summary");
    let program = sandbox.raft("raft.py", &[VOTES_TWICE]);
    let told = sandbox
        .wavetank(&["exam", &program, "--only=second-vote-in-a-term", "--shrink=0", "--markdown=exam.md"])
        .exited(1);
    assert!(!told.stdout.contains("ordinary election"), "{told:?}");
    let summary = sandbox.read("exam.md");
    for part in [
        "1 new, 0 known",
        "in question second",
        "second-vote-in-a-term --trace",
        "- random runs",
        "only left out",
    ] {
        assert!(summary.contains(part), "{part}: {summary}");
    }
}

#[test]
fn tips_and_counts_do_not_mislead() {
    wavetank(&["explore", "--seed", "200x"]).exited(2).complains("replay SEED").complains("--seeds N");
    wavetank(&["run", "Cargo.toml"]).exited(2).complains("does not look like a scenario");
    let told = wavetank(&["replay", "17"]);
    assert!(!told.says("(after all retries)").stdout.contains("refused"), "{told:?}");
    let scenario = r#"Scenario(story: "s", cluster: (allow: ["none"]), script: [recover])"#;
    wavetank(&["run", &super::file("allow.ron", scenario)]).exited(2).complains("unknown rule");
}

#[test]
#[ignore = "needs python3"]
fn merge_reuses_a_scenario_unless_it_was_edited() {
    let sandbox = Sandbox::with_python("merge-reuses");
    let program = sandbox.raft("raft.py", &[VOTES_TWICE]);
    let explored =
        sandbox.wavetank(&["explore", &program, "--seeds=55..59", "--output=night", "--json"]).exited(1);
    let file = explored.json().iter().find_map(|line| Some(line["file"].as_str()?.to_owned())).unwrap();
    sandbox
        .wavetank(&["merge", "night", "--markdown=merged.md"])
        .exited(1)
        .says(&file)
        .says("steps to reproduce");
    assert!(sandbox.read("merged.md").contains(&file) && !sandbox.0.join("found").exists());
    assert!(sandbox.read("night/index.html").contains(r#""steps":["campaign("#));
    sandbox.write(&file, PASSES);
    assert!(!sandbox.wavetank(&["merge", "night", "--shrink=0"]).exited(1).stdout.contains(&file));
}

#[test]
#[ignore = "needs python3"]
fn reports_quote_a_crash_as_text_and_do_not_grow_with_the_seeds() {
    let sandbox = Sandbox::with_python("report-text");
    let crash = format!("{READS}    assert 'receive' not in event, '</script> [a](b) `c`'\n");
    let program = sandbox.raft("raft.py", &[(READS, &crash)]);
    sandbox.wavetank(&["explore", &program, "--seeds=1", "--shrink=0", "--output=night"]).exited(1);
    assert!(sandbox.read("night/summary.md").contains(r"\</script\> \[a\](b) \`c\`"));
    let page = sandbox.read("night/index.html");
    assert!(page.contains(r"\u003c/script> [a]") && !page.contains("</script> [a]"));

    let stored = sandbox.read("night/explored.jsonl");
    let (stretch, conclusion) = stored.split_once('\n').unwrap();
    let mut stretch: serde_json::Value = serde_json::from_str(stretch).unwrap();
    stretch["summary"]["passed"] = 999_000.into();
    stretch["summary"]["failed"] = vec![stretch["summary"]["failed"][0].clone(); 1_000].into();
    sandbox.write("night/explored.jsonl", &format!("{stretch}\n{conclusion}"));
    sandbox.wavetank(&["merge", "night", "--shrink=0", "--html=many.html"]).exited(1).says("1,000,000 seeds");
    assert!(sandbox.read("many.html").len().abs_diff(page.len()) < 2_000);
}

#[test]
fn a_gap_has_the_reason_that_was_observed() {
    let reasons = |options: &[&str]| {
        let summary = wavetank(&[&["explore", "--json"], options].concat()).exited(0).last_json();
        let gaps = summary["not_tested"].as_array().unwrap().iter();
        let text = |value: &serde_json::Value| value.as_str().unwrap().to_owned();
        let reasons = Vec::from_iter(gaps.map(|gap| (text(&gap["name"]), text(&gap["reason"]))));
        let by_name = BTreeMap::from_iter(reasons.clone());
        assert_eq!(by_name.len(), reasons.len(), "each gap is listed once");
        assert!(reasons.iter().all(|(_, reason)| reason != "refused"), "raft-core has every feature");
        by_name
    };
    let without = reasons(&["--seeds=3", "--without=change"]);
    assert_eq!([&without["change"], &without["ConfigurationSafety"]], ["turned_off"; 2]);
    assert_eq!(without["preemption"], "not_offered");
    assert_eq!(without.get("slow_message"), None);
    assert_eq!(reasons(&["--seeds=1", "--without=slow_message"])["slow_message"], "turned_off");
    let mut single_seeds = (0..20).map(|seed| reasons(&["--seeds=1", &format!("--first-seed={seed}")]));
    assert!(single_seeds.any(|reasons| reasons.get("partition").is_some_and(|reason| reason == "not_drawn")));
}

#[test]
#[ignore = "needs python3"]
fn a_refused_feature_is_named() {
    let sandbox = Sandbox::with_python("refused-feature");
    let told = sandbox.wavetank(&["explore", &sandbox.raft("raft.py", &[]), "--seeds=1", "--verbose"]);
    let lacks = |feature| format!("{feature}, for which the implementation has no support");
    told.exited(0).says(&lacks("membership changes")).says(&lacks("pre-votes"));
}

#[test]
#[ignore = "needs python3"]
fn a_result_names_its_builds() {
    let sandbox = Sandbox::with_python("builds");
    let raft = sandbox.raft("raft.py", &[]);
    let shard = |shard, folder| {
        let told = sandbox.wavetank(&[
            "explore",
            &raft,
            "--seeds=2",
            "--shard",
            shard,
            "--output",
            folder,
            "--json",
        ]);
        told.exited(0).last_json()["origin"]["builds"][0].as_str().unwrap().to_owned()
    };
    let first = shard("1/2", "first");
    assert_eq!(shard("2/2", "same"), first);
    sandbox.write("raft.py", &(sandbox.read("raft.py") + "# Another build.\n"));
    assert_ne!(shard("2/2", "other"), first);

    let origin = format!("build {first}, wavetank {}, 20", env!("CARGO_PKG_VERSION"));
    assert!(!sandbox.wavetank(&["merge", "first", "same"]).says(&origin).stdout.contains("different builds"));
    sandbox.wavetank(&["merge", "first", "other"]).exited(3).says(&format!("{first} in first"));
    for report in ["first/index.html", "first/summary.md"] {
        assert!(sandbox.read(report).contains(&format!("build {first}, wavetank")), "{report}");
    }
    // Only a stored build has the files that Python reads at its start, such as the host's `.pth` files.
    let bare = "python3 -S ./raft.py";
    let stored = sandbox.wavetank(&["explore", bare, "--seeds=1", "--output=bare", "--json"]).last_json();
    let build = stored["origin"]["builds"][0].as_str().unwrap();
    sandbox.wavetank(&["exam", bare, "--only=no-write"]).says(&format!("build {build}, wavetank"));
}

#[test]
fn an_exploration_says_when_its_time_was_already_used() {
    const HINT: &str = "no new seeds were run";
    let sandbox = Sandbox::new("findings-spent-time");
    let explore = |until| sandbox.wavetank(&["explore", "--until", until, "--output", "night"]).exited(0);
    assert!(!explore("2s").stdout.contains(HINT));
    explore("1s").says(HINT);
}

#[cfg(feature = "raft-rs")]
#[test]
fn a_warning_about_a_built_in_raft_names_the_flags() {
    let told = wavetank(&["exam", "raft-rs", "--only=follower-probed-for-ever"]).exited(0);
    told.says("--enforce pipelining-resumed").says("--allow-deviation pipelining-resumed");
    assert!(!told.stdout.contains("harness."), "{told:?}");
}

#[test]
#[ignore = "needs python3"]
fn a_report_shows_the_reason_for_a_late_refusal() {
    let sandbox = Sandbox::with_python("late-refusal");
    let refuses = "        if command:
            self.answer['refused'] = [{'command': command, 'reason': 'over the quota'}]
            return
        self.write(self.last_index(), [";
    let raft = sandbox.raft("raft.py", &[("        self.write(self.last_index(), [", refuses)]);
    sandbox.write(
        "idle.ron",
        r#"Scenario(story: "s", cluster: (voters: 1), script: [elect(n1), settle, recover])"#,
    );
    let told = sandbox.wavetank(&["run", "idle.ron", "--implementation", &raft]).exited(1);
    assert!(told.unwrapped().contains("over the quota"), "{told:?}");
}
