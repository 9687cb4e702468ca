//! An error in an adapter gets its remedy, and never the advice to allow a rule of safety.

use planted::{
    adapters::OmitsNoops,
    whole::{self, Bug, Design, Variant},
};
use wavetank::{
    Adapter, Harness,
    process::{
        Boot, Bytes, Description, Observation, Outputs, Recovered, Refusal,
        raft_core::{LogSlice, NodeId},
    },
};
use wavetank_raft_core::RaftCore;

use crate::child::assert_says;

/// The report of a failing election and write, on one line.
fn report(harness: Harness) -> String {
    let steps = r#"elect(server: n1), settle, put(key: "x", value: "1"), settle"#;
    let report = harness.try_play(steps).expect_err("a violation").to_string();
    assert!(!report.contains("allow_deviation"), "{report}");
    Vec::from_iter(report.split_whitespace()).join(" ")
}

#[test]
fn a_gap_in_the_committed_entries_is_blamed_on_the_adapter() {
    let report = report(Harness::implementation(planted::adapter::<OmitsNoops>()));
    assert_says(&report, &["violates Adapter", "index 2 in `outputs.committed` directly after index 0"]);
}

#[test]
fn votes_without_a_mark_get_the_name_of_the_method_that_marks_them() {
    let variant = Variant { design: Design::Labelled, bug: Some(Bug::UnmarkedVotes) };
    let report = report(Harness::implementation(whole::program(variant)));
    assert_says(&report, &["ElectionQuorum", "check the adapter:", "`Label::vote`"]);
}

/// Sends its votes at once, and renders each message under a name of its own.
struct Hasty(RaftCore);

impl Adapter for Hasty {
    const NAME: &str = "hasty";

    fn start(boot: &Boot, recovered: Recovered) -> Result<Self, String> {
        RaftCore::start(boot, recovered).map(Self)
    }

    fn advance(&mut self, ticks: u64) {
        self.0.advance(ticks);
    }

    fn wants_election_timeout(&self) -> bool {
        self.0.wants_election_timeout()
    }

    fn set_election_timeout(&mut self, ticks: u64) {
        self.0.set_election_timeout(ticks);
    }

    fn step(&mut self, from: NodeId, bytes: &[u8]) -> Result<(), String> {
        self.0.step(from, bytes)
    }

    fn propose(&mut self, command: Bytes) -> Result<(), Refusal> {
        self.0.propose(command)
    }

    fn campaign(&mut self) -> Result<(), Refusal> {
        self.0.campaign()
    }

    /// The core holds its votes back until it is told that their writes are durable.
    fn drain(&mut self, outputs: &mut Outputs) {
        self.0.drain(outputs);
        for _ in 0..outputs.writes.len() {
            self.0.persisted();
        }
        self.0.drain(outputs);
        outputs.sends.append(&mut outputs.promises);
    }

    fn persisted(&mut self) {}

    fn observe(&self) -> Observation {
        self.0.observe()
    }

    fn log(&self) -> Option<LogSlice> {
        self.0.log()
    }

    fn describe(bytes: &[u8]) -> Option<Description> {
        RaftCore::describe(bytes)
    }

    fn render(_: &[u8], _: &dyn Fn(&[u8]) -> String) -> String {
        "RequestPreVoteOrOther".to_owned()
    }
}

#[test]
fn a_vote_that_does_not_wait_for_its_write_gets_both_remedies() {
    let report = report(Harness::adapter::<Hasty>());
    assert_says(&report, &["violates Promises", "Writes::BeforeNextInput", "outputs.promises"]);
}

#[test]
fn a_message_in_a_trace_begins_with_the_name_that_steps_accept() {
    let run = Harness::adapter::<Hasty>().play("campaign(n1), deliver(kind: RequestPreVote, to: n2)");
    assert_says(&run.messages(), &["n1 → n2  RequestPreVote (RequestPreVoteOrOther)"]);
}
