//! Which statements of a Go service have run. No run depends on this.
//!
//! A process sends the blocks that it has entered when it exits, and is asked for them before it is killed. So
//! there are no counter files.

use std::{cell::RefCell, collections::BTreeMap, sync::Arc};

use serde::{Deserialize, Serialize};

/// A function with counters.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Function {
    pub file: String,
    pub name: String,
    /// Its blocks have consecutive keys.
    pub first_key: u64,
    pub blocks: Vec<Block>,
}

/// A basic block: its first line and column, its last line and column, and its number of statements.
pub type Block = [u32; 5];

/// An executable that was built with `-cover`.
#[derive(Debug)]
pub(crate) struct Build {
    /// Tells versions of the source apart.
    pub(crate) digest: u64,
    pub(crate) functions: Vec<Function>,
}

/// What some runs have reached in one build.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Profile {
    pub functions: Vec<Function>,
    /// The lowest seed that has reached each block, by its key.
    pub first_seeds: BTreeMap<u64, u64>,
}

/// The profiles of all builds, by their digests. An upgrade has two builds.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Coverage(BTreeMap<u64, Profile>);

/// The keys of the blocks that each process of one run has entered.
#[derive(Debug, Default)]
pub struct Reached(Vec<(Arc<Build>, Vec<u64>)>);

thread_local! {
    static REACHED: RefCell<Option<Reached>> = const { RefCell::new(None) };
}

/// Calls `run`, and collects the coverage of each process that ends during the call.
pub fn collect<T>(run: impl FnOnce() -> T) -> (T, Reached) {
    let outer = REACHED.replace(Some(Reached::default()));
    (run(), REACHED.replace(outer).unwrap_or_default())
}

pub(crate) fn is_collected() -> bool {
    REACHED.with_borrow(Option::is_some)
}

pub(crate) fn note(build: &Arc<Build>, keys: Vec<u64>) {
    REACHED.with_borrow_mut(|reached| {
        if let Some(reached) = reached {
            reached.0.push((Arc::clone(build), keys));
        }
    });
}

impl Coverage {
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn profiles(&self) -> impl Iterator<Item = &Profile> {
        self.0.values()
    }

    pub fn add(&mut self, seed: u64, reached: Reached) {
        for (build, keys) in reached.0 {
            let empty = || Profile { functions: build.functions.clone(), ..Profile::default() };
            let profile = self.0.entry(build.digest).or_insert_with(empty);
            for key in keys {
                profile.reach(key, seed);
            }
        }
    }

    /// Adds other runs, and returns what is new in them. Only that needs to be saved.
    #[must_use]
    pub fn merge(&mut self, mut other: Self) -> Self {
        for (digest, added) in &mut other.0 {
            let profile = self.0.entry(*digest).or_default();
            if profile.functions.is_empty() {
                profile.functions.clone_from(&added.functions);
            } else {
                added.functions.clear();
            }
            added.first_seeds.retain(|key, seed| profile.reach(*key, *seed));
        }
        other.0.retain(|_, added| !(added.functions.is_empty() && added.first_seeds.is_empty()));
        other
    }
}

impl Profile {
    /// Returns `true` if this changes the profile.
    fn reach(&mut self, key: u64, seed: u64) -> bool {
        let is_first = self.first_seeds.get(&key).is_none_or(|first| seed < *first);
        if is_first {
            self.first_seeds.insert(key, seed);
        }
        is_first
    }

    /// Returns the blocks of a function, each with the first seed that has reached it.
    pub fn blocks_of(&self, function: &Function) -> impl Iterator<Item = (Block, Option<u64>)> {
        let keys = function.first_key..=u64::MAX;
        function.blocks.iter().zip(keys).map(|(block, key)| (*block, self.first_seeds.get(&key).copied()))
    }
}
