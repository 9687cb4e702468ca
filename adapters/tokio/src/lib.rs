//! Runs Rafts on [`tokio`] in the simulator, with their tasks, timers and network layer:
//! [`Tokio`]. The page `docs/tokio.md` shows how to begin.
//!
//! An [`Application`] says how a server starts, how it answers the calls of other servers, and what
//! the checks see of it. tokio runs below it as usual, except that
//!
//! - its clock stands still, and the simulator lets time pass: see `host.rs`;
//! - libraries get the server's time and random numbers from the system: see `system.rs`;
//! - tasks that send messages run before those that write files: see `order.rs`;
//! - [calls](Network::call) travel as messages of the simulator.

mod system;
mod panics;
mod order;
mod host;
mod network;
mod saved;
mod application;
mod server;

pub use application::{Application, Settings, apply};
pub use network::{Answer, Network, Unanswered};
pub use saved::Saved;
pub use server::Tokio;
pub use wavetank_process as process;
pub use wavetank_store::Kv;
