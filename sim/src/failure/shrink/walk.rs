//! A local search for the [simplest](super::simplicity) failing script.
//!
//! There are four ways to find a simpler script. The first two make up a *descent*, which reduces
//! the current script:
//!
//! 1. A *sweep* removes halves of the script, then quarters, and so on down to single steps.
//! 2. Random [edits](super::edits) remove steps or replace them with simpler ones, until many edits
//!    in a row have failed.
//!
//! A descent from a long script is slow, because the exact steps of a random run depend on each
//! other. The other two ways build a new, short script instead:
//!
//! 3. A [retelling](super::retelling) recreates the last elections and logs of the run.
//! 4. A [sketch](super::sketch) combines the run's kinds of faults and requests at random.
//!
//! The search descends from the whole run. Until it has a *readable* script, of at most 15 steps,
//! it spends about half of its events on new scripts, and descends from each one that fails.
//! A descent that ends without a readable script is continued, and then also accepts edits that keep
//! the length of the script. If that has not helped for a long time, the search restarts from the whole
//! run with other random edits. It keeps its best script.
//!
//! Methods return [`ControlFlow::Break`] when the budget is exhausted or a restart is due, so `?` can
//! end the search from anywhere. `benches/README.md` shows what each way contributes.

use std::{mem, ops::ControlFlow};

use wavetank_engine::{checking::checks::CrashKind, limits::cutoff};
use wavetank_runs::{random::run::STEPS_UNTIL_CLIENTS_ARE_SERVED, script::Script};

use super::{
    best::Best,
    budget::{BATCH, Budget, Progress},
    edits,
    oracle::{Failing, Oracle},
    outline::Outline,
    part::Part,
    rng::Rng,
    settings::{self, Means},
    simplicity::{READABLE_STEPS, is_readable, is_simpler, length},
    sketch::Model,
};

/// Edits get this many events before the first sketch. Their result is nearer to the run.
const EVENTS_BEFORE_SKETCHES: u64 = 10_000;

/// A script with more steps is long. Then only an edit that removes steps counts as progress.
const MANY_STEPS: usize = 25;

/// A descent ends after this many edits without progress for each step. Steps beyond a readable script do not
/// count.
const EDITS_FOR_EACH_STEP: usize = 60;

/// A script counts as this many steps longer for that, since its settings are edited too.
const STEPS_FOR_SETTINGS: usize = 3;

/// A longer script is not swept.
const MOST_STEPS_TO_SWEEP: usize = 150;

/// The most edits that are drawn to fill one batch.
const EDITS_FOR_BATCH: usize = 60;

/// For its smallest edits, a descent divides the script into this many parts.
const MOST_PARTS: usize = 128;

/// The simplest script that is found from this one, also if the search ends early.
pub(super) fn simplest(whole: &Failing, oracle: &Oracle<'_, '_>, budget: &mut Budget<'_>) -> Failing {
    let mut walk = Walk {
        best: Best::new(whole.clone(), *oracle),
        here: whole.clone(),
        means: oracle.means(&whole.script),
        outline: Outline::of(&whole.script, oracle),
        sketches: Sketches::default(),
        is_stuck: false,
        budget,
        rng: Rng::new(),
    };
    loop {
        _ = walk.search();
        walk.prove();
        if walk.budget.is_over() || walk.best.is_readable() {
            return without_idle_settings(walk.best.proven().clone(), oracle, walk.budget);
        }
        walk.restart(whole);
    }
}

/// Tries the default of each setting once. The search picks settings at random, and its work may end before it has
/// tried them all. A readable script is short, so this takes little more.
fn without_idle_settings(mut best: Failing, oracle: &Oracle<'_, '_>, budget: &mut Budget<'_>) -> Failing {
    // Each hang would be waited for again.
    let is_slow = !is_readable(&best.script) || best.violation.cause.crash_kind() == Some(&CrashKind::Hung);
    if is_slow || budget.is_of_runs() && budget.is_over() {
        return best;
    }
    settings::try_defaults(best.script.clone(), &mut |plainer| {
        // A smaller cluster is simpler than the usual one.
        if cutoff::has_come() || !is_simpler(plainer, &best.script) {
            return false;
        }
        let attempt = oracle.attempt(plainer);
        let Some(failing) = attempt.failing.filter(|failing| failing.script == *plainer) else {
            return false;
        };
        best = Failing { is_rebuilt: best.is_rebuilt, ..failing };
        true
    });
    best
}

/// The script without up to this many steps from `start` on.
fn without_steps(script: &Script, start: usize, count: usize) -> Script {
    let mut script = script.clone();
    script.steps.drain(start..script.steps.len().min(start + count));
    script
}

struct Walk<'w, 'a, 'b> {
    best: Best<'w, 'a>,
    /// The script that is edited next. It fails too, at least with a short recovery phase.
    here: Failing,
    means: Means,
    /// What has happened in the whole run.
    outline: Option<Outline>,
    sketches: Sketches,
    /// Whether the descent from the whole run has ended, which it does at a local minimum.
    is_stuck: bool,
    budget: &'w mut Budget<'b>,
    rng: Rng,
}

/// What the search has spent on sketches.
#[derive(Default)]
struct Sketches {
    batches: u64,
    /// Their events, with those of the descents from them.
    events: u64,
    /// Whether the search is descending from a sketch. It tries no others meanwhile.
    is_descending: bool,
}

/// What a descent remembers.
#[derive(Default)]
struct Descent {
    /// The scripts that were tried since the last progress. None is tried twice.
    tried: Vec<Script>,
    /// How many edits were drawn since the last progress.
    edits_in_vain: usize,
}

impl Walk<'_, '_, '_> {
    fn search(&mut self) -> ControlFlow<()> {
        self.descend()?;
        self.is_stuck = true;
        while !self.best.is_readable() {
            self.descend()?;
        }
        ControlFlow::Continue(())
    }

    /// Goes back to the whole run. An early edit may have removed what a shorter script needs.
    fn restart(&mut self, whole: &Failing) {
        self.here = whole.clone();
        self.is_stuck = false;
        self.sketches.is_descending = false;
        self.budget.extend_patience();
    }

    /// Breaks just before the budget would give up on a script that is not readable. An earlier restart
    /// would abandon descents that can still succeed.
    fn break_for_restart(&mut self) -> ControlFlow<()> {
        let steps = self.best.proven().script.steps.len();
        if !self.best.is_readable() && self.budget.is_out_of_patience(steps) {
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(())
    }

    /// Tries edits that make the script simpler, until too many in a row were in vain.
    fn descend(&mut self) -> ControlFlow<()> {
        self.sweep()?;
        let mut descent = Descent::default();
        while descent.edits_in_vain < self.patience() {
            self.try_sketches()?;
            let steps_before = self.here.script.steps.len();
            let is_long = MANY_STEPS < steps_before;
            let tried_before = descent.tried.len();
            self.draw_simpler_scripts(&mut descent);
            if self.go_to_first_failing(&descent.tried[tried_before..])?.is_some() {
                let removed_steps = steps_before.saturating_sub(self.here.script.steps.len());
                // On a plateau, edits of equal length could succeed for ever.
                let must_remove_steps = is_long || self.accepts_equal_length();
                if 0 < removed_steps || !must_remove_steps {
                    descent.edits_in_vain = 0;
                }
                descent.tried.clear();
            }
            // Long scripts take much room, and two of their edits are seldom the same.
            if is_long {
                descent.tried.clear();
            }
        }
        self.prove();
        ControlFlow::Continue(())
    }

    /// Leaves out halves of the script, then quarters and so on, down to single steps. Random edits need
    /// many more runs to find all needless steps.
    fn sweep(&mut self) -> ControlFlow<()> {
        // Exact steps depend on each other, so few parts can be left out as a whole.
        if MOST_STEPS_TO_SWEEP < self.here.script.steps.len() {
            return ControlFlow::Continue(());
        }
        let mut size = self.here.script.steps.len();
        while 1 < size {
            size = size.div_ceil(2);
            let mut next = 0;
            while next < self.here.script.steps.len() {
                let starts = (next..self.here.script.steps.len()).step_by(size).take(BATCH);
                let shorter = starts.map(|start| without_steps(&self.here.script, start, size));
                let shorter = shorter.collect::<Vec<_>>();
                let steps_before = self.here.script.steps.len();
                let position = self.go_to_first_failing(&shorter)?;
                // After a proof that has failed, the search is back at a longer script.
                if steps_before < self.here.script.steps.len() {
                    return ControlFlow::Continue(());
                }
                let has_gained = self.here.script.steps.len() < steps_before;
                next += size * position.filter(|_| has_gained).unwrap_or(BATCH);
            }
        }
        ControlFlow::Continue(())
    }

    /// After how many edits in vain a descent ends.
    fn patience(&self) -> usize {
        EDITS_FOR_EACH_STEP * (STEPS_FOR_SETTINGS + self.here.script.steps.len().min(READABLE_STEPS))
    }

    /// Adds a batch of new, simpler scripts to those that are tried.
    fn draw_simpler_scripts(&mut self, descent: &mut Descent) {
        let end_of_batch = descent.tried.len() + BATCH;
        for _ in 0..EDITS_FOR_BATCH {
            descent.edits_in_vain += 1;
            if let Some(edited) = self.draw_edited_script()
                && !descent.tried.contains(&edited)
                && self.is_worth_trying(&edited)
            {
                descent.tried.push(edited);
            }
            if descent.tried.len() == end_of_batch {
                break;
            }
        }
    }

    /// Applies a random edit to a random part, which is as likely to be small as to be large.
    fn draw_edited_script(&mut self) -> Option<Script> {
        let steps = self.here.script.steps.len();
        let most_halvings = steps.clamp(1, MOST_PARTS).ilog2() as usize;
        let most_steps = steps >> self.rng.below(most_halvings + 1);
        let edit = edits::random(&mut self.rng);
        let edited = edit(&mut Part::random(&self.here.script, most_steps, &mut self.rng))?;
        Some(if self.means.takes_campaign { edited } else { edits::without_campaigns(edited) })
    }

    fn is_worth_trying(&self, edited: &Script) -> bool {
        let here = &self.here.script;
        let is_sideways = self.accepts_equal_length() && length(edited) == length(here) && edited != here;
        is_sideways || is_simpler(edited, here)
    }

    /// Whether an edit need not simplify the script. A different script of the same length may have a
    /// step that can be removed.
    fn accepts_equal_length(&self) -> bool {
        self.is_stuck && !self.best.is_readable()
    }

    /// Tries sketches until they have had their share of the events, and descends from each one that fails.
    fn try_sketches(&mut self) -> ControlFlow<()> {
        while !self.sketches.is_descending && !self.best.is_readable() && self.is_turn_of_sketches() {
            let events_before = self.budget.events();
            if let Some(sketch) = self.failing_sketch()? {
                self.sketches.is_descending = true;
                self.descend_from(sketch)?;
                self.sketches.is_descending = false;
            }
            self.sketches.events += self.budget.events() - events_before;
        }
        ControlFlow::Continue(())
    }

    fn is_turn_of_sketches(&self) -> bool {
        let of_edits = self.budget.events() - self.sketches.events.min(self.budget.events());
        self.sketches.events < of_edits.saturating_sub(EVENTS_BEFORE_SKETCHES)
    }

    /// The first of a batch of sketches that fails.
    fn failing_sketch(&mut self) -> ControlFlow<(), Option<Failing>> {
        self.break_for_restart()?;
        let batch = self.sketches.batches;
        self.sketches.batches += 1;
        let oracle = self.best.quick_oracle(self.recovery_steps());
        let model = Model::of(&self.here.script, self.means, self.outline.as_ref());
        let attempt = |number: &u64| model.attempt(*number, &oracle);
        let numbers = (batch * BATCH as u64..).take(BATCH).collect::<Vec<_>>();
        let found =
            self.budget.try_scripts(Progress::of_script(&self.best.proven().script), &numbers, attempt)?;
        ControlFlow::Continue(found.map(|(_, failing)| failing))
    }

    /// Descends from another script, and stays there if that ends at a simpler one.
    fn descend_from(&mut self, other: Failing) -> ControlFlow<()> {
        // A failed proof leads back to the best script, and a descent from a long one would never end here.
        if self.best.offer(&other, self.budget).and_then(|()| self.best.prove(self.budget)).is_err() {
            return ControlFlow::Continue(());
        }
        let before = mem::replace(&mut self.here, other);
        self.descend()?;
        if is_simpler(&before.script, &self.here.script) {
            self.here = before;
        }
        ControlFlow::Continue(())
    }

    /// How many steps of the recovery phase another script gets. If it passes the one in which the present
    /// script fails, it seldom fails in a later one.
    fn recovery_steps(&self) -> usize {
        self.here.recovery_steps.max(STEPS_UNTIL_CLIENTS_ARE_SERVED)
    }

    /// Goes on to the first of these scripts that fails, and returns its position.
    fn go_to_first_failing(&mut self, scripts: &[Script]) -> ControlFlow<(), Option<usize>> {
        self.break_for_restart()?;
        let oracle = self.best.quick_oracle(self.recovery_steps());
        let best = Progress::of_script(&self.best.proven().script);
        let found = self.budget.try_scripts(best, scripts, |script| oracle.attempt(script))?;
        let position = found.map(|(position, failing)| {
            self.here = Failing { is_rebuilt: self.here.is_rebuilt, ..failing };
            position
        });
        if self.best.offer(&self.here, self.budget).is_err() {
            self.here = self.best.proven().clone();
        }
        ControlFlow::Continue(position)
    }

    /// Proves the simplest script now, and goes back to the best one if it passes.
    fn prove(&mut self) {
        if self.best.prove(self.budget).is_err() {
            self.here = self.best.proven().clone();
        }
    }
}
