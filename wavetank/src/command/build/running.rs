//! Follows the build of a search that stores its results, and decides whether stored results are of the same code.
//!
//! Invariant: a search continues only results whose code is known to be unchanged.

use std::{collections::BTreeSet, fs, io::Write as _, path::Path};

use linearizability::printable::printable;
use wavetank_sim::cluster::implementation::{self, UPGRADED_TO};

use super::{
    Build, digest,
    imports::{self, Hashes, Imports},
    named_files, words_of,
};
use crate::command::{binaries, journal::CHANGED, manual, mistake::Mistake, programs};

pub(in crate::command) struct RunningBuild {
    programs: Vec<String>,
    imports: Imports,
    /// With the files that the folder lists.
    pub(in crate::command) build: Build,
    /// A program whose code may be in files that wavetank does not know.
    opaque: Option<String>,
    /// The files in options such as `--config=FILE`, once there have been runs.
    of_options: Option<Hashes>,
    /// A file that runs have read in two versions.
    pub(in crate::command) edited: Option<String>,
}

impl RunningBuild {
    /// The build of these implementations, which have been started.
    ///
    /// # Errors
    /// Returns an error if this executable cannot be found.
    pub(in crate::command) fn of(programs: &[String], mut imports: Imports) -> Result<Self, Mistake> {
        let mut build = Build::of(programs)?;
        let at_start = imports.loaded();
        // Only the contents count, so the digest also shows if a module comes from another place.
        let named = BTreeSet::from_iter(named_files(programs).iter().filter_map(imports::hash_of));
        let others = BTreeSet::from_iter(at_start.values().filter(|hash| !named.contains(hash)));
        for hash in others {
            build.digest = digest(format!("{}{hash:x}", build.digest).as_bytes());
        }
        let mut versions = programs.iter().flat_map(|name| name.split(UPGRADED_TO));
        let opaque = versions.find(|name| at_start.is_empty() && !is_self_contained(name)).map(str::to_owned);
        Ok(Self { programs: programs.to_vec(), imports, build, opaque, of_options: None, edited: None })
    }

    /// Continues stored results.
    ///
    /// # Errors
    /// Returns the reason if their code is different, or may be.
    pub(in crate::command) fn resume(&mut self, stored: &Build) -> Result<(), String> {
        if let Some(changed) = self.changed_file(stored) {
            return Err(format!("{changed} differs now: {CHANGED}"));
        }
        if !self.build.add(stored) {
            return Err(CHANGED.to_owned());
        }
        self.obstacle().map_or(Ok(()), |obstacle| {
            Err(format!(
                "these results cannot be continued, so pass a different folder to --output. {obstacle}"
            ))
        })
    }

    pub(in crate::command) fn has_unknown_code(&self) -> bool {
        self.opaque.is_some()
    }

    /// Tells the user before a long search if it could not be resumed.
    pub(in crate::command) fn announce_obstacle(&self) {
        if let Some(obstacle) = self.obstacle() {
            let note = format!("note: this search cannot be resumed, or merged with others. {obstacle}");
            _ = writeln!(anstream::stderr(), "{}", printable(&note));
        }
    }

    fn obstacle(&self) -> Option<String> {
        self.opaque.as_deref().map(unknown_code)
    }

    /// Adds the files that the runs of this process have read, and returns those that the folder does not list yet.
    pub(in crate::command) fn new_files(&mut self) -> Vec<Hashes> {
        let mut of_programs = self.files_of_options().clone();
        of_programs.extend(self.imports.loaded().clone());
        let of_binaries = binaries::among(&self.programs).into_iter().map(|service| service.read_files());
        let mut files = Vec::from_iter(of_binaries.chain([of_programs]));
        for (new, known) in files.iter_mut().zip(&self.build.files) {
            new.retain(|path, hash| known.get(path) != Some(hash));
        }
        let new = Build { digest: self.build.digest.clone(), files };
        let edited = new.edited_file().or_else(|| self.build.differing_file(&new));
        self.edited = self.edited.take().or_else(|| edited.cloned());
        self.build.add_files(&new);
        if new.files.iter().all(Hashes::is_empty) { Vec::new() } else { new.files }
    }

    /// An option may also name a file that runs write, such as a log. By now, they have touched it.
    fn files_of_options(&mut self) -> &Hashes {
        self.of_options.get_or_insert_with(|| {
            let words = self.programs.iter().flat_map(|program| words_of(program));
            let values = words.filter_map(|word| Some(word.split_once('=')?.1.to_owned()));
            let is_input = |path: &Path| path.is_file() && self.imports.is_untouched(path);
            let inputs = values.filter(|value| is_input(Path::new(value)));
            inputs.filter_map(|path| Some((path.clone(), imports::hash_of(path)?))).collect()
        })
    }

    /// Returns a file that is no longer as these results have read it.
    fn changed_file<'b>(&self, stored: &'b Build) -> Option<&'b String> {
        let services = binaries::among(&self.programs);
        let hash_now = |place: usize, path: &String| match services.get(place) {
            Some(service) => service.hash_of(path).map(|now| now.hash),
            None => imports::hash_of(path),
        };
        stored.files.iter().enumerate().find_map(|(place, files)| {
            files.iter().find(|(path, hash)| hash_now(place, path) != Some(**hash)).map(|(path, _)| path)
        })
    }
}

/// Says that the build of a program is incomplete, and what to do.
pub(in crate::command) fn unknown_code(program: &str) -> String {
    format!(
        "wavetank cannot tell which code {program} loads. Let it list those files in ${}: see {}",
        imports::VARIABLE,
        manual::page("explorations.md"),
    )
}

/// Whether all the code of an implementation is in wavetank, or in files that its name leads to.
fn is_self_contained(name: &str) -> bool {
    if !implementation::is_piped(name) || !binaries::among(&[name.to_owned()]).is_empty() {
        return true;
    }
    let is_assignment = |word: &String| word.split_once('=').is_some_and(|(name, _)| !name.contains('/'));
    let words = Vec::from_iter(words_of(name).into_iter().skip_while(is_assignment));
    let Some((first, arguments)) = words.split_first() else { return false };
    let tool = first.rsplit('/').next().unwrap_or_default();
    if tool == "java" {
        return arguments.iter().any(|word| word == "-jar");
    }
    // Interpreters, and installed tools such as `cargo`, run code from elsewhere.
    let whole = |path: &Path| fs::canonicalize(path).ok();
    let is_installed = programs::installed(tool).is_some_and(|path| whole(&path) == whole(Path::new(first)));
    first.contains('/')
        && programs::is_compiled(Path::new(first))
        && !is_installed
        && !programs::is_interpreter(tool)
}
