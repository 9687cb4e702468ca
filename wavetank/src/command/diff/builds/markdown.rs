//! Formats the comparison of two builds as a CI job summary in Markdown.

use linearizability::printable::printable;

use crate::{
    command::findings::escaped,
    comparison::text::{Group, MAX_LISTED, Summary},
    files::output::SUMMARY_MARK,
};

pub(super) fn of([old, new]: [&str; 2], summary: &Summary) -> String {
    let Summary { verdict, notes, groups, costs } = summary;
    let mut blocks = vec![
        SUMMARY_MARK.to_owned(),
        format!("## Behaviour of {}, compared with {}", escaped(new), escaped(old)),
        format!("**{}**{}", verdict.marked, escaped(&verdict.rest)),
    ];
    blocks.extend(notes.iter().map(|note| escaped(note)));
    let listed = summary.listed(MAX_LISTED);
    for group @ Group { parts, example, command, .. } in &listed {
        blocks.push(format!("### {}", escaped(&group.title())));
        // Unlike a fenced block, an indented one cannot be ended by its text.
        let lines = parts.iter().chain(example).chain(command).map(|line| format!("    {}", printable(line)));
        blocks.push(Vec::from_iter(lines).join("\n"));
    }
    if listed.len() < groups.len() {
        blocks.push(format!("And {} more.", groups.len() - listed.len()));
    }
    if let Some((changes, about)) = costs.as_ref().zip(summary.about_costs()) {
        blocks.extend(["### Costs".to_owned(), about.to_owned()]);
        let items = Vec::from_iter(changes.iter().map(|change| format!("- {}", escaped(change))));
        blocks.extend((!items.is_empty()).then(|| items.join("\n")));
    }
    blocks.join("\n\n") + "\n"
}
