//! Detects files that were passed to the wrong subcommand.

use super::format::Format;

/// The kinds of files.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum FileKind {
    /// A file for `wavetank run`.
    Scenario,
    /// A file for `wavetank replay`.
    SavedRun,
    /// A file for `wavetank check`.
    History,
    /// A file that describes a server binary.
    Service,
}

impl FileKind {
    /// The probable kind of a file, from field names that only this kind has.
    pub(super) fn guess(text: &str) -> Option<Self> {
        let mut lines = text.lines().map(str::trim_start);
        let first = lines.find(|line| !line.is_empty() && !line.starts_with("//")).unwrap_or_default();
        // Other texts, such as a page of documentation, may contain a scenario, but do not begin
        // like one.
        if first.starts_with("Scenario") {
            return Some(Self::Scenario);
        }
        if first.strip_prefix("Service").is_some_and(|rest| rest.trim_start().starts_with('(')) {
            return Some(Self::Service);
        }
        let is_ron = first.starts_with('(');
        let named = text.lines().filter(|_| is_ron).find_map(|line| match name(line)? {
            "story" | "script" => Some(Self::Scenario),
            "hash" | "done" => Some(Self::SavedRun),
            "mounts" => Some(Self::Service),
            _ => None,
        });
        named.or_else(|| Format::of_text(text).map(|_| Self::History))
    }

    /// What to do with a file of this kind.
    pub(super) fn advice(self) -> String {
        let (kind, verb, subcommand) = match self {
            Self::Scenario => ("scenario", "run", "run"),
            Self::SavedRun => ("saved run", "replay", "replay"),
            Self::Service => ("service file", "test", "explore"),
            Self::History => ("history", "check", "check"),
        };
        format!(
            "this looks like a {kind}: {verb} it with `{} {subcommand} FILE`",
            super::invocation::command()
        )
    }
}

/// The field name at the beginning of a line, or after `Scenario(`.
fn name(line: &str) -> Option<&str> {
    let line = line.trim_start();
    line.strip_prefix("Scenario(").unwrap_or(line).split_once(':').map(|(name, _)| name)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kind_of_a_file_is_detected_by_its_unique_features() {
        let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios");
        for path in crate::files::scenario::files_in(folder.as_ref()).unwrap() {
            let text = std::fs::read_to_string(path).unwrap();
            assert_eq!(FileKind::guess(&text), Some(FileKind::Scenario), "{text}");
        }
        for (text, kind) in [
            ("// A run.\n(\n    hash: None,\n    done: [],\n)", Some(FileKind::SavedRun)),
            ("(\n    hash: None,\n    options: (", Some(FileKind::SavedRun)),
            ("Scenario(storry: \"s\")", Some(FileKind::Scenario)),
            ("(\n    story: \"s\",\n)", Some(FileKind::Scenario)),
            ("{\"process\": 0}", Some(FileKind::History)),
            ("{:process 0}", Some(FileKind::History)),
            ("", None),
            ("# A page\nScenario(\n    story: \"s\",\n)", None),
            ("a letter: to nobody", None),
            ("hello", None),
        ] {
            assert_eq!(FileKind::guess(text), kind, "{text}");
        }
    }
}
