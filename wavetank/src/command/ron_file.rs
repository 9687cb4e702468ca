//! Reads from the beginning of a RON file what it is, for the arguments that take more than one kind.

use ron::Error;
use serde::Deserialize;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RonFile {
    Scenario,
    SavedRun,
    Service,
}

/// No file has this form, so the parser's error has the name or the first field that it found instead.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct NoFields {}

impl RonFile {
    /// The rest of the file may have errors.
    pub(super) fn of(text: &str) -> Option<Self> {
        let (Error::ExpectedDifferentStructName { found, .. } | Error::NoSuchStructField { found, .. }) =
            ron::from_str::<NoFields>(text).err()?.code
        else {
            return None;
        };
        match &*found {
            "Scenario" | "story" | "implementation" | "cluster" | "seed" | "given" | "seen" | "breaks"
            | "also_breaks" | "builds_on" | "script" | "then" | "preconditions" | "may_refuse" | "may"
            | "variants" => Some(Self::Scenario),
            "SavedRun" | "hash" | "options" | "done" => Some(Self::SavedRun),
            "Service" | "mounts" | "command" | "env" | "folders" | "files" | "client" | "requests" => {
                Some(Self::Service)
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_begins_with_its_name_or_its_first_field() {
        for (text, kind) in [
            ("// A run.\n(\n    hash: None,\n    options: (", Some(RonFile::SavedRun)),
            ("/* ( */ Scenario(storry: \"s\")", Some(RonFile::Scenario)),
            ("(story: \"s\")", Some(RonFile::Scenario)),
            ("#![enable(implicit_some)]\nService (", Some(RonFile::Service)),
            ("(implementation: \"./raft\")", Some(RonFile::Scenario)),
            ("{:process 0}", None),
            ("# A page\nScenario(\n    story: \"s\",\n)", None),
            ("", None),
        ] {
            assert_eq!(RonFile::of(text), kind, "{text}");
        }
    }
}
