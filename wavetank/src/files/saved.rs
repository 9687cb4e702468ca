//! Saved runs: a configuration, the actions that were applied to the cluster, and the fingerprint
//! of the run.
//!
//! A seed gives another run as soon as the code that makes random choices changes. A saved run does
//! not depend on that code: it holds the [actions](Entry) themselves, each with its cause. So it
//! can be replayed on a changed implementation, as far as the causes still occur:
//! ```
//! use wavetank::{implementation, run::Keep, saved::SavedRun, swarm::RunOptions};
//! # use wavetank::{choices::{Choices, Random}, run::{self, Subject}};
//!
//! let program = implementation::built_in().remove(0);
//! # let options = RunOptions::draw(&*program, &mut Choices::new(Random::new(7)));
//! # let keep = Keep { recording: true, ..Keep::default() };
//! # let report = run::run_seed_of(&program, 7, keep);
//! # let text = SavedRun::of(options, &report).to_text();
//! let saved = SavedRun::parse("run.ron", &text)?;
//! let report = saved.replay(Subject::new(&[program]), Keep::default())?;
//! assert!(saved.is(&report), "this is another run");
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! Later versions only add settings, and each version reads all earlier files. A setting that a file
//! lacks has its default, or the value that it had before it became a setting. An unknown setting is
//! refused.

use ron::ser::PrettyConfig;
use serde::{Deserialize, Serialize};
use wavetank_sim::{
    cluster::{Entry, Keep, MAX_EVENT, Subject},
    random::{
        run::{self, Report},
        swarm::{RunOptions, Unrunnable},
    },
};

pub use crate::files::mistake::Mistake;

use crate::files::mistake::Place;

/// A run in a file.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SavedRun {
    /// The run's fingerprint when it was saved. Without one, any run is accepted.
    #[serde(default)]
    pub hash: Option<String>,
    /// The run's configuration.
    pub options: RunOptions,
    /// The actions that were applied to the cluster, in order.
    pub done: Vec<Entry>,
}

/// The longest time for which a clock may run, in nanoseconds: a century.
const MAX_CLOCK: u64 = 100 * 365 * 24 * 3_600 * 1_000_000_000;

/// The first line of a saved run.
pub(crate) const HEADER: &str =
    "// A run that wavetank has saved. To see it again: wavetank replay THIS_FILE --trace\n";

impl SavedRun {
    /// Saves a run with these options. Its report must contain the [recording](Keep::recording).
    pub fn of(options: RunOptions, report: &Report) -> Self {
        Self { hash: Some(report.hash.to_string()), options, done: report.recording.clone() }
    }

    /// Parses a saved run; `path` is the name that mistakes show.
    ///
    /// # Errors
    /// When the text is not a saved run, or the run's configuration cannot run.
    pub fn parse(path: &str, text: &str) -> Result<Self, Mistake> {
        let whole = Place::whole(text);
        let title = "this cannot be read as a saved run";
        let saved: Self =
            ron::from_str(text).map_err(|error| Mistake::syntax(path, text, whole, title, &error))?;
        saved.validate().map_err(|unrunnable| {
            let place = Place::find(text, whole, &format!("{}:", unrunnable.name()));
            Mistake::new(path, text, place, "this run cannot be run", unrunnable.to_string())
        })?;
        Ok(saved)
    }

    /// The text of the file, with one action a line.
    ///
    /// # Panics
    /// Never: names, numbers and texts can always be written.
    pub fn to_text(&self) -> String {
        let Self { hash, options, done } = self;
        let head = Self { hash: hash.clone(), options: options.clone(), done: Vec::new() };
        let head = ron::ser::to_string_pretty(&head, PrettyConfig::default());
        let head = head.expect("a run has only names, numbers and texts");
        let line = |entry| ron::to_string(entry).expect("what was done has only names, numbers and texts");
        let lines = done.iter().map(|entry| format!("        {},\n", line(entry))).collect::<String>();
        format!("{HEADER}{}\n", head.replace("done: []", &format!("done: [\n{lines}    ]")))
    }

    /// Replays the actions. The caller looks up the implementations that the options name.
    ///
    /// # Errors
    /// When the saved configuration cannot run.
    ///
    /// # Panics
    /// When `subject` has no implementation.
    pub fn replay(&self, subject: Subject<'_>, keep: Keep) -> Result<Report, Unrunnable> {
        self.validate()?;
        Ok(run::play(&self.options, subject, &self.done, keep))
    }

    /// Whether a report is of the same run, event for event. Without a saved fingerprint, every
    /// report is.
    pub fn is(&self, report: &Report) -> bool {
        self.hash.as_ref().is_none_or(|hash| *hash == report.hash.to_string())
    }

    /// Whether the saved configuration can run.
    ///
    /// # Errors
    /// When an option is not valid.
    pub fn validate(&self) -> Result<(), Unrunnable> {
        if self.options.programs.is_empty() {
            return Err(Unrunnable::new("programs", "names no implementation; expected at least one"));
        }
        if self.done.is_empty() {
            return Err(Unrunnable::new("done", "is empty; expected at least one thing that was done"));
        }
        let event = self.done.iter().map(|entry| entry.event).max().unwrap_or_default();
        if MAX_EVENT < event {
            return Err(Unrunnable::new(
                "done",
                format!("has the event {event}; expected {MAX_EVENT} at most"),
            ));
        }
        if MAX_CLOCK < self.done.iter().map(|entry| entry.clock).fold(0, u64::saturating_add) {
            return Err(Unrunnable::new("done", "takes more than a century; expected shorter clocks"));
        }
        let mut mistakes = self.done.iter().filter_map(|entry| entry.action.validate().err());
        if let Some(mistake) = mistakes.next() {
            return Err(Unrunnable::new("done", format!("brings options that make no sense: {mistake}")));
        }
        self.options.validate()
    }
}
