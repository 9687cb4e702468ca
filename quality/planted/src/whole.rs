//! A Raft behind the trait `Raft`, with all its optional inputs, in several designs and with planted bugs.
//!
//! It pipelines entries, confirms reads by rounds of heartbeats, and sends a snapshot in one message.

mod variant;
mod message;
mod storage;
mod server;
mod leader;
mod follower;
mod inputs;
mod asynchronous;

use std::sync::Arc;

use wavetank_process::{InForce, raft::RaftAdapter};
use wavetank_sim::implementation::{self, Implementation};

pub use variant::{Bug, Design, Variant};

/// Returns this variant for the simulator. It has these settings, which are off by default:
///
/// - `learners_first`: it only makes voters of learners that have caught up.
/// - `always_pre_votes`: it holds a pre-vote before each election, and campaigns only when its timer fires.
/// - `fixed_members`: it refuses every membership change.
/// - `bug`: the name of a [`Bug`].
pub fn program(Variant { design, bug }: Variant) -> Arc<dyn Implementation> {
    let replica = match design {
        Design::Asynchronous => implementation::replica::<RaftAdapter<asynchronous::Asynchronous>>(),
        _ => implementation::replica::<RaftAdapter<server::Server>>(),
    };
    let mut declaration = replica.declaration().clone();
    if design == Design::OnCommit {
        declaration.semantics.configuration = InForce::WhenApplied;
    }
    declaration.setting("design", [format!("{design:?}")]);
    declaration.setting("bug", [bug.map_or("none".to_owned(), |bug| format!("{bug:?}"))]);
    crate::implementation::with_boot(replica, declaration, |_| ())
}
