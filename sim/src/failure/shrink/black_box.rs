//! Reduces the script of a service by leaving out faults and requests.
//!
//! The search for other implementations rewrites elections and deliveries, which a service does not show.
//! And an event of a service is slow, so there is time for only a few hundred runs. This search therefore
//! works from large parts to small ones, and tries every kind of step before it tries smaller parts.

mod timeline;
mod roles;
mod endings;

use std::{ops::ControlFlow, sync::OnceLock};

use wavetank_engine::environment::{disk::Fate, time::Span};
use wavetank_runs::script::{ScenarioCluster, Shrinking, Step};

use super::{
    Method,
    budget::{BATCH, Budget, Progress},
    oracle::{Failing, Oracle},
    with_low_numbers,
};
use roles::Annotated;

pub(super) const METHOD: Method = Method {
    script_of_seed: timeline::script_of_seed,
    simplify,
    builds_other_runs: false,
    starts_processes: true,
    suits_other_rafts: false,
};

fn simplify(whole: &Failing, oracle: &Oracle<'_, '_>, budget: &mut Budget<'_>) -> Failing {
    let simplest = simplest(whole, oracle, budget);
    // Many different bugs cause the same wrong answer or state. So unless the process has ended,
    // the shrunk script may show another bug than the original run.
    let is_rebuilt = !simplest.violation.ends_process() && simplest.script != whole.script;
    Failing { script: with_low_numbers(simplest.script, oracle), is_rebuilt, ..simplest }
}

/// The steps of a kind are split into at most this many parts, in the first rounds.
const PARTS: [usize; 3] = [2, 8, 32];

/// Suffixes of a script are tried only if it has more steps than this.
const SHORT: usize = 40;

/// Single steps are edited only in a script of at most this length.
const FEW_STEPS: usize = 60;

/// The waits that are easy to read, in milliseconds.
const ROUND_WAITS: [u64; 9] = [10, 50, 100, 200, 500, 1_000, 2_000, 3_000, 5_000];

/// The kinds of steps that are left out together. Only the first kind includes waits, so the others
/// preserve the timing.
const KINDS: [fn(&Step) -> bool; 6] = [
    |_| true,
    |step| matches!(step, Step::Preempt(..)),
    is_fault,
    |step| matches!(step, Step::Get(_)),
    |step| matches!(step, Step::Ask { .. }),
    is_request,
];

/// Each function simplifies one cluster setting. Its second argument is the default cluster. Without random
/// variation, the rest of a run changes less when a step is left out, so these are tried first.
const SETTINGS: [fn(&mut ScenarioCluster, ScenarioCluster); 16] = [
    |cluster, _| cluster.environment.loss_permille = 0,
    |cluster, _| cluster.environment.tail_permille = 0,
    |cluster, _| cluster.environment.drift_ppm.clear(),
    |cluster, _| cluster.environment.short_reads = false,
    |cluster, _| cluster.environment.final_restart = false,
    |cluster, _| cluster.environment.final_loss = None,
    |cluster, usual| (cluster.latency, cluster.environment.latency_spread) = (usual.latency, Span::ZERO),
    |cluster, _| cluster.environment.disk_latency = Span::ZERO,
    |cluster, _| cluster.environment.seed = None,
    |cluster, usual| cluster.file_system = usual.file_system,
    |cluster, usual| cluster.snapshots = usual.snapshots,
    |cluster, _| cluster.snapshots.keep_entries_behind_snapshot = 0,
    |cluster, _| {
        cluster.snapshots.snapshot_every_entries = cluster.snapshots.snapshot_every_entries.min(Some(2));
    },
    |cluster, usual| cluster.voters = cluster.voters.min(usual.voters),
    |cluster, _| cluster.spares = 0,
    |cluster, _| cluster.timer_seed = 0,
];

fn is_request(step: &Step) -> bool {
    step.shrinking() == Shrinking::Request
}

fn is_fault(step: &Step) -> bool {
    !is_request(step) && !is_wait(step) && *step != Step::Recover
}

fn is_wait(step: &Step) -> bool {
    matches!(step, Step::RunFor(_) | Step::RunUntilDisk { .. })
}

/// Returns the simplest script that is found within the budget.
fn simplest(whole: &Failing, oracle: &Oracle<'_, '_>, budget: &mut Budget<'_>) -> Failing {
    let mut search = Search {
        best: whole.clone(),
        annotated: Annotated::without_situations(&whole.script),
        cost: budget.events(),
        rounds: 0,
        oracle,
        budget,
    };
    _ = search.run();
    search.best
}

struct Search<'s, 'o, 'a, 'b> {
    best: Failing,
    /// The same steps, with their situations.
    annotated: Annotated,
    /// The events that one attempt at these steps is charged.
    cost: u64,
    /// How often endings were tried.
    rounds: u64,
    oracle: &'s Oracle<'o, 'a>,
    budget: &'s mut Budget<'b>,
}

impl Search<'_, '_, '_, '_> {
    fn run(&mut self) -> ControlFlow<()> {
        // Play the unchanged script once, to record each step's situation.
        let unchanged = self.annotated.clone();
        self.adopt_first(&[unchanged])?;
        self.keep_only_beginning()?;
        for parts in PARTS {
            self.round(parts)?;
        }
        loop {
            let before = self.annotated.steps.len();
            self.round(usize::MAX)?;
            if before <= self.annotated.steps.len() {
                return ControlFlow::Continue(());
            }
        }
    }

    fn round(&mut self, most_parts: usize) -> ControlFlow<()> {
        self.keep_only_ending()?;
        for simplify in SETTINGS {
            let mut script = self.annotated.clone();
            simplify(&mut script.cluster, ScenarioCluster::default());
            if script != self.annotated {
                self.adopt_first(&[script])?;
            }
        }
        // A setting that is left out has its first value.
        for name in self.annotated.cluster.settings.clone().keys() {
            let mut script = self.annotated.clone();
            script.cluster.settings.remove(name);
            self.adopt_first(&[script])?;
        }
        for is_of_kind in KINDS {
            self.leave_out(is_of_kind, most_parts)?;
        }
        if self.annotated.steps.len() <= FEW_STEPS.min(most_parts) {
            self.simplify_steps()?;
        }
        ControlFlow::Continue(())
    }

    /// Finds a short prefix that still fails. If only the recovery shows a failure, its cause may be
    /// anywhere in the script. A binary search works, because a prefix replays exactly as before.
    fn keep_only_beginning(&mut self) -> ControlFlow<()> {
        let mut too_few = 0;
        while let [before @ .., (Step::Recover, _)] = &self.annotated.steps[..]
            && too_few + 2 < before.len()
        {
            let kept = too_few.midpoint(before.len());
            let candidate = without(&self.annotated, &Vec::from_iter(kept..before.len()));
            if self.adopt_first(&[candidate])?.is_none() {
                too_few = kept;
            }
        }
        ControlFlow::Continue(())
    }

    fn keep_only_ending(&mut self) -> ControlFlow<()> {
        if self.annotated.steps.len() <= SHORT {
            return ControlFlow::Continue(());
        }
        let most_events = self.budget.events() + endings::allowance(self.cost);
        for batch in endings::of(&self.annotated, self.rounds).chunks(BATCH) {
            if most_events <= self.budget.events() || self.adopt_first(batch)?.is_some() {
                break;
            }
        }
        self.rounds += 1;
        ControlFlow::Continue(())
    }

    /// Tries to leave out all steps of a kind, then each half of them, and so on.
    fn leave_out(&mut self, is_of_kind: fn(&Step) -> bool, most_parts: usize) -> ControlFlow<()> {
        let positions = |script: &Annotated| {
            (0..script.steps.len())
                .filter(|position| is_of_kind(&script.steps[*position].0))
                .collect::<Vec<_>>()
        };
        let mut size = positions(&self.annotated).len();
        while 0 < size {
            let mut next = 0;
            loop {
                let all = positions(&self.annotated);
                let parts = all.get(next..).unwrap_or_default().chunks(size).take(BATCH);
                let candidates = parts.map(|part| without(&self.annotated, part)).collect::<Vec<_>>();
                if candidates.is_empty() {
                    break;
                }
                next += size * self.adopt_first(&candidates)?.unwrap_or(BATCH);
            }
            let count = positions(&self.annotated).len();
            if size == 1 || most_parts <= count / size {
                break;
            }
            size = size.min(count).div_ceil(2);
        }
        ControlFlow::Continue(())
    }

    fn simplify_steps(&mut self) -> ControlFlow<()> {
        let mut position = 0;
        while let Some((step, _)) = self.annotated.steps.get(position) {
            let replaced = |plainer| {
                let mut script = self.annotated.clone();
                script.steps[position].0 = plainer;
                script
            };
            let candidates = plainer(step).into_iter().map(replaced).collect::<Vec<_>>();
            if !candidates.is_empty() {
                self.adopt_first(&candidates)?;
            }
            position += 1;
        }
        ControlFlow::Continue(())
    }

    /// Adopts the first candidate that fails, and returns its position.
    fn adopt_first(&mut self, candidates: &[Annotated]) -> ControlFlow<(), Option<usize>> {
        let progress = Progress::of_script(&self.best.script);
        let mut candidates = Vec::from_iter(candidates.iter().map(|annotated| (annotated, OnceLock::new())));
        let found = self.budget.try_scripts(progress, &candidates, |(annotated, result)| {
            let (mut attempt, taken) = annotated.attempt(self.oracle);
            // Reject a candidate if the waits for a leader that were inserted make up for the
            // removed steps.
            let most = annotated.steps.len().max(self.annotated.steps.len().saturating_sub(1));
            match taken.filter(|taken| taken.steps.len() <= most) {
                Some(taken) => _ = result.set((taken, attempt.events)),
                None => attempt.failing = None,
            }
            attempt
        })?;
        ControlFlow::Continue(found.map(|(position, failing)| {
            (self.annotated, self.cost) = candidates[position].1.take().expect("it has failed");
            self.best = Failing { script: self.annotated.script(), ..failing };
            position
        }))
    }
}

/// The script without the steps at these sorted positions. Waits that then follow each other become one.
fn without(script: &Annotated, positions: &[usize]) -> Annotated {
    let mut steps = Vec::new();
    for (position, (step, situation)) in script.steps.iter().enumerate() {
        let is_left_out = |position| positions.binary_search(&position).is_ok();
        // A wait for a file operation is removed together with the next step, which is usually the
        // crash that it times. The wait stays if only one step is removed, since a later step may
        // depend on the elapsed time.
        let is_unneeded =
            matches!(step, Step::RunUntilDisk { .. }) && is_left_out(position + 1) && 1 < positions.len();
        if !is_left_out(position) && !is_unneeded {
            steps.push((step.clone(), situation.clone()));
        }
    }
    Annotated::new(script.cluster.clone(), steps)
}

/// The steps that could replace this one, simplest first. Repeated replacement always terminates.
fn plainer(step: &Step) -> Vec<Step> {
    match step {
        Step::LosePower(server, fates) if fates.given().is_some() => vec![Step::Crash(*server)],
        Step::LosePower(server, _) => vec![Step::Crash(*server), Step::LosePower(*server, Fate::Lost.into())],
        Step::RunUntilDisk { server, begins, nth: Some(_), within } => {
            vec![Step::RunUntilDisk { server: *server, begins: begins.clone(), nth: None, within: *within }]
        }
        Step::RunFor(span) => {
            let round = ROUND_WAITS.map(Span::from_millis);
            let shorter = round.iter().rfind(|wait| *wait < span);
            let longer = round.iter().find(|wait| span <= *wait).filter(|wait| *wait != span);
            shorter.into_iter().chain(longer).copied().map(Step::RunFor).collect()
        }
        _ => Vec::new(),
    }
}
