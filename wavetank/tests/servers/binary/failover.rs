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
    lose(with_primary(1, 60), "n1").passes().shows(&["n1 crashes", "n1 restarts", "n1 crashes"]);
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
