//! Starts a service outside any cluster, for its declaration or for the verdict of its check.

use std::rc::Rc;

use wavetank_linux::Settings;
use wavetank_process::{Choose, Context, Label, LocalTime, SnapshotOptions, fs::simulated};

use crate::{
    child::{Child, Details, Ended, MAX_MEMORY, Start},
    linux::Linux,
    own_kernel::OwnKernel,
    record::{Order, Record, Report},
    system::System,
};

/// How often the process may wait for a timer.
pub(crate) const MAX_TIMERS: usize = 10_000;

pub(crate) enum Answer {
    /// The data of the last record, and how the process has used files and sockets.
    Given(Vec<u8>, Vec<String>),
    Unsupported(String),
    /// The process waits for ever.
    Missing,
}

/// Runs the init functions on an empty disk, and then the check if there is a history.
pub(crate) fn ask(command: &str, details: Details<'_>) -> Result<Answer, Ended> {
    simulated::enter(&Rc::default(), || run(command, details))
}

/// Nothing unusual happens outside a run.
pub(crate) struct NoChoices;

impl Choose for NoChoices {
    fn choose(&mut self, _: Label, _: u64) -> u64 {
        0
    }
}

fn run(command: &str, details: Details<'_>) -> Result<Answer, Ended> {
    let snapshots = SnapshotOptions::default();
    let start = Start::outside_run(&snapshots, details);
    let mut child = Child::spawn(command, true)?;
    let outputs = &mut Vec::new();
    let choices = &mut NoChoices;
    let context = &mut Context::new(LocalTime(0), outputs, choices);
    // Only the declaration says which of the two the process needs.
    let mut own_kernel = OwnKernel::default();
    let mut linux =
        Linux::new(Settings { server: 1, memory: *MAX_MEMORY, reports_uses: true, ..Settings::default() });
    let mut uses_in_init = Vec::new();
    let mut timers = 0;
    let mut now = 0;
    child.begin(&start.order())?;
    loop {
        let Some(record) = linux.serve(child.next()?, &mut child, context)? else { continue };
        let Some(record) = own_kernel.serve(record, &mut child, context)? else { continue };
        match record.kind {
            Report::Declaration | Report::Verdict => return Ok(Answer::Given(record.data, uses_in_init)),
            Report::Unsupported => return Ok(Answer::Unsupported(record.text())),
            Report::Warning => uses_in_init.push(record.text()),
            Report::Idle if linux.has_urgent_news() => {
                linux.prepare_input(&mut child, now);
                child.answer(&Record::new(Order::Timer, now, 0, []))?;
            }
            Report::Idle if record.second == 0 || MAX_TIMERS <= timers => {
                return Ok(Answer::Missing);
            }
            Report::Idle => {
                timers += 1;
                now = record.first;
                child.begin(&Record::new(Order::Timer, now, 0, []))?;
            }
            _ => (),
        }
    }
}
