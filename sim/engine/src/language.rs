//! The script language: steps, conditions and names, as plain data.
//!
//! This module comes before the cluster because traces contain the steps that were taken. The
//! `script` module of `wavetank-runs` plays the steps and re-exports these types.

mod names;
mod wrong_start;
mod condition;
mod step;
mod table;
mod spelling;

pub use condition::Condition;
pub use names::{ClientName, EndpointName, Kind, MAX_NAMED, Messages, RoleName, Server, TransitionName};
pub use spelling::language;
pub use step::{Change, ClientOperation, Step};
pub use table::Shrinking;
pub use wrong_start::WrongStart;
