//! Decides which data survives a power loss.
//!
//! Each decision is a bounded integer, where 0 always means that nothing survives. A list of
//! integers therefore describes a power loss completely, and it can be simplified by replacing
//! entries with 0.

use wavetank_fs::disk::{Decide, Extent};

use crate::random::Random;

/// The decisions of one power loss.
#[derive(Clone, Debug, Default)]
pub(crate) struct Fate {
    /// Decisions that were made before, to be made again.
    given: Vec<u32>,
    /// What decides after them.
    random: Option<Random>,
    /// What is decided without a generator: 0 if nothing more survives, and 1 if everything does.
    rest: u64,
    /// What was decided so far.
    pub(crate) taken: Vec<u32>,
}

impl Fate {
    pub(crate) fn seeded(seed: u64) -> Self {
        Self { random: Some(Random::new(seed, 0)), ..Self::default() }
    }

    /// Nothing survives beyond what was decided.
    pub(crate) fn given(decisions: &[u32]) -> Self {
        Self { given: decisions.to_vec(), ..Self::default() }
    }

    pub(crate) fn everything() -> Self {
        Self { rest: 1, ..Self::default() }
    }
}

impl Decide for Fate {
    fn extent(&mut self) -> Extent {
        [Extent::Nothing, Extent::Everything, Extent::Some][self.choose(3)]
    }

    fn choose(&mut self, options: usize) -> usize {
        let options = options.max(1) as u64;
        let drawn = match (self.given.get(self.taken.len()), &mut self.random) {
            (Some(given), _) => u64::from(*given).min(options - 1),
            (None, None) => self.rest.min(options - 1),
            (None, Some(random)) => random.below(options),
        };
        self.taken.push(drawn as u32);
        drawn as usize
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decisions_can_be_made_again() {
        let decide = |mut fate: Fate| {
            let decided: Vec<_> = (1..50).map(|options| fate.choose(options)).collect();
            (decided, fate.taken)
        };
        let (first, taken) = decide(Fate::seeded(7));
        assert!(first.iter().zip(1..).all(|(choice, options)| *choice < options));
        assert_eq!(decide(Fate::given(&taken)).0, first);
        assert_eq!(decide(Fate::given(&[])).0, [0; 49]);
    }
}
