//! Selects the reductions that a search applies.

/// The parts of the search that may be left out. See the [search](super).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Reduction {
    PureAtOnce,
    Twins,
    Dominance,
    OverwritesWait,
    LookAhead,
}

/// The reductions in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Reductions(u8);

impl Reductions {
    pub(crate) const ALL: Self = Self(0b1_1111);

    /// The reductions whose bits are set, for tests of all combinations.
    #[cfg(test)]
    pub(crate) const fn combination(bits: u8) -> Self {
        Self(bits & Self::ALL.0)
    }

    #[inline]
    pub(super) const fn has(self, reduction: Reduction) -> bool {
        self.0 >> reduction as u8 & 1 == 1
    }
}
