//! Reduces a warning or an error in a log to the text that is the same in every run, so that rare ones stand out.

use serde_json::{Map, Value};
use wavetank_process::{logging::Level, service::level_of};

const MAX_WORDS: usize = 18;
/// The fields in which structured loggers put a message and its error.
const TEXT_FIELDS: [&str; 5] = ["msg", "message", "@message", "err", "error"];

/// Numbers, addresses and generated names have digits or a mix of cases.
fn varies(word: &str) -> bool {
    let has_mixed_case =
        |part: &str| part.chars().skip(1).any(char::is_uppercase) && part.contains(char::is_lowercase);
    word.contains(|letter: char| letter.is_ascii_digit())
        || word.split(|letter: char| !letter.is_alphabetic()).any(has_mixed_case)
}

/// Returns `None` for a line of a lower level.
pub(crate) fn problem_in(line: &str) -> Option<String> {
    let (level, rest) = match level_of(line)? {
        (Level::Warn, rest) => ("warning:", rest),
        (Level::Error, rest) => ("error:", rest),
        _ => return None,
    };
    let fields = serde_json::from_str::<Map<String, Value>>(line).unwrap_or_default();
    let of_json =
        Vec::from_iter(TEXT_FIELDS.iter().filter_map(|name| fields.get(*name)?.as_str())).join(": ");
    let text = if of_json.is_empty() {
        rest.trim_start_matches(|it: char| it.is_ascii_punctuation())
    } else {
        &of_json
    };
    let mut words = vec![level];
    words.extend(text.split_whitespace().map(|word| if varies(word) { "*" } else { word }));
    words.dedup();
    words.truncate(MAX_WORDS);
    Some(words.join(" "))
}

#[cfg(test)]
mod tests {
    #[test]
    fn the_level_decides_and_values_are_masked() {
        for (line, problem) in [
            ("[7] [WRN] RAFT [yrzKKRBu] bad entry 12 13", Some("warning: RAFT * bad entry *")),
            (r#"{"level":"error","ts":"x","msg":"no wal","error":"EOF"}"#, Some("error: no wal: EOF")),
            ("2026-01-01T00:00:01Z|00012|raft|WARN|lost ü", Some("warning: lost ü")),
            ("E0101 00:00:01.5 a.cc:3] torn", Some("error: * torn")),
            ("level=info msg=\"no error\"", None),
            ("purge on W: done", None),
            ("", None),
        ] {
            assert_eq!(super::problem_in(line).as_deref(), problem);
        }
    }
}
