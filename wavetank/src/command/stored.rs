//! Saves the progress of an exploration so that a later process can resume it. The results for each
//! block of seeds are stored as one line of a [journal](crate::command::journal).

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    slice,
    time::Duration,
};

use serde::{Deserialize, Serialize};
use wavetank_service::coverage::Coverage;
use wavetank_sim::{cluster::Keep, limits::cutoff::Cutoff, random::explore::Summary};

use super::{
    build::Build,
    journal::{self, CHANGED, problem},
    mistake::Mistake,
};
use crate::{
    search::seeds::{Runs, Seeds},
    tested::Tested,
};

/// How many seeds each thread runs between two writes.
const SEEDS_PER_THREAD: u64 = 32;

/// The name of the file in its folder.
const FILE: &str = "explored.jsonl";

/// The results of consecutive seeds. Later versions only add fields and counters: a missing counter
/// is 0, and an unknown one is ignored.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(super) struct Stretch {
    pub(super) implementation: String,
    /// The first and the last seed of the whole exploration.
    pub(super) seeds: (u64, u64),
    /// Whether a time limit ends the exploration, and not the last seed.
    pub(super) is_timed: bool,
    /// The digest of the [`Build`]; empty in files of the first versions.
    #[serde(default)]
    build: String,
    /// Its files that no earlier block of this folder has read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    files: Vec<BTreeMap<String, u64>>,
    /// The number of this shard, and of all shards.
    #[serde(default)]
    pub(super) shard: Option<(u64, u64)>,
    /// The faults that were turned off.
    #[serde(default)]
    pub(super) without: Vec<String>,
    /// The fingerprint under which known failures have their rates; empty in files of earlier versions.
    #[serde(default)]
    pub(super) search: String,
    pub(super) wall: Duration,
    pub(super) summary: Summary,
    /// The code that no earlier block of this folder has reached.
    #[serde(default, skip_serializing_if = "Coverage::is_empty")]
    pub(super) code: Coverage,
}

impl Stretch {
    pub(super) fn build(&self) -> Build {
        Build { digest: self.build.clone(), files: self.files.clone() }
    }

    /// The seed after the last one of this block.
    pub(super) fn end(&self) -> u64 {
        self.summary.first_seed.saturating_add(self.summary.runs())
    }
}

/// The blocks in a folder, sorted by seed and without repetitions.
///
/// # Errors
/// When the file cannot be read.
pub(super) fn read(folder: &Path) -> Result<Vec<Stretch>, Mistake> {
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

/// Adds up blocks that are sorted by seed.
pub(super) fn add_up(stretches: impl IntoIterator<Item = Stretch>) -> (Runs, Coverage) {
    let mut runs = Runs::default();
    let mut code = Coverage::default();
    for stretch in stretches {
        _ = code.merge(stretch.code);
        runs.wall += stretch.wall;
        runs.summary.append(stretch.summary);
    }
    (runs, code)
}

/// A file to which an exploration is written.
pub(super) struct ExplorationJournal {
    file: journal::Journal,
    /// With the files that the folder has listed.
    build: Build,
    /// The runs that are not written yet.
    next: Stretch,
}

impl ExplorationJournal {
    /// Opens the file in a folder, and creates both if necessary. Returns the blocks so far. One seed of them is
    /// repeated, unless the cutoff comes first.
    ///
    /// # Errors
    /// When this fails, the folder contains a different exploration, or another process writes to
    /// it.
    pub(super) fn open(
        folder: &Path,
        tested: &Tested,
        mut build: Build,
        seeds: &Seeds,
        shard: Option<(u64, u64)>,
        cutoff: &Cutoff,
    ) -> Result<(Self, Vec<Stretch>), Mistake> {
        let next = Stretch {
            implementation: tested.name().to_owned(),
            seeds: (*seeds.range.start(), *seeds.range.end()),
            is_timed: seeds.until.is_some(),
            build: build.digest.clone(),
            shard,
            without: tested.model.turned_off.clone(),
            search: seeds.fingerprint(tested),
            ..Stretch::default()
        };
        let mut stretches = Vec::new();
        let file = journal::Journal::open(folder, FILE, |kept: Stretch| {
            if kept.implementation != next.implementation || kept.seeds != next.seeds {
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
            if !kept.build.is_empty() && !build.add(&kept.build()) {
                return Err(CHANGED.to_owned());
            }
            stretches.push(kept);
            Ok(())
        })?;
        if let Some(changed) = build.changed_file(slice::from_ref(&next.implementation)) {
            return Err(problem(folder, &format!("{changed} differs now: {CHANGED}")));
        }
        let stretches = without_repetitions(stretches);
        // wavetank cannot see which files a program behind the pipe reads.
        let has_changed = |last: &Stretch| {
            let run = cutoff.apply(|| tested.run(last.summary.first_seed, Keep::default()));
            run.is_some_and(|run| run.hash != last.summary.first_hash)
        };
        if stretches.last().is_some_and(has_changed) {
            let why = "the code has changed, so these seeds now produce different runs: pass a different \
                       folder to --output";
            return Err(problem(folder, why));
        }
        Ok((Self { file, build, next }, stretches))
    }

    /// Adds the results of the next seeds, and writes a block if there are enough.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub(super) fn add(&mut self, summary: &Summary, code: Coverage, wall: Duration) -> Result<(), Mistake> {
        self.next.summary.append(summary.clone());
        _ = self.next.code.merge(code);
        self.next.wall += wall;
        let is_full = SEEDS_PER_THREAD * rayon::current_num_threads() as u64 <= self.next.summary.runs();
        if is_full { self.write() } else { Ok(()) }
    }

    /// Writes the results that were added.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub(super) fn write(&mut self) -> Result<(), Mistake> {
        if self.next.summary.runs() == 0 {
            return Ok(());
        }
        self.next.files = self.build.update(slice::from_ref(&self.next.implementation)).files;
        let written = self.file.write(&self.next);
        let Stretch { summary, code, wall, .. } = &mut self.next;
        (*summary, *code, *wall) = Default::default();
        written
    }
}
