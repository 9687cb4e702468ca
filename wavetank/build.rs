//! Puts the files of the module for Go into a list that the command includes.
//!
//! Cargo packs nothing outside a package, but it follows links. So `embedded` has a link to each thing
//! that the command contains.

use std::{env, fs, io, path::Path, process};

const MODULE: &str = "embedded/go";

/// Without support for links, Git checks each one out as a small text file.
const NO_LINKS: &str = "wavetank/embedded/go must be a symbolic link to a folder, but this checkout has no links. \
    Clone it again with `git clone -c core.symlinks=true`, on a file system that supports them";

fn main() -> io::Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    if env::var_os("CARGO_FEATURE_CLI").is_none() {
        return Ok(());
    }
    println!("cargo::rerun-if-changed={MODULE}");
    if !Path::new(MODULE).is_dir() {
        eprintln!("{NO_LINKS}");
        process::exit(1);
    }
    let mut files = Vec::new();
    collect(Path::new(MODULE), "", &mut files)?;
    files.sort();
    let folder = env::var_os("OUT_DIR").expect("Cargo sets it");
    fs::write(Path::new(&folder).join("go_module.rs"), format!("&{files:?}"))
}

/// Adds the path and the text of each file below a folder that a build needs, and of the licences.
fn collect(folder: &Path, prefix: &str, files: &mut Vec<(String, String)>) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let path = entry?.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if name.starts_with('.') || name == "testdata" || name.ends_with("_test.go") {
            continue;
        }
        let is_source = name.ends_with(".go") || name.ends_with(".go.txt");
        if path.is_dir() {
            collect(&path, &format!("{prefix}{name}/"), files)?;
        } else if is_source || name == "go.mod" || name == "wavetank-go" || name.starts_with("LICENSE") {
            files.push((format!("{prefix}{name}"), fs::read_to_string(&path)?));
        }
    }
    Ok(())
}
