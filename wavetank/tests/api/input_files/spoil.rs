//! Spoils sound files, so that much of them stays sound: lines, words and numbers are left out, repeated or changed.

use std::ops::Range;

use rand_xoshiro::{
    SplitMix64,
    rand_core::{Rng as _, SeedableRng as _},
};

/// Numbers where something may go wrong.
const NUMBERS: [&str; 12] = [
    "0",
    "1",
    "2",
    "9",
    "-1",
    "1000",
    "1000000",
    "4294967296",
    "1000000000000",
    "9223372036854775807",
    "18446744073709551615",
    "18446744073709551616",
];

/// Numbers that follow from a seed.
pub struct Random(SplitMix64);

impl Random {
    /// Starts with this seed.
    pub fn new(seed: u64) -> Self {
        Self(SplitMix64::seed_from_u64(seed))
    }

    /// A number below `end`, which is not 0.
    fn below(&mut self, end: usize) -> usize {
        (self.0.next_u64() % end as u64) as usize
    }

    fn pick<'a, T>(&mut self, all: &'a [T]) -> &'a T {
        &all[self.below(all.len())]
    }
}

/// Changes a text in a few places, mostly by what stands in these sound ones. Of a text that is too short, one of them is made.
pub fn spoil(text: &mut String, sound: &[String], random: &mut Random) {
    if text.len() < 16 {
        text.clone_from(random.pick(sound));
    }
    for _ in 0..=random.below(3) {
        let kind = *random.pick(&[Piece::Line, Piece::Word, Piece::Number, Piece::Other]);
        let place = kind.find(text, random);
        let new = match random.below(4) {
            0 => String::new(),
            1 if kind == Piece::Number => (*random.pick(&NUMBERS)).to_owned(),
            1 => text[kind.find(text, random)].to_owned(),
            _ => {
                let other = random.pick(sound);
                other[kind.find(other, random)].to_owned()
            }
        };
        // Before what is there, or instead of it.
        let end = if kind == Piece::Line && random.below(2) == 0 { place.start } else { place.end };
        text.replace_range(place.start..end, &new);
    }
}

/// What is changed at once.
#[derive(Clone, Copy, PartialEq)]
enum Piece {
    /// With its end.
    Line,
    Word,
    Number,
    /// What stands between words.
    Other,
}

impl Piece {
    /// Any such piece of a text; an empty one where there is none.
    fn find(self, text: &str, random: &mut Random) -> Range<usize> {
        // What is not ASCII belongs to words, so no character is cut.
        let is_word = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'_' || !byte.is_ascii();
        let belongs = |byte: &u8| match self {
            Self::Line => *byte != b'\n',
            Self::Word => is_word(*byte),
            Self::Number => byte.is_ascii_digit(),
            Self::Other => !is_word(*byte),
        };
        let bytes = text.as_bytes();
        let from = random.below(bytes.len() + 1);
        let from = bytes[from..].iter().position(belongs).map_or(0, |passed| from + passed);
        let start = bytes[..from].iter().rposition(|byte| !belongs(byte)).map_or(0, |before| before + 1);
        let end = bytes[from..].iter().position(|byte| !belongs(byte)).map_or(bytes.len(), |end| from + end);
        start..if self == Self::Line { bytes.len().min(end + 1) } else { end }
    }
}
