//! The examples are built with the Cargo profile that the guide recommends, so they test that profile.

use crate::tree::File;

const GUIDE: &str = "docs/your-raft.md";
const MANIFEST: &str = "examples/Cargo.toml";

pub(crate) fn outdated_copy(files: &[File]) -> Vec<String> {
    let text = |path| files.iter().find(|file| file.path == path).map_or("", |file| &file.text);
    let Some(profile) = profile_in(text(GUIDE)) else {
        return vec![format!("{GUIDE} has no profile")];
    };
    // The manifest continues with the packages that only the examples have.
    if text(MANIFEST).contains(profile) {
        return Vec::new();
    }
    vec![format!("{MANIFEST} does not have the profile of {GUIDE}")]
}

/// The text from the start of the profile to the end of its code block.
fn profile_in(guide: &str) -> Option<&str> {
    let start = guide.find("[profile.dev]\n")?;
    let (profile, _) = guide[start..].split_once("```")?;
    Some(profile)
}

#[test]
fn a_copy_that_differs_is_found() {
    let guide = || File::new(GUIDE, "```toml\n[profile.dev]\nopt-level = 1\n```\nMore text.\n");
    let manifest = |level| File::new(MANIFEST, &format!("[profile.dev]\nopt-level = {level}\nmore = 2\n"));
    assert_eq!(outdated_copy(&[guide(), manifest(1)]), [""; 0]);
    assert_eq!(outdated_copy(&[guide(), manifest(2)]).len(), 1);
    assert_eq!(outdated_copy(&[manifest(1)]), ["docs/your-raft.md has no profile"]);
}
