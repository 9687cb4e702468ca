//! Shell quoting for the commands suggested in messages.

use std::borrow::Cow;

/// A word, quoted for a shell if necessary.
pub(super) fn quoted(word: &str) -> Cow<'_, str> {
    // Only a zero byte cannot be quoted, and no argument can contain one.
    shlex::try_quote(word).unwrap_or(Cow::Borrowed(word))
}
