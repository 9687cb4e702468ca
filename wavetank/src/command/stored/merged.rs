//! Adds up the results in several folders, and finds out whether they belong together.

use std::{
    collections::BTreeSet,
    mem,
    ops::Range,
    path::{Path, PathBuf},
};

use wavetank_service::coverage::Coverage;

use super::{Status, Stored, Task, edit_during_exploration};
use crate::{
    command::{
        build::{Build, unknown_code, unknown_file},
        journal::problem,
        mistake::Mistake,
    },
    search::seeds::Runs,
};

#[derive(Default)]
pub(in crate::command) struct Merged {
    /// That of each folder, in the order of their seeds.
    pub(in crate::command) tasks: Vec<Task>,
    pub(in crate::command) runs: Runs,
    pub(in crate::command) code: Coverage,
    /// The different builds, each with its first folder.
    pub(in crate::command) builds: Vec<(Build, PathBuf)>,
    /// What the explorations have concluded.
    pub(in crate::command) statuses: Vec<Status>,
    /// Whether a version without fingerprints of searches has saved any failures.
    pub(in crate::command) has_early_failures: bool,
    /// The host's files that differ between the folders.
    differing_host_files: BTreeSet<String>,
    /// The folders in which nothing is stored yet.
    empty: Vec<PathBuf>,
    /// Those whose exploration has run all its seeds, but has no verdict.
    unconcluded: Vec<PathBuf>,
    /// The consecutive seeds of each folder.
    seeds: Vec<Range<u64>>,
}

impl Merged {
    /// # Errors
    /// When a folder cannot be read, or the explorations do not belong together.
    pub(in crate::command) fn read(folders: &[PathBuf]) -> Result<Self, Mistake> {
        let mut merged = Self::default();
        let mut parts = Vec::new();
        for folder in folders {
            if !folder.is_dir() {
                return Err(problem(
                    folder,
                    "this is not a folder: pass the FOLDER of `explore --output FOLDER`",
                ));
            }
            let mut stored = Stored::read(folder)?;
            let Some(task) = stored.task.take() else {
                merged.empty.push(folder.clone());
                continue;
            };
            // A time limit may have ended a shard before its first run.
            if stored.runs.summary.runs() == 0 && stored.runs.ahead.is_empty() {
                merged.empty.push(folder.clone());
            }
            // These two are large, and their order does not matter.
            _ = merged.code.merge(mem::take(&mut stored.code));
            merged.runs.summary.condensed.append(mem::take(&mut stored.runs.summary.condensed));
            parts.push((task, stored, folder));
        }
        if let Some(folder) = merged.empty.first().filter(|_| parts.is_empty()) {
            let why = "no exploration results in this folder: create them with `explore --output FOLDER`";
            return Err(problem(folder, why));
        }
        parts.sort_by_key(|(task, ..)| task.seeds.0);
        let mut first_free = 0;
        for (task, stored, folder) in parts {
            let first = merged.tasks.first().unwrap_or(&task);
            first.check_alike(&task).map_err(|why| problem(folder, why))?;
            if task.seeds.0 < first_free {
                let why = format!(
                    "the seeds in this folder overlap with another folder from seed {} on: merge only one of them",
                    task.seeds.0
                );
                return Err(problem(folder, &why));
            }
            first_free =
                stored.runs.ahead.keys().next_back().map_or(stored.next_seed, |last| last.saturating_add(1));
            merged.add(task, stored, folder);
        }
        merged.runs.wanted = merged.wanted();
        Ok(merged)
    }

    fn add(&mut self, task: Task, stored: Stored, folder: &Path) {
        let Stored { mut runs, builds, status, next_seed, .. } = stored;
        let ahead = runs.take_ahead();
        runs.summary.append(ahead);
        self.has_early_failures |= task.search.is_empty() && !runs.summary.failed.is_empty();
        self.runs.summary.append(runs.summary);
        self.runs.wall += runs.wall;
        self.runs.is_interrupted |= runs.is_interrupted;
        self.runs.unfinished.extend(runs.unfinished);
        for build in builds {
            let differing = self.builds.iter().filter_map(|(known, _)| known.differing_host_file(&build));
            self.differing_host_files.extend(differing.cloned());
            if !self.builds.iter_mut().any(|(known, _)| known.add(&build)) {
                self.builds.push((build, folder.to_owned()));
            }
        }
        if status.awaits_conclusion && !runs.is_interrupted {
            self.unconcluded.push(folder.to_owned());
        }
        self.seeds.push(task.seeds.0..next_seed);
        self.statuses.push(status);
        self.tasks.push(task);
    }

    /// The number of seeds that were requested; `None` if only time limited each exploration.
    fn wanted(&self) -> Option<u64> {
        self.tasks.iter().find(|task| !task.is_endless())?;
        // An exploration without a number of seeds has left none out.
        let wanted = |(task, run): (&Task, &Range<u64>)| {
            if task.is_endless() { run.end - run.start } else { task.count() }
        };
        Some(self.tasks.iter().zip(&self.seeds).map(wanted).fold(0, u64::saturating_add))
    }

    pub(in crate::command) fn shards(&self) -> BTreeSet<(u64, u64)> {
        self.tasks.iter().filter_map(|task| task.shard).collect()
    }

    /// The first seed of the second half of the runs. The seeds of different shards may lie far apart.
    pub(in crate::command) fn middle_seed(&self) -> u64 {
        let runs = self.seeds.iter().map(|seeds| seeds.end - seeds.start).sum::<u64>();
        self.seeds.iter().cloned().flatten().nth(runs.div_ceil(2) as usize).unwrap_or(u64::MAX)
    }

    /// Says which folders have no results or no verdict, and which shards have no folder.
    pub(in crate::command) fn missing_results(&self) -> Vec<String> {
        let mut texts = Vec::from_iter(self.empty.iter().map(|folder| {
            format!("{} has no results yet. Wait for its exploration, or run it again", folder.display())
        }));
        texts.extend(self.unconcluded.iter().map(|folder| {
            format!(
                "the exploration in {} has run its seeds, but has no verdict yet. Wait for it, or run it again to \
                 resume it",
                folder.display()
            )
        }));
        if let Some((number, of)) = self.missing_shard() {
            texts.push(format!(
                "shard {number}/{of} of an exploration is missing, or has other seeds. Run it with the same seeds and --shard \
                 {number}/{of}, and merge all folders"
            ));
        }
        texts
    }

    /// The first shard that is missing. Folders of several explorations can be merged, and each has to be whole.
    fn missing_shard(&self) -> Option<(u64, u64)> {
        // The next shard of the exploration so far, and its first seed.
        let mut awaited = None;
        for Task { shard, seeds: (first, last), .. } in &self.tasks {
            let (number, of) = shard.unwrap_or((1, 1));
            match awaited {
                Some((shard, seed)) if (shard, seed) != ((number, of), *first) => return Some(shard),
                None if 1 < number => return Some((1, of)),
                _ => awaited = (number < of).then(|| ((number + 1, of), last.saturating_add(1))),
            }
        }
        awaited.map(|(shard, _)| shard)
    }

    /// Points out a file that may belong to the system or to the implementation, if the folders disagree on it.
    pub(in crate::command) fn different_hosts(&self) -> Option<String> {
        let path = self.differing_host_files.first()?;
        Some(format!(
            "the runs of these folders have read different versions of {path}. If that file configures the \
             implementation, merge only the folders of one version"
        ))
    }

    /// Says why the code of the runs is not known, if so.
    fn unknown_code(&self) -> Option<String> {
        let opaque = self.tasks.iter().find(|task| task.has_unknown_code);
        let file = self.builds.iter().find_map(|(build, _)| build.unknown_file());
        opaque.map(|task| unknown_code(&task.implementation)).or_else(|| file.map(|path| unknown_file(path)))
    }

    /// Says why these results cannot pass, if they may come from several builds.
    pub(in crate::command) fn mixed_builds(&self) -> Option<String> {
        if let Some(path) = self.builds.iter().find_map(|(build, _)| build.edited_file()) {
            return Some(edit_during_exploration(path));
        }
        let [(first, _), _, ..] = &self.builds[..] else {
            let reason = self.unknown_code().filter(|_| 1 < self.tasks.len())?;
            return Some(format!("these folders may be of different builds. {reason}"));
        };
        let named = self.builds.iter().map(|(build, folder)| {
            let other_file = first.differing_file(build).map(|path| format!(" with another {path}"));
            format!("{}{} in {}", build.name(), other_file.unwrap_or_default(), folder.display())
        });
        Some(format!(
            "these results add up different builds, so none has passed all seeds: {}. Merge the folders of one \
             build",
            Vec::from_iter(named).join(", ")
        ))
    }
}
