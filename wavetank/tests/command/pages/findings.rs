//! The report of an exploration says what is new, what is known, what was not tested and what to run.

use super::browser::{LAPTOP, SIGHTS, Sight, browser, finds, probe};
use crate::sandbox::{Sandbox, VOTES_TWICE};

/// The report in `night` must be legible, and have these parts in this order.
fn assert_shows(sandbox: &Sandbox, name: &str, sight: Sight, parts: &[&str]) {
    let script = concat!(include_str!("contrast.js"), include_str!("findings.js"));
    let text = probe(browser(), name, &sandbox.read("night/index.html"), "", script, sight).join(" ");
    assert!(text.contains("too faint: [], too wide: false"), "{text}");
    let mut unread = &*text;
    for part in parts {
        unread = unread.split_once(part).unwrap_or_else(|| panic!("{part:?} is missing in: {text}")).1;
    }
}

#[test]
#[ignore = "needs chromium and python3"]
fn the_new_failures_of_a_library_come_before_the_known_ones() {
    let sandbox = Sandbox::with_python("library-report");
    let bugs = [
        VOTES_TWICE,
        (" and up_to_date:", ":"),
        (r#" and self.log[held_by_majority]["term"] == self.term:"#, ":"),
        (r#"self.log[index]["term"] != entry["term"]:"#, "True:"),
    ];
    let program = sandbox.raft("raft.py", &bugs);
    let entry = r#"(signature: (check: "Monotonic", rule: "vote-kept"), reason: "<b>later</b>")"#;
    sandbox.write("known.ron", &format!("KnownFailures(version: 2, failures: [{entry}])"));
    let arguments =
        ["explore", &program, "--seeds=8", "--shrink=0", "--known=known.ron", "--output=night", "--json"];
    let lines = sandbox.wavetank(&arguments).exited(1).json();
    let groups = Vec::from_iter(lines.iter().filter(|line| line["check"].is_string()));
    let headline = format!("{} distinct failures: {} new, 1 known", groups.len() + 1, groups.len());
    let replay = format!("wavetank replay {} --implementation", groups[0]["seed"]);
    let parts = [
        &headline,
        &replay,
        "vote-kept",
        "<b>later</b>",
        "Not tested",
        "SnapshotDurability",
        "trace at the violation: 1",
    ];
    assert_shows(&sandbox, "library-report", SIGHTS[3], &parts);
}

/// Explores a Raft that fails in several seeds, and returns its report and the JSON of each run.
fn failing_exploration(name: &str) -> (String, Vec<serde_json::Value>) {
    let sandbox = Sandbox::with_python(name);
    let program = sandbox.raft("raft.py", &[(" and up_to_date:", ":")]);
    let arguments = ["explore", &program, "--seeds=6", "--shrink=0", "--output=night", "--json"];
    let lines = sandbox.wavetank(&arguments).exited(1).json();
    (sandbox.read("night/index.html"), lines)
}

const READ_SEEDS: &str = r##"
for (const card of all(".failure")) {
  const term = Array.from(card.querySelectorAll("dt")).find(other => plain(other) === "Seeds");
  found.push(plain(term.nextElementSibling));
}
"##;

#[test]
#[ignore = "needs chromium and python3"]
fn a_failure_names_all_its_seeds() {
    let (page, lines) = failing_exploration("report-seeds");
    let groups = Vec::from_iter(lines.iter().filter(|line| line["others"].is_number()));
    let cards = finds("report-seeds", &page, READ_SEEDS, LAPTOP);
    assert_eq!(cards.len(), groups.len(), "{cards:?}");
    assert!(groups.iter().any(|group| group["others"] != 0), "no failure has several seeds");
    for (card, group) in cards.iter().zip(groups) {
        let seeds = Vec::from_iter(card.split(", "));
        assert_eq!(group["others"], seeds.len() - 1, "{card}");
        assert!(seeds.contains(&&*group["seed"].to_string()), "{card}");
    }
}

const COPY_COMMAND: &str = r##"
const copies = fakeClipboard();
const button = one(".failure button");
button.click();
await nextTask();
found.push(`Tab reaches it: ${button.tabIndex === 0}`, `the command: ${copies[0] === one(".command").textContent}`);
found.push(text(".failure .copy-status:not(:empty)"));
navigator.clipboard.writeText = () => Promise.reject(new Error("not allowed"));
button.click();
await nextTask();
found.push(text(".failure .copy-status:not(:empty)"), `selected: ${getSelection().toString().trim() === copies[0]}`);
"##;

#[test]
#[ignore = "needs chromium and python3"]
fn a_button_copies_the_command_of_a_failure() {
    let (page, _) = failing_exploration("report-copy");
    let expected =
        ["Tab reaches it: true", "the command: true", "Copied.", "Press Ctrl+C to copy.", "selected: true"];
    assert_eq!(finds("report-copy", &page, COPY_COMMAND, LAPTOP), expected);
}

#[test]
#[ignore = "needs chromium"]
fn a_clean_report_says_what_was_not_tested() {
    let sandbox = Sandbox::new("clean-report");
    sandbox.wavetank(&["explore", "--seeds=2", "--without=pause", "--output=night"]).exited(0);
    let parts = [
        "passed",
        "No failures",
        "2 passed",
        "pause: A process is paused",
        "Checks exercised",
        "LogMatching",
        "Operations",
    ];
    assert_shows(&sandbox, "clean-report", SIGHTS[0], &parts);
}

#[test]
#[ignore = "needs chromium and gcc"]
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
fn the_report_of_a_service_lists_its_unchecked_properties() {
    crate::needs::program("gcc");
    let sandbox = Sandbox::new("service-report");
    sandbox.write("idle.c", "#include <unistd.h>\nint main() { for (;;) pause(); }");
    assert!(
        std::process::Command::new("gcc")
            .args(["idle.c", "-o", "idle"])
            .current_dir(&sandbox.0)
            .status()
            .unwrap()
            .success()
    );
    let fields = r#"mounts: {"/s": "idle"}, command: ["/s"], folders: ["/data"], client: ["./idle"]"#;
    sandbox.write("service.ron", &format!("Service({fields}, cluster_sizes: [1])"));
    sandbox.wavetank(&["explore", "./service.ron", "--seeds=1", "--shrink=0", "--output=night"]).exited(1);
    let parts = [
        "1 new, 0 known",
        "does not serve",
        "equal states (no `status`)",
        "operations that succeeded: 0 of 2",
        "trace at the violation: 1",
    ];
    assert_shows(&sandbox, "service-report", SIGHTS[1], &parts);

    let replayed = sandbox.wavetank(&["replay", "0", "./service.ron", "--without=all"]);
    assert!(!replayed.says("\nseen ").stdout.contains("0 elections"), "there is no status: {replayed:?}");
}

/// Follows each line of the story without opening a fold.
const READ_TRACE: &str = r##"
const one = query => document.querySelector(query);
const hidden = drawn.run.story.filter(({ place }) => place !== null).filter(({ place }) => {
  go(drawn.run.trace[place].moment, false);
  return !Array.from(document.querySelectorAll(".row.lit")).some(({ title }) => title === drawn.run.trace[place].text);
});
tell([one("#story").innerText, one("#settings").innerText, one("#recovery").innerText,
  `hidden: ${hidden.length}, lanes have most: ${0.5 * innerHeight < one("#lanes").offsetHeight}`]);
"##;

#[test]
#[ignore = "needs chromium"]
fn a_trace_shows_its_story_its_settings_and_its_recovery() {
    let sandbox = Sandbox::new("trace-story");
    let failing = include_str!("../../../../scenarios/violations/stale_read.ron");
    let passing = r#"Scenario(story: "s", script: [elect(server: n1), recover])"#;
    for (scenario, parts) in
        [(failing, ["t2 commits", "lease_margin_ticks: 2"]), (passing, ["3 servers", "recovery begins at"])]
    {
        sandbox.write("run.ron", scenario);
        sandbox.wavetank(&["run", "run.ron", "--html=run.html"]);
        let text =
            probe(browser(), "trace-story", &sandbox.read("run.html"), "", READ_TRACE, SIGHTS[0]).join(" ");
        assert!(parts.iter().all(|part| text.contains(part)), "{text}");
        assert!(text.ends_with("hidden: 0, lanes have most: true"), "{text}");
    }
}

const READ_FORWARDING: &str = r##"
all("#report details").forEach(details => { details.open = true; });
const name = "forwarded_request";
found.push(plain(all("#untested")[0]).includes(`${name} (injected without effect)`) ? "without effect" : "left out");
const row = all("#tested tr").find(other => plain(other).startsWith(name));
const [, , injected, effective] = Array.from(row.cells, plain);
found.push(`injected: ${0 < Number(injected)}`, `effective: ${effective}`);
"##;

#[test]
#[ignore = "needs chromium and node"]
fn a_fault_that_was_injected_without_effect_is_not_reported_as_left_out() {
    crate::needs::program("node");
    let sandbox = Sandbox::new("report-idle");
    // The followers of this Raft forward no requests.
    sandbox.write("raft.js", super::exam::RAFT);
    sandbox.wavetank(&["explore", "node ./raft.js", "--seeds=3", "--output=night"]).exited(0);
    let expected = ["without effect", "injected: true", "effective: 0"];
    assert_eq!(finds("report-idle", &sandbox.read("night/index.html"), READ_FORWARDING, LAPTOP), expected);
    let summary = sandbox.read("night/summary.md");
    let (_, names) = summary.split_once(r"that had no effect\: ").expect("the summary counts such faults");
    assert!(names.lines().next().is_some_and(|names| names.contains("forwarded")), "{summary}");
}
