//! Conditional requests: the `If-Match` and `If-None-Match` headers (RFC 9110, section 13.1) and
//! their entity tags.
//!
//! Clients may send tags that were issued by other servers and have a different format. Such a tag
//! is valid but never matches a value.

use axum::http::{HeaderMap, HeaderName, header};

/// The entity tag of a value, as the header `ETag` shows it.
pub(crate) fn entity_tag(tag: u128) -> String {
    format!("\"{tag:032x}\"")
}

/// The content of one of the headers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Listed {
    /// `*`: any value.
    Any,
    /// The values that have these tags.
    Tags(Vec<u128>),
}

impl Listed {
    fn includes(&self, tag: u128) -> bool {
        match self {
            Self::Any => true,
            Self::Tags(tags) => tags.contains(&tag),
        }
    }
}

/// Conditions for the value of a key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Conditions {
    /// `If-Match`: it has one of these tags.
    pub(crate) matches: Option<Listed>,
    /// `If-None-Match`: it has none of these, or there is no value.
    pub(crate) differs: Option<Listed>,
}

impl Conditions {
    /// The conditions of a request.
    ///
    /// # Errors
    /// When a header contains no list of entity tags. The error names the header.
    pub(crate) fn of(headers: &HeaderMap) -> Result<Self, String> {
        let listed = |name: HeaderName, weak: bool| {
            let mut values = headers.get_all(&name).iter().peekable();
            if values.peek().is_none() {
                return Ok(None);
            }
            let lines = values.map(axum::http::HeaderValue::as_bytes).collect::<Vec<_>>();
            let listed = parse(&lines.join(&b','), weak);
            listed.map(Some).ok_or_else(|| format!("the {name} header is not a valid list of entity tags"))
        };
        // Weak tags count in `If-None-Match` and not in `If-Match`, as RFC 9110 demands.
        Ok(Self { matches: listed(header::IF_MATCH, false)?, differs: listed(header::IF_NONE_MATCH, true)? })
    }

    /// Whether `If-Match` holds for a key whose value has this tag. `None`: the key has no value.
    pub(crate) fn may_match(&self, held: Option<u128>) -> bool {
        self.matches.as_ref().is_none_or(|listed| held.is_some_and(|tag| listed.includes(tag)))
    }

    /// Whether both conditions hold.
    pub(crate) fn hold(&self, held: Option<u128>) -> bool {
        self.may_match(held) && self.may_differ(held)
    }

    /// Whether `If-None-Match` holds.
    pub(crate) fn may_differ(&self, held: Option<u128>) -> bool {
        self.differs.as_ref().is_none_or(|listed| held.is_none_or(|tag| !listed.includes(tag)))
    }
}

/// Reads `*`, or a list of entity tags that are separated by commas. Weak tags are left out unless
/// `weak_too` is set.
fn parse(list: &[u8], weak_too: bool) -> Option<Listed> {
    if list.trim_ascii() == b"*" {
        return Some(Listed::Any);
    }
    // What is between the tags, and the tags. These may contain commas.
    let parts = list.split(|byte| *byte == b'"').collect::<Vec<_>>();
    let (tagged, [end]) = parts.as_chunks::<2>() else { return None };
    let is_gap = |gap: &[u8]| gap.iter().all(|byte| b" \t,".contains(byte));
    if tagged.is_empty() || !is_gap(end) {
        return None;
    }
    let mut tags = Vec::new();
    for (place, [before, opaque]) in tagged.iter().enumerate() {
        let weak = before.strip_suffix(b"W/");
        let gap = weak.unwrap_or(before);
        let is_separated = place == 0 || gap.contains(&b',');
        if !is_separated || !is_gap(gap) || opaque.iter().any(|byte| *byte <= b' ' || *byte == 0x7f) {
            return None;
        }
        if weak.is_none() || weak_too {
            tags.extend(own(opaque));
        }
    }
    Some(Listed::Tags(tags))
}

/// Reads a tag of this server. `None` for tags of other servers.
fn own(opaque: &[u8]) -> Option<u128> {
    let is_own = opaque.len() == 32 && opaque.iter().all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'));
    let tag = || u128::from_str_radix(std::str::from_utf8(opaque).ok()?, 16).ok();
    if is_own { tag() } else { None }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ONE: &str = "\"00000000000000000000000000000001\"";
    const TWO: &str = "\"00000000000000000000000000000002\"";

    fn listed(text: &str, weak_too: bool) -> Option<Vec<u128>> {
        match parse(text.as_bytes(), weak_too)? {
            Listed::Tags(tags) => Some(tags),
            Listed::Any => panic!("{text} is no *"),
        }
    }

    #[test]
    fn lists_of_tags_are_read_as_rfc_9110_writes_them() {
        assert_eq!(entity_tag(1), ONE);
        assert_eq!(parse(b" * ", false), Some(Listed::Any));
        assert_eq!(listed(ONE, false), Some(vec![1]));
        assert_eq!(listed(&format!(" , {ONE}\t,,{TWO} ,"), false), Some(vec![1, 2]));
        assert_eq!(
            listed(&format!("W/{ONE},{TWO}"), false),
            Some(vec![2]),
            "a weak tag never matches strongly"
        );
        assert_eq!(listed(&format!("W/{ONE},{TWO}"), true), Some(vec![1, 2]));
        // Tags of other servers may contain commas, or be empty.
        let others = format!("\"a,b\", \"\", \"xyzzy\", \"1\", \"+{}\", {TWO}", "1".repeat(31));
        assert_eq!(listed(&others, false), Some(vec![2]));
        assert_eq!(listed("\"\u{e9}\"", false), Some(vec![]));
        for wrong in
            ["", " ", ",", "1", "\"", "\"1", "w/\"1\"", "W/", "\"a\" \"b\"", "\"a b\"", "*, \"a\"", "'1'"]
        {
            assert_eq!(parse(wrong.as_bytes(), true), None, "{wrong}");
        }
    }

    #[test]
    fn several_lines_are_one_list() {
        let mut headers = HeaderMap::new();
        assert_eq!(Conditions::of(&headers), Ok(Conditions::default()));
        headers.append(header::IF_MATCH, ONE.parse().unwrap());
        headers.append(header::IF_MATCH, TWO.parse().unwrap());
        let conditions = Conditions::of(&headers).unwrap();
        assert!(
            conditions.may_match(Some(2)) && !conditions.may_match(Some(3)) && !conditions.may_match(None)
        );
        assert!(conditions.may_differ(Some(2)) && conditions.may_differ(None));
        headers.insert(header::IF_NONE_MATCH, "2".parse().unwrap());
        assert_eq!(
            Conditions::of(&headers),
            Err("the if-none-match header is not a valid list of entity tags".to_owned())
        );
    }
}
