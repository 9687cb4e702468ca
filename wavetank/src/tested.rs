//! An implementation under test, with everything else that decides its runs.

use std::{slice, sync::Arc};

use wavetank_process::{Integration, Settings};
use wavetank_sim::{
    checking::checks::{FailureCause, MakeCheck},
    cluster::{
        ClusterOptions, Keep, Subject,
        implementation::{Capability, Implementation},
        profile::{Profile, Scope},
    },
    environment::{
        choices::{Choices, Random},
        client::{MakeRecorder, Workload, recorder},
    },
    failure::story::Stall,
    limits::cutoff::Cutoff,
    random::{
        run::{self, Report, Verdict},
        swarm::{Amount, FaultModel, RunOptions},
        trial::Feature,
    },
};

/// Adds the diagnosis to a run that has stalled, if it has a trace.
pub(crate) fn diagnosed(mut report: Report) -> Report {
    if let Verdict::Fail(violation) = &mut report.verdict {
        Stall::diagnose(violation, &report.trace);
    }
    report
}

#[derive(Clone)]
pub(crate) struct Tested {
    pub(crate) program: Arc<dyn Implementation>,
    /// Makes a recorder for each run, which chooses the clients' operations and checks the answers.
    pub(crate) recorder: MakeRecorder,
    /// The user's own checks, in addition to the built-in ones.
    pub(crate) checks: Vec<MakeCheck>,
    pub(crate) model: FaultModel,
    pub(crate) has_strict_disks: bool,
    /// Whether the user supplies the commands, and the `state` by which replicas are compared.
    pub(crate) is_application: bool,
    /// The rules of the known failures after which a run goes on.
    pub(crate) passed_rules: Vec<String>,
}

impl Tested {
    pub(crate) fn new(program: Arc<dyn Implementation>, workload: impl Workload) -> Self {
        Self {
            program,
            recorder: Arc::new(move || recorder(workload.clone())),
            checks: Vec::new(),
            model: FaultModel::default(),
            has_strict_disks: false,
            is_application: false,
            passed_rules: Vec::new(),
        }
    }

    /// Another implementation with the same settings.
    pub(crate) fn with(&self, program: Arc<dyn Implementation>) -> Self {
        Self { program, ..self.clone() }
    }

    /// The same implementation, whose random runs do not have these faults.
    pub(crate) fn without(&self, faults: &[String]) -> Self {
        Self { model: self.model.clone().without(faults), ..self.clone() }
    }

    /// The same implementation, whose runs go on where they break these rules.
    pub(crate) fn passing(&self, rules: &[String]) -> Self {
        Self { passed_rules: rules.to_vec(), ..self.clone() }
    }

    pub(crate) fn name(&self) -> &str {
        self.program.name()
    }

    pub(crate) fn subject(&self) -> Subject<'_> {
        Subject::of(slice::from_ref(&self.program), &self.recorder, &self.checks)
    }

    /// The configuration that a seed stands for.
    pub(crate) fn options(&self, seed: u64) -> RunOptions {
        let mut options = self.choose(&self.model, seed);
        let settings = options.cluster.settings.clone();
        // The options of a seed must not depend on a time limit.
        Cutoff::NEVER.enter(|| {
            if self.model.changes != Amount::NONE && self.turns_changes_off(&settings) {
                options = self.choose(&FaultModel { changes: Amount::NONE, ..self.model.clone() }, seed);
                options.cluster.settings.clone_from(&settings);
            }
            if self.omits_drift(&settings) {
                options.cluster.drift_ppm.fill(0);
            }
        });
        options.cluster.disk.strict = self.has_strict_disks.then(Default::default);
        options.cluster.allow.clone_from(&self.passed_rules);
        options
    }

    fn choose(&self, model: &FaultModel, seed: u64) -> RunOptions {
        RunOptions::choose_from(model, &*self.program, &mut Choices::new(Random::new(seed)))
    }

    /// Whether the implementation seems to use leases that tolerate no drift, and the test has not asked for any.
    pub(crate) fn omits_drift(&self, settings: &Settings) -> bool {
        self.program.declaration().leases_assume_no_drift
            && self.model.drift_ppm == FaultModel::default().drift_ppm
            && self.profile_with(settings).has(Feature::LocalAnswers) == Some(true)
    }

    pub(crate) fn run(&self, seed: u64, keep: Keep) -> Report {
        self.run_with(&self.options(seed), seed, keep)
    }

    /// A stall's signature needs its trace. Keeping one would slow down every run, so such a run is made again.
    pub(crate) fn run_with(&self, options: &RunOptions, seed: u64, keep: Keep) -> Report {
        let run = |keep| run::run(options, self.subject(), seed, keep);
        let mut report = run(keep);
        let is_raft = self.program.offers(Capability::VisibleState);
        match &mut report.verdict {
            Verdict::Fail(stall) if is_raft && !keep.trace && Stall::is_unexplained(stall) => {
                let traced = diagnosed(run(Keep { trace: true, ..Keep::default() }));
                if let (FailureCause::Stall(stuck), Some(again)) =
                    (&mut stall.cause, traced.verdict.violation())
                {
                    stuck.diagnosis.clone_from(again.cause.diagnosis());
                }
                report
            }
            _ => diagnosed(report),
        }
    }
}

/// What the implementation can do.
impl Tested {
    /// The profile with the default of each setting, as in the exam.
    pub(crate) fn profile(&self) -> Profile {
        self.profile_with(&Settings::new())
    }

    /// The profile with these values, such as those of a scenario or a run.
    pub(crate) fn profile_with(&self, settings: &Settings) -> Profile {
        let mut like = ClusterOptions { settings: settings.clone(), ..ClusterOptions::default() };
        like.disk.strict = self.has_strict_disks.then(Default::default);
        // The implementation may work only with the timeouts that the test has chosen.
        let timeouts =
            |model: &FaultModel| [model.election_timeout_ticks.clone(), model.heartbeat_ticks.clone()];
        if timeouts(&self.model) != timeouts(&FaultModel::default()) {
            let chosen = self.choose(&self.model, 0).cluster.raft;
            like.raft.election_timeout_ticks = chosen.election_timeout_ticks;
            like.raft.heartbeat_ticks = chosen.heartbeat_ticks;
        }
        Profile::new(&self.program, &self.recorder, like)
    }

    /// [`Profile::has`], with the default settings.
    pub(crate) fn has(&self, feature: Feature) -> Option<bool> {
        self.profile().has(feature)
    }

    /// [`Profile::lacks`], with the default settings.
    pub(crate) fn lacks(&self, feature: Feature) -> bool {
        self.profile().lacks(feature)
    }

    /// [`Profile::ignores`], with the default settings.
    pub(crate) fn ignores(&self, feature: Feature) -> bool {
        self.profile().ignores(feature)
    }

    /// Whether the runs of a Raft choose among the values of its own settings. Those of a service have no profile.
    pub(crate) fn has_varying_settings(&self) -> bool {
        let varies = |values: &Vec<String>| values.iter().any(|value| *value != values[0]);
        self.program.offers(Capability::VisibleState)
            && self.program.declaration().settings.values().any(varies)
    }

    /// The implementation with the faults of its random runs. These have no membership changes if it has none, since it
    /// would take a spare server for a voter.
    pub(crate) fn supported(&self) -> Self {
        let mut supported = self.clone();
        let are_members_fixed = || self.profile().scope(|profile| self.has_fixed_members(profile));
        if self.model.changes != Amount::NONE && are_members_fixed() == Scope::Always {
            supported.model.changes = Amount::NONE;
        }
        supported
    }

    /// Whether these values of the settings leave the implementation without membership changes.
    pub(crate) fn turns_changes_off(&self, settings: &Settings) -> bool {
        self.has_varying_settings()
            && self.program.declaration().members_change
            && self.has_fixed_members(&self.profile_with(settings))
    }

    pub(crate) fn has_fixed_members(&self, profile: &Profile) -> bool {
        profile.lacks(Feature::MembershipChanges) || self.fails_every_trial(profile)
    }

    /// Whether the implementation is too broken to show its features. If it has no membership changes, spare servers
    /// would add false accusations to its bug.
    pub(crate) fn fails_every_trial(&self, profile: &Profile) -> bool {
        // Other integrations say whether they have changes.
        let integration = self.program.declaration().integration;
        let is_undeclared =
            matches!(integration, Integration::Adapter | Integration::Raft | Integration::Server);
        let has_trials = self.program.offers(Capability::VisibleState);
        // This trial asks for no change, so a Raft that only fails at a change still gets them.
        is_undeclared && has_trials && profile.has(Feature::Writes).is_none()
    }
}

#[cfg(test)]
mod tests {
    use planted::whole::{self, Design, Variant};
    use wavetank_sim::{cluster::implementation, environment::client::KvWorkload};

    use super::*;

    #[test]
    fn only_the_runs_whose_settings_allow_membership_changes_have_spare_servers() {
        for values in [["false", "true"], ["true", "false"]] {
            let program = whole::program(Variant { design: Design::Joint, bug: None });
            let program =
                implementation::with_setting(program, "fixed_members", values.map(str::to_owned).into());
            let tested = Tested::new(program, KvWorkload::default()).supported();
            let runs = Vec::from_iter((0..40).map(|seed| tested.options(seed)));
            let has_changes = |value: &str| {
                let mut alike = runs.iter().filter(|run| run.cluster.settings["fixed_members"] == value);
                alike.any(|run| 0 < run.faults.changes + run.cluster.spares + run.cluster.learners)
            };
            assert_eq!(["false", "true"].map(has_changes), [true, false]);
        }
    }
}
