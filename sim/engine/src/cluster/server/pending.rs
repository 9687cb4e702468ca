//! Holds back a process's notices and log lines until the file operations before them are done.

use std::collections::VecDeque;

use wavetank_process::service::Pending;

/// The reports of one input that have not been released yet.
#[derive(Clone, Debug)]
pub(super) struct PendingReports<T> {
    waiting: VecDeque<Pending<T>>,
    passed_operations: usize,
}

impl<T> PendingReports<T> {
    pub(super) fn new(reports: Vec<Pending<T>>) -> Self {
        Self { waiting: reports.into(), passed_operations: 0 }
    }

    pub(super) fn make_all_due(&mut self) {
        self.passed_operations = usize::MAX;
    }

    /// Removes the next report, if it comes before the next file operation.
    pub(super) fn pop_due(&mut self) -> Option<T> {
        if self.passed_operations < self.waiting.front()?.file_operations {
            return None;
        }
        self.waiting.pop_front().map(|pending| pending.report)
    }

    pub(super) fn pass_operation(&mut self) {
        self.passed_operations = self.passed_operations.saturating_add(1);
    }
}
