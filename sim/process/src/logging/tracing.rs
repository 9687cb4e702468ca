//! Captures events from the `tracing` crate.

use std::{
    fmt::{self, Write as _},
    sync::LazyLock,
};

use tracing_core::{
    Dispatch, Event, Field, Metadata, Subscriber,
    dispatcher::{self, DefaultGuard},
    field::Visit,
    span::{Attributes, Id, Record},
};

use super::{Level, write};

struct Collector;

/// Sends the events of this thread here, and to no other subscriber, until the guard is dropped.
pub(super) fn subscribe() -> DefaultGuard {
    // All traces share one dispatcher. Creating a dispatcher is slow: `tracing` then asks again for
    // every place in the code whether its events are wanted.
    static COLLECTOR: LazyLock<Dispatch> = LazyLock::new(|| Dispatch::new(Collector));
    dispatcher::set_default(&COLLECTOR)
}

impl Subscriber for Collector {
    fn enabled(&self, _: &Metadata<'_>) -> bool {
        true
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, event: &Event<'_>) {
        let metadata = event.metadata();
        let level = match *metadata.level() {
            tracing_core::Level::ERROR => Level::Error,
            tracing_core::Level::WARN => Level::Warn,
            tracing_core::Level::INFO => Level::Info,
            tracing_core::Level::DEBUG => Level::Debug,
            tracing_core::Level::TRACE => Level::Trace,
        };
        let mut fields = Fields::default();
        event.record(&mut fields);
        let Fields { target, message, values } = fields;
        let target = target.as_deref().unwrap_or(metadata.target());
        write(level, target, format_args!("{message}{values}"));
    }

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

/// The fields of an event, as text.
#[derive(Default)]
struct Fields {
    /// The target, if the event is a line of the crate `log` that the bridge `tracing-log` has
    /// passed on.
    target: Option<String>,
    message: String,
    values: String,
}

impl Visit for Fields {
    fn record_str(&mut self, field: &Field, value: &str) {
        match field.name() {
            "log.target" => self.target = Some(value.to_owned()),
            "message" => self.message.push_str(value),
            _ => self.record_debug(field, &value),
        }
    }

    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        match field.name() {
            "message" => write!(self.message, "{value:?}"),
            name if name.starts_with("log.") => Ok(()),
            name => write!(self.values, " {name}={value:?}"),
        }
        .expect("a string takes everything");
    }
}
