//! Reads the runs that a file contains: a saved run, or a scenario and each of its variants.

use std::path::Path;

use crate::{
    command::{mistake::Mistake, ron_file::RonFile, target::Target},
    files::{
        io,
        mistake::{Mistake as FileMistake, Place},
        scenario::Scenario,
    },
};

/// One run in a file.
#[derive(Clone)]
pub(super) struct Case {
    pub(super) file: String,
    /// The name in the output, and in the known failures.
    pub(super) name: String,
    pub(super) target: Result<Target, FileMistake>,
}

impl Case {
    /// The cases in a file. If it has an error, that is its only case.
    pub(super) fn all_in(path: &Path, implementation: Option<&str>) -> Vec<Self> {
        let file = path.display().to_string();
        let case = |target: Result<Target, FileMistake>| {
            let scenario = target.as_ref().ok().and_then(Target::scenario);
            let stem = || path.file_stem().unwrap_or_default().to_string_lossy().into_owned();
            Self { file: file.clone(), name: scenario.map_or_else(stem, Scenario::name_of_case), target }
        };
        let source =
            io::read(path, io::MAX_RUN_BYTES).map_err(|error| FileMistake::unreadable(file.clone(), &error));
        let target = source.and_then(|source| {
            let target = Target::in_text(&file, &source, implementation, RonFile::Scenario);
            target.map_err(|mistake| in_file(&file, &source, mistake))
        });
        match target.map(Target::into_cases) {
            Ok((first, variants)) => [first].into_iter().chain(variants).map(Ok).map(case).collect(),
            Err(mistake) => vec![case(Err(mistake))],
        }
    }
}

/// The same error as one of a file, so that the other files are still played.
pub(super) fn in_file(file: &str, source: &str, mistake: Mistake) -> FileMistake {
    match mistake {
        Mistake::Saved(mistake) | Mistake::Scenario(mistake) => mistake,
        other => FileMistake::new(file, source, Place::whole(source), other.in_a_line(), ""),
    }
}
