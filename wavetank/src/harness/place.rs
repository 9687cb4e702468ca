//! The source location of a test, which is used to build the command that reruns the test and to
//! name its output files.

use std::{
    backtrace::Backtrace,
    env,
    panic::Location,
    path::{Path, PathBuf},
    thread,
};

use super::directions::{COMMAND, SCENARIO, SEED};
use crate::{cargo, shell::quoted, tested::Tested};

/// The source location of a test, and its name if known.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Place {
    /// The line that runs the harness.
    pub line: &'static Location<'static>,
    /// The test's name, taken from the thread name set by the test runner. This is `None` on the
    /// main thread.
    pub test: Option<String>,
    /// The package name, taken from Cargo's environment variables.
    pub package: Option<String>,
    /// The command that reports name to run this executable again, such as `cargo run`. This is `None`
    /// in a test, whose command is derived from Cargo's records of the build.
    pub(super) given_command: Option<&'static str>,
}

impl Place {
    #[track_caller]
    pub(super) fn here() -> Self {
        let thread = thread::current();
        Self {
            line: Location::caller(),
            test: thread.name().filter(|name| *name != "main").map(str::to_owned),
            package: env::var("CARGO_PKG_NAME").ok(),
            given_command: None,
        }
    }

    /// Returns the command that reruns this test with a single seed and prints the trace.
    pub fn replay_command(&self, seed: u64) -> String {
        format!("{SEED}={seed} {}", self.command())
    }

    /// Returns the command that runs a scenario in this test and prints the trace.
    pub fn scenario_command(&self, path: &Path) -> String {
        format!("{SCENARIO}={} {}", quoted(&path.to_string_lossy()), self.command())
    }

    /// The command that runs a subcommand of `wavetank` in this test.
    pub(super) fn subcommand(&self, words: &str) -> String {
        format!("{COMMAND}='{}' {}", words.replace('\'', r"'\''"), self.command())
    }

    /// The command that reruns this test. A runner that finds no test succeeds, so nothing here is guessed.
    fn command(&self) -> String {
        if let Some(command) = self.given_command {
            return command.to_owned();
        }
        let executable = env::current_exe().unwrap_or_default();
        // Without this word, Cargo leaves out a test that is marked as ignored.
        let ignored = env::args().find(|word| word == "--ignored" || word == "--include-ignored");
        let ignored = ignored.map(|word| format!(" {word}")).unwrap_or_default();
        let (name, exact) = self.filter().map(|name| (format!(" {name}"), " --exact")).unwrap_or_default();
        let options = format!("{exact}{ignored} --nocapture");
        match self.package.as_ref().and_then(|package| cargo::command(&executable, package)) {
            Some(cargo) => format!("{}{cargo}{name} --{options}", rustflags()),
            // This does not rebuild the test, but it cannot miss it.
            None => format!("{}{name}{options}", quoted(&executable.to_string_lossy())),
        }
    }

    /// The test's name, unless it is only that of a thread which the test has started.
    fn filter(&self) -> Option<&str> {
        let name = self.test.as_deref()?;
        let is_here = thread::current().name() == Some(name);
        (is_here && Backtrace::force_capture().to_string().contains("test::run_test")).then_some(name)
    }

    /// The folder beside the test's source for scenarios of earlier failures. The test plays them
    /// first. So if a bug is still there or has come back, the test fails at once. `None` if the
    /// source cannot be found.
    pub(super) fn scenarios(&self) -> Option<PathBuf> {
        let package = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR")?);
        // The compiler's paths begin at the workspace's root, where it was started.
        let mut sources = package.ancestors().map(|above| above.join(self.line.file()));
        let source = sources.find(|source| source.is_file())?;
        Some(source.parent()?.join("scenarios").join(self.plain_name()))
    }

    /// The test's name, with only those characters that a file name can have.
    pub(super) fn plain_name(&self) -> String {
        plain(self.test.as_deref().unwrap_or("test"))
    }

    /// Tells apart the tests that share a file of known failures.
    pub(super) fn name_in_known_failures(&self, tested: &Tested) -> String {
        // The name of a subprocess is its command line, which may differ from machine to machine.
        let name = if tested.program.declaration().is_program() { "a subprocess" } else { tested.name() };
        format!("{name} in {}", self.test.as_deref().unwrap_or("a test"))
    }

    /// The name of the file for a script of this test.
    pub(super) fn script_file_name(&self) -> String {
        format!("{}.ron", self.full_name())
    }

    /// Includes the test program, because two programs of a package may have tests with the same name.
    fn full_name(&self) -> String {
        let package = self.package.as_deref().unwrap_or("unknown");
        let executable = env::current_exe().unwrap_or_default();
        let stem = executable.file_stem().unwrap_or_default().to_string_lossy();
        let program = cargo::split_hash(&stem).map_or(&*stem, |(name, _)| name);
        plain(&format!("{package}-{program}-{}", self.plain_name()))
    }

    /// A file name for this test and seed, without an extension.
    pub(super) fn file_name(&self, seed: u64) -> String {
        format!("{}-seed-{seed}", self.full_name())
    }
}

/// Repeats `RUSTFLAGS`, because a test may be behind a `--cfg`.
fn rustflags() -> String {
    env::var("RUSTFLAGS").map(|flags| format!("RUSTFLAGS={} ", quoted(&flags))).unwrap_or_default()
}

fn plain(name: &str) -> String {
    let plain = |c: char| if c.is_alphanumeric() || "-_".contains(c) { c } else { '-' };
    name.replace("::", "-").chars().map(plain).collect()
}

/// Where files about failed tests go: the build directory, which is neither kept nor under version
/// control. Without a build directory it is the system's folder for temporary files.
pub(super) fn usual_directory() -> PathBuf {
    let executable = env::current_exe().ok();
    let target = executable.as_deref().and_then(target_of);
    target.map_or_else(env::temp_dir, Path::to_owned).join(crate::files::output::FOLDER_FOR_TESTS)
}

fn target_of(executable: &Path) -> Option<&Path> {
    cargo::profile_folder(executable)?.parent()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_test_is_named_as_the_runner_and_cargo_name_it() {
        let place = Place::here();
        let name = "harness::place::tests::a_test_is_named_as_the_runner_and_cargo_name_it";
        assert_eq!(place.test.as_deref(), Some(name));
        assert_eq!(place.package.as_deref(), Some("wavetank"));
        assert!(place.line.file().ends_with("place.rs"), "{place:?}");
        // The command repeats this word of the runner.
        let ignored =
            if env::args().any(|word| word == "--include-ignored") { " --include-ignored" } else { "" };
        let command = place.replay_command(7);
        assert!(command.starts_with("WAVETANK_SEED=7 "), "{command}");
        assert!(command.ends_with(&format!(" --lib {name} -- --exact{ignored} --nocapture")), "{command}");
        let file =
            "wavetank-wavetank-harness-place-tests-a_test_is_named_as_the_runner_and_cargo_name_it-seed-7";
        assert_eq!(place.file_name(7), file);
        let unnamed = Place { test: None, package: None, ..place };
        let executable = env::current_exe().unwrap();
        assert_eq!(
            unnamed.command(),
            format!("{}{ignored} --nocapture", quoted(executable.to_str().unwrap()))
        );
        assert!(
            unnamed
                .scenario_command(Path::new("my raft/a.ron"))
                .starts_with("WAVETANK_SCENARIO='my raft/a.ron' ")
        );
        assert_eq!(unnamed.file_name(7), "unknown-wavetank-test-seed-7");
    }

    #[test]
    fn the_name_of_another_thread_is_not_a_filter() {
        let worker = thread::Builder::new().name("worker".to_owned()).spawn(|| Place::here().command());
        let command = worker.unwrap().join().unwrap();
        assert!(command.contains(" --lib -- "), "{command}");
    }

    #[test]
    fn files_go_beside_the_build() {
        assert_eq!(target_of(Path::new("a/target/debug/deps/x-1")), Some(Path::new("a/target")));
        assert_eq!(target_of(Path::new("a/target/debug/examples/x")), Some(Path::new("a/target")));
        let in_new_layout = Path::new("a/target/debug/build/x/0123456789abcdef/out/x");
        assert_eq!(target_of(in_new_layout), Some(Path::new("a/target")));
        assert_eq!(target_of(Path::new("a/b/c/d/out/x")), None);
        assert_eq!(target_of(Path::new("somewhere/else/x")), None);
        assert_eq!(usual_directory().file_name().unwrap(), "wavetank");
    }

    #[test]
    fn files_of_a_plain_binary_go_beside_its_build() {
        let test = env::current_exe().unwrap();
        let profile = cargo::profile_folder(&test).unwrap();
        assert_eq!(target_of(&profile.join("my-binary")), profile.parent());
    }
}
