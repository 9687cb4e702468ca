//! The revision of an integration is raised whenever wavetank changes its runs, which ends its users' rates.
//!
//! The golden hashes show such a change. Where an integration has several subjects, a change of only some of them is
//! a change of their own code, and leaves the revision alone.

use std::{collections::BTreeMap, env, fs, path::Path};

use serde::{Deserialize, Serialize};
use wavetank::process::{Integration, StateHasher};

use crate::tree::File;

const FILE: &str = "wavetank/embedded/revisions.ron";
const HASHES: [&str; 2] = ["wavetank/tests/golden/hashes.txt", "quality/services/hashes.txt"];

const HEADER: &str = "\
// A rate of a known failure is valid for one revision number of its integration. `.ci/update_seeds` raises the number
// if the golden hashes of all subjects have changed. Undo that if only the subjects or their compiler were changed,
// and raise the number yourself for a change of runs that is too rare for these hashes.
";

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Revision {
    number: u64,
    /// The digest of each subject's hashes at the last update.
    subjects: BTreeMap<String, String>,
}

impl Revision {
    fn after(&self, hashes: &str) -> Self {
        let subjects =
            BTreeMap::from_iter(self.subjects.keys().map(|name| (name.clone(), digest(name, hashes))));
        let have_all_changed = subjects.iter().all(|(name, digest)| self.subjects[name] != *digest);
        Self { number: self.number + u64::from(have_all_changed), subjects }
    }
}

fn digest(subject: &str, hashes: &str) -> String {
    let lines = Vec::from_iter(hashes.lines().filter(|line| line.split(' ').any(|word| word == subject)));
    assert!(!lines.is_empty(), "{FILE} names {subject}, which has no golden hashes");
    let mut hasher = StateHasher::default();
    hasher.add(&lines.concat());
    format!("{:08x}", hasher.digest() as u32)
}

pub(crate) fn outdated(files: &[File]) -> Vec<String> {
    let text_of = |path: &str| &*files.iter().find(|file| file.path == path).expect("it is tracked").text;
    let hashes = HASHES.map(text_of).concat();
    let recorded: BTreeMap<Integration, Revision> = ron::from_str(text_of(FILE)).unwrap();
    let now =
        BTreeMap::from_iter(recorded.iter().map(|(integration, old)| (*integration, old.after(&hashes))));
    if now == recorded {
        return Vec::new();
    }
    // After an update of only some hashes, a change of all subjects would look like several of their own.
    if env::var_os("UPDATE_REVISIONS").is_none() {
        return vec![format!("{FILE} is older than the golden hashes: run .ci/update_seeds")];
    }
    let text = ron::ser::to_string_pretty(&now, ron::ser::PrettyConfig::new().depth_limit(1)).unwrap();
    fs::write(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(FILE), format!("{HEADER}{text}\n"))
        .unwrap();
    Vec::new()
}

#[test]
fn a_revision_ends_only_if_all_its_subjects_have_changed() {
    let hashes = "one 0 aa\ntwo 0 bb\nthree 0 cc\n";
    let subjects = ["one", "two"].map(|name| (name.to_owned(), digest(name, hashes)));
    let revision = Revision { number: 1, subjects: subjects.into() };
    let after_one = revision.after("one 0 xx\ntwo 0 bb\nthree 0 xx\n");
    assert_eq!(after_one.number, 1);
    assert_eq!(after_one.after("one 0 xx\ntwo 0 xx\n").number, 1, "they have changed at different times");
    assert_eq!(revision.after("one 0 xx\ntwo 0 xx\nthree 0 cc\n").number, 2);
}
