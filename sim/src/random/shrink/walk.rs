//! A local search among failing scripts, for the [simplest](super::simplicity) one.
//!
//! It *descends* as long as a random [edit](super::edits) gives a simpler script that still fails. It has
//! three ways out of a local minimum, and uses them in this order:
//!
//! 1. It *takes the script apart* into single inputs, and leaves some of them out.
//! 2. It *wanders*: a random walk among scripts that are as long, or one step longer.
//! 3. If the script is still hard to read, it starts again from the whole run, with other random edits.
//!
//! Scripts are compared by `is_simpler`, which looks first at their `length`: the number of steps, and a few
//! more with manual scheduling. A script of up to 15 steps is *readable*, and one of more than 25 is *long*.
//!
//! A method returns [`ControlFlow::Break`] when the budget is spent, so `?` ends the search from anywhere.
//! The numbers here were tuned with `mutants --shrink`.

use std::{mem, ops::ControlFlow};

use super::{
    budget::{BATCH, Budget, Progress},
    delta::without_needless_inputs,
    edits::{self, Edit},
    oracle::Oracle,
    part::Part,
    rng::Rng,
    simplicity::{READABLE_STEPS, is_readable, is_simpler, length},
};
use crate::{
    random::run::SHORT_RECOVERY_LIMIT,
    script::{Script, Step},
};

/// The most starts from the whole run.
const STARTS: usize = 8;

/// A script with more steps is long. Then only an edit that removes steps counts as progress.
const MANY_STEPS: usize = 25;

/// A descent ends after this many edits without progress for each step. Steps beyond a readable script do not
/// count.
const EDITS_FOR_EACH_STEP: usize = 60;

/// A script counts as this many steps longer for that, since its settings are edited too.
const STEPS_FOR_SETTINGS: usize = 3;

/// The most edits that are drawn to fill one batch.
const EDITS_FOR_BATCH: usize = 60;

/// How many of the moves that have helped last may be repeated.
const RECENT_MOVES: usize = 16;

/// For its smallest edits, a descent divides the script into this many parts.
const MOST_PARTS: usize = 128;

/// The search wanders for this many runs for each step.
const RUNS_FOR_EACH_STEP: usize = 100;

/// As long as even the best script is unreadable, much more is worth trying: it counts as this many steps.
const STEPS_IF_UNREADABLE: usize = 90;

/// While it wanders, the scripts of one batch in this many may be a step longer.
const LONGER_ONE_IN: usize = 4;

/// After an edit, one more follows once in this many times.
const ANOTHER_EDIT_ONE_IN: usize = 3;

/// The most steps of the parts that are edited then.
const SMALL_PARTS: [usize; 3] = [1, 2, 4];

/// The simplest script that is found from this one, also if the search ends early.
pub(super) fn simplest(script: &Script, oracle: &Oracle<'_, '_>, budget: &mut Budget<'_>) -> Script {
    let mut walk = Walk { best: script.clone(), here: script.clone(), oracle, budget, rng: Rng::new() };
    _ = walk.search(script);
    walk.best
}

struct Walk<'w, 'a, 'b> {
    /// The simplest script so far.
    best: Script,
    /// The script that is edited next. It fails too, at least with a short recovery phase.
    here: Script,
    oracle: &'w Oracle<'w, 'a>,
    budget: &'w mut Budget<'b>,
    rng: Rng,
}

/// An edit, and the size of the part that it changes.
#[derive(Clone, Copy)]
struct Move {
    edit: Edit,
    /// How often the script is halved to get the size.
    halvings: usize,
}

/// What a descent remembers.
#[derive(Default)]
struct Descent {
    /// The scripts that were tried since the last progress. None is tried twice.
    tried: Vec<Script>,
    /// The moves that have removed many steps, the latest last.
    helpful: Vec<Move>,
    /// How many edits were drawn since the last progress.
    edits_in_vain: usize,
}

impl Walk<'_, '_, '_> {
    fn search(&mut self, whole: &Script) -> ControlFlow<()> {
        for _ in 0..STARTS {
            self.here = whole.clone();
            self.descend()?;
            loop {
                let has_helped = self.take_apart()? || self.wander()?;
                if !has_helped {
                    break;
                }
            }
            if is_readable(&self.best) {
                break;
            }
        }
        ControlFlow::Continue(())
    }

    /// Tries edits that make the script simpler, until too many in a row were in vain.
    fn descend(&mut self) -> ControlFlow<()> {
        let mut descent = Descent::default();
        while descent.edits_in_vain < self.patience() {
            let steps_before = self.here.steps.len();
            let is_long = MANY_STEPS < steps_before;
            let tried_before = descent.tried.len();
            let moves = self.draw_simpler_scripts(&mut descent);
            if let Some(position) = self.go_to_first_failing(&descent.tried[tried_before..])? {
                let removed_steps = steps_before.saturating_sub(self.here.steps.len());
                // More than a hundredth of the script is many steps.
                if steps_before / 100 < removed_steps {
                    descent.helpful.push(moves[position]);
                }
                if 0 < removed_steps || !is_long {
                    descent.edits_in_vain = 0;
                }
                descent.tried.clear();
            }
            // Long scripts take much room, and two of their edits are seldom the same.
            if is_long {
                descent.tried.clear();
            }
        }
        ControlFlow::Continue(())
    }

    /// After how many edits in vain a descent ends.
    fn patience(&self) -> usize {
        EDITS_FOR_EACH_STEP * (STEPS_FOR_SETTINGS + self.here.steps.len().min(READABLE_STEPS))
    }

    /// Adds a batch of new, simpler scripts to those that are tried. Returns the move that has made each.
    fn draw_simpler_scripts(&mut self, descent: &mut Descent) -> Vec<Move> {
        let mut moves = Vec::new();
        for _ in 0..EDITS_FOR_BATCH {
            descent.edits_in_vain += 1;
            let drawn = self.draw_move(&descent.helpful);
            let most_steps = self.here.steps.len() >> drawn.halvings;
            let mut part = Part::random(&self.here, most_steps, &mut self.rng);
            if let Some(edited) = (drawn.edit)(&mut part)
                && !descent.tried.contains(&edited)
                && is_simpler(&edited, &self.here)
            {
                descent.tried.push(edited);
                moves.push(drawn);
            }
            if moves.len() == BATCH {
                break;
            }
        }
        moves
    }

    /// A random move. A long script repeats itself, so half of its moves are ones that have helped lately.
    fn draw_move(&mut self, helpful: &[Move]) -> Move {
        let steps = self.here.steps.len();
        let recent = self.rng.pick(&helpful[helpful.len().saturating_sub(RECENT_MOVES)..]);
        let repeats = recent.is_some() && MANY_STEPS < steps && self.rng.coin();
        // Also if it is not used: every result of the search depends on the order of draws.
        let most_halvings = steps.clamp(1, MOST_PARTS).ilog2() as usize;
        let halvings = self.rng.below(most_halvings + 1);
        let edit = edits::for_descending(&mut self.rng);
        match recent {
            Some(recent) if repeats => recent,
            Some(_) | None => Move { edit, halvings },
        }
    }

    /// Turns an unreadable script into a recording, reduces that, and descends from its script. A recording
    /// names inputs by their causes, so it has other local minima. Returns whether that has helped.
    fn take_apart(&mut self) -> ControlFlow<(), bool> {
        let Some(script) = self.through_a_recording() else { return ControlFlow::Continue(false) };
        let before = mem::replace(&mut self.here, script);
        self.descend()?;
        let has_helped = length(&self.here) < length(&before);
        if !has_helped {
            self.here = before;
        }
        ControlFlow::Continue(has_helped)
    }

    /// The script of the inputs that the present one needs; `None` if the present one is readable.
    fn through_a_recording(&mut self) -> Option<Script> {
        if is_readable(&self.here) {
            return None;
        }
        let recording = self.oracle.recording_of(&self.here)?;
        // The progress goes on showing the best script.
        let needed = without_needless_inputs(recording, Some(&self.best), self.oracle, self.budget);
        self.oracle.script_of(&needed.options, &needed.done)
    }

    /// Goes from one failing script to a similar one, even if that is no simpler. Once a script is shorter
    /// than the first, descends from there and returns `true`.
    fn wander(&mut self) -> ControlFlow<(), bool> {
        let steps = if is_readable(&self.best) { self.here.steps.len() } else { STEPS_IF_UNREADABLE };
        let last_run = self.budget.runs() + (RUNS_FOR_EACH_STEP * steps) as u64;
        let first_length = length(&self.here);
        while self.budget.runs() < last_run && first_length <= length(&self.here) {
            let may_grow = self.rng.one_in(LONGER_ONE_IN);
            let longest = if may_grow { first_length + 1 } else { length(&self.here) };
            let neighbours = (0..BATCH).map(|_| self.draw_neighbour(longest)).collect::<Vec<_>>();
            self.go_to_first_failing(&neighbours)?;
        }
        let has_helped = length(&self.here) < first_length;
        if has_helped {
            self.descend()?;
        }
        ControlFlow::Continue(has_helped)
    }

    /// A script of at most this length, which differs from the present one by a few small edits.
    fn draw_neighbour(&mut self, longest: usize) -> Script {
        let mut neighbour = self.here.clone();
        while neighbour == self.here || self.rng.one_in(ANOTHER_EDIT_ONE_IN) {
            let edit = edits::for_wandering(&mut self.rng);
            let most_steps = SMALL_PARTS[self.rng.below(SMALL_PARTS.len())];
            if let Some(edited) = edit(&mut Part::random(&neighbour, most_steps, &mut self.rng))
                && length(&edited) <= longest
            {
                neighbour = edited;
            }
        }
        neighbour
    }

    /// Goes on to the first of these scripts that fails, and returns its position.
    ///
    /// They are tried with a short recovery phase, which is faster. But a cluster that only recovers late is
    /// correct. So a script becomes the best one only if it also fails with the whole phase.
    fn go_to_first_failing(&mut self, scripts: &[Script]) -> ControlFlow<(), Option<usize>> {
        let recovery_limit = self.oracle.recovery_limit.min(SHORT_RECOVERY_LIMIT);
        let quick_oracle = Oracle { recovery_limit, ..*self.oracle };
        let attempt = |script: &Script| {
            // The script, without the steps that cannot be taken or that come after its violation.
            let failing = quick_oracle.failing_steps(script)?;
            let needs_proof = ends_with_recovery(&failing) && replaces(&failing, &self.best);
            if needs_proof && !self.oracle.fails_as_written(&failing) {
                return None;
            }
            Some(failing)
        };
        let found = self.budget.try_batch(Progress::of_script(&self.best), scripts, attempt)?;
        let Some((position, failing)) = found else { return ControlFlow::Continue(None) };
        if replaces(&failing, &self.best) {
            self.best = failing.clone();
        }
        self.here = failing;
        ControlFlow::Continue(Some(position))
    }
}

/// Whether a failing script is to become the best one.
fn replaces(script: &Script, best: &Script) -> bool {
    // The proof with a whole recovery phase takes long. A long script gets it only if it saves a quarter.
    let is_worth_proof = script.steps.len() <= MANY_STEPS.max(best.steps.len() * 3 / 4);
    (is_worth_proof || !ends_with_recovery(script)) && is_simpler(script, best)
}

fn ends_with_recovery(script: &Script) -> bool {
    script.steps.last() == Some(&Step::Recover)
}
