//! The project's own files of known failures follow the exam. Only nightly parts read most of them.

use wavetank::internal::exam_fingerprint;

use crate::tree::File;

/// The table of the files that `.ci/update_seeds` updates.
const TABLE: &str = ".ci/parts/known.sh";

/// The table of the diagnoses of stalls.
const DIAGNOSES: &str = "sim/src/failure/story/stall/diagnoses.rs";

/// The files in this folder are inputs of tests, and stay as they are.
const TEST_INPUTS: &str = "wavetank/tests/";

fn gates(files: &[File]) -> impl Iterator<Item = &File> {
    let is_gate = |file: &&File| file.text.lines().any(|line| line == "KnownFailures(");
    files
        .iter()
        .filter(|file| file.has_extension("ron") && !file.path.starts_with(TEST_INPUTS))
        .filter(is_gate)
}

pub(crate) fn outdated(files: &[File]) -> Vec<String> {
    let current = format!("exam: {:?},", exam_fingerprint());
    let is_outdated = |line: &str| line.starts_with("exam:") && line != current;
    let outdated = gates(files).filter(|file| file.text.lines().map(str::trim).any(is_outdated));
    let complaint =
        |file: &File| format!("{0} was accepted for other questions: run .ci/update_seeds {0}", file.path);
    outdated.map(complaint).collect()
}

pub(crate) fn not_updated(files: &[File]) -> Vec<String> {
    let table = files.iter().find(|file| file.path == TABLE).expect("it is tracked");
    let missing = gates(files).filter(|file| !table.text.split_whitespace().any(|word| word == file.path));
    missing.map(|file| format!("{} is never updated: add it to the table in {TABLE}", file.path)).collect()
}

/// Users copy these files. Only the stalls of a service have no diagnosis.
fn undiagnosed_stalls(files: &[File]) -> Vec<String> {
    let has_exam = |file: &&File| file.text.lines().any(|line| line.trim().starts_with("exam:"));
    let is_too_broad = |line: &str| {
        line.contains(r#"signature: (check: "Liveness""#)
            && !line.contains("diagnosis:")
            && !line.contains("rule:")
    };
    let broad = gates(files).filter(has_exam).filter(|file| file.text.lines().any(is_too_broad));
    broad
        .map(|file| format!("{} has an entry for a stall without its `diagnosis`: add that", file.path))
        .collect()
}

#[test]
fn each_known_stall_of_a_raft_names_its_diagnosis() {
    super::assert_tidy(undiagnosed_stalls);
}

/// A diagnosis that no stall has ever got is an untested guess.
fn unproven_diagnoses(files: &[File]) -> Vec<String> {
    let table = files.iter().find(|file| file.path == DIAGNOSES).expect("it is tracked");
    let names = Vec::from_iter(table.text.lines().filter_map(|line| {
        let (constant, rest) = line.trim().split_once(": \"")?;
        let is_row = constant.chars().all(|letter| letter.is_ascii_uppercase() || letter == '_');
        rest.split('"').next().filter(|_| is_row)
    }));
    assert!(!names.is_empty(), "the table in {DIAGNOSES} was not understood");
    let is_produced = |name: &str| {
        let mut mutants = files.iter().filter(|file| file.path.starts_with("quality/mutants/others/"));
        mutants.any(|file| file.text.contains(&format!("\nDiagnosis: {name}\n")))
            || gates(files).any(|file| file.text.contains(&format!("diagnosis: {name:?}")))
    };
    let unproven = names.into_iter().filter(|name| !is_produced(name));
    unproven
        .map(|name| format!("{name} is in no known failure: add a mutant with that `Diagnosis:`"))
        .collect()
}

#[test]
fn each_diagnosis_has_a_mutant_or_a_known_failure() {
    super::assert_tidy(unproven_diagnoses);
}

#[test]
fn a_diagnosis_that_nothing_produces_is_found() {
    let files = [
        File::new(DIAGNOSES, "A: \"planted\",\nB: \"known\",\nC_D: \"guessed\", \"a rule\";"),
        File::new("quality/mutants/others/a.patch", "A bug.\n\nDiagnosis: planted\n"),
        File::new("a/known.ron", "KnownFailures(\n    signature: (diagnosis: \"known\"),\n)\n"),
    ];
    assert!(matches!(&unproven_diagnoses(&files)[..], [only] if only.starts_with("guessed ")));
}

#[test]
fn an_outdated_or_forgotten_file_is_found() {
    let accepted = |path, exam: &str| File::new(path, &format!("KnownFailures(\n    exam: {exam:?},\n)\n"));
    let files = [
        File::new(TABLE, "exam a/known.ron"),
        accepted("a/known.ron", "older"),
        accepted("b/known.ron", &exam_fingerprint()),
    ];
    let paths = |complaints: Vec<String>| Vec::from_iter(complaints.iter().map(|it| it[..11].to_owned()));
    assert_eq!(paths(outdated(&files)), ["a/known.ron"]);
    assert_eq!(paths(not_updated(&files)), ["b/known.ron"]);
}
