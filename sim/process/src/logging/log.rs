//! Captures records from the `log` crate.

use std::sync::Once;

use log::{LevelFilter, Log, Metadata, Record};

use super::{Level, is_collecting, write};

struct Logger;

/// Installs our logger, unless the program has installed its own before.
pub(super) fn install() {
    static ONCE: Once = Once::new();
    ONCE.call_once(|| {
        if log::set_logger(&Logger).is_ok() {
            log::set_max_level(LevelFilter::Trace);
        }
    });
}

impl Log for Logger {
    fn enabled(&self, _: &Metadata<'_>) -> bool {
        is_collecting()
    }

    fn log(&self, record: &Record<'_>) {
        let level = match record.level() {
            log::Level::Error => Level::Error,
            log::Level::Warn => Level::Warn,
            log::Level::Info => Level::Info,
            log::Level::Debug => Level::Debug,
            log::Level::Trace => Level::Trace,
        };
        write(level, record.target(), record.args());
    }

    fn flush(&self) {}
}
