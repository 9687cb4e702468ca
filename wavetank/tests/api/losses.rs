//! The exam of a test notices a lost feature, and does not blame lucky or unlucky timers.

use std::{env, fs, path::PathBuf};

use planted::twist::Twist;
use wavetank::Harness;
use wavetank_process::{Adapter, Outputs, Refusal, raft_core::NodeId};
use wavetank_raft_core::RaftCore;

use crate::child::{assert_says, run_test};

/// A question that needs a leadership transfer from n1.
const TRANSFER: &str = "\"transfer-to-a-lagging-server\"";

/// The first election timeout of n1 with the timer seed 0, in ticks.
const USUAL_TIMEOUT: u64 = 10;

/// Refuses transfers as the variable `REFUSES` says: always, or with the `usual` or with `other` timers.
#[derive(Clone, Debug, Default)]
struct Refuses {
    first_timeout: Option<u64>,
}

impl Twist for Refuses {
    fn drained(&mut self, core: &mut RaftCore, _: &mut Outputs) {
        self.first_timeout = self.first_timeout.or(core.ticks_until_timeout());
    }

    fn transfer(&mut self, core: &mut RaftCore, to: NodeId) -> Result<(), Refusal> {
        let timers = if self.first_timeout == Some(USUAL_TIMEOUT) { "usual" } else { "other" };
        let refuses = env::var("REFUSES").is_ok_and(|when| when == "always" || when == timers);
        if refuses { Err(Refusal::Other("not now".into())) } else { core.transfer(to) }
    }
}

/// Runs a test again in a subprocess, in which it only takes the exam.
struct Examined {
    test: &'static str,
    file: PathBuf,
}

impl Examined {
    /// Returns `None` in the subprocess, after the exam.
    fn new(test: &'static str) -> Option<Self> {
        let file = PathBuf::from(env!("CARGO_TARGET_TMPDIR")).join(test).with_extension("ron");
        if env::var_os("REFUSES").is_some() {
            Harness::implementation(planted::adapter::<Refuses>()).known_failures(file).exam();
            return None;
        }
        _ = fs::remove_file(&file);
        Some(Self { test, file })
    }

    fn exam(&self, refuses: &str, accept: &str) -> (bool, String) {
        let variables = [("REFUSES", refuses), ("WAVETANK_ACCEPT", accept)];
        let (has_passed, said) = run_test(&format!("losses::{}", self.test), &variables);
        (has_passed, Vec::from_iter(said.split_whitespace()).join(" "))
    }

    /// Accepts an exam, and returns the file.
    fn accept(&self, refuses: &str) -> String {
        let (has_passed, said) = self.exam(refuses, "1");
        assert!(has_passed, "{said}");
        fs::read_to_string(&self.file).unwrap()
    }
}

#[test]
fn a_lost_feature_is_inconclusive_until_it_is_accepted() {
    let Some(test) = Examined::new("a_lost_feature_is_inconclusive_until_it_is_accepted") else { return };
    let file = test.accept("never");
    let (has_passed, said) = test.exam("always", "0");
    assert!(!has_passed, "{said}");
    assert_says(&said, &["inconclusive", "has lost the feature leadership-transfers and ", " questions: "]);

    // Another test of the same file may have another Raft.
    fs::write(&test.file, file.replace(test.test, "another_test")).unwrap();
    let (has_passed, said) = test.exam("always", "0");
    assert!(has_passed && said.contains("does not list what this exam tests"), "{said}");

    let warning = |test: &str| format!(r#"(rule: "commit-prompt", question: "no-write", test: "{test}"),"#);
    let examiner = file.split('"').find(|text| text.ends_with(test.test)).unwrap();
    let [own, other] = [warning(examiner), warning("another test")];
    fs::write(&test.file, file.replace("tested: {", &format!("warnings: [{own} {other}], tested: {{")))
        .unwrap();
    let file = test.accept("always");
    assert!(!file.contains(&own) && file.contains(&other) && file.contains("failing: ["), "{file}");
    assert!(!file.contains(TRANSFER) && !file.contains("leadership-transfers"), "{file}");
    assert!(test.exam("always", "0").0);
}

#[test]
#[ignore = "needs many runs"]
fn a_question_that_depends_on_timers_is_neither_gained_nor_lost() {
    let Some(test) = Examined::new("a_question_that_depends_on_timers_is_neither_gained_nor_lost") else {
        return;
    };
    assert!(!test.accept("other").contains(TRANSFER), "it was reached by luck");
    assert!(test.accept("never").contains(TRANSFER));
    assert!(test.accept("usual").contains(TRANSFER), "it was missed by bad luck");
}
