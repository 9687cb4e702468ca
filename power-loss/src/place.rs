//! Identifies a test by its location. The location determines the command that reruns the test and
//! the folder where its failures are saved.

use std::{
    cell::Cell,
    env,
    panic::Location,
    path::{Path, PathBuf},
    thread,
};

use crate::{cargo, shell::quoted};

thread_local! {
    /// How many tests this thread has begun: a test function may contain several.
    static CALLS: Cell<u64> = const { Cell::new(0) };
}

/// The place of a test in a program.
#[derive(Clone, Debug)]
pub(crate) struct Place {
    line: &'static Location<'static>,
    /// Its number in the function or program, from 0.
    pub(crate) number: u64,
    /// The name of the thread. Test runners give it that of the test.
    pub(crate) thread: Option<String>,
}

impl Place {
    #[track_caller]
    pub(crate) fn here() -> Self {
        let thread = thread::current().name().map(str::to_owned);
        Self { line: Location::caller(), number: CALLS.replace(CALLS.get() + 1), thread }
    }

    /// The same in each process of this program, and different for each test.
    pub(crate) fn id(&self) -> String {
        format!("{} {}", self.line, self.number)
    }

    /// The name of the test function. `None` in a program of its own.
    fn test(&self) -> Option<&str> {
        self.thread.as_deref().filter(|thread| *thread != "main")
    }

    /// What the test is called in messages.
    pub(crate) fn name(&self) -> String {
        self.test().map(str::to_owned).or_else(program).unwrap_or_else(|| "the store".to_owned())
    }

    /// The command that runs this test with these variables.
    pub(crate) fn command(&self, variables: &[(&str, String)]) -> String {
        let variables = variables.iter().map(|(name, value)| format!("{name}={} ", quoted(value)));
        let variables: String = variables.collect();
        let Some(test) = self.test() else {
            let words: Vec<_> = env::args().map(|word| quoted(&word).into_owned()).collect();
            return format!("{variables}{}", words.join(" "));
        };
        let executable = env::current_exe().unwrap_or_default();
        match env::var("CARGO_PKG_NAME").ok().and_then(|package| cargo::command(&executable, &package)) {
            Some(cargo) => format!("{variables}{cargo} {test} -- --exact --include-ignored --nocapture"),
            None => format!(
                "{variables}{} {test} --exact --include-ignored --nocapture",
                quoted(&executable.to_string_lossy())
            ),
        }
    }

    /// The folder for what was found, in the build directory. Each test has its own.
    pub(crate) fn folder(&self) -> PathBuf {
        let executable = env::current_exe().unwrap_or_default();
        let is_built = |folder: &&Path| folder.join("CACHEDIR.TAG").exists();
        let built = executable.ancestors().find(is_built).map(|folder| folder.join("wavetank"));
        // Other users cannot write where one of them has made a folder.
        let folder = built.unwrap_or_else(|| {
            env::temp_dir().join(format!("wavetank-{}", rustix::process::getuid().as_raw()))
        });
        let number = (0 < self.number).then(|| (self.number + 1).to_string());
        let names = [env::var("CARGO_PKG_NAME").ok(), program(), Some(self.name()), number];
        let mut names: Vec<_> = names.into_iter().flatten().collect();
        names.dedup();
        let plain = |c: char| if c.is_alphanumeric() || "-_.".contains(c) { c } else { '-' };
        let name: String = names.join(".").replace("::", "-").chars().map(plain).collect();
        folder.join("power-loss").join(name)
    }
}

/// The name of this program, without what Cargo adds to the names of tests.
fn program() -> Option<String> {
    let executable = env::current_exe().ok()?;
    let name = executable.file_stem()?.to_str()?;
    let is_hash = |hash: &str| hash.len() == 16 && hash.chars().all(|c| c.is_ascii_hexdigit());
    let plain = name.rsplit_once('-').filter(|(_, hash)| is_hash(hash)).map(|(name, _)| name);
    Some(plain.unwrap_or(name).to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_test_in_a_function_has_its_own_folder() {
        let [first, second] = [Place::here(), Place::here()];
        assert_ne!(first.folder(), second.folder());
        assert_ne!(first.id(), second.id());
        let name = first.folder().file_name().unwrap().to_string_lossy().into_owned();
        assert!(name.starts_with("power-loss.power_loss.place-tests-each_test"), "{name}");
    }
}
