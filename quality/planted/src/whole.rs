//! A Raft behind the trait `Raft`, with all its optional inputs, in several designs and with planted bugs.
//!
//! It persists before it sends, and a membership change takes effect when it is appended. It pipelines
//! entries, confirms reads by rounds of heartbeats, and sends a snapshot in one message.

mod variant;
mod message;
mod storage;
mod server;
mod leader;
mod follower;
mod inputs;

use std::sync::Arc;

use wavetank_process::raft::RaftAdapter;
use wavetank_sim::implementation::{self, Implementation};

pub use variant::{Bug, Design, Variant};

/// Returns this variant for the simulator.
pub fn program(variant: Variant) -> Arc<dyn Implementation> {
    let replica = implementation::replica::<RaftAdapter<server::Server>>();
    crate::implementation::with_boot(replica, move |boot| variant.plant(&mut boot.options.max_message_bytes))
}
