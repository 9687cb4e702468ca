//! Only the files that `ARCHITECTURE.md` lists ask whether they have a Raft or a service.

use crate::tree::File;

const SECTION: &str = "A Raft, or a black box\n";
const FOLDERS: [&str; 3] = ["sim/engine/src/", "sim/src/", "wavetank/src/"];
const QUESTIONS: [&str; 6] = [
    "declaration().service",
    "declared().service",
    "declaration.service",
    "cluster.service()",
    ".is_black_box",
    "is_of_service(",
];

pub(crate) fn unlisted_decisions(files: &[File]) -> Vec<String> {
    let architecture = files.iter().find(|file| file.path == "ARCHITECTURE.md").expect("it is there");
    let section = architecture.text.split("\n## ").find(|section| section.starts_with(SECTION));
    let section = section.expect("it has this section");
    let is_source = |file: &&File| FOLDERS.iter().any(|folder| file.path.starts_with(folder));
    let may_ask = |file: &File| file.path.contains("black_box") || section.contains(&file.path);
    let asks = |file: &File| QUESTIONS.iter().any(|question| file.text.contains(question));
    let unlisted = files.iter().filter(is_source).filter(|file| asks(file) && !may_ask(file));
    unlisted.map(|file| format!("{} asks whether it has a service: see ARCHITECTURE.md", file.path)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_unlisted_file_is_reported() {
        let complaints = |path| {
            let architecture = File::new("ARCHITECTURE.md", &format!("\n## {SECTION}`sim/src/listed.rs`"));
            unlisted_decisions(&[architecture, File::new(path, "cluster.service().is_some()")]).len()
        };
        assert_eq!(
            ["sim/src/listed.rs", "sim/src/black_box.rs", "sim/src/new.rs"].map(complaints),
            [0, 0, 1]
        );
    }
}
