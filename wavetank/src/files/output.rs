//! Writes every output file of a test or a subcommand.
//!
//! Invariant: no output destroys a user's file. It is easy to mistake `--html` for a flag that takes no value, in which
//! case the next argument (an executable or an input file) becomes the output path. So a file is replaced only if it is
//! empty, or if it has the mark with which wavetank writes that kind of output. The same format is not enough: a user
//! may have recorded a history, or written a scenario.

use std::{
    borrow::Cow,
    fs::File,
    io::{self, Read as _},
    path::Path,
};

use super::{generated, io as files, mistake::plainly};

/// The default folder for scenarios that show bugs. It is created when it is needed.
#[cfg(feature = "cli")]
pub(crate) const FOLDER: &str = "found";

/// The folder for the scenarios of `explore` that are too long to read.
#[cfg(feature = "cli")]
pub(crate) const FOLDER_FOR_LONG: &str = "target/wavetank";

/// The first line of a Markdown summary. A later run recognises the file by it, so it must not change.
pub(crate) const SUMMARY_MARK: &str = "<!-- a summary by wavetank -->";

/// The first line of a profile for `go tool cover`.
pub(crate) const PROFILE_MARK: &str = "mode: set";

/// The format of a profile has no comments. So zeros pad its first line number, which no reader minds and Go never does.
const PROFILE_PADDING: &str = "0000";

/// The first two lines of an HTML page.
const DOCTYPE: &str = "<!DOCTYPE html>\n";
const PAGE_MARK: &str = "<!-- a page by wavetank -->\n";

/// The first line of a history. It is a note, which has no effect on a verdict.
const HISTORY_MARK: &str = "{\"event\":\"note\",\"time_ns\":0,\"text\":\"a history by wavetank\"}\n";

/// The first lines of the trace of a test, and of the results of its exam.
const TRACE_MARK: &str = "# a trace by wavetank\n";
const ANSWERS_MARK: &str = "# the results of an exam by wavetank\n";

/// The name of the folder, in the build directory, to which tests write by default.
pub(crate) const FOLDER_FOR_TESTS: &str = "wavetank";

/// The parts of the template that every page without a mark has had, in all releases.
const EARLIER_PAGE: [&str; 4] = [
    "<!DOCTYPE html>\n<html lang=\"en\">\n<head>\n<meta charset=\"utf-8\">\n\
     <meta name=\"viewport\" content=\"width=device-width\">\n\
     <meta name=\"color-scheme\" content=\"light dark\">\n<title>",
    "</title>\n<style>",
    "</style>\n</head>\n<body>\n<header>\n  <h1>",
    r#"<script type="application/json" id="data">"#,
];

/// How many bytes of a file show whether wavetank wrote it.
const RECOGNISED_BYTES: u64 = 1 << 16;

#[derive(Clone, Copy, Debug)]
#[cfg_attr(not(feature = "cli"), expect(dead_code, reason = "only the command writes some of these"))]
pub(crate) enum OutputKind {
    Page,
    /// A saved run or a scenario.
    Run,
    History,
    Summary,
    Profile,
    /// The text trace of a test.
    Trace,
    /// The results of an exam in a test.
    Answers,
    /// A file that has just been read as known failures, and is written with its changes.
    KnownFailures,
}

impl OutputKind {
    fn name(self) -> &'static str {
        match self {
            Self::Page => "an HTML report",
            Self::Run => "a saved run or scenario",
            Self::History => "a history",
            Self::Summary | Self::Answers => "a summary",
            Self::Profile => "a coverage profile",
            Self::Trace => "a trace",
            Self::KnownFailures => "known failures",
        }
    }

    /// The content of the file. It gets the mark, unless the text of such an output has it anyway.
    fn content<'t>(self, path: &Path, text: &'t str) -> Cow<'t, str> {
        match self {
            Self::Page => text.replacen(DOCTYPE, &format!("{DOCTYPE}{PAGE_MARK}"), 1).into(),
            Self::History => format!("{HISTORY_MARK}{text}").into(),
            Self::Trace => format!("{TRACE_MARK}{text}").into(),
            Self::Answers => format!("{ANSWERS_MARK}{text}").into(),
            Self::Profile => match first_line_number(text) {
                Some(start) => format!("{}{PROFILE_PADDING}{}", &text[..start], &text[start..]).into(),
                None => text.into(),
            },
            // A user edits this file, and commits it.
            Self::KnownFailures => files::in_style_of(path, text).into(),
            Self::Run | Self::Summary => text.into(),
        }
    }

    /// Whether wavetank has written a file, which has this beginning, as such an output.
    fn is_in(self, path: &Path, text: &str) -> bool {
        self.has_mark(path, text) || self.is_of_earlier_release(path, text)
    }

    /// Earlier releases marked only some of their files. A scenario, a history or a profile without its mark
    /// may be a user's work, wherever it is.
    fn is_of_earlier_release(self, path: &Path, text: &str) -> bool {
        let folder = path.parent().unwrap_or(path);
        match self {
            Self::Page => {
                text.starts_with(EARLIER_PAGE[0]) && EARLIER_PAGE.iter().all(|part| text.contains(part))
            }
            Self::Trace | Self::Answers if !folder.ends_with(FOLDER_FOR_TESTS) => false,
            Self::Trace => text.starts_with("# seed ") || text.starts_with("# wavetank refuses to run seed "),
            Self::Answers => text.starts_with("exam of "),
            Self::Run | Self::History | Self::Profile | Self::Summary | Self::KnownFailures => false,
        }
    }

    fn has_mark(self, path: &Path, text: &str) -> bool {
        match self {
            Self::Page => text.strip_prefix(DOCTYPE).is_some_and(|rest| rest.starts_with(PAGE_MARK)),
            Self::Run => generated::is_unedited_file(path),
            Self::History => text.starts_with(HISTORY_MARK),
            Self::Summary => text.starts_with(SUMMARY_MARK),
            Self::Profile => {
                let is_padded =
                    first_line_number(text).is_some_and(|start| text[start..].starts_with(PROFILE_PADDING));
                // Without blocks, there is nothing to lose.
                text.starts_with(PROFILE_MARK) && is_padded || text.trim_end() == PROFILE_MARK
            }
            Self::Trace => text.starts_with(TRACE_MARK),
            Self::Answers => text.starts_with(ANSWERS_MARK),
            Self::KnownFailures => true,
        }
    }

    /// Whether this output may go to a path.
    pub(crate) fn may_replace(self, path: &Path) -> bool {
        self.refusal(path).is_none()
    }

    /// Returns the reason why this output may not go to a path, if there is one.
    pub(crate) fn refusal(self, path: &Path) -> Option<String> {
        // Only a regular file has content to lose.
        if !path.is_file() {
            return None;
        }
        let mut beginning = Vec::new();
        let read = File::open(path).and_then(|file| file.take(RECOGNISED_BYTES).read_to_end(&mut beginning));
        let refusal = format!("refusing to overwrite {} with {}", path.display(), self.name());
        match read {
            Ok(bytes) if bytes == 0 || self.is_in(path, &String::from_utf8_lossy(&beginning)) => None,
            Ok(_) => Some(refusal),
            Err(error) => Some(format!("{refusal}, because it cannot be read: {}", plainly(&error))),
        }
    }

    /// Writes this output. If that fails, the old content stays.
    ///
    /// # Errors
    /// Returns an error if the file is not such an output of wavetank, or cannot be written.
    pub(crate) fn write(self, path: &Path, text: &str) -> io::Result<()> {
        self.refusal(path).map_or_else(
            || files::write(path, &self.content(path, text)),
            |refusal| Err(io::Error::other(refusal)),
        )
    }
}

/// Where the numbers begin in the second line of a profile, if that is a block such as `main.go:3.14,5.2 1 0`.
fn first_line_number(text: &str) -> Option<usize> {
    let (mode, rest) = text.split_once('\n')?;
    let (file, numbers) = rest.lines().next()?.rsplit_once(':')?;
    let is_block = numbers.split(['.', ',', ' ']).filter(|number| number.parse::<u64>().is_ok()).count() == 6;
    is_block.then_some(mode.len() + 1 + file.len() + 1)
}

#[cfg(test)]
mod tests {
    use std::{env, fs, process};

    use super::*;

    #[test]
    fn the_first_words_of_a_trace_or_an_exam_are_no_mark() {
        let folder = env::temp_dir().join(format!("wavetank-marks-{}", process::id()));
        fs::create_dir_all(folder.join(FOLDER_FOR_TESTS)).unwrap();
        for (kind, text) in [(OutputKind::Trace, "# seed 3 is odd"), (OutputKind::Answers, "exam of May")] {
            let [users, earlier, ours] =
                ["notes", "wavetank/earlier", kind.name()].map(|name| folder.join(name));
            fs::write(&users, text).unwrap();
            fs::write(&earlier, text).unwrap();
            kind.write(&ours, text).unwrap();
            assert_eq!([users, earlier, ours].map(|path| kind.may_replace(&path)), [false, true, true]);
        }
        fs::remove_dir_all(folder).unwrap();
    }
}
