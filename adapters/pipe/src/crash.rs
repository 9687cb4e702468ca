//! Finds the first cause and the place of a crash, for programs on the pipe, Go services and binaries.
//!
//! The result becomes a signature, and accepting one failure must not accept another. Where the function that has
//! failed is known, that and its error suffice. The less is recognised, the more lines count. A bug may then have
//! several signatures, which is the lesser harm.

mod go_stack;
mod rust_stack;
mod site;
mod stack;
mod messages;
mod selection;

use std::collections::BTreeSet;

use wavetank_process::{
    CrashInfo, LastOutput,
    log_line::{names_assertion, shortened, template_of},
};
use xxhash_rust::xxh3::xxh3_64;

pub(crate) use go_stack::running_functions;
use messages::Messages;
pub use messages::{LAST_MOMENT, PrintedLine, has_uncaught, thread_panic};
use selection::{Ender, SHUTDOWN_TIME, Selection};
use site::Site;
pub use stack::Stack;

const BAD_ACCESSES: [&str; 3] = ["SIGSEGV", "SIGBUS", "SIGFPE"];

/// Further lines of a context are replaced by their hash.
const MAX_CONTEXT: usize = 12;

/// The most characters of [`CrashInfo::error`] and of [`CrashInfo::whole_error`].
const SHORT_ERROR: usize = 200;
const WHOLE_ERROR: usize = 2_000;

/// How many lines a [`LastOutput`] has. This covers a chain of exceptions, and keeps saved explorations small.
const LAST_LINES: usize = 60;

/// How a program has ended.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Death {
    Exit(i64),
    /// The name of the signal.
    Signal(String),
    /// It has exceeded a limit, so it has not printed a reason.
    Limit,
}

/// What tells one crash from another.
#[derive(Debug, Default)]
pub struct Cause {
    /// The line that names the error, or the last one.
    pub line: Option<String>,
    /// Whether that line is known to be an error.
    pub is_error: bool,
    /// Whether a runtime has reported it as a panic or an uncaught exception.
    pub is_uncaught: bool,
    /// The place that the program has printed.
    site: Option<Site>,
    /// The stack that wavetank has unwound.
    stack: Stack,
    context: Vec<String>,
}

impl Cause {
    /// Reads what a program has printed last.
    pub fn read(lines: &[PrintedLine<'_>], stack: &Stack) -> Self {
        let Messages { all, exit, is_fatal } = Messages::read(lines);
        let reports_end = |(start, _): (usize, usize)| all[start..].iter().any(|it| it.is_uncaught);
        let is_uncaught = exit.is_none() && messages::last_chain(&all).is_some_and(reports_end);
        let ender = if is_uncaught { Ender::Unknown } else { ender(lines, stack, exit.as_ref(), is_fatal) };
        let Selection { main, mut context } = selection::select(&all, ender);
        let silent = Self { site: exit, stack: stack.clone(), ..Self::default() };
        let Some(main) = main.map(|position| &all[position]) else { return silent };
        context.retain(|template| *template != main.summary());
        context.extend(main.source.clone());
        Self {
            line: Some(shortened(&main.line, WHOLE_ERROR)),
            is_error: (main.is_error() || ender == Ender::FatalLogger) && main.age < SHUTDOWN_TIME,
            is_uncaught,
            site: silent.site.or_else(|| main.site.clone()),
            context,
            ..silent
        }
    }

    /// Whether the program has printed a stack.
    pub fn has_place(&self) -> bool {
        self.site.is_some()
    }

    /// Returns the error and its place, to follow a sentence that says how the program has ended.
    pub fn describe(&self) -> String {
        let error = self.line.iter().map(|line| format!(": {line}"));
        error.chain(self.site.iter().map(Site::describe)).collect()
    }

    /// Sets the fields that make a signature.
    pub fn identify(mut self, death: &Death, crash: &mut CrashInfo) {
        let mut line = self.line.unwrap_or_default();
        let is_bad_access = matches!(death, Death::Signal(name) if BAD_ACCESSES.contains(&name.as_str()));
        let (helper, functions) = if is_bad_access || *death == Death::Limit {
            (None, self.stack.plain_names())
        } else {
            self.stack.after_helpers()
        };
        let native = Site::of_functions(&functions, names_assertion(&line));
        let is_native_known = self.stack.has_fatal_logger || names_failure(&self.stack);
        // Without a message, nothing else tells two such functions with one caller apart.
        if line.is_empty() {
            self.context.extend(helper.map(|name| format!("through {name}")));
        }
        crash.error = shortened(&line, SHORT_ERROR);
        match death {
            Death::Limit => {
                self.site = native;
                crash.error.clear();
                self.context.push(template_of(&line));
                // The function that loops says more than the lines before it.
                if is_native_known {
                    self.context.clear();
                }
            }
            _ if self.is_uncaught => (),
            Death::Signal(name) => {
                // A program prints its reason before it aborts, but a bad access comes unannounced.
                if native.is_some() && !self.is_error && is_bad_access {
                    line.clear();
                    self.context.clear();
                }
                self.site = native.or(self.site);
                crash.error.clone_from(name);
            }
            Death::Exit(code) => {
                // Exit code 1 is too generic to identify a failure.
                if *code != 1 {
                    self.context.push(format!("exit code {code}"));
                }
                self.context.extend(native.and_then(|site| match is_native_known {
                    true => site.native_names(),
                    false => site.names().filter(|_| !self.is_error),
                }));
            }
        }
        crash.whole_error = if *death == Death::Limit { String::new() } else { line };
        crash.context = Some(condensed(self.context));
        crash.place = self.site.as_ref().map(|site| site.place.clone());
        (crash.function, crash.caller) =
            self.site.map(|site| (site.function, site.caller)).unwrap_or_default();
    }
}

/// Keeps the end of a program's output. `ending` says how it has ended.
pub fn last_output(lines: &[PrintedLine<'_>], stack: &Stack, ending: &str) -> LastOutput {
    let (earlier, last) = lines.split_at(lines.len().saturating_sub(LAST_LINES));
    // Without it, the crash would look like a plain exit after the last line.
    let earlier_error = earlier.iter().rfind(|line| LastOutput::names_an_error(line.text));
    let texts = earlier_error.into_iter().chain(last).map(|line| shortened(line.text, WHOLE_ERROR));
    LastOutput {
        lines: if last.is_empty() { vec![ending.to_owned()] } else { texts.collect() },
        recent: last.iter().filter(|line| line.age < LAST_MOMENT).count(),
        functions: stack.functions.iter().take(2).cloned().collect(),
        is_exit_of_service: false,
    }
}

fn ender(lines: &[PrintedLine<'_>], stack: &Stack, exit: Option<&Site>, is_fatal: bool) -> Ender {
    if is_fatal || stack.has_fatal_logger {
        return Ender::FatalLogger;
    }
    let is_exit_known = exit.is_some_and(|site| !site.function.as_deref().is_some_and(stack::is_main));
    // Without times, all lines would seem to be directly before the end.
    let has_times = lines.iter().any(|line| line.begins_write);
    if has_times && (is_exit_known || names_failure(stack)) { Ender::Function } else { Ender::Unknown }
}

/// Whether a stack names the function that has failed.
fn names_failure(stack: &Stack) -> bool {
    let (_, functions) = stack.after_helpers();
    let is_specific = |site: Site| site.native_names().is_some() && !stack::is_main(&site.place);
    stack.names_own_code() && Site::of_functions(&functions, false).is_some_and(is_specific)
}

/// Sorts a context, since threads log in any order, and keeps it short enough to read.
fn condensed(mut context: Vec<String>) -> Vec<String> {
    let mut seen = BTreeSet::new();
    context.retain(|template| !template.is_empty() && seen.insert(template.clone()));
    let mut rest = context.split_off(context.len().min(MAX_CONTEXT));
    context.sort();
    if !rest.is_empty() {
        rest.sort();
        let hash = xxh3_64(rest.join("\n").as_bytes()) as u32;
        context.push(format!("more lines with the hash {hash:08x}"));
    }
    context
}

#[cfg(test)]
mod tests;
