//! Random runs reach the ordinary moments that some bugs need.

use std::{fs, path::Path, sync::Arc};

use wavetank::{Amount, FaultModel, implementation::Implementation, process::LastingFault};
use wavetank_sim::{
    choices::{Choices, Random},
    run::{self, Keep, Subject, Verdict},
    swarm::RunOptions,
};

use super::program::{Edit, raft};
use crate::{examples::edited, needs};

fn joint_raft(name: &str, edits: &[Edit]) -> Arc<dyn Implementation> {
    needs::program("node");
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("joint-{name}.js"));
    fs::write(&file, edited(include_str!("../../../../quality/rafts/joint-raft.js"), edits)).unwrap();
    wavetank_built_in::piped(&format!("node {}", file.display()))
}

/// Asserts that one of the first seeds fails in a run where this fault has taken effect, or this point was reached.
#[track_caller]
fn assert_found(raft: &Arc<dyn Implementation>, model: &FaultModel, moment: &str) {
    let is_found = |seed| {
        let options = RunOptions::choose_from(model, &**raft, &mut Choices::new(Random::new(seed)));
        let report = run::run(&options, Subject::new(&[Arc::clone(raft)]), seed, Keep::default());
        let is_effective = report.faults.get(moment).is_some_and(|counters| 0 < counters.effective);
        matches!(report.verdict, Verdict::Fail(_)) && (is_effective || report.branches.contains_key(moment))
    };
    assert!((0..500).any(is_found), "no seed fails after {moment}");
}

#[test]
#[ignore = "needs node"]
fn a_new_leader_that_gives_up_on_a_stopped_follower_is_found() {
    let supports = ("['read', 'limits']", "['read', 'limits', 'unreachable']");
    let gives_up = (
        "    if ('compact' in line)",
        "    if (this.peers.get(line.unreachable)?.match === 0) this.peer(line.unreachable).isLost = true;\n    if ('compact' in line)",
    );
    let skips = ("  replicate(to) {\n", "  replicate(to) {\n    if (this.peer(to).isLost) return;\n");
    assert_found(
        &raft("gives-up", &[supports, gives_up, skips], ""),
        &FaultModel::default(),
        "unreachable_report",
    );
}

#[test]
#[ignore = "needs node"]
fn a_read_that_is_forgotten_when_a_voter_leaves_is_found() {
    let forgets = (
        "    if (entry.change) this.meetPeers();",
        "    if (entry.change) this.meetPeers();\n    if (entry.change && votersOf(this.conf).length === 1) this.reads = [];",
    );
    assert_found(&joint_raft("forgets-reads", &[forgets]), &FaultModel::default(), "waiting_request");
}

#[test]
#[ignore = "needs node"]
fn a_snapshot_that_is_skipped_for_an_entry_of_a_later_term_is_found() {
    let skips = (
        "    if (!this.matches(meta.index, meta.term)) {",
        "    if (!this.matches(meta.index, meta.term) && !(this.termAt(meta.index) > meta.term)) {",
    );
    // The logs have to diverge as in Figure 8.
    let model = FaultModel {
        short_terms: Amount::exactly(16),
        snapshots_at_term_end: Amount::ON,
        keep_entries_behind_snapshot: Amount::NONE,
        ..FaultModel::default()
    };
    assert_found(&joint_raft("skips-snapshot", &[skips]), &model, "snapshot_taken_below_commit");
}

#[test]
#[ignore = "needs node"]
fn a_leader_that_believes_the_old_replies_of_a_wiped_server_is_found() {
    let believes = (" || m.epoch < peer.firstEpoch", "");
    assert_found(&joint_raft("believes", &[believes]), &FaultModel::default(), "empty_rejoin");
}

#[test]
#[ignore = "needs node"]
fn a_leader_that_stays_because_it_hears_one_follower_is_found() {
    let stays = (
        "return agreed(this.conf, (id) => (id === this.id ? this.now : this.peer(id).heardAt));",
        "return Math.max(0, ...[...this.peers.values()].map((peer) => peer.heardAt));",
    );
    // Other rules would end the runs before their links are cut.
    let allows = ("  enforces: [\n", "  enforces: [] ?? [\n");
    let model = FaultModel {
        lasting_fault: Amount::exactly(LastingFault::CutLinks as u64 + 1),
        voters: Amount::exactly(5),
        pre_vote: Amount::ON,
        check_quorum: Amount::ON,
        ..FaultModel::without_faults()
    };
    assert_found(&joint_raft("stays", &[stays, allows]), &model, "lasting_cut_links");
}
