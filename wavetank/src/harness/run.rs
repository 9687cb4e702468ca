//! A completed run, and its trace formatted for snapshot tests.
//!
//! A snapshot should change only when the implementation changes. The formatted traces therefore
//! omit details that are specific to the simulator: event numbers, coverage points and log lines.

use std::collections::BTreeMap;

use wavetank_sim::{
    cluster::event::{Event, What},
    environment::time::Time,
};

use super::compact;
use crate::files::scenario::Scenario;

/// A run that passed all checks. Returned by [`Harness::play`](super::Harness::play) and
/// [`Harness::replay`](super::Harness::replay).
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

    /// Returns the scenario's file name, without the extension.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the scenario's description as a single line.
    pub fn story(&self) -> &str {
        &self.story
    }

    /// Returns a timestamped trace of the steps, messages, faults, and changes to server and disk
    /// state.
    pub fn trace(&self) -> String {
        trace(&self.events)
    }

    /// Returns a trace that contains only the steps and the messages that were delivered or lost.
    pub fn messages(&self) -> String {
        messages(&self.events)
    }

    /// Like [`trace`](Self::trace), but folds each stretch of idle heartbeats and ticks into one line
    /// with their counts. A heartbeat is idle if it repeats the previous message on its link, and
    /// changes nothing.
    pub fn compact_trace(&self) -> String {
        let line = |group: &[Event]| match group {
            [first, .., last] => {
                format!(
                    "{:>13}  {} until {}: {}\n",
                    first.time.to_string(),
                    compact::label(group),
                    last.time,
                    compact::counts(group)
                )
            }
            single => trace(single),
        };
        compact::groups(&shown(&self.events)).into_iter().map(line).collect()
    }

    /// Like [`messages`](Self::messages), but folded like [`compact_trace`](Self::compact_trace).
    pub fn compact_messages(&self) -> String {
        let line = |group: &[Event]| {
            let heartbeats = group.iter().filter(|event| event.what.message().is_some());
            match heartbeats.clone().count() {
                0 | 1 => messages(group),
                _ => format!("{}: {}\n", compact::label(group), compact::counts(heartbeats)),
            }
        };
        compact::groups(&shown(&self.events)).into_iter().map(line).collect()
    }

    /// Returns all events of the run as structured data.
    pub fn events(&self) -> &[Event] {
        &self.events
    }
}

/// Times are shown in whole microseconds. Disks that answer immediately do so a nanosecond apart.
const NANOSECONDS_SHOWN: u64 = 1_000;

pub(super) fn trace(events: &[Event]) -> String {
    shown(events).iter().map(|event| format!("{event}\n")).collect()
}

/// The events that have a line in a trace, with rounded times.
fn shown(events: &[Event]) -> Vec<Event> {
    let mut shown = Vec::new();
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
            shown.push(Event { time, ..event.clone() });
        }
    }
    shown
}

pub(super) fn messages(events: &[Event]) -> String {
    let line = |event: &Event| match &event.what {
        What::Step { .. } | What::Remark { .. } => Some(format!("{event}\n")),
        what @ (What::Message(_) | What::Lost { .. }) => Some(format!("{what}\n")),
        _ => None,
    };
    events.iter().filter_map(line).collect()
}

/// Runs every scenario in a directory and compares its [trace](crate::harness::Run::trace) with a
/// golden trace. Golden traces are stored as [insta](https://insta.rs) snapshots, so the test's
/// crate must depend on insta. They are kept in a `snapshots` directory next to the scenario
/// directory. With `compact` as the third argument, they are [compact
/// traces](crate::harness::Run::compact_trace).
///
/// ```no_run
/// # use wavetank_raft_core::RaftCore as MyRaft;
/// # use wavetank::Harness;
/// wavetank::assert_golden_traces!(Harness::adapter::<MyRaft>(), "scenarios", compact);
/// ```
///
/// # Panics
/// Panics if a trace differs from its snapshot, or if
/// [`Harness::play_folder`](crate::harness::Harness::play_folder) panics.
#[macro_export]
macro_rules! assert_golden_traces {
    (@with $trace:ident, $harness:expr, $folder:expr) => {{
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
                ::insta::assert_snapshot!(run.name().to_owned(), run.$trace());
            });
        }
    }};
    ($harness:expr, $folder:expr $(,)?) => {
        $crate::assert_golden_traces!(@with trace, $harness, $folder)
    };
    ($harness:expr, $folder:expr, compact $(,)?) => {
        $crate::assert_golden_traces!(@with compact_trace, $harness, $folder)
    };
}
