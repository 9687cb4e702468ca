//! Holds back a process's notices and log lines until the file operations before them are done.

use std::{collections::VecDeque, iter};

use wavetank_process::{
    Process,
    logging::{self, Line},
    service::{Notice, Pending},
};

use super::{
    Activity, SimulatedServer,
    log_limit::{LogLimit, MAX_SERVICE_CHARACTERS},
};
use crate::cluster::{event::What, world::World};

#[derive(Clone, Default)]
pub(super) struct Reports {
    /// Those of the last input that have not been released yet.
    notices: VecDeque<Pending<Notice>>,
    log_lines: VecDeque<Pending<Line>>,
    /// How many file operations of that input are done.
    passed_operations: usize,
    log_limit: LogLimit,
}

impl Reports {
    /// Takes the notices of an input.
    pub(super) fn collect_notices(&mut self, process: &mut dyn Process) {
        let notices = process.as_service_mut().map(|it| it.take_notices()).unwrap_or_default();
        // Only a service has any.
        if !notices.is_empty() || !self.notices.is_empty() {
            self.notices = notices.into();
        }
        self.passed_operations = 0;
    }

    /// Takes the log lines of an input. After a panic all are due, since the run ends before the file operations.
    pub(super) fn collect_log(&mut self, process: &mut dyn Process, has_panicked: bool) {
        self.log_lines = process.as_service_mut().map(|it| it.take_log()).unwrap_or_default().into();
        if has_panicked {
            self.log_lines.iter_mut().for_each(|line| line.file_operations = 0);
        }
    }
}

/// Removes the next report, if it comes before the next file operation.
fn pop_due<T>(waiting: &mut VecDeque<Pending<T>>, passed_operations: usize) -> Option<T> {
    waiting.front().filter(|next| next.file_operations <= passed_operations)?;
    waiting.pop_front().map(|pending| pending.report)
}

impl SimulatedServer {
    pub(super) fn trace_lines(&mut self, world: &mut World, mut lines: Vec<Line>, most_characters: usize) {
        let event = world.journal.shown_events();
        for reason in lines.extract_if(.., |line| line.target.starts_with(logging::REFUSAL)) {
            if let Some(backdrop) = world.journal.backdrop() {
                backdrop.refusals.insert((event, reason.target), reason.message);
            }
        }
        for line in self.running().reports.log_limit.apply(lines, most_characters) {
            world.note(None, || What::Logged { server: self.id, line });
        }
    }

    /// Passes on the log lines and notices that come before the next file operation.
    #[inline]
    pub(super) fn release_reports(&mut self, world: &mut World) {
        let reports = &mut self.running().reports;
        let passed = reports.passed_operations;
        reports.passed_operations += 1;
        // In most runs, nothing ever waits here.
        if world.journal.keeps_trace() || !reports.notices.is_empty() {
            self.release_due(world, passed);
        }
    }

    #[inline(never)]
    fn release_due(&mut self, world: &mut World, passed: usize) {
        if world.journal.keeps_trace() {
            let lines = &mut self.running().reports.log_lines;
            let due = iter::from_fn(|| pop_due(lines, passed)).collect::<Vec<_>>();
            let event = world.journal.shown_events();
            if let Some(dump) = world.journal.dump() {
                dump.note_effects(self.id, event, &due);
            }
            self.trace_lines(world, due, MAX_SERVICE_CHARACTERS);
        }
        while let Some(notice) = pop_due(&mut self.running().reports.notices, passed) {
            self.notify_view(Activity::Notified(&notice), world);
        }
    }
}
