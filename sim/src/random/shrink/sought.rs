//! Decides whether a script, or a list of inputs, still fails like the run that is shrunk.

use crate::{
    action::Action,
    cluster::{
        ClusterOptions,
        cutoff::{self, Cutoff},
    },
    run::{self, Entry, Keep, Report, Subject, Verdict},
    script::{Player, Script, Step, transcript},
    swarm::RunOptions,
};

/// A failing run as a list of inputs, as far as it has been reduced.
#[derive(Clone, Debug, PartialEq)]
pub struct Shrunk {
    /// The configuration of the run.
    pub options: RunOptions,
    /// The actions that are left.
    pub done: Vec<Entry>,
    /// How many runs the search took.
    pub runs: u64,
    /// Whether no single action can be left out any more.
    pub is_minimal: bool,
}

impl Shrunk {
    pub(super) fn of(options: &RunOptions, done: Vec<Entry>) -> Self {
        Self { options: options.clone(), done, runs: 0, is_minimal: false }
    }
}

/// Whether a script violates a check. Steps that cannot be taken are skipped.
pub fn violates(script: &Script, subject: Subject<'_>, check: &str) -> bool {
    let player = played(script, subject, Keep::default());
    is_violated(check, &conclude(player, run::RECOVERY_LIMIT).verdict)
}

fn is_violated(check: &str, verdict: &Verdict) -> bool {
    matches!(verdict, Verdict::Fail(violation) if violation.check == check)
}

/// A player at the end of a script that only has to fail.
pub(super) fn played(script: &Script, subject: Subject<'_>, keep: Keep) -> Player {
    let mut player = Player::new(&script.cluster, &[], subject.brief(), keep);
    player.is_brief = true;
    player.stop_sooner();
    script.steps.iter().for_each(|step| _ = player.take(step));
    player
}

fn conclude(player: Player, limit: u64) -> Report {
    let options = run::scripted(Vec::new(), player.cluster().options().clone());
    run::conclude(player, options, limit)
}

/// What a run has to violate.
pub(super) struct Sought<'s, 'a> {
    pub(super) subject: &'s (dyn Fn() -> Subject<'a> + Sync),
    /// The configuration of the whole run.
    pub(super) options: &'s RunOptions,
    pub(super) check: &'s str,
    /// The length of the recovery phase, in longest election timeouts.
    pub(super) recovery_limit: u64,
}

impl Sought<'_, '_> {
    /// Whether a run with this verdict violates the check.
    pub(super) fn is_met(&self, verdict: &Verdict) -> bool {
        is_violated(self.check, verdict) && !cutoff::has_come()
    }

    /// The script that goes as a recording did, if it violates the check.
    pub(super) fn script(&self, options: &RunOptions, done: &[Entry]) -> Option<Script> {
        let equal_clocks = options.tank.needs_equal_clocks(self.check);
        let write = || transcript(&options.tank, done, (self.subject)().brief(), equal_clocks);
        self.fails(&Cutoff::current().apply(write)?)
    }

    /// Whether a script violates the check, and all of its steps are taken.
    pub(super) fn needs(&self, script: &Script) -> bool {
        self.fails(script).is_some_and(|taken| taken == *script)
    }

    /// The steps of a script that are taken until it violates the check; `None` if it does not.
    pub(super) fn fails(&self, script: &Script) -> Option<Script> {
        // The limit on clients is for those that choose their own operations.
        let options = ClusterOptions { clients: Vec::new(), ..script.cluster.cluster_options() };
        // A removed server may disrupt the others for ever, in any implementation (§4.2.3 of the Raft
        // dissertation).
        let is_change = |step: &Step| matches!(step, Step::Change(_) | Step::Update { .. });
        let may_be_disrupted =
            !options.raft.pre_vote && !options.raft.check_quorum && script.steps.iter().any(is_change);
        if options.validate().is_err() || (self.check == "Liveness" && may_be_disrupted) {
            return None;
        }
        let needs_equal_clocks = options.needs_equal_clocks(self.check);
        let mut taken = Script { cluster: script.cluster.clone(), steps: Vec::new() };
        let (mut player, mut are_possible) = (played(&taken, (self.subject)(), Keep::default()), true);
        for step in &script.steps {
            if player.cluster().violation().is_some() || player.recovery().is_some() {
                break;
            }
            if !(needs_equal_clocks && player.moves_one_clock(step)) {
                let is_taken = player.take(step).is_ok() || player.cluster().violation().is_some();
                taken.steps.extend(is_taken.then(|| step.clone()));
                are_possible &= is_taken;
            }
        }
        let is_stuck = |player: Player| self.is_met(&conclude(player, self.recovery_limit).verdict);
        let is_met = match player.cluster().violation() {
            // A program that is cut off seems to crash.
            Some(violation) => violation.check == self.check && !cutoff::has_come(),
            None => player.recovery().is_some() && is_stuck(player),
        };
        // A step that could not be taken may still have had an effect.
        is_met.then_some(taken).and_then(|taken| if are_possible { Some(taken) } else { self.fails(&taken) })
    }

    /// The inputs of a list that are carried out until it violates the check; `None` if it does not.
    pub(super) fn list_fails(&self, options: &RunOptions, done: &[Entry]) -> Option<Shrunk> {
        let keep = Keep { recording: true, ..Keep::default() };
        let mut player = Player::listed(&options.tank, (self.subject)().brief(), keep);
        player.stop_sooner();
        let report = run::play_on(player, options, done, self.recovery_limit);
        self.is_met(&report.verdict).then(|| Shrunk::of(options, self.without_recovery(report.recording)))
    }

    /// The inputs of a run with this script, if they fail in the same way.
    pub(super) fn inputs(&self, script: &Script) -> Option<Shrunk> {
        let player = played(script, (self.subject)(), Keep { recording: true, ..Keep::default() });
        let seed = player.recovery();
        let mut done = self.without_recovery(conclude(player, self.recovery_limit).recording);
        if let Some((end, seed)) = done.last_mut().filter(|end| end.action == Action::StopClients).zip(seed) {
            end.choices = vec![seed];
        }
        self.list_fails(
            &run::scripted(self.options.programs.clone(), script.cluster.cluster_options()),
            &done,
        )
    }

    /// For liveness, the recovery phase is not part of a list: it would always fail.
    fn without_recovery(&self, mut done: Vec<Entry>) -> Vec<Entry> {
        let end = done.iter().position(|entry| entry.action == Action::StopClients);
        done.truncate(end.filter(|_| self.check == "Liveness").map_or(usize::MAX, |end| end + 1));
        done
    }
}
