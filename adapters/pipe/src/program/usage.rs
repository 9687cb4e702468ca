//! Reads how much processor time a program has had, so that a busy host does not make it look hung.

use std::{fs, time::Duration};

/// The unit of the times in `/proc`, on every Linux.
const TICK: Duration = Duration::from_millis(10);

/// The positions, after the name in `stat`, of the user and system times of a process and of its reaped children.
const TIME_FIELDS: std::ops::Range<usize> = 11..15;

/// A sample of a process and its descendants. Without `/proc`, it is empty.
#[derive(Debug, Default)]
pub(super) struct Usage {
    pub(super) processor_time: Duration,
    /// Whether a thread is running, or waits for a processor.
    pub(super) is_runnable: bool,
}

/// Returns the fields after the name, which may contain spaces and brackets.
fn status_fields(folder: &str) -> Vec<String> {
    let status = fs::read_to_string(format!("{folder}/stat")).unwrap_or_default();
    status.rsplit(')').next().unwrap_or_default().split_whitespace().map(str::to_owned).collect()
}

impl Usage {
    pub(super) fn of(process: u32) -> Self {
        let mut usage = Self::default();
        let mut processes = vec![process.to_string()];
        while let Some(process) = processes.pop() {
            let fields = status_fields(&format!("/proc/{process}"));
            let times = fields.get(TIME_FIELDS).unwrap_or_default();
            usage.processor_time +=
                TICK * times.iter().filter_map(|ticks| ticks.parse::<u32>().ok()).sum::<u32>();
            for thread in fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten() {
                let folder = thread.path().display().to_string();
                usage.is_runnable |= status_fields(&folder).first().is_some_and(|state| state == "R");
                let children = fs::read_to_string(format!("{folder}/children")).unwrap_or_default();
                processes.extend(children.split_whitespace().map(str::to_owned));
            }
        }
        usage
    }
}
