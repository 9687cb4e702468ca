//! An unchanged executable and its client, as a black box that the simulator can test.
//!
//! Each of the two runs in a process of [`wavetank_loader`]. Together they send the same records as a Go service.

mod template;
mod images;
mod file;
mod recipe;
mod program;
mod log;
mod client;
mod disk;
mod programs;

use std::{
    path::Path,
    rc::Rc,
    sync::{Arc, PoisonError},
    time::Duration,
};

use wavetank_linux::Settings;
use wavetank_process::{
    BlackBox, Boot, Context, CrashCause, Declaration, LocalTime, Process, Service, SnapshotOptions,
    fs::simulated,
    service::{Call, Objection},
};

use crate::{
    child::{Details, Ended, MAX_MEMORY, Start},
    linux::Linux,
    process::ServiceProcess,
    record::{Order, Record, Report, outcome},
    running::{Launcher, Running as _},
    standalone::{MAX_TIMERS, NoChoices},
};
pub use file::{Problem, ServiceFile};
use programs::Programs;
use recipe::{ReadText, Recipe};

/// The service that a [`ServiceFile`] describes.
#[derive(Debug)]
pub struct BinaryService {
    path: String,
    recipe: Arc<Recipe>,
}

impl BinaryService {
    /// Takes the content of the file at this path, and a function that reads its templates.
    ///
    /// # Errors
    /// Returns an error if the file is invalid, or names something that cannot be used.
    pub fn new(
        path: &str,
        file: ServiceFile,
        election_timeout: Duration,
        read: ReadText<'_>,
    ) -> Result<Self, Problem> {
        let declared = file.declared(election_timeout.as_nanos().try_into().unwrap_or(i64::MAX))?;
        let folder = Path::new(path).parent().unwrap_or(Path::new("."));
        Ok(Self { path: path.to_owned(), recipe: Arc::new(Recipe::new(file, declared, folder, read)?) })
    }

    /// Starts the client once, so that a broken client or an unsuitable computer does not fail every seed.
    ///
    /// # Errors
    /// Returns the report of its end.
    pub fn try_client(&self) -> Result<(), String> {
        self.run_client(None).map(drop).map_err(|crash| crash.report)
    }

    /// Returns the paths, in the simulation, of the mounted files that servers have opened so far.
    pub fn used_files(&self) -> Vec<String> {
        self.recipe.used.lock().unwrap_or_else(PoisonError::into_inner).iter().cloned().collect()
    }

    /// Returns the hash of the file at such a path, if it can be read.
    pub fn hash_of(&self, path: &str) -> Option<u64> {
        images::hash(&self.recipe.mounts.on_host(path)?).ok()
    }

    /// Runs the client without a server, until it is idle or has given its verdict on a history.
    fn run_client(&self, history: Option<&[Call]>) -> Result<Option<Record<Report>>, Ended> {
        simulated::enter(&Rc::default(), || {
            let snapshots = SnapshotOptions::default();
            let start = Start::outside_run(&snapshots, Details { history, ..Details::default() });
            let mut programs = Programs::new(Arc::clone(&self.recipe), &start);
            let linux = &mut Linux::new(Settings { server: 1, memory: *MAX_MEMORY, ..Settings::default() });
            let outputs = &mut Vec::new();
            let choices = &mut NoChoices;
            let context = &mut Context::new(LocalTime(0), outputs, choices);
            programs.begin_input(&Record::new(Order::Start, 0, 0, []), linux)?;
            let mut timers = 0;
            loop {
                let record = programs.next_report(linux, context)?;
                match record.kind {
                    Report::Verdict => return Ok(Some(record)),
                    Report::Idle if history.is_none() || record.second == 0 || MAX_TIMERS <= timers => {
                        return Ok(None);
                    }
                    Report::Idle => {
                        timers += 1;
                        programs.begin_input(&Record::new(Order::Timer, record.first, 0, []), linux)?;
                    }
                    _ => (),
                }
            }
        })
    }
}

impl BlackBox for BinaryService {
    fn name(&self) -> &str {
        &self.path
    }

    fn declare(&self, declaration: &mut Declaration) -> Service {
        self.recipe.declared.service(declaration)
    }

    fn boot(&self, boot: Boot) -> Box<dyn Process> {
        let recipe = Arc::clone(&self.recipe);
        let launcher: Launcher =
            Box::new(move |start| Ok(Box::new(Programs::new(Arc::clone(&recipe), start))));
        Box::new(ServiceProcess::new(boot, &self.recipe.declared, launcher))
    }

    fn check(&self, history: &[Call]) -> Option<Objection> {
        Some(match self.run_client(Some(history)) {
            Ok(Some(verdict)) if verdict.second != outcome::SUCCEEDED => Objection::Broken(verdict.text()),
            Ok(Some(verdict)) if verdict.data.is_empty() => return None,
            Ok(Some(verdict)) => Objection::Violated(verdict.text()),
            Ok(None) => Objection::Broken("the client never answers".to_owned()),
            Err(crash) if crash.cause == CrashCause::Host => Objection::NotRun(crash.report),
            Err(crash) => Objection::Broken(crash.report),
        })
    }

    fn render(&self, bytes: &[u8]) -> String {
        wavetank_linux::render(bytes)
    }
}
