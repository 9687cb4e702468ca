//! Manages the scratch copy of the workspace. Bugs are applied to this copy, so the real sources
//! are never modified.
//!
//! There is a single copy, which only one process may use at a time, and all bugs share one build
//! directory. Files are only written when their contents change, so only the changed files and
//! their dependents are rebuilt.

use std::{
    collections::BTreeMap,
    env, fs, io,
    path::{Path, PathBuf},
    process::Command,
};

/// The text of every file, by its path from the workspace's root.
pub(crate) type Sources = BTreeMap<String, Vec<u8>>;

/// The copy and the place where it is built.
#[derive(Debug)]
pub(crate) struct Scratch {
    pub(crate) copy: PathBuf,
    build: PathBuf,
    /// The folder for mutants that are programs.
    pub(crate) programs: PathBuf,
}

impl Scratch {
    /// Makes the copy, below the workspace's target directory, equal to these sources.
    ///
    /// # Errors
    /// When a file cannot be read or written.
    pub(crate) fn lay_out(wanted: &Sources) -> Result<Self, String> {
        let target = env::var_os("CARGO_TARGET_DIR").unwrap_or_else(|| "target".into());
        let place = workspace().join(target).join("mutants");
        let copy = place.join("scratch");
        let laid_out = if copy.is_dir() { sources(&copy)? } else { Sources::new() };
        for (name, text) in wanted.iter().filter(|(name, text)| laid_out.get(*name) != Some(text)) {
            let path = copy.join(name);
            let folder = path.parent().unwrap_or(&path);
            fs::create_dir_all(folder).and_then(|()| fs::write(&path, text)).map_err(at(&path))?;
        }
        for name in laid_out.keys().filter(|name| !wanted.contains_key(*name)) {
            let path = copy.join(name);
            fs::remove_file(&path).map_err(at(&path))?;
        }
        let programs = place.join("programs");
        fs::create_dir_all(&programs).map_err(at(&programs))?;
        Ok(Self { copy, build: place.join("build"), programs })
    }

    /// A command that builds the copy.
    pub(crate) fn cargo_build(&self) -> Command {
        let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
        command.current_dir(&self.copy).env_remove("CARGO_TARGET_DIR");
        command.args(["build", "--target-dir"]).arg(&self.build);
        command
    }

    /// A program that was built with the profile `mutants`.
    pub(crate) fn program(&self, name: &str) -> Command {
        Command::new(self.build.join("mutants").join(format!("{name}{}", env::consts::EXE_SUFFIX)))
    }
}

/// Names the file or folder that cannot be used.
pub(crate) fn at(path: &Path) -> impl Fn(io::Error) -> String {
    move |error| format!("{}: {error}", path.display())
}

/// The workspace that this program was built from.
pub(crate) fn workspace() -> PathBuf {
    let folders = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    folders.into_iter().nth(2).expect("this package is two folders below the workspace").to_owned()
}

/// All files of a workspace, except hidden files and build results.
///
/// # Errors
/// When something cannot be read.
pub(crate) fn sources(root: &Path) -> Result<Sources, String> {
    let mut sources = Sources::new();
    collect(root, "", &mut sources)?;
    Ok(sources)
}

fn collect(directory: &Path, prefix: &str, sources: &mut Sources) -> Result<(), String> {
    for entry in fs::read_dir(directory).map_err(at(directory))? {
        let path = entry.map_err(at(directory))?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        // Examples and other workspaces have their own `target`, which may be huge or hold broken links.
        let is_built = name == "target" || (prefix.is_empty() && name.starts_with("target"));
        if name.starts_with('.') || is_built {
            continue;
        }
        if path.is_dir() {
            collect(&path, &format!("{prefix}{name}/"), sources)?;
        } else {
            let text = fs::read(&path).map_err(at(&path))?;
            sources.insert(format!("{prefix}{name}"), text);
        }
    }
    Ok(())
}
