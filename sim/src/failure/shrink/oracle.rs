//! The oracle decides whether a script or recording still fails in the same way as the original
//! run.

use std::{slice, sync::Arc};

use wavetank_engine::{
    checking::{
        checks::{FailureCause, Violation},
        names,
    },
    cluster::{
        Cluster, ClusterOptions, Entry, Keep, Subject,
        action::Action,
        implementation::{Capability, Implementation},
        profile::Profile,
    },
    limits::cutoff::{self, Cutoff},
};
use wavetank_runs::{
    random::{
        fault_injector::FaultKind,
        run::{self, Concluded, Report, Verdict},
        swarm::{RunOptions, Validate as _},
    },
    script::{Failure, Player, ScenarioCluster, Script, Server, Step},
};

use super::{
    settings::{self, Means},
    transcript::transcript,
};
use crate::{
    failure::story::Stall,
    random::trial::Feature,
    signature::{KeyFor, Signature},
};

/// To start the servers of a run takes about as long as this many events.
pub(super) const EVENTS_TO_START: u64 = 20;

/// To start a program again after its crash takes about as long as this many events.
pub(super) const EVENTS_TO_RESTART: u64 = 1_500;

/// The events of a script that never ends are slow, so it counts as this many more.
const EVENTS_IF_ENDLESS: u64 = 20_000;

/// The reduced recording of a failing run.
#[derive(Clone, Debug, PartialEq)]
pub struct Shrunk {
    /// The configuration of the run.
    pub options: RunOptions,
    /// The remaining inputs.
    pub done: Vec<Entry>,
    /// The number of runs used by the search.
    pub runs: u64,
    /// Whether every remaining input is required, so that no single input can be removed.
    pub is_minimal: bool,
}

impl Shrunk {
    pub(crate) fn of(options: &RunOptions, recording: Vec<Entry>) -> Self {
        Self { options: options.clone(), done: recording, runs: 0, is_minimal: false }
    }
}

/// A failing run, with all the information needed to shrink it.
#[derive(Clone, Copy)]
#[expect(missing_debug_implementations, reason = "it has a closure")]
pub struct FailingRun<'r, 'a> {
    pub options: &'r RunOptions,
    pub subject: &'r (dyn Fn() -> Subject<'a> + Sync),
    pub violation: &'r Violation,
    pub recording: &'r [Entry],
    /// The script that produced the recording, if any. The result never has more steps than this
    /// script.
    pub script: Option<&'r Script>,
    /// A correct Raft. It shows whether the script's clocks would break any lease.
    pub reference: &'r Arc<dyn Implementation>,
}

/// Returns `true` if the script violates the given check. Steps that cannot be executed are
/// skipped.
pub fn violates(script: &Script, subject: Subject<'_>, check: &str) -> bool {
    signature_of(script, subject).is_some_and(|signature| signature.check == check)
}

/// Runs a script, and returns the signature of its violation. Impossible steps are skipped.
pub fn signature_of(script: &Script, subject: Subject<'_>) -> Option<Signature> {
    let report = conclude(played(script, subject, Keep::default()), run::RECOVERY_LIMIT);
    report.verdict.violation().map(|violation| Signature::of(violation, KeyFor::Comparing))
}

/// A player at the end of a script that only has to fail. Steps that cannot be taken are skipped.
pub(super) fn played(script: &Script, subject: Subject<'_>, keep: Keep) -> Player {
    // Do not lower the event limit for a service. Its ordinary runs may exceed the limit that stops
    // a Raft's endless message exchange.
    let has_few_events = subject.programs[0].offers(Capability::VisibleMessages);
    let mut player = Player::new(&script.cluster, &[], subject.brief(), keep);
    player.is_brief = true;
    if has_few_events {
        player.stop_sooner();
    }
    for step in &script.steps {
        _ = player.take(step);
    }
    player
}

/// Ends the run of a script, with its recovery phase if it has one.
fn conclude(player: Player, recovery_limit: u64) -> Report {
    let options = run::scripted(Vec::new(), player.cluster().options().clone());
    run::conclude(player, options, recovery_limit)
}

/// A script that violates the check. All of its steps are taken, and none comes after the violation.
#[derive(Clone)]
pub(super) struct Failing {
    pub(super) script: Script,
    pub(super) violation: Violation,
    pub(super) signature: Signature,
    /// How many steps of the recovery phase have begun by then.
    pub(super) recovery_steps: usize,
    /// Whether the script descends from a sketch, and not from the run that is being shrunk.
    pub(super) is_rebuilt: bool,
}

/// What has come of playing a script.
#[derive(Default)]
pub(super) struct Attempt {
    pub(super) failing: Option<Failing>,
    /// The script, if it seems to fail in another way. The oracle for that failure may not agree.
    pub(super) other: Option<Failing>,
    /// How many events it took to find that out, or would have taken as long.
    pub(super) events: u64,
}

/// What a run has to violate.
#[derive(Clone, Copy)]
pub(crate) struct Oracle<'s, 'a> {
    pub(super) subject: &'s (dyn Fn() -> Subject<'a> + Sync),
    /// The configuration of the whole run.
    pub(super) options: &'s RunOptions,
    pub(super) check: &'s str,
    /// The failure, once it is known. Until then, any violation of the check will do.
    pub(super) signature: Option<&'s Signature>,
    /// What a client has to see, such as a stale read.
    pub(super) symptom: Option<&'s str>,
    /// Where the cluster has to be stuck.
    diagnosis: Option<&'s str>,
    /// The time limit of the recovery phase, in longest election timeouts.
    pub(super) recovery_limit: u64,
    /// After how many steps of the recovery phase a script has passed.
    pub(super) recovery_steps: usize,
    /// Whether the check is about answers, and the implementation has a lease that no setting tells of.
    has_own_lease: bool,
    /// Whether the steps may include a `preempt`.
    pub(super) may_preempt: bool,
    /// A user's own script. Other scripts may be [unfair](Self::is_unfair) in the same way.
    exception: Option<&'s Script>,
    /// A correct Raft, to compare that script with.
    pub(super) reference: Option<&'s Arc<dyn Implementation>>,
    /// The steps that may move a single clock in spite of a lease.
    allowed_clock_steps: &'s [Step],
    /// Whether the steps may include a crash, and a power loss.
    may_crash: bool,
    may_lose_power: bool,
}

impl<'s, 'a> Oracle<'s, 'a> {
    pub(crate) fn new(
        options: &'s RunOptions,
        subject: &'s (dyn Fn() -> Subject<'a> + Sync),
        check: &'s str,
        recovery_limit: u64,
    ) -> Self {
        let has_lease = |profile: &Profile| profile.has(Feature::Leases) == Some(true);
        let has_own_lease = names::is_about_answers(check)
            && subject().profiles(&options.cluster.settings).iter().any(has_lease);
        let recovery_steps = usize::MAX;
        Self {
            subject,
            options,
            check,
            signature: None,
            symptom: None,
            diagnosis: None,
            recovery_limit,
            recovery_steps,
            has_own_lease,
            may_preempt: true,
            exception: None,
            reference: None,
            allowed_clock_steps: &[],
            may_crash: true,
            may_lose_power: true,
        }
    }

    /// The same oracle for only this failure of its check.
    pub(super) fn only(self, signature: &'s Signature) -> Self {
        Self { signature: Some(signature), ..self }
    }

    /// The same oracle for scripts that get stuck where the run with this violation has, if that was diagnosed.
    pub(super) fn stuck_as_in(self, violation: &'s Violation) -> Self {
        Self {
            diagnosis: violation.cause.diagnosis().name().filter(|_| Stall::is_unexplained(violation)),
            ..self
        }
    }

    /// The same oracle for scripts that get stuck where this one does, unless it has a diagnosis already.
    pub(super) fn stuck_like(self, failing: &Failing) -> Self {
        if self.diagnosis.is_some() {
            return self;
        }
        let is_raft = (self.subject)().programs[0].offers(Capability::VisibleState);
        let is_stall = is_raft && Stall::is_unexplained(&failing.violation);
        Self { diagnosis: is_stall.then(|| self.diagnosis_of(&failing.script)).flatten(), ..self }
    }

    /// This needs a trace, which would slow down the many scripts that pass. So a failing one is played again.
    fn diagnosis_of(&self, script: &Script) -> Option<&'static str> {
        let player = played(script, (self.subject)(), Keep { trace: true, ..Keep::default() });
        let Report { verdict, trace, .. } = conclude(player, self.recovery_limit);
        Some(Stall::of(verdict.violation()?, &trace)?.name)
    }

    /// The same oracle for scripts that add no turned-off fault to this run. The run itself may have one,
    /// such as the crash with which an operator switches off a removed server.
    pub(super) fn for_faults_of(self, recording: &[Entry]) -> Self {
        let allows = |kind: FaultKind, is_of_kind: fn(&Action) -> bool| {
            !self.options.cluster.is_without(kind.name())
                || recording.iter().any(|entry| is_of_kind(&entry.action))
        };
        Self {
            may_crash: allows(FaultKind::Crash, |action| matches!(action, Action::Crash(_))),
            may_lose_power: allows(FaultKind::PowerLoss, |action| matches!(action, Action::LosePower { .. })),
            ..self
        }
    }

    /// If a user's script breaks an assumption of Raft, returns an oracle that lets other scripts do the same.
    pub(super) fn with_exception(self, given: &'s Script) -> Option<Self> {
        let breaks_lease = self.breaks_correct_lease(given);
        let allowed_clock_steps = if breaks_lease { &given.steps[..] } else { &[] };
        (breaks_lease || self.is_unfair(given)).then_some(Self {
            exception: Some(given),
            allowed_clock_steps,
            ..self
        })
    }

    /// Whether the reference Raft fails with these clocks too. Otherwise the script shows a real bug, and must not
    /// shrink to one in which the clocks are further apart.
    fn breaks_correct_lease(&self, script: &Script) -> bool {
        let Some(reference) = self.reference else { return false };
        let subject = Subject { programs: slice::from_ref(reference), ..(self.subject)() };
        script.cluster.cluster_options().needs_equal_clocks(self.check)
            && violates(script, subject, self.check)
    }

    fn is_wanted(&self, violation: &Violation) -> bool {
        if self.symptom.is_some() && self.symptom != violation.cause.symptom() {
            return false;
        }
        let is_same = |wanted: &Signature| *wanted == Signature::of(violation, KeyFor::Shrinking);
        violation.check == self.check && self.signature.is_none_or(is_same)
    }

    fn has_program(&self) -> bool {
        (self.subject)().programs.iter().any(|program| program.declaration().is_program())
    }

    /// Whether the servers run on this thread, and can be copied. Their events take little time.
    pub(super) fn has_quick_events(&self) -> bool {
        if self.has_program() {
            return false;
        }
        let voters = self.options.cluster.voters;
        let cluster = ScenarioCluster { voters, by_hand: Some(Vec::new()), ..ScenarioCluster::default() };
        let started = Script { cluster, steps: vec![Step::Settle] };
        played(&started, (self.subject)(), Keep::default()).cluster().fork().is_ok()
    }

    /// The same oracle with a shorter recovery phase. What it accepts may be a cluster that is only slow.
    pub(super) fn quick(self, recovery_limit: u64, recovery_steps: usize) -> Self {
        Self { recovery_limit, recovery_steps, ..self }
    }

    /// Whether all clocks have to advance together. With one ahead of the others, a correct lease fails too.
    pub(super) fn needs_equal_clocks(&self, cluster: &ClusterOptions) -> bool {
        self.has_own_lease || cluster.needs_equal_clocks(self.check)
    }

    /// Whether that holds for the cluster of the whole run.
    pub(super) fn has_leases(&self) -> bool {
        self.needs_equal_clocks(&self.options.cluster)
    }

    /// Finds out what the scripts of a search may ask of the implementation, whose whole run is `script`.
    pub(super) fn means(&self, script: &Script) -> Means {
        Means {
            takes_campaign: self.takes_campaign(&script.cluster),
            has_snapshots: settings::has_snapshots(script),
        }
    }

    fn takes_campaign(&self, cluster: &ScenarioCluster) -> bool {
        // Other settings may forbid an election for a while, as a lease does.
        let usual = ScenarioCluster { voters: cluster.voters, ..ScenarioCluster::default() };
        let empty = Script { cluster: usual, steps: Vec::new() };
        played(&empty, (self.subject)(), Keep::default()).take(&Step::Campaign(Server::Number(1))).is_ok()
    }
}

/// Scripts.
impl Oracle<'_, '_> {
    /// Whether a run with this verdict fails in the same way.
    pub(super) fn accepts(&self, verdict: &Verdict) -> bool {
        // A program that is cut off seems to crash.
        matches!(verdict, Verdict::Fail(violation) if self.is_wanted(violation)) && !cutoff::has_come()
    }

    /// Whether a script violates the check, and all of its steps are taken.
    pub(super) fn fails_as_written(&self, script: &Script) -> bool {
        self.attempt(script).failing.is_some_and(|failing| failing.script == *script)
    }

    /// Plays a script until it violates the check. Steps that cannot be taken are skipped.
    pub(super) fn attempt(&self, script: &Script) -> Attempt {
        if self.is_unfair(script) {
            return Attempt::default();
        }
        let mut steps = script.steps.iter().cloned();
        self.attempt_steps(&script.cluster, &mut |_| steps.next())
    }

    /// The same for steps that are chosen one by one, by the state of the cluster.
    pub(super) fn attempt_steps(
        &self,
        cluster: &ScenarioCluster,
        next: &mut dyn FnMut(&Cluster) -> Option<Step>,
    ) -> Attempt {
        let mut taken = Script { cluster: cluster.clone(), steps: Vec::new() };
        // The limit on clients is for those that choose their own operations.
        let options = ClusterOptions { clients: Vec::new(), ..cluster.cluster_options() };
        if options.validate().is_err() || self.is_unfair(&taken) {
            return Attempt::default();
        }
        let needs_equal_clocks = self.needs_equal_clocks(&options);
        let mut player = played(&taken, (self.subject)(), Keep::default());
        if !self.may_preempt {
            player.stop_preempting();
        }
        let mut has_impossible_step = false;
        while player.cluster().violation().is_none()
            && player.recovery().is_none()
            && let Some(mut step) = next(player.cluster())
        {
            if needs_equal_clocks
                && player.moves_one_clock(&step)
                && !self.allowed_clock_steps.contains(&step)
            {
                continue;
            }
            let result = player.take(&step);
            let has_failed = player.cluster().violation().is_some();
            let is_endless = matches!(result, Err(Failure::Endless(_)));
            // Each further step would take as long.
            if is_endless && !has_failed {
                return Attempt {
                    events: player.cluster().events() + EVENTS_IF_ENDLESS,
                    ..Attempt::default()
                };
            }
            // A lost election has still raised terms, or deposed a leader.
            if let Step::Elect { even_if_refused, .. } = &mut step {
                *even_if_refused = player.defeat().is_some();
            }
            if result.is_ok() || has_failed || player.defeat().is_some() {
                taken.steps.push(step);
            } else {
                has_impossible_step = true;
            }
        }
        let Concluded { violation, events, steps } =
            run::conclude_early(player, self.recovery_limit, self.recovery_steps);
        let events = events + self.events_beside(violation.as_ref());
        // A program that is cut off seems to crash.
        let Some(violation) = violation.filter(|_| !cutoff::has_come()) else {
            return Attempt { events, ..Attempt::default() };
        };
        let is_wanted = self.is_wanted(&violation);
        // A step that could not be taken may still have had an effect.
        if is_wanted && (has_impossible_step || self.is_unfair(&taken)) {
            let again = self.attempt(&taken);
            return Attempt { events: events + again.events, ..again };
        }
        if is_wanted && self.diagnosis.is_some() && self.diagnosis != self.diagnosis_of(&taken) {
            return Attempt { events, ..Attempt::default() };
        }
        let signature = Signature::of(&violation, KeyFor::Shrinking);
        let is_certain = !depends_on_time(&violation.check) && violation.cause != FailureCause::Unsupported;
        let failing =
            Some(Failing { script: taken, violation, signature, recovery_steps: steps, is_rebuilt: false });
        if is_wanted {
            return Attempt { failing, other: None, events };
        }
        Attempt { failing: None, other: failing.filter(|_| is_certain), events }
    }

    /// What a run that ends with this violation costs beside its events.
    fn events_beside(&self, violation: Option<&Violation>) -> u64 {
        let has_crashed = violation.is_some_and(Violation::ends_process) && self.has_program();
        EVENTS_TO_START
            + if has_crashed || super::Method::of(self.subject).starts_processes {
                EVENTS_TO_RESTART
            } else {
                0
            }
    }

    /// Whether a correct Raft may fail in this script, for a reason that the user's own script does not have.
    fn is_unfair(&self, script: &Script) -> bool {
        let may_be_disrupted = self.exception.is_some_and(|given| self.is_disrupted(given));
        let has_given_size =
            self.exception.is_some_and(|given| given.cluster.voters == script.cluster.voters);
        (self.is_disrupted(script) && !may_be_disrupted)
            || (self.has_undeclared_size(script) && !has_given_size)
            || self.has_unsupported_learners(script)
            || self.has_turned_off_fault(script)
    }

    /// With such a fault, a script may show the very bug that the user wants to get past.
    fn has_turned_off_fault(&self, script: &Script) -> bool {
        let without = &self.options.cluster.without;
        let is_off = |step: &Step| match step {
            Step::Crash(_) => !self.may_crash,
            Step::LosePower(..) => !self.may_lose_power,
            _ => false,
        };
        !without.is_empty()
            && (script.cluster.without != *without || script.steps.iter().flat_map(Step::all).any(is_off))
    }

    /// Without PreVote and CheckQuorum, a removed server may disrupt the others for ever (§4.2.3 of the
    /// Raft dissertation).
    fn is_disrupted(&self, script: &Script) -> bool {
        let is_change = |step: &Step| matches!(step, Step::Change(_) | Step::Update { .. });
        let is_protected = script.cluster.pre_vote || script.cluster.check_quorum;
        self.check == names::LIVENESS && !is_protected && script.steps.iter().any(is_change)
    }

    /// A Raft need not work in a cluster of a size that it has not declared.
    fn has_undeclared_size(&self, script: &Script) -> bool {
        (self.subject)()
            .programs
            .iter()
            .any(|program| !program.declaration().setup.allows(script.cluster.voters))
    }

    /// A Raft may be able to add learners, but not to start with them.
    fn has_unsupported_learners(&self, script: &Script) -> bool {
        let lacks_them = |program: &Arc<dyn Implementation>| !program.declaration().knows_learners();
        0 < script.cluster.learners && (self.subject)().programs.iter().any(lacks_them)
    }
}

/// Recordings, and the ways between them and scripts.
impl Oracle<'_, '_> {
    /// The inputs of a recording that are carried out until it violates the check; `None` if it does not.
    pub(super) fn failing_inputs(&self, options: &RunOptions, recording: &[Entry]) -> Option<Shrunk> {
        let keep = Keep { recording: true, ..Keep::default() };
        let mut player = Player::for_recording(&options.cluster, (self.subject)().brief(), keep);
        player.stop_sooner();
        let report = run::play_on(player, options, recording, self.recovery_limit);
        if !self.accepts(&report.verdict) {
            return None;
        }
        Some(Shrunk::of(options, self.without_recovery(report.recording)))
    }

    /// The script that goes as a recording did. `None` if the time is over.
    pub(super) fn script_of(&self, options: &RunOptions, recording: &[Entry]) -> Option<Script> {
        let equal_clocks = self.needs_equal_clocks(&options.cluster);
        let write = || transcript(&options.cluster, recording, (self.subject)().brief(), equal_clocks);
        Cutoff::current().apply(write)
    }

    /// Plays that script, for a recording of the whole run's cluster.
    pub(super) fn attempt_recording(&self, recording: &[Entry]) -> Attempt {
        let Some(script) = self.script_of(self.options, recording) else { return Attempt::default() };
        let attempt = self.attempt(&script);
        // Writing the script has played it too.
        Attempt { events: attempt.events + recording.len() as u64, ..attempt }
    }

    /// The recording of a script, if it violates the check.
    pub(super) fn recording_of(&self, script: &Script) -> Option<Shrunk> {
        let player = played(script, (self.subject)(), Keep { recording: true, ..Keep::default() });
        let recovery_seed = player.recovery();
        let report = conclude(player, self.recovery_limit);
        let mut recording = self.without_recovery(report.recording);
        // The recording has to recover with the same random choices as the script.
        if let Some(seed) = recovery_seed
            && let Some(last) = recording.last_mut()
            && last.action == Action::StopClients
        {
            last.choices = vec![seed];
        }
        let options = run::scripted(self.options.programs.clone(), script.cluster.cluster_options());
        self.failing_inputs(&options, &recording)
    }

    /// For liveness, the recovery phase is not part of a recording: a shortened one would always fail.
    fn without_recovery(&self, mut recording: Vec<Entry>) -> Vec<Entry> {
        if self.check == names::LIVENESS
            && let Some(end) = end_of_faults(&recording)
        {
            recording.truncate(end + 1);
        }
        recording
    }
}

/// Whether a correct Raft violates this check if a script stalls its disks or moves its clocks. Scripts
/// avoid that only for the check that they are about.
fn depends_on_time(check: &str) -> bool {
    names::is_about_inaction(check) || names::is_about_answers(check) || check == names::STEP_DOWN
}

/// The position of the input with which the recovery phase begins.
pub(super) fn end_of_faults(recording: &[Entry]) -> Option<usize> {
    recording.iter().position(|input| input.action == Action::StopClients)
}
