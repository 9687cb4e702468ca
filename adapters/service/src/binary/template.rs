//! Replaces the placeholders in a service's commands and files.

use serde::Deserialize;
use wavetank_linux::ip_of;
use wavetank_process::service::Settings;

/// After the name of a list, this makes one argument of each item.
const SPREAD: &str = "...";

pub(super) const BUILT_IN: [&str; 6] = ["id", "host", "ip", "founders", "snapshot_entries", "kept_entries"];

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct List {
    of: Group,
    pub(super) each: String,
    separator: Option<String>,
}

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Group {
    Founders,
    Members,
    Others,
}

/// The values for one start of a server.
#[derive(Clone, Copy, Default)]
pub(super) struct Values<'v> {
    pub(super) id: u64,
    pub(super) founders: u64,
    pub(super) members: &'v [u64],
    pub(super) snapshot_entries: u64,
    pub(super) kept_entries: u64,
    pub(super) lists: &'v [(String, List)],
    pub(super) settings: Option<&'v Settings>,
}

/// Returns the placeholder with which a text begins, without its braces, and the rest.
fn placeholder(text: &str) -> Option<(&str, &str)> {
    let inner = text.strip_prefix('{')?;
    let end = inner.find(|letter: char| !letter.is_ascii_alphanumeric() && !"_+.- ".contains(letter))?;
    let (name, rest) = inner.split_at(end);
    // Other languages use braces too, as in `{a - b}`.
    let is_ours = !name.contains(['-', ' ']) || BUILT_IN.contains(&&*name_and_addend(name).0);
    (is_ours && name.starts_with(|first: char| first.is_ascii_alphabetic()))
        .then_some((name, rest.strip_prefix('}')?))
}

/// Splits `id - 1` into `id` and -1. A hyphen within a name stands for an underscore.
fn name_and_addend(placeholder: &str) -> (String, Option<i64>) {
    let compact = placeholder.replace(' ', "");
    let (name, sum) = compact.split_at(compact.rfind(['+', '-']).unwrap_or(compact.len()));
    let addend = sum.parse().ok();
    (if addend.is_some() { name } else { &compact }.replace('-', "_"), addend)
}

impl Values<'_> {
    fn list(&self, name: &str) -> Option<&List> {
        self.lists.iter().find(|(own, _)| own == name).map(|(_, list)| list)
    }

    fn items(&self, list: &List) -> Option<Vec<String>> {
        let mut items = Vec::new();
        for id in 1..=self.members.iter().fold(self.founders, |highest, id| highest.max(*id)) {
            let is_listed = match list.of {
                Group::Founders => id <= self.founders,
                Group::Members => self.members.contains(&id),
                Group::Others => self.members.contains(&id) && id != self.id,
            };
            if is_listed {
                items.push(Values { id, lists: &[], ..*self }.expand(&list.each).ok()?);
            }
        }
        Some(items)
    }

    fn value(&self, placeholder: &str) -> Option<String> {
        let (name, added) = name_and_addend(placeholder);
        let number = match &*name {
            "id" => self.id,
            "founders" => self.founders,
            "snapshot_entries" => self.snapshot_entries,
            "kept_entries" => self.kept_entries,
            _ if added.is_some() => return None,
            "host" => return Some(format!("n{}", self.id)),
            "ip" => return Some(ip_of(self.id).to_string()),
            _ => {
                let Some(list) = self.list(&name) else { return self.settings?.get(&name).cloned() };
                return Some(self.items(list)?.join(list.separator.as_deref().unwrap_or(",")));
            }
        };
        Some(number.saturating_add_signed(added.unwrap_or(0)).to_string())
    }

    /// An error is the first placeholder that is unknown, as a part of the text.
    pub(super) fn expand<'t>(&self, text: &'t str) -> Result<String, &'t str> {
        let mut result = String::new();
        let mut rest = text;
        while let Some(brace) = rest.find('{') {
            let (before, from_brace) = rest.split_at(brace);
            result += before;
            rest = &from_brace[1..];
            if let Some((name, after)) = placeholder(rest).filter(|(_, after)| after.starts_with('}')) {
                result.extend(["{", name]);
                rest = after;
            } else if let Some((name, after)) = placeholder(from_brace).filter(|_| !before.ends_with('$')) {
                result += &self.value(name).ok_or(name)?;
                rest = after;
            } else {
                result.push('{');
            }
        }
        Ok(result + rest)
    }

    /// Returns the arguments that one word of a command becomes.
    pub(super) fn expand_argument<'t>(&self, word: &'t str) -> Result<Vec<String>, &'t str> {
        let spread = placeholder(word)
            .filter(|(_, rest)| rest.is_empty())
            .and_then(|(name, _)| name.strip_suffix(SPREAD));
        match spread {
            Some(name) => self.list(name).and_then(|list| self.items(list)).ok_or(name),
            None => Ok(vec![self.expand(word)?]),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_in_single_braces_are_replaced() {
        let lists =
            [("peers".to_owned(), List { of: Group::Others, each: "{ip}:{id+70}".into(), separator: None })];
        let values = Values { id: 2, founders: 3, members: &[1, 2, 4], lists: &lists, ..Values::default() };
        let expanded = values.expand(r#"{"a":{"b":{id}}} {{id}} ${HOME} {} {1} ü{host}={peers}{"#);
        assert_eq!(expanded.unwrap(), r#"{"a":{"b":2}} {id} ${HOME} {} {1} ün2=10.0.0.1:71,10.0.0.4:74{"#);
        assert_eq!(values.expand_argument("{peers...}").unwrap(), ["10.0.0.1:71", "10.0.0.4:74"]);
        assert_eq!(
            values.expand("{id-1} {id + 1} {kept-entries} {a - b} { id }").unwrap(),
            "1 3 0 {a - b} { id }"
        );
        for unknown in ["peer", "host+1", "id+", "peers..."] {
            assert_eq!(values.expand_argument(&format!("-{{{unknown}}}")), Err(unknown));
        }
    }

    #[test]
    fn any_short_text_is_kept_or_has_a_placeholder() {
        const PARTS: [&str; 7] = ["{", "}", "$", "id", "+", "ü", "..."];
        for number in 0..PARTS.len().pow(5) {
            let text =
                String::from_iter((0..5).map(|digit| PARTS[number / PARTS.len().pow(digit) % PARTS.len()]));
            let expanded = Values::default().expand_argument(&text);
            assert!(text.contains("{id") || expanded == Ok(vec![text.clone()]), "{text}");
        }
    }
}
