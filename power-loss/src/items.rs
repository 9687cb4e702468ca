//! Represents the contents of a store, and the contents that are allowed after a power loss.

use std::{collections::BTreeMap, fmt};

use serde::{Deserialize, Serialize};

/// The contents of a store, as a map from item names to descriptions of their values. Different
/// values must have different descriptions.
pub type Items = BTreeMap<String, String>;

/// An error returned when a store cannot be read.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReadError {
    /// The store cannot be opened. This is allowed after a failed sync, where a store may refuse to
    /// open rather than guess which data it lost.
    DoesNotOpen(String),
    /// The store opens, but some of its data is missing or incorrect. This is never allowed.
    Wrong(String),
}

impl fmt::Display for ReadError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::DoesNotOpen(error) | Self::Wrong(error) => f.write_str(error),
        }
    }
}

/// What a write makes of an item. `None` removes it.
pub(crate) type Change = (String, Option<String>);

/// What must be in a store, as far as that is certain.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Expected {
    /// The possible contents of each item: more than one after a write has failed. An item that is
    /// missing here was never written.
    possible: BTreeMap<String, Vec<Option<String>>>,
    /// The write that was not acknowledged so far. The store holds all of it or nothing, or its
    /// first parts.
    in_flight: Vec<Vec<Change>>,
}

/// What is wrong with the content of a store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Difference {
    pub(crate) details: String,
    /// Nothing is lost that was acknowledged, but a write is there in part.
    pub(crate) is_partial: bool,
}

impl Expected {
    /// What a store holds that was just read.
    pub(crate) fn exactly(items: &Items) -> Self {
        let possible = items.iter().map(|(name, content)| (name.clone(), vec![Some(content.clone())]));
        Self { possible: possible.collect(), in_flight: Vec::new() }
    }

    /// A write begins. If the one before has failed, each of its items may have the old or the new
    /// content from now on.
    pub(crate) fn begin(&mut self, parts: Vec<Vec<Change>>) {
        for (name, content) in std::mem::replace(&mut self.in_flight, parts).into_iter().flatten() {
            self.possible.entry(name).or_insert_with(|| vec![None]).push(content);
        }
    }

    /// The write is acknowledged, so nothing older may be there.
    pub(crate) fn acknowledge(&mut self) {
        let written = self.in_flight.drain(..).flatten();
        self.possible.extend(written.map(|(name, content)| (name, vec![content])));
    }

    /// Compares with what was found.
    pub(crate) fn check(&self, found: &Items) -> Result<(), Difference> {
        let mut expected = self.possible.clone();
        if differences(&expected, found).is_empty() {
            return Ok(());
        }
        for part in &self.in_flight {
            expected.extend(part.iter().map(|(name, content)| (name.clone(), vec![content.clone()])));
            if differences(&expected, found).is_empty() {
                return Ok(());
            }
        }
        // Nothing fits, so tell which items cannot have been like this at any time.
        let mut either = self.clone();
        either.begin(Vec::new());
        let mut wrong = differences(&either.possible, found);
        let is_mixed = wrong.is_empty();
        if is_mixed {
            wrong = differences(&expected, found);
            wrong.extend(differences(&self.possible, found));
        }
        let is_added = |name: &String| {
            either.possible.get(name).is_some_and(|possible| 1 < possible.len() && possible[0].is_none())
        };
        let is_partial = is_mixed || wrong.keys().all(is_added);
        Err(Difference { details: wrong.into_values().collect::<Vec<_>>().join("\n"), is_partial })
    }
}

/// The items that are not as they should be, each with a sentence.
fn differences(expected: &BTreeMap<String, Vec<Option<String>>>, found: &Items) -> BTreeMap<String, String> {
    let nothing = vec![None];
    let tell = |content: Option<&String>| content.map_or("nothing".to_owned(), String::clone);
    let names: std::collections::BTreeSet<_> = expected.keys().chain(found.keys()).collect();
    let wrong = names.into_iter().filter_map(|name| {
        let (possible, found) = (expected.get(name).unwrap_or(&nothing), found.get(name));
        if possible.iter().any(|possible| possible.as_ref() == found) {
            return None;
        }
        let mut expected: Vec<_> = possible.iter().map(|possible| tell(possible.as_ref())).collect();
        expected.dedup();
        Some((name.clone(), format!("{name} holds {}, expected {}", tell(found), expected.join(" or "))))
    });
    wrong.collect()
}

/// Describes a value for use in reports. A long value is abbreviated to a prefix, its length and a
/// checksum.
pub fn describe(value: &[u8]) -> String {
    const SHOWN: usize = 40;
    let text = String::from_utf8_lossy(&value[..value.len().min(SHOWN)]).escape_debug().to_string();
    if value.len() <= SHOWN {
        return format!("\"{text}\"");
    }
    let hash = value.iter().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    });
    format!("\"{text}…\" ({} bytes, #{:08x})", value.len(), hash >> 32)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn items(items: &[(&str, &str)]) -> Items {
        items.iter().map(|(name, content)| ((*name).to_owned(), (*content).to_owned())).collect()
    }

    fn change(name: &str, content: Option<&str>) -> Vec<Change> {
        vec![(name.to_owned(), content.map(str::to_owned))]
    }

    #[test]
    fn only_possible_states_pass() {
        let write = |content: &str| vec![change("a", Some(content))];
        let mut expected = Expected::default();
        expected.begin(write("1"));
        expected.check(&items(&[])).unwrap();
        expected.check(&items(&[("a", "1")])).unwrap();
        let told = expected.check(&items(&[("a", "")])).unwrap_err();
        assert_eq!(
            told,
            Difference { details: "a holds , expected nothing or 1".to_owned(), is_partial: true }
        );
        expected.acknowledge();
        let told = expected.check(&items(&[])).unwrap_err();
        assert_eq!(told, Difference { details: "a holds nothing, expected 1".to_owned(), is_partial: false });
        // This write fails, so it may be there or not, until a later one succeeds.
        expected.begin(write("2"));
        expected.begin(write("3"));
        for content in ["1", "2", "3"] {
            expected.check(&items(&[("a", content)])).unwrap();
        }
        expected.acknowledge();
        expected.check(&items(&[("a", "3")])).unwrap();
        let told = expected.check(&items(&[("a", "2"), ("b", "4")])).unwrap_err();
        assert_eq!(told.details, "a holds 2, expected 3\nb holds 4, expected nothing");
        expected.begin(vec![change("a", None)]);
        expected.acknowledge();
        expected.check(&items(&[])).unwrap();
        expected.check(&items(&[("a", "3")])).unwrap_err();
    }

    #[test]
    fn a_write_of_several_items_is_there_whole_or_not_at_all() {
        let mut expected = Expected::default();
        expected.begin(vec![[change("a", Some("1")), change("b", Some("1"))].concat()]);
        expected.check(&items(&[])).unwrap();
        expected.check(&items(&[("a", "1"), ("b", "1")])).unwrap();
        let told = expected.check(&items(&[("b", "1")])).unwrap_err();
        assert!(told.is_partial && told.details.contains("a holds nothing"), "{told:?}");
        // In parts, the first ones may be there alone.
        expected.begin(vec![change("c", Some("1")), change("d", Some("1"))]);
        expected.check(&items(&[("c", "1")])).unwrap();
        expected.check(&items(&[("d", "1")])).unwrap_err();
    }
}
