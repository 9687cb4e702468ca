//! A run that a test has played, and its trace as a text for snapshot tests.
//!
//! A snapshot should change only if the implementation does. So these texts have nothing that is the
//! simulator's own business: no numbers of events, no coverage points, and no log lines.

use std::collections::BTreeMap;

use wavetank_sim::{
    cluster::event::{Event, What},
    environment::time::Time,
};

use crate::files::scenario::Scenario;

/// A run that has passed all checks. [`Harness::play`](super::Harness::play) and
/// [`Harness::replay`](super::Harness::replay) return it.
#[derive(Clone, Debug)]
pub struct Run {
    name: String,
    story: String,
    events: Vec<Event>,
}

impl Run {
    pub(super) fn of_scenario(scenario: &Scenario, events: Vec<Event>) -> Self {
        let story = scenario.story().split_whitespace().collect::<Vec<_>>().join(" ");
        Self { name: scenario.name().to_owned(), story, events }
    }

    pub(super) fn of_seed(seed: u64, events: Vec<Event>) -> Self {
        Self { name: format!("seed-{seed}"), story: format!("The run of seed {seed}."), events }
    }

    /// The name of the scenario's file, without the extension.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// What the scenario shows, on one line.
    pub fn story(&self) -> &str {
        &self.story
    }

    /// What happened, with the time: steps, messages, faults, and changes of servers and their disks.
    pub fn trace(&self) -> String {
        trace(&self.events)
    }

    /// Only the steps, and the messages that arrived or were lost.
    pub fn messages(&self) -> String {
        messages(&self.events)
    }

    /// Everything that happened, as data.
    pub fn events(&self) -> &[Event] {
        &self.events
    }
}

/// Times are shown in whole microseconds. Disks that answer at once do so a nanosecond apart.
const NANOSECONDS_SHOWN: u64 = 1_000;

pub(super) fn trace(events: &[Event]) -> String {
    let mut text = String::new();
    let mut last_durable = BTreeMap::new();
    for event in events {
        let is_shown = match &event.what {
            What::Reached { .. } | What::Logged { .. } => false,
            // It is up to the log store how many writes it makes, so only news are shown.
            what @ What::Durable { server, .. } => last_durable.insert(*server, what) != Some(what),
            what => what.has_line(),
        };
        if is_shown {
            let time = Time(event.time.0 - event.time.0 % NANOSECONDS_SHOWN);
            text += &format!("{}\n", Event { time, ..event.clone() });
        }
    }
    text
}

pub(super) fn messages(events: &[Event]) -> String {
    let line = |event: &Event| match &event.what {
        What::Step { .. } | What::Remark { .. } => Some(format!("{event}\n")),
        what @ (What::Message(_) | What::Lost { .. }) => Some(format!("{what}\n")),
        _ => None,
    };
    events.iter().filter_map(line).collect()
}

/// Plays each scenario in a folder, and compares its [trace](crate::harness::Run::trace) with a golden
/// one. The golden traces are snapshots of [insta](https://insta.rs), which the test's crate must depend
/// on. They are in the folder `snapshots` beside that of the scenarios.
///
/// ```no_run
/// # use wavetank_raft_core::RaftCore as MyRaft;
/// # use wavetank::harness::Harness;
/// wavetank::assert_golden_traces!(Harness::adapter::<MyRaft>(), "scenarios");
/// ```
///
/// # Panics
/// When a trace differs, and like [`Harness::play_folder`](crate::harness::Harness::play_folder).
#[macro_export]
macro_rules! assert_golden_traces {
    ($harness:expr, $folder:expr $(,)?) => {{
        let folder = ::std::path::PathBuf::from(&$folder);
        let runs = $crate::harness::Harness::play_folder(&$harness, &folder);
        let folder = folder.canonicalize().expect("its scenarios were played");
        for run in runs {
            ::insta::with_settings!({
                snapshot_path => folder.with_file_name("snapshots"),
                prepend_module_to_snapshot => false,
                omit_expression => true,
                description => run.story(),
            }, {
                ::insta::assert_snapshot!(run.name().to_owned(), run.trace());
            });
        }
    }};
}
