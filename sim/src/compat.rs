//! Names and functions from earlier releases, kept for backward compatibility. This crate does not
//! use them itself.
//!
//! Each submodule contains the old names for the public module of the same name, which re-exports
//! them.

pub(crate) mod root {
    pub use wavetank_engine::{
        cluster::implementation as program, environment::choices as chance, random::fault_injector as storm,
    };

    pub use crate::cluster as tank;
}

pub(crate) mod cluster {
    pub use crate::failure::story;
}

pub(crate) mod random {
    pub use wavetank_engine::limits::{memory, stopwatch};

    pub use crate::failure::{explain, shrink};
}

pub(crate) mod story {
    pub use wavetank_engine::checking::{checks::SENT, invariants::of as promise};
}

pub(crate) mod explore {
    pub use crate::random::explore::explore_implementation as explore_program;
}

pub(crate) mod shrink {
    use std::ops::ControlFlow;

    use rayon::prelude::*;

    use crate::failure::shrink::{
        BATCH, Budget, Oracle, Progress, Reduced, Shrunk, Work, search, without_needless_inputs,
    };
    use wavetank_engine::{
        cluster::{Entry, Subject},
        random::{run::RECOVERY_LIMIT, swarm::RunOptions},
    };

    #[doc(hidden)]
    pub const ABREAST: usize = BATCH;

    /// Like `reduce`, but then spends the remaining budget on removing individual inputs.
    /// `progress` receives the number of runs and the recording, which only gets shorter in this
    /// second phase.
    #[doc(hidden)]
    pub fn shrink<'a>(
        options: &RunOptions,
        subject: impl Fn() -> Subject<'a> + Sync,
        check: &str,
        recording: &[Entry],
        most_runs: u64,
        progress: impl FnMut(&Shrunk) -> ControlFlow<()>,
    ) -> Option<Shrunk> {
        shrink_within(RECOVERY_LIMIT, options, subject, check, recording, most_runs, progress)
    }

    /// Like `shrink`, but with a custom limit for the recovery phase, in multiples of the longest
    /// election timeout.
    #[doc(hidden)]
    pub fn shrink_within<'a>(
        recovery_limit: u64,
        options: &RunOptions,
        subject: impl Fn() -> Subject<'a> + Sync,
        check: &str,
        recording: &[Entry],
        most_runs: u64,
        mut progress: impl FnMut(&Shrunk) -> ControlFlow<()>,
    ) -> Option<Shrunk> {
        let oracle = Oracle::new(options, &subject, check, recovery_limit);
        let mut so_far = Shrunk::of(options, recording.to_vec());
        let go_on = &mut |Progress { runs, list, .. }: Progress<'_>| {
            if let Some(shorter) = list {
                so_far = shorter.clone();
            }
            so_far.runs = runs;
            progress(&so_far)
        };
        let budget = &mut Budget::new(Work::Runs(most_runs), go_on);
        let Reduced { script, shrunk, .. } = search(recording, None, &oracle, budget)?.reduced;
        // If there is no script, the search has already removed the unnecessary inputs.
        Some(if script.is_some() { without_needless_inputs(shrunk, &oracle, budget) } else { shrunk })
    }

    /// Returns the first candidate that fails and is smaller than `present`, along with its
    /// position.
    #[doc(hidden)]
    pub fn first_smaller<C: Send + Sync, S: Ord>(
        candidates: &[C],
        fails: impl Fn(&C) -> Option<C> + Sync,
        size: impl Fn(&C) -> S,
        present: &S,
    ) -> Option<(usize, C)> {
        let tried = candidates.par_iter().map(&fails).collect::<Vec<_>>();
        let is_smaller = |candidate: &C| size(candidate) < *present;
        (0..).zip(tried).find_map(|(position, failing)| Some((position, failing.filter(is_smaller)?)))
    }
}
