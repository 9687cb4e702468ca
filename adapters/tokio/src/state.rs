//! The state of an application's state machine, in a form that the checks can compare.
//!
//! `Debug` is the only view of a value that includes the fields that serde skips, and that tells a set
//! from a list. Its output has no formal grammar, so this module relies only on what derived
//! implementations and JSON have in common: brackets, quotes, commas and colons. Any other text is
//! compared as it is.
//!
//! Invariant: the order of the items between braces never matters, so equal hash maps and hash sets
//! have equal digests.

use std::{collections::BTreeMap, fmt};

use serde::Serialize;
use xxhash_rust::xxh3::{Xxh3, xxh3_128};

/// The state of a state machine at one log index. Replicas must have equal states at equal indexes. If they
/// do not, the report names the fields that differ, such as `accounts["k1"].balance`.
///
/// Include only replicated data, and leave out what may differ between correct replicas, such as caches or
/// the latest snapshot. The order of the entries in a map or a set does not matter.
#[derive(Clone, Debug, Default)]
pub struct State {
    text: String,
    digest: u128,
}

impl State {
    /// Captures a value through its `Debug` implementation. Prefer this to [`serialize`](Self::serialize),
    /// which does not see the fields that serde skips, and therefore misses them in a snapshot.
    pub fn debug(value: &dyn fmt::Debug) -> Self {
        Self::of(format!("{value:?}"))
    }

    /// Captures a value as JSON. It must not contain a `HashSet`, which JSON represents as a list.
    ///
    /// # Panics
    /// Panics if the value cannot be serialized as JSON.
    pub fn serialize(value: &impl Serialize) -> Self {
        let json = serde_json::to_string(value);
        Self::of(json.unwrap_or_else(|error| panic!("cannot serialize the state as JSON: {error}")))
    }

    fn of(text: String) -> Self {
        Self { digest: Reader::read(&text).digest(), text }
    }

    /// Returns the digest for [`Observation::machine_digest`](wavetank_process::Observation::machine_digest).
    pub fn digest(&self) -> u128 {
        self.digest
    }

    /// Returns the innermost values by their paths, for [`LogView::contents`](crate::LogView::contents).
    pub fn parts(&self) -> BTreeMap<String, String> {
        let mut parts = BTreeMap::new();
        Reader::read(&self.text).add_parts("", &mut parts);
        parts
    }
}

/// A value: a sequence of words and bracketed groups, such as `Some` and `(1)`.
#[derive(Default)]
struct Value<'a> {
    text: &'a str,
    pieces: Vec<Piece<'a>>,
}

enum Piece<'a> {
    Words(&'a str),
    /// The opening bracket, and the items that commas separate.
    Group(u8, Vec<Item<'a>>),
}

struct Item<'a> {
    /// What precedes the colon: the name of a field, or the key in a map.
    key: Option<Value<'a>>,
    value: Value<'a>,
}

impl Item<'_> {
    fn digest(&self) -> u128 {
        let Some(key) = &self.key else { return self.value.digest() };
        xxh3_128([key.digest().to_le_bytes(), self.value.digest().to_le_bytes()].as_flattened())
    }
}

impl Value<'_> {
    fn digest(&self) -> u128 {
        if let [Piece::Words(words)] = self.pieces[..] {
            return xxh3_128(words.as_bytes());
        }
        let mut hasher = Xxh3::new();
        for piece in &self.pieces {
            match piece {
                Piece::Words(words) => hasher.update(words.as_bytes()),
                Piece::Group(bracket, items) => {
                    let mut digests = items.iter().map(Item::digest).collect::<Vec<_>>();
                    if *bracket == b'{' {
                        digests.sort_unstable();
                    }
                    hasher.update(&[*bracket]);
                    digests.iter().for_each(|digest| hasher.update(&digest.to_le_bytes()));
                }
            }
        }
        hasher.digest128()
    }

    fn add_parts(&self, path: &str, parts: &mut BTreeMap<String, String>) {
        let mut add = |path: &str, text: &str| {
            let path = if path.is_empty() { "the state" } else { path.trim_start_matches('.') };
            parts.insert(path.to_owned(), text.to_owned());
        };
        let (name, bracket, items) = match &self.pieces[..] {
            [Piece::Group(bracket, items)] => (None, *bracket, items),
            [Piece::Words(name), Piece::Group(bracket, items)] => (Some(name), *bracket, items),
            _ => return add(path, self.text),
        };
        // `Some(1)` is easier to read as a whole.
        let is_plain = |item: &Item<'_>| matches!(item.value.pieces[..], [] | [Piece::Words(_)]);
        if bracket == b'(' && items.iter().all(is_plain) {
            return add(path, self.text);
        }
        // Two variants of an enum may have the same fields. `~` puts their names after those fields.
        if let Some(name) = name {
            add(&format!("{path}~type"), name);
        }
        for (place, Item { key, value }) in items.iter().enumerate() {
            match (key, bracket) {
                (Some(field), _) if name.is_some() => {
                    value.add_parts(&format!("{path}.{}", field.text), parts);
                }
                (Some(key), _) => value.add_parts(&format!("{path}[{}]", key.text), parts),
                (None, b'{') => Value { text: "present", pieces: Vec::new() }
                    .add_parts(&format!("{path}[{}]", value.text), parts),
                (None, b'(') if items.len() == 1 => value.add_parts(path, parts),
                (None, b'(') => value.add_parts(&format!("{path}.{place}"), parts),
                (None, _) => value.add_parts(&format!("{path}[{place}]"), parts),
            }
        }
    }
}

/// How deeply groups are nested at most. A hand-written `Debug` may open brackets that it never closes.
const MAX_DEPTH: usize = 100;

/// Splits text into values. It accepts any text, and only ever cuts at ASCII characters.
struct Reader<'a> {
    text: &'a str,
    position: usize,
}

impl<'a> Reader<'a> {
    fn read(text: &'a str) -> Value<'a> {
        Self { text, position: 0 }.value(0, b"")
    }

    fn peek(&self, ahead: usize) -> Option<u8> {
        self.text.as_bytes().get(self.position + ahead).copied()
    }

    /// Reads up to one of the characters `ends`.
    fn value(&mut self, depth: usize, ends: &[u8]) -> Value<'a> {
        let start = self.position;
        let mut pieces = Vec::new();
        let mut words = start;
        loop {
            let next = self.peek(0).filter(|next| !ends.contains(next));
            let opens = matches!(next, Some(b'{' | b'[' | b'(')) && depth < MAX_DEPTH;
            if next.is_some() && !opens {
                self.skip_token();
                continue;
            }
            let before = self.text[words..self.position].trim();
            pieces.extend((!before.is_empty()).then_some(Piece::Words(before)));
            let Some(bracket) = next else { break };
            self.position += 1;
            pieces.push(Piece::Group(bracket, self.items(depth + 1)));
            words = self.position;
        }
        Value { text: self.text[start..self.position].trim(), pieces }
    }

    /// Reads the items of a group, and its closing bracket.
    fn items(&mut self, depth: usize) -> Vec<Item<'a>> {
        let mut items = Vec::new();
        loop {
            let mut item = Item { key: None, value: self.value(depth, b":,}])") };
            if self.peek(0) == Some(b':') {
                self.position += 1;
                item = Item { key: Some(item.value), value: self.value(depth, b",}])") };
            }
            if item.key.is_some() || !item.value.text.is_empty() {
                items.push(item);
            }
            let end = self.peek(0);
            self.position += usize::from(end.is_some());
            if end != Some(b',') {
                return items;
            }
        }
    }

    /// Skips a string, a character literal, or a single byte.
    fn skip_token(&mut self) {
        let length = match (self.peek(0), self.peek(1), self.peek(2)) {
            (Some(b'"'), ..) => {
                let mut length = 1;
                while let Some(byte) = self.peek(length).filter(|byte| *byte != b'"') {
                    length += if byte == b'\\' { 2 } else { 1 };
                }
                length + 1
            }
            (Some(b'\''), Some(b'\\'), Some(b'\'' | b'\\')) => 4,
            (Some(b'\''), _, Some(b'\'')) => 3,
            _ => 1,
        };
        self.position = (self.position + length).min(self.text.len());
        while !self.text.is_char_boundary(self.position) {
            self.position += 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn digest(text: &str) -> u128 {
        State::of(text.to_owned()).digest()
    }

    #[test]
    fn only_the_order_between_braces_is_ignored() {
        assert_eq!(
            digest(r#"S { m: {"a": {1, 2}, "b": {}} }"#),
            digest(r#"S { m: {"b": {}, "a": {2, 1}} }"#)
        );
        assert_eq!(digest(r#"{"}": ',', "\"": '"', 1: '\''}"#), digest(r#"{1: '\'', "\"": '"', "}": ','}"#));
        for (one, other) in [
            ("[1, 2]", "[2, 1]"),
            ("(1, 2)", "(2, 1)"),
            ("{1: 2, 3: 4}", "{1: 4, 3: 2}"),
            ("A { x: 1 }", "B { x: 1 }"),
            ("[[1], []]", "[[], [1]]"),
            (r#""{1, 2}""#, r#""{2, 1}""#),
            ("{1, 1}", "{2, 2}"),
        ] {
            assert_ne!(digest(one), digest(other), "{one} and {other}");
        }
    }

    #[test]
    fn parts_are_named_by_their_paths() {
        let text = r#"Bank { accounts: {"k1": Open(Account { log: [5], limit: Some(2) })}, frozen: {7} }"#;
        let parts = State::of(text.to_owned()).parts();
        let values = parts.iter().filter(|(path, _)| !path.ends_with("~type"));
        let values = values.map(|(path, value)| format!("{path} = {value}")).collect::<Vec<_>>();
        let expected =
            [r#"accounts["k1"].limit = Some(2)"#, r#"accounts["k1"].log[0] = 5"#, "frozen[7] = present"];
        assert_eq!(values, expected);
        let json = State::serialize(&BTreeMap::from([("a", [1])])).parts();
        assert_eq!(json, BTreeMap::from([(r#"["a"][0]"#.to_owned(), "1".to_owned())]));
        assert_eq!(State::debug(&7).parts()["the state"], "7");
    }

    #[test]
    fn malformed_text_is_still_compared() {
        let deep = "[".repeat(100_000);
        for text in ["{", "})", "\"ä", "\"\\", "'ä'", "'\\'ä", "a: [1, (2}", &deep] {
            assert_ne!(digest(&format!("{text} 1")), digest(&format!("{text} 2")), "{text}");
            assert!(!State::of(format!("{text} 1")).parts().is_empty(), "{text}");
        }
    }
}
