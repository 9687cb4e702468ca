//! What the subcommands do with timings, rules, background clients and ignored settings.

use super::{sandbox::Sandbox, *};

fn scenario(name: &str, cluster: &str, steps: &str) -> String {
    file(name, &format!(r#"Scenario(story: "s", cluster: ({cluster}), script: [{steps}])"#))
}

#[test]
fn run_names_a_seed_that_fails() {
    let any = scenario("any_leader.ron", "", r#"run_for("1s"), expect(not(no_leader))"#);
    wavetank(&["run", &any, "--seeds", "5"]).exited(0).says("with 5 seeds");
    let first = scenario("first_leader.ron", "", r#"run_for("1s"), expect(leader(n1))"#);
    wavetank(&["run", &first]).exited(0);
    let failed = wavetank(&["run", &first, "--seeds", "20", "--json"]).exited(1).json();
    let seed = failed[0]["seed"].to_string();
    wavetank(&["run", &first, "--seeds", "20"])
        .exited(1)
        .says("first_leader: expectation failed")
        .says(&format!("--seed {seed} --trace"));
    let again = wavetank(&["run", &first, "--seed", &seed, "--json"]).exited(1).json();
    assert_eq!(again[0]["hash"], failed[0]["hash"]);
}

#[test]
fn a_scenario_with_rules_and_load_shrinks() {
    let steps = r#"elect(n1), settle, keep_dropping(to: n3), start_load(), repeat(5, [run_for("10ms")]), stop_load,
        crash(n1), crash(n2), mistake(n2, empty_disk), restart(n2), lift(), elect(n3), settle, recover"#;
    let lost = scenario("lost_write.ron", "pre_vote: false, check_quorum: false", steps);
    let short = path("lost_write_shrunk.ron");
    let shrunk =
        wavetank(&["shrink", &lost, "--runs", "300", "--json", "--save", &short]).exited(1).last_json();
    assert!(shrunk["steps"].as_u64().unwrap() < 12, "{shrunk}");
    wavetank(&["run", &short]).exited(1);
}

#[test]
fn export_states_waits_and_rules() {
    let steps = r#"elect(n1), settle, keep_dropping(to: n3), run_for("70ms"), expect(leader(n1))"#;
    let waits = scenario("waits.ron", "", steps);
    wavetank(&["export", &waits]).exited(0).says("Time passes for 70ms").says("`keep_dropping(to: n3)`");
}

#[test]
#[ignore = "needs python3"]
fn an_ignored_setting_excuses_only_the_step_that_needs_it() {
    let run = |last_step: &str, flags: &[&str]| {
        let steps =
            format!(r#"elect(n1), settle, put(to: n2, key: "x", value: "1"), run_for("100ms"), {last_step}"#);
        let forwards = scenario("forwards.ron", "tuning: (forward_requests: true)", &steps);
        let command = ["run", &forwards, "--implementation", "python3 ../examples/python-raft/raft.py"];
        wavetank(&[&command, flags].concat())
    };
    let written = r#"expect(answer(c1, "written"))"#;
    run(written, &[])
        .exited(3)
        .says("not supported: the scenario needs `forward_requests`")
        .says("c1's request was refused");
    run(r#"expect_rule("vote-kept", answer(c1, "written"))"#, &[]).exited(1);
    let known = path("forwards_known.ron");
    run(written, &["--known", &known, "--accept"]).exited(0);
    run(written, &["--known", &known]).exited(0).says("1 known");
    run("expect(leader(n2))", &[]).exited(1).says("`forward_requests`, which is not passed");
}

#[test]
#[ignore = "needs python3"]
fn a_scenario_may_also_need_a_setting_that_is_on_by_default() {
    let run = |steps: &str| {
        let file = scenario("usual_switch.ron", "", &format!("elect(n1), settle, {steps}"));
        wavetank(&["run", &file, "--implementation", "python3 ../examples/python-raft/raft.py"])
    };
    run(r#"partition([[n3]]), run_for("1s"), heal, run_for("1s"), expect(leader(n1))"#)
        .exited(3)
        .says("the scenario needs `pre_vote`");
    run(r#"partition([[n1], [n2], [n3]]), run_for("1s"), expect(no_leader)"#)
        .exited(3)
        .says("the scenario needs `check_quorum`");
    run("expect(leader(n2))").exited(1);
}

const WITH_VARIANTS: &str = r#"Scenario(
    story: "s",
    implementation: "raft-core",
    seed: 3,
    script: [elect(n2), settle],
    variants: [
        (about: "after a transfer", more: [transfer(to: n3), settle, expect(leader(n2))]),
        (about: "alone", cluster: (voters: 2), more: [expect(voters(n2, [n1, n2]))]),
    ],
)"#;

#[test]
fn each_variant_is_played_and_reported() {
    let wrong = file("wrong_variant.ron", WITH_VARIANTS);
    let told = wavetank(&["run", &wrong]).exited(1);
    told.says("wrong_variant, after a transfer: expectation failed").says("2 passed, 1 failed");
    let lines = wavetank(&["run", &wrong, "--json"]).exited(1).json();
    let results = lines[..3].iter().map(|line| (line["variant"].as_str(), line["verdict"].as_str().unwrap()));
    let expected = [(None, "pass"), (Some("after a transfer"), "fail"), (Some("alone"), "pass")];
    assert_eq!(Vec::from_iter(results), expected);
    wavetank(&["replay", &wrong]).exited(1).says("after a transfer");

    let right = file("right_variants.ron", &WITH_VARIANTS.replace("leader(n2)", "leader(n3)"));
    wavetank(&["run", &right, "--seeds", "3"]).exited(0).says("3 passed");
    wavetank(&["replay", &right]).exited(0);
}

#[test]
fn a_known_variant_does_not_excuse_another() {
    let known = path("known_variants.ron");
    _ = fs::remove_file(&known);
    let one = file("two_variants.ron", WITH_VARIANTS);
    wavetank(&["run", &one, "--known", &known, "--accept"]).exited(0);
    wavetank(&["run", &one, "--known", &known]).exited(0);
    let renamed = file("two_variants.ron", &WITH_VARIANTS.replace("after a transfer", "in another case"));
    wavetank(&["run", &renamed, "--known", &known]).exited(1);
}

#[test]
fn variants_are_validated_and_limited() {
    let with = |fields: &str, variant: &str, times: usize| {
        let variants = format!(r#"(about: "a", {variant}),"#).repeat(times);
        let text = format!(r#"Scenario(story: "s", {fields}, variants: [{variants}])"#);
        wavetank(&["run", &file("invalid_variants.ron", &text)]).exited(2)
    };
    with("script: [repeat(900, [settle]), expect(no_leader)]", "", 12).complains("too large");
    with(&format!("breaks: Panic, seen: [{:?}]", "x".repeat(100_000)), "", 50).complains("too large");
    with("script: [expect(no_leader)]", "script: [settle]", 1).complains("has no expectations");
    with("may: (campaign: 1)", "", 1).complains("cannot be combined with `may`");
}

#[test]
fn a_run_that_misses_its_precondition_is_inconclusive() {
    let with = |precondition: &str| {
        let rest = format!("breaks: Liveness, then: [elect(n1), settle], preconditions: [{precondition}]");
        wavetank(&["run", &file("precondition.ron", &format!(r#"Scenario(story: "s", {rest})"#))])
    };
    for met in ["at_start(no_leader)", "at_end(leader(n1))", "arrives(message: vote_request, to: n2)"] {
        with(met).exited(0);
    }
    for unmet in ["at_start(leader(n1))", "at_end(no_leader)", "arrives(message: vote_request, to: n1)"] {
        with(unmet).exited(3).says("this precondition was not met");
    }
}

#[test]
fn what_a_folder_leaves_out_is_named() {
    let sandbox = Sandbox::new("left-out-scenarios");
    let expects =
        |leader| format!("Scenario(story: \"One.\", script: [elect(n1), expect(leader({leader}))])");
    fs::create_dir_all(sandbox.0.join("all/deep/er")).unwrap();
    fs::create_dir_all(sandbox.0.join("all/snapshots")).unwrap();
    sandbox.write("all/good.ron", &expects("n1"));
    sandbox.write("all/deep/er/bug.ron", &expects("n2"));
    sandbox.write("all/bug.ron.txt", &expects("n2"));
    let told = sandbox.wavetank(&["run", "all"]).exited(0);
    assert!(
        !told.says("not tested: all/deep").says("not tested: all/bug.ron.txt").stdout.contains("snapshots")
    );
    let summary = sandbox.wavetank(&["run", "all", "--json"]).exited(0).last_json();
    assert_eq!(summary["left_out"], serde_json::json!(["all/bug.ron.txt", "all/deep"]));
    sandbox.write("all/BUG.RON", &expects("n2"));
    sandbox.wavetank(&["run", "all"]).exited(1);

    sandbox.write("all/scope.ron", "Scenario(story: \"One.\", cluster: (voters: 1), may: (campaign: 1))");
    sandbox.wavetank(&["model-check", "all"]).exited(0).says("not tested: all/deep").says("good.ron");
    for subcommand in ["run", "replay"] {
        sandbox.wavetank(&[subcommand, "all/scope.ron"]).exited(3).says("it has no steps");
    }
    sandbox.write("all/damaged.ron", "cenario(");
    sandbox.wavetank(&["model-check", "all"]).exited(2).complains("damaged.ron");
}

#[test]
fn ruling_out_what_can_never_happen_is_an_error() {
    let sandbox = Sandbox::new("impossible-conditions");
    let write = r#"put(key: "x", value: "1"), settle"#;
    let append = format!(r#"{write}, append(key: "x", value: "2"), settle"#);
    let read = format!(r#"{append}, get(key: "x"), settle"#);
    let swap = format!(r#"{write}, cas(key: "x", expected: "1", value: "2"), settle"#);
    for (steps, condition, code) in [
        (write, r#"answer(c1, "written")"#, 1),
        (write, r#"answer(c1, "writen")"#, 2),
        (r#"put(key: "x", value: "1")"#, r#"answer(c1, "written")"#, 0),
        (r#"put(key: "x", value: "1")"#, r#"answer(c1, "ok")"#, 2),
        (&append, r#"answer(c1, "written")"#, 2),
        (&read, r#"answer(c1, "1")"#, 0),
        (&read, r#"answer(c1, "122")"#, 0),
        (&read, r#"answer(c1, "<none>")"#, 0),
        (&read, r#"answer(c1, "none")"#, 2),
        (&read, r#"answer(c1, "21")"#, 2),
        (&swap, r#"answer(c1, "not swapped, was <none>")"#, 0),
        (&swap, r#"answer(c1, "not swapped, was 3")"#, 2),
        (write, "follows(n2, n2)", 2),
        (write, "later_term(n2, n2)", 2),
        (write, "log(n1, [2, 1])", 2),
    ] {
        let script = format!("elect(n1), settle, {steps}, expect(not({condition}))");
        sandbox.write("test.ron", &format!("Scenario(story: \"One.\", script: [{script}])"));
        let told = sandbox.wavetank(&["run", "test.ron"]).exited(code);
        assert_eq!(told.stderr.contains("can never hold"), code == 2, "{told:?}");
    }
}
