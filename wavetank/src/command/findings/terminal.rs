//! Prints what was and was not tested.

use super::{Counted, FindingsText, Section};
use crate::{
    command::{output::Output, render::number, style::HEADING},
    report,
    search::overview::Item,
};

impl FindingsText {
    /// Prints what only `--verbose` shows.
    pub(in crate::command) fn print_details(&self, output: &mut Output) {
        for Section { heading, columns, rows, lines, .. } in &self.tested {
            output.styled(HEADING, heading, "");
            if let [name, counts @ ..] = columns {
                output.line(row(name, counts.iter().map(ToString::to_string), Some("first seed")));
            }
            for Counted { name, counts, seed, .. } in rows {
                output.line(row(name, counts.iter().copied().map(number), seed.as_deref()));
            }
            for line in lines {
                output.line(format_args!("  {line}"));
            }
            output.line("");
        }
        output.line("first seed: the lowest seed that adds to a row's last count, for `wavetank replay`");
        for Item { text, details, .. } in &self.overview.untested {
            output.styled(HEADING, "not tested", format_args!(": {text}"));
            for detail in details {
                output.report(&report::paragraph(&format!("  {detail}")));
            }
        }
        output.line("");
    }

    /// Prints the short form of the same.
    pub(in crate::command) fn print_briefly(&self, output: &mut Output) {
        output.report(&self.overview.short_list(Some("`--verbose`")));
        for brief in self.briefs() {
            output.line(brief);
        }
    }

    pub(super) fn briefs(&self) -> impl Iterator<Item = &String> {
        self.tested.iter().filter_map(|section| section.brief.as_ref())
    }
}

fn row(name: &str, cells: impl Iterator<Item = String>, seed: Option<&str>) -> String {
    let cells = String::from_iter(cells.map(|cell| format!("{cell:>13}")));
    format!("{name:<42}{cells}{}", seed.map(|seed| format!("  {seed:>11}")).unwrap_or_default())
}
