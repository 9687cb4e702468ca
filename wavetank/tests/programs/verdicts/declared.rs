//! What a program can declare or ask for in addition, and that others notice nothing of it.

use std::{slice, sync::Arc};

use wavetank::{Amount, FaultModel, implementation::Implementation};
use wavetank_sim::{
    choices::{Choices, Random},
    run::{Keep, Subject, Verdict, run, run_seed_of},
    swarm::RunOptions,
};

use super::program::{Edit, assert_passes, raft, violation};

/// The last line of the constructor, and the first of the declarations.
const STARTED: &str = "    this.findMembers();\n    this.resetTimer();\n";
const DECLARED: &str = "  members_change: true,\n";

/// The Raft, with more code for its start and more declarations.
fn starting(name: &str, code: &str, declared: &str, more: &[Edit]) -> Arc<dyn Implementation> {
    let edits = [
        (STARTED, &*format!("{STARTED}{code}\n").leak()),
        (DECLARED, format!("{DECLARED}{declared}\n").leak()),
    ];
    raft(name, &[&edits, more].concat(), "")
}

/// What a Raft says that ends with an error during these steps.
fn last_words(raft: &Arc<dyn Implementation>, cluster: &str, steps: &str) -> String {
    violation(raft, cluster, steps).expect("it throws").to_string()
}

#[test]
#[ignore = "needs node"]
fn stored_values_come_back_once_they_are_durable() {
    let counts = "const starts = (start.store?.starts ?? 0) + 1;
        if (starts === 3) throw new Error('start number ' + starts);
        this.out.store = { starts };";
    let raft = starting("store", counts, "", &[]);
    let twice = "settle, crash(n1), restart(n1), settle, crash(n1), restart(n1)";
    assert!(last_words(&raft, "voters: 1", twice).contains("start number 3"));

    let at_campaign =
        ("in line) return this.campaign(true);", "in line) { this.out.store = { voted: 1 }; return; }");
    let throws = "if (start.store?.voted) throw new Error('it was kept');";
    let raft = starting("store-lost", throws, "", &[at_campaign]);
    let steps = "campaign(n1), lose_power(n1, lost), restart(n1)";
    assert!(last_words(&raft, "voters: 1", steps).contains("it was kept"));
    assert_passes(&raft, "voters: 1", &format!("stall(n1, 0), {steps}"));
}

#[test]
#[ignore = "needs node"]
fn a_command_may_be_refused_later() {
    let edits = [
        ("    this.append({ command });", "    this.waiting = command;"),
        (
            "    this.elapsed += ticks;",
            "    this.elapsed += ticks;\nif (this.waiting) this.emit('refused', this.waiting);\nthis.waiting = null;",
        ),
    ];
    let raft = raft("refused", &edits, "");
    let steps = r#"campaign(n1), settle, put(key: "x", value: "1"), settle, expect(waiting(c1)),
        run_until(condition: refused(c1), within: "50ms")"#;
    assert_passes(&raft, "voters: 1", steps);
}

#[test]
#[ignore = "needs node"]
fn a_fixed_timeout_takes_as_long_as_that_of_the_run() {
    let fixed = "this.electionTicks = 1000;\nthis.heartbeatTicks = 100;\nthis.resetTimer();";
    let elects = r#"run_for("50ms"), expect(no_leader), run_until(condition: leader(n1), within: "300ms")"#;
    let raft = starting("fixed-timeout", fixed, "election_ticks: 1000,", &[]);
    assert_passes(&raft, "voters: 1", elects);
    let raft = starting("undeclared-timeout", fixed, "", &[]);
    assert_passes(&raft, "voters: 1", r#"run_for("1s"), expect(no_leader)"#);
}

#[test]
#[ignore = "needs node"]
fn clusters_have_a_declared_size() {
    // The trial of a program, before its first run, has one voter.
    let only_four = "if (start.id > 1 && start.voters.length !== 4) throw new Error('another size');";
    let raft = starting("sizes", only_four, "cluster_sizes: [4],", &[]);
    for seed in 0..3 {
        assert_eq!(run_seed_of(&raft, seed, Keep::default()).verdict, Verdict::Pass);
    }
}

#[test]
#[ignore = "needs node"]
fn founders_may_begin_with_an_entry() {
    let raft = starting("founding", "", "founding_entry: true,", &[]);
    let steps =
        "expect(term(n1, 1)), expect(log(n1, [1])), campaign(n1), settle, expect(log(n2, [1, 2])), recover";
    assert_passes(&raft, "voters: 3", steps);
}

#[test]
#[ignore = "needs node"]
fn only_a_program_that_asks_gets_the_limits() {
    let tells = "if (start.id === 2) throw new Error('entries: ' + start.limits?.message_entries);";
    let cluster = "voters: 2, max_message_bytes: 100";
    let steps = "campaign(n1)";
    let raft = starting("limits", tells, "", &[]);
    assert!(last_words(&raft, cluster, steps).contains("entries: 3"));
    let raft = starting("no-limits", tells, "", &[("['read', 'limits']", "['read']")]);
    assert!(last_words(&raft, cluster, steps).contains("entries: undefined"));
}

#[test]
#[ignore = "needs node"]
fn coverage_points_are_counted_and_must_be_declared() {
    let elected =
        ("    this.role = 'leader';", "    this.role = 'leader';\nthis.emit('reached', 'elected');");
    let raft = starting("moments", "", "moments: ['elected'],", &[elected]);
    let report = run_seed_of(&raft, 1, Keep::default());
    assert!(0 < report.branches["elected"], "{:?}", report.branches);
    let raft = starting("undeclared-moment", "", "", &[elected]);
    assert!(last_words(&raft, "voters: 1", "campaign(n1)").contains("is not declared in `moments`"));
}

#[test]
#[ignore = "needs node"]
fn a_process_is_renewed_after_its_share_of_servers() {
    let counts = "globalThis.starts = (globalThis.starts ?? 0) + 1;
        if (globalThis.starts > 3) throw new Error('too many servers');";
    let raft = starting("renewed", counts, "servers_per_process: 3,", &[]);
    for _ in 0..3 {
        assert_passes(&raft, "voters: 3", "campaign(n1), settle, expect(leader(n1))");
    }
}

#[test]
#[ignore = "needs node"]
fn a_declared_commit_quorum_of_half_allows_two_of_four_but_not_two_of_five() {
    const COUNTS: &str =
        "this.majority((id) => (id === this.id ? this.durable : this.peer(id).match) >= index)";
    let with_two =
        (COUNTS, "this.durable >= index && [...this.peers.values()].some((peer) => peer.match >= index)");
    let steps = "elect(server: n1), settle_among([n1, n2]), expect(commit_at_least(n1, 1))";
    let rule = |semantics, cluster| {
        let found = violation(&raft("commits-with-two", &[with_two], semantics), cluster, steps);
        found.map(|violation| violation.cause.rule().unwrap_or(&violation.message).to_owned())
    };
    let broken = Some("committed-on-majority".to_owned());
    assert_eq!(rule("", "voters: 4"), broken);
    let declared = starting("commits-with-half", "", "  commit_quorum: 'half',", &[with_two]);
    assert_passes(&declared, "voters: 4", steps);
    assert_eq!(
        violation(&declared, "voters: 5", steps).and_then(|it| it.cause.rule().map(str::to_owned)),
        broken
    );
}

#[test]
#[ignore = "needs node"]
fn a_server_is_never_added_again_if_ids_are_not_reused() {
    let adds_again = "elect(server: n1), settle, change(to: n1, remove: [n3]), settle, run_for(\"1s\"), \
                      change(to: n1, add: [n3], even_if_refused: true), settle";
    let reuses = raft("reuses-ids", &[], "");
    assert_passes(&reuses, "", &format!("{adds_again}, expect(voters(n1, [n1, n2, n3]))"));
    let declared = starting("never-reuses-ids", "", "  never_reuses_ids: true,", &[]);
    assert_passes(&declared, "", &format!("{adds_again}, expect(voters(n1, [n1, n2]))"));
}

/// It could forward the request, which might reach the leader after that server was removed.
#[test]
#[ignore = "needs node"]
fn a_follower_is_not_asked_to_add_a_voter_if_ids_are_not_reused() {
    let objects = [(
        "if ('change' in line)",
        "if (line.change && this.role !== 'leader') throw new Error('stray change');\n    if ('change' in line)",
    )];
    let model = FaultModel {
        voters: Amount::exactly(3),
        changes: Amount::exactly(1),
        stray_requests: Amount::exactly(20),
        short_terms: Amount::NONE,
        ..FaultModel::default()
    };
    let is_asked = |raft: Arc<dyn Implementation>| {
        (0..3).any(|seed| {
            let options = RunOptions::choose_from(&model, &*raft, &mut Choices::new(Random::new(seed)));
            let report = run(&options, Subject::new(slice::from_ref(&raft)), seed, Keep::default());
            report.verdict.to_string().contains("stray change")
        })
    };
    assert!(is_asked(starting("stray-change", "", "", &objects)));
    assert!(!is_asked(starting("no-stray-change", "", "  never_reuses_ids: true,", &objects)));
}

#[test]
#[ignore = "needs node"]
fn a_stuck_cluster_says_how_it_is_stuck() {
    let kind = |name, edit, steps| {
        let raft = raft(name, &[edit], "deviations: {'acknowledged-committed': 'to get stuck'}");
        let violation = violation(&raft, "", steps).expect("it is stuck");
        violation.cause.kind().expect("liveness has kinds").to_owned()
    };
    let never_wins = ("if (!this.majority((id) => this.votes.has(id))) return;", "return;");
    assert_eq!(kind("never-wins", never_wins, "recover"), "no-leader");
    let never_commits = (">= index)) this.commit = index;", ">= index)) return;");
    assert_eq!(kind("never-commits", never_commits, "recover"), "leader-does-not-commit");
    let keeps_commit = ("entries, commit: this.commit }", "entries, commit: 0 }");
    assert_eq!(kind("keeps-commit", keeps_commit, "recover"), "member-lacks-commit");
}

#[test]
#[ignore = "needs node"]
fn a_cluster_without_a_leader_says_how_far_its_elections_get() {
    let cause = |name, edit, cluster| {
        violation(&raft(name, &[edit], ""), cluster, "recover").expect("it is stuck").cause
    };
    let diagnosis = |name, edit| cause(name, edit, "").diagnosis().name().expect("it has a trace").to_owned();
    let never_wins = ("if (!this.majority((id) => this.votes.has(id))) return;", "return;");
    assert_eq!(diagnosis("ignores-majority", never_wins), "votes-not-counted");
    assert_eq!(cause("ignores-own-vote", never_wins, "voters: 1").detail(), Some("lone-voter"));
    let never_asks =
        ("const request = { type: 'RequestVote',", "return; const request = { type: 'RequestVote',");
    assert_eq!(diagnosis("never-asks", never_asks), "voter-not-asked");
}
