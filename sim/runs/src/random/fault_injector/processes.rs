//! Crashes, clean shutdowns and pauses.

use wavetank_process::raft_core::NodeId;

use super::{Phase, Proof, Strike, Turn};
use wavetank_engine::cluster::action::Action;

pub(super) fn crash(_: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
    Some(restart_after(Action::Crash(server), server))
}

pub(super) fn stop(_: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
    Some(restart_after(Action::Stop(server), server))
}

pub(super) fn pause(_: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
    let end = vec![Action::Resume(server)];
    Some(Strike::Timed { actions: vec![Action::Pause(server)], end, max_timeouts: 4, proof: Proof::Resumed })
}

/// Takes a server down with this action, and restarts it later.
pub(super) fn restart_after(action: Action, server: NodeId) -> Strike {
    let end = vec![Action::Start(server)];
    Strike::Timed { actions: vec![action], end, max_timeouts: 4, proof: Proof::Elsewhere }
}
