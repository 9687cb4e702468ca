//! Defines a custom check: a cluster keeps its leader as long as there are no faults.
//!
//! Raft only guarantees safety, so this is not a Raft invariant, but operators rely on it. The
//! second test shows that the check can fire: a partitioned server keeps starting new elections.

use wavetank::{
    Amount, Check, FaultModel, Harness,
    checks::{Fact, Finding, ObservedServer},
    process::raft_core::Term,
};
use wavetank_raft_core::RaftCore;

/// Without faults, a stable leader is elected within this many terms.
const MAX_TERMS: Term = Term(20);

/// Checks that no server's term exceeds [`MAX_TERMS`].
struct KeepsItsLeader;

impl Check for KeepsItsLeader {
    fn name(&self) -> &'static str {
        "KeepsItsLeader"
    }

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        match fact {
            Fact::Observed { before, now } if before.term != now.term => {
                if now.term <= MAX_TERMS {
                    return Finding::Holds;
                }
                let id = cluster[position].id;
                Finding::violated(format!(
                    "{id} reached {}, so there were too many elections: expected at most {MAX_TERMS}",
                    now.term
                ))
            }
            _ => Finding::Unconcerned,
        }
    }
}

/// Builds the harness. Without faults, no server crashes or recovers and elections are rare after
/// the first one, so the related checks are allowed to be idle.
fn harness(partitions: Amount) -> Harness {
    let model = FaultModel {
        voters: Amount::OneOf(vec![3, 5]),
        pre_vote: Amount::NONE,
        partitions,
        ..FaultModel::without_faults()
    };
    Harness::adapter::<RaftCore>()
        .faults(model)
        .seeds(0..24)
        .check(|| KeepsItsLeader)
        .allow_idle("Recovery")
        .allow_idle("ConfigurationSafety")
        .allow_idle("PreVoteQuorum")
        .allow_idle("ElectionSafety")
        .allow_idle("LeaderCompleteness")
}

fn main() {
    harness(Amount::NONE).run();
    match harness(Amount::exactly(3)).try_run() {
        Ok(_) => println!("the partitions had no effect on the leader"),
        Err(failure) => println!("{failure}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wavetank::Failure;

    #[test]
    fn without_faults_a_cluster_keeps_its_leader() {
        harness(Amount::NONE).run();
    }

    #[test]
    fn a_cluster_that_is_partitioned_loses_its_leader() {
        let failure = harness(Amount::exactly(3)).try_run().unwrap_err();
        let Failure::Run(failed) = failure else { panic!("{failure}") };
        assert_eq!(failed.violation().map(|violation| violation.check.as_str()), Some("KeepsItsLeader"));
    }
}
