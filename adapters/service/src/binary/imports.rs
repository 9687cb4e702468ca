//! Finds the files beside a client in Python that it may need to see in a listing.
//!
//! Python lists the folder of its script for every import. Each name moves its heap, which decides the order of
//! its sets. So the listing must not show unrelated files, such as the ones that wavetank itself saves. The client
//! can still open any file by its name.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

/// How deep the modules of a package are searched.
const MAX_DEPTH: usize = 4;

/// With these, a program imports modules whose names it computes.
const DYNAMIC_IMPORTS: [&str; 4] = ["import_module", "__import__", "pkgutil", "runpy"];

fn entries(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path()).collect()
}

/// Returns the source of a module or package, or `None` if Python could not import this.
fn source(path: &Path, depth: usize) -> Option<String> {
    if path.is_dir() {
        let inner = if depth < MAX_DEPTH { entries(path) } else { Vec::new() };
        return inner.iter().filter_map(|inner| source(inner, depth + 1)).reduce(|all, more| all + &more);
    }
    match path.extension().filter(|_| path.is_file())?.to_str()? {
        "py" => Some(String::from_utf8_lossy(&fs::read(path).ok()?).into_owned() + "\n"),
        "so" | "pyc" => (depth <= 1).then(String::new),
        _ => None,
    }
}

/// Returns the modules in a folder that the command or one of these modules names, and the files whose extension
/// they name, as in `*.proto`.
fn visible(folder: &Path, command: &str) -> Vec<String> {
    let mut hidden = entries(folder);
    let mut visible = Vec::new();
    let mut unread = vec![command.to_owned()];
    while let Some(text) = unread.pop() {
        let words =
            BTreeSet::from_iter(text.split(|letter: char| !letter.is_alphanumeric() && letter != '_'));
        let may_name_any = DYNAMIC_IMPORTS.iter().any(|word| words.contains(word));
        hidden.retain(|path| {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            let is_named = name
                .split('.')
                .next()
                .is_some_and(|stem| !stem.is_empty() && (may_name_any || words.contains(stem)));
            let code = is_named.then(|| source(path, 0)).flatten();
            let extension = name.rfind('.').map(|dot| &name[dot..]);
            let is_searched = extension
                .is_some_and(|it| ["*", "\"", "'"].iter().any(|mark| text.contains(&[mark, it].concat())));
            // `importlib.metadata` looks for these.
            let is_visible = code.is_some() || is_searched || name.ends_with("-info");
            visible.extend(is_visible.then(|| name.into_owned()));
            unread.extend(code);
            !is_visible
        });
    }
    visible
}

/// Returns the folder that such a client lists unasked, with its visible entries.
pub(super) fn listing(
    folder: &Path,
    command: &[String],
    variables: &[(String, String)],
) -> (String, Vec<String>) {
    let script = command.iter().skip(1).map(|word| folder.join(word)).find(|path| path.is_file());
    let script = script.and_then(|script| script.canonicalize().ok());
    let text = command.join(" ")
        + " "
        + &script.as_ref().and_then(|it| fs::read_to_string(it).ok()).unwrap_or_default();
    let text = variables.iter().fold(text, |text, (_, value)| format!("{text} {value}"));
    let listed = script.as_deref().and_then(Path::parent).unwrap_or(folder);
    (listed.display().to_string(), visible(listed, &text))
}
