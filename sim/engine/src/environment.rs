//! The simulated environment in which servers run: [`time`], random decisions ([`choices`]), the
//! [`network`], [disks](disk) and [clocks](clock).
//!
//! It also includes the [clients](client), which send commands to a state machine such as the
//! built-in [key-value store](kv).

pub mod time;
pub mod lookup;
pub mod order;
pub(crate) mod shared;
pub(crate) mod per_server;
pub mod choices;
pub mod odds;
pub mod network;
pub mod disk;
pub mod clock;
pub mod client;

pub use wavetank_store as kv;
