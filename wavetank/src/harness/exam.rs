//! Runs the exam from a test.

use linearizability::printable::printable;

use super::{Failure, Harness, Place, WrittenFile, passed};
use crate::{
    evidence::JobVerdict,
    exam::{Detail, Ending, Table, UnderTest, catalogue},
    files::output::OutputKind,
    report::Line,
    search::Asked,
};

impl Harness {
    /// Tests the implementation for bugs that are known from other Raft implementations, using a
    /// short scenario for each bug, and prints the results. This is equivalent to `wavetank exam`
    /// without the random runs. Use [`run`](Self::run) for those.
    ///
    /// The result of every question, and the reports of all failures, go to a file in `target/wavetank`.
    ///
    /// # Panics
    /// Panics if the implementation has one of these bugs or sends messages in an endless loop, or
    /// if the exam was inconclusive.
    #[track_caller]
    pub fn exam(&self) {
        passed(self.take_exam(&Place::here()));
    }

    fn take_exam(&self, place: &Place) -> Result<(), Failure> {
        if self.obey_variables(place)? {
            return Ok(());
        }
        let gate = &self.open_gate(place)?;
        let tested = &self.supported();
        let found = &self.search(tested, gate, &catalogue::questions(&[]), None, place)?;
        let Asked { answers, warnings, .. } = &found.asked;
        // Only the command can ask a single question.
        let ask_again = |options: &str| {
            let command = place.subcommand(&format!("exam {options}"));
            if cfg!(feature = "cli") { command } else { format!("{command} (requires the `cli` feature)") }
        };
        let table = Table::of(answers, &*self.tested.program, Detail::Chapters, &ask_again);
        let under_test = &UnderTest { tested, gate };
        let ending = Ending {
            table: &table,
            under_test,
            warnings,
            overall: &found.overall(),
            runs: None,
            scenario_file: None,
        };
        let verbose = Table::of(answers, &*self.tested.program, Detail::Verbose, &ask_again);
        let reports = Ending { table: &verbose, scenario_file: None, ..ending }.all_reports();
        let path = self.folder().join(place.script_file_name()).with_extension("exam.txt");
        let file = WrittenFile::write(OutputKind::Answers, path, &text(&reports));
        let printed = text(&[table.lines(), ending.lines(None)].concat()) + &file.line("all results");
        self.print_result(printed.trim_end());
        match found.outcome() {
            JobVerdict::Passed => Ok(()),
            JobVerdict::Inconclusive | JobVerdict::Failed => {
                Err(Failure::Command { words: "exam".to_owned() })
            }
        }
    }
}

fn text(lines: &[Line]) -> String {
    lines.iter().map(|line| printable(&line.to_string()).to_string() + "\n").collect()
}
