//! Interprets an append-only string as a list of the pieces that were appended to it.
//!
//! This works if there is at most one way to split each string that was read into those pieces. For
//! example, the pieces `1,` and `12,` are always unambiguous, but `1`, `2` and `12` are not.

use super::{Command, Reply};
use crate::{
    collection::{Access, Collection, Element, Observed, Shape},
    hash::Interner,
    sort,
};

/// The operations on a key as a list, if they are all appends and reads.
pub(super) fn list<'a>(
    initial: Option<&str>,
    operations: &[Observed<'a, Command, Reply>],
) -> Option<Collection<'a>> {
    let mut pieces = Pieces::default();
    let mut actions = Vec::with_capacity(operations.len());
    // What each read found after the initial text, with the position of the read.
    let mut texts = Vec::new();
    for operation in operations {
        actions.push(match (*operation, initial) {
            ((Command::Append { key: _, value }, None | Some(Reply::Appended)), _) if !value.is_empty() => {
                Access::Add(pieces.numbers.intern(value))
            }
            ((Command::Get { .. }, None), _) => Access::Nothing,
            ((Command::Get { .. }, Some(Reply::Value(None))), None) => Access::Read(Vec::new()),
            // A missing key is not the empty text, but both would be the empty list.
            ((Command::Get { .. }, Some(Reply::Value(Some(text)))), _)
                if initial.is_some() || !text.is_empty() =>
            {
                texts.push((actions.len(), text.strip_prefix(initial.unwrap_or_default())?));
                Access::Nothing
            }
            _ => return None,
        });
    }
    pieces.appended = pieces.numbers.values().iter().copied().zip(0..).collect();
    sort::by_comparing(&mut pieces.appended);
    if pieces.appended.is_empty() {
        return None;
    }
    // In a correct history, all texts are beginnings of the longest one.
    let longest = texts.iter().map(|&(_, text)| text).max_by_key(|text| text.len()).unwrap_or_default();
    let whole = pieces.cut(longest)?;
    for (position, text) in texts {
        let count = whole.partition_point(|&(_, end)| end <= text.len());
        let ends_with_piece = whole[..count].last().map_or(0, |&(_, end)| end) == text.len();
        let elements = |cut: &[(Element, usize)]| cut.iter().map(|&(element, _)| element).collect();
        let is_beginning = ends_with_piece && longest.starts_with(text);
        let found = if is_beginning { elements(&whole[..count]) } else { elements(&pieces.cut(text)?) };
        actions[position] = Access::Read(found);
    }
    Some(Collection::new(Shape::List, actions, pieces.numbers, str::to_owned))
}

#[derive(Default)]
struct Pieces<'a> {
    numbers: Interner<&'a str>,
    /// The pieces that were appended, sorted, with their numbers. The others were only read.
    appended: Vec<(&'a str, Element)>,
}

/// How the beginning of a text is cut.
#[derive(Clone, Copy)]
enum Cut {
    Impossible,
    /// In one way, which ends with this piece.
    Once(Element),
    Ambiguous,
}

impl<'a> Pieces<'a> {
    /// The appended pieces with which a text begins.
    fn at_beginning_of(&self, text: &[u8]) -> Vec<Element> {
        let mut found = Vec::new();
        // Those that are longer than the bytes so far, and begin with them.
        let mut candidates = self.appended.as_slice();
        for (place, &byte) in text.iter().enumerate() {
            if candidates.len() <= 1 {
                break;
            }
            let begin = candidates.partition_point(|(piece, _)| piece.as_bytes()[place] < byte);
            let end = candidates.partition_point(|(piece, _)| piece.as_bytes()[place] <= byte);
            candidates = &candidates[begin..end];
            if let [(piece, number), longer @ ..] = candidates
                && piece.len() == place + 1
            {
                found.push(*number);
                candidates = longer;
            }
        }
        if let [(piece, number)] = candidates
            && text.starts_with(piece.as_bytes())
        {
            found.push(*number);
        }
        found
    }

    /// The pieces of a text, each with its end. `None` if there are several ways to cut it. If there
    /// is none, the result is the rest that begins with no piece, as an element that nobody appended.
    fn cut(&mut self, text: &'a str) -> Option<Vec<(Element, usize)>> {
        let mut cuts = vec![Cut::Impossible; text.len() + 1];
        let mut furthest = 0;
        for begin in 0..text.len() {
            if 0 < begin && matches!(cuts[begin], Cut::Impossible) {
                continue;
            }
            furthest = begin;
            for piece in self.at_beginning_of(&text.as_bytes()[begin..]) {
                let end = begin + self.numbers.value(piece).len();
                cuts[end] = match (cuts[begin], cuts[end]) {
                    (Cut::Impossible | Cut::Once(_), Cut::Impossible) => Cut::Once(piece),
                    _ => Cut::Ambiguous,
                };
            }
        }
        let mut pieces = Vec::new();
        let mut end = text.len();
        while 0 < end {
            match cuts[end] {
                Cut::Impossible => return Some(vec![(self.numbers.intern(&text[furthest..]), end)]),
                Cut::Ambiguous => return None,
                Cut::Once(piece) => {
                    pieces.push((piece, end));
                    end -= self.numbers.value(piece).len();
                }
            }
        }
        pieces.reverse();
        Some(pieces)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_pieces_at_the_beginning_of_a_text_are_found() {
        let sorted = ["a", "ab", "abba", "abc", "b", "ä", "äb"];
        let pieces = Pieces { appended: sorted.into_iter().zip(0..).collect(), ..Pieces::default() };
        for text in ["", "a", "abb", "abbab", "abcd", "ba", "c", "äb", "ö"] {
            let expected: Vec<_> = (0..7).filter(|&piece| text.starts_with(sorted[piece as usize])).collect();
            assert_eq!(pieces.at_beginning_of(text.as_bytes()), expected, "{text}");
        }
    }
}
