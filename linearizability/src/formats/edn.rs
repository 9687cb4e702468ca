//! Parses [EDN](https://github.com/edn-format/edn), the format in which Clojure prints values.
//!
//! Only the subset of EDN that histories need is supported. Tags and comments are skipped, and
//! anything other than a string, keyword or collection is kept as an uninterpreted word.

use std::{borrow::Cow, collections::BTreeMap, fmt};

use super::ReadProblem;

/// A value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Value<'a> {
    /// A keyword, without its colon.
    Keyword(Cow<'a, str>),
    Text(String),
    /// A number, `nil` or another word.
    Word(Cow<'a, str>),
    Vector(Vec<Value<'a>>),
    /// A list.
    Group(Vec<Value<'a>>),
    Set(Vec<Value<'a>>),
    /// A map from names to values. Entries whose keys are collections are left out.
    Map(BTreeMap<Cow<'a, str>, Value<'a>>),
}

/// The value `nil`.
pub(super) const NIL: Value<'_> = Value::Word(Cow::Borrowed("nil"));

/// For messages. Of a network fault, a map says from whom each server is cut off.
impl fmt::Display for Value<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Keyword(text) | Self::Word(text) => f.write_str(text),
            Self::Text(text) => f.write_str(text),
            Self::Vector(values) | Self::Group(values) | Self::Set(values) => {
                f.write_str(&values.iter().map(Self::to_string).collect::<Vec<_>>().join(" "))
            }
            Self::Map(entries) => {
                let entries = entries.iter().map(|(name, value)| match value {
                    Self::Vector(_) | Self::Group(_) | Self::Set(_) => format!("{name} from {value}"),
                    _ => format!("{name} {value}"),
                });
                f.write_str(&entries.collect::<Vec<_>>().join(", "))
            }
        }
    }
}

/// The maximum depth of nested collections.
const MAX_DEPTH: usize = 64;

/// Reads the next value. Returns `None` at the end of the text or at a closing bracket.
pub(super) fn take<'a>(rest: &mut &'a str) -> Result<Option<Value<'a>>, ReadProblem> {
    take_within(rest, MAX_DEPTH)
}

/// Skips white space, commas and comments.
pub(super) fn skip_blanks(rest: &mut &str) {
    loop {
        *rest = rest.trim_start_matches(is_blank);
        let Some(comment) = rest.strip_prefix(';') else { return };
        *rest = comment.find('\n').map_or("", |end| &comment[end..]);
    }
}

fn take_within<'a>(rest: &mut &'a str, depth: usize) -> Result<Option<Value<'a>>, ReadProblem> {
    skip_blanks(rest);
    let Some(first) = rest.chars().next() else { return Ok(None) };
    let behind = &rest[first.len_utf8()..];
    Ok(Some(match first {
        ')' | ']' | '}' => return Ok(None),
        '"' => {
            *rest = behind;
            Value::Text(take_text(rest)?)
        }
        '[' => Value::Vector(take_collection(rest, ']', depth)?),
        '{' => map(take_collection(rest, '}', depth)?)?,
        '(' => Value::Group(take_collection(rest, ')', depth)?),
        '#' => return take_tagged(rest, depth),
        // Skip quotes, and metadata on the next value.
        '^' | '\'' | '`' | '@' => {
            let depth = depth.checked_sub(1).ok_or_else(too_deep)?;
            *rest = behind;
            if first == '^' {
                take_within(rest, depth)?;
            }
            return take_within(rest, depth);
        }
        _ => {
            let word = take_word(rest);
            word.strip_prefix(':').map_or(Value::Word(word.into()), |keyword| Value::Keyword(keyword.into()))
        }
    }))
}

/// Reads what begins with `#`: a set, a discarded value, a tagged value, or one of Clojure's own
/// literals, such as `##NaN`, `#'a/b` and `#"re"`.
fn take_tagged<'a>(rest: &mut &'a str, depth: usize) -> Result<Option<Value<'a>>, ReadProblem> {
    let depth = depth.checked_sub(1).ok_or_else(too_deep)?;
    let missing = || ReadProblem::expected("a value after `#`");
    if rest.starts_with("##") || rest.starts_with("#'") {
        return Ok(Some(Value::Word(take_word(rest).into())));
    }
    *rest = &rest[1..];
    if let Some(behind) = rest.strip_prefix('"') {
        *rest = behind;
        return take_raw_text(rest).map(|text| Some(Value::Text(text.to_owned())));
    }
    if rest.starts_with('{') {
        return Ok(Some(Value::Set(take_collection(rest, '}', depth)?)));
    }
    if let Some(discarded) = rest.strip_prefix('_') {
        *rest = discarded;
        take_within(rest, depth)?.ok_or_else(missing)?;
        return take_within(rest, depth);
    }
    take_word(rest);
    take_within(rest, depth)?.map(Some).ok_or_else(missing)
}

fn take_collection<'a>(rest: &mut &'a str, end: char, depth: usize) -> Result<Vec<Value<'a>>, ReadProblem> {
    let depth = depth.checked_sub(1).ok_or_else(too_deep)?;
    *rest = &rest[1..];
    let mut values = Vec::new();
    while let Some(value) = take_within(rest, depth)? {
        values.push(value);
    }
    *rest = rest
        .strip_prefix(end)
        .ok_or_else(|| ReadProblem::Syntax { expected: format!("a closing `{end}`") })?;
    Ok(values)
}

fn too_deep() -> ReadProblem {
    ReadProblem::Syntax { expected: format!("collections nested at most {MAX_DEPTH} levels deep") }
}

fn map(values: Vec<Value<'_>>) -> Result<Value<'_>, ReadProblem> {
    let mut entries = BTreeMap::new();
    let mut values = values.into_iter();
    while let Some(key) = values.next() {
        let value = values.next().ok_or_else(|| ReadProblem::expected("a map, `{:key value, ...}`"))?;
        let key = match key {
            Value::Keyword(key) | Value::Word(key) => key,
            Value::Text(key) => key.into(),
            Value::Vector(_) | Value::Group(_) | Value::Set(_) | Value::Map(_) => continue,
        };
        if entries.insert(key.clone(), value).is_some() {
            return Err(ReadProblem::Syntax { expected: format!("`:{key}` to appear only once") });
        }
    }
    Ok(Value::Map(entries))
}

/// Reads up to the next blank, quote or bracket. After a backslash, any of these is a character and
/// part of the word.
fn take_word<'a>(rest: &mut &'a str) -> &'a str {
    let ends = |c: char| is_blank(c) || matches!(c, '"' | ';' | '(' | ')' | '[' | ']' | '{' | '}');
    let character = if rest.starts_with('\\') { rest.chars().take(2).map(char::len_utf8).sum() } else { 0 };
    let end = rest[character..].find(ends).map_or(rest.len(), |end| character + end);
    let (word, behind) = rest.split_at(end);
    *rest = behind;
    word
}

fn is_blank(character: char) -> bool {
    character == ',' || character.is_whitespace()
}

/// Reads a string after its opening quote.
fn take_text(rest: &mut &str) -> Result<String, ReadProblem> {
    let mut text = String::new();
    let mut characters = rest.chars();
    while let Some(character) = characters.next() {
        match character {
            '"' => {
                *rest = characters.as_str();
                return Ok(text);
            }
            '\\' => text.push(escaped(&mut characters)?),
            other => text.push(other),
        }
    }
    *rest = "";
    Err(ReadProblem::expected("the closing quote of a string"))
}

/// Reads a regular expression after its opening quote. Here a backslash stands for itself.
fn take_raw_text<'a>(rest: &mut &'a str) -> Result<&'a str, ReadProblem> {
    let mut escaped = false;
    let end = rest.find(|character| {
        let ends = character == '"' && !escaped;
        escaped = character == '\\' && !escaped;
        ends
    });
    let Some(end) = end else {
        *rest = "";
        return Err(ReadProblem::expected("the closing quote of a regular expression"));
    };
    let text = &rest[..end];
    *rest = &rest[end + 1..];
    Ok(text)
}

/// The character for an escape sequence, after its backslash.
fn escaped(characters: &mut std::str::Chars<'_>) -> Result<char, ReadProblem> {
    let character = match characters.next() {
        Some(same @ ('"' | '\\')) => Some(same),
        Some('n') => Some('\n'),
        Some('t') => Some('\t'),
        Some('r') => Some('\r'),
        Some('b') => Some('\u{8}'),
        Some('f') => Some('\u{c}'),
        Some('u') => {
            let digits = characters.as_str().get(..4);
            *characters = characters.as_str().get(4..).unwrap_or_default().chars();
            digits.and_then(|digits| u32::from_str_radix(digits, 16).ok()).and_then(char::from_u32)
        }
        Some(_) | None => None,
    };
    character.ok_or_else(|| {
        ReadProblem::expected(r#"an escape sequence: `\"`, `\\`, `\n`, `\t`, `\r`, `\b`, `\f` or `\u0000`"#)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(mut text: &str) -> Result<Option<Value<'_>>, String> {
        take(&mut text).map_err(|problem| problem.to_string())
    }

    #[test]
    fn values_are_read_as_clojure_prints_them() {
        let text = |text: &str| Value::Text(text.to_owned());
        let word = |word: &'static str| Value::Word(word.into());
        let keyword = |keyword: &'static str| Value::Keyword(keyword.into());
        let cases = [
            ("", None),
            (" ; nothing\n ]", None),
            ("nil", Some(NIL)),
            (" , -17]", Some(word("-17"))),
            (":a/b}", Some(keyword("a/b"))),
            (r#""a \"b\"\n\u00e9""#, Some(text("a \"b\"\né"))),
            (r"\] ", Some(word(r"\]"))),
            ("[1 [:a]]", Some(Value::Vector(vec![word("1"), Value::Vector(vec![keyword("a")])]))),
            (
                "#jepsen.history.Op{:f :read}",
                Some(Value::Map(BTreeMap::from([("f".into(), keyword("read"))]))),
            ),
            ("#_ [1 2] \"x\"", Some(text("x"))),
            ("#{1 2}", Some(Value::Set(vec![word("1"), word("2")]))),
            (
                "(1 {\"n1\" 0.5, [2] 3})",
                Some(Value::Group(vec![word("1"), Value::Map(BTreeMap::from([("n1".into(), word("0.5"))]))])),
            ),
            ("##NaN 1", Some(word("##NaN"))),
            ("#'a/b 1", Some(word("#'a/b"))),
            (r##"#"a\d\"b" 1"##, Some(text(r#"a\d\"b"#))),
            ("'x", Some(word("x"))),
            ("^{:line 1} [x]", Some(Value::Vector(vec![word("x")]))),
        ];
        for (source, value) in cases {
            assert_eq!(read(source), Ok(value), "{source}");
        }
    }

    #[test]
    fn malformed_values_are_refused() {
        let deep = "[".repeat(1_000_000);
        let discarded = "#_ ".repeat(1_000_000);
        let cases = [
            ("{:a}", "expected a map, `{:key value, ...}`"),
            ("{:a 1, :a 2}", "expected `:a` to appear only once"),
            ("[1 2", "expected a closing `]`"),
            ("{:a [1}", "expected a closing `]`"),
            ("\"a", "expected the closing quote of a string"),
            (r#""\q""#, "expected an escape sequence: "),
            (r#""\ud800""#, "expected an escape sequence: "),
            ("#tag", "expected a value after `#`"),
            (&deep, "expected collections nested at most 64 levels deep"),
            (&discarded, "expected collections nested at most 64 levels deep"),
        ];
        for (source, expected) in cases {
            let problem = read(source).expect_err(expected);
            assert!(problem.starts_with(expected), "{source:.20}: {problem}");
        }
    }
}
