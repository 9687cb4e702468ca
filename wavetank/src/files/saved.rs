//! Saved runs. A saved run consists of a configuration, the actions that were applied to the
//! cluster, and a hash of the run.
//!
//! A seed produces a different run whenever the code that makes random choices changes. A saved run
//! does not depend on that code, because it stores the [actions](Entry) themselves, each with its
//! cause. It can therefore be replayed on a modified implementation, as long as those causes still
//! occur.
//!
//! New versions of wavetank only add settings, so every version can read files from earlier
//! versions. A setting that is missing from a file takes its default. Unknown settings are rejected.

use ron::ser::PrettyConfig;
use serde::{Deserialize, Serialize};
use wavetank_process::Declaration;
use wavetank_sim::{
    cluster::{Entry, Journal, Keep, MAX_EVENT, Subject},
    random::swarm::Validate as _,
    random::{
        run::{self, Report},
        swarm::{RunOptions, Unrunnable},
    },
    script::Player,
};

use crate::files::mistake::Mistake;

use crate::files::mistake::Place;

/// A recorded run that can be stored in a file and replayed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SavedRun {
    /// The hash of the run when it was saved. If `None`, any replay is considered a match.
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
const HEADER: &str = "// A run that wavetank has saved. To see it again: wavetank replay THIS_FILE --trace\n";

impl SavedRun {
    /// Creates a saved run from a run's options and report. The report must include the
    /// [recording](Keep::recording).
    pub fn of(options: RunOptions, report: &Report) -> Self {
        Self { hash: Some(report.hash.to_string()), options, done: report.recording.clone() }
    }

    /// Parses a saved run. `path` is the file name shown in error messages.
    ///
    /// # Errors
    /// Returns an error if the text is not a saved run, or if its configuration is invalid.
    pub fn parse(path: &str, text: &str) -> Result<Self, Mistake> {
        let whole = Place::whole(text);
        let title = "cannot parse this file as a saved run";
        let saved: Self =
            ron::from_str(text).map_err(|error| Mistake::syntax(path, text, whole, title, &error))?;
        saved.validate().map_err(|unrunnable| {
            let place = Place::find(text, whole, &format!("{}:", unrunnable.name()));
            Mistake::new(path, text, place, "invalid saved run", unrunnable.to_string())
        })?;
        Ok(saved)
    }

    /// Serializes the run, with one action per line.
    ///
    /// # Panics
    /// Never panics in practice, because a run contains only names, numbers and strings, which can
    /// always be serialized.
    pub fn to_text(&self) -> String {
        let Self { hash, options, done } = self;
        let head = Self { hash: hash.clone(), options: options.clone(), done: Vec::new() };
        let head = ron::ser::to_string_pretty(&head, PrettyConfig::default());
        let head = head.expect("a run has only names, numbers and texts");
        let line = |entry| ron::to_string(entry).expect("what was done has only names, numbers and texts");
        let lines = done.iter().map(|entry| format!("        {},\n", line(entry))).collect::<String>();
        format!("{HEADER}{}\n", head.replace("done: []", &format!("done: [\n{lines}    ]")))
    }

    /// Replays the recorded actions. The caller is responsible for looking up the implementations
    /// named in the options.
    ///
    /// # Errors
    /// Returns an error if the saved configuration is invalid.
    ///
    /// # Panics
    /// Panics if `subject` contains no implementation.
    pub fn replay(&self, subject: Subject<'_>, keep: Keep) -> Result<Report, Unrunnable> {
        self.replay_into(subject, keep.into())
    }

    pub(crate) fn replay_into(&self, subject: Subject<'_>, journal: Journal) -> Result<Report, Unrunnable> {
        self.validate()?;
        // A service decides by itself how its servers join.
        let lacks_learners =
            |declared: &Declaration| declared.setup.lacks_learners && declared.service.is_none();
        if 0 < self.options.cluster.learners
            && let Some(program) =
                subject.programs.iter().find(|program| lacks_learners(program.declaration()))
        {
            let problem = format!(
                "is not 0, but {} cannot start with learners; run its own seeds instead",
                program.name()
            );
            return Err(Unrunnable::new("learners", problem));
        }
        let player = Player::for_recording(&self.options.cluster, subject, journal);
        Ok(run::play_on(player, &self.options, &self.done, run::RECOVERY_LIMIT))
    }

    /// Returns `true` if `report` matches the saved run, event for event. Always returns `true` if
    /// no hash was saved.
    pub fn is(&self, report: &Report) -> bool {
        self.hash.as_ref().is_none_or(|hash| *hash == report.hash.to_string())
    }

    /// Checks that the saved configuration can be run.
    ///
    /// # Errors
    /// Returns an error if an option is invalid.
    pub fn validate(&self) -> Result<(), Unrunnable> {
        if self.options.programs.is_empty() {
            return Err(Unrunnable::new("programs", "is empty; expected at least one implementation"));
        }
        if self.done.is_empty() {
            return Err(Unrunnable::new("done", "is empty; expected at least one action"));
        }
        let event = self.done.iter().map(|entry| entry.event).max().unwrap_or_default();
        if MAX_EVENT < event {
            return Err(Unrunnable::new(
                "done",
                format!("refers to event {event}; expected at most {MAX_EVENT}"),
            ));
        }
        if MAX_CLOCK < self.done.iter().map(|entry| entry.clock).fold(0, u64::saturating_add) {
            return Err(Unrunnable::new(
                "done",
                "spans more than a century; expected smaller `clock` values",
            ));
        }
        let mut mistakes = self.done.iter().filter_map(|entry| entry.action.validate().err());
        if let Some(mistake) = mistakes.next() {
            return Err(Unrunnable::new("done", format!("contains invalid options: {mistake}")));
        }
        self.options.validate()
    }
}
