//! Three or more servers must serve without any one of them.

use super::{operations::client, store};
use crate::{
    report::{Report, assert_contains},
    subject::Subject,
};

/// Only this server accepts operations, until the others join it after this many seconds of their first start.
fn with_primary(primary: u64, seconds: u64) -> Subject {
    let handler = format!(
        r#"started_at = time.monotonic()
def audit(r):
    if os.environ["ID"] != "{primary}" and time.monotonic() < started_at + {seconds}: raise Refused"#
    );
    client(&handler, r#"requests: [], operations: ["audit"]"#).edited("[1]", "[3]").on("voters: 3")
}

fn lose(subject: Subject, server: &str) -> Report {
    subject.on(&format!("voters: 3, environment: (final_loss: {server})")).play(&["recover"])
}

const NEVER: u64 = 1_000_000;

#[test]
fn a_fixed_primary_fails_unless_it_is_declared_or_never_lost() {
    let undeclared = store("").without("no_failover");
    let report = undeclared.shrink();
    report.violates("Liveness", &["except that n1 stays down", "declare `no_failover`"]);
    assert_eq!(report.about()["kind"], "no-failover");
    assert_contains(&undeclared.read("shrunk.ron"), &["final_loss"]);
    undeclared.run(&undeclared.path("shrunk.ron")).violates("Liveness", &["n1 stays down"]);

    undeclared.explore_with(4, &["--without=lost_server"]).passes().lists(&[], &["the loss of a server"]);
    store("").explore(4).passes().lists(&[], &["the loss of a server (`no_failover`)"]);
}

#[test]
fn any_server_may_be_lost_without_a_status() {
    for primary in [1, 3] {
        let subject = with_primary(primary, NEVER);
        let report = subject.search();
        report.violates("Liveness", &[&format!("n{primary} stays down")]);

        subject.wavetank(&["replay", &report.field("seed").to_string(), "--shrink=0", "--save=run.ron"]);
        let replayed = subject.wavetank(&["replay", "run.ron", "--shrink=0"]);
        assert_eq!(replayed.exits(1).about(), report.about());
    }
    lose(with_primary(3, NEVER), "n2").passes();
}

#[test]
fn a_cluster_that_is_still_forming_gets_a_second_chance() {
    // The first loss lasts for 40 seconds.
    lose(with_primary(1, 60), "n1").passes().shows(&[
        "n1 crashes",
        "n1 restarts",
        "n1 crashes",
        "n1 restarts",
        "n2 crashes",
        "n2 restarts",
        "n3 crashes",
    ]);
}

#[test]
fn a_primary_that_has_moved_during_the_second_chance_is_lost_too() {
    let handler = r#"started_at = time.monotonic()
def audit(r):
    age = time.monotonic() - started_at
    if not {"1": age < 20, "2": 60 < age}.get(os.environ["ID"]): raise Refused"#;
    let subject = client(handler, r#"requests: [], operations: ["audit"]"#).edited("[1]", "[3]");
    let report = lose(subject, "n1");
    assert_eq!(report.violates("Liveness", &["n2 stays down"]).about()["kind"], "no-failover");
}

#[test]
fn a_second_chance_that_cannot_lose_each_member_is_no_evidence() {
    // Once n1 has lost its memory, the majority needs both others.
    let subject = with_primary(1, 60).with("in_memory: true");
    let options = |seed| [format!("--first-seed={seed}"), "--without=crash,power_loss,stop".to_owned()];
    let seeds = (0..40).map(|seed| subject.explore_with(1, &options(seed).each_ref().map(String::as_str)));
    let mut with_loss = seeds.filter(|report| report.field("faults")["lost_server"]["effective"] == 1);
    let untested =
        with_loss.find(|report| report.field("service_checks").to_string().contains("no run tested it"));
    untested.unwrap().is_inconclusive("failover was not tested");
}

#[test]
fn an_open_request_is_not_mistaken_for_a_lost_server() {
    // Each server accepts one operation. The prober of n1 has sent its second one when that of n2 is served.
    let handlers = r#"calls = []
def audit(r):
    calls.append(r)
    if 1 < len(calls) or os.environ["ID"] == "3": raise Refused
    if os.environ["ID"] == "2": time.sleep(0.4)
status = lambda r: {"is_leader": os.environ["ID"] == "1", "applied": 1 if os.environ["ID"] == "2" else 5}
serve(audit=audit, status=status)"#;
    // With a damaged server, probers wait for longer than the members may take to catch up.
    let subject = client(handlers, r#"requests: [status], operations: ["audit"], lost_disks: true"#);
    let steps = ["crash(n3), damage(n3, lost_disk), restart(n3)", "recover"];
    let report = subject.edited("[1]", "[3]").on("voters: 3").play(&steps);
    assert_eq!(
        report.violates("Liveness", &["n2 has only applied index 1"]).about()["kind"],
        "members-disagree"
    );
}

#[test]
fn a_search_that_loses_no_server_is_inconclusive() {
    // Some runs remove a member, and the remaining two need each other.
    let subject = client(
        "import wavetank_client as w\n\
         serve = lambda **all: w.serve(**all, add_member=lambda r: None, remove_member=lambda r: None)",
        r#"requests: [add_member, remove_member], operations: ["audit"]"#,
    )
    .edited("[1]", "[3]");
    let seeds = (0..200).map(|seed| subject.explore_with(1, &[&format!("--first-seed={seed}")]));
    let mut untested = seeds.filter(|report| report.field("faults")["lost_server"]["effective"] == 0);
    untested.next().unwrap().is_inconclusive("failover was not tested");
}
