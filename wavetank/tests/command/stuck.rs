//! The report of a cluster that is stuck says where progress stops, and blames no correct server.

use std::{fs, path::Path, sync::Arc};

use serde_json::Value;
use wavetank::{implementation::Implementation, internal, scenario};
use wavetank_sim::failure::story::Stall;
use wavetank_sim::{
    implementation,
    run::{Subject, Verdict},
};

use super::{
    examples::{self, Edit},
    file, needs,
    sandbox::Sandbox,
};

const HEADING: &str = "where it is stuck: ";

const JAVASCRIPT: &str = include_str!("../../../examples/js-raft/raft.js");

const RANDOM_TIMEOUT: &str = "self.random.randrange(self.election_ticks, 2 * self.election_ticks)";
const NEVER_COMMITS: Edit<'_> = ("self.commit = held_by_majority", "pass");

/// These rules would end a run before its cluster counts as stuck.
const ALLOWED: &str = "acknowledged-committed,stable-leader-answers";

/// A bug, a question that it fails, and a part of what is said about it.
type Case = (Edit<'static>, &'static str, &'static str);

/// Asks each question of the program that `with_bug` writes.
fn assert_found(sandbox: &Sandbox, cases: &[Case], with_bug: impl Fn(Edit<'_>) -> String) {
    for (bug, question, finding) in cases {
        let told = sandbox
            .wavetank(&["exam", &with_bug(*bug), "--only", question, "--allow-deviation", ALLOWED])
            .exited(1);
        let text = told.unwrapped();
        let (_, rest) = text.split_once(HEADING).unwrap_or_else(|| panic!("{bug:?}: {}", told.stdout));
        let (stall, _) = rest.split_once("steps to reproduce").expect("the steps follow");
        assert!(stall.contains(finding), "{finding:?} is not in {stall:?}");
    }
}

#[test]
#[ignore = "needs python3"]
fn each_part_of_an_election_is_named() {
    let sandbox = Sandbox::with_python("stuck-election");
    let cases = [
        // This cluster has no event at all while the step waits.
        ((RANDOM_TIMEOUT, "10**9"), "no-election", "grants no votes, but does not campaign"),
        (
            (RANDOM_TIMEOUT, "self.election_ticks"),
            "election-timeout-not-random",
            "start elections at the same time",
        ),
        (
            ("for peer in self.peers:\n", "for peer in []:\n"),
            "no-election",
            "never requests a vote from voter",
        ),
        (
            ("self.answer_vote_request(sender, message)", "pass"),
            "no-election",
            "never replies to RequestVote",
        ),
        ((" and up_to_date:", " and False:"), "no-election", "although it has not voted in those terms"),
        (("        self.vote = None\n", ""), "vote-kept-in-a-later-term", "which did not campaign in"),
        ((">= self.majority", "> len(self.voters)"), "no-election", "although it has votes from n1 n2 n3"),
        (
            ("for peer in peers:", "for peer in []:"),
            "no-write",
            "a leader sends heartbeats before its followers",
        ),
    ];
    assert_found(&sandbox, &cases, |bug| sandbox.raft("raft.py", &[bug]));
}

#[test]
#[ignore = "needs python3"]
fn each_part_of_a_write_is_named() {
    let sandbox = Sandbox::with_python("stuck-write");
    let acknowledges = r#"self.send(leader, "AppendEntriesReply", success=True, holds=same_up_to)"#;
    let adopts_commit = r#"min(request["commit"], same_up_to)"#;
    let cases = [
        ((r#"if self.role != "leader":"#, "if command:"), "no-write", "rejects `#1 put x=1` from c1"),
        ((r#"self.propose(event["propose"])"#, "pass"), "no-write", "does not reply to `#1 put x=1` from c1"),
        (
            ("entries=self.log[previous + 1:]", "entries=[]"),
            "no-write",
            "and receives replies, but n1's log is stuck",
        ),
        ((acknowledges, "pass"), "no-write", "never replies to AppendEntries from its leader"),
        (NEVER_COMMITS, "no-write", "does not commit 1@1, although it is durable on n1 n2 n3"),
        ((adopts_commit, "0"), "commit-index-not-passed-on", "n2's commit index is stuck at 0"),
    ];
    assert_found(&sandbox, &cases, |bug| sandbox.raft("raft.py", &[bug]));
}

#[test]
#[ignore = "needs node"]
fn snapshots_members_and_transfers_are_named() {
    needs::program("node");
    let sandbox = Sandbox::new("stuck-beyond-the-log");
    let cases = [
        (
            ("this.peers.get(line.sent ?? line.lost)", "this.peers.get(line.lost)"),
            "second-snapshot-never-sent",
            "a leader sends its snapshot whenever",
        ),
        (
            ("&& upToDate &&", "&& upToDate && !this.members.learners.includes(this.id) &&"),
            "learner-refuses-its-vote",
            "regardless of its own configuration",
        ),
        (
            ("this.expireTransfer(ticks);", ""),
            "handover-never-given-up",
            "a leader aborts a leadership transfer",
        ),
    ];
    assert_found(&sandbox, &cases, |bug| {
        sandbox.write("raft.js", &examples::edited(JAVASCRIPT, &[bug]));
        "node ./raft.js".to_owned()
    });
}

#[test]
#[ignore = "needs python3 and node"]
fn each_mutant_gets_the_diagnosis_that_its_file_names() {
    needs::program("node");
    let sandbox = Sandbox::with_python("stuck-mutants");
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("../quality/mutants/others");
    let mut wrong = Vec::new();
    let mut checked = 0;
    for entry in fs::read_dir(folder).unwrap() {
        let path = entry.unwrap().path();
        let text = fs::read_to_string(&path).unwrap();
        let (header, diff) = text.split_once("\n--- ").expect("it has a diff");
        // A field continues in indented lines.
        let header = header.replace("\n  ", " ");
        let field = |key| header.lines().find_map(|line| line.strip_prefix(key));
        let Some(diagnosis) = field("Diagnosis: ") else { continue };
        let name = path.file_stem().unwrap().display().to_string();
        sandbox.write("mutant", &examples::patched(&name));
        let raft = if diff.contains("raft.py") { "python3 ./mutant" } else { "node ./mutant" };
        let told = if let Some(fields) = field("Stalls in: ") {
            sandbox.write("stall.ron", &format!(r#"Scenario(story: "A stall.", {fields})"#));
            sandbox.wavetank(&["run", "stall.ron", "--implementation", raft, "--json"])
        } else {
            let question = field("Question: ").expect("it says where it stalls");
            sandbox.wavetank(&["exam", raft, "--only", question, "--shrink=0", "--json"])
        };
        let first: Value = serde_json::from_str(told.stdout.lines().next().unwrap_or("null")).unwrap();
        if first["violation"]["about"]["diagnosis"]["name"] != diagnosis {
            wrong.push(format!("{name} does not get {diagnosis}: {first}{}", told.stderr));
        }
        checked += 1;
    }
    assert!(0 < checked && wrong.is_empty(), "{checked} mutants were checked:\n{}", wrong.join("\n"));
}

#[test]
#[ignore = "needs node"]
fn a_voter_that_hides_its_rising_term_is_not_said_to_refuse_a_stranger() {
    let ignores_earlier_terms = (
        "    if (message.term > this.term) this.follow(message.term, null);",
        "    if (message.term < this.term) return;\n    if (message.term > this.term) this.follow(message.term, null);",
    );
    // n3 does not know n4, and stays a few terms ahead of it by campaigning in vain.
    let steps = r#"elect(n1), settle, crash(n3), change(add: [n4]), run_for("300ms"), change(remove: [n2]), run_for("300ms"),
        crash(n1), crash(n2), crash(n4), drop(), restart(n3), run_for("900ms"), restart(n4),
        run_until(condition: not(no_leader), within: "1200ms")"#;
    let cluster = "spares: 1, pre_vote: false, check_quorum: false";
    let stall = stall_in(&javascript("stuck-rising-term.js", &[ignores_earlier_terms]), cluster, steps);
    assert_eq!(stall.map(|stall| stall.name), Some("later-term-not-reported"));
}

#[test]
#[ignore = "needs node"]
fn a_diagnosis_names_no_cause_that_the_trace_disproves() {
    let quota = ("    this.append({ command });", "    if (this.role === 'leader') return 'out of space';");
    let write = r#"put(to: n1, key: "x", value: "1"), settle"#;
    let transfer = "crash(n2), transfer(to: n2)";
    let wait = r#"run_for("500ms")"#;
    let served = format!(r#"{write}, run_until(condition: answer(c1, "written"), within: "1s")"#);
    let diagnosis = |name: &str, bug, steps: String| {
        let stall =
            stall(&javascript(&format!("stuck-{name}.js"), &[bug]), &format!("elect(n1), settle, {steps}"));
        stall.map(|stall| (stall.name, stall.seen)).unwrap_or_default()
    };
    for steps in [
        served.clone(),
        // It has refused for the same reason before the transfer, or for another one during it.
        format!("{write}, {transfer}, {wait}, {served}"),
        format!("{transfer}, {write}, {wait}, {served}"),
    ] {
        let (name, seen) = diagnosis("quota", quota, steps);
        assert!(name == "request-rejected" && seen.contains("out of space"), "{name}: {seen}");
    }
    let fills_up =
        (quota.0, "    if (this.last() > 1) return 'out of space';\n    this.append({ command });");
    assert_eq!(
        diagnosis("fills-up", fills_up, format!("{transfer}, {wait}, {write}, {served}")).0,
        "request-rejected"
    );
    let never_aborts = ("this.expireTransfer(ticks);", "");
    let (name, seen) =
        diagnosis("never-aborts", never_aborts, format!("{transfer}, {write}, {wait}, {served}"));
    assert!(name == "transfer-not-aborted" && seen.contains("transfer is under way"), "{name}: {seen}");
}

#[test]
#[ignore = "needs node"]
fn a_learner_that_protects_a_dead_leader_is_not_said_to_refuse_as_a_learner() {
    needs::program("node");
    let sandbox = Sandbox::new("stuck-learner");
    let protects = (
        "this.leader !== null && this.elapsed < this.electionTicks",
        "this.leader !== null && this.id === 3",
    );
    sandbox.write("raft.js", &examples::edited(JAVASCRIPT, &[protects]));
    let told = sandbox.wavetank(&["exam", "node ./raft.js", "--only=learner-refuses-its-vote", "--shrink=0"]);
    let text = told.exited(1).unwrapped();
    assert!(text.contains("still names n1 as its leader") && text.contains("silent leader"), "{text}");
}

#[test]
#[ignore = "needs python3"]
fn a_random_run_that_does_not_recover_names_the_rule() {
    let sandbox = Sandbox::with_python("stuck-run");
    let program = sandbox.raft("raft.py", &[NEVER_COMMITS]);
    let told = sandbox
        .wavetank(&["explore", &program, "--seeds", "1", "--shrink", "0", "--allow-deviation", ALLOWED])
        .exited(1);
    told.says("violates Liveness").says(HEADING);
    assert!(told.unwrapped().contains("a leader commits an entry from its own term"), "{}", told.stdout);
}

#[test]
#[ignore = "needs python3"]
fn a_report_begins_with_the_rule_and_the_server_that_breaks_it() {
    let sandbox = Sandbox::with_python("stuck-culprit");
    let write =
        r#"put(to: n1, key: "x", value: "1"), run_until(condition: answer(c1, "written"), within: "3s")"#;
    sandbox
        .write("write.ron", &format!(r#"Scenario(story: "A write.", script: [elect(n1), settle, {write}])"#));
    let withholds = ("success=True, holds=same_up_to", "success=True, holds=0");
    for (bug, name, culprit) in
        [(NEVER_COMMITS, "entry-not-committed", "n1"), (withholds, "entry-not-acknowledged", "n2")]
    {
        let program = sandbox.raft("raft.py", &[bug]);
        let run = ["run", "write.ron", "--implementation", &program, "--allow-deviation", ALLOWED];
        let told = sandbox.wavetank(&run).exited(1);
        let beginning = Vec::from_iter(told.stdout.lines().take(10)).join("\n");
        let parts = [&format!("write: {name}\n"), HEADING, "broken rule: ", &format!("broken by: {culprit}")];
        assert!(parts.iter().all(|part| beginning.contains(part)), "{beginning}");
    }
}

#[test]
#[ignore = "needs python3"]
fn a_known_stall_does_not_excuse_one_with_another_cause() {
    let sandbox = Sandbox::with_python("stuck-known");
    sandbox.write("idle.ron", r#"Scenario(story: "Nothing goes wrong.", script: [recover])"#);
    let run = |bug, more: &[&str]| {
        let program = sandbox.raft("raft.py", &[bug]);
        sandbox.wavetank(
            &[&["run", "idle.ron", "--implementation", &program, "--known", "known.ron"], more].concat(),
        )
    };
    let never_asks = ("for peer in self.peers:\n", "for peer in []:\n");
    let never_votes = (" and up_to_date:", " and False:");
    let earlier =
        r#"(signature: (check: "Liveness", kind: "no-leader"), reason: "bug 7", scenarios: ["idle"])"#;
    sandbox.write("known.ron", &format!("KnownFailures(version: 5, failures: [{earlier}])"));
    run(never_votes, &[]).exited(3).says("is from an earlier version");

    run(never_asks, &["--accept"]).says("1 updated");
    let file = sandbox.read("known.ron");
    assert!(
        file.contains(r#"(check: "Liveness", diagnosis: "voter-not-asked")"#) && file.contains("bug 7"),
        "{file}"
    );
    run(never_asks, &[]).exited(0);
    run(never_votes, &[]).exited(1).says("does not vote");
}

fn javascript(name: &str, edits: &[Edit<'_>]) -> Arc<dyn Implementation> {
    needs::program("node");
    wavetank_built_in::piped(&format!("node {}", file(name, &examples::edited(JAVASCRIPT, edits))))
}

/// The stall that the report would name after these steps, of which the last must fail.
fn stall(program: &Arc<dyn Implementation>, steps: &str) -> Option<Stall> {
    stall_in(program, "", steps)
}

/// The same in a cluster with these fields.
fn stall_in(program: &Arc<dyn Implementation>, cluster: &str, steps: &str) -> Option<Stall> {
    let text = format!(r#"Scenario(story: "A test.", cluster: ({cluster}), script: [{steps}])"#);
    let scenario = scenario::parse("test.ron", &text).unwrap_or_else(|mistake| panic!("{mistake}"));
    let outcome = internal::play(&scenario, Subject::new(&[Arc::clone(program)]));
    let Ok(Verdict::Fail(violation)) = outcome.verdict else { panic!("{steps}: {:?}", outcome.verdict) };
    Stall::of(&violation, &outcome.trace)
}

#[test]
#[ignore = "needs python3"]
fn a_correct_raft_that_cannot_make_progress_is_not_blamed() {
    let python = |name: &str, edits: &[Edit<'_>]| {
        wavetank_built_in::piped(&format!("python3 {}", file(name, &examples::python(edits))))
    };
    let elected = "campaign(n1), settle";
    let election = r#"run_until(condition: not(no_leader), within: "3s")"#;
    let write =
        r#"put(to: n1, key: "x", value: "1"), run_until(condition: answer(c1, "written"), within: "3s")"#;
    let with_bug = python("stuck-by-a-bug.py", &[NEVER_COMMITS]);
    let with_bug = implementation::deviating(with_bug, "acknowledged-committed", "to get stuck").unwrap();
    assert!(stall(&with_bug, &format!("{elected}, {write}")).is_some());

    let hopeless = [
        format!("crash(n2), crash(n3), {election}"),
        format!("partition([[n1], [n2], [n3]]), {election}"),
        format!("{elected}, crash(n2), crash(n3), {write}"),
        format!("{elected}, partition([[n1], [n2, n3]]), {write}"),
        format!("{elected}, partition([[n1], [n2], [n3]]), {write}"),
        // A majority has the entry, but its leader cannot know that.
        format!("{elected}, cut(from: n2, to: n1), cut(from: n3, to: n1), {write}"),
        format!("{elected}, stall(n2, 0), stall(n3, 0), {write}"),
        format!("{elected}, pause(n2), pause(n3), {write}"),
        format!(r#"{elected}, run_until(condition: leader(n2), within: "3s")"#),
        // The leader replies, but the client never learns that.
        format!("{elected}, keep_dropping(kind: Reply), {write}"),
        // No timer has had time to fire.
        election.replace("3s", "1ms"),
    ];
    for program in [wavetank_built_in::reference(), python("stuck-by-faults.py", &[])] {
        for steps in &hopeless {
            assert_eq!(stall(&program, steps), None, "{}: {steps}", program.name());
        }
    }
}
