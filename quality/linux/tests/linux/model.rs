//! Tests of the model alone. Their expectations come from Linux's manual pages.

pub(crate) mod alone;
mod wire;
mod streams;
mod timeouts;
mod endings;
mod datagrams;
mod waiting;
mod forecasts;
mod server;
mod arbitrary;
