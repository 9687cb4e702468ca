//! Reports the progress of long-running work. Shows a progress bar on a terminal, and prints a line
//! every few seconds otherwise.

use std::{
    io::{self, Write as _},
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread,
    time::Duration,
};

use indicatif::{ProgressBar, ProgressStyle};

use super::render;

/// The time between two lines.
const LINE_INTERVAL: Duration = Duration::from_secs(5);

/// The progress of some work, on standard error. A bar disappears when this is dropped.
pub(super) struct Progress {
    /// How much there is to do, and its unit. 0 if the amount is unknown.
    all: u64,
    unit: &'static str,
    /// Whether `all` is only a limit. Then the remaining time is unknown.
    is_limit: bool,
    /// The bar, which is hidden unless standard error is a terminal.
    bar: ProgressBar,
    /// The thread that prints lines for a hidden bar ends when this is dropped.
    _printer: Option<Sender<()>>,
}

/// Prints the message of a hidden bar from time to time. A thread does this, since one run may take minutes.
fn print_lines(bar: &ProgressBar, unit: &str) -> Sender<()> {
    bar.set_message(format!("0 {unit} so far"));
    let (sender, end) = mpsc::channel();
    let bar = bar.clone();
    let print = move || {
        let mut previous = String::new();
        let mut unchanged = Duration::ZERO;
        while end.recv_timeout(LINE_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            let words = bar.message();
            unchanged = if words == previous { unchanged + LINE_INTERVAL } else { Duration::ZERO };
            let line = match unchanged {
                Duration::ZERO => format!("{words}\n"),
                _ => format!("{words} (unchanged for {})\n", render::duration(unchanged)),
            };
            // If standard error is closed, the line is dropped.
            _ = io::stderr().write_all(line.as_bytes());
            previous = words;
        }
    };
    // If the thread cannot be spawned, no progress is printed.
    _ = thread::Builder::new().spawn(print);
    sender
}

impl Progress {
    /// Shows the progress of this amount of work.
    pub(super) fn new(all: u64, unit: &'static str) -> Self {
        // The text is cut to the width of the terminal: on a second line it would not be erased. The
        // bar leaves room for the figures on a terminal of 40 columns.
        let template = if all == 0 { "{wide_msg}" } else { "{bar:16} {wide_msg}" };
        let style = ProgressStyle::with_template(template).expect("the template is well formed");
        let bar = ProgressBar::new(all).with_style(style.progress_chars("█░"));
        let printer = bar.is_hidden().then(|| print_lines(&bar, unit));
        Self { all, unit, is_limit: false, bar, _printer: printer }
    }

    /// Shows the progress of work whose amount is unknown.
    pub(super) fn without_end(unit: &'static str) -> Self {
        Self::new(0, unit)
    }

    /// Shows the progress of at most this amount of work.
    pub(super) fn up_to(most: u64, unit: &'static str) -> Self {
        Self { is_limit: true, ..Self::new(most, unit) }
    }

    /// Updates the progress. `found` says what the work has found so far.
    pub(super) fn update(&mut self, done: u64, found: &str, elapsed: Duration) {
        self.bar.set_position(done);
        self.bar.set_message(self.words(done, found, elapsed));
    }

    fn words(&self, done: u64, found: &str, elapsed: Duration) -> String {
        let Self { all, unit, is_limit, .. } = *self;
        let (so_far, whole) = (render::number(done), render::number(all));
        if all == 0 {
            return format!("{so_far} {unit}, {found}");
        }
        if is_limit {
            return format!("{so_far} of at most {whole} {unit}, {found}");
        }
        if done == 0 {
            return format!("0 of {whole} {unit}, {found}");
        }
        let left = render::duration(time_left(done, all, elapsed));
        format!("{so_far} of {whole} {unit}, {found}, {left} left")
    }

    /// Writes other output without disturbing the bar.
    pub(super) fn aside(&self, write: impl FnOnce()) {
        self.bar.suspend(write);
    }
}

/// The estimated remaining time, at the speed so far.
fn time_left(done: u64, all: u64, elapsed: Duration) -> Duration {
    let left = u128::from(all.saturating_sub(done));
    let nanoseconds = elapsed.as_nanos() * left / u128::from(done.max(1));
    Duration::from_nanos(u64::try_from(nanoseconds).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_remaining_time_is_estimated_from_an_upper_limit() {
        let words = |progress: Progress| progress.words(250, "no failure", Duration::from_secs(5));
        assert_eq!(words(Progress::new(1_000, "seeds")), "250 of 1,000 seeds, no failure, 15.0s left");
        assert_eq!(words(Progress::up_to(1_000, "runs")), "250 of at most 1,000 runs, no failure");
    }

    #[test]
    fn the_remaining_time_is_extrapolated_linearly() {
        assert_eq!(time_left(250, 1_000, Duration::from_secs(5)), Duration::from_secs(15));
        assert_eq!(time_left(1_000, 1_000, Duration::from_secs(5)), Duration::ZERO);
        assert_eq!(time_left(0, 10, Duration::from_secs(1)), Duration::from_secs(10));
    }
}
