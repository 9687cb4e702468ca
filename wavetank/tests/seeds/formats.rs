//! Clusters whose members read and write different formats of the key-value store.

use std::{slice, sync::Arc};

use bytes::Bytes;
use planted::formats::{FirstVersion, SecondVersion, announcing, silent};
use wavetank::{
    Amount, FaultModel,
    client::KvWorkload,
    harness::Harness,
    implementation::{Audit, Implementation, Upgrade},
    kv::Kv,
    process::{RequestId, RestoreError, StateMachine, WalStore, branches},
};
use wavetank_raft_core::RaftCore;
use wavetank_sim::{
    choices::{Choices, Random},
    implementation,
    run::{self, Keep, Subject, Verdict},
    swarm::RunOptions,
};

/// What a version says that reads format 1 only.
const UNREADABLE: &str = "has format 2, but this version reads at most 1: start a newer version";

/// The store as a version knows it that reads format 1 only.
#[derive(Default)]
struct FirstFormat(Kv);

impl StateMachine for FirstFormat {
    fn is_query(request: &[u8]) -> bool {
        Kv::is_query(request)
    }

    fn apply(&mut self, id: RequestId, command: &[u8]) -> Bytes {
        assert_eq!(Kv::format_of(command), 1, "it is given what it cannot read");
        self.0.apply(id, command)
    }

    fn query(&self, request: &[u8]) -> Bytes {
        self.0.query(request)
    }

    fn render(command: &[u8]) -> String {
        Kv::render(command)
    }

    fn digest(&self) -> u128 {
        self.0.digest()
    }

    fn snapshot(&self) -> Bytes {
        self.0.snapshot()
    }

    fn format_of(command: &[u8]) -> u8 {
        Kv::format_of(command)
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), RestoreError> {
        let mut store = Kv::default();
        store.restore(snapshot)?;
        if store.format() != 1 {
            return Err(RestoreError(UNREADABLE.to_owned()));
        }
        self.0 = store;
        Ok(())
    }
}

/// It writes the second version when all members read it.
type Patient = SecondVersion<2>;
/// It writes the second version at once.
type Hasty = SecondVersion<0>;

/// Short runs in which every server starts again, mostly more than once: each start may be one with the other version.
fn restarts(changes: u64) -> FaultModel {
    FaultModel {
        voters: Amount::exactly(3),
        loss_permille: Amount::exactly(10),
        storm_events: Amount::Within(2_000..=3_000),
        crashes: Amount::Within(6..=9),
        power_losses: Amount::Within(1..=2),
        partitions: Amount::exactly(1),
        snapshot_every_entries: Amount::Within(5..=20),
        changes: Amount::exactly(changes),
        ..FaultModel::without_faults()
    }
}

/// Upgrades to these members, and checks that the new format was written.
fn assert_upgrades(old: Harness, new: Arc<dyn Implementation>, upgrade: Upgrade) {
    let summary = old.upgraded_to(&Harness::implementation(new), upgrade).try_run().unwrap();
    assert!(0 < summary.faults["upgrade"].effective, "{:?}", summary.faults);
    assert!(0 < summary.branches.count(branches::NEW_FORMAT), "{:?}", summary.branches);
}

/// The violations in short runs of an upgrade, one after the other.
fn violations(
    old: Arc<dyn Implementation>,
    new: Arc<dyn Implementation>,
    upgrade: Upgrade,
    model: &FaultModel,
) -> impl Iterator<Item = String> {
    let program = implementation::upgrade(old, new, upgrade);
    (0..40).filter_map(move |seed| {
        let options = RunOptions::choose_from(model, &*program, &mut Choices::new(Random::new(seed)));
        let subject = Subject::new(slice::from_ref(&program));
        match run::run(&options, subject, seed, Keep::default()).verdict {
            Verdict::Pass => None,
            Verdict::Fail(violation) => Some(violation.message),
            Verdict::Inconclusive(reason) => panic!("seed {seed}: {reason}"),
        }
    })
}

/// Members change, and return to the version before. That one reads the new format as well, and does not announce it.
#[test]
fn members_that_write_different_formats_understand_each_other() {
    let old = Harness::implementation(silent::<FirstVersion>());
    assert_upgrades(old.faults(restarts(3)).seeds(0..8), announcing::<FirstVersion>(), Upgrade::ThereAndBack);
}

#[test]
fn a_new_format_waits_for_the_last_member_that_cannot_read_it() {
    let old = Harness::state_machine::<RaftCore, FirstFormat>(KvWorkload::default());
    let old = old.faults(restarts(0)).seeds(0..8).allow_idle("ConfigurationSafety");
    assert_upgrades(old, announcing::<FirstVersion>(), Upgrade::OneWay);
}

/// Servers return to the first format, or join with it, when the others already write the second one.
#[test]
fn an_unknown_format_is_refused_and_never_misread() {
    let old = implementation::custom_replica::<RaftCore, WalStore, FirstFormat>(Audit::of_log);
    // Alone, a member writes the new format as soon as it runs the new version.
    let model = FaultModel { voters: Amount::exactly(1), spares: Amount::exactly(2), ..restarts(8) };
    let mut expected = vec!["its log", "not a snapshot", "the frame"];
    for violation in violations(old, announcing::<FirstVersion>(), Upgrade::ThereAndBack, &model) {
        assert!(violation.trim_end_matches('"').ends_with(UNREADABLE), "{violation}");
        expected.retain(|what| !violation.contains(what));
        if expected.is_empty() {
            return;
        }
    }
    panic!("nobody was given {expected:?}");
}

#[test]
fn a_new_version_of_messages_is_written_when_all_members_read_it() {
    let both = Harness::implementation(silent::<Patient>()).faults(restarts(3)).seeds(0..4);
    assert_upgrades(both, announcing::<Patient>(), Upgrade::ThereAndBack);
    let first = Harness::implementation(silent::<FirstVersion>()).faults(restarts(0)).seeds(0..4);
    assert_upgrades(first.allow_idle("ConfigurationSafety"), announcing::<Patient>(), Upgrade::OneWay);

    // Only a server that returns to the first version meets the second one; or any, if that is written too early.
    for (new, upgrade) in
        [(announcing::<Patient>(), Upgrade::ThereAndBack), (announcing::<Hasty>(), Upgrade::OneWay)]
    {
        let violation = violations(silent::<FirstVersion>(), new, upgrade, &restarts(0)).next();
        let violation = violation.expect("the second version is written");
        assert!(violation.contains("unsupported layout version 238 (expected 2)"), "{violation}");
    }
}
