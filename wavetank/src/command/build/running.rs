//! Follows the build of a search that stores its results, and decides whether stored results are of the same code.
//!
//! Invariant: a search continues only results whose code is known to be unchanged.

use std::{collections::BTreeSet, io::Write as _, mem, path::Path};

use linearizability::printable::printable;
use wavetank_pipe::service_version;
use wavetank_sim::cluster::implementation::UPGRADED_TO;

use super::{
    Build, digest,
    imports::{self, Hashes, Imports},
    named::{self, NamedFile},
    native::Compiled,
};
use crate::{
    command::{binaries, journal::CHANGED, mistake::Mistake, programs},
    manual,
};

/// What must be set up and read before a program starts.
pub(in crate::command) struct PendingBuild {
    program: String,
    imports: Imports,
    of_options: Hashes,
}

pub(in crate::command) struct RunningBuild {
    programs: Vec<String>,
    imports: Imports,
    named: Vec<NamedFile>,
    /// With the files that the folder lists.
    pub(in crate::command) build: Build,
    /// A program whose code may be in files that wavetank does not know.
    opaque: Option<String>,
    /// Whether a program may read files other than its code without wavetank noticing.
    pub(in crate::command) has_unseen_inputs: bool,
    /// The files in options such as `--config=FILE` as they were at the start, until the first block lists them.
    of_options: Hashes,
    /// A file that runs have read in two versions.
    pub(in crate::command) edited: Option<String>,
}

impl PendingBuild {
    /// # Errors
    /// Returns an error if no temporary folder can be written.
    pub(in crate::command) fn of(program: &str) -> Result<Self, Mistake> {
        let of_options = named::files_of_options(program);
        Ok(Self { program: program.to_owned(), imports: Imports::watch()?, of_options })
    }

    /// Adds a way out to the error of a program that the watch of its imports may keep from starting.
    pub(in crate::command) fn explain(&self, mistake: Mistake) -> Mistake {
        let may_be_node = |name: &str| {
            !is_built_in_or_binary(name)
                && Compiled::of(name).is_none()
                && !programs::is_missing_path(name)
                && !Path::new(name).is_dir()
        };
        match mistake {
            Mistake::Other { problem, advice: Some(advice) }
                if self.program.split(UPGRADED_TO).any(may_be_node) =>
            {
                let advice = format!(
                    "{advice}. With --output, wavetank adds a module to NODE_OPTIONS. If Node.js may not load it, \
                     start it with `env -u NODE_OPTIONS node`: see {}",
                    manual::page("known-failures.md#builds"),
                );
                Mistake::with_advice(problem, advice)
            }
            other => other,
        }
    }
}

impl RunningBuild {
    /// The build of these implementations, which have been started.
    ///
    /// # Errors
    /// Returns an error if this executable cannot be found.
    pub(in crate::command) fn of(programs: &[String], pending: PendingBuild) -> Result<Self, Mistake> {
        let PendingBuild { mut imports, of_options, .. } = pending;
        let named = NamedFile::all_of(programs);
        let mut build = Build::of(programs)?;
        let versions = programs.iter().flat_map(|name| name.split(UPGRADED_TO));
        let mut external = Vec::from_iter(versions.filter(|name| !is_built_in_or_binary(name)));
        let opaque = external.iter().find(|name| !imports.covers(name)).map(|name| (*name).to_owned());
        // The files of a service are simulated.
        external.retain(|name| opaque.is_none() && service_version(name).is_none());
        let has_unseen_inputs = !external.is_empty() && !imports.watch_inputs(&external);
        // Only the contents count, so the digest also shows if a module comes from another place.
        let is_named = |hash: u64| named.iter().any(|file| file.hash == hash);
        for hash in BTreeSet::from_iter(imports.loaded().values().filter(|hash| !is_named(**hash))) {
            build.digest = digest(format!("{}{hash:x}", build.digest).as_bytes());
        }
        let programs = programs.to_vec();
        Ok(Self { programs, imports, named, build, opaque, has_unseen_inputs, of_options, edited: None })
    }

    /// Continues stored results.
    ///
    /// # Errors
    /// Returns the reason if their code is different, or may be.
    pub(in crate::command) fn resume(&mut self, stored: &Build) -> Result<(), String> {
        let refusal = |obstacle: String| {
            format!("these results cannot be continued, so pass a different folder to --output. {obstacle}")
        };
        if let Some(path) = stored.unknown_file() {
            return Err(refusal(unknown_file(path)));
        }
        if let Some(changed) = self.changed_file(stored) {
            return Err(format!("{changed} differs now: {CHANGED}"));
        }
        if !self.build.add(stored) {
            return Err(CHANGED.to_owned());
        }
        self.obstacle().map(refusal).map_or(Ok(()), Err)
    }

    pub(in crate::command) fn has_unknown_code(&self) -> bool {
        self.opaque.is_some()
    }

    /// Tells the user before a long search if it could not be resumed.
    pub(in crate::command) fn announce_obstacle(&self) {
        if let Some(obstacle) = self.obstacle() {
            note(&format!("this search cannot be resumed, or merged with others. {obstacle}"));
        }
    }

    fn obstacle(&self) -> Option<String> {
        let of_file = || self.build.unknown_file().map(|path| unknown_file(path));
        self.opaque.as_deref().map(unknown_code).or_else(of_file)
    }

    /// Adds the files that the runs of this process have read, and returns those that the folder does not list yet.
    pub(in crate::command) fn new_files(&mut self) -> Vec<Hashes> {
        let mut of_programs = self.inputs_of_options();
        of_programs.extend(self.imports.loaded().clone());
        of_programs.extend(self.named.iter_mut().filter_map(NamedFile::change));
        let of_binaries = binaries::among(&self.programs).into_iter().map(|service| service.read_files());
        let mut files = Vec::from_iter(of_binaries.chain([of_programs]));
        for (new, known) in files.iter_mut().zip(&self.build.files) {
            new.retain(|path, hash| known.get(path) != Some(hash));
        }
        let new = Build { digest: self.build.digest.clone(), files, ..Build::default() };
        let edited = new.edited_file().or_else(|| self.build.differing_file(&new));
        self.edited = self.edited.take().or_else(|| edited.cloned());
        let was_resumable = self.obstacle().is_none();
        self.build.add_files(&new);
        if was_resumable {
            self.announce_obstacle();
        }
        if new.files.iter().all(Hashes::is_empty) { Vec::new() } else { new.files }
    }

    /// The same for the host's files. Call it after [`new_files`](Self::new_files).
    pub(in crate::command) fn new_host_files(&mut self) -> Hashes {
        let mut host_files = self.imports.host_files.clone();
        host_files.retain(|path, hash| self.build.host_files.get(path) != Some(hash));
        let new = Build { host_files, ..Build::default() };
        let edited = new.edited_file().or_else(|| self.build.differing_host_file(&new));
        self.edited = self.edited.take().or_else(|| edited.cloned());
        self.build.add_files(&new);
        new.host_files
    }

    /// An option may also name a file that runs write, such as a log. By the first block, they have changed it.
    fn inputs_of_options(&mut self) -> Hashes {
        let mut files = mem::take(&mut self.of_options);
        files.retain(|path, hash| {
            let is_input = imports::hash_of(path) == Some(*hash);
            if !is_input {
                note(&format!(
                    "{path} has changed since the start, so it counts as an output of the runs, and not as part \
                     of the build. If it is an input, use a new folder"
                ));
            }
            is_input
        });
        files
    }

    /// Returns a file that is no longer as these results have read it.
    fn changed_file<'b>(&self, stored: &'b Build) -> Option<&'b String> {
        let services = binaries::among(&self.programs);
        let hash_now = |place: usize, path: &String| match services.get(place) {
            Some(service) => service.hash_of(path).map(|now| now.hash),
            None => imports::hash_of(path),
        };
        // No service has that place.
        let of_host = (services.len(), &stored.host_files);
        stored.files.iter().enumerate().chain([of_host]).find_map(|(place, files)| {
            files.iter().find(|(path, hash)| hash_now(place, path) != Some(**hash)).map(|(path, _)| path)
        })
    }
}

pub(in crate::command) fn note(text: &str) {
    _ = writeln!(anstream::stderr(), "note: {}", printable(text));
}

/// Says that a build has a file of unknown content, and what to do.
pub(in crate::command) fn unknown_file(path: &str) -> String {
    format!(
        "wavetank cannot tell what {path} contained, since it is missing or was written during the search. \
         Generate code beforehand, list it by absolute paths, and name an output as in --log=FILE: see {}",
        manual::page("known-failures.md#builds"),
    )
}

/// Says that the build of a program is incomplete, and what to do.
pub(in crate::command) fn unknown_code(program: &str) -> String {
    format!(
        "wavetank cannot tell which code {program} loads. A wrapper must keep PYTHONPATH and NODE_OPTIONS, as in \
         PYTHONPATH=lib:$PYTHONPATH. Or let it list those files in ${}: see {}",
        imports::VARIABLE,
        manual::page("known-failures.md#builds"),
    )
}

/// Whether the simulator itself loads all the code of an implementation.
fn is_built_in_or_binary(name: &str) -> bool {
    !wavetank_built_in::is_piped(name) || !binaries::among(&[name.to_owned()]).is_empty()
}
