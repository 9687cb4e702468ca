//! Reports which statements of a Go service have run.

use std::{cmp::Reverse, collections::BTreeMap, fmt::Write as _, path::PathBuf};

use clap::Args;
use serde::Serialize;
use wavetank_service::coverage::{Coverage, Profile};

use crate::{
    command::{files, findings::Section, invocation, mistake::Mistake, render::count},
    files::output::{OutputKind, PROFILE_MARK},
};

/// Seeds that add less than one in this many statements are not worth their time.
const NEGLIGIBLE: u64 = 50;
pub(super) fn how_to_count() -> String {
    format!("build the Go service with `{} go build -cover`", invocation::command())
}

#[derive(Debug, Default, Args)]
pub(in crate::command) struct CoverageFile {
    /// Write a profile for `go tool cover`. Needs a Go service that was built with -cover
    #[arg(long, value_name = "FILE", value_parser = files::written_file(OutputKind::Profile))]
    pub(in crate::command) coverage: Option<PathBuf>,
}

impl CoverageFile {
    /// Fails if a profile is wanted, but the number of builds with counters does not allow one.
    pub(in crate::command) fn check(&self, builds: usize) -> Result<(), Mistake> {
        match (&self.coverage, builds) {
            (None, _) | (_, 1) => Ok(()),
            (_, 0) => {
                Err(Mistake::with_advice("--coverage needs runs with coverage counters", how_to_count()))
            }
            _ => Err(Mistake::with_advice(
                "a profile cannot combine different sources",
                "build only one version with -cover",
            )),
        }
    }

    pub(in crate::command) fn write(&self, coverage: &Coverage) -> Result<(), Mistake> {
        self.check(coverage.profiles().count())?;
        let (Some(path), Some(profile)) = (&self.coverage, coverage.profiles().next()) else { return Ok(()) };
        let mut text = format!("{PROFILE_MARK}\n");
        for function in &profile.functions {
            for ([line, column, last_line, last_column, statements], seed) in profile.blocks_of(function) {
                let has_run = u8::from(seed.is_some());
                _ = writeln!(
                    text,
                    "{}:{line}.{column},{last_line}.{last_column} {statements} {has_run}",
                    function.file
                );
            }
        }
        files::write(OutputKind::Profile, path, &text)
    }
}

#[derive(Clone, Copy, Default, Serialize)]
struct Share {
    statements: u64,
    reached: u64,
}

impl Share {
    fn add(&mut self, statements: u64, has_run: bool) {
        self.statements += statements;
        self.reached += if has_run { statements } else { 0 };
    }

    fn text(self) -> String {
        let permille = 1_000 * self.reached / self.statements.max(1);
        format!("{}.{}% of {}", permille / 10, permille % 10, count(self.statements, "statement"))
    }
}

#[derive(Serialize)]
struct UnusedFunction<'p> {
    name: &'p str,
    file: &'p str,
    line: u32,
    statements: u64,
}

/// The figures of one build.
#[derive(Default, Serialize)]
pub(super) struct CodeReport<'p> {
    #[serde(flatten)]
    total: Share,
    /// The statements that only the second half of the seeds has reached.
    reached_late: u64,
    files: BTreeMap<&'p str, Share>,
    /// The largest come first.
    never_ran: Vec<UnusedFunction<'p>>,
}

/// A folder and a name nearly always identify a file.
fn short(file: &str) -> &str {
    file.rmatch_indices('/').nth(1).map_or(file, |(slash, _)| &file[slash + 1..])
}

impl<'p> CodeReport<'p> {
    pub(super) fn of(profile: &'p Profile, middle_seed: u64) -> Self {
        let mut report = Self::default();
        for function in &profile.functions {
            let mut own = Share::default();
            let of_file = report.files.entry(&function.file).or_default();
            for ([.., statements], seed) in profile.blocks_of(function) {
                for share in [&mut own, &mut *of_file, &mut report.total] {
                    share.add(statements.into(), seed.is_some());
                }
                if seed.is_some_and(|seed| middle_seed <= seed) {
                    report.reached_late += u64::from(statements);
                }
            }
            if own.reached == 0 && 0 < own.statements {
                let [line, ..] = function.blocks[0];
                report.never_ran.push(UnusedFunction {
                    name: &function.name,
                    file: &function.file,
                    line,
                    statements: own.statements,
                });
            }
        }
        report.never_ran.sort_by_key(|function| Reverse(function.statements));
        report
    }

    pub(super) fn section(&self, runs: u64, rows: usize) -> Section {
        let heading = format!("code coverage: {}", self.total.text());
        let brief = format!("{heading}; {} never ran", count(self.never_ran.len() as u64, "function"));
        let mut lines = Vec::new();
        if 1 < runs {
            let advice = if self.reached_late * NEGLIGIBLE <= self.total.reached {
                "more seeds add little code, but new operations and settings may"
            } else {
                "more seeds still add coverage"
            };
            lines.push(format!(
                "the second half of the seeds added {}: {advice}",
                count(self.reached_late, "statement")
            ));
        }
        let mut files = Vec::from_iter(&self.files);
        files.sort_by_key(|(_, share)| Reverse(share.statements));
        lines.push(format!("{}, largest first:", count(files.len() as u64, "file")));
        for (file, share) in files.iter().take(rows) {
            lines.push(format!("  {}: {}", short(file), share.text()));
        }
        if !self.never_ran.is_empty() {
            lines.push(format!(
                "{} never ran, largest first:",
                count(self.never_ran.len() as u64, "function")
            ));
        }
        for UnusedFunction { name, file, line, statements } in self.never_ran.iter().take(2 * rows) {
            lines.push(format!("  {name} ({}:{line}): {}", short(file), count(*statements, "statement")));
        }
        Section { brief: Some(brief), ..Section::of_lines(heading, lines) }
    }
}
