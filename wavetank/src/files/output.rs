//! Writes every output file of a test or a subcommand.
//!
//! Invariant: no output destroys a user's file. It is easy to mistake `--html` for a flag that takes no value, in which
//! case the next argument (an executable or an input file) becomes the output path. So a file is replaced only if it is
//! empty, or if its content is that kind of output, from any version of wavetank. Its name never counts.

use std::{
    fs::File,
    io::{self, Read as _},
    path::Path,
};

use super::{
    generated,
    io::{self as files, MAX_RUN_BYTES},
    saved::{self, SavedRun},
    scenario,
};

/// The first line of a Markdown summary. A later run recognises the file by it, so it must not change.
pub(crate) const SUMMARY_MARK: &str = "<!-- a summary by wavetank -->";

/// The first line of a profile for `go tool cover`.
pub(crate) const PROFILE_MARK: &str = "mode: set";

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

    /// Whether a file, which has this beginning, is such an output.
    fn is_in(self, path: &Path, text: &str) -> bool {
        match self {
            Self::Page => {
                text.starts_with("<!DOCTYPE html>")
                    && text.contains(r#"<script type="application/json" id="data">"#)
            }
            Self::Run => {
                text.starts_with(saved::HEADER)
                    || text.starts_with("Scenario(\n    implementation: \"")
                    || generated::is_unedited_file(path)
                    // RON lets a file leave out the name of its type, but wavetank never does.
                    || (text.contains("Scenario(") || text.contains("done: [")) && implementations_in(path).is_some()
            }
            Self::History => {
                text.starts_with(r#"{"event":"invoke","op":1,"client":"#) && text.contains("\"time_ns\":")
            }
            Self::Summary => text.starts_with(SUMMARY_MARK),
            Self::Profile => is_profile(text),
            Self::Trace => text.starts_with("# seed ") || text.starts_with("# wavetank refuses to run seed "),
            Self::Answers => text.starts_with("exam of "),
            Self::KnownFailures => true,
        }
    }

    /// Whether this output may go to a path. Only a regular file has content to lose.
    pub(crate) fn may_replace(self, path: &Path) -> bool {
        let mut beginning = Vec::new();
        let mut read = || File::open(path)?.take(RECOGNISED_BYTES).read_to_end(&mut beginning);
        !path.is_file()
            || read().is_ok_and(|bytes| bytes == 0 || self.is_in(path, &String::from_utf8_lossy(&beginning)))
    }

    /// Returns the reason why this output may not go to a path, if there is one.
    pub(crate) fn refusal(self, path: &Path) -> Option<String> {
        (!self.may_replace(path))
            .then(|| format!("refusing to overwrite {} with {}", path.display(), self.name()))
    }

    /// Writes this output. If that fails, the old content stays.
    ///
    /// # Errors
    /// Returns an error if the file is of another kind, or cannot be written.
    pub(crate) fn write(self, path: &Path, text: &str) -> io::Result<()> {
        self.refusal(path).map_or_else(|| files::write(path, text), |refusal| Err(io::Error::other(refusal)))
    }
}

/// Whether a text has a mode, and then only lines such as `main.go:3.14,5.2 1 0`. Its last line may be cut off.
fn is_profile(text: &str) -> bool {
    let is_cut_off = RECOGNISED_BYTES <= text.len() as u64;
    let mut lines = if is_cut_off { text.rsplit_once('\n').unwrap_or_default().0 } else { text }.lines();
    let is_block = |line: &str| {
        let numbers = line.rsplit_once(':').unwrap_or_default().1.split(['.', ',', ' ']);
        numbers.map(str::parse::<u64>).filter(Result::is_ok).count() == 6
    };
    let has_mode = matches!(lines.next(), Some(PROFILE_MARK | "mode: count" | "mode: atomic"));
    // Without blocks, only wavetank's own mode is no other YAML.
    has_mode && (lines.clone().next().is_some() || text.trim_end() == PROFILE_MARK) && lines.all(is_block)
}

/// The implementations that a scenario or a saved run names. `None` for any other file.
pub(crate) fn implementations_in(path: &Path) -> Option<Vec<String>> {
    if let Ok(scenario) = scenario::load_script(path) {
        return Some(Vec::from_iter(scenario.implementation().map(str::to_owned)));
    }
    let text = files::read(path, MAX_RUN_BYTES).ok()?;
    SavedRun::parse("", &text).ok().map(|saved| saved.options.programs)
}
