//! Runs `wavetank` subcommands on the implementation that a [`Harness`] tests.

#[cfg(feature = "cli")]
use super::{Arc, Path, env};
use super::{Failure, Harness, Place, Summary};

impl Harness {
    /// Runs the `wavetank` command-line interface, with all of its subcommands, on this harness's
    /// implementation. This can be the entire body of `main`:
    ///
    /// ```no_run
    /// # use wavetank_raft_core::RaftCore as MyRaft;
    /// fn main() -> std::process::ExitCode {
    ///     wavetank::Harness::adapter::<MyRaft>().command()
    /// }
    /// ```
    #[cfg(feature = "cli")]
    pub fn command(&self) -> std::process::ExitCode {
        let program = env::args_os().next().unwrap_or_default();
        let command = as_typed(Path::new(&program), env::var_os("CARGO").is_some());
        crate::command::main_for(self.implementations(command, true))
    }

    /// The tested implementation first, then the built-in ones.
    #[cfg(feature = "cli")]
    fn implementations(&self, command: String, is_program: bool) -> crate::command::Implementations {
        crate::command::Implementations {
            programs: std::iter::once(&self.program).chain(&self.others).cloned().collect(),
            recorder: Arc::clone(&self.recorder),
            model: self.supported_model(),
            without: Vec::new(),
            has_strict_disks: self.has_strict_disks,
            known_failures: self.known_failures.clone(),
            checks: self.checks.clone(),
            command,
            is_program,
        }
    }

    /// Runs a subcommand of `wavetank` on the tested implementation.
    pub(super) fn run_subcommand(&self, words: String, place: &Place) -> Result<Summary, Failure> {
        #[cfg(feature = "cli")]
        return {
            eprintln!("in the output below, `wavetank VERB` means: {}", place.subcommand("VERB"));
            match crate::command::run_words(self.implementations("wavetank".to_owned(), false), &words) {
                true => Ok(Summary::default()),
                false => Err(Failure::Command { words }),
            }
        };
        #[cfg(not(feature = "cli"))]
        {
            let _ = place;
            Err(Failure::NoCommand { words })
        }
    }
}

/// What a user types to start this program again, for hints. An example of Cargo is not on the `PATH`.
#[cfg(feature = "cli")]
fn as_typed(program: &Path, is_run_by_cargo: bool) -> String {
    let name = program.file_stem().unwrap_or_default().to_string_lossy();
    match program.parent().filter(|_| is_run_by_cargo) {
        Some(folder) if folder.ends_with("release/examples") => {
            format!("cargo run --release --example {name} --")
        }
        Some(folder) if folder.ends_with("examples") => format!("cargo run --example {name} --"),
        _ => name.into_owned(),
    }
}

#[cfg(test)]
#[cfg(feature = "cli")]
mod tests {
    use wavetank_raft_core::RaftCore;

    use super::*;

    #[test]
    fn hints_start_an_example_as_its_user_does() {
        let typed = |program, is_run_by_cargo| as_typed(Path::new(program), is_run_by_cargo);
        assert_eq!(typed("target/debug/examples/cluster", true), "cargo run --example cluster --");
        assert_eq!(
            typed("target/release/examples/cluster", true),
            "cargo run --release --example cluster --"
        );
        assert_eq!(typed("/opt/examples/cluster", false), "cluster");
    }

    #[test]
    fn a_seed_is_the_same_run_in_a_test_and_in_its_command() {
        let harness = Harness::adapter::<RaftCore>().strict_disks();
        let known = harness.implementations("wavetank".to_owned(), false);
        assert_eq!(known.options(&*harness.program, 7), harness.options(7));
    }
}
