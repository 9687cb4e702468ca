//! A logger that writes a member's log messages to standard error.

use log::{Level, LevelFilter, Log, Metadata, Record};
use wavetank_process::raft_core::NodeId;

struct StandardError(NodeId);

impl Log for StandardError {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        metadata.level() <= Level::Info && metadata.target().starts_with("wavetank")
    }

    fn log(&self, record: &Record<'_>) {
        if self.enabled(record.metadata()) {
            eprintln!("{}: {}", self.0, record.args());
        }
    }

    fn flush(&self) {}
}

/// From now on, writes this member's log messages to standard error.
pub(crate) fn show(member: NodeId) {
    if log::set_boxed_logger(Box::new(StandardError(member))).is_ok() {
        log::set_max_level(LevelFilter::Info);
    }
}
