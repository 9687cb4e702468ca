//! Records the optional features of a Raft that have had no effect.
//!
//! | the implementation | result |
//! |---|---|
//! | refuses a request, or ignores an option | listed as not tested |
//! | accepts a request again and again, and it never has an effect | inconclusive |
//! | declares a request or an option, and lacks it | failed |
//!
//! The [profile](profile::Profile) decides this, so it does not depend on the number of seeds. If the result depends on
//! the implementation's own settings, the record names the values for which it holds.

use std::collections::BTreeSet;

use wavetank_process::{
    Control, Integration, RaftOption, Settings, branches, counter::Counter, raft_core::ConfChange,
};
use wavetank_sim::{
    cluster::{
        implementation::Capability,
        profile::{self, Profile, Scope},
    },
    limits::cutoff::Cutoff,
    random::{
        explore::Summary,
        fault_injector::FaultKind,
        run::Inconclusive,
        swarm::{Amount, FaultModel},
        trial::Feature,
    },
    script::Step,
};

use super::{Evidence, Lack, Reason, Topic, Weight};
use crate::{files::scenario::Scenario, report, tested::Tested};

/// Each option, the feature that it turns on, and its name in the record.
const OPTIONS: [(RaftOption, Feature, &str); 3] = [
    (RaftOption::PreVote, Feature::PreVotes, "pre_vote"),
    (RaftOption::CheckQuorum, Feature::CheckQuorum, "check_quorum"),
    // Some bugs stay hidden if a leader always sends its whole log.
    (RaftOption::MaxMessageBytes, Feature::SmallBatches, "partial_batch"),
];

/// The requests that a Raft may refuse, each with its name in the record.
const REQUESTS: [(Feature, &str); 3] = [
    (Feature::Snapshots, "snapshots"),
    (Feature::MembershipChanges, "changes"),
    (Feature::LeadershipTransfers, "transfers"),
];

/// The name of the settings' untested values in the record.
const SETTINGS: &str = "settings";

/// A Raft may refuse or lose many membership changes in a run with faults, but not this many in a row.
const MANY_CHANGES: u64 = 50;

/// The lack of all that needs a feature which the implementation does not have.
pub(super) fn unsupported(feature: Feature, scope: &Scope) -> Lack {
    Lack::listed(format!("{feature}{scope}, for which the implementation has no support"))
}

/// The values of the settings with which the implementation lacks a feature. Once the current cutoff is due, there are
/// none.
fn absence(feature: Feature, tested: &Tested) -> Scope {
    Cutoff::current().apply(|| whole_absence(feature, tested)).unwrap_or(Scope::Never)
}

fn whole_absence(feature: Feature, tested: &Tested) -> Scope {
    tested.profile().scope(|profile| match feature {
        Feature::PreVotes => profile.disregards(RaftOption::PreVote, true),
        _ => profile.lacks(feature),
    })
}

fn list_unsupported(feature: Feature, name: &str, scope: &Scope, evidence: &mut Evidence) {
    if *scope != Scope::Never {
        evidence.lacks(
            Topic::Feature,
            format!("{name}{scope}"),
            Reason::Refused,
            unsupported(feature, scope),
        );
    }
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
        list_unsupported(feature, name, &absence(feature, tested), evidence);
    }
    if !tested.has_varying_settings() {
        return;
    }
    list_untried_combinations(tested, evidence);
    // If these work with some values, no check stays idle and no declaration is broken.
    let options = OPTIONS.iter().filter(|(option, ..)| declared.options.contains(option));
    for (feature, name) in options.map(|(_, feature, name)| (*feature, *name)).chain(REQUESTS) {
        if let scope @ Scope::With(_) = absence(feature, tested) {
            list_unsupported(feature, name, &scope, evidence);
        }
    }
}

/// Says which values the trials cover, unless they cover all.
fn list_untried_combinations(tested: &Tested, evidence: &mut Evidence) {
    if tested.profile().tries_every_combination() {
        return;
    }
    let defaults = profile::describe(&tested.program.declaration().settings_with(&Settings::new()));
    let text = format!(
        "whether requests and options take effect if several settings differ from {defaults}: there are too many \
         combinations, so each value was only tried with the other defaults"
    );
    list_values(text, evidence);
}

/// Lists the membership changes if runs have none because the implementation [is too broken to show whether it has
/// them](Tested::fails_every_trial). Once the current cutoff is due, no trial is run.
pub(crate) fn list_failed_trial(tested: &Tested, evidence: &mut Evidence) {
    let has_failed =
        |profile: &Profile| tested.fails_every_trial(profile) && !profile.lacks(Feature::MembershipChanges);
    let scope = Cutoff::current().apply(|| tested.profile().scope(has_failed));
    if let Some(scope) = scope.filter(|scope| *scope != Scope::Never) {
        let text = format!("membership changes{scope}, since a trial without faults has failed");
        evidence.lacks(Topic::Feature, "changes", Reason::NotReached, Lack::listed(text));
    }
}

/// Lists the requests that the implementation always refuses. Runs show these by their idle faults and checks, but
/// questions do not.
pub(crate) fn list_refused(tested: &Tested, evidence: &mut Evidence) {
    for (feature, name) in REQUESTS {
        if absence(feature, tested) == Scope::Always {
            list_unsupported(feature, name, &Scope::Always, evidence);
        }
    }
}

/// Lists the values of the implementation's settings that a job leaves out, because it runs with one value of each.
/// `given` has those that are not the defaults. `subject` names what the job has run.
pub(crate) fn list_other_values(subject: &str, given: &Settings, tested: &Tested, evidence: &mut Evidence) {
    let advice = if report::is_of_command() { "" } else { ". `Harness::setting` selects another value" };
    if let Some(values) = other_values(given, tested) {
        list_values(format!("{subject} {values}{advice}"), evidence);
    }
}

/// The same for a scenario that has passed. Scenarios with the same values share a line.
pub(crate) fn list_other_values_of(scenario: &Scenario, tested: &Tested, evidence: &mut Evidence) {
    if let Some(values) = other_values(&scenario.cluster().settings, tested) {
        list_values(
            format!("a scenario {values}. `settings` in its `cluster` selects another value"),
            evidence,
        );
    }
}

fn list_values(text: String, evidence: &mut Evidence) {
    evidence.lacks(Topic::Feature, SETTINGS, Reason::NotReached, Lack::listed(text));
}

/// Names the values that are left out, and then those that are used.
fn other_values(given: &Settings, tested: &Tested) -> Option<String> {
    let declared = tested.program.declaration();
    let mut used = declared.settings_with(given);
    let others = values_except(tested, |name, value| used[name] == *value);
    if others.is_empty() {
        return None;
    }
    used.retain(|name, value| declared.settings[name].iter().any(|other| other != value));
    Some(format!("with {}, only with {}", others.join(" or "), profile::describe(&used)))
}

/// Warns of the values of a Raft's settings that no run has chosen.
pub(super) fn warn_of_undrawn_values(summary: &Summary, tested: &Tested, evidence: &mut Evidence) {
    let undrawn = values_except(tested, |name, value| {
        summary.branches.counters.contains_key(&Counter::Setting { name: name.clone(), value: value.clone() })
    });
    if !undrawn.is_empty() {
        let text = format!("no run has chosen these settings: {}. Try more seeds", undrawn.join(", "));
        evidence.lacks(Topic::Feature, SETTINGS, Reason::NotDrawn, Lack::warning(text));
    }
}

/// What a record says about the values of settings that were not used.
pub(crate) fn about_values(evidence: &Evidence) -> impl Iterator<Item = &str> {
    let lacks =
        evidence.missing().filter(|missing| missing.topic == Topic::Feature && missing.name == SETTINGS);
    lacks.map(|missing| missing.lack.text.as_str())
}

/// The values of a Raft's settings that a job has not used, each as `name=value`.
fn values_except(tested: &Tested, is_used: impl Fn(&String, &String) -> bool) -> Vec<String> {
    if !tested.has_varying_settings() {
        return Vec::new();
    }
    let mut unused = Vec::new();
    for (name, values) in &tested.program.declaration().settings {
        let values = BTreeSet::from_iter(values);
        // A run does not choose the value of a setting that has only one.
        let is_unused = |value: &&&String| 1 < values.len() && !is_used(name, value);
        unused.extend(values.iter().filter(is_unused).map(|value| format!("{name}={value}")));
    }
    unused
}

/// Returns a failure for each request or option that the implementation declares, and lacks in a cluster without
/// faults, whatever its settings are.
pub(crate) fn broken_declarations(tested: &Tested) -> Evidence {
    let declared = tested.program.declaration();
    let name = tested.name();
    let mut evidence = Evidence::default();
    // The feature may need a combination of values that was not tried.
    let weight = if tested.profile().tries_every_combination() { Weight::Failure } else { Weight::Doubt };
    let mut fail = |feature: Feature, reason, text| {
        evidence.lacks(Topic::Feature, feature.to_string(), reason, Lack::new(weight, text));
    };
    let is_absent = |feature| whole_absence(feature, tested) == Scope::Always;
    let requests = [
        (Feature::MembershipChanges, declared.claims_changes()),
        (Feature::Snapshots, declared.claims_snapshots),
    ];
    for (feature, is_declared) in requests {
        if is_declared && is_absent(feature) {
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
        if declared.options.contains(&option) && is_absent(feature) {
            let text = format!(
                "{name} declares {feature} among its `options`, but that setting has no effect in a cluster without \
                 faults. Pass it on to the Raft, or remove it from `options`.{on_limits}"
            );
            fail(feature, Reason::Ignored, text);
        }
    }
    evidence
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

/// Records a doubt for a feature whose requests the implementation ignores, if it has any values in this scope.
pub(crate) fn doubt_ignored(feature: Feature, scope: &Scope, tested: &Tested, evidence: &mut Evidence) {
    if *scope == Scope::Never {
        return;
    }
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
        "{feature} were not tested{scope}: {} takes the requests, but {missing_effect}, even without faults. {remedy}",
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

#[cfg(test)]
mod tests {
    use wavetank_sim::{cluster::Keep, environment::client::KvWorkload};

    use super::*;

    /// The reference Raft with the setting `modern`, without which it holds no pre-votes although it declares them.
    fn raft(values: &[bool]) -> Tested {
        let reference = wavetank_built_in::reference();
        let mut declaration = reference.declaration().clone();
        declaration.options.insert(RaftOption::PreVote);
        declaration.setting("modern", values);
        let program = planted::implementation::with_boot(reference, declaration, |boot| {
            boot.options.pre_vote &= boot.options.settings["modern"] == "true";
        });
        Tested::new(program, KvWorkload::default())
    }

    fn texts(record: impl FnOnce(&mut Evidence)) -> Vec<String> {
        let mut evidence = Evidence::default();
        record(&mut evidence);
        evidence.missing().map(|missing| missing.lack.text.clone()).collect()
    }

    #[test]
    fn a_feature_that_one_value_lacks_is_listed_with_that_value() {
        for values in [[false, true], [true, false]] {
            let tested = raft(&values);
            assert_eq!(
                texts(|evidence| list_absent(&tested, evidence)),
                ["pre-votes with modern=false, for which the implementation has no support"]
            );
            assert_eq!(broken_declarations(&tested).missing().count(), 0);
        }
        assert_eq!(broken_declarations(&raft(&[false])).missing().count(), 1);
    }

    #[test]
    fn a_job_with_one_value_names_the_others() {
        let listed = |values: &[bool], given: Settings| {
            texts(|evidence| list_other_values("this", &given, &raft(values), evidence)).concat()
        };
        let on = Settings::from([("modern".to_owned(), "true".to_owned())]);
        assert!(
            listed(&[false, true], Settings::new())
                .starts_with("this with modern=true, only with modern=false")
        );
        assert!(listed(&[false, true], on).starts_with("this with modern=false, only with modern=true"));
        assert_eq!(listed(&[true, true], Settings::new()), "");
    }

    #[test]
    fn runs_warn_of_a_value_until_one_has_chosen_it() {
        let tested = Tested { model: FaultModel::without_faults(), ..raft(&[false, true]) };
        let mut summary = Summary::default();
        let mut warning_after = |value: &str| {
            let seed = (0..).find(|seed| tested.options(*seed).cluster.settings["modern"] == value).unwrap();
            summary.add(seed, tested.run(seed, Keep::default()));
            texts(|evidence| warn_of_undrawn_values(&summary, &tested, evidence)).concat()
        };
        assert!(warning_after("true").contains("these settings: modern=false."));
        assert_eq!(warning_after("false"), "");
    }
}
