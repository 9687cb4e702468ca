//! Frozen: which line and place earlier releases took from a crash.
//!
//! Their files of known failures store the result, and `sim/src/signature/legacy.rs` matches those entries. No report
//! and no new signature uses this. The result describes a crash for files of version 2, and its own
//! [`former`](CrashInfo::former) field for the oldest of those.

use wavetank_process::{CrashCause, CrashInfo};

use super::{
    go_stack,
    messages::{LAST_MOMENT, PrintedLine},
    site::Site,
};
use crate::text::shortened;

const KEPT_LINES: usize = 400;
const SHORT_ERROR: usize = 200;
const WHOLE_ERROR: usize = 2_000;
const ASSERTION_WORDS: [&[&str]; 3] = [&["assert", "fail"], &["check failed"], &["what():"]];

/// Describes a subprocess that has ended with this status.
pub(crate) fn of_standard_error(printed: &str, status: &str) -> CrashInfo {
    let lines = Vec::from_iter(printed.lines().filter(|line| !line.trim().is_empty()));
    of_lines(&lines).unwrap_or(CrashInfo { error: status.to_owned(), ..CrashInfo::default() })
}

/// Describes a binary that a signal has killed, by the present and the former names of two functions.
pub fn of_signal(signal: &str, [present, former]: [Vec<&str>; 2]) -> CrashInfo {
    let at = |own: &[&str]| CrashInfo {
        place: own.first().map(ToString::to_string),
        caller: own.get(1).filter(|name| !name.starts_with("0x")).map(ToString::to_string),
        error: signal.to_owned(),
        ..CrashInfo::default()
    };
    let function = present.first().filter(|name| name.starts_with("0x")).map(|_| present.join(" from "));
    CrashInfo { function, former: Some(Box::new(at(&former))), ..at(&present) }
}

/// The end of a service, before its log has been read.
#[derive(Debug)]
pub struct ServiceEnd<'e> {
    pub crash: &'e CrashInfo,
    pub has_exited: bool,
    pub may_be_panic: bool,
    pub log: &'e [PrintedLine<'e>],
    /// What the server has printed last during its last input.
    pub last_write: &'e str,
}

impl ServiceEnd<'_> {
    /// `cause` is what the end has turned out to be.
    pub fn describe(&self, cause: CrashCause) -> Option<Box<CrashInfo>> {
        let crash = self.read_log();
        match cause {
            // Only the oldest entries have these as crashes.
            CrashCause::Unsupported if crash.has_hung => Some(Box::new(crash)),
            CrashCause::Unsupported => crash.former,
            _ => Some(Box::new(crash)),
        }
    }

    fn read_log(&self) -> CrashInfo {
        let kept = &self.log[self.log.len().saturating_sub(KEPT_LINES)..];
        let last_moment = Vec::from_iter(kept.iter().filter(|it| it.age < LAST_MOMENT).map(|it| it.text));
        let mut crash = self.crash.former.as_deref().unwrap_or(self.crash).clone();
        if let Some(panic) = of_lines(&last_moment).filter(|it| self.may_be_panic && it.place.is_some()) {
            crash = panic;
        } else if self.has_exited && crash.error.is_empty() {
            explain_exit(&mut crash, &last_moment, kept.last().map_or(&self.crash.report, |line| line.text));
        } else if self.may_be_panic {
            explain_abort(&mut crash, &last_moment);
        }

        crash.is_of_client = self.crash.is_of_client;
        if crash.is_of_client {
            crash.former = crash.former.clone().or_else(|| Some(Box::new(crash.clone())));
        } else if self.has_exited
            && crash.place.is_none()
            && let Some(line) = self.last_write.trim().lines().next()
        {
            let line = line.chars().take(WHOLE_ERROR).collect();
            match &mut crash.former {
                Some(former) => former.whole_error = line,
                None => crash.whole_error = line,
            }
        }
        crash
    }
}

fn of_lines(lines: &[&str]) -> Option<CrashInfo> {
    let named = lines.iter().rposition(|line| names_an_error(line));
    let before_exit = go_stack::start_of_exit(lines).map(|start| start.saturating_sub(1));
    let (before, after) = lines.split_at(before_exit.or(named).or(lines.len().checked_sub(1))?);
    let (error, site) = match (after, after[0].split_once(" panicked at ")) {
        ([_, error, ..], Some((_, place))) => (*error, Some(Site::at(place.trim_end_matches(':')))),
        _ => {
            let of_python =
                Vec::from_iter(before.iter().rev().copied().filter(|it| it.starts_with("  File \"")));
            let site = Site::innermost(&of_python, after).or_else(|| Site::outside_helpers(after));
            (if after[0].starts_with("goroutine ") { "os.Exit" } else { after[0] }, site)
        }
    };
    let whole_error = shortened(error.trim(), WHOLE_ERROR);
    let error = shortened(&whole_error, SHORT_ERROR);
    let place = site.as_ref().map(|site| site.place.clone());
    let Site { function, caller, .. } = site.unwrap_or_default();
    Some(CrashInfo { place, function, caller, error, whole_error, ..CrashInfo::default() })
}

/// Whether this is the line in which one of the usual runtimes names an error.
fn names_an_error(line: &str) -> bool {
    let name = line.split([':', ' ']).next().unwrap_or_default();
    let is_exception = name.ends_with("Error") || name.ends_with("Exception");
    let is_panic = line.starts_with("panic: ") || line.starts_with("fatal error: ");
    is_exception || is_panic || line.contains(" panicked at ") || line.contains(": Assertion ")
}

fn is_error(line: &str) -> bool {
    has_error_level(line) || ["Error:", "error:", "fatal:"].iter().any(|start| line.starts_with(start))
}

fn has_error_level(line: &str) -> bool {
    line.contains("ERROR") || line.contains("FATAL")
}

fn explain_exit(crash: &mut CrashInfo, last_moment: &[&str], last: &str) {
    let errors = Vec::from_iter(last_moment.iter().copied().filter(|line| is_error(line)));
    let first = errors.iter().find(|line| has_error_level(line)).unwrap_or(&last);
    crash.former = Some(Box::new(CrashInfo { error: (*first).to_owned(), ..CrashInfo::default() }));

    let (latest, earlier) = errors.split_last().unwrap_or((&last, &[]));
    crash.error = (*latest).to_owned();
    let mut after_errors = last_moment.iter().rev().take_while(|line| !is_error(line) && !errors.is_empty());
    let context = after_errors.nth(1).or(earlier.last());
    let others = [last].into_iter().chain(context.copied()).filter(|line| line != latest);
    crash.whole_error = Vec::from_iter(others.chain([*latest])).join(" ");
}

fn explain_abort(crash: &mut CrashInfo, last_moment: &[&str]) {
    let is_assertion = |line: &str| {
        ASSERTION_WORDS.iter().any(|words| words.iter().all(|word| line.to_lowercase().contains(word)))
    };
    if let Some(assertion) = last_moment.iter().rfind(|line| is_assertion(line)) {
        crash.whole_error = (*assertion).to_owned();
        crash.function = None;
    } else if let Some(error) = last_moment.iter().rfind(|line| is_error(line)) {
        crash.whole_error = (*error).to_owned();
    }
}
