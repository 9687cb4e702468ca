//! A local search among failing scripts, for the simplest one.
//!
//! It *descends* as long as a random [edit](super::edits) gives a simpler script. It has three ways out
//! of a local minimum, and uses them in this order:
//!
//! 1. It takes the script apart into single inputs, and leaves some of them out.
//! 2. It *wanders*: a random walk among scripts that are as long, or one step longer.
//! 3. If the script is still hard to read, it restarts from the whole run.
//!
//! The numbers here were tuned with `mutants --shrink`.

use std::ops::ControlFlow;

use super::{
    edits::{self, LONG_VALUE},
    effort::{ABREAST, Effort, Progress},
    part::{Dice, Part, rounded},
    sought::Sought,
};
use crate::{
    run::SHORT_RECOVERY_LIMIT,
    script::{Script, Step, TransitionName},
};

/// A script with more steps is hard to read.
pub(super) const READABLE_STEPS: usize = 15;

/// In a longer script, only the number of steps is worth more runs.
const MANY_STEPS: usize = 25;

/// A script that is played by hand counts as this many steps longer.
const BY_HAND: usize = 3;

/// The most starts, with restarts.
const STARTS: usize = 8;

/// A descent ends after this many edits in vain, for each step of a readable script.
const EDITS_IN_VAIN: usize = 60;

/// The search wanders for this many runs, for each step of a readable script.
const RUNS_IN_VAIN: usize = 100;

/// If no script is readable yet, it wanders as long as for one with this many steps.
const PATIENCE: usize = 90;

/// The simplest script that is found from this one, also if the search ends early.
pub(super) fn simplest(script: &Script, sought: &Sought<'_, '_>, effort: &mut Effort<'_>) -> Script {
    let mut walk = Walk { best: script.clone(), here: script.clone(), sought, effort, dice: Dice::new() };
    _ = (0..STARTS).try_for_each(|_| {
        walk.here = script.clone();
        walk.descend()?;
        while walk.take_apart()? || walk.wander()? {}
        if walk.is_readable() { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
    });
    walk.best
}

struct Walk<'w, 'a, 'e> {
    /// The simplest script so far.
    best: Script,
    /// The script that is edited next.
    here: Script,
    sought: &'w Sought<'w, 'a>,
    effort: &'w mut Effort<'e>,
    dice: Dice,
}

impl Walk<'_, '_, '_> {
    fn is_readable(&self) -> bool {
        self.best.steps.len() <= READABLE_STEPS
    }

    /// Goes on to the first of these scripts that fails, and returns its position.
    fn go_to(&mut self, scripts: &[Script]) -> ControlFlow<(), Option<usize>> {
        let (left, script) = (self.best.steps.len(), Some(&self.best));
        let so_far = Progress { left, script, ..Progress::default() };
        // A short recovery phase makes runs faster. But a cluster that only recovers late is correct, so the
        // best script has to fail with the whole phase. For a long script, that is tried only now and then.
        let recovers = |it: &Script| it.steps.last() == Some(&Step::Recover);
        let is_due = |it: &Script| !recovers(it) || it.steps.len() <= MANY_STEPS.max(left * 3 / 4);
        let is_best = |it: &Script| is_due(it) && is_simpler(it, &self.best);
        let recovery_limit = self.sought.recovery_limit.min(SHORT_RECOVERY_LIMIT);
        let hasty = Sought { recovery_limit, ..*self.sought };
        let is_sure = |it: &Script| !recovers(it) || !is_best(it) || self.sought.needs(it);
        let found = self.effort.first(so_far, scripts, |script| hasty.fails(script).filter(is_sure))?;
        let Some((which, script)) = found else { return ControlFlow::Continue(None) };
        if is_best(&script) {
            self.best = script.clone();
        }
        self.here = script;
        ControlFlow::Continue(Some(which))
    }

    /// Tries edits that make the script simpler, until they all fail. In a long script, half of the edits are
    /// like one that has helped lately.
    fn descend(&mut self) -> ControlFlow<()> {
        let (mut tried, mut helpful, mut in_vain) = (Vec::new(), Vec::new(), 0);
        while let all = self.here.steps.len()
            && in_vain < EDITS_IN_VAIN * (3 + all.min(READABLE_STEPS))
        {
            let (mut edits, known) = (Vec::new(), tried.len());
            for _ in 0..EDITS_IN_VAIN {
                let lately = &helpful[helpful.len().saturating_sub(16)..];
                let again = self.dice.pick(lately).filter(|_| MANY_STEPS < all && self.dice.coin());
                let halvings = self.dice.below(1 + all.clamp(1, 128).ilog2() as usize);
                let (edit, halvings) = again.unwrap_or((edits::pick(&mut self.dice, false), halvings));
                let other = edit(&mut Part::random(&self.here, all >> halvings, &mut self.dice));
                in_vain += 1;
                let is_worth = |other: &Script| !tried.contains(other) && is_simpler(other, &self.here);
                if let Some(other) = other.filter(is_worth) {
                    tried.push(other);
                    edits.push((edit, halvings));
                }
                if edits.len() == ABREAST {
                    break;
                }
            }
            if let Some(which) = self.go_to(&tried[known..])? {
                let gain = all.saturating_sub(self.here.steps.len());
                helpful.extend((all / 100 < gain).then_some(edits[which]));
                in_vain = if 0 < gain || all <= MANY_STEPS { 0 } else { in_vain };
                tried.clear();
            }
            // Long scripts take much room, and two of their edits are seldom the same.
            tried.truncate(if all <= MANY_STEPS { usize::MAX } else { 0 });
        }
        ControlFlow::Continue(())
    }

    /// Turns a long script into a list of inputs, reduces the list, and descends from its transcript. A
    /// list names inputs by their causes, so it has other local minima. Returns whether that has helped.
    fn take_apart(&mut self) -> ControlFlow<(), bool> {
        let is_long = READABLE_STEPS < self.here.steps.len();
        let list = if is_long { self.sought.inputs(&self.here) } else { None };
        let list = list.map(|list| self.effort.leave_out(list, self.sought, Some(&self.best)));
        let Some(script) = list.and_then(|list| self.sought.script(&list.options, &list.done)) else {
            return ControlFlow::Continue(false);
        };
        let before = std::mem::replace(&mut self.here, script);
        self.descend()?;
        let has_helped = length(&self.here) < length(&before);
        if !has_helped {
            self.here = before;
        }
        ControlFlow::Continue(has_helped)
    }

    /// Tries small edits, several at a time, even if they add a step. Once the script is shorter, descends from
    /// there and returns `true`.
    fn wander(&mut self) -> ControlFlow<(), bool> {
        let runs = RUNS_IN_VAIN * if self.is_readable() { self.here.steps.len() } else { PATIENCE };
        let (goal, until) = (length(&self.here), self.effort.runs + runs as u64);
        while self.effort.runs < until && goal <= length(&self.here) {
            let most = if self.dice.below(4) == 0 { goal + 1 } else { length(&self.here) };
            let others = [(); ABREAST].map(|()| {
                let mut other = self.here.clone();
                while other == self.here || self.dice.below(3) == 0 {
                    let (edit, size) = (edits::pick(&mut self.dice, true), 1 << self.dice.below(3));
                    let next = edit(&mut Part::random(&other, size, &mut self.dice));
                    other = next.filter(|next| length(next) <= most).unwrap_or(other);
                }
                other
            });
            self.go_to(&others)?;
        }
        let has_helped = length(&self.here) < goal;
        if has_helped {
            self.descend()?;
        }
        ControlFlow::Continue(has_helped)
    }
}

/// The number of steps, and a few more if the script is played by hand.
fn length(script: &Script) -> usize {
    script.steps.len() + if script.cluster.by_hand.is_some() { BY_HAND } else { 0 }
}

/// Compares the numbers of steps and of servers, then how hard the scripts are to read, then how high their
/// settings are.
fn is_simpler(one: &Script, other: &Script) -> bool {
    let rest = |Script { cluster, steps }: &Script| {
        let (settings, numbers) = cluster.weight();
        (cluster.servers(), settings + steps.iter().map(difficulty).sum::<usize>(), numbers)
    };
    length(one).cmp(&length(other)).then_with(|| rest(one).cmp(&rest(other))).is_lt()
}

/// How hard a step is to understand.
fn difficulty(step: &Step) -> usize {
    let usual = match step {
        Step::Settle => 1,
        Step::Campaign(_) | Step::Crash(_) => 2,
        Step::SettleAmong(_) | Step::Put(_) => 3,
        Step::Complete(_, nth) => 3 + nth.get(),
        Step::Change(change) => 4 + usize::from(change.transition != TransitionName::Automatic),
        Step::LosePower(_, fates) => 4 + usize::from(fates.given().is_none()),
        Step::Skew { forward: time, .. } | Step::RunFor(time) => 4 + usize::from(*time != rounded(*time)),
        Step::Deliver(messages) => 5 + usize::from(messages.nth_last.is_some()),
        Step::Redeliver(messages) => 7 + usize::from(messages.nth_last.is_some()),
        _ => 4,
    };
    let value = step.operation().and_then(|(operation, _)| operation.value.as_ref());
    usual + value.map_or(0, |value| value.len() / LONG_VALUE)
}
