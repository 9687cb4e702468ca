//! Records the optional features of a Raft that have had no effect.
//!
//! | the implementation | result |
//! |---|---|
//! | refuses a request, or ignores an option | listed as not tested |
//! | accepts a request again and again, and it never has an effect | inconclusive |
//! | declares a request or an option, and lacks it | failed |
//!
//! [Trials](wavetank_sim::trial) decide this, so it does not depend on the number of seeds.

use wavetank_process::{Control, Integration, RaftOption, branches, raft_core::ConfChange};
use wavetank_sim::{
    cluster::implementation::Capability,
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

/// Lists what the implementation declares that it lacks, and the options that it ignores. Once the current cutoff is
/// due, no more are tried.
pub(crate) fn list_absent(tested: &Tested, evidence: &mut Evidence) {
    let declared = tested.program.declaration();
    let mut list =
        |name, text: &str| evidence.lacks(Topic::Feature, name, Reason::Refused, Lack::listed(text));
    if declared.setup.lacks_persistence {
        list("restarts", "crashes and restarts, since the implementation declares that it persists nothing");
    }
    // Only these tolerate the loss of a server.
    let sizes = &declared.setup.cluster_sizes;
    if sizes.last().is_some_and(|largest| *largest < 3) {
        list("cluster_sizes", "clusters of three or more voters, which its `cluster_sizes` leave out");
    }
    let undeclared = OPTIONS.iter().filter(|(option, ..)| !declared.options.contains(option));
    // A `Raft` that refuses reads gets them as commands, and nothing else would show that.
    let reads =
        (declared.integration == Integration::Raft).then_some((Feature::ReadsWithoutLog, "read_index"));
    for (feature, name) in undeclared.map(|(_, feature, name)| (*feature, *name)).chain(reads) {
        if Cutoff::current().apply(|| is_absent(feature, tested)) == Some(true) {
            evidence.lacks(Topic::Feature, name, Reason::Refused, unsupported(feature));
        }
    }
}

/// Lists the requests that the implementation refuses. Runs show these by their idle faults and checks, but questions
/// do not.
pub(crate) fn list_refused(tested: &Tested, evidence: &mut Evidence) {
    for (feature, name) in [
        (Feature::Snapshots, "snapshots"),
        (Feature::MembershipChanges, "changes"),
        (Feature::LeadershipTransfers, "transfers"),
    ] {
        if Cutoff::current().apply(|| tested.lacks(feature)) == Some(true) {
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
    let on_limits =
        if declared.is_program() { " A program gets it only if `supports` lists \"limits\"" } else { "" };
    for (option, feature, _) in OPTIONS {
        if declared.options.contains(&option) && is_absent(feature, tested) {
            let text = format!(
                "{name} declares {feature} among its `options`, but that setting has no effect in a cluster without \
                 faults. Pass it on to the Raft, or remove it from `options`.{on_limits}"
            );
            fail(feature, Reason::Ignored, text);
        }
    }
    evidence
}

fn is_absent(feature: Feature, tested: &Tested) -> bool {
    let has_unnamed_pre_votes = || {
        let mut like = tested.trial_cluster();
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
        Step::Put(_) | Step::Cas(_) | Step::Append(_) => feature == Feature::Writes,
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
    let remedy = match feature {
        Feature::Writes => "Make its leader commit and apply them",
        // The pipe has no way to refuse a compaction.
        Feature::Snapshots if tested.program.declaration().is_program() => {
            "Discard the entries that a snapshot covers"
        }
        _ => "Carry them out, or refuse them",
    };
    let missing_effect = match feature {
        Feature::Snapshots => "its leader keeps all entries of its log",
        Feature::MembershipChanges => "its leader appends none to its log",
        Feature::LeadershipTransfers => "no successor starts an election",
        Feature::Campaigns => "no server starts an election",
        _ => "its leader answers none",
    };
    let why = format!(
        "{feature} were not tested: {} takes the requests, but {missing_effect}, even without faults. {remedy}",
        tested.name()
    );
    evidence.doubts(Topic::Feature, feature.to_string(), Inconclusive::IgnoredRequests.because(why));
}

/// Records whether clients were served. Short terms can leave a correct Raft no time for that, so a trial decides if
/// the runs have had no such operation. A service has its own record of this.
pub(crate) fn claim_operations(acknowledged: u64, tested: &Tested, evidence: &mut Evidence) {
    if !tested.program.offers(Capability::VisibleState) {
        return;
    }
    evidence.claim(Topic::Operation);
    evidence.saw(Topic::Operation, "acknowledged", acknowledged);
    if 0 < acknowledged {
        return;
    }
    let lack = if tested.has(Feature::Writes) == Some(true) {
        evidence.saw(Topic::Operation, "in a trial", 1);
        Lack::listed("the results of operations: none was acknowledged (try more seeds)")
    } else {
        let name = tested.name();
        Lack::doubt(format!(
            "{name} has acknowledged no operation, even without faults. Run the exam to see why"
        ))
    };
    evidence.lacks(Topic::Operation, "acknowledged", Reason::NotReached, lack);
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
