//! An unchanged executable and its client, as a black box that the simulator can test.
//!
//! Each of the two runs in a process of [`wavetank_loader`].

mod template;
mod images;
mod imports;
mod output;
mod question;
mod answer;
mod file;
mod link;
mod recipe;
mod program;
mod client;
mod disk;
mod programs;

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
    sync::{Arc, PoisonError},
    time::Duration,
};

use wavetank_process::{
    BlackBox, Boot, Declaration, Process, Service,
    service::{Call, Objection, Settings},
};

use crate::{
    declaration::{Problem, declare},
    messages::ServiceEvent,
    process::Supervisor,
    running::Launcher,
    standalone,
    start::Details,
};
pub use file::ServiceFile;
pub use images::FileHash;
use images::ON_HOST;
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
        let declared = file.declared(election_timeout)?;
        let folder = Path::new(path).parent().unwrap_or(Path::new("."));
        Ok(Self { path: path.to_owned(), recipe: Arc::new(Recipe::new(file, declared, folder, read)?) })
    }

    /// Starts the client once, so that a broken client or an unsuitable computer does not fail every seed.
    ///
    /// # Errors
    /// Returns the report of its end.
    pub fn try_client(&self) -> Result<(), String> {
        let until_idle = |event: &ServiceEvent| matches!(event, ServiceEvent::Idle { .. }).then_some(());
        standalone::run(&self.launcher(), Details::default(), until_idle)
            .map(drop)
            .map_err(|crash| crash.report)
    }

    /// Returns the mounted files that servers have opened so far, and the files of the client.
    pub fn used_files(&self) -> Vec<FileHash> {
        let used = self.recipe.used.lock().unwrap_or_else(PoisonError::into_inner);
        used.iter()
            .filter(|path| !path.contains(char::is_control))
            .filter_map(|path| self.hash_of(path))
            .collect()
    }

    /// Returns the files of the host that every run reads: executables, single mounted files, templates and the client.
    pub fn named_files(&self) -> Vec<PathBuf> {
        self.recipe.named.clone()
    }

    /// Like [`used_files`](Self::used_files), but also with the dependencies of the client, and by their paths.
    pub fn read_files(&self) -> BTreeMap<String, u64> {
        let dependencies = self.recipe.dependencies.lock().unwrap_or_else(PoisonError::into_inner);
        let files =
            self.used_files().into_iter().chain(dependencies.iter().filter_map(|path| self.hash_of(path)));
        files.map(|file| (file.path, file.hash)).collect()
    }

    /// Returns the hash of the file with this [path](FileHash::path), if it can be read.
    pub fn hash_of(&self, path: &str) -> Option<FileHash> {
        let Recipe { mounts, folder, .. } = &*self.recipe;
        let on_host = match path.strip_prefix(ON_HOST) {
            Some(on_host) => on_host.to_owned(),
            None if path.starts_with('/') => mounts.file_on_host(path)?,
            None => format!("{folder}/{path}"),
        };
        Some(FileHash { path: path.to_owned(), hash: images::hash(&on_host)? })
    }

    fn launcher(&self) -> Launcher {
        let recipe = Arc::clone(&self.recipe);
        Box::new(move |start| Ok(Box::new(Programs::new(Arc::clone(&recipe), start))))
    }
}

impl BlackBox for BinaryService {
    fn name(&self) -> &str {
        &self.path
    }

    fn declare(&self, declaration: &mut Declaration) -> &'static Service {
        declaration.integration = wavetank_process::Integration::Binary;
        declare(self.recipe.declared, declaration)
    }

    fn boot(&self, boot: Boot) -> Box<dyn Process> {
        Box::new(Supervisor::new(boot, self.recipe.declared, self.launcher()))
    }

    fn check(&self, history: &[Call], settings: &Settings) -> Option<Objection> {
        standalone::check(&self.launcher(), history, settings)
    }

    fn render(&self, bytes: &[u8]) -> String {
        wavetank_linux::render(bytes)
    }
}
