//! The files of the workspace, in order.

use std::{fs, path::Path, process::Command};

/// A file to judge.
#[derive(Debug)]
pub(crate) struct File {
    /// From the workspace's root, with slashes.
    pub(crate) path: String,
    /// What is in it; nothing if that is not text.
    pub(crate) text: String,
}

impl File {
    /// A file made up to be judged.
    #[cfg(test)]
    pub(crate) fn new(path: &str, text: &str) -> Self {
        Self { path: path.to_owned(), text: text.to_owned() }
    }

    /// Whether its name ends so.
    pub(crate) fn has_extension(&self, extension: &str) -> bool {
        self.path.rsplit_once('.').is_some_and(|(_, end)| end == extension)
    }

    /// The lines with their numbers, from 1.
    pub(crate) fn lines(&self) -> impl Iterator<Item = (usize, &str)> {
        (1..).zip(self.text.lines())
    }
}

/// Every file that belongs to the workspace.
pub(crate) fn workspace() -> Vec<File> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).parent().expect("this package is a member");
    files_in(root)
}

fn files_in(root: &Path) -> Vec<File> {
    let mut paths = tracked(root).unwrap_or_else(|| paths_below(root, ""));
    paths.sort();
    // Git also lists a file that was deleted since the last commit.
    paths.retain(|path| root.join(path).exists());
    let read = |path: String| File { text: fs::read_to_string(root.join(&path)).unwrap_or_default(), path };
    paths.into_iter().map(read).collect()
}

/// The files that git tracks, which leaves out saved logs and traces. `None` without git or a repository.
fn tracked(root: &Path) -> Option<Vec<String>> {
    let output = git(root).args(["ls-files", "-z"]).output().ok()?;
    let listed = String::from_utf8_lossy(&output.stdout);
    // The list is also empty for a copy that is unpacked inside another repository.
    (!listed.is_empty()).then(|| listed.split_terminator('\0').map(str::to_owned).collect())
}

fn git(folder: &Path) -> Command {
    let mut git = Command::new("git");
    // In a git hook, these would select the hook's repository, whatever the folder is.
    git.current_dir(folder).env_remove("GIT_DIR").env_remove("GIT_INDEX_FILE").env_remove("GIT_WORK_TREE");
    git
}

fn paths_below(directory: &Path, prefix: &str) -> Vec<String> {
    let mut paths = Vec::new();
    for entry in fs::read_dir(directory).unwrap_or_else(|error| panic!("{prefix}: {error}")) {
        let entry = entry.unwrap_or_else(|error| panic!("{prefix}: {error}"));
        let name = entry.file_name().to_string_lossy().into_owned();
        // What a build makes is not ours, nor is what version control keeps.
        if name == ".git" || name == "target" || name.starts_with("target-") {
            continue;
        }
        let path = format!("{prefix}{name}");
        if entry.path().is_dir() {
            paths.extend(paths_below(&entry.path(), &format!("{path}/")));
        } else {
            paths.push(path);
        }
    }
    paths
}

#[test]
#[ignore = "needs git"]
fn a_saved_log_is_left_out_in_a_repository() {
    let root = Path::new(env!("CARGO_TARGET_TMPDIR")).join("tidy-tree");
    _ = fs::remove_dir_all(&root);
    fs::create_dir_all(root.join("src")).unwrap();
    for path in ["deleted.rs", "saved.log", "src/a b.rs"] {
        fs::write(root.join(path), path).unwrap();
    }
    let texts = || Vec::from_iter(files_in(&root).into_iter().map(|file| file.text));
    assert_eq!(texts(), ["deleted.rs", "saved.log", "src/a b.rs"]);

    for arguments in [&["init"][..], &["add", "deleted.rs", "src"]] {
        assert!(git(&root).args(arguments).output().unwrap().status.success());
    }
    fs::remove_file(root.join("deleted.rs")).unwrap();
    assert_eq!(texts(), ["src/a b.rs"]);
}
