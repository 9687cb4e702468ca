//! Reduces the implementation's own words for a failure, and the place of a crash, to what is the same in every build.

use wavetank_engine::{
    checking::checks::{CrashSite, FailureCause, Panicked, Violation},
    environment::client::anomaly,
};
use wavetank_process::log_line::{first_words, mask, template_of};

/// Only the first words of a message count. Later ones are often a dump of the state.
const MESSAGE_WORDS: usize = 12;

/// The same for the error of a library. That of a program counts in full, since it may end with its cause.
const ERROR_WORDS: usize = 24;

/// The fields of a [signature](super::Signature) that quote the implementation.
pub(super) struct Texts {
    pub(super) message: Option<String>,
    /// It may be empty. Without a value, an entry would cover any error.
    pub(super) error: String,
    pub(super) context: Vec<String>,
}

impl Texts {
    /// Returns `None` if the violation has nothing to quote.
    pub(super) fn of(violation: &Violation) -> Option<Self> {
        let cause = &violation.cause;
        let (line, error) = own_words(violation);
        if error.is_none() && cause.context().is_none() {
            return None;
        }
        // Where a line is cut depends on the lengths of its values.
        let line = if line.is_some_and(|line| line.ends_with('…')) { error } else { line };
        let error_words = if cause.context().is_some() { usize::MAX } else { ERROR_WORDS };
        let position = cause.panic().and_then(|panic| position_in_rust(&panic.place));
        let context = cause.context().unwrap_or_default().iter().cloned();
        let template = |text, words| first_words(&template_of(text), words);
        Some(Self {
            message: line.map(|it| template(it, MESSAGE_WORDS)).filter(|it| !it.is_empty()),
            error: template(error.unwrap_or_default(), error_words),
            context: context.chain(position).chain(further_lines(cause)).collect(),
        })
    }
}

/// Returns the implementation's own line for a violation, and its whole error.
pub(super) fn own_words(violation: &Violation) -> (Option<&str>, Option<&str>) {
    // A program may break the protocol, or fail without naming its invariant.
    let first_line = violation.message.lines().next();
    let (line, error) = match &violation.cause {
        FailureCause::Crash(crash) => match &crash.site {
            CrashSite::Known(panic) => {
                (Some(&*panic.error), Some(&*panic.whole_error).filter(|it| !it.is_empty()))
            }
            CrashSite::Unknown { line, whole_line } => {
                (line.as_deref().or(first_line), whole_line.as_deref())
            }
        },
        FailureCause::OwnCheck { invariant } => (invariant.as_deref().or(first_line), None),
        FailureCause::Complaint(complaint) => (Some(&*complaint.words), None),
        FailureCause::Stall(stuck) => (stuck.outage.last_exit.as_deref(), stuck.outage.error.as_deref()),
        FailureCause::Invariant(broken) => (None, broken.error.as_deref()),
        _ => (None, None),
    };
    (line, error.or(line))
}

pub(super) fn is_anomaly(cause: &FailureCause) -> bool {
    matches!(cause, FailureCause::Answer(_)) && cause.symptom().is_some_and(|it| anomaly::ALL.contains(&it))
}

/// Returns the `error` of a violation that has none. It is empty if others with this symptom may have one.
pub(super) fn empty_error(cause: &FailureCause) -> Option<String> {
    (cause.symptom().is_some() && !is_anomaly(cause)).then(String::new)
}

/// Returns the template of the lines after the first in the panic of a library, such as the causes of an error.
pub(super) fn further_lines(cause: &FailureCause) -> Option<String> {
    let Panicked { message, .. } = cause.panic().filter(|panic| !panic.is_program)?;
    let is_value = |line: &str| ["left:", "right:"].iter().any(|side| line.trim_start().starts_with(side));
    let lines = message.lines().skip(1).take_while(|line| !is_value(line) && !line.ends_with("backtrace:"));
    let template = mask(&Vec::from_iter(lines).join(" "));
    (!template.is_empty()).then(|| first_words(&template, ERROR_WORDS))
}

/// Rust names no function, so only their positions tell apart the panics of one file. Edits elsewhere in the file
/// change a line but not a column, and nobody edits a published crate.
fn position_in_rust(place: &str) -> Option<String> {
    let (path, position) = place.split_once(".rs:")?;
    let (line, column) = position.split_once(':')?;
    let is_published = path.contains("/registry/src/");
    Some(if is_published { format!("line {line}, column {column}") } else { format!("column {column}") })
}

/// Reduces a stack frame to the names in it. Folders differ between machines, and lines between edits.
pub(super) fn file_and_function(Panicked { place, function, .. }: &Panicked) -> String {
    // Rust names no function, and many of its files have the same name. So the path within the crate counts.
    if let Some((path, _)) = place.split_once(".rs:")
        && let Some((_, module)) = path.rsplit_once("src/")
    {
        return format!("{module}.rs");
    }
    // Python quotes the path, and node puts it in brackets. Either may contain spaces.
    let parts = place.split(['(', ')', '"']).filter_map(|part| part.rsplit('/').next());
    let words = parts.flat_map(|part| part.split([' ', ',', ':']));
    let is_name = |word: &&str| word.starts_with(|first: char| first.is_alphabetic() || first == '_');
    let is_filler = |word: &&str| ["File", "line", "in"].contains(word);
    let names = words.filter(is_name).filter(|word| !is_filler(word));
    without_registers(&names.chain(function.as_deref()).collect::<Vec<_>>().join(" "))
}

/// Removes the addresses that Go adds to each frame after a fatal error.
pub(super) fn without_registers(at: &str) -> String {
    let is_register = |word: &&str| ["fp=", "sp=", "pc="].iter().any(|name| word.starts_with(name));
    at.split(' ').filter(|word| !is_register(word)).collect::<Vec<_>>().join(" ")
}
