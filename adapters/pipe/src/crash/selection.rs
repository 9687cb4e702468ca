//! Selects the message that names the error of a crash, and the others that belong to its signature.
//!
//! | what is recognised | the error | its context |
//! |---|---|---|
//! | an exception or a panic | the first of its chain | the rest of the report, and an error directly before it |
//! | a logger that ends the program | its message | the other lines of that, and an error directly before it |
//! | the function that has failed | the last thing that it printed | the [last words](last_words) |
//! | a line with the level of an error | the last such line | earlier errors, and the lines around it |
//! | nothing | the last line | the last several lines, and all unusual ones of the last moment |
//!
//! "Directly" means that no time has passed in between. If the last words only announce the end, the last two
//! rows apply.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
    time::Duration,
};

use wavetank_process::logging::Level;

use super::messages::{self, LAST_MOMENT, Message};

/// A program may take this long to shut down after an error.
pub(super) const SHUTDOWN_TIME: Duration = Duration::from_secs(10);

/// How many distinct errors, lines before an error, and lines in an unknown format count.
const LAST_ERRORS: usize = 4;
const LINES_BEFORE_ERROR: usize = 3;
const LAST_LINES: usize = 5;

/// A short line with one of these stems announces the end, and leaves its cause to an earlier line.
const FAREWELLS: [&str; 7] = ["exit", "terminat", "shutting down", "shutdown", "stopp", "abort", "bye"];
const MAX_FAREWELL_WORDS: usize = 7;

/// What the stack of a program says about its end.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ender {
    Unknown,
    /// A function other than `main` has ended the program, or hangs.
    Function,
    /// A logger has ended it, just after printing its message.
    FatalLogger,
}

pub(super) struct Selection {
    /// The position of the message that names the error, unless all are unrelated.
    pub(super) main: Option<usize>,
    pub(super) context: Vec<String>,
}

pub(super) fn select(all: &[Message], ender: Ender) -> Selection {
    let Some(last) = all.last() else { return Selection { main: None, context: Vec::new() } };
    // The output of a logger may go elsewhere.
    if ender == Ender::FatalLogger && last.is_recent() && !is_farewell(last) {
        return of_fatal_logger(all);
    }
    let words = if ender == Ender::Unknown { Vec::new() } else { last_words(all) };
    let is_explained = words.iter().any(|position| !is_farewell(&all[*position]));
    let exception = all.iter().rposition(|it| it.site.is_some());
    let exception =
        exception.filter(|it| if is_explained { words.contains(it) } else { may_be_fatal(all, *it) });
    if let Some(exception) = exception {
        let (start, root) = messages::chain_of(all, exception);
        return Selection { main: Some(root), context: context_of_report(all, start..exception + 1) };
    }
    if !is_explained {
        return of_unknown_cause(all, ender);
    }
    let main = words.iter().rfind(|position| all[**position].is_error()).or(words.last());
    Selection {
        main: main.copied(),
        context: words.iter().map(|position| all[*position].summary()).collect(),
    }
}

/// Whether an exception may have ended the program. A runtime may wait for other threads after it has reported one.
fn may_be_fatal(all: &[Message], position: usize) -> bool {
    let exception = &all[position];
    let (start, _) = messages::chain_of(all, position);
    let is_uncaught = all[start..=position].iter().any(|it| it.is_uncaught);
    let has_later_error = all[position..].iter().any(|it| it.is_error() && it.age != exception.age);
    exception.is_recent() || is_uncaught && !has_later_error && is_final(exception)
}

fn is_final(message: &Message) -> bool {
    message.age < SHUTDOWN_TIME
}

fn is_farewell(message: &Message) -> bool {
    let template = message.template.to_lowercase();
    template.split(' ').count() <= MAX_FAREWELL_WORDS && FAREWELLS.iter().any(|stem| template.contains(stem))
}

/// Whether a message may be a part of an error. A program goes on after a warning.
fn may_be_error(message: &Message) -> bool {
    !message.is_routine() && message.level != Some(Level::Warn)
}

/// Returns the positions of the unusual messages that were printed together with the last one, and of the errors of
/// the last moment. A message that the program has survived before only counts if nothing separates it from the last.
fn last_words(all: &[Message]) -> Vec<usize> {
    let is_candidate =
        |it: &Message| it.is_recent() && !it.is_routine() && (may_be_error(it) || it.age.is_zero());
    let Some(last) = all.iter().rposition(is_candidate) else { return Vec::new() };
    let is_together = |message: &Message| message.age == all[last].age;
    let adjoining = all[..last].iter().rev().take_while(|it| is_together(it) && may_be_error(it)).count();
    let survived = repeated_templates(all);
    let counts = |position: &usize| {
        let message = &all[*position];
        let is_close = is_candidate(message) && (is_together(message) || message.is_error());
        last - adjoining <= *position || is_close && !survived.contains(&*message.template)
    };
    (0..=last).filter(counts).collect()
}

/// A program often logs its reason, and then panics or exits with a general message.
fn error_before(all: &[Message], start: usize) -> Option<&Message> {
    // A logger prints its message before it panics.
    let previous = all[..start].iter().rfind(|it| it.template != all[start].template);
    previous.filter(|it| it.is_error() && it.age == all[start].age)
}

fn of_fatal_logger(all: &[Message]) -> Selection {
    let last = all.len() - 1;
    // It prints all lines of its message in one write.
    let main = all.iter().rposition(|it| it.begins_write).filter(|it| all[*it].age == all[last].age);
    let main = main.unwrap_or(last);
    let context = error_before(all, main).into_iter().chain(&all[main..]).map(Message::summary).collect();
    Selection { main: Some(main), context }
}

fn context_of_report(all: &[Message], chain: Range<usize>) -> Vec<String> {
    let last = &all[chain.end - 1];
    // These are further lines of the last exception, or of the code that has handled it.
    let following =
        all[chain.end..].iter().filter(|it| it.age == last.age || it.is_recent() && it.is_error());
    let report = all[chain.clone()].iter().chain(following).filter(|it| may_be_error(it));
    error_before(all, chain.start).into_iter().chain(report).map(Message::summary).collect()
}

fn of_unknown_cause(all: &[Message], ender: Ender) -> Selection {
    // A known function identifies the failure, unless it only completes a shutdown that an error has begun.
    let counts = |message: &Message| ender == Ender::Unknown || message.is_error() || message.age.is_zero();
    let last_error = all.iter().rposition(|it| it.is_error() && is_final(it));
    let last = all.len() - 1;
    let main = last_error.or(counts(&all[last]).then_some(last));
    Selection { main, context: context_of_exit(all, main.unwrap_or(last), counts) }
}

/// Returns the templates that the program has printed at different moments.
fn repeated_templates(all: &[Message]) -> BTreeSet<&str> {
    let mut first_ages = BTreeMap::new();
    let is_repeated = |message: &&Message| {
        message.age + LAST_MOMENT <= *first_ages.entry(message.template.clone()).or_insert(message.age)
    };
    all.iter().filter(is_repeated).map(|message| &*message.template).collect()
}

/// No single line tells all exits apart: an error may be harmless, and the last one may follow every cause.
fn context_of_exit(all: &[Message], main: usize, counts: impl Fn(&Message) -> bool) -> Vec<String> {
    let is_unusual = |message: &&Message| message.is_recent() && !message.is_routine();
    let mut context = last_distinct(all.iter().filter(|it| it.is_error() && is_final(it)), LAST_ERRORS);
    if all[main].is_error() && all[main].is_recent() {
        context.extend(last_distinct(all[..main].iter().filter(is_unusual), LINES_BEFORE_ERROR));
        context.extend(all[main..].iter().filter(is_unusual).chain(all.last()));
    } else {
        context.extend(last_distinct(all.iter(), LAST_LINES));
        context.extend(all.iter().filter(is_unusual));
    }
    context.into_iter().filter(|message| counts(message)).map(Message::summary).collect()
}

fn last_distinct<'m>(
    messages: impl DoubleEndedIterator<Item = &'m Message>,
    count: usize,
) -> Vec<&'m Message> {
    let mut seen = BTreeSet::new();
    messages.rev().filter(|message| seen.insert(message.summary())).take(count).collect()
}
