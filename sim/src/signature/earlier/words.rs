//! Reduces texts to the words that entries of earlier versions store.

use serde_json::{Map, Value};
use wavetank_process::log_line::mask;

/// How many words a `message` has at most.
const MESSAGE_WORDS: usize = 12;

/// The same for an `error` of version 2.
const MAX_WORDS: usize = 20;

/// The lengths at which version 3 has cut the error of a library, and any other template.
const TEMPLATE_LIMITS: [usize; 2] = [24, 100];

/// The fields in which structured loggers put a message and its error. The others hold times, IDs and stacks.
const TEXT_FIELDS: [&str; 7] = ["msg", "message", "@message", "err", "error", "reason", "cause"];

/// Returns the names in a place, such as its file and function.
pub(super) fn identifiers(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_').filter(|name| !name.is_empty())
}

/// Whether a template of version 3 and one of today describe the same text.
pub(super) fn is_same_template(earlier: &str, current: &str) -> bool {
    is_same_up_to(&TEMPLATE_LIMITS, earlier, current)
}

/// The same for the first words of a text. `current` may also be the whole template.
pub(super) fn is_same_message(earlier: &str, current: &str) -> bool {
    is_same_up_to(&[MESSAGE_WORDS], earlier, current)
}

fn is_same_up_to(limits: &[usize], earlier: &str, current: &str) -> bool {
    let may_be_cut = |template: &str| limits.contains(&template.split(' ').count());
    let [earlier_words, current_words] = [earlier, current].map(common_words);
    earlier_words == current_words
        || may_be_cut(earlier) && current_words.starts_with(&earlier_words)
        || may_be_cut(current) && earlier_words.starts_with(&current_words)
}

/// Returns the words that a template has in both versions. Version 3 dropped each field with a masked value. Today's
/// masking drops the folders of source files, and has one word for all timeouts.
fn common_words(template: &str) -> Vec<String> {
    let is_masked_field = |word: &&str| word.split_once('=').is_some_and(|(_, value)| value == "*");
    let rest = Vec::from_iter(template.split(' ').filter(|word| !is_masked_field(word))).join(" ");
    // A number in a template is a position or an error code, and must stay.
    let masked = if has_digit(&rest) { rest } else { mask(&rest) };
    masked.split(' ').map(str::to_owned).collect()
}

fn has_digit(word: &str) -> bool {
    word.contains(|letter: char| letter.is_ascii_digit())
}

/// Returns the first words of a message that cannot be a server, a term, an index or a path.
pub(super) fn message_words(message: &str) -> Option<String> {
    let is_constant =
        |word: &&str| word.contains(char::is_alphabetic) && !has_digit(word) && !word.contains('/');
    let words = Vec::from_iter(message.split_whitespace().filter(is_constant).take(MESSAGE_WORDS));
    (!words.is_empty()).then(|| words.join(" "))
}

/// Returns the `error` that version 2 stores for a line.
pub(super) fn error_words(error: &str) -> String {
    let text = text_of_json(error).unwrap_or_else(|| error.to_owned());
    let mut words = Vec::new();
    for word in
        text.split([' ', '\t', '\n', '"', '\'', '`', '(', '=']).map(without_folders).flat_map(constant_words)
    {
        // Skip repeated words, because a list of servers or entries has a different length in each run.
        if words.len() < MAX_WORDS && !words.contains(&word) {
            words.push(word);
        }
    }
    words.join(" ")
}

fn text_of_json(line: &str) -> Option<String> {
    let fields = serde_json::from_str::<Map<String, Value>>(line).ok()?;
    let text = |value: &Value| value.as_str().map_or_else(|| value.to_string(), str::to_owned);
    let texts = TEXT_FIELDS.iter().filter_map(|name| fields.get(*name)).map(text).collect::<Vec<_>>();
    (!texts.is_empty()).then(|| texts.join(" "))
}

/// The folders of an absolute path may differ between machines, so only its last name counts.
fn without_folders(word: &str) -> &str {
    let Some(path) = word.strip_prefix('/') else { return word };
    path.rsplit('/').find(|name| constant_words(name).next().is_some()).unwrap_or_default()
}

/// Returns the words of a text without numbers, IDs and single letters. `segment12` becomes `segment`.
fn constant_words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|letter: char| !letter.is_alphanumeric()).filter_map(|word| {
        let stem = word.trim_end_matches(|letter: char| letter.is_ascii_digit());
        let is_hexadecimal = stem != word && stem.chars().all(|letter| letter.is_ascii_hexdigit());
        (1 < stem.len() && !has_digit(stem) && !is_hexadecimal).then_some(stem)
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn names_are_kept_and_values_are_not() {
        for (error, words) in [
            ("open data/wal/segment12.log: EOF", "open data wal segment log EOF"),
            ("open /my/checkout/snap/0007: denied", "open snap denied"),
            ("2026/01/01 00:00:05 n2: member 8e9e05c5 (ab12) has index 7", "member has index"),
            ("voters [node1 node2 node3]", "voters node"),
            (
                r#"{"time":"2026-01-01T00:00:10Z","id":"xQ","msg":"wal corrupt","err":"EOF"}"#,
                "wal corrupt EOF",
            ),
            (r#"{"t":1,"what":"wal corrupt"}"#, "what wal corrupt"),
            (r#"time=2026-01-01T00:00:10Z level=ERROR msg="peer lost""#, "time level ERROR msg peer lost"),
        ] {
            assert_eq!(super::error_words(error), words);
        }
    }
}
