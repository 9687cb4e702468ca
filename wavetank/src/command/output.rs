//! Writes text to stdout and stderr. All terminal output goes through this module.
//!
//! Names and values come from input files and may contain arbitrary characters, so control
//! characters, including line breaks, are escaped. Colors are added afterwards, and only when
//! writing to a terminal. If the reader closes the pipe, as `head` does, the remaining output is
//! discarded and the exit code is unaffected.

use std::{
    fmt,
    io::{self, BufWriter, Write},
};

use anstream::AutoStream;
use clap::builder::styling::Style;
use linearizability::printable::{is_obeyed, printable};
use serde::Serialize;
use serde_json::ser::{Formatter, Serializer};

use super::style;
use super::{
    exit::Exit,
    mistake::Mistake,
    style::{HINT, write_styled},
};
use crate::{
    files::mistake::plainly,
    report::{Line, inert},
};

/// Standard output.
pub(super) struct Output {
    stdout: BufWriter<Box<dyn Write + Send + Sync>>,
    /// The first error in writing. Nothing is written after it.
    failure: Option<io::Error>,
}

/// Escapes control characters that JSON leaves as they are and terminals obey.
struct Printable;

impl Formatter for Printable {
    fn write_string_fragment<W: ?Sized + Write>(&mut self, out: &mut W, fragment: &str) -> io::Result<()> {
        // CI runners interpret `##[` anywhere in a line as a command.
        let fragment = fragment.replace("##", "#\\u0023");
        fragment.split_inclusive(is_obeyed).try_for_each(|part| {
            let shown = part.trim_end_matches(is_obeyed);
            out.write_all(shown.as_bytes())?;
            part[shown.len()..].chars().try_for_each(|obeyed| write!(out, "\\u{:04x}", u32::from(obeyed)))
        })
    }

    /// In a value that is JSON already, only texts contain such characters.
    fn write_raw_fragment<W: ?Sized + Write>(&mut self, out: &mut W, fragment: &str) -> io::Result<()> {
        self.write_string_fragment(out, fragment)
    }
}

impl Output {
    /// Standard output, with colours if it is a terminal that supports them.
    pub(super) fn stdout() -> Self {
        Self::to(AutoStream::auto(io::stdout()))
    }

    pub(super) fn to(sink: impl Write + Send + Sync + 'static) -> Self {
        Self { stdout: BufWriter::new(Box::new(sink)), failure: None }
    }

    /// Writes a line.
    pub(super) fn line(&mut self, line: impl fmt::Display) {
        self.attempt(|sink| writeln!(sink, "{}", inert(&printable(&line.to_string()))));
    }

    /// Writes a text of several lines.
    pub(super) fn lines(&mut self, text: impl fmt::Display) {
        text.to_string().lines().for_each(|line| self.line(line));
    }

    /// Writes a line whose first part has a style.
    pub(super) fn styled(&mut self, style: Style, marked: impl fmt::Display, rest: impl fmt::Display) {
        self.attempt(|sink| write_styled(sink, style, marked, rest));
    }

    /// Writes the lines of a report, each in the colour of its tone.
    pub(super) fn report(&mut self, lines: &[Line]) {
        for Line { tone, marked, rest } in lines {
            self.styled(style::of(*tone), marked, rest);
        }
    }

    /// Writes a shell script unchanged. It contains nothing from files.
    pub(super) fn script(&mut self, script: &[u8]) {
        self.attempt(|sink| sink.write_all(script));
    }

    /// Writes a text of several lines in one style.
    pub(super) fn styled_lines(&mut self, style: Style, text: impl fmt::Display) {
        text.to_string().lines().for_each(|line| self.styled(style, line, ""));
    }

    /// Writes a hint on what to do next.
    pub(super) fn hint(&mut self, hint: impl fmt::Display) {
        self.styled(HINT, "hint", format_args!(": {hint}"));
    }

    /// Writes a line of JSON.
    pub(super) fn json(&mut self, line: &impl Serialize) {
        self.attempt(|sink| {
            line.serialize(&mut Serializer::with_formatter(&mut *sink, Printable))?;
            sink.write_all(b"\n")
        });
    }

    /// Flushes the output.
    pub(super) fn flush(&mut self) {
        self.attempt(|sink| sink.flush());
    }

    /// Writes a mistake to standard error, after everything that was written before it. Returns its
    /// exit code.
    pub(super) fn mistake(&mut self, mistake: &Mistake) -> Exit {
        self.flush();
        mistake.report();
        Exit::BadInput
    }

    /// Reports which files could not be written. This comes after the verdict, and cannot hide it.
    pub(super) fn written(
        &mut self,
        exit: Exit,
        files: impl IntoIterator<Item = Result<(), Mistake>>,
    ) -> Exit {
        let mistakes = files.into_iter().filter_map(Result::err);
        mistakes.fold(exit, |exit, mistake| exit.max(self.mistake(&mistake)))
    }

    fn attempt(&mut self, write: impl FnOnce(&mut dyn Write) -> io::Result<()>) {
        if self.failure.is_none() {
            self.failure = write(&mut self.stdout).err();
        }
    }

    /// Whether nothing more can be written.
    pub(super) fn is_closed(&self) -> bool {
        self.failure.is_some()
    }

    /// Flushes the output and returns the final exit code. A closed pipe does not change this code.
    /// Any other error in writing does, but never hides a violation.
    pub(super) fn finish(mut self, exit: Exit) -> Exit {
        self.flush();
        match self.failure.take() {
            Some(failure) if failure.kind() != io::ErrorKind::BrokenPipe => {
                Mistake::new(format!("cannot write the results: {}", plainly(&failure))).report();
                exit.max(Exit::BadInput)
            }
            Some(_) | None => exit,
        }
    }
}
