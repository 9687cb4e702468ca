//! Defines the supported history formats and detects the format of a file.

use std::path::Path;

use clap::ValueEnum;
use linearizability::formats::{etcd, jepsen, json_lines};

/// The formats of histories.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum Format {
    /// Jepsen output: logs, history.txt, history.edn, or the same events as JSON
    #[value(alias = "edn")]
    Jepsen,
    /// One JSON object per event
    JsonLines,
    /// An etcd robustness test report: a folder, or a single client's file
    Etcd,
}

impl Format {
    /// The format of a file, from its text if that is unambiguous, otherwise from its name.
    pub(super) fn recognise(path: &Path, text: &str) -> Option<Self> {
        Self::of_text(text).or_else(|| match path.extension()?.to_str()? {
            "log" | "edn" | "txt" => Some(Self::Jepsen),
            "jsonl" | "json" => Some(Self::JsonLines),
            _ => None,
        })
    }

    /// The format of a text, if it is unambiguous.
    pub(super) fn of_text(text: &str) -> Option<Self> {
        if jepsen::is_history(text) {
            return Some(Self::Jepsen);
        }
        if etcd::is_report(text) {
            return Some(Self::Etcd);
        }
        json_lines::is_history(text).then_some(Self::JsonLines)
    }

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Jepsen => "Jepsen",
            Self::JsonLines => "JSON lines",
            Self::Etcd => "etcd robustness report",
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_are_detected_by_content_and_then_by_name() {
        use Format::{Etcd, Jepsen, JsonLines};
        let cases = [
            ("a.txt", "{:process 0}", Some(Jepsen)),
            ("a", "[{ :process 0}", Some(Jepsen)),
            ("a", "#jepsen.history.Op{:process 0}", Some(Jepsen)),
            ("a.log", "\n {\"event\":1}", Some(JsonLines)),
            ("a", "\n[\n{\n\"event\":1}]", Some(JsonLines)),
            ("a.json", "[{\"process\": 0}]", Some(Jepsen)),
            ("a.json", "{\"ClientId\": 0, \"Input\": {}, \"Call\": 1}", Some(Etcd)),
            ("a", "my history\n[{:process 0, :type :ok}]", Some(Jepsen)),
            ("a.jsonl", "nonsense - of a kind", Some(JsonLines)),
            ("a.edn", "nonsense", Some(Jepsen)),
            ("a.log", "", Some(Jepsen)),
            ("a", "INFO  jepsen.core - hello\nINFO  jepsen.util - 0\t:invoke\t:read\tnil", Some(Jepsen)),
            ("a", "0\t:invoke\t:read\tnil", Some(Jepsen)),
            ("a", "nonsense", None),
            ("a.csv", "", None),
        ];
        for (path, text, format) in cases {
            assert_eq!(Format::recognise(Path::new(path), text), format, "{path}: {text}");
        }
    }
}
