//! A source that replays recorded choices.

use std::collections::VecDeque;

use super::{Site, Source};

/// Replays the recorded choices of processes and disks, in order. All other choices, and any made
/// after the recording runs out, take the mildest value, 0.
#[derive(Clone, Debug, Default)]
pub struct Given(VecDeque<u64>);

impl Given {
    /// Creates a source that replays the given choices.
    pub fn new(choices: &[u64]) -> Self {
        Self(choices.iter().copied().collect())
    }
}

impl Source for Given {
    fn decide(&mut self, site: Site, bound: u64) -> u64 {
        let choice = if site.is_within() { self.0.pop_front() } else { None };
        choice.unwrap_or(0).min(bound - 1)
    }
}
