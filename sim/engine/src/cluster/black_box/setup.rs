//! Decides when a server calls the function that prepares a cluster.
//!
//! The setup is not a step of the run. If it were, the shrinker could remove it, and blame the
//! service for the result.

use std::sync::Arc;

use wavetank_process::{raft_core::NodeId, service::Instruction};

use crate::cluster::{black_box_state::Setup, position, server::SimulatedServer, world::World};

/// An election timeout is divided into this many turns. Each turn has at most one setup attempt.
const TURNS_PER_TIMEOUT: u64 = 4;

fn present_turn(server: NodeId, world: &World) -> u64 {
    world.now().0 * TURNS_PER_TIMEOUT / world.observed[server].election_timeout.0
}

pub(super) fn announce_result(server: &mut SimulatedServer, world: &World) {
    if world.service.setup == Setup::Done {
        server.instruct(Instruction::Serve(Arc::clone(&world.service.setup_result)));
    }
}

impl Setup {
    /// Lets this server attempt the setup if it is the next founder in the rotation, or if that
    /// founder has made no attempt for an election timeout.
    pub(super) fn offered_to(self, server: &mut SimulatedServer, world: &World) -> Self {
        let Self::Wanted { turn, failures } = self else { return self };
        let Some(waited) = present_turn(server.id(), world).checked_sub(turn) else { return self };
        let is_next = failures % world.options.voters == position(server.id()) as u64;
        if !is_next && waited < TURNS_PER_TIMEOUT || !server.is_ready() || server.is_terminating() {
            return self;
        }
        server.instruct(Instruction::SetUp);
        Self::Running { server: server.id(), failures }
    }

    /// Ends the attempt of this server, if it is making one.
    pub(super) fn failed_on(self, failed: NodeId, world: &World) -> Self {
        match self {
            Self::Running { server, failures } if server == failed => {
                Self::Wanted { turn: present_turn(server, world) + 1, failures: failures + 1 }
            }
            _ => self,
        }
    }
}
