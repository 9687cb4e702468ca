//! Runs `wavetank` subcommands on the implementation that a [`Harness`] tests.

use std::sync::Arc;

use wavetank_sim::cluster::implementation::Implementation;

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
        crate::command::main_for(self.implementations(true))
    }

    /// The tested implementation first, then the built-in ones.
    #[cfg(feature = "cli")]
    fn implementations(&self, is_program: bool) -> crate::command::Implementations {
        crate::command::Implementations {
            rules: Default::default(),
            programs: std::iter::once(&self.tested.program).chain(&self.others).cloned().collect(),
            usual: self.supported(),
            known_failures: self.known_failures.clone(),
            effort: super::directions::shrink_effort().ok().filter(|_| !is_program).unwrap_or_default(),
            new_build: None,
            is_program,
        }
    }

    /// Runs a subcommand of `wavetank` on the tested implementation.
    pub(super) fn run_subcommand(&self, words: String, place: &Place) -> Result<Summary, Failure> {
        self.run_subcommand_with(None, words, place)
    }

    /// The same, with a version that `diff` compares it with.
    pub(super) fn run_subcommand_with(
        &self,
        new_build: Option<Arc<dyn Implementation>>,
        words: String,
        place: &Place,
    ) -> Result<Summary, Failure> {
        #[cfg(feature = "cli")]
        return {
            eprintln!("in the output below, `wavetank VERB` means: {}", place.subcommand("VERB"));
            let known = crate::command::Implementations { new_build, ..self.implementations(false) };
            match crate::command::run_words(known, &words) {
                true => Ok(Summary::default()),
                false => Err(Failure::Command { words }),
            }
        };
        #[cfg(not(feature = "cli"))]
        {
            let _ = (new_build, place);
            Err(Failure::NoCommand { words })
        }
    }
}

#[cfg(test)]
#[cfg(feature = "cli")]
mod tests {
    use wavetank_raft_core::RaftCore;

    use super::*;

    #[test]
    fn a_seed_is_the_same_run_in_a_test_and_in_its_command() {
        let harness = Harness::adapter::<RaftCore>().strict_disks();
        let known = harness.implementations(false);
        assert_eq!(known.usual.options(7), harness.supported().options(7));
    }
}
