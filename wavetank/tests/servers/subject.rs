//! A service under test, in a folder of its own.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
};

use tempfile::TempDir;

use crate::report::Report;

/// Steps of scenarios.
pub(crate) const WAIT: &str = r#"run_for("1s")"#;
pub(crate) const PUT: &str = r#"put(to: n1, key: "x", value: "1"), run_for("1s")"#;
pub(crate) const GET: &str = r#"get(client: c2, to: n1, key: "x"), run_for("1s")"#;
pub(crate) const KILL: &str = r#"crash(n1), restart(n1), run_for("2s")"#;
pub(crate) const POWER_LOSS: &str = r#"lose_power(n1, lost), restart(n1), run_for("2s")"#;

/// A search ends at the first batch with a failure. Its limit is high, so that no test depends on lucky seeds.
const BATCH: usize = 4;
const MAX_SEEDS: usize = 1_000;

pub(crate) fn repository(path: &str) -> String {
    format!("{}/../{path}", env!("CARGO_MANIFEST_DIR"))
}

/// The place of an executable that all tests share.
pub(crate) fn built(name: &str) -> PathBuf {
    let folder = Path::new(env!("CARGO_TARGET_TMPDIR")).join("servers");
    fs::create_dir_all(&folder).unwrap();
    folder.join(name)
}

#[track_caller]
pub(crate) fn output_of(command: &mut Command) -> String {
    let output = command.output().unwrap_or_else(|error| panic!("cannot run {command:?}: {error}"));
    assert!(output.status.success(), "{command:?} has failed: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

pub(crate) struct Subject {
    folder: TempDir,
    pub(crate) implementation: String,
    cluster: String,
    /// What stands before the command on a shell's command line.
    prefix: String,
}

impl Subject {
    pub(crate) fn new(implementation: &str) -> Self {
        // The names of the folders have spaces and differ in length, which must not affect a run.
        static CREATED: AtomicUsize = AtomicUsize::new(0);
        Self {
            folder: TempDir::with_prefix_in("a ".repeat(CREATED.fetch_add(1, Relaxed) % 9), built(""))
                .unwrap(),
            implementation: implementation.trim().to_owned(),
            cluster: "voters: 1, clients: 2".to_owned(),
            prefix: String::new(),
        }
    }

    /// Sets the cluster of scenarios.
    pub(crate) fn on(self, cluster: &str) -> Self {
        Self { cluster: cluster.to_owned(), ..self }
    }

    pub(crate) fn prefixed(self, prefix: &str) -> Self {
        Self { prefix: prefix.to_owned(), ..self }
    }

    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(crate) fn read(&self, name: &str) -> String {
        fs::read_to_string(self.path(name)).unwrap()
    }

    pub(crate) fn write(&self, name: &str, content: impl AsRef<[u8]>) {
        fs::create_dir_all(self.path(name).parent().unwrap()).unwrap();
        fs::write(self.path(name), content).unwrap();
    }

    pub(crate) fn link(&self, executable: &Path, name: &str) {
        fs::hard_link(executable, self.path(name)).unwrap();
    }

    pub(crate) fn command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("/bin/sh");
        command.args(["-c", &format!(r#"{} "$0" "$@""#, self.prefix), env!("CARGO_BIN_EXE_wavetank")]);
        command.args(arguments).current_dir(&self.folder);
        command
    }

    pub(crate) fn wavetank(&self, arguments: &[&str]) -> Report {
        Report::new(
            self.command(arguments)
                .args(["--json", "--implementation", &self.implementation])
                .output()
                .unwrap(),
        )
    }

    /// Returns what a person sees.
    pub(crate) fn screen(&self, arguments: &[&str]) -> String {
        String::from_utf8(
            self.command(arguments).args(["--implementation", &self.implementation]).output().unwrap().stdout,
        )
        .unwrap()
    }

    pub(crate) fn explore_with(&self, seeds: usize, options: &[&str]) -> Report {
        self.wavetank(&[&["explore", "--shrink=0", &format!("--seeds={seeds}")], options].concat())
    }

    pub(crate) fn explore(&self, seeds: usize) -> Report {
        self.explore_with(seeds, &[])
    }

    /// Returns the first batch of seeds that is wanted.
    #[track_caller]
    pub(crate) fn search_for(&self, options: &[&str], is_wanted: impl Fn(&Report) -> bool) -> Report {
        let batch =
            |first| self.explore_with(BATCH, &[options, &[&format!("--first-seed={first}")]].concat());
        (0..MAX_SEEDS).step_by(BATCH).map(batch).find(is_wanted).expect("no seed shows this")
    }

    #[track_caller]
    pub(crate) fn search(&self) -> Report {
        self.search_for(&[], |report| report.code != Some(0))
    }

    /// Searches for a failure, and shrinks it to `shrunk.ron`.
    pub(crate) fn shrink(&self) -> Report {
        self.wavetank(&["shrink", &self.search().field("seed").to_string(), "--save=shrunk.ron"])
    }

    /// Writes these steps to `play.ron`, and traces them.
    pub(crate) fn play(&self, steps: &[&str]) -> Report {
        // A scenario needs a recovery or an expectation.
        let end = if steps.contains(&"recover") { "" } else { "expect(not(down(n1)))" };
        let script = [steps, &[end]].concat().join(", ");
        let cluster = &self.cluster;
        self.write(
            "play.ron",
            format!(r#"Scenario(story: "It runs.", cluster: ({cluster}), script: [{script}])"#),
        );
        self.run(&self.path("play.ron"))
    }

    pub(crate) fn run(&self, scenario: &Path) -> Report {
        self.wavetank(&["run", "--trace", scenario.to_str().unwrap()])
    }

    /// Returns the signature with which the first seed fails.
    pub(crate) fn signature(&self) -> serde_json::Value {
        self.explore_with(1, &["--known=known.ron", "--accept"]).field("known_failures")[0]["signature"]
            .clone()
    }

    pub(crate) fn start(&self) -> Report {
        self.play(&[WAIT])
    }

    pub(crate) fn assert_repeats(&self, seeds: usize) {
        let [first, second] =
            ["--threads=1", "--threads=2"].map(|threads| self.explore_with(seeds, &[threads]));
        assert!(Some(0) < first.summary()["passed"].as_u64(), "{first}");
        assert_eq!(first.summary()["hash"], second.summary()["hash"]);
    }
}
