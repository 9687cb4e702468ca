//! Reads the results that an exploration has stored in a folder, for `merge` and to resume it. The results for each
//! block of seeds are one line of a [journal](crate::command::journal), which [`writer`] writes.
//!
//! Blocks are added up as they are read, so the memory does not grow with their number.
//!
//! Invariant: a stored failure is never dropped. A block counts only if it begins where the previous one has ended.
//! After a gap, its failures are kept as [ahead](Runs::ahead) of the other runs. A run that the host has ended is no
//! failure, and a later block may replace it.

mod sample;
pub(super) mod writer;
pub(super) mod merged;
#[cfg(test)]
mod tests;

use std::{collections::BTreeMap, path::Path, time::Duration};

use serde::{Deserialize, Serialize};
use wavetank_service::coverage::Coverage;
use wavetank_sim::{
    checking::checks::FailureCause,
    cluster::event::Fingerprint,
    random::{
        explore::{Outcome, Summary},
        run::{Inconclusive, Verdict},
    },
};

use super::{build::Build, journal, mistake::Mistake, rules::RuleFlags};
use crate::search::seeds::Runs;
use sample::Sample;

/// The name of the file in its folder.
const FILE: &str = "explored.jsonl";

/// What an exploration was asked to do.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Task {
    pub(super) implementation: String,
    /// The first and the last seed of the whole exploration.
    pub(super) seeds: (u64, u64),
    /// Whether a time limit ends the exploration, and not the last seed.
    pub(super) is_timed: bool,
    /// The number of this shard, and of all shards.
    #[serde(default)]
    pub(super) shard: Option<(u64, u64)>,
    /// The faults that were turned off.
    #[serde(default)]
    pub(super) without: Vec<String>,
    /// The rules that the command line has allowed and enforced.
    #[serde(default)]
    pub(super) rules: RuleFlags,
    /// Whether the implementation may have code that its build does not cover.
    #[serde(default)]
    has_unknown_code: bool,
    /// The fingerprint under which known failures have their rates; empty in files of earlier versions.
    #[serde(default)]
    pub(super) search: String,
}

/// What the verdict depends on, in addition to the runs. Only that of the last line counts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Status {
    /// Whether the exploration has a time limit, and has not reached it. Earlier versions did not record this.
    has_time_left: bool,
    /// Whether the exploration has yet to write its concluding line. The trials of features come after the last seed,
    /// and may raise doubts. Earlier versions did not record this.
    awaits_conclusion: bool,
    /// See [`Runs::unfinished`].
    unfinished: Vec<(u64, Duration)>,
    /// The texts of the lacks that make the exploration inconclusive.
    pub(super) doubts: Vec<String>,
    /// The texts of those that make it fail.
    pub(super) refused_features: Vec<String>,
}

/// The results of consecutive seeds, of which there may be none. Later versions only add fields and counters: a
/// missing counter is 0, and an unknown one is ignored.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Block {
    #[serde(flatten)]
    task: Task,
    /// The digest of the [`Build`]; empty in files of the first versions.
    #[serde(default)]
    build: String,
    /// Its files that no earlier block of this folder has read.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    files: Vec<BTreeMap<String, u64>>,
    /// The same for its [`Build::host_files`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    host_files: BTreeMap<String, u64>,
    wall: Duration,
    summary: Summary,
    /// See [`Runs::ahead`].
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    ahead: Vec<Outcome>,
    /// The seeds in `summary` and `repeated` that the host has ended. A stored verdict has only its message.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    ended_by_host: Vec<u64>,
    /// The new results of such seeds of earlier blocks, with one summary for each.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    repeated: Vec<Summary>,
    #[serde(default, skip_serializing_if = "Sample::is_empty")]
    sample: Sample,
    /// The code that no earlier block of this folder has reached.
    #[serde(default, skip_serializing_if = "Coverage::is_empty")]
    code: Coverage,
    #[serde(default)]
    status: Status,
}

impl Block {
    fn has_results(&self) -> bool {
        0 < self.summary.runs() || !self.ahead.is_empty() || !self.repeated.is_empty()
    }

    /// Gives the runs that the host has ended their verdict. The first release stored them as failures.
    fn recognise_ended_runs(&mut self) {
        let summaries = self.repeated.iter_mut().chain([&mut self.summary]);
        for summary in summaries {
            for Outcome { seed, verdict, .. } in summary.last_outcomes_mut() {
                match verdict {
                    Verdict::Fail(violation) => *verdict = Verdict::of_violation(violation.clone()),
                    Verdict::Inconclusive(doubt) if self.ended_by_host.contains(seed) => {
                        doubt.reason = Inconclusive::EndedByHost;
                    }
                    Verdict::Pass | Verdict::Inconclusive(_) => (),
                }
            }
            let is_ended = |outcome: &mut Outcome| outcome.verdict.is_ended_by_host();
            summary.inconclusive.extend(summary.failed.extract_if(.., is_ended));
            summary.inconclusive.sort_by_key(|outcome| outcome.seed);
        }
        // The search has yet to reach these seeds.
        self.ahead.retain(|outcome| outcome.cause() != Some(&FailureCause::Host));
    }
}

/// The reason why the results of one exploration cannot pass.
fn edit_during_exploration(path: &str) -> String {
    format!("{path} was changed during the exploration, so no build has passed all seeds. Use a new folder")
}

/// All the results in a folder.
#[derive(Default)]
pub(super) struct Stored {
    /// That of the last line. `None` if there is no line.
    pub(super) task: Option<Task>,
    pub(super) runs: Runs,
    pub(super) code: Coverage,
    /// There are several if the code was edited during the exploration, and none if there are no results.
    pub(super) builds: Vec<Build>,
    pub(super) status: Status,
    /// The seed after the consecutive ones.
    pub(super) next_seed: u64,
    /// Whether a block before the last line is missing.
    has_gap: bool,
    /// A late seed, and the hash that its run must have again.
    late_run: Option<(u64, Fingerprint)>,
    sample: Sample,
}

impl Task {
    pub(super) fn count(&self) -> u64 {
        self.seeds.1.saturating_sub(self.seeds.0).saturating_add(1)
    }

    /// Whether only time limits the exploration. Its shards then divide all seeds up to the highest among themselves.
    fn is_endless(&self) -> bool {
        let (number, of) = self.shard.unwrap_or((1, 1));
        // The sizes of two shards differ by one seed at most.
        let in_later_shards = of.saturating_sub(number).saturating_mul(self.count().saturating_add(1));
        self.is_timed && u64::MAX - 1 <= self.seeds.1.saturating_add(in_later_shards)
    }

    /// Fails if the runs of the two cannot be added up.
    pub(super) fn check_alike(&self, other: &Self) -> Result<(), &'static str> {
        if self.implementation != other.implementation {
            return Err("these results are for a different implementation");
        }
        if self.without != other.without {
            return Err("these results are for other faults: merge only folders with the same --without");
        }
        if self.rules != other.rules {
            return Err(
                "these results are for other rules: merge only folders with the same --allow-deviation \
                        and --enforce",
            );
        }
        Ok(())
    }
}

impl Stored {
    /// Reads a folder, also while an exploration writes to it.
    ///
    /// # Errors
    /// When the file cannot be read.
    pub(super) fn read(folder: &Path) -> Result<Self, Mistake> {
        let mut stored = Self::default();
        // An exploration creates its folder first.
        if folder.is_dir() && matches!(wavetank_fs::exists(folder.join(FILE)), Ok(false)) {
            return Ok(stored);
        }
        journal::read(folder, FILE, |block| stored.add(block))?;
        Ok(stored)
    }

    fn add(&mut self, mut block: Block) -> Result<(), String> {
        block.recognise_ended_runs();
        let has_results = block.has_results();
        let Block {
            task,
            build,
            files,
            host_files,
            wall,
            summary,
            ahead,
            repeated,
            sample,
            code,
            status,
            ..
        } = block;
        match &self.task {
            Some(earlier) if !self.builds.is_empty() => earlier.check_alike(&task)?,
            // An attempt without results does not bind the folder.
            _ => self.next_seed = task.seeds.0,
        }
        if has_results {
            Build { digest: build, files, host_files }.add_to(&mut self.builds);
        }
        _ = self.code.merge(code);
        self.has_gap = self.next_seed < summary.first_seed;
        self.keep_ahead(ahead);
        repeated.into_iter().for_each(|again| self.repeat(again));
        if summary.first_seed == self.next_seed {
            self.sample.merge(sample);
            self.append(summary, wall);
        } else {
            // It is behind a damaged line. Or it is a repetition, since versions without a lock could run side by side.
            self.keep_ahead(summary.failed);
        }
        self.runs.unfinished.clone_from(&status.unfinished);
        let has_used_time = task.is_timed && !status.has_time_left && !self.has_gap;
        self.runs.is_interrupted = self.runs.summary.runs() < task.count() && !has_used_time;
        self.task = Some(task);
        self.status = status;
        Ok(())
    }

    fn keep_ahead(&mut self, failed: Vec<Outcome>) {
        let later = failed.into_iter().filter(|outcome| self.next_seed <= outcome.seed);
        self.runs.ahead.extend(later.map(|outcome| (outcome.seed, outcome)));
    }

    fn repeat(&mut self, again: Summary) {
        if again.first_seed < self.next_seed {
            self.runs.summary.repeat(again);
        } else {
            // The first attempt is behind a damaged line.
            self.keep_ahead(again.failed);
        }
    }

    fn append(&mut self, summary: Summary, wall: Duration) {
        let is_first_ended = summary.ended_by_host().any(|outcome| outcome.seed == summary.first_seed);
        if summary.failed.iter().any(|outcome| outcome.cause() == Some(&FailureCause::Nondeterminism)) {
            (self.late_run, self.sample) = (None, Sample::default());
        } else if 0 < summary.runs() && !is_first_ended {
            self.late_run = Some((summary.first_seed, summary.first_hash));
        }
        self.next_seed = self.next_seed.saturating_add(summary.runs());
        self.runs.ahead = self.runs.ahead.split_off(&self.next_seed);
        self.runs.wall += wall;
        self.runs.summary.append(summary);
        self.runs.summary.condense();
    }
}
