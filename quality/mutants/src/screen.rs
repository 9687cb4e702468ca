//! Checks that the exam's human-readable output stays within the line count and width limits.

use std::process::Output;

/// The most lines of an exam that passes, and of any other.
const MAX_LINES_OF_A_PASS: usize = 20;
const MAX_LINES: usize = 70;

const MAX_COLUMNS: usize = 100;

/// How the output of an exam exceeds these bounds, if it does.
pub(crate) fn excess(exam: &Output) -> Option<String> {
    let most = if exam.status.success() { MAX_LINES_OF_A_PASS } else { MAX_LINES };
    excess_of(&String::from_utf8_lossy(&exam.stdout), most)
}

fn excess_of(text: &str, most: usize) -> Option<String> {
    let lines = text.lines().count();
    if !(1..=most).contains(&lines) {
        return Some(format!("the exam prints {lines} lines, and should print 1 to {most}"));
    }
    let wide = text.lines().find(|line| MAX_COLUMNS < line.chars().count())?;
    Some(format!("the exam prints a line of more than {MAX_COLUMNS} columns: {wide}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_and_columns_are_bounded() {
        let fits = |columns, lines| excess_of(&("→".repeat(columns) + "\n").repeat(lines), 20).is_none();
        assert_eq!([fits(100, 20), fits(101, 20), fits(100, 21), fits(100, 0)], [true, false, false, false]);
    }
}
