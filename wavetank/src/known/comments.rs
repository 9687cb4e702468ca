//! Assigns each comment in a file of known failures to the item that it is about, so that an update keeps it there.

use std::ops::Range;

use crate::files::mistake::{self, Place};

/// The comments of a file that no item has taken yet.
pub(super) struct Comments<'s> {
    source: &'s str,
    left: Vec<Place>,
}

impl<'s> Comments<'s> {
    pub(super) fn of(source: &'s str) -> Self {
        Self { source, left: mistake::comments(source).collect() }
    }

    /// Takes the comments of each item in a field of the file: those above it, within it, and at the end of its last
    /// line. `items` must be in the order of the file.
    pub(super) fn take_for(&mut self, field: &str, items: &[Place]) -> Vec<Vec<String>> {
        let source = self.source;
        let mut start = self.start_of(field);
        let mut taken = Vec::new();
        for (position, item) in items.iter().enumerate() {
            let next = items.get(position + 1).map_or(source.len(), |next| next.start);
            let end_of_line = source[item.end..next].find('\n').map_or(next, |length| item.end + length);
            taken.push(self.take(start..end_of_line));
            start = end_of_line;
        }
        taken
    }

    /// Returns the remaining comments before this field, and those after its name.
    pub(super) fn split_at(mut self, field: &str) -> (Vec<String>, Vec<String>) {
        let start = self.start_of(field);
        (self.take(0..start), self.take(start..self.source.len()))
    }

    fn start_of(&self, field: &str) -> usize {
        Place::find(self.source, Place::whole(self.source), field).start
    }

    fn take(&mut self, within: Range<usize>) -> Vec<String> {
        let first = self.left.partition_point(|comment| comment.start < within.start);
        let count = self.left[first..].partition_point(|comment| comment.start < within.end);
        let taken = self.left.drain(first..first + count);
        taken.map(|comment| comment.text(self.source).trim_end().to_owned()).collect()
    }
}
