//! A test of each kind that `docs/cargo-test.md` shows. They need the Raft without its bug.

use crate::harness;

#[test]
fn golden_traces() {
    wavetank::assert_golden_traces!(harness(), "scenarios", compact);
}

#[test]
fn a_write_survives_its_leader() {
    let mut cluster = harness().cluster(3);
    let second = std::time::Duration::from_secs(1);
    cluster.elect(1).settle().put("x", "1").run_for(second);
    for next in [2, 3] {
        let leader = cluster.leader().unwrap();
        cluster.lose_power(leader).elect(next).settle().restart(leader);
        assert_eq!(cluster.get("x").run_for(second).answer().as_deref(), Some("1"));
    }
}

proptest::proptest! {
    #![proptest_config(proptest::test_runner::Config::with_cases(50))]

    #[test]
    fn any_steps(script in wavetank::strategies::scripts(3)) {
        harness().try_play(script)?;
    }

    #[test]
    fn any_faults(options in harness().run_options()) {
        harness().run_one(&options, 1)?;
    }
}

use wavetank::{
    Check,
    checks::{Fact, Finding, ObservedServer},
};

struct FollowsAnother;

impl Check for FollowsAnother {
    fn name(&self) -> &'static str {
        "FollowsAnother"
    }

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let Fact::Observed { now, .. } = fact else { return Finding::Unconcerned };
        let id = cluster[position].id;
        if now.role == wavetank::process::Role::Follower && now.leader == Some(id) {
            return Finding::violated(format!("{id} follows itself in {}", now.term));
        }
        Finding::Holds
    }
}

#[test]
fn no_follower_follows_itself() {
    harness().check(|| FollowsAnother).seeds(0..50).run();
}
