//! The tables and lists of the reference pages say what the doc comments in the code say.
//!
//! A running program cannot see its doc comments, so they are read from the source files. These are
//! formatted, and so the indentation shows what belongs to a type. A source that is not understood
//! causes a panic, and never a shorter table.

use std::{collections::BTreeSet, env, fs, path::Path};

use crate::tree::File;

const MODEL: &str = "sim/runs/src/random/model.rs";
const STEPS: &str = "sim/engine/src/language/step.rs";
const COSTS: &str = "wavetank/src/files/scenario/costs.rs";
const SEMANTICS: &str = "sim/process/src/semantics.rs";

/// One level of indentation.
const LEVEL: &str = "    ";

/// A table or list of the page, and the block of code that it lists.
struct Table {
    head: Head,
    path: &'static str,
    /// The line that opens the block.
    block: &'static str,
    /// Writes the rows for one member of the block. It also gets the whole source file.
    rows: fn(&Member<'_>, &str) -> String,
}

/// The header of a table or list, which is used to locate it on the page.
enum Head {
    /// A comment that says what the list contains.
    List(&'static str),
    Columns(&'static [&'static str]),
}

impl Head {
    fn markdown(&self) -> String {
        match self {
            Self::List(content) => format!("<!-- Generated list of {content} -->"),
            Self::Columns(names) => format!("| {} |\n{}|", names.join(" | "), "|---".repeat(names.len())),
        }
    }
}

/// Each page, with its tables.
const PAGES: [(&str, &[Table]); 3] = [
    ("docs/faults.md", OF_FAULTS),
    ("docs/scenario-reference.md", OF_SCENARIOS),
    ("docs/integration-reference.md", OF_INTEGRATIONS),
];

const OF_FAULTS: &[Table] = &[
    Table { head: Head::List("faults"), path: MODEL, block: "faults {", rows: amount },
    Table { head: Head::List("rates"), path: MODEL, block: "rates {", rows: amount },
    Table {
        head: Head::List("lasting faults"),
        path: SEMANTICS,
        block: "pub enum LastingFault {",
        rows: variant,
    },
];

const OF_SCENARIOS: &[Table] = &[
    Table { head: Head::List("steps"), path: STEPS, block: "pub enum Step {", rows: variant },
    Table {
        head: Head::Columns(&["argument for messages", "meaning"]),
        path: "sim/engine/src/language/names.rs",
        block: "pub struct Messages {",
        rows: argument,
    },
    Table {
        head: Head::Columns(&["argument of `change`", "meaning"]),
        path: STEPS,
        block: "pub struct Change {",
        rows: argument,
    },
    Table {
        head: Head::Columns(&["argument for clients", "meaning"]),
        path: STEPS,
        block: "pub struct ClientOperation {",
        rows: argument,
    },
    Table {
        head: Head::List("conditions"),
        path: "sim/engine/src/language/condition.rs",
        block: "pub enum Condition {",
        rows: variant,
    },
    Table {
        head: Head::Columns(&["in `cluster`", "default", "meaning"]),
        path: "sim/runs/src/script/settings.rs",
        block: "pub struct ScenarioCluster {",
        rows: |member, _| setting(member, ""),
    },
    Table {
        head: Head::Columns(&["in `environment`", "default", "meaning"]),
        path: "sim/runs/src/script/settings.rs",
        block: "pub struct Environment {",
        rows: |member, _| setting(member, "/environment"),
    },
    Table {
        head: Head::Columns(&["in `given`", "meaning"]),
        path: "wavetank/src/files/scenario/given.rs",
        block: "pub struct Given {",
        rows: argument,
    },
    Table {
        head: Head::Columns(&["in `may`", "what can happen"]),
        path: "wavetank/src/files/scenario/may.rs",
        block: "pub(super) struct May {",
        rows: argument,
    },
    Table {
        head: Head::Columns(&["in `costs`", "meaning"]),
        path: COSTS,
        block: "pub(crate) struct CostPlan {",
        rows: argument,
    },
    Table { head: Head::List("measures"), path: COSTS, block: "pub(crate) enum Measure {", rows: variant },
    Table {
        head: Head::List("preconditions of costs"),
        path: COSTS,
        block: "pub(crate) enum CostPrecondition {",
        rows: variant,
    },
];

const OF_INTEGRATIONS: &[Table] = &[Table {
    head: Head::List("semantics"),
    path: SEMANTICS,
    block: "pub struct Semantics {",
    rows: field_with_values,
}];

/// The pages whose tables are not those of the code. `UPDATE_GOLDEN=1` rewrites them.
pub(crate) fn outdated_tables(files: &[File]) -> Vec<String> {
    let mut complaints = Vec::new();
    for (path, tables) in PAGES {
        let expected = page_with(path, tables, files);
        if expected == text_of(path, files) {
            continue;
        }
        if env::var_os("UPDATE_GOLDEN").is_some() {
            fs::write(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path), expected)
                .expect("it can be written");
        } else {
            complaints
                .push(format!("{path}: UPDATE_GOLDEN=1 writes the present doc comments into its tables"));
        }
    }
    complaints
}

/// A page, with these tables written anew.
fn page_with(path: &str, tables: &[Table], files: &[File]) -> String {
    let mut page = text_of(path, files).to_owned();
    for table in tables {
        let head = table.head.markdown();
        let source = text_of(table.path, files);
        let members = block(source, table.block);
        let members = members.unwrap_or_else(|| panic!("{} has no `{}`", table.path, table.block));
        assert!(!members.is_empty(), "{}: `{}` is empty", table.path, table.block);
        let rows = members.iter().map(|member| (table.rows)(member, source)).collect::<String>();

        let (before, rest) = page.split_once(&head).unwrap_or_else(|| panic!("{path} has no `{head}`"));
        // A table ends at an empty line, or with the page.
        let after = rest.find("\n\n").map_or("", |end| &rest[end + 1..]);
        page = format!("{before}{head}\n{rows}{after}");
    }
    page
}

fn text_of<'f>(path: &str, files: &'f [File]) -> &'f str {
    let file = files.iter().find(|file| file.path == path);
    &file.unwrap_or_else(|| panic!("{path} is not there")).text
}

/// A field, a variant, or a line in the table of the fault model.
#[derive(Default)]
struct Member<'s> {
    /// The lines of its doc comment, without the slashes.
    comment: Vec<&'s str>,
    attributes: Vec<&'s str>,
    /// Its first line of code, without `pub`.
    code: &'s str,
    /// The named fields of a variant.
    fields: Vec<Self>,
}

impl Member<'_> {
    fn rust_name(&self) -> &str {
        let end = self.code.find(|letter: char| !letter.is_alphanumeric() && letter != '_');
        &self.code[..end.unwrap_or(self.code.len())]
    }

    /// The name in scenarios and in JSON, where all variants are in `snake_case`.
    fn name(&self) -> String {
        let is_renamed = self.attributes.iter().any(|attribute| attribute.contains("rename"));
        assert!(!is_renamed, "`{}` has another name in files, which is not read here", self.code);
        let mut name = String::new();
        for letter in self.rust_name().chars() {
            if letter.is_uppercase() && !name.is_empty() {
                name.push('_');
            }
            name.push(letter.to_ascii_lowercase());
        }
        name
    }

    /// The doc comment in Markdown, with a line for each paragraph or list item.
    fn meaning(&self) -> String {
        assert!(!self.comment.is_empty(), "`{}` has no doc comment", self.code);
        let mut text = String::new();
        let mut separator = "";
        for line in &self.comment {
            if line.is_empty() {
                separator = "\n";
                continue;
            }
            text += if line.starts_with("- ") { "\n" } else { separator };
            text += line;
            separator = " ";
        }
        without_links_to_items(&text)
    }

    /// The doc comment as a cell of a table, which has to be a single line.
    fn cell(&self) -> String {
        self.meaning().replace('\n', "<br>").replace('|', "\\|")
    }

    /// The doc comment as a list item at this depth. Further paragraphs become items below it.
    fn item(&self, depth: usize, title: &str) -> String {
        let indent = "  ".repeat(depth);
        let text = self.meaning().replace("\n- ", "\n").replace('\n', &format!("\n{indent}  - "));
        format!("{indent}- {title}: {text}\n")
    }
}

/// The members of the block that this line opens; `None` if the source has no such line.
fn block<'s>(source: &'s str, opening: &str) -> Option<Vec<Member<'s>>> {
    let lines = source.lines().collect::<Vec<_>>();
    let place = lines.iter().position(|line| line.trim() == opening)?;
    Some(members(&lines[place..]))
}

/// The members of the block that the first of these lines opens, except those that rustdoc hides.
fn members<'s>(lines: &[&'s str]) -> Vec<Member<'s>> {
    let outer = lines[0].strip_suffix(lines[0].trim_start()).expect("it is the end of this line");
    let inner = format!("{outer}{LEVEL}");
    let mut found = Vec::new();
    let mut next = Member::default();
    for (place, line) in lines.iter().enumerate().skip(1).filter(|(_, line)| !line.is_empty()) {
        let Some(line) = line.strip_prefix(&inner) else { break };
        if let Some(comment) = line.strip_prefix("///") {
            next.comment.push(comment.trim());
        } else if line.starts_with("#[") {
            next.attributes.push(line);
        } else if line.starts_with(char::is_alphabetic) {
            next.code = line.trim_start_matches("pub ").trim_start_matches("pub(super) ");
            if line.ends_with('{') {
                next.fields = members(&lines[place..]);
            }
            found.push(next);
            next = Member::default();
        }
    }
    found
}

/// Only rustdoc can follow a link to an item, so just its words stay. Links to the web stay whole.
fn without_links_to_items(text: &str) -> String {
    let without_brackets = |text: &str| text.replace("[`", "`").replace("`]", "`");
    let mut plain = String::new();
    let mut rest = text;
    while let Some((before, behind)) = rest.split_once("](") {
        let (before, words) = before.rsplit_once('[').expect("a link begins with a bracket");
        let (target, after) = behind.split_once(')').expect("a link ends with a parenthesis");
        plain += &without_brackets(before);
        if target.contains("://") {
            plain += &format!("[{words}]({target})");
        } else {
            plain += words;
        }
        rest = after;
    }
    plain + &without_brackets(rest)
}

/// The item for `crashes[22] = Within(1..=4), Crash "crash",`. It begins with the name in reports.
fn amount(member: &Member<'_>, _source: &str) -> String {
    let parts = member.code.split_once(" = ").and_then(|(_, value)| value.split_once("), "));
    let (default, kind) =
        parts.unwrap_or_else(|| panic!("`{}` is no whole line of the fault model", member.code));
    let reported = kind.split('"').nth(1).expect("a fault has a name in quotes");
    member.item(0, &format!("**`{reported}`** (`{}`; {})", member.name(), in_words(default)))
}

/// Describes an `Amount`, given without its closing parenthesis. A value that can only be 1 is left out.
fn in_words(amount: &str) -> String {
    let (variant, values) = amount.split_once('(').expect("an amount has values");
    let range = || values.replace("..=", " to ").replace('_', ",");
    let (values, percent) = match variant {
        "Within" => return range(),
        "Sometimes" => (range(), 50),
        "OneOf" => nonzero_values(values),
        _ => panic!("`{variant}` is no kind of amount"),
    };
    let share = format!("in {percent}% of runs");
    if values == "1" || values == "1 to 1" { share } else { format!("{values}, {share}") }
}

/// The values other than 0 in `vec![8, 0, 4]`, and their share of the list in percent.
fn nonzero_values(list: &str) -> (String, usize) {
    let all = list.trim_start_matches("vec![").trim_end_matches(']').split(", ");
    let all = all.map(|value| value.parse::<u64>().expect("a value is a plain number")).collect::<Vec<_>>();
    let nonzero = all.iter().filter(|value| **value != 0);
    let percent = (100 * nonzero.clone().count() + all.len() / 2) / all.len();
    let distinct = nonzero.collect::<BTreeSet<_>>().into_iter().map(u64::to_string).collect::<Vec<_>>();
    let (last, others) = distinct.split_last().expect("a fault occurs in some runs");
    let values = if others.is_empty() { last.clone() } else { format!("{} or {last}", others.join(", ")) };
    (values, percent)
}

/// The item for a variant, with its named fields.
fn variant(member: &Member<'_>, _source: &str) -> String {
    let mut items = member.item(0, &format!("**`{}`**", member.name()));
    for field in &member.fields {
        items += &field.item(1, &format!("`{}`", field.name()));
    }
    items
}

/// The row for a field that a scenario can set.
fn argument(member: &Member<'_>, _source: &str) -> String {
    format!("| `{}` | {} |\n", member.name(), member.cell())
}

/// The row for a cluster setting, with its default. `group` is a JSON pointer.
fn setting(member: &Member<'_>, group: &str) -> String {
    let defaults = wavetank::scenario::ScenarioCluster::default().as_value();
    let default = match defaults.pointer(&format!("{group}/{}", member.name())) {
        Some(value) if value.is_object() => "those of its fields".to_owned(),
        Some(value) if !value.is_null() => format!("`{value}`"),
        None if member.code.ends_with("bool,") => "`false`".to_owned(),
        _ => "none".to_owned(),
    };
    format!("| `{}` | {default} | {} |\n", member.name(), member.cell())
}

/// The item for a field. If its type is an enum of the same file, or a set of one, an item for each
/// variant follows.
fn field_with_values(member: &Member<'_>, source: &str) -> String {
    let (_, rust_type) = member.code.trim_end_matches(',').split_once(": ").expect("a field has a type");
    let kind = match rust_type.split_once('<') {
        Some(("BTreeMap", _)) => "a map".to_owned(),
        Some(("BTreeSet", _)) => "a set".to_owned(),
        _ => format!("`{rust_type}`"),
    };
    let mut items = member.item(0, &format!("**`{}`** ({kind})", member.name()));
    let element = rust_type.trim_start_matches("BTreeSet<").trim_end_matches('>');
    for value in block(source, &format!("pub enum {element} {{")).unwrap_or_default() {
        let remark = if value.attributes.contains(&"#[default]") { " (default)" } else { "" };
        let in_rust = format!("{element}::{}", value.rust_name());
        items += &value.item(1, &format!("`{in_rust}`, or `\"{}\"` in JSON{remark}", value.name()));
    }
    items
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = r#"
table! {
    faults {
        /// A process is killed.
        crashes[22] = OneOf(vec![4, 0, 1]), Crash "crash",
            by processes::crash;
        /// The number of [keys](crate::kv), see [`Kv`] and [`std`](https://example.com).
        keys[KEYS] = Within(1..=5), "key", needs [];
    }
}

pub enum Step {
    /// Cuts the power:
    ///
    /// - of one
    ///   server, `[a | b]`.
    ///
    /// Data is lost.
    LosePower(Server),

    /// Cuts a link.
    Cut {
        /// The sender.
        #[serde(default)]
        from: Server,
    },
}

pub struct Semantics {
    /// What links guarantee.
    pub links: Links,
    /// Whether it stays.
    pub stays: bool,
}

pub enum Links {
    /// Nothing.
    #[default]
    AnyOrder,
}

pub enum Renamed {
    /// Files have another word.
    #[serde(rename = "other")]
    One,
}
"#;

    /// What becomes of a page with an outdated list.
    fn rewritten(block: &'static str, rows: fn(&Member<'_>, &str) -> String) -> String {
        let page = "Before.\n\n<!-- Generated list of a -->\n- outdated\n\nAfter.\n";
        let files = [File::new("a.md", page), File::new("a.rs", SOURCE)];
        page_with("a.md", &[Table { head: Head::List("a"), path: "a.rs", block, rows }], &files)
    }

    fn page_of(rows: &[&str]) -> String {
        format!("Before.\n\n<!-- Generated list of a -->\n{}\n\nAfter.\n", rows.join("\n"))
    }

    #[test]
    fn amounts_have_their_defaults() {
        let rows = [
            "- **`crash`** (`crashes`; 1 or 4, in 67% of runs): A process is killed.",
            "- **`key`** (`keys`; 1 to 5): The number of keys, see `Kv` and [`std`](https://example.com).",
        ];
        assert_eq!(rewritten("faults {", amount), page_of(&rows));
    }

    #[test]
    fn a_default_is_given_in_words() {
        assert_eq!(in_words("Sometimes(1..=50_000"), "1 to 50,000, in 50% of runs");
        assert_eq!(in_words("OneOf(vec![8, 0, 4, 16]"), "4, 8 or 16, in 75% of runs");
        assert_eq!(in_words("OneOf(vec![0, 1, 0]"), "in 33% of runs");
    }

    #[test]
    fn variants_have_their_whole_comments_and_their_fields() {
        let rows = [
            "- **`lose_power`**: Cuts the power:",
            "  - of one server, `[a | b]`.",
            "  - Data is lost.",
            "- **`cut`**: Cuts a link.",
            "  - `from`: The sender.",
        ];
        assert_eq!(rewritten("pub enum Step {", variant), page_of(&rows));
    }

    #[test]
    fn a_cell_is_one_line() {
        let steps = block(SOURCE, "pub enum Step {").unwrap();
        assert_eq!(steps[0].cell(), "Cuts the power:<br>- of one server, `[a \\| b]`.<br>Data is lost.");
    }

    #[test]
    fn fields_have_their_values_and_hidden_ones_are_left_out() {
        let rows = [
            "- **`links`** (`Links`): What links guarantee.",
            "  - `Links::AnyOrder`, or `\"any_order\"` in JSON (default): Nothing.",
            "- **`stays`** (`bool`): Whether it stays.",
        ];
        assert_eq!(rewritten("pub struct Semantics {", field_with_values), page_of(&rows));
    }

    #[test]
    #[should_panic(expected = "a.rs has no `pub enum Moved {`")]
    fn a_type_that_has_moved_is_noticed() {
        rewritten("pub enum Moved {", variant);
    }

    #[test]
    #[should_panic(expected = "has another name in files")]
    fn a_renamed_variant_is_not_listed_under_a_wrong_name() {
        rewritten("pub enum Renamed {", variant);
    }
}
