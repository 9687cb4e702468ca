//! Runs a power-loss test as a command-line tool, with arguments, JSON output and exit codes.

use std::{env, process::ExitCode};

use serde_json::json;
use wavetank_fs::disk::Guarantees;

use crate::{failure::Failure, place::Place, power_loss::PowerLoss};

impl PowerLoss {
    /// Runs the test as a command-line tool that accepts `--seed N`, `--power-losses N`,
    /// `--skip-creation`, `--ext4` and `--json`.
    ///
    /// The exit code is:
    ///
    /// - 0 if no data was lost.
    /// - 1 if data was lost.
    /// - 2 if the arguments are invalid or the store cannot be tested.
    /// - 3 if FUSE is unavailable or a requested fault never took effect.
    #[track_caller]
    pub fn command(mut self) -> ExitCode {
        let place = Place::here();
        let mut is_json = false;
        let mut arguments = env::args().skip(1);
        while let Some(argument) = arguments.next() {
            let takes_number = ["--seed", "--power-losses"].contains(&&*argument);
            let number = if takes_number { arguments.next() } else { None };
            match (&*argument, number.and_then(|number| number.parse().ok())) {
                ("--json", _) => is_json = true,
                ("--skip-creation", _) => self.plan.skips_creation = true,
                ("--ext4", _) => self.plan.file_system = Guarantees::Ext4,
                ("--seed", Some(seed)) => self.plan.seed = Some(seed),
                ("--power-losses", Some(count)) => self.plan.power_losses = count,
                _ => {
                    eprintln!(
                        "error: invalid argument {argument}; expected options such as --seed 7, \
                         --power-losses 1000, --skip-creation, --ext4 or --json"
                    );
                    return ExitCode::from(2);
                }
            }
        }
        let result = self.test(&place);
        let told = match (&result, is_json) {
            (Ok(report), true) => {
                let mut told = json!(report);
                (told["verdict"], told["implementation"]) = ("pass".into(), place.name().into());
                told.to_string()
            }
            (Ok(report), false) => format!("{}: {report}", place.name()),
            (Err(failure), true) => failure.json().to_string(),
            (Err(failure), false) => failure.to_string(),
        };
        println!("{told}");
        ExitCode::from(match result {
            Ok(_) => 0,
            Err(Failure::Damaged(_) | Failure::StillDamaged(_)) => 1,
            Err(Failure::Unusable(_)) => 2,
            Err(Failure::NotTested(_) | Failure::Idle { .. }) => 3,
        })
    }
}
