//! The kinds of files that the command reads, and what it does with each.

use std::{path::Path, sync::LazyLock};

use wavetank::{
    implementation::Implementation,
    internal::{self, SavedRun},
    linearizability::{
        Budget, check,
        formats::{
            ReadError,
            jepsen::{self, Recorded},
            json_lines,
        },
        specifications::key_value::{Command, KeyValue},
    },
    scenario,
};
use wavetank_sim::{
    choices::{Choices, Random},
    run::{self, Keep, Subject},
    swarm::RunOptions,
};

/// A kind of file.
pub struct Kind {
    /// Sound files, to be spoilt.
    pub sound: Vec<String>,
    /// Does with a file what the command does: reads it, and judges it or says how it is played, if it can be.
    pub read: fn(&str) -> Option<Play>,
}

/// What takes much longer than to read a file.
pub type Play = Box<dyn FnOnce()>;

type Programs = [std::sync::Arc<dyn Implementation>; 1];

static CORE: LazyLock<Programs> = LazyLock::new(|| [wavetank_built_in::reference()]);

/// What `wavetank run` plays.
pub fn scenario() -> Kind {
    // The fuzz targets compile this file too, in a package that lies deeper.
    let mut above = Path::new(env!("CARGO_MANIFEST_DIR")).ancestors();
    let workspace = above.find(|folder| folder.join("raft-core").is_dir()).expect("a workspace");
    let folders = ["scenarios", "wavetank/exam"].map(|folder| workspace.join(folder));
    let files = folders.iter().flat_map(|folder| internal::files_in(folder).expect("a folder"));
    let read = |text: &str| match scenario::parse("the.ron", text) {
        Ok(scenario) => Some(Box::new(move || {
            if let Err(mistake) = internal::play(&scenario, Subject::new(&*CORE)).verdict {
                assert!(!mistake.to_string().is_empty());
            }
        }) as Play),
        Err(mistake) => {
            assert!(!mistake.to_string().is_empty());
            None
        }
    };
    let sound =
        files.map(|file| std::fs::read_to_string(file).expect("a text")).chain([RARE_STEPS.to_owned()]);
    Kind { sound: sound.collect(), read }
}

/// The steps that no scenario takes.
const RARE_STEPS: &str = r#"Scenario(
    story: "s",
    script: [
        campaign(n1),
        redeliver(kind: AppendEntries, from: n1, to: n2),
        delay(kind: Heartbeat, by: "1s"),
        mend(from: n1, to: n2),
        ask(command: "take 1"),
        expect(no_leader),
    ],
)
"#;

/// What `wavetank replay` runs again.
pub fn saved_run() -> Kind {
    let sound = (0..20).map(|seed| {
        let mut options = RunOptions::choose(&*CORE[0], &mut Choices::new(Random::new(seed)));
        options.faults.events = 30;
        let keep = Keep { recording: true, ..Keep::default() };
        let report = run::run(&options, Subject::new(&*CORE), seed, keep);
        let mut saved = SavedRun::of(options, &report);
        // Small files are read quickly. If the last entry stays, the cluster has to recover.
        let last = saved.done.split_off(20).pop();
        saved.done.extend(last.filter(|_| seed % 4 == 0));
        saved.to_text()
    });
    let read = |text: &str| match SavedRun::parse("the.ron", text) {
        Ok(saved) => Some(Box::new(move || {
            let keep = Keep { trace: true, recording: true, ..Keep::default() };
            saved.replay(Subject::new(&*CORE), keep).expect("it has been validated");
        }) as Play),
        Err(mistake) => {
            assert!(!mistake.to_string().is_empty());
            None
        }
    };
    Kind { sound: sound.collect(), read }
}

/// What `wavetank check` judges, as the simulator writes it.
pub fn json_lines() -> Kind {
    let keep = Keep { trace: true, ..Keep::default() };
    let histories = (0..20).filter_map(|seed| {
        let mut options = RunOptions::choose(&*CORE[0], &mut Choices::new(Random::new(seed)));
        options.faults.events = 300;
        let history = run::run(&options, Subject::new(&*CORE), seed, keep).history?;
        // The beginning of a history is one.
        Some(history.split_inclusive('\n').take(20).collect())
    });
    let read = |text: &str| {
        let history = json_lines::read_answers(text, Command::can_have);
        judge(history.map(|history| Recorded { history, initial: None }))
    };
    Kind { sound: histories.collect(), read }
}

/// The same as Jepsen's `history.edn`.
pub fn edn() -> Kind {
    let maps = r#"{:process 0, :type :invoke, :f :append, :key "0", :value "x 0 0 y"}
{:process 1, :type :invoke, :f :get, :key "0", :value nil}
{:process 1, :type :ok, :f :get, :key "0", :value "x 0 0 y"}
{:process 0, :type :ok, :f :append, :key "0", :value "x 0 0 y"}
{:process 0, :type :invoke, :f :put, :key "0", :value ""}
{:process 0, :type :info, :f :put, :key "0", :value "", :error :timeout}
"#;
    let vector = r#"[#jepsen.history.Op{:index 0, :time 1803755, :type :invoke, :process 5, :f :write, :value [1 2]}
 {:process :nemesis, :type :info, :f :start, :value #{"n1" (2 \a)}} ; of the nemesis
 #jepsen.history.Op{:index 2, :time 1803756, :type :invoke, :process 6, :f :cas, :value [1 [2 3]]}
 #_ignored #jepsen.history.Op{:index 3, :time 1803757, :type :ok, :process 5, :f :write, :value [1 2]}
 #jepsen.history.Op{:index 4, :time 1803758, :type :fail, :process 6, :f :cas, :value [1 [2 3]], :error "\u00e9\n"}
 {:process 5, :type :invoke, :f :read, :value [1 nil]}
 {:process 5, :type :ok, :f :read, :value [1 -2]}]
"#;
    Kind { sound: [maps, vector].map(str::to_owned).into(), read: |text| judge(jepsen::read(text)) }
}

/// The same as Jepsen's logs and `history.txt`.
pub fn log() -> Kind {
    let log = "INFO  jepsen.core - Running test
INFO  jepsen.util - 0\t:invoke\t:read\tnil
INFO  jepsen.util - 1\t:invoke\t:write\t3
INFO  jepsen.util - :nemesis\t:info\t:start\tnil
INFO  jepsen.util - 0\t:ok\t:read\t3
INFO  jepsen.util - 1\t:info\t:write\t:timed-out
INFO  jepsen.util - 2\t:invoke\t:cas\t[3 4]
INFO  jepsen.util - 2\t:fail\t:cas\t[3 4]
INFO  jepsen.util - 3\t:invoke\t:cas\t[3 1]
INFO  jepsen.util - 3\t:ok\t:cas\t[3 1]
";
    let text = "0\t:invoke\t:put\t[\"x\" \"1\"]
0\t:ok\t:put\t[\"x\" \"1\"]
4\t:invoke\t:get\t[\"x\" nil]
4\t:fail\t:get\tnil\t:timed-out
0\t:invoke\t:append\t[\"x\" \"\\\"2\"]
0\t:ok\t:append\t[\"x\" \"\\\"2\"]
";
    Kind { sound: [log, text].map(str::to_owned).into(), read: |text| judge(jepsen::read(text)) }
}

/// Judges a history, if there is one. There is nothing to play.
fn judge(recorded: Result<Recorded, ReadError>) -> Option<Play> {
    match recorded {
        Ok(Recorded { history, initial }) => {
            let report = check(&KeyValue::starting_with(initial), &history, Budget::default());
            assert!(!report.verdict.to_string().is_empty());
        }
        Err(error) => assert!(!error.to_string().is_empty()),
    }
    None
}

/// What `--known` reads. An update must write a file that reads back as the same one.
pub fn known_failures() -> Kind {
    let read = |text: &str| {
        match internal::rewrite_known_failures(text) {
            Ok(written) => assert_eq!(internal::rewrite_known_failures(&written), Ok(written.clone())),
            Err(error) => assert!(!error.is_empty()),
        }
        None
    };
    assert!(internal::rewrite_known_failures(KNOWN_FAILURES).is_ok());
    Kind { sound: vec![KNOWN_FAILURES.to_owned()], read }
}

const KNOWN_FAILURES: &str = r##"// A header.
KnownFailures(
    version: 1,
    exam: "0",
    failures: [
        /* A comment
           of two lines. */
        (
            signature: (check: "Monotonic", rule: "vote-kept"),
            reason: "see \"bug 7\"\n// and 8", // Another one.
            questions: ["no-write"],
        ),
        (signature: (check: "Panic", at: "raft.go", message: "größer"), reason: r#"raw"#, scenarios: ["a"]),
    ],
    tested: {"a \"test\"": (grading: 1, features: ["snapshots"], questions: {"no-write": "0"})},
)
// A trailer.
"##;
