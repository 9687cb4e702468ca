//! Documents point to what exists: their relative links, and the files they name in backticks.

use std::{env, fs, path::Path};

use wavetank_sim::invariants::{self, Level, RULES};

use crate::tree::File;

pub(crate) fn dead_links(files: &[File]) -> Vec<String> {
    complaints(files, "links to", |line| {
        let targets = line.split("](").skip(1).filter_map(|rest| rest.split([')', ' ', '#']).next());
        targets.filter(|target| is_relative(target)).collect()
    })
}

pub(crate) fn dead_anchors(files: &[File]) -> Vec<String> {
    let documents = || files.iter().filter(|file| file.has_extension("md"));
    let mut complaints = Vec::new();
    for document in documents() {
        let links = document.text.split("](").skip(1);
        for (path, anchor) in links.filter_map(|rest| rest.split(')').next()?.split_once('#')) {
            let own = &document.path;
            let wanted = if path.is_empty() { normal(own) } else { normal(&format!("{own}/../{path}")) };
            let target = documents().find(|file| Some(&file.path) == wanted.as_ref());
            if target.is_some_and(|file| !file.text.lines().filter_map(anchor_of).any(|it| it == anchor)) {
                complaints.push(format!("{own}: links to {path}#{anchor}, which is not a heading"));
            }
        }
    }
    complaints
}

/// The anchor that GitHub gives this line, if it is a heading.
fn anchor_of(line: &str) -> Option<String> {
    let (_, heading) = line.strip_prefix('#')?.split_once(' ')?;
    Some(
        heading
            .to_lowercase()
            .replace(' ', "-")
            .replace(|c: char| !c.is_alphanumeric() && !"-_".contains(c), ""),
    )
}

/// Whether a link leads to a file here. What was cut off at `#` leads into the same document.
fn is_relative(target: &str) -> bool {
    !target.is_empty() && !target.contains("://") && !target.starts_with("mailto:")
}

pub(crate) fn unknown_paths(files: &[File]) -> Vec<String> {
    complaints(files, "mentions", |line| {
        let spans = line.split('`').skip(1).step_by(2);
        spans.filter(|span| looks_like_path(span)).collect()
    })
}

/// Whether this reads like `directory/file.extension`.
fn looks_like_path(span: &str) -> bool {
    let Some((directory, name)) = span.rsplit_once('/') else { return false };
    let Some((_, extension)) = name.rsplit_once('.') else { return false };
    let in_path = |c: char| c.is_ascii_alphanumeric() || "_-./".contains(c);
    let in_extension = |c: char| c.is_ascii_lowercase();
    let has_extension = !extension.is_empty() && extension.chars().all(in_extension);
    !directory.is_empty() && has_extension && span.chars().all(in_path)
}

/// Complains of everything that `find` finds in a line of a document and that is not there.
fn complaints(files: &[File], verb: &str, find: fn(&str) -> Vec<&str>) -> Vec<String> {
    let documents = files.iter().filter(|file| file.has_extension("md"));
    let mut complaints = Vec::new();
    for document in documents {
        let mut in_code = false;
        for (number, line) in document.lines() {
            in_code ^= line.trim_start().starts_with("```");
            let found = if in_code { Vec::new() } else { find(line) };
            let missing = found.into_iter().filter(|path| !exists(files, document, path));
            let path = &document.path;
            complaints.extend(
                missing.map(|missing| format!("{path}:{number}: {verb} {missing}, which is not there")),
            );
        }
    }
    complaints
}

/// Finds Rust snippets in the README and the testing guide that are not compiled as part of `tiny-raft`.
/// A snippet may leave out lines, such as those of an optional method.
pub(crate) fn uncompiled_examples(files: &[File]) -> Vec<String> {
    ["README.md", "docs/cargo-test.md"].iter().flat_map(|path| uncompiled_in(path, files)).collect()
}

fn uncompiled_in(path: &str, files: &[File]) -> Vec<String> {
    let page = files.iter().find(|file| file.path == path).expect("it is there");
    let is_compiled = |code: &str| {
        files.iter().filter(|file| file.path.starts_with("examples/tiny-raft/tests")).any(|file| {
            let mut lines = file.text.lines();
            code.lines().all(|shown| lines.any(|line| line == shown))
        })
    };
    let blocks = page.text.split("```rs\n").skip(1).filter_map(|rest| rest.split("```").next());
    let blocks = blocks.collect::<Vec<_>>();
    assert!(!blocks.is_empty(), "the page has no code");
    let missing = blocks.into_iter().filter(|code| !is_compiled(code));
    missing.map(|code| format!("{}: examples/tiny-raft does not have this:\n{code}", page.path)).collect()
}

/// The places where a document gives Cargo another address than the project's. Until `.ci/set_address` has
/// replaced the placeholder in the manifest, documents say `ADDRESS`.
pub(crate) fn other_addresses(files: &[File]) -> Vec<String> {
    let address = env!("CARGO_PKG_REPOSITORY");
    let expected = if address.starts_with("https://example.org/") { "ADDRESS" } else { address };
    let mut complaints = Vec::new();
    for document in files.iter().filter(|file| file.has_extension("md")) {
        for (number, line) in document.lines().filter(|(_, line)| line.contains("wavetank")) {
            let given = ["git = \"", "--git "].into_iter().find_map(|before| line.split_once(before));
            if given.is_some_and(|(_, rest)| rest.split(['"', ' ']).next() != Some(expected)) {
                complaints.push(format!("{}:{number}: the address is {expected}", document.path));
            }
        }
    }
    complaints
}

const TABLE_OF_CHECKS: &str = "| check | invariant |\n|---|---|\n";
const TABLE_OF_RULES: &str = "| check | rule | level | meaning |\n|---|---|---|---|\n";

/// The page that lists the checks, unless it says of each what the check says of itself. `UPDATE_GOLDEN=1` rewrites it.
pub(crate) fn unlisted_checks(files: &[File]) -> Vec<String> {
    let page = files.iter().find(|file| file.path == "docs/checks.md").expect("it is there");
    let mut checks = Vec::new();
    let mut rules = Vec::new();
    for check in invariants::checks() {
        let invariant = invariants::of(check).expect("it is built in");
        checks.push(format!("| `{check}` | {}{} |", invariant[..1].to_uppercase(), &invariant[1..]));
        for rule in RULES.iter().filter(|rule| rule.check == check) {
            let level = if rule.level == Level::Fails { "fails" } else { "warns" };
            let condition = match rule.condition {
                Some((feature, true)) => format!(", with {feature}"),
                Some((feature, false)) => format!(", without {feature}"),
                None => String::new(),
            };
            let twin = rule
                .twin
                .map(|twin| format!(" A deviation from `{}` allows it too.", twin.name))
                .unwrap_or_default();
            rules.push(format!("| `{check}` | `{}` | {level}{condition} | {}{twin} |", rule.name, rule.text));
        }
    }
    let with_checks = with_rows(&page.text, TABLE_OF_CHECKS, &checks);
    let expected = with_rows(&with_checks, TABLE_OF_RULES, &rules);
    if expected == page.text {
        return Vec::new();
    }
    if env::var_os("UPDATE_GOLDEN").is_some() {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(&page.path);
        fs::write(path, expected).expect("it can be written");
        return Vec::new();
    }
    vec![format!("{}: UPDATE_GOLDEN=1 writes the present checks into its table", page.path)]
}

/// Replaces the rows of the table that begins with `head`.
fn with_rows(page: &str, head: &str, rows: &[String]) -> String {
    let (before, rest) = page.split_once(head).expect("the page has this table");
    let (_, after) = rest.split_once("\n\n").expect("something follows the table");
    [before, head, &rows.join("\n"), "\n\n", after].concat()
}

/// Whether there is such a file or directory, seen from the document or from the root.
fn exists(files: &[File], document: &File, path: &str) -> bool {
    let directory = document.path.rsplit_once('/').map_or("", |(directory, _)| directory);
    [normal(&format!("{directory}/{path}")), normal(path)].iter().flatten().any(|wanted| {
        files.iter().any(|file| {
            let below = file.path.strip_prefix(wanted.as_str()).is_some_and(|rest| rest.starts_with('/'));
            below || wanted.is_empty() || file.path == *wanted
        })
    })
}

/// The path without `.` and `..`; `None` if it leads out of the workspace.
fn normal(path: &str) -> Option<String> {
    let mut parts = Vec::new();
    for part in path.split('/') {
        match part {
            "" | "." => (),
            ".." => {
                parts.pop()?;
            }
            part => parts.push(part),
        }
    }
    Some(parts.join("/"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tree(document: &str) -> Vec<File> {
        vec![
            File::new("README.md", document),
            File::new("doc/more.md", "[up](../README.md)"),
            File::new("raft/src/log.rs", ""),
        ]
    }

    #[test]
    fn dead_links_are_found() {
        for good in [
            "[a](doc/more.md)",
            "[a](raft/src/log.rs#L3) and [b](doc)",
            "[a](https://example.com/x)",
            "[a](#below)",
            "```\n[a](nowhere.md)\n```",
        ] {
            assert_eq!(dead_links(&tree(good)), [""; 0], "{good}");
        }
        for bad in ["[a](nowhere.md)", "x\n[a](doc) [b](doc/less.md)", "[a](../outside.md)"] {
            assert_eq!(dead_links(&tree(bad)).len(), 1, "{bad}");
        }
        assert_eq!(
            dead_links(&tree("x\n[a](nowhere.md)")),
            ["README.md:2: links to nowhere.md, which is not there"]
        );
    }

    #[test]
    fn dead_anchors_are_found() {
        assert_eq!(dead_anchors(&tree("## 1. A `b`\n[a](#1-a-b) [b](raft/src/log.rs#L3)")), [""; 0]);
        assert_eq!(dead_anchors(&tree("# A\n[a](#b) [b](doc/more.md#a)")).len(), 2);
    }

    #[test]
    fn other_addresses_are_found() {
        for bad in ["wavetank = { git = \"elsewhere\" }", "cargo install --git elsewhere wavetank"] {
            assert_eq!(other_addresses(&tree(bad)).len(), 1, "{bad}");
        }
    }

    #[test]
    fn unknown_paths_are_found() {
        for good in [
            "`raft/src/log.rs`",
            "`doc/*.md`",
            "`a / b`",
            "`Vec<a/b.c>`",
            "no/code.rs",
            "`log.rs`",
            "`and/or`",
        ] {
            assert_eq!(unknown_paths(&tree(good)), [""; 0], "{good}");
        }
        for bad in ["`raft/log.rs`", "`doc/more.md` and `doc/less.md`"] {
            assert_eq!(unknown_paths(&tree(bad)).len(), 1, "{bad}");
        }
    }
}
