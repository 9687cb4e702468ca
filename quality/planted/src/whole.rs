//! A Raft behind the trait `Raft`, with all its optional inputs, in several designs and with planted bugs.
//!
//! It persists before it sends. It pipelines entries,
//! confirms reads by rounds of heartbeats, and sends a snapshot in one message.

mod variant;
mod message;
mod storage;
mod server;
mod leader;
mod follower;
mod inputs;

use std::sync::Arc;

use wavetank_process::{Boot, InForce, raft::RaftAdapter};
use wavetank_sim::implementation::{self, Implementation};

pub use variant::{Bug, Design, Variant};

/// Returns this variant for the simulator.
pub fn program(variant: Variant) -> Arc<dyn Implementation> {
    let replica = implementation::replica::<RaftAdapter<server::Server>>();
    let mut declaration = replica.declaration().clone();
    if variant.design == Design::OnCommit {
        declaration.semantics.configuration = InForce::WhenApplied;
    }
    let plant = move |boot: &mut Boot| variant.plant(&mut boot.options.max_message_bytes);
    crate::implementation::with_boot(replica, declaration, plant)
}
