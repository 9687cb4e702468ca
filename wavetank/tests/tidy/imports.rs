//! The reading order: in every crate, a module uses only modules that `lib.rs` lists before it.

use crate::tree::File;

/// In these crates, an import names the module's real place, and no short path that `lib.rs` offers to users.
const WITH_REAL_PATHS: [&str; 4] = ["sim/engine/src/", "sim/runs/src/", "sim/src/", "wavetank/src/"];

pub(crate) fn out_of_order(files: &[File]) -> Vec<String> {
    let mut complaints = Vec::new();
    for root in files {
        let Some(folder) = root.path.strip_suffix("lib.rs") else { continue };
        let modules = declared_modules(root);
        let place = |name: &str| modules.iter().position(|module| *module == name);
        for file in files.iter().filter(|file| file.has_extension("rs") && !is_test(file)) {
            let module = file.path.strip_prefix(folder).and_then(|path| path.split(['/', '.']).next());
            let Some(own_place) = module.and_then(place) else { continue };
            for used in used_modules(file) {
                match place(&used) {
                    Some(place) if own_place < place => {
                        complaints.push(format!("{} uses `{used}`, which comes later in lib.rs", file.path));
                    }
                    None if WITH_REAL_PATHS.contains(&folder) => {
                        complaints.push(format!("{} uses `crate::{used}`: name its real place", file.path));
                    }
                    Some(_) | None => (),
                }
            }
        }
    }
    complaints
}

fn declared_modules(root: &File) -> Vec<&str> {
    let declarations = root.text.lines().filter(|line| !line.starts_with("//"));
    declarations.filter_map(|line| line.strip_suffix(';')?.split_once("mod ").map(|(_, name)| name)).collect()
}

fn is_test(file: &File) -> bool {
    file.path.split(['/', '.']).any(|part| part == "tests" || part == "testing")
}

/// The first name of each path from the crate's root, outside comments and tests.
fn used_modules(file: &File) -> Vec<String> {
    let before_tests = file.text.split("\nmod tests {").next().unwrap_or_default();
    let code = before_tests.lines().filter(|line| !line.trim_start().starts_with("//")).collect::<String>();
    let mut used = Vec::new();
    for (place, root) in code.match_indices("crate::") {
        // In a macro, this names the crate for its users.
        if code[..place].ends_with('$') {
            continue;
        }
        let path = &code[place + root.len()..];
        match path.strip_prefix('{') {
            Some(group) => used.extend(items(group).into_iter().map(first_name)),
            None => used.push(first_name(path)),
        }
    }
    used.retain(|name| !name.is_empty());
    used
}

/// The beginnings of the items of a group of imports, whose first brace is behind us.
fn items(group: &str) -> Vec<&str> {
    let mut items = vec![group];
    let mut depth = 0;
    for (place, letter) in group.char_indices() {
        match letter {
            '{' => depth += 1,
            '}' if depth == 0 => break,
            '}' => depth -= 1,
            ',' if depth == 0 => items.push(&group[place + 1..]),
            _ => (),
        }
    }
    items
}

fn first_name(path: &str) -> String {
    path.trim_start().chars().take_while(|letter| letter.is_alphanumeric() || *letter == '_').collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn complaints(folder: &str, second: &str) -> Vec<String> {
        let root = File::new(&format!("{folder}/lib.rs"), "mod first;\npub mod second;\nmod third;\n");
        out_of_order(&[root, File::new(&format!("{folder}/second/part.rs"), second)])
    }

    #[test]
    fn a_later_module_is_found() {
        for text in
            ["use crate::third::A;", "use crate::{\n    first::{a, b},\n    third,\n};", "crate::third::f();"]
        {
            assert_eq!(
                complaints("a/src", text),
                ["a/src/second/part.rs uses `third`, which comes later in lib.rs"]
            );
        }
        let allowed =
            "/// [crate::third]\nuse crate::{Exported, first::{third}};\nmod tests { use crate::third; }";
        assert_eq!(complaints("a/src", allowed), [""; 0]);
    }

    #[test]
    fn a_short_path_is_found() {
        assert_eq!(complaints("sim/src", "use crate::{first, time::Span};").len(), 1);
    }
}
