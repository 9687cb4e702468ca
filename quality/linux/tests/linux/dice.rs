//! Seeded choices, and the seeds that a test runs.

use std::{env, ops::Range, thread};

use xxhash_rust::xxh3::xxh3_64;

/// Returns the range in `LINUX_SEEDS`, or else this many seeds from 0.
pub(crate) fn seeds(usual_count: u64) -> Range<u64> {
    let Ok(text) = env::var("LINUX_SEEDS") else { return 0..usual_count };
    let range = text.split_once("..").and_then(|(first, end)| Some(first.parse().ok()?..end.parse().ok()?));
    range.filter(|range| !range.is_empty()).expect("set LINUX_SEEDS to a range such as 0..1000")
}

pub(crate) struct Dice(pub(crate) u64);

impl Dice {
    pub(crate) fn number(&mut self) -> u64 {
        self.0 = xxh3_64(&self.0.to_le_bytes());
        self.0
    }

    pub(crate) fn below(&mut self, end: usize) -> usize {
        self.number() as usize % end
    }

    pub(crate) fn one_in(&mut self, count: usize) -> bool {
        self.below(count) == 0
    }

    pub(crate) fn pick<T: Clone>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len())].clone()
    }

    /// Combines flags. Each is set once in `rarity` times.
    pub(crate) fn flags(&mut self, rarity: usize, flags: &[u32]) -> u32 {
        flags.iter().filter(|_| self.one_in(rarity)).fold(0, |all, flag| all | flag)
    }

    pub(crate) fn bytes(&mut self, count: usize) -> Vec<u8> {
        // Repeating is quick. With a prime period, a shift by a page or a buffer still shows.
        const PERIOD: usize = 61;
        let pattern = (0..count.min(PERIOD)).map(|_| self.number() as u8).collect::<Vec<_>>();
        let mut bytes = pattern.repeat(count.div_ceil(PERIOD));
        bytes.truncate(count);
        bytes
    }
}

/// Prints how to repeat this seed if it fails.
pub(crate) struct NoteOnPanic(pub(crate) u64);

impl Drop for NoteOnPanic {
    fn drop(&mut self) {
        if thread::panicking() {
            eprintln!("to repeat this, set LINUX_SEEDS={}..{}", self.0, self.0 + 1);
        }
    }
}
