//! Records the optional features of a Raft that have had no effect.
//!
//! | the implementation | result |
//! |---|---|
//! | refuses a request, or ignores an option | listed as not tested |
//! | accepts a request again and again, and it never has an effect | inconclusive |
//! | declares a request or an option, and lacks it | failed |
//!
//! [Trials](wavetank_sim::trial) decide this, so it does not depend on the number of seeds.

use wavetank_process::{Control, RaftOption, branches, raft_core::ConfChange};
use wavetank_sim::{
    limits::cutoff::Cutoff,
    random::{
        explore::Summary,
        fault_injector::FaultKind,
        run::Inconclusive,
        swarm::{Amount, FaultModel},
        trial::{Feature, PreVotes},
    },
    script::Step,
};

use super::{Evidence, Lack, Reason, Topic, Weight};
use crate::{files::scenario::Scenario, tested::Tested};

/// Each option, the feature that it turns on, and its name in the record.
const OPTIONS: [(RaftOption, Feature, &str); 3] = [
    (RaftOption::PreVote, Feature::PreVotes, "pre_vote"),
    (RaftOption::CheckQuorum, Feature::CheckQuorum, "check_quorum"),
    // Some bugs stay hidden if a leader always sends its whole log.
    (RaftOption::MaxMessageBytes, Feature::SmallBatches, "partial_batch"),
];

/// A Raft may refuse or lose many membership changes in a run with faults, but not this many in a row.
const MANY_CHANGES: u64 = 50;

/// The lack of all that needs a feature which the implementation does not have.
pub(super) fn unsupported(feature: Feature) -> Lack {
    Lack::listed(format!("{feature}, for which the implementation has no support"))
}

/// Lists the options that the implementation ignores and has not declared. Once the current cutoff is due, no more
/// are tried.
pub(crate) fn list_ignored_options(tested: &Tested, evidence: &mut Evidence) {
    let declared = tested.program.declaration();
    let undeclared = OPTIONS.iter().filter(|(option, ..)| !declared.options.contains(option));
    // A `Raft` that refuses reads gets them as commands, and nothing else would show that.
    let reads = declared.is_plain_raft.then_some((Feature::ReadsWithoutLog, "read_index"));
    for (feature, name) in undeclared.map(|(_, feature, name)| (*feature, *name)).chain(reads) {
        if Cutoff::current().apply(|| is_absent(feature, tested)) == Some(true) {
            evidence.lacks(Topic::Feature, name, Reason::Refused, unsupported(feature));
        }
    }
}

/// Returns a failure for each request or option that the implementation declares, and lacks in a cluster without
/// faults.
pub(crate) fn broken_declarations(tested: &Tested) -> Evidence {
    let declared = tested.program.declaration();
    let name = tested.name();
    let mut evidence = Evidence::default();
    let mut fail = |feature: Feature, reason, text| {
        evidence.lacks(Topic::Feature, feature.to_string(), reason, Lack::new(Weight::Failure, text));
    };
    let requests = [
        (Feature::MembershipChanges, declared.claims_changes()),
        (Feature::Snapshots, declared.claims_snapshots),
    ];
    for (feature, is_declared) in requests {
        if is_declared && is_absent(feature, tested) {
            let text = format!(
                "{name} declares {feature}, but its leader refuses every request for one in a cluster without \
                 faults. Fix the refusal, or remove the declaration"
            );
            fail(feature, Reason::Refused, text);
        }
    }
    for (option, feature, _) in OPTIONS {
        if declared.options.contains(&option) && is_absent(feature, tested) {
            let text = format!(
                "{name} declares {feature} among its `options`, but that setting has no effect in a cluster without \
                 faults. Pass it on to the Raft, or remove the declaration"
            );
            fail(feature, Reason::Ignored, text);
        }
    }
    evidence
}

fn is_absent(feature: Feature, tested: &Tested) -> bool {
    let has_unnamed_pre_votes = || {
        let mut like = tested.options(0).cluster;
        like.raft.pre_vote = true;
        PreVotes::find(tested.subject(), &like).is_some()
    };
    tested.has(feature) == Some(false) && !(feature == Feature::PreVotes && has_unnamed_pre_votes())
}

/// Whether a step of the scenario, or one that its scope allows, makes a request for this feature.
pub(crate) fn is_requested_in(scenario: &Scenario, feature: Feature) -> bool {
    let steps = scenario.script.iter().chain(&scenario.then).map(|scripted| &scripted.step);
    if feature == Feature::ReadsWithoutLog && scenario.allows_reads() {
        return true;
    }
    // A scope without any election says so itself, so its `campaign` does not count here.
    steps.chain(scenario.allowed_steps()).any(|step| match step {
        Step::Snapshot(_) | Step::Compact(_) => feature == Feature::Snapshots,
        Step::Change(_) | Step::Update { .. } | Step::Leave(_) => feature == Feature::MembershipChanges,
        Step::Transfer { .. } => feature == Feature::LeadershipTransfers,
        Step::Campaign(_) => feature == Feature::Campaigns,
        Step::Get(_) => feature == Feature::ReadsWithoutLog,
        _ => false,
    })
}

/// Whether the user has turned off the random requests for a feature.
pub(crate) fn is_turned_off(feature: Feature, model: &FaultModel) -> bool {
    match feature {
        Feature::Snapshots => {
            [&model.snapshot_every_entries, &model.snapshot_every_bytes] == [&Amount::NONE; 2]
        }
        Feature::MembershipChanges => model.changes == Amount::NONE,
        Feature::LeadershipTransfers => model.transfers == Amount::NONE,
        Feature::Campaigns => model.crossed_campaigns == Amount::NONE,
        _ => false,
    }
}

/// Records a doubt for a feature whose requests the implementation ignores.
pub(crate) fn doubt_ignored(feature: Feature, tested: &Tested, evidence: &mut Evidence) {
    let missing_effect = match feature {
        Feature::Snapshots => "its leader keeps all entries of its log",
        Feature::MembershipChanges => "its leader appends none to its log",
        Feature::LeadershipTransfers => "no successor starts an election",
        Feature::Campaigns => "no server starts an election",
        _ => "its leader answers none",
    };
    let why = format!(
        "{feature} were not tested: {} accepts the requests, but {missing_effect}, even without faults. Carry them \
         out, or refuse them",
        tested.name()
    );
    evidence.doubts(Topic::Feature, feature.to_string(), Inconclusive::IgnoredRequests.because(why));
}

/// A trial misses a Raft that takes each change at first, and refuses or drops it later.
pub(crate) fn doubt_lost_changes(summary: &Summary, tested: &Tested, evidence: &mut Evidence) {
    let (requests, verb, remedy) = if tested.program.declaration().claims_changes() {
        let requested = summary.faults.get(FaultKind::Change.name()).map_or(0, |counters| counters.fired);
        (requested, "declares", "remove the declaration")
    } else {
        let accepted = branches::accepted(&Control::Change(ConfChange::default()));
        (summary.branches.count(accepted), "accepts", "refuse them")
    };
    if summary.changes == 0 && MANY_CHANGES <= requests {
        let why = format!(
            "{} {verb} membership changes, but none of the {requests} requested ones took effect. Check that it \
             appends them to its log, or {remedy}",
            tested.name()
        );
        let name = Feature::MembershipChanges.to_string();
        evidence.doubts(Topic::Feature, name, Inconclusive::IneffectiveChanges.because(why));
    }
}
