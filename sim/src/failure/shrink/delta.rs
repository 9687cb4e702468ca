//! Applies delta debugging to a recording. It tries removing halves, then quarters and so on, until
//! every remaining input is required.

use std::ops::ControlFlow;

use wavetank_engine::limits::cutoff;

use super::{
    budget::{BATCH, Budget, Progress},
    oracle::{Oracle, Shrunk},
};

/// A failing recording without the inputs that its failure does not need.
pub(crate) fn without_needless_inputs(
    mut recording: Shrunk,
    oracle: &Oracle<'_, '_>,
    budget: &mut Budget<'_>,
) -> Shrunk {
    // A pass goes through the recording once, and tries to leave out each chunk of this size.
    let mut chunk = recording.done.len().div_ceil(2).max(1);
    let mut next = 0;
    let mut length_before_pass = recording.done.len();
    loop {
        let inputs = &recording.done;
        if inputs.len() <= next {
            let has_helped = inputs.len() < length_before_pass;
            if chunk == 1 && !has_helped {
                break;
            }
            chunk = chunk.div_ceil(2);
            next = 0;
            length_before_pass = inputs.len();
        }
        let starts = (next..inputs.len()).step_by(chunk).take(BATCH).collect::<Vec<_>>();
        let fails_without_chunk = |start: &usize| {
            let end = inputs.len().min(start + chunk);
            let rest = [&inputs[..*start], &inputs[end..]].concat();
            let failing = oracle.failing_inputs(&recording.options, &rest)?;
            // A recording that ends the faults comes back with its recovery phase, and so may be longer.
            (failing.done.len() < inputs.len()).then_some(failing)
        };
        let best = Progress::of_recording(&recording);
        let runs_before = budget.runs();
        let found = budget.try_batch(best, &starts, fails_without_chunk);
        budget.count_events((budget.runs() - runs_before) * inputs.len() as u64);
        match found {
            ControlFlow::Break(()) => break,
            ControlFlow::Continue(None) => next += BATCH * chunk,
            ControlFlow::Continue(Some((position, shorter))) => {
                recording = shorter;
                next = starts[position];
            }
        }
    }
    let is_minimal = !budget.is_over() && !cutoff::has_come();
    Shrunk { runs: budget.runs(), is_minimal, ..recording }
}
