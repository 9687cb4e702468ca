//! Checks a service file against the host, and works out what to run for each start of a server.

use std::{
    collections::BTreeSet,
    env, fs, io,
    path::{Path, PathBuf},
    sync::Mutex,
    time::Duration,
};

use wavetank_linux::{ASSERTIONS, SHARED_MEMORY};
use wavetank_loader::{
    mounts::{Mounts, interpreter_of, normalised},
    protocol::Launch,
};
use wavetank_pipe::ANSWER_SECONDS;
use wavetank_process::waiting::earlier_hangs;
use wavetank_process::{Service, service::Settings};

use super::{
    file::{Role, ServiceFile},
    images, imports,
    link::Link,
    template::{BUILT_IN, Values},
};
use crate::{
    declaration::{Problem, ensure},
    start::MAX_MEMORY,
};

/// Timers fire at most this many times in an election timeout.
const TIMERS_PER_TIMEOUT: u64 = 100;

const DEFAULT_VARIABLES: [(&str, &str); 2] = [("HOME", "/"), ("ANTITHESIS_SDK_LOCAL_OUTPUT", ASSERTIONS)];

/// Reads a text file.
pub(super) type ReadText<'r> = &'r dyn Fn(&Path) -> io::Result<String>;

/// A service file that has been checked.
#[derive(Debug)]
pub(super) struct Recipe {
    pub(super) file: ServiceFile,
    pub(super) declared: &'static Service,
    /// The absolute path of the file's folder.
    pub(super) folder: String,
    pub(super) mounts: Mounts,
    /// The content of each template, by its name in the file.
    templates: Vec<(String, String)>,
    /// With `copy_client`, the client that has started outside any run, and its reports.
    pub(super) original: Mutex<Option<(Link, Vec<u8>)>>,
    client_executable: String,
    client_listing: Option<(String, Vec<String>)>,
    /// The mounted files that servers have opened so far, and the relative paths of the client's own files.
    pub(super) used: Mutex<BTreeSet<String>>,
    /// The other files that the client has opened so far.
    pub(super) dependencies: Mutex<BTreeSet<String>>,
    /// The paths on the host that the service file names, directly or as a command. Not all are files.
    pub(super) named: Vec<PathBuf>,
}

/// What to do at one start of a server.
#[derive(Default)]
pub(super) struct Plan {
    pub(super) folders: Vec<String>,
    /// Each path with its content.
    pub(super) files: Vec<(String, String)>,
    /// The set-up commands, and then the server.
    pub(super) commands: Vec<Launch>,
}

fn real_path(path: &Path, near: &str) -> Result<String, Problem> {
    let problem = |words: &str| Problem::new(near, &format!("cannot use {}: {words}", path.display()));
    let real = fs::canonicalize(path).map_err(|error| problem(&error.to_string()))?;
    real.into_os_string().into_string().map_err(|_| problem("its path is not valid UTF-8"))
}

/// Version managers put scripts on the `PATH`, and those would have to start another process.
fn find_client(folder: &Path, name: &str) -> Result<String, Problem> {
    if name.contains('/') {
        let path = folder.join(name).display().to_string();
        return images::at(&path).map(|_| path).map_err(|message| Problem::new(name, &message));
    }
    let mut paths = which::which_all(name).into_iter().flatten().map(|path| path.display().to_string());
    let advice = "there is no such executable on the PATH. Write ./NAME for one beside this file, and name the \
        interpreter of a script";
    paths
        .find(|path| path.starts_with('/') && images::at(path).is_ok())
        .ok_or_else(|| Problem::new(name, advice))
}

impl Recipe {
    pub(super) fn new(
        mut file: ServiceFile,
        declared: &'static Service,
        folder: &Path,
        read: ReadText<'_>,
    ) -> Result<Self, Problem> {
        let mut mounts = Mounts::default();
        for (inside, name) in &file.mounts.0 {
            ensure(
                inside.starts_with('/'),
                inside,
                "expected an absolute path in the simulation, such as \"/app\"",
            )?;
            let given = folder.join(name);
            let real = real_path(&given, name)?;
            if normalised(inside) == "/" {
                ensure(given.is_dir(), name, "only a folder can be mounted at \"/\"")?;
                mounts.root = Some(real);
            } else if given.is_symlink() && given.is_file() {
                // An executable finds its libraries from the target of its link.
                let link = std::path::absolute(&given).map_or(real, |link| link.display().to_string());
                mounts.listed.push((normalised(inside), link));
            } else {
                mounts.listed.push((normalised(inside), real));
            }
        }
        let mut templates = Vec::new();
        for files in [Some(&file.files), file.first.files.as_ref(), file.added.files.as_ref()] {
            for (_, name) in files.map_or(&[][..], |files| &files.0) {
                let unreadable = |error| Problem::new(name, &format!("cannot read this template: {error}"));
                templates.push((name.clone(), read(&folder.join(name)).map_err(unreadable)?));
            }
        }
        let folder = real_path(&folder.join("."), "Service")?;
        ensure(
            !file.client.is_empty(),
            "client",
            "expected a client, such as client: [\"python3\", \"client.py\"]",
        )?;
        // Python finds its virtual environment from this argument, so links must stay in it.
        let found = find_client(Path::new(&folder), &file.client[0])?;
        let client_executable = real_path(Path::new(&found), &file.client[0])?;
        file.client[0] = found;
        let is_python = client_executable.rsplit('/').next().is_some_and(|name| name.starts_with("python"));
        let client_listing =
            is_python.then(|| imports::listing(Path::new(&folder), &file.client, &file.client_env.0));
        let mounted = mounts.listed.iter().map(|(_, on_host)| on_host);
        let named = mounted.chain(templates.iter().map(|(name, _)| name)).chain(&file.client);
        let named = named.map(|name| Path::new(&folder).join(name)).collect();
        let mut recipe = Self {
            file,
            declared,
            folder,
            mounts,
            templates,
            client_executable,
            client_listing,
            used: Mutex::default(),
            dependencies: Mutex::default(),
            named,
            original: Mutex::default(),
        };
        recipe.check_plans()?;
        Ok(recipe)
    }

    /// Makes sure that no later [plan](Self::plan) fails.
    fn check_plans(&mut self) -> Result<(), Problem> {
        let settings = self.declared.settings_with(&Settings::new());
        let usual = Values { settings: Some(&settings), ..Values::default() };
        let other_settings =
            settings.iter().map(|(name, value)| (name.clone(), format!("not {value}"))).collect();
        for (name, list) in &self.file.lists.0 {
            ensure(
                !BUILT_IN.contains(&name.as_str()),
                name,
                "this is a built-in placeholder: choose another name",
            )?;
            expand(usual, &list.each)?;
        }
        // These are the first server, another founder and one that is added.
        let ids = [1, 2, 3];
        for id in ids {
            let values = Values { id, founders: 2, members: &ids, ..usual };
            let client = self.client(values, 0)?;
            let other = self.client(
                Values { snapshot_entries: 1, kept_entries: 1, settings: Some(&other_settings), ..usual },
                0,
            )?;
            let is_same = (client.arguments, client.environment) == (other.arguments, other.environment);
            ensure(
                is_same || !self.file.copy_client,
                "copy_client",
                "a client with placeholders cannot be copied",
            )?;
            let plan = self.plan(values, 0)?;
            for path in plan.files.iter().map(|(path, _)| path).chain(&plan.folders) {
                ensure(
                    Mounts { root: None, ..self.mounts.clone() }.on_host(path).is_none(),
                    path,
                    "this path is in a mount, which is read-only",
                )?;
            }
            for launch in plan.commands {
                self.check_executable(&launch.executable)
                    .map_err(|message| Problem::new(&launch.arguments[0].to_string_lossy(), &message))?;
            }
        }
        Ok(())
    }

    /// Also mounts the interpreter of a script and the dynamic linker, wherever the host has them.
    fn check_executable(&mut self, path: &str) -> Result<(), String> {
        let mut on_host =
            self.mounts.file_on_host(path).ok_or("this executable is in none of the `mounts`")?;
        if !self.named.contains(&PathBuf::from(&on_host)) {
            self.named.push(PathBuf::from(&on_host));
        }
        if let Some(words) = interpreter_of(&on_host) {
            // `env` searches these folders. If it finds nothing, its report names the missing paths.
            if let [env, name] = &words[..]
                && env.ends_with("/env")
            {
                let candidates = ["/bin", "/usr/bin"].map(|folder| format!("{folder}/{name}"));
                if candidates.iter().all(|path| self.mounts.file_on_host(path).is_none()) {
                    candidates
                        .iter()
                        .filter(|path| Path::new(path).is_file())
                        .for_each(|path| _ = self.provide(path));
                }
            }
            on_host = self
                .provide(&words[0])
                .map_err(|problem| format!("this script needs an interpreter: {problem}"))?;
        }
        let Some(linker) = images::at(&on_host)?.layout.interpreter.clone() else { return Ok(()) };
        self.provide(&linker)
            .map(drop)
            .map_err(|problem| format!("this executable needs a dynamic linker: {problem}"))
    }

    /// Mounts the host's executable at this path, unless a mount has one there. Returns its path on the host.
    fn provide(&mut self, path: &str) -> Result<String, String> {
        let on_host = self.mounts.file_on_host(path).unwrap_or_else(|| {
            self.mounts.listed.push((self.mounts.real_path(path), path.to_owned()));
            path.to_owned()
        });
        images::at(&on_host).and(Ok(on_host))
    }

    fn launch(
        &self,
        command: &[String],
        variables: &[(String, String)],
        values: Values<'_>,
        seed: u64,
    ) -> Result<Launch, Problem> {
        let values = Values { lists: &self.file.lists.0, ..values };
        let advice = "each command needs an executable, as in command: [\"/app/db\"]";
        let (executable, words) = command.split_first().ok_or_else(|| Problem::new("command", advice))?;
        let mut arguments = vec![executable.clone()];
        for word in words {
            arguments
                .append(&mut values.expand_argument(word).map_err(|name| unknown(values, word, name, ""))?);
        }
        let mut environment = Vec::new();
        for (name, value) in variables {
            environment.push(format!("{name}={}", expand(values, value)?));
        }
        for (name, value) in DEFAULT_VARIABLES {
            if variables.iter().all(|(given, _)| given != name) {
                environment.push(format!("{name}={value}"));
            }
        }
        Ok(Launch {
            executable: normalised(executable),
            arguments: arguments.into_iter().map(Into::into).collect(),
            environment: environment.into_iter().map(Into::into).collect(),
            folder: "/".to_owned(),
            mounts: self.mounts.clone(),
            is_client: false,
            fixed_listing: None,
            users_folder: self.folder.clone(),
            disk_has_links: false,
            fork: self.file.fork,
            failing_calls: self.file.failing_calls.clone(),
            process_id: 0,
            traces_calls: env::var_os("WAVETANK_TRACE_CALLS").is_some_and(|value| value == "1"),
            seed,
            slack: self.slack(),
            max_memory: *MAX_MEMORY,
            max_computation: ANSWER_SECONDS.saturating_mul(1_000),
            earlier_hangs: Vec::new(),
            max_repeated_hang: earlier_hangs::limit(Duration::from_secs(*ANSWER_SECONDS)).as_millis() as u64,
        })
    }

    /// Explains an entry of `LD_LIBRARY_PATH` that leads nowhere.
    pub(super) fn missing_library_folder(&self) -> Option<String> {
        let (_, folders) = self.file.env.0.iter().find(|(name, _)| name == "LD_LIBRARY_PATH")?;
        let exists = |folder: &str| {
            self.mounts.lie_below(folder)
                || self.mounts.file_on_host(folder).is_some_and(|it| Path::new(&it).is_dir())
        };
        let missing = folders.split(':').find(|folder| !exists(folder))?;
        Some(format!(
            "LD_LIBRARY_PATH has {missing}, which does not exist in the simulation. Use a path from the left side of `mounts`"
        ))
    }

    pub(super) fn slack(&self) -> u64 {
        self.declared.election_timeout / TIMERS_PER_TIMEOUT
    }

    pub(super) fn client(&self, values: Values<'_>, seed: u64) -> Result<Launch, Problem> {
        let mut variables = self.file.client_env.0.clone();
        if variables.iter().all(|(name, _)| name != "TMPDIR") {
            // No file of the host shows in this folder.
            variables.push(("TMPDIR".to_owned(), SHARED_MEMORY.to_owned()));
        }
        Ok(Launch {
            executable: self.client_executable.clone(),
            folder: self.folder.clone(),
            mounts: Mounts { has_all: true, ..Mounts::default() },
            is_client: true,
            fixed_listing: self.client_listing.clone(),
            ..self.launch(&self.file.client, &variables, values, seed)?
        })
    }

    pub(super) fn plan(&self, values: Values<'_>, seed: u64) -> Result<Plan, Problem> {
        let file = &self.file;
        let values = Values { lists: &file.lists.0, ..values };
        let role = match values.id {
            1 => &file.first,
            id if values.founders < id => &file.added,
            _ => &Role::default(),
        };
        let mut plan = Plan::default();
        for folder in &file.folders {
            plan.folders.push(self.mounts.real_path(&normalised(&expand(values, folder)?)));
        }
        for (path, name) in &role.files.as_ref().unwrap_or(&file.files).0 {
            let (_, template) = self.templates.iter().find(|(known, _)| known == name).expect("it was read");
            let content = values.expand(template).map_err(|placeholder| {
                let offset = placeholder.as_ptr().addr() - template.as_ptr().addr();
                unknown(
                    values,
                    name,
                    placeholder,
                    &format!(" in line {}", template[..offset].lines().count()),
                )
            })?;
            let path = self.mounts.real_path(&normalised(&expand(values, path)?));
            plan.folders.push(normalised(&format!("{path}/..")));
            plan.files.push((path, content));
        }
        plan.folders.retain(|folder| folder != "/");
        for command in role.setup.as_ref().unwrap_or(&file.setup) {
            ensure(!command.is_empty(), "setup", "one of these commands is empty")?;
            plan.commands.push(self.launch(command, &file.env.0, values, seed)?);
        }
        plan.commands.push(self.launch(
            role.command.as_ref().unwrap_or(&file.command),
            &file.env.0,
            values,
            seed,
        )?);
        for launch in &mut plan.commands {
            launch.mounts.replaced.extend(plan.files.iter().map(|(path, _)| path.clone()));
        }
        Ok(plan)
    }
}

fn expand(values: Values<'_>, text: &str) -> Result<String, Problem> {
    values.expand(text).map_err(|name| unknown(values, text, name, ""))
}

fn unknown(values: Values<'_>, near: &str, name: &str, place: &str) -> Problem {
    let own =
        values.lists.iter().map(|(list, _)| list).chain(values.settings.into_iter().flat_map(Settings::keys));
    let known = own.fold(BUILT_IN.join(", "), |known, name| format!("{known}, {name}"));
    let message = format!(
        "unknown placeholder {{{name}}}{place}. Use one of {known}, or write {{{{{name}}}}} to keep it"
    );
    Problem::new(near, &message)
}
