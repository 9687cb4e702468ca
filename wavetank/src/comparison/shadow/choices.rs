//! Gives a shadow the random choices of the old build. Those of the run are only drawn once, so its hash stays the same.

use std::{collections::BTreeMap, mem};

use wavetank_process::{Choose, Label};

/// The choices that the old build has made.
#[derive(Default)]
pub(super) struct SharedChoices {
    /// Those of the present input that the shadow has not used yet, in order.
    unused: Vec<(Label, u64)>,
    /// For a shadow that draws more often.
    latest: BTreeMap<Label, u64>,
    busy_ticks: u64,
}

/// Passes the choices of the run to the old build.
pub(super) struct Recording<'a> {
    run: &'a mut dyn Choose,
    shared: &'a mut SharedChoices,
}

impl SharedChoices {
    /// Begins an input.
    pub(super) fn record<'a>(&'a mut self, run: &'a mut dyn Choose) -> Recording<'a> {
        self.unused.clear();
        Recording { run, shared: self }
    }
}

impl Choose for Recording<'_> {
    fn choose(&mut self, label: Label, bound: u64) -> u64 {
        let choice = self.run.choose(label, bound);
        self.shared.unused.push((label, choice));
        self.shared.latest.insert(label, choice);
        choice
    }

    fn demanded_busy_ticks(&mut self) -> u64 {
        let ticks = self.run.demanded_busy_ticks();
        self.shared.busy_ticks += ticks;
        ticks
    }
}

impl Choose for SharedChoices {
    fn choose(&mut self, label: Label, bound: u64) -> u64 {
        let choice = match self.unused.iter().position(|(other, _)| *other == label) {
            Some(place) => self.unused.remove(place).1,
            None => self.latest.get(&label).copied().unwrap_or(0),
        };
        choice % bound.max(1)
    }

    fn demanded_busy_ticks(&mut self) -> u64 {
        mem::take(&mut self.busy_ticks)
    }
}
