//! Saves the progress of an exploration so that a later process can resume it. The results for each
//! block of seeds are stored as one line of a [journal](crate::command::journal).

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
    path::Path,
    slice,
    time::Duration,
};

use serde::{Deserialize, Serialize};
use wavetank_service::coverage::Coverage;
use wavetank_sim::random::{explore::Summary, run::Report};

use crate::command::{
    implementations,
    journal::{self, CHANGED, problem},
    mistake::Mistake,
};

/// The name of the file in its folder.
const FILE: &str = "explored.jsonl";

/// The results of consecutive seeds. Later versions only add fields and counters: a missing counter
/// is 0, and an unknown one is ignored.
#[derive(Debug, Serialize, Deserialize)]
pub(in crate::command) struct Stretch {
    pub(in crate::command) implementation: String,
    /// The first and the last seed of the whole exploration.
    pub(in crate::command) seeds: (u64, u64),
    /// Whether a time limit ends the exploration, and not the last seed.
    pub(in crate::command) is_timed: bool,
    /// A digest of the programs that ran; empty in files of the first versions.
    #[serde(default)]
    build: String,
    /// The number of this shard, and of all shards.
    #[serde(default)]
    pub(in crate::command) shard: Option<(u64, u64)>,
    /// The faults that were turned off.
    #[serde(default)]
    pub(in crate::command) without: Vec<String>,
    /// The fingerprint under which known failures have their rates; empty in files of earlier versions.
    #[serde(default)]
    pub(in crate::command) search: String,
    pub(in crate::command) wall: Duration,
    pub(in crate::command) summary: Summary,
    /// The code that no earlier block of this folder has reached.
    #[serde(default, skip_serializing_if = "Coverage::is_empty")]
    pub(in crate::command) code: Coverage,
}

impl Stretch {
    /// The seed after the last one of this block.
    pub(in crate::command) fn end(&self) -> u64 {
        self.summary.first_seed.saturating_add(self.summary.runs())
    }
}

/// The blocks in a folder, sorted by seed and without repetitions.
///
/// # Errors
/// When the file cannot be read.
pub(in crate::command) fn read(folder: &Path) -> Result<Vec<Stretch>, Mistake> {
    if folder.is_dir() && !folder.join(FILE).exists() {
        let why = "no exploration results in this folder: create them with `explore --output FOLDER`";
        return Err(problem(folder, why));
    }
    let mut stretches = Vec::new();
    journal::read(folder, FILE, |stretch| {
        stretches.push(stretch);
        Ok(())
    })?;
    Ok(without_repetitions(stretches))
}

/// The longest chain of blocks in which each begins where the one before it ends. Versions without
/// a lock could let two processes explore the same seeds, so a folder may contain more blocks.
fn without_repetitions(mut stretches: Vec<Stretch>) -> Vec<Stretch> {
    stretches.sort_by_key(|stretch| stretch.summary.first_seed);
    let Some(first) = stretches.first().map(|stretch| stretch.summary.first_seed) else { return stretches };
    // For each seed that can be reached, the block that leads to it.
    let mut reached = BTreeMap::from([(first, None)]);
    for (place, stretch) in stretches.iter().enumerate() {
        if reached.contains_key(&stretch.summary.first_seed) {
            reached.entry(stretch.end()).or_insert(Some(place));
        }
    }
    let mut chain = BTreeSet::new();
    let mut last = reached.last_key_value().and_then(|(_, place)| *place);
    while let Some(place) = last.filter(|place| chain.insert(*place)) {
        last = reached[&stretches[place].summary.first_seed];
    }
    let stretches = stretches.into_iter().enumerate();
    stretches.filter(|(place, _)| chain.contains(place)).map(|(_, stretch)| stretch).collect()
}

/// A file to which an exploration is written.
pub(super) struct ExplorationJournal {
    file: journal::Journal,
    next: Stretch,
}

impl ExplorationJournal {
    /// Opens the file in a folder, and creates both if necessary. Returns the results so far, and
    /// how long they took. `run` repeats a seed, unless the time is over already.
    ///
    /// # Errors
    /// When this fails, the folder contains a different exploration, or another process writes to
    /// it.
    pub(super) fn open(
        folder: &Path,
        implementation: &str,
        seeds: &RangeInclusive<u64>,
        is_timed: bool,
        shard: Option<(u64, u64)>,
        search: &str,
        run: impl Fn(u64) -> Option<Report>,
    ) -> Result<(Self, (Summary, Coverage, Duration)), Mistake> {
        let implementation = implementation.to_owned();
        let build = journal::build(slice::from_ref(&implementation))?;
        let (seeds, wall, summary) = ((*seeds.start(), *seeds.end()), Duration::ZERO, Summary::default());
        let without = implementations::known().without;
        let next = Stretch {
            implementation,
            seeds,
            is_timed,
            build,
            shard,
            without,
            search: search.to_owned(),
            wall,
            summary,
            code: Coverage::default(),
        };
        let mut stretches = Vec::new();
        let file = journal::Journal::open(folder, FILE, |kept: Stretch| {
            if kept.implementation != next.implementation || kept.seeds != seeds {
                return Err("these results are for different seeds or a different implementation: rerun \
                            the original command, or use a different folder"
                    .to_owned());
            }
            if kept.without != next.without {
                return Err(
                    "these results are for other faults: use the same --without, or a different folder"
                        .to_owned(),
                );
            }
            if !kept.build.is_empty() && kept.build != next.build {
                return Err(CHANGED.to_owned());
            }
            stretches.push(kept);
            Ok(())
        })?;
        let stretches = without_repetitions(stretches);
        let last = stretches.last().map(|kept| &kept.summary);
        if last
            .is_some_and(|summary| run(summary.first_seed).is_some_and(|run| run.hash != summary.first_hash))
        {
            let why = "the code has changed, so these seeds now produce different runs: pass a different \
                       folder to --output";
            return Err(problem(folder, why));
        }
        let (mut summary, mut wall) = (Summary::default(), Duration::ZERO);
        let mut code = Coverage::default();
        for kept in stretches {
            _ = code.merge(kept.code);
            wall += kept.wall;
            summary.append(kept.summary);
        }
        Ok((Self { file, next }, (summary, code, wall)))
    }

    /// Writes the results of the next seeds.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub(super) fn write(&mut self, summary: &Summary, code: Coverage, wall: Duration) -> Result<(), Mistake> {
        self.next.wall = wall;
        self.next.code = code;
        self.next.summary = summary.clone();
        self.file.write(&self.next)
    }
}
