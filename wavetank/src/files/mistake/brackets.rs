//! Locates a missing or mismatched bracket. The RON parser only notices the error later in the
//! file, possibly far from its cause.

use super::Place;

/// The first bracket that does not match, and what is wrong with it.
///
/// Strings and comments are skipped.
pub(super) fn misfit(source: &str) -> Option<(Place, String)> {
    let mut open: Vec<(usize, char)> = Vec::new();
    let mut rest = source;
    while let Some(c) = rest.chars().next() {
        let at = source.len() - rest.len();
        match c {
            '(' | '[' | '{' => open.push((at, c)),
            ')' | ']' | '}' => match open.pop() {
                Some((_, opening)) if matches!((opening, c), ('(', ')') | ('[', ']') | ('{', '}')) => (),
                Some((opened_at, opening)) => {
                    let line = 1 + source[..at].matches('\n').count();
                    let label = format!("this `{opening}` is still open at the `{c}` on line {line}");
                    return Some((one(opened_at), label));
                }
                None => return Some((one(at), format!("this `{c}` has no matching opening bracket"))),
            },
            _ => (),
        }
        rest = &rest[passage(rest)?..];
    }
    let (at, opening) = open.pop()?;
    Some((one(at), format!("this `{opening}` is never closed")))
}

fn one(at: usize) -> Place {
    Place { start: at, end: at + 1 }
}

/// Where each comment, string and other character of a text begins.
pub(super) fn passages(text: &str) -> impl Iterator<Item = usize> {
    std::iter::successors(Some(0), |at| Some(at + passage(&text[*at..])?))
}

/// The length of the comment, string or single character with which a text begins. `None` if it is
/// not closed.
fn passage(rest: &str) -> Option<usize> {
    if rest.starts_with("//") {
        return Some(rest.find('\n').unwrap_or(rest.len()));
    }
    if rest.starts_with("/*") {
        return block_comment(rest);
    }
    if let Some(after) = rest.strip_prefix('r')
        && let Some(text) = after.trim_start_matches('#').strip_prefix('"')
    {
        let opening = rest.len() - text.len();
        let closing = format!("\"{}", &after[..opening - 2]);
        return text.find(&closing).map(|end| opening + end + closing.len());
    }
    if let Some(text) = rest.strip_prefix('"') {
        let mut escaped = false;
        let end = text.find(|c| {
            let ends = c == '"' && !escaped;
            escaped = c == '\\' && !escaped;
            ends
        });
        return end.map(|end| end + 2);
    }
    rest.chars().next().map(char::len_utf8)
}

/// The length of the block comment with which a text begins. In RON, these nest.
fn block_comment(text: &str) -> Option<usize> {
    let (mut depth, mut length) = (0_usize, 0);
    loop {
        match text.as_bytes().get(length..length + 2)? {
            b"/*" => depth += 1,
            b"*/" => depth -= 1,
            _ => {
                length += 1;
                continue;
            }
        }
        length += 2;
        if depth == 0 {
            return Some(length);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_bracket_that_does_not_fit_is_named() {
        for (source, expected) in [
            ("a(b[c], {d})", None),
            ("a(\"(\", \"\\\"[\", // {\n /* ( */ ü)", None),
            ("a(/* ü /* ] */ ) /*/ */ */)", None),
            (r##"a(r#"") // "#, r"\")]"##, Some((20, "this `]` has no matching opening bracket"))),
            ("a(b", Some((1, "this `(` is never closed"))),
            ("a(\n[b)", Some((3, "this `[` is still open at the `)` on line 2"))),
            ("a(b))", Some((4, "this `)` has no matching opening bracket"))),
            ("a(\"b)", None),
            ("", None),
        ] {
            let found = misfit(source);
            let found = found.as_ref().map(|(place, words)| (place.start, words.as_str()));
            assert_eq!(found, expected, "{source}");
        }
    }
}
