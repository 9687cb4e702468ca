//! Tries runs in parallel, and counts them against the budget of a search.

use std::ops::ControlFlow;

use rayon::prelude::*;

use super::sought::{Shrunk, Sought};
use crate::{
    cluster::cutoff::{self, Cutoff},
    script::Script,
};

/// How many candidates are tried in parallel.
pub const ABREAST: usize = 4;

/// Tries candidates in parallel. Returns the first for which `attempt` returns something, with its
/// position. Candidates after it need not be tried.
pub fn first<C: Sync, R: Send>(
    candidates: &[C],
    attempt: impl Fn(&C) -> Option<R> + Sync,
) -> Option<(usize, R)> {
    let cutoff = Cutoff::current();
    let tried = candidates.par_iter().enumerate();
    tried.find_map_first(|(which, candidate)| Some((which, cutoff.apply(|| attempt(candidate))??)))
}

/// How far a search has come.
#[derive(Clone, Copy, Debug, Default)]
pub struct Progress<'p> {
    /// How many runs there have been.
    pub runs: u64,
    /// How many steps or inputs are left.
    pub left: usize,
    /// The best run so far, while it is a script.
    pub script: Option<&'p Script>,
    /// The best run so far, while it is a list of inputs.
    pub list: Option<&'p Shrunk>,
}

/// How many runs a search has taken, and whether it may take more.
pub(super) struct Effort<'e> {
    pub(super) runs: u64,
    budget: u64,
    go_on: &'e mut dyn FnMut(Progress<'_>) -> ControlFlow<()>,
    pub(super) is_over: bool,
}

impl<'e> Effort<'e> {
    pub(super) fn new(budget: u64, go_on: &'e mut dyn FnMut(Progress<'_>) -> ControlFlow<()>) -> Self {
        Self { runs: 0, budget, go_on, is_over: false }
    }

    /// Like [`first`], unless the search has to end. `so_far` has its best result.
    pub(super) fn first<C: Sync, R: Send>(
        &mut self,
        so_far: Progress<'_>,
        candidates: &[C],
        attempt: impl Fn(&C) -> Option<R> + Sync,
    ) -> ControlFlow<(), Option<(usize, R)>> {
        let progress = Progress { runs: self.runs, ..so_far };
        self.is_over |= self.budget <= self.runs || cutoff::has_come();
        self.is_over = self.is_over || (self.go_on)(progress).is_break();
        if self.is_over {
            return ControlFlow::Break(());
        }
        let found = first(candidates, attempt);
        self.runs += found.as_ref().map_or(candidates.len(), |(which, _)| which + 1) as u64;
        ControlFlow::Continue(found)
    }

    /// Delta debugging: leaves out halves of a list, then quarters and so on, until each input is needed.
    /// The progress shows `script`, or the list if there is none.
    pub(super) fn leave_out(
        &mut self,
        mut list: Shrunk,
        sought: &Sought<'_, '_>,
        script: Option<&Script>,
    ) -> Shrunk {
        let (mut size, mut from, mut before) = (list.done.len().div_ceil(2).max(1), 0, list.done.len());
        while from < list.done.len() || 1 < size || list.done.len() < before {
            let Shrunk { options, done, .. } = &list;
            if done.len() <= from {
                (size, from, before) = (size.div_ceil(2), 0, done.len());
            }
            let starts = (from..done.len()).step_by(size).take(ABREAST).collect::<Vec<_>>();
            let without = |start: &usize| [&done[..*start], &done[done.len().min(start + size)..]].concat();
            let left = script.map_or(done.len(), |script| script.steps.len());
            let so_far = Progress { runs: 0, left, script, list: script.is_none().then_some(&list) };
            // If a list ends the faults, it comes back with its recovery phase.
            let fails = |start: &usize| sought.list_fails(options, &without(start));
            match self.first(so_far, &starts, |start| fails(start).filter(|it| it.done.len() < done.len())) {
                ControlFlow::Break(()) => break,
                ControlFlow::Continue(Some((which, shorter))) => (list, from) = (shorter, starts[which]),
                ControlFlow::Continue(None) => from += ABREAST * size,
            }
        }
        Shrunk { runs: self.runs, is_minimal: !self.is_over && !cutoff::has_come(), ..list }
    }
}
