//! Runs a [`Process`](wavetank_process::Process) on real sockets, files and clocks. The same
//! process can be tested in the simulator.
//!
//! This crate is internal to wavetank, and changes without notice.
//!
//! This crate is not covered by simulation, so it is kept as small as possible. All decisions are
//! made by the process; this crate only handles its messages, disk requests and deadlines. To be
//! correct, it must uphold the [process](wavetank_process) contract:
//!
//! - Inputs are delivered one at a time. All outputs of an input are executed, in order, before the
//!   next input is delivered.
//! - Disk results are accurate: [`disk`] reports a sync as complete only after the operating system
//!   has done so, and the first disk failure terminates the process.
//! - Messages may be lost, so queues are bounded and drop messages instead of blocking. However,
//!   messages are never fabricated, and each one comes from its stated sender; see [`network`].
//! - The clock is monotonic, and a deadline never fires early.
//!
//! [`node`] wires these components together.

pub mod disk;
pub mod users;
pub mod network;
pub mod node;

pub use network::{GreetingPolicy, Network, Tls};
pub use node::{Node, Service};
/// Re-exported because [`Tls`] contains `rustls` configuration types.
#[doc(no_inline)]
pub use rustls;
pub use users::Users;
