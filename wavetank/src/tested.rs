//! An implementation under test, with everything else that decides its runs.

use std::{
    slice,
    sync::{Arc, OnceLock},
};

use wavetank_process::Settings;
use wavetank_sim::{
    checking::checks::MakeCheck,
    cluster::{
        ClusterOptions, Keep, Subject,
        implementation::{Capability, Implementation},
    },
    environment::{
        choices::{Choices, Random},
        client::{MakeRecorder, Workload, recorder},
    },
    failure::story::Stall,
    random::{
        run::{self, Report, Verdict},
        swarm::{FaultModel, RunOptions},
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
    /// Whether it [ignores](Self::ignores) each of the requested features, once that has been tried.
    pub(crate) ignored: Arc<[OnceLock<bool>; Feature::REQUESTED.len()]>,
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
            ignored: Arc::default(),
        }
    }

    /// Another implementation with the same settings.
    pub(crate) fn with(&self, program: Arc<dyn Implementation>) -> Self {
        Self { program, ignored: Arc::default(), ..self.clone() }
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
        let choices = &mut Choices::new(Random::new(seed));
        let mut options = RunOptions::choose_from(&self.model, &*self.program, choices);
        options.cluster.disk.strict = self.has_strict_disks.then(Default::default);
        options.cluster.allow.clone_from(&self.passed_rules);
        if self.omits_drift() {
            options.cluster.drift_ppm.fill(0);
        }
        options
    }

    /// Whether the implementation seems to use leases that tolerate no drift, and the test has not asked for any.
    pub(crate) fn omits_drift(&self) -> bool {
        self.program.declaration().leases_assume_no_drift
            && self.model.drift_ppm == FaultModel::default().drift_ppm
            && self.subject().has(Feature::LocalAnswers) == Some(true)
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
                stall.about.diagnosis = traced.verdict.violation().and_then(|it| it.about.diagnosis.clone());
                report
            }
            _ => diagnosed(report),
        }
    }

    /// Whether the implementation has declared that it lacks a feature, or refuses it in a trial.
    pub(crate) fn lacks(&self, feature: Feature) -> bool {
        let is_declared = feature == Feature::MembershipChanges && !self.program.declaration().members_change;
        is_declared || self.has(feature) == Some(false)
    }

    /// Whether the implementation accepts the requests for a feature again and again, without any effect.
    pub(crate) fn ignores(&self, feature: Feature) -> bool {
        let Some(place) = Feature::REQUESTED.iter().position(|it| *it == feature) else { return false };
        let is_offered = feature != Feature::MembershipChanges || self.program.declaration().members_change;
        let known = &self.ignored[place];
        // A lock around the trial could deadlock, since a waiting thread of the pool may take up other work.
        let is_ignored = known
            .get()
            .copied()
            .unwrap_or_else(|| is_offered && feature.is_ignored_by(self.subject(), &self.trial_cluster()));
        *known.get_or_init(|| is_ignored)
    }

    /// The cluster options for trials. As in the exam, the implementation's own settings have their defaults.
    pub(crate) fn trial_cluster(&self) -> ClusterOptions {
        ClusterOptions { settings: Settings::new(), ..self.options(0).cluster }
    }

    /// Whether a trial shows a feature. `None` if its cluster does not work well enough to tell.
    pub(crate) fn has(&self, feature: Feature) -> Option<bool> {
        feature.is_in(self.subject(), &self.trial_cluster())
    }
}
