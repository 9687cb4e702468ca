//! Masks what varies between runs in a text: numbers, times, addresses, generated names and the lengths of lists.
//!
//! Files of known failures store templates. If you change a rule, raise the version of signatures, and keep the
//! earlier entries matching in `sim/src/signature/earlier.rs`.

use super::{METADATA_FIELDS, is_listed};

/// What replaces a value.
pub const MASK: &str = "*";

/// This must reach the cause at the end of a wrapped error. Anything longer is a dump of the state.
const MAX_WORDS: usize = 100;

/// The most words that an element of a list may have for the list to be reduced to one element.
const MAX_PERIOD: usize = 8;

const SEPARATORS: &str = "\"'`,;|()[]{}";
const DATE_NAMES: &str = "Mon Tue Wed Thu Fri Sat Sun Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec AM PM";

/// After these words, a short number names an error.
const BEFORE_CODES: &str = "code errno error err status signal rc";
const MAX_CODE_DIGITS: usize = 5;

/// The keys of wavetank's clients begin with these words or with a single letter. A bug may strike any key.
const KEY_STEMS: &str = "once probe wtk wtonce wtprobe";

/// Loggers add these fields to every line, or only with some settings.
const ORIGIN_FIELDS: &str = "pid tid goroutine line lineno";

/// The folders of such a file are those of the build.
const SOURCE_EXTENSIONS: &str = "c cc cpp cxx h hpp go rs py js mjs cjs ts java kt scala erl ex cs rb zig";

/// What replaces each wording of a timeout.
pub const TIMEOUT: &str = "timeout";

/// A client may notice one timeout in several places, and each has its own words. The longer wordings are first.
const TIMEOUT_WORDINGS: [&str; 13] = [
    "context deadline exceeded",
    "deadline has elapsed",
    "deadline exceeded",
    "deadline_exceeded",
    "deadlineexceeded",
    "connection timed out",
    "operation timed out",
    "sockettimeoutexception",
    "timeoutexception",
    "timeouterror",
    "i/o timeout",
    "etimedout",
    "timed out",
];

/// Returns the template of a text that has no level.
pub fn mask(text: &str) -> String {
    // An empty list is a value like any other. A quoted value stays with its name.
    let mut text = text.replace("[]", "[0]").replace("{}", "{0}").replace("=\"", "=");
    unify_timeouts(&mut text);
    let tokens = text.split(|it: char| it.is_whitespace() || SEPARATORS.contains(it));
    let mut words = Vec::<String>::new();
    for token in tokens.filter(|token| !["", ":", "-", "."].contains(token)) {
        let token = token.strip_prefix("msg=").unwrap_or(token);
        let word = match is_error_number(token, words.last().map_or("", String::as_str)) {
            true => token.to_owned(),
            false => masked(&without_folders(token)),
        };
        // Loggers add such fields, and a prefix of values, to every line.
        let is_metadata = match word.split_once('=') {
            Some((name, value)) => is_metadata_field(name, value),
            None => word == MASK && words.is_empty(),
        };
        if !is_metadata {
            words.push(word);
            drop_repetition(&mut words);
        }
        if words.len() == MAX_WORDS {
            break;
        }
    }
    words.join(" ")
}

fn is_metadata_field(name: &str, value: &str) -> bool {
    let is_dropped = value == MASK && (name == MASK || is_listed(ORIGIN_FIELDS, name));
    is_dropped || is_listed(METADATA_FIELDS, name)
}

fn without_folders(token: &str) -> String {
    let (name, path) = token.split_at(token.find('=').map_or(0, |sign| sign + 1));
    let path = path.strip_prefix("file://").unwrap_or(path);
    let file = path.rsplit('/').next().unwrap_or(path);
    let extension = file.split(':').next().and_then(|name| name.rsplit_once('.'));
    let is_source = extension.is_some_and(|(_, extension)| is_listed(SOURCE_EXTENSIONS, extension));
    format!("{name}{}", if is_source { file } else { without_first_folders(path) })
}

fn unify_timeouts(text: &mut String) {
    // This keeps the positions of all bytes.
    let mut lower = text.to_ascii_lowercase();
    for wording in TIMEOUT_WORDINGS {
        let starts = Vec::from_iter(lower.rmatch_indices(wording).map(|(start, _)| start));
        for start in starts {
            text.replace_range(start..start + wording.len(), TIMEOUT);
            lower.replace_range(start..start + wording.len(), TIMEOUT);
        }
    }
}

/// Shortens a template.
pub fn first_words(template: &str, count: usize) -> String {
    Vec::from_iter(template.split(' ').take(count)).join(" ")
}

/// Removes the last words if they repeat those before them.
fn drop_repetition(words: &mut Vec<String>) {
    let repeats = |period: &usize| {
        let (earlier, last) = words.split_at(words.len() - period);
        earlier.ends_with(last)
    };
    let period = (1..=MAX_PERIOD.min(words.len())).find(repeats).unwrap_or(0);
    words.truncate(words.len() - period);
}

/// Recognises the number in `errno 5` and `code=5`.
fn is_error_number(token: &str, previous: &str) -> bool {
    let (name, value) = token.split_once('=').unwrap_or((previous, token));
    // After `error:`, a sentence begins.
    let name = name.strip_suffix(':').filter(|name| !is_listed("error err", name)).unwrap_or(name);
    is_listed(BEFORE_CODES, name) && is_short_number(value.trim_matches(['-', ':', '.']))
}

/// Recognises a word such as `E1001`.
fn is_error_code(word: &str) -> bool {
    let number = word.strip_prefix("ERR").or(word.strip_prefix('E'));
    number.is_some_and(is_short_number)
}

fn is_short_number(text: &str) -> bool {
    (1..=MAX_CODE_DIGITS).contains(&text.len()) && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The first folders of an absolute path differ between machines. The last one may say what a numbered file is.
fn without_first_folders(token: &str) -> &str {
    let Some((folders, file)) = token.rsplit_once('/').filter(|_| token.starts_with('/')) else {
        return token;
    };
    let has_line_number = file.trim_end_matches(':').contains(':');
    if has_line_number { file } else { &token[folders.rfind('/').map_or(0, |slash| slash + 1)..] }
}

/// Masks the values in a token, and joins neighbouring values, as in a time or an address.
fn masked(token: &str) -> String {
    let is_punctuation = |letter: char| !letter.is_alphanumeric();
    let has_digits = token.contains(|letter: char| letter.is_ascii_digit());
    let mut result = String::new();
    for part in token.split_inclusive(is_punctuation) {
        let word = part.trim_end_matches(is_punctuation);
        // Some groups of a UUID or of an IPv6 address have only letters.
        let is_group = has_digits && word.len() == 4 && is_hexadecimal(word);
        let is_code = word.len() == token.trim_matches(is_punctuation).len() && is_error_code(word);
        if is_code || !(is_group || varies(word)) {
            result += part;
            continue;
        }
        result += stem(word);
        let without_sign = result.trim_end_matches(['-', '+']);
        let previous_value = result.trim_end_matches(['-', '+', '.', ':', '/', '_']).strip_suffix(MASK);
        result.truncate(previous_value.unwrap_or(without_sign).len());
        result.extend([MASK, &part[word.len()..]]);
    }
    if has_digits && !result.contains(char::is_alphabetic) { MASK.to_owned() } else { result }
}

fn is_hexadecimal(word: &str) -> bool {
    word.chars().all(|letter| letter.is_ascii_hexdigit())
}

fn varies(word: &str) -> bool {
    let is_mixed = word.chars().skip(1).any(char::is_uppercase) && word.contains(char::is_lowercase);
    match word.contains(|letter: char| letter.is_ascii_digit()) {
        true => !super::names_exception(word),
        false if word.len() < 6 => DATE_NAMES.split(' ').any(|name| name == word),
        false => is_hexadecimal(word) || is_mixed && !is_camel_case(word),
    }
}

/// Tells `NotLeader` and `readWAL` from most generated names, such as `yrzKKRBu`.
fn is_camel_case(word: &str) -> bool {
    let is_syllable = |part: &str| 2 < part.len() && part.contains(['a', 'e', 'i', 'o', 'u']);
    let parts = word.split(char::is_uppercase).skip_while(|part| part.is_empty());
    parts.clone().any(is_syllable)
        || parts.clone().all(|part| !part.is_empty()) && parts.count() <= word.len() / 3
}

/// Returns `segment` for `segment12`, and nothing for a value that does not begin with a name.
fn stem(word: &str) -> &str {
    let stem = word.trim_end_matches(|letter: char| letter.is_ascii_digit());
    let is_name = 2 < stem.len() && !varies(stem) && !is_hexadecimal(stem) && !is_listed(KEY_STEMS, stem);
    if is_name { stem } else { "" }
}
