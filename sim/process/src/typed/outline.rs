//! Shows a message as the paper does: its kind, its term and its fields, without the types around them.
//!
//! `Debug` does not tell a wrapper such as `Term(1)` from a variant such as `Err(1)`. So a name is only left out if
//! it says nothing new.

use raft_types::NodeId;

use super::syntax::Node;
use crate::message_kind::MessageKind;

/// The fields in which an envelope keeps the message itself.
const BODIES: &[&str] =
    &["body", "payload", "rpc", "message", "msg", "kind", "content", "inner", "event", "data"];

const SENDERS: &[&str] =
    &["from", "sender", "src", "source", "leader_id", "candidate_id", "follower_id", "voter_id"];
const RECEIVERS: &[&str] = &["to", "receiver", "recipient", "dst", "dest", "destination", "target"];

/// The words that could be in the name of any message.
const OF_ANY_MESSAGE: &[&str] = &[
    "raft", "message", "msg", "rpc", "envelope", "packet", "request", "req", "args", "response", "resp",
    "reply",
];

/// The words that only name the type of a value.
const OF_ANY_VALUE: &[&str] =
    &["some", "term", "log", "index", "idx", "id", "entry", "node", "server", "peer", "replica", "raft"];

/// A message without its wrappers.
#[derive(Debug, Default)]
pub(super) struct Outline<'t> {
    /// The names of the types and variants around the fields, from the outside in.
    names: Vec<&'t str>,
    /// The name of each field, which is empty in a tuple, and its value in words.
    fields: Vec<(&'t str, String)>,
}

impl<'t> Outline<'t> {
    /// `None` if the message is no struct or enum.
    pub(super) fn of(message: &Node<'t>) -> Option<Self> {
        let mut outline = Self::default();
        is_named(message).then(|| outline.unwrap(message))?;
        Some(outline)
    }

    fn unwrap(&mut self, node: &Node<'t>) {
        match node {
            Node::Atom(name) => self.names.push(name),
            Node::Tuple(name, items) => {
                self.names.push(name);
                match &items[..] {
                    [only] if is_named(only) => self.unwrap(only),
                    _ => self.fields.extend(items.iter().map(|item| ("", in_words("", item)))),
                }
            }
            Node::Struct(name, fields) => {
                let body = fields.iter().position(|(field, value)| BODIES.contains(field) && is_named(value));
                self.names.push(name);
                for (place, (field, value)) in fields.iter().enumerate() {
                    if body == Some(place) {
                        self.unwrap(value);
                    } else {
                        self.fields.push((field, in_words(field, value)));
                    }
                }
            }
            Node::List(_) | Node::Collection(_) => (),
        }
    }

    /// One line, which begins with `kind`. It leaves out the fields that repeat the sender or the receiver.
    pub(super) fn line(&self, kind: &str, is_inferred: bool, [from, to]: [NodeId; 2]) -> String {
        let mut parts = vec![kind.to_owned()];
        let mut said = words_of(kind);
        // An inferred kind may be wrong, so the message's own name stays if it is that of another kind.
        let is_other_kind = |name: &str| name != kind && MessageKind::of(name) != MessageKind::Other;
        for (place, name) in self.names.iter().enumerate() {
            let corrects_kind = is_inferred && place + 1 == self.names.len() && is_other_kind(name);
            if corrects_kind || !says_nothing(name, &said, OF_ANY_MESSAGE) {
                said.extend(words_of(name));
                parts.push((*name).to_owned());
            }
        }
        let is_term = |(name, value): &(&str, String)| *name == "term" && value.parse::<u64>().is_ok();
        let term = self.fields.iter().position(is_term);
        parts.extend(term.map(|place| format!("t{}", self.fields[place].1)));
        for (place, (name, value)) in self.fields.iter().enumerate() {
            let is = |server: NodeId| *value == server.number().to_string() || *value == server.to_string();
            let repeats_end = SENDERS.contains(name) && is(from) || RECEIVERS.contains(name) && is(to);
            if term != Some(place) && !repeats_end {
                parts.push(if name.is_empty() { value.clone() } else { format!("{name} {value}") });
            }
        }
        parts.join(" ")
    }

    /// All fields with their values. The names around them count as the field `variant`.
    pub(super) fn into_fields(self) -> Vec<(String, String)> {
        let mut all = vec![("variant".to_owned(), self.names.join(" "))];
        for (place, (name, value)) in self.fields.into_iter().enumerate() {
            let is_ambiguous = name.is_empty() || all.iter().any(|(earlier, _)| earlier == name);
            all.push((if is_ambiguous { format!("{name}.{place}") } else { name.to_owned() }, value));
        }
        all
    }
}

/// Whether this is a struct or a variant of the user's.
fn is_named(node: &Node<'_>) -> bool {
    let (Node::Atom(name) | Node::Tuple(name, _) | Node::Struct(name, _)) = node else { return false };
    name.starts_with(char::is_uppercase) && !["Some", "None", "Ok", "Err"].contains(name)
}

/// The words of a name in camel case or snake case, in lower case.
fn words_of(name: &str) -> Vec<String> {
    let mut separated = String::new();
    let mut previous = '_';
    for letter in name.chars() {
        if letter.is_uppercase() && !previous.is_uppercase() {
            separated.push('_');
        }
        separated.extend(letter.to_lowercase());
        previous = letter;
    }
    separated.split('_').filter(|word| !word.is_empty()).map(str::to_owned).collect()
}

/// Whether each word of a name has been said before, or is a usual one.
fn says_nothing(name: &str, said: &[String], usual: &[&str]) -> bool {
    words_of(name).iter().all(|word| said.contains(word) || usual.contains(&word.as_str()))
}

/// The value of a field in words.
fn in_words(field: &str, value: &Node<'_>) -> String {
    let is_idle = |name: &str| !name.is_empty() && says_nothing(name, &words_of(field), OF_ANY_VALUE);
    let listed =
        |items: &[Node<'_>]| Vec::from_iter(items.iter().map(|item| in_words(field, item))).join(", ");
    match value {
        Node::Atom("None") => "none".to_owned(),
        Node::Atom(text) => (*text).to_owned(),
        Node::Tuple(name, items) if items.len() == 1 && is_idle(name) => listed(items),
        Node::Tuple(name, items) => format!("{name}({})", listed(items)),
        Node::List(items) => format!("[{}]", listed(items)),
        Node::Struct(name, fields) => {
            let fields = fields.iter().map(|(field, value)| format!("{field} {}", in_words(field, value)));
            let name = if is_idle(name) { "" } else { name };
            format!("{name}{{{}}}", Vec::from_iter(fields).join(" "))
        }
        Node::Collection(members) => {
            let member = |(key, value): &(Node<'_>, Option<Node<'_>>)| match value {
                Some(value) => format!("{}: {}", in_words(field, key), in_words(field, value)),
                None => in_words(field, key),
            };
            format!("{{{}}}", Vec::from_iter(members.iter().map(member)).join(", "))
        }
    }
}
