//! Prints the results table: one line per bug as soon as its result is available, followed by a
//! summary.

use std::time::Duration;

use indicatif::HumanCount;

use crate::{
    CORRECT,
    bug::{Bug, Expected},
    exploration::Explored,
};

/// One line of the table.
#[derive(Debug)]
pub(crate) struct Row {
    /// `None` for the correct sources.
    pub(crate) bug: Option<Bug>,
    /// Its result.
    pub(crate) outcome: Examined,
    /// How long the exploration took.
    pub(crate) exploration: Duration,
}

/// The result for one bug.
#[derive(Debug)]
pub(crate) enum Examined {
    /// It was explored.
    Explored(Explored),
    /// There is nothing to explore.
    Impossible,
    /// The exploration did not run. The text says why.
    Broken(String),
}

impl Row {
    pub(crate) fn name(&self) -> &str {
        self.bug.as_ref().map_or(CORRECT, |bug| &bug.name)
    }

    /// Why the result is not as expected. `None` if it is.
    fn failure(&self) -> Option<String> {
        let explored = match &self.outcome {
            Examined::Impossible => return None,
            Examined::Broken(reason) => return Some(reason.clone()),
            Examined::Explored(explored) => explored,
        };
        let expected = self.bug.as_ref().map(|bug| &bug.expected);
        match (expected, &explored.found) {
            (Some(Expected::FoundBy(checks)), Some(found)) if checks.contains(&found.check) => None,
            (Some(Expected::FoundBy(checks)), Some(found)) => Some(format!(
                "expected {} to detect the bug, but {} fired first: {}",
                checks.join(" or "),
                found.check,
                found.message
            )),
            (Some(Expected::FoundBy(checks)), None) => {
                let [checks, seeds, made] =
                    [checks.join(" or "), number(explored.seeds), number(explored.made)];
                Some(format!(
                    "{checks} did not detect the bug in {seeds} seeds; it was triggered {made} times"
                ))
            }
            (Some(_), Some(found)) => Some(format!(
                "the bug was expected to be missed, but {} detected it: {}",
                found.check, found.message
            )),
            (None, Some(found)) => {
                Some(format!("seed {} violates {}: {}", found.seed, found.check, found.message))
            }
            (Some(_), None) => None,
            (None, None) => match &explored.inconclusive[..] {
                [] => None,
                [first, more @ ..] => Some(format!("inconclusive: {first}, and {} more", more.len())),
            },
        }
    }

    fn verdict(&self) -> &'static str {
        match (self.failure(), &self.bug) {
            (Some(_), _) => "FAILED",
            (None, None) => "passed",
            (None, Some(bug)) => match bug.expected {
                Expected::FoundBy(_) => "found",
                Expected::NotFound(_) => "missed",
                Expected::Impossible(_) => "no place",
            },
        }
    }

    /// The check that has found the bug, the numbers of seeds and events, and how often the bug made
    /// a difference.
    fn figures(&self) -> [String; 4] {
        match &self.outcome {
            Examined::Explored(explored) => [
                explored.found.as_ref().map_or("-", |found| &*found.check).to_owned(),
                number(explored.seeds),
                number(explored.events),
                if self.bug.is_some() { number(explored.made) } else { "-".to_owned() },
            ],
            Examined::Impossible | Examined::Broken(_) => ["-"; 4].map(str::to_owned),
        }
    }

    fn line(&self, width: usize) -> String {
        let [check, seeds, events, made] = self.figures();
        let (name, verdict, explored) = (self.name(), self.verdict(), self.exploration.as_secs_f64());
        format!("{verdict:<8} {name:<width$} {check:<18} {seeds:>6} {events:>11} {made:>11} {explored:>7.1}")
    }
}

/// All rows so far.
#[derive(Debug)]
pub(crate) struct Report {
    width: usize,
    rows: Vec<Row>,
}

impl Report {
    /// Begins a table with room for the names of these bugs.
    pub(crate) fn new(bugs: &[Bug]) -> Self {
        let width = bugs.iter().map(|bug| bug.name.len()).max().unwrap_or(0).max(8);
        println!(
            "{:<8} {:<width$} {:<18} {:>6} {:>11} {:>11} {:>7}",
            "", "bug", "found by", "seeds", "events", "triggered", "seconds"
        );
        Self { width, rows: Vec::new() }
    }

    /// Adds a row, and prints it at once.
    pub(crate) fn add(&mut self, row: Row) {
        println!("{}", row.line(self.width));
        if let Some(Bug { expected: Expected::NotFound(why) | Expected::Impossible(why), .. }) = &row.bug {
            println!("         {why}");
        }
        if let Some(failure) = row.failure() {
            let description = row.bug.iter().map(|bug| format!("         {}\n", bug.description));
            println!("{}         {failure}", description.collect::<String>());
        }
        self.rows.push(row);
    }

    /// Ends the table. Returns whether all results are as expected.
    pub(crate) fn finish(self) -> bool {
        let failed = self.rows.iter().filter(|row| row.failure().is_some()).count();
        let rows = self.rows.len();
        if failed == 0 {
            println!("all {rows} results are as expected");
        } else {
            println!("FAILED: {failed} of {rows}");
        }
        failed == 0
    }
}

/// Formats a number, with commas between the thousands.
fn number(number: u64) -> String {
    HumanCount(number).to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::exploration::Found;

    fn explored(check: Option<&str>, inconclusive: usize) -> Examined {
        let found = |check: &str| Found { check: check.to_owned(), seed: 3, message: "m".to_owned() };
        let inconclusive = vec!["seed 2: open".to_owned(); inconclusive];
        let found = check.map(found);
        Examined::Explored(Explored { seeds: 4, inconclusive, events: 1_234_567, made: 5, found })
    }

    fn verdict(expected: Option<Expected>, outcome: Examined) -> &'static str {
        let bug = expected.map(|expected| Bug::new("a", expected));
        Row { bug, outcome, exploration: Duration::ZERO }.verdict()
    }

    #[test]
    fn a_bug_must_be_found_by_its_check_and_the_correct_sources_by_none() {
        let votes = || Some(Expected::FoundBy(vec!["Votes".to_owned()]));
        let missed = || Some(Expected::NotFound("it is rare".to_owned()));
        assert_eq!(verdict(votes(), explored(Some("Votes"), 1)), "found");
        assert_eq!(verdict(votes(), explored(Some("Panic"), 0)), "FAILED");
        assert_eq!(verdict(votes(), explored(None, 0)), "FAILED");
        assert_eq!(verdict(votes(), Examined::Broken("does not run".to_owned())), "FAILED");
        assert_eq!(verdict(missed(), explored(None, 0)), "missed");
        assert_eq!(verdict(missed(), explored(Some("Votes"), 0)), "FAILED", "its file is out of date");
        assert_eq!(verdict(None, explored(None, 0)), "passed");
        assert_eq!(verdict(None, explored(Some("Votes"), 0)), "FAILED");
        assert_eq!(verdict(None, explored(None, 1)), "FAILED", "inconclusive is not passed");
    }
}
