//! Captures a program's standard error.
//!
//! Python prints the error at the end of a stack trace, whereas Node.js, Go and Java print it at
//! the beginning. This module therefore keeps both the beginning and the end of the output written
//! since the last input.

/// How many bytes are kept of the beginning, and of the end. The error is looked for in all of them.
const KEPT: usize = 1 << 16;

/// How many bytes are shown of the beginning, and of the end.
const SHOWN: usize = 1_500;

/// The beginning and the end of a program's standard error.
#[derive(Debug, Default)]
pub(super) struct StandardError {
    beginning: Vec<u8>,
    /// How many bytes were dropped between the beginning and the end.
    left_out: usize,
    end: Vec<u8>,
}

impl StandardError {
    pub(super) fn add(&mut self, bytes: &[u8]) {
        let room = KEPT - self.beginning.len();
        let (first, rest) = bytes.split_at(room.min(bytes.len()));
        self.beginning.extend(first);
        self.end.extend(rest);
        self.left_out += keep_end(&mut self.end, KEPT);
    }

    /// A new question is asked. Earlier lines may be those of other runs.
    pub(super) fn begin_anew(&mut self) {
        self.beginning.clear();
        self.end.clear();
        self.left_out = 0;
    }

    /// The text that is shown.
    pub(super) fn text(&self) -> String {
        let mut kept = [&self.beginning[..], &self.end].concat();
        if 2 * SHOWN < kept.len() {
            let middle = SHOWN..kept.len() - SHOWN;
            let gap = format!("\n({} bytes omitted)\n", self.left_out + middle.len());
            kept.splice(middle, gap.into_bytes());
        }
        String::from_utf8_lossy(&kept).trim().to_owned()
    }

    /// All that is kept.
    pub(super) fn kept(&self) -> String {
        String::from_utf8_lossy(&[&self.beginning[..], &self.end].concat()).into_owned()
    }
}

/// Drops all but the last bytes, and returns how many were dropped.
fn keep_end(bytes: &mut Vec<u8>, kept: usize) -> usize {
    let surplus = bytes.len().saturating_sub(kept);
    bytes.drain(..surplus);
    surplus
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_ends_of_a_long_error_output_are_kept() {
        let mut errors = StandardError::default();
        errors.add("a log\n".repeat(5_000).as_bytes());
        errors.begin_anew();
        let last_words = format!("first\n{}last\n", "a frame\n".repeat(50_000));
        last_words.as_bytes().chunks(700).for_each(|bytes| errors.add(bytes));
        let text = errors.text();
        assert!(text.starts_with("first\n") && text.ends_with("\nlast"), "{text}");
        assert!(text.contains("(397011 bytes omitted)") && text.len() < 3 * SHOWN, "{text}");
        errors.begin_anew();
        errors.add(b"brief\n");
        assert_eq!(errors.text(), "brief");
    }
}
