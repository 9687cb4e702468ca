//! Finds the command that builds and starts the running executable again.
//!
//! `cargo test NAME` succeeds if there is no such test, for example because a feature is missing. Cargo
//! does not pass the features to a test, but records them in the build directory. That format is not
//! stable, so anything unexpected in it gives no command, rather than a guess.
//!
//! | layout | executable | fingerprints |
//! |---|---|---|
//! | old | `PROFILE/deps/NAME-HASH`, or in `examples` | `PROFILE/.fingerprint/PACKAGE-HASH` |
//! | new | in `PROFILE/build/PACKAGE/HASH/out` | `PROFILE/build/PACKAGE/HASH/fingerprint` |
//!
//! `power-loss` links to this file, so that it need not depend on the simulator.

use std::{fs, path::Path};

use serde::Deserialize;

/// The length of the hash that Cargo appends to the name of a test program.
const HASH_DIGITS: usize = 16;

/// The file that Cargo locks in the folder of a profile, and leaves there.
const PROFILE_LOCK: &str = ".cargo-lock";

/// What Cargo has recorded about a build. The lists are JSON within a string.
#[derive(Deserialize)]
struct Fingerprint {
    features: String,
    declared_features: String,
    /// Zero unless the build had a `--target`.
    compile_kind: u64,
}

/// Splits an executable's file stem into its name and Cargo's hash, if it ends with one.
pub(super) fn split_hash(stem: &str) -> Option<(&str, &str)> {
    stem.rsplit_once('-').filter(|(_, hash)| hash.len() == HASH_DIGITS)
}

/// The folder `PROFILE/build/PACKAGE/HASH` of an executable in the new layout.
fn unit_folder(executable: &Path) -> Option<&Path> {
    let unit = executable.parent().filter(|folder| folder.ends_with("out"))?.parent()?;
    let is_in_build = unit.ancestors().nth(2)?.ends_with("build");
    (is_in_build && unit.file_name()?.len() == HASH_DIGITS).then_some(unit)
}

/// The folder of the profile with which Cargo has built a test, an example or a binary.
pub(super) fn profile_folder(executable: &Path) -> Option<&Path> {
    if let Some(unit) = unit_folder(executable) {
        return unit.ancestors().nth(3);
    }
    let folder = executable.parent()?;
    if folder.ends_with("deps") || folder.ends_with("examples") {
        return folder.parent();
    }
    // A binary is directly in that folder, which can have any name.
    folder.join(PROFILE_LOCK).exists().then_some(folder)
}

/// Returns the `cargo test` or `cargo run` command for an executable whose path has Cargo's hash.
pub(super) fn command(executable: &Path, package: &str) -> Option<String> {
    let profile = profile_folder(executable)?;
    let fingerprints = match unit_folder(executable) {
        Some(unit) if unit.parent()?.ends_with(package) => unit.join("fingerprint"),
        Some(_) => return None,
        None => {
            let (_, hash) = split_hash(executable.file_stem()?.to_str()?)?;
            profile.join(format!(".fingerprint/{package}-{hash}"))
        }
    };
    let files = fs::read_dir(fingerprints).ok()?;
    let ((subcommand, target), file) =
        files.flatten().find_map(|file| Some((target(file.file_name().to_str()?)?, file)))?;
    let fingerprint: Fingerprint = serde_json::from_slice(&fs::read(file.path()).ok()?).ok()?;

    let mut words = vec![format!("cargo {subcommand} -p {package}")];
    words.extend(features(&fingerprint)?);
    match profile.file_name()?.to_str()? {
        "debug" => (),
        name => words.push(format!("--profile {name}")),
    }
    if fingerprint.compile_kind != 0 {
        words.push(format!("--target {}", profile.parent()?.file_name()?.to_str()?));
    }
    words.push(target);
    Some(words.join(" "))
}

/// Cargo's subcommand and flag for the target that a fingerprint's file is named after.
fn target(file: &str) -> Option<(&'static str, String)> {
    let name = file.strip_suffix(".json")?;
    let (subcommand, target) = name.strip_prefix("test-").map_or(("run", name), |target| ("test", target));
    let flag = match target.trim_start_matches("integration-").split_once('-')? {
        ("lib", _) => "--lib".to_owned(),
        (kind @ ("test" | "bin" | "example" | "bench"), name) => format!("--{kind} {name}"),
        _ => return None,
    };
    Some((subcommand, flag))
}

/// The flags that select exactly the features of a build.
fn features(fingerprint: &Fingerprint) -> Option<Vec<String>> {
    let mut enabled: Vec<&str> = serde_json::from_str(&fingerprint.features).ok()?;
    let declared: Vec<&str> = serde_json::from_str(&fingerprint.declared_features).ok()?;
    let mut flags = Vec::new();
    if declared.contains(&"default") && !enabled.contains(&"default") {
        flags.push("--no-default-features".to_owned());
    }
    enabled.retain(|feature| *feature != "default");
    if !enabled.is_empty() {
        flags.push(format!("--features {}", enabled.join(",")));
    }
    Some(flags)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_repeats_the_build_or_is_missing() {
        let folder = tempfile::tempdir().unwrap();
        let profile = folder.path().join("triple/release");
        let command = || command(&profile.join("deps/my_test-0123456789abcdef"), "my-raft");
        assert_eq!(command(), None);
        let file = profile.join(".fingerprint/my-raft-0123456789abcdef/test-integration-test-my-test.json");
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(&file, "{}").unwrap();
        assert_eq!(command(), None);
        let record = r#"{"features":"[\"a\", \"b\"]","declared_features":"[\"default\"]","compile_kind":7}"#;
        fs::write(&file, record).unwrap();
        let flags = "--no-default-features --features a,b --profile release --target triple --test my-test";
        assert_eq!(command(), Some(format!("cargo test -p my-raft {flags}")));
        fs::rename(&file, file.with_file_name("bin-my-tool.json")).unwrap();
        let flags = flags.replace("--test my-test", "--bin my-tool");
        assert_eq!(command(), Some(format!("cargo run -p my-raft {flags}")));
    }

    #[test]
    fn the_new_layout_has_the_fingerprint_beside_the_executable() {
        let folder = tempfile::tempdir().unwrap();
        let unit = folder.path().join("fast/build/my-raft/0123456789abcdef");
        fs::create_dir_all(unit.join("fingerprint")).unwrap();
        let record = r#"{"features":"[]","declared_features":"[]","compile_kind":0}"#;
        fs::write(unit.join("fingerprint/test-lib-my_raft.json"), record).unwrap();
        let executable = unit.join("out/my_raft-0123456789abcdef");
        assert_eq!(command(&executable, "my-raft").unwrap(), "cargo test -p my-raft --profile fast --lib");
        assert_eq!(command(&executable, "another"), None);
    }
}
