//! Captures records from the `slog` crate.

use std::fmt;

use slog::{Drain, KV as _, Key, Never, OwnedKVList, Record, Serializer};

use super::{Level, is_collecting, write};

/// A drain that forwards log records to traces. Use it as
/// `slog::Logger::root(SlogDrain, slog::o!())`.
#[derive(Clone, Copy, Debug, Default)]
pub struct SlogDrain;

impl Drain for SlogDrain {
    type Ok = ();
    type Err = Never;

    fn log(&self, record: &Record<'_>, _: &OwnedKVList) -> Result<(), Never> {
        if !is_collecting() {
            return Ok(());
        }
        let level = match record.level() {
            slog::Level::Critical | slog::Level::Error => Level::Error,
            slog::Level::Warning => Level::Warn,
            slog::Level::Info => Level::Info,
            slog::Level::Debug => Level::Debug,
            slog::Level::Trace => Level::Trace,
        };
        let mut values = Values(String::new());
        // If a value cannot be shown, the line is logged without it.
        _ = record.kv().serialize(record, &mut values);
        write(level, record.module(), format_args!("{}{}", record.msg(), values.0));
        Ok(())
    }

    fn is_enabled(&self, _: slog::Level) -> bool {
        is_collecting()
    }
}

struct Values(String);

impl Serializer for Values {
    fn emit_arguments(&mut self, key: Key, value: &fmt::Arguments<'_>) -> slog::Result {
        // `slog` passes the last value first.
        self.0.insert_str(0, &format!(" {key}={value}"));
        Ok(())
    }
}
