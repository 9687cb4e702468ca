//! Reads the text of a derived `Debug`, which is the only way to reach the fields of an unknown type.
//!
//! Invariant: only what is displayed depends on this. Any other text gives `None`.

/// Deeper values are not read, so that no text can exhaust the stack.
const MAX_DEPTH: usize = 32;

/// A value, as `Debug` shows it.
#[derive(Debug, PartialEq)]
pub(super) enum Node<'t> {
    /// A number, a string, or a name alone.
    Atom(&'t str),
    /// `Name(a, b)`. A plain tuple has an empty name.
    Tuple(&'t str, Vec<Self>),
    /// `Name { field: a }`.
    Struct(&'t str, Vec<(&'t str, Self)>),
    /// `[a, b]`.
    List(Vec<Self>),
    /// A set `{a}`, or a map `{a: b}`.
    Collection(Vec<(Self, Option<Self>)>),
}

pub(super) fn parse(text: &str) -> Option<Node<'_>> {
    let mut reader = Reader { rest: text, depth: 0 };
    reader.node().filter(|_| reader.rest.is_empty())
}

struct Reader<'t> {
    rest: &'t str,
    depth: usize,
}

impl<'t> Reader<'t> {
    /// Skips this text if it comes next, and returns whether it does.
    fn skip(&mut self, expected: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(expected) else { return false };
        self.rest = rest;
        true
    }

    fn node(&mut self) -> Option<Node<'t>> {
        if self.skip("[") {
            return self.items("]", Self::node).map(Node::List);
        }
        if self.skip("{") {
            return self.items("}", Self::member).map(Node::Collection);
        }
        let name = self.atom()?;
        if self.skip("(") {
            return self.items(")", Self::node).map(|items| Node::Tuple(name, items));
        }
        if name.is_empty() {
            return None;
        }
        if self.skip(" { ") {
            return self.items(" }", Self::field).map(|fields| Node::Struct(name, fields));
        }
        Some(Node::Atom(name))
    }

    /// Reads items with commas between them, and the closing bracket.
    fn items<T>(&mut self, end: &str, item: fn(&mut Self) -> Option<T>) -> Option<Vec<T>> {
        self.depth += 1;
        let mut items = Vec::new();
        while !self.skip(end) {
            let is_separated = items.is_empty() || self.skip(", ");
            if !is_separated || MAX_DEPTH < self.depth {
                return None;
            }
            items.push(item(self)?);
        }
        self.depth -= 1;
        Some(items)
    }

    fn field(&mut self) -> Option<(&'t str, Node<'t>)> {
        let name = self.atom()?;
        self.skip(": ").then_some(())?;
        Some((name, self.node()?))
    }

    fn member(&mut self) -> Option<(Node<'t>, Option<Node<'t>>)> {
        let key = self.node()?;
        let value = if self.skip(": ") { Some(self.node()?) } else { None };
        Some((key, value))
    }

    /// Reads up to the next space or punctuation outside quotes. `None` if a quote is not closed.
    fn atom(&mut self) -> Option<&'t str> {
        let mut letters = self.rest.char_indices();
        let mut quote = None;
        let end = loop {
            match (letters.next(), quote) {
                (None, None) => break self.rest.len(),
                (None, Some(_)) => return None,
                (Some((_, '\\')), Some(_)) => _ = letters.next(),
                (Some((_, letter)), Some(open)) if letter == open => quote = None,
                (Some((_, letter @ ('"' | '\''))), None) => quote = Some(letter),
                (Some((place, letter)), None) if letter.is_whitespace() || ",:()[]{}".contains(letter) => {
                    break place;
                }
                _ => (),
            }
        };
        let (atom, rest) = self.rest.split_at(end);
        self.rest = rest;
        Some(atom)
    }
}
