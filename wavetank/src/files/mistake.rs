//! Errors in scenarios and saved runs. Each error describes the problem, its location, and what was
//! expected.

mod wording;
mod brackets;

use std::{fmt, io};

use annotate_snippets::{AnnotationKind, Level, Renderer, Snippet};
use linearizability::printable::{printable, shorten};
use ron::{
    Error,
    error::{Position, SpannedError},
};

pub(crate) use wording::choice;

/// A place in a file: a range of bytes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Place {
    pub(crate) start: usize,
    pub(crate) end: usize,
}

impl Place {
    /// The place of `part` in `source`, without the space around it and the comments before it.
    /// Also returns these comments.
    pub(crate) fn of(source: &str, part: &str) -> (Self, String) {
        let mut trimmed = part.trim();
        let mut remark = Vec::new();
        while let Some(comment) = trimmed.strip_prefix("//") {
            let (line, rest) = comment.split_once('\n').unwrap_or((comment, ""));
            remark.push(line.trim());
            trimmed = rest.trim_start();
        }
        let start = trimmed.as_ptr().addr().saturating_sub(source.as_ptr().addr()).min(source.len());
        (Self { start, end: (start + trimmed.len()).min(source.len()) }, remark.join(" "))
    }

    /// The whole of a file.
    pub(crate) fn whole(source: &str) -> Self {
        Self { start: 0, end: source.len() }
    }

    pub(crate) fn text(self, source: &str) -> &str {
        source.get(self.start..self.end).unwrap_or_default()
    }

    /// The place of a word within `within`, or all of `within` if the word is not there. Comments do
    /// not count, and a string counts only if it is this word.
    pub(crate) fn find(source: &str, within: Self, word: &str) -> Self {
        let text = within.text(source);
        let is_name = |letter: char| letter.is_alphanumeric() || letter == '_';
        let is_whole = |at: &usize| {
            let Some(after) = text[*at..].strip_prefix(word) else { return false };
            let goes_on = word.ends_with(is_name) && after.starts_with(is_name);
            !text[..*at].ends_with(is_name) && !goes_on
        };
        let quoted = format!("{word:?}");
        let place = |at: usize, length| Self { start: within.start + at, end: within.start + at + length };
        // A setting may have a longer name in a file: `client_timeout` for `timeout`.
        let is_part = |at: &usize| word.ends_with(':') && text[*at..].starts_with(word);
        if let Some(at) =
            brackets::passages(text).find(is_whole).or_else(|| brackets::passages(text).find(is_part))
        {
            return place(at, word.len());
        }
        let string = brackets::passages(text).find(|at| text[*at..].starts_with(&quoted));
        string.map_or(within, |at| place(at + 1, quoted.len() - 2))
    }

    /// The place at which the RON parser stopped. The parser counts from the beginning of `part`.
    fn of_error(source: &str, part: Self, error: &SpannedError) -> Self {
        let text = part.text(source);
        let start = part.start + offset(text, error.span.start);
        let end = part.start + offset(text, error.span.end);
        let end = end.max(start).min(source.len());
        // The parser may have skipped white space.
        let trimmed = source.get(start..end).unwrap_or_default();
        let leading = trimmed.len() - trimmed.trim_start().len();
        let start = start + leading;
        let len = match trimmed.trim().len() {
            // The parser stopped in front of something that it did not expect.
            0 => word_len(source.get(start..).unwrap_or_default()),
            len => len,
        };
        Self { start, end: start + len }
    }
}

/// Describes an I/O error. The usual ones are in plain language, without the OS error number.
pub(crate) fn plainly(error: &io::Error) -> String {
    match error.kind() {
        io::ErrorKind::NotFound => "no such file or directory".to_owned(),
        io::ErrorKind::IsADirectory => "the path is a directory".to_owned(),
        io::ErrorKind::PermissionDenied => "permission denied".to_owned(),
        io::ErrorKind::AlreadyExists => "expected a directory, but a file with this name exists".to_owned(),
        io::ErrorKind::NotADirectory => "a component of the path is not a directory".to_owned(),
        io::ErrorKind::ReadOnlyFilesystem => "the file system is read-only".to_owned(),
        io::ErrorKind::InvalidFilename => "invalid file name".to_owned(),
        _ => error.to_string(),
    }
}

/// Returns the place of each comment in a file.
pub(crate) fn comments(source: &str) -> impl Iterator<Item = Place> {
    let ends = brackets::passages(source).skip(1);
    let places = brackets::passages(source).zip(ends).map(|(start, end)| Place { start, end });
    places.filter(|place| ["//", "/*"].iter().any(|opening| place.text(source).starts_with(opening)))
}

/// The length of the word, quoted text or single character with which a text begins.
fn word_len(text: &str) -> usize {
    if let Some(quoted) = text.strip_prefix('"').and_then(|rest| rest.find('"')) {
        return quoted + 2;
    }
    let word = text.find(|c: char| !c.is_alphanumeric() && c != '_').unwrap_or(text.len());
    if 0 < word { word } else { text.chars().next().map_or(0, char::len_utf8) }
}

/// The byte offset of a line and column.
fn offset(text: &str, Position { line, col }: Position) -> usize {
    let lines_before: usize = text.split_inclusive('\n').take(line.saturating_sub(1)).map(str::len).sum();
    let rest = text.get(lines_before..).unwrap_or_default();
    lines_before + rest.chars().take(col.saturating_sub(1)).map(char::len_utf8).sum::<usize>()
}

/// The most bytes of a file that a report shows. If the lines in question are longer, the report
/// only gives their numbers.
const MAX_SHOWN_BYTES: usize = 10_000;
/// The most characters of a message. Messages may repeat names from the file, of any length.
const MAX_WORDS: usize = 1_000;

/// An error in a scenario or saved run, with its location in the file.
#[derive(Clone, PartialEq, Eq)]
pub struct Mistake {
    path: String,
    source: String,
    place: Place,
    title: String,
    label: String,
    pub(crate) cause: Cause,
}

/// Why a file cannot be played. It may be right for another implementation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Cause {
    /// The file does not fit the cluster.
    File,
    /// A server has refused what a step asks for.
    Refusal,
    /// The servers send messages without end.
    Endless,
}

impl std::error::Error for Mistake {}

impl fmt::Debug for Mistake {
    /// Formats the error message, so that `unwrap` and `?` print it readably in tests.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl Mistake {
    pub(crate) fn new(
        path: &str,
        source: &str,
        place: Place,
        title: impl Into<String>,
        label: impl Into<String>,
    ) -> Self {
        let (path, source) = (path.to_owned(), source.to_owned());
        let [title, label] = [title.into(), label.into()].map(|words| shorten(&words, MAX_WORDS));
        Self { path, source, place, title, label, cause: Cause::File }
    }

    pub(crate) fn unreadable(path: String, error: &io::Error) -> Self {
        let place = Place { start: 0, end: 0 };
        let title = format!("cannot read {path}: {}", plainly(error));
        Self::new(&path, "", place, title, "")
    }

    /// A mistake that the RON parser found in a part of the file.
    pub(crate) fn syntax(path: &str, source: &str, part: Place, title: &str, error: &SpannedError) -> Self {
        if source.trim().is_empty() {
            return Self::new(path, source, Place::whole(source), title, "the file is empty");
        }
        // A missing bracket confuses the parser. For every other error, its own message is better.
        let misfit = wording::is_about_brackets(&error.code).then(|| brackets::misfit(source)).flatten();
        let place = match &error.code {
            // For an unknown variant the parser reports a place after the name.
            Error::NoSuchEnumVariant { found, .. } => Place::find(source, part, found),
            _ => Place::of_error(source, part, error),
        };
        let (place, label) = misfit.unwrap_or_else(|| (place, wording::words(&error.code)));
        let mistake = Self::new(path, source, place, title, label);
        // The parser may have stopped at a character that looks right, or cannot be seen.
        let marked = source.get(place.start..place.end).unwrap_or_default();
        let next = source.get(place.end..).and_then(|rest| rest.chars().next());
        match marked.chars().chain(next).find(|character| !character.is_ascii()) {
            Some(character) => mistake.with(&format!("{character:?} is not ASCII")),
            None => mistake,
        }
    }

    /// Adds to what was expected.
    pub(crate) fn with(self, more: &str) -> Self {
        Self { label: format!("{}; {more}", self.label), ..self }
    }

    /// Returns the path of the file.
    pub fn path(&self) -> &str {
        &self.path
    }

    /// Returns the full contents of the file.
    pub fn source(&self) -> &str {
        &self.source
    }

    /// Returns the line number of the error, starting at 1.
    pub fn line(&self) -> usize {
        1 + self.before().matches('\n').count()
    }

    /// Returns the column where the error begins, starting at 1.
    pub fn column(&self) -> usize {
        1 + self.before().chars().rev().take_while(|&c| c != '\n').count()
    }

    fn before(&self) -> &str {
        self.source.get(..self.place.start).unwrap_or_default()
    }

    /// Returns the text that caused the error.
    pub fn text(&self) -> &str {
        self.place.text(&self.source)
    }

    /// Returns a description of the problem.
    pub fn problem(&self) -> &str {
        &self.title
    }

    /// Returns details on what was found or expected. The string is empty if there is nothing to
    /// add to [`problem`](Self::problem).
    pub fn expected(&self) -> &str {
        &self.label
    }

    /// The whole lines that contain the mistake.
    fn lines(&self) -> Place {
        let Place { start, end } = self.place;
        let start = self.source[..start].rfind('\n').map_or(0, |line_break| line_break + 1);
        let end = self.source[end..].find('\n').map_or(self.source.len(), |line_break| end + line_break);
        Place { start, end }
    }

    /// Renders the error as a diagnostic, in color if `colours` is `true`.
    pub fn render(&self, colours: bool) -> String {
        self.render_as(Level::ERROR, colours)
    }

    /// Renders the diagnostic without the word "error", for a report that has its own verdict.
    pub(crate) fn without_level(&self) -> String {
        self.render_as(Level::ERROR.no_name(), false)
    }

    fn render_as(&self, level: Level<'_>, colours: bool) -> String {
        let [path, title, label] = [&self.path, &self.title, &self.label].map(|text| printable(text));
        let Place { start, end } = self.lines();
        if self.source.trim().is_empty() || MAX_SHOWN_BYTES < end - start {
            let place = match label.is_empty() {
                true => String::new(),
                false => format!("\n --> {path}:{}:{}: {label}", self.line(), self.column()),
            };
            return format!("error: {title}{place}");
        }
        let annotation =
            AnnotationKind::Primary.span(self.place.start - start..self.place.end - start).label(&*label);
        // The renderer escapes most control characters, but not these. The replacement has the same
        // length.
        let source = self.source[start..end].replace(|c| ('\u{80}'..='\u{9f}').contains(&c), "¿");
        let lines = Snippet::source(source).line_start(self.line());
        let report = [level.primary_title(&*title).element(lines.path(&*path).annotation(annotation))];
        let renderer = if colours { Renderer::styled() } else { Renderer::plain() };
        renderer.render(&report)
    }
}

impl fmt::Display for Mistake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.render(false))
    }
}
