//! Saves the progress of a search so that a later process can resume it. The results for each batch
//! of states are stored as one line of a [journal](crate::command::journal).

use std::{path::Path, time::Duration};

use serde::{Deserialize, Serialize};
use serde_json::value::{RawValue, to_raw_value};
use wavetank_sim::exhaustive::{Begun, Searched};

use crate::command::{
    build::{self, Build},
    implementations,
    journal::{self, CHANGED},
    mistake::Mistake,
    rules::RuleFlags,
    target::Target,
};

/// The name of the file in its folder.
const FILE: &str = "searched.jsonl";

/// A line of the file. Only a search with the same implementation, scope and build can be continued.
#[derive(Debug, Serialize, Deserialize)]
struct JournalLine {
    implementation: String,
    /// A digest of the file that describes the scope.
    scope: String,
    /// The rules that the command line has allowed and enforced.
    #[serde(default)]
    rules: RuleFlags,
    /// A digest of the programs that the search runs.
    build: String,
    /// How long the search took since the line before.
    wall: Duration,
    /// The [`Searched`]. Another build may write it in another way.
    searched: Box<RawValue>,
}

/// A file to which a search is written.
pub(super) struct SearchJournal {
    file: journal::Journal,
    next: JournalLine,
    /// How long the search took up to the last line.
    wall: Duration,
}

impl SearchJournal {
    /// Opens the file in a folder, and creates both if necessary. Returns the search so far, and how
    /// long it took.
    ///
    /// # Errors
    /// When this fails, the folder contains a different search, or another process writes to it.
    pub(super) fn open(
        folder: &Path,
        target: &Target,
        scope: &str,
    ) -> Result<(Self, (Begun, Duration)), Mistake> {
        let next = JournalLine {
            implementation: target.implementation(),
            scope: build::digest(scope.as_bytes()),
            rules: implementations::rules(),
            build: Build::of(&target.options.programs)?.digest,
            wall: Duration::ZERO,
            searched: RawValue::NULL.to_owned(),
        };
        let (mut begun, mut wall) = (Begun::default(), Duration::ZERO);
        let file = journal::Journal::open(folder, FILE, |line: JournalLine| {
            if line.scope != next.scope {
                let problem = "the saved search is for a different or modified scope: use a different folder";
                return Err(problem.to_owned());
            }
            if line.implementation != next.implementation {
                return Err("the saved search is for a different implementation: use a new folder".to_owned());
            }
            if line.rules != next.rules {
                return Err("the saved search is for other rules: use a new folder".to_owned());
            }
            if line.build != next.build {
                return Err(CHANGED.to_owned());
            }
            let searched = serde_json::from_str(line.searched.get());
            if !begun.add(searched.map_err(|error| format!("{FILE} is corrupted: {error}"))?) {
                return Err(format!("{FILE} is corrupted: a line is missing"));
            }
            wall += line.wall;
            Ok(())
        })?;
        Ok((Self { file, next, wall }, (begun, wall)))
    }

    /// Writes what was found since the last call. `wall` is how long the whole search took.
    ///
    /// # Errors
    /// When the file cannot be written.
    pub(super) fn write(&mut self, searched: &Searched, wall: Duration) -> Result<(), Mistake> {
        self.next.wall = wall - self.wall;
        self.next.searched = to_raw_value(searched).expect("it has only names and numbers");
        self.wall = wall;
        self.file.write(&self.next)
    }
}
