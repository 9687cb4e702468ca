//! Formats findings as a CI job summary in Markdown.

use linearizability::printable::printable;

use super::{Failure, FindingsText};
use crate::{
    files::output::SUMMARY_MARK,
    known::KnownFailure,
    report,
    search::overview::{Item, Overview},
};

/// The most items of each list.
const MAX_ITEMS: usize = 10;

impl FindingsText {
    pub(super) fn markdown(&self) -> String {
        let Overview { verdict, objection, simulated, figures, warnings, untested, .. } = &self.overview;
        let mut blocks = vec![
            SUMMARY_MARK.to_owned(),
            format!("## {}: {}", escaped(&self.title), self.headline()),
            format!("**{}**{}", verdict.marked, escaped(&verdict.rest)),
        ];
        blocks.extend(objection.as_deref().map(escaped));
        for Failure { name, cause, count, command, seed_command, .. } in self.failures.iter().take(MAX_ITEMS)
        {
            blocks.push(format!("### New: {}, in {}", escaped(name), escaped(count)));
            blocks.push(format!("Cause: {}", escaped(cause)));
            // Unlike a fenced block, an indented one cannot be ended by its text.
            let commands =
                [command].into_iter().chain(seed_command).map(|line| format!("    {}", printable(line)));
            blocks.push(Vec::from_iter(commands).join("\n"));
        }
        blocks.extend(omitted(self.failures.len() + self.unlisted_failures));
        let known =
            |KnownFailure { status, .. }: &KnownFailure| format!("{}: {}", status.marked.trim(), status.rest);
        let notices = self.notices.iter().map(|notice| &notice.text);
        for (heading, items) in [
            ("Known failures", Vec::from_iter(self.known.iter().map(known))),
            ("Warnings and notes", warnings.iter().chain(notices).cloned().collect()),
            ("Simulated", simulated.iter().map(|line| report::in_one_line(line.trim_start())).collect()),
            ("Not tested", untested.iter().map(with_ineffective_faults).collect()),
            ("Tested", self.briefs().chain(figures).cloned().collect()),
        ] {
            if !items.is_empty() {
                let list = items.iter().take(MAX_ITEMS).map(|item| format!("\n- {}", escaped(item)));
                blocks.push(format!("### {heading}\n{}", String::from_iter(list)));
                blocks.extend(omitted(items.len()));
            }
        }
        blocks.join("\n\n") + "\n"
    }
}

/// A file has room for names that the terminal only counts.
fn with_ineffective_faults(Item { text, ineffective, .. }: &Item) -> String {
    if ineffective.is_empty() { text.clone() } else { format!("{text}: {}", ineffective.join(", ")) }
}

fn omitted(items: usize) -> Option<String> {
    (MAX_ITEMS < items).then(|| format!("And {} more.", items - MAX_ITEMS))
}

/// Returns a text on one line, in which nothing is markup or a link.
pub(in crate::command) fn escaped(text: &str) -> String {
    let mut escaped = String::new();
    for letter in printable(&report::cut(text, 2 * report::MAX_SENTENCE)).chars() {
        if letter.is_ascii_punctuation() && !",;()/%".contains(letter) {
            escaped.push('\\');
        }
        escaped.push(letter);
    }
    escaped
}
