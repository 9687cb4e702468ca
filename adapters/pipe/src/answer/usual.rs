//! Reads the usual answers quickly.
//!
//! Nearly every event has an answer, and most of an answer is a few numbers and the same members as
//! before. For these, serde would take a large share of the simulator's time.
//!
//! Invariant: whatever is read here, [`ProgramAnswer::read`] reads in the same way. That function also
//! gets all other lines, so it alone words the errors.

use raft_core::NodeId;
use serde::Deserialize;
use serde_json::Deserializer;
use wavetank_process::Role;

use super::{Outgoing, ProgramAnswer};

/// Reads a usual answer. If its members have the text `known_members`, they are not parsed again.
pub(super) fn read<'a>(line: &'a str, known_members: &str) -> Option<ProgramAnswer<'a>> {
    let mut text = Cursor { line, rest: line.as_bytes() };
    let mut answer = ProgramAnswer::default();
    let mut role = None;
    let mut term = None;
    let mut commit = None;
    text.sign(b'{')?;
    loop {
        let key = text.string()?;
        text.sign(b':')?;
        match key {
            b"role" => role = Some(text.role()?),
            b"term" => term = Some(text.number()?),
            b"commit" => commit = Some(text.number()?),
            b"ticks" => answer.ticks = Some(text.number()?),
            b"vote" => answer.vote = text.server()?,
            b"leader" => answer.leader = text.server()?,
            b"members" => {
                let start = text.position();
                let is_known = !known_members.is_empty() && text.word(known_members);
                answer.members = if is_known { None } else { text.value()? };
                answer.members_text = Some(&line[start..text.position()]);
            }
            b"send" => answer.send = text.outgoing_list()?,
            b"log" => answer.log = text.value()?,
            b"reads" => answer.reads = text.value()?,
            b"store" => answer.store = text.value()?,
            _ => return None,
        }
        if text.sign(b',').is_none() {
            break;
        }
    }
    text.sign(b'}')?;
    answer.role = role?;
    answer.term = term?;
    answer.commit = commit?;
    matches!(text.rest, b"" | b"\n").then_some(answer)
}

/// A position in a line. Each method returns `None` if it does not find what it expects.
///
/// The methods match slices, since a build for tests does not inline iterators.
struct Cursor<'a> {
    line: &'a str,
    rest: &'a [u8],
}

impl<'a> Cursor<'a> {
    fn position(&self) -> usize {
        self.line.len() - self.rest.len()
    }

    fn sign(&mut self, sign: u8) -> Option<()> {
        self.rest = match self.rest {
            // Python writes a space after each colon and comma.
            [first, b' ', rest @ ..] | [first, rest @ ..] if *first == sign => rest,
            _ => return None,
        };
        Some(())
    }

    /// Passes over this text, and returns whether it was next.
    fn word(&mut self, word: &str) -> bool {
        let Some(rest) = self.rest.strip_prefix(word.as_bytes()) else { return false };
        self.rest = rest;
        true
    }

    /// Passes over this quoted key and its colon.
    fn key(&mut self, quoted: &str) -> Option<()> {
        self.word(quoted).then_some(())?;
        self.sign(b':')
    }

    /// Reads a string without escapes.
    fn string(&mut self) -> Option<&'a [u8]> {
        let [b'"', text @ ..] = self.rest else { return None };
        let mut rest = text;
        loop {
            match rest {
                [b'"', after @ ..] => {
                    self.rest = after;
                    return Some(&text[..text.len() - rest.len()]);
                }
                [] | [b'\\' | ..b' ', ..] => return None,
                [_, after @ ..] => rest = after,
            }
        }
    }

    fn boolean(&mut self) -> Option<bool> {
        if self.word("true") { Some(true) } else { self.word("false").then_some(false) }
    }

    fn role(&mut self) -> Option<Role> {
        match self.string()? {
            b"follower" => Some(Role::Follower),
            b"pre-candidate" => Some(Role::PreCandidate),
            b"candidate" => Some(Role::Candidate),
            b"leader" => Some(Role::Leader),
            _ => None,
        }
    }

    /// Reads digits. A fraction or an exponent stays, and is refused as the next sign.
    fn number(&mut self) -> Option<u64> {
        // JSON forbids leading zeros.
        if !matches!(self.rest, [b'0'..=b'9', ..]) || matches!(self.rest, [b'0', b'0'..=b'9', ..]) {
            return None;
        }
        let mut number = 0_u64;
        while let [digit @ b'0'..=b'9', rest @ ..] = self.rest {
            number = number.checked_mul(10)?.checked_add(u64::from(*digit - b'0'))?;
            self.rest = rest;
        }
        Some(number)
    }

    /// Reads an id or `null`.
    fn server(&mut self) -> Option<Option<NodeId>> {
        match self.rest {
            [b'n', ..] => self.word("null").then_some(None),
            _ => NodeId::new(self.number()?).map(Some),
        }
    }

    fn outgoing_list(&mut self) -> Option<Vec<Outgoing<'a>>> {
        let mut list = Vec::new();
        self.sign(b'[')?;
        while self.sign(b']').is_none() {
            if !list.is_empty() {
                self.sign(b',')?;
            }
            let start = self.rest;
            list.push(self.usual_outgoing().or_else(|| {
                self.rest = start;
                self.value()
            })?);
        }
        Some(list)
    }

    /// Reads the fields in the order of the protocol's description.
    fn usual_outgoing(&mut self) -> Option<Outgoing<'a>> {
        self.sign(b'{')?;
        self.key(r#""to""#)?;
        let to = NodeId::new(self.number()?)?;
        self.sign(b',')?;
        let mut early = false;
        if self.word(r#""early""#) {
            self.sign(b':')?;
            early = self.boolean()?;
            self.sign(b',')?;
        }
        self.key(r#""message""#)?;
        let start = self.position();
        self.flat_object()?;
        let message = &self.line[start..self.position()];
        self.word("}").then_some(Outgoing { to, early, message })
    }

    /// Passes over an object that has only strings, numbers and booleans.
    fn flat_object(&mut self) -> Option<()> {
        self.sign(b'{')?;
        loop {
            self.string()?;
            self.sign(b':')?;
            match self.rest {
                [b'"', ..] => _ = self.string()?,
                [b'0'..=b'9', ..] => _ = self.number()?,
                _ => _ = self.boolean()?,
            }
            if self.sign(b',').is_none() {
                return self.word("}").then_some(());
            }
        }
    }

    /// Leaves one value to serde.
    fn value<T: Deserialize<'a>>(&mut self) -> Option<T> {
        let mut values = Deserializer::from_str(&self.line[self.position()..]).into_iter();
        let value = values.next()?.ok()?;
        self.rest = &self.rest[values.byte_offset()..];
        Some(value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEMBERS: &str = r#"{"voters":[1,2]}"#;

    const USUAL: [&str; 6] = [
        r#"{"role":"leader","term":10,"vote":1,"leader":null,"commit":0,"members":{"voters":[1,2]},"ticks":2}"#,
        "{\"commit\": 18446744073709551615, \"role\": \"pre-candidate\", \"term\": 1, \"members\": null}\n",
        r#"{"role":"follower","term":1,"commit":1,"send":[{"to":2,"message":{"é":"\"}"}}],"store":{"a":null}}"#,
        r#"{"role":"candidate","term":1,"commit":1,"log":{"after":0,"entries":[]},"reads":[{"read":1}]}"#,
        r#"{"role": "leader", "term": 1, "commit": 1, "send": [{"to": 2, "early": true, "message": {"a": 1}}]}"#,
        concat!(
            r#"{"role":"leader","term":1,"commit":1,"send":[{"to":2,"early":true,"message":{"type":"A","term":10}},"#,
            r#"{"to":3,"message":{"ok":false}},{"to":3,"message":{"a":[]}}]}"#,
        ),
    ];

    /// Returns whether the line is usual.
    fn compare(line: &str) -> bool {
        let Some(usual) = read(line, "") else { return false };
        let usual = ProgramAnswer { members_text: None, ..usual };
        assert_eq!(format!("{:?}", Ok::<_, ()>(usual)), format!("{:?}", ProgramAnswer::read(line)), "{line}");
        true
    }

    #[test]
    fn usual_lines_and_all_their_typos_are_read_as_by_serde() {
        for line in USUAL {
            assert!(compare(line), "{line}");
            for (index, old) in line.char_indices() {
                let (before, after) = (&line[..index], &line[index + old.len_utf8()..]);
                compare(before);
                for new in ["", " ", "0", "9", "-", ".", "e", "\"", "\\", ",", ":", "{", "}", "]", "\t", "é"]
                {
                    compare(&format!("{before}{new}{after}"));
                    compare(&format!("{before}{old}{new}{after}"));
                }
            }
        }
    }

    #[test]
    fn a_flat_message_needs_no_serde_with_or_without_spaces() {
        for line in
            [r#"{"to":2,"early":true,"message":{"a":1}}"#, r#"{"to": 2, "early": true, "message": {"a": 1}}"#]
        {
            assert!(Cursor { line, rest: line.as_bytes() }.usual_outgoing().is_some(), "{line}");
        }
    }

    #[test]
    fn only_members_with_another_text_are_parsed() {
        for (known, is_parsed) in [(MEMBERS, false), (r#"{"voters":[1]}"#, true), ("", true)] {
            let answer = read(USUAL[0], known).unwrap();
            assert_eq!((answer.members.is_some(), answer.members_text), (is_parsed, Some(MEMBERS)));
        }
    }
}
