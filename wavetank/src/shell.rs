//! Shell quoting for the commands suggested in messages. Every path in such a command goes through it.

use std::borrow::Cow;

/// A word, quoted for a shell if necessary.
pub(crate) fn quoted(word: &str) -> Cow<'_, str> {
    // Only a zero byte cannot be quoted, and no argument can contain one.
    shlex::try_quote(word).unwrap_or(Cow::Borrowed(word))
}
