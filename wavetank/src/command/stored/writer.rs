//! Stores the results of an exploration while it runs.
//!
//! Invariant: the folder has a result before the user sees it. That holds for each new failure, and for the verdict.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    path::Path,
    sync::{Mutex, PoisonError},
    time::Duration,
};

use rayon::prelude::*;
use wavetank_service::coverage::Coverage;
use wavetank_sim::{
    cluster::{Keep, event::Fingerprint},
    limits::cutoff::Cutoff,
    random::{explore::Summary, run::Inconclusive},
};

use super::{Block, FILE, Status, Stored, Task, edit_during_exploration};
use crate::{
    command::{
        build::{RunningBuild, note},
        implementations,
        journal::{Journal, problem},
        mistake::Mistake,
    },
    evidence::{Missing, Topic, Weight},
    search::{
        Findings,
        seeds::{Runs, Seeds, TakenOver},
    },
    tested::Tested,
};

/// How many seeds each thread runs between two writes, if they all pass.
const SEEDS_PER_THREAD: u64 = 32;

/// A file to which an exploration is written.
pub(in crate::command) struct ExplorationJournal {
    file: Journal,
    build: RunningBuild,
    /// The runs that are not written yet.
    next: Block,
    /// The seed after those that are written.
    next_seed: u64,
    /// The later seeds whose failures are written or in `next`.
    ahead: BTreeSet<u64>,
    /// What the last line says, if it is of an exploration like this one.
    written_status: Option<Status>,
    /// The hashes of the runs of the present batch, by seed.
    hashes: Mutex<BTreeMap<u64, Fingerprint>>,
}

impl ExplorationJournal {
    /// Opens the file in a folder, and creates both if necessary. Returns the results so far. A sample of them is
    /// repeated, unless the cutoff comes first.
    ///
    /// # Errors
    /// When this fails, the folder contains a different exploration, or another process writes to
    /// it.
    pub(in crate::command) fn open(
        folder: &Path,
        tested: &Tested,
        mut build: RunningBuild,
        seeds: &Seeds,
        shard: Option<(u64, u64)>,
        cutoff: &Cutoff,
    ) -> Result<(Self, Stored), Mistake> {
        let task = Task {
            implementation: tested.name().to_owned(),
            seeds: (*seeds.range.start(), *seeds.range.end()),
            is_timed: seeds.until.is_some(),
            shard,
            without: tested.model.turned_off.clone(),
            rules: implementations::rules(),
            has_unknown_code: build.has_unknown_code(),
            search: seeds.fingerprint(tested),
        };
        let mut stored = Stored::default();
        let file = Journal::open(folder, FILE, |block| stored.add(block))?;
        if stored.builds.is_empty() {
            stored = Stored { next_seed: task.seeds.0, ..Stored::default() };
        }
        check_same(&stored, &task, &mut build).map_err(|why| problem(folder, &why))?;
        let repeated = repeat_sample(&stored, tested, cutoff).map_err(|why| problem(folder, &why))?;
        if let results @ 1.. = stored.runs.summary.runs() {
            let (folder, has_unseen_inputs) = (folder.display().to_string(), build.has_unseen_inputs);
            let taken_over = TakenOver { folder, results, repeated, has_unseen_inputs };
            // The summary repeats this, but may be hours away.
            note(&taken_over.line());
            stored.runs.taken_over = Some(taken_over);
        }
        build.announce_obstacle();
        let is_alike = stored.task.as_ref().is_some_and(|last| last.is_timed == task.is_timed);
        let journal = Self {
            file,
            next: Block { task, build: build.build.digest.clone(), ..Block::default() },
            build,
            hashes: Mutex::default(),
            next_seed: stored.next_seed,
            ahead: stored.runs.ahead.keys().copied().collect(),
            written_status: (is_alike && !stored.has_gap).then(|| stored.status.clone()),
        };
        Ok((journal, stored))
    }

    /// Remembers the hash of a run, which may become part of the sample.
    pub(in crate::command) fn note_run(&self, seed: u64, hash: Fingerprint) {
        self.hashes.lock().unwrap_or_else(PoisonError::into_inner).insert(seed, hash);
    }

    /// Adds the results of the next seeds, or of an earlier one that the host had ended. The next block will have them.
    pub(in crate::command) fn add(&mut self, summary: &Summary, code: Coverage, wall: Duration) {
        let hashes = mem::take(self.hashes.get_mut().unwrap_or_else(PoisonError::into_inner));
        // The seeds after one that was cut off are not in the summary.
        let seeds = summary.first_seed..summary.first_seed.saturating_add(summary.runs());
        let has_passed =
            |seed: u64| summary.failed.iter().chain(&summary.inconclusive).all(|other| other.seed != seed);
        for (seed, hash) in hashes.range(seeds).filter(|(seed, _)| has_passed(**seed)) {
            self.next.sample.add(*seed, *hash);
        }
        self.next.ended_by_host.extend(summary.ended_by_host().map(|outcome| outcome.seed));
        if 0 < summary.runs() && summary.first_seed < self.next_seed {
            self.next.repeated.push(summary.clone());
        } else {
            self.next.summary.append(summary.clone());
        }
        _ = self.next.code.merge(code);
        self.next.wall += wall;
    }

    /// Writes a block if there are enough results, or if any of the `runs` is about to be reported.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub(in crate::command) fn save(&mut self, runs: &Runs, has_news: bool) -> Result<(), Mistake> {
        let new_ahead = runs.ahead.values().filter(|outcome| self.ahead.insert(outcome.seed));
        self.next.ahead.extend(new_ahead.cloned());
        let is_full = SEEDS_PER_THREAD * rayon::current_num_threads() as u64 <= self.next.summary.runs();
        if has_news || is_full || !self.next.repeated.is_empty() { self.flush() } else { Ok(()) }
    }

    /// Writes the results that were added.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub(in crate::command) fn flush(&mut self) -> Result<(), Mistake> {
        if !self.next.has_results() {
            return Ok(());
        }
        self.next.files = self.build.new_files();
        self.next.host_files = self.build.new_host_files();
        self.write(Status {
            has_time_left: self.next.task.is_timed,
            awaits_conclusion: true,
            ..Status::default()
        })
    }

    /// Adds what only the build shows to the findings, and writes how the exploration has ended.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub(in crate::command) fn conclude(&mut self, found: &mut Findings) -> Result<(), Mistake> {
        let Some(runs) = &found.runs else { return Ok(()) };
        // A merge may have other known failures.
        let own = found.evidence.without(Topic::KnownFailure);
        let objections = |weight| {
            let lacks = own.missing().filter(Missing::is_objection).map(|missing| missing.lack);
            lacks.filter(|lack| lack.weight == weight).map(ToString::to_string).collect()
        };
        let status = Status {
            has_time_left: self.next.task.is_timed && runs.is_interrupted,
            awaits_conclusion: false,
            unfinished: runs.unfinished.clone(),
            doubts: objections(Weight::Doubt),
            refused_features: objections(Weight::Failure),
        };
        if let Some(path) = &self.build.edited {
            let doubt = Inconclusive::IncompleteResults.because(edit_during_exploration(path));
            found.evidence.doubts(Topic::Build, path, doubt);
        }
        if self.written_status.as_ref() == Some(&status) { Ok(()) } else { self.write(status) }
    }

    fn write(&mut self, status: Status) -> Result<(), Mistake> {
        let empty =
            Block { task: self.next.task.clone(), build: self.next.build.clone(), ..Block::default() };
        let mut block = Block { status, ..mem::replace(&mut self.next, empty) };
        // A block without runs has its place too, so that a gap before it is noticed.
        block.summary.first_seed = self.next_seed;
        self.next_seed = self.next_seed.saturating_add(block.summary.runs());
        self.file.write(&block)?;
        self.written_status = Some(block.status);
        Ok(())
    }
}

/// Repeats some stored runs, and returns how many have ended before the cutoff.
fn repeat_sample(stored: &Stored, tested: &Tested, cutoff: &Cutoff) -> Result<u64, String> {
    let mut hashes = stored.sample.hashes();
    // This run may have failed, so a folder without a passing run has one too.
    hashes.extend(stored.late_run.map(|(seed, hash)| (seed, hash.to_string())));
    let repeat = |(seed, hash): (&u64, &String)| {
        let run = cutoff.apply(|| tested.run(*seed, Keep::default()));
        let run = run.filter(|run| !run.verdict.is_ended_by_host())?;
        Some((*seed, run.hash.to_string() == *hash))
    };
    let repeated: Vec<_> = hashes.par_iter().filter_map(repeat).collect();
    match repeated.iter().find(|(_, is_same)| !is_same) {
        Some((seed, _)) => Err(format!(
            "the code has changed, so seed {seed} now produces a different run: pass a different folder to --output"
        )),
        None => Ok(repeated.len() as u64),
    }
}

/// Fails unless the stored results are of this task and build.
fn check_same(stored: &Stored, task: &Task, build: &mut RunningBuild) -> Result<(), String> {
    let Some(earlier) = &stored.task else { return Ok(()) };
    if earlier.implementation != task.implementation {
        let name = &earlier.implementation;
        return Err(format!(
            "these results are for {name}: rerun the original command, or use a different folder"
        ));
    }
    if earlier.seeds != task.seeds {
        let (first, last) = earlier.seeds;
        return Err(format!(
            "these results are for different seeds, from {first} to {last}: rerun the original command, or use a \
             different folder"
        ));
    }
    if earlier.without != task.without {
        return Err(
            "these results are for other faults: use the same --without, or a different folder".to_owned()
        );
    }
    if earlier.rules != task.rules {
        let flags = earlier.rules.words();
        let stored = if flags.is_empty() { "no --allow-deviation or --enforce" } else { flags.trim_start() };
        return Err(format!("these results are for other rules: use {stored}, or a different folder"));
    }
    stored.builds.iter().try_for_each(|earlier| build.resume(earlier))
}
