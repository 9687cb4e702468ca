//! Acts for the operating system of a server whose process has ended: it closes and resets connections.

use std::mem;

use wavetank_process::raft_core::NodeId;

use super::SimulatedServer;
use crate::cluster::{Parcel, world::World};

impl SimulatedServer {
    /// Takes over the connections of a process that is about to end. For a halted process, they were taken over
    /// when it halted.
    pub(super) fn orphan_sockets(&mut self) {
        if self.status().hears() && self.process().is_some() {
            self.orphaned_sockets = self.inspect(|process| process.as_service()?.remains());
        }
    }

    /// Sends the last messages of the process, unless they were sent already.
    pub(super) fn send_last_messages(&mut self, world: &mut World) {
        let Some(sockets) = &mut self.orphaned_sockets else { return };
        for (to, message) in mem::take(&mut sockets.last_messages) {
            self.send_without_process(world, to, message);
        }
    }

    /// The reply to a peer's message while no process runs.
    pub(in crate::cluster) fn answer_without_process(&self, message: &[u8]) -> Option<Vec<u8>> {
        (self.orphaned_sockets.as_ref()?.answer)(message)
    }

    /// Sends a message from the server's operating system. The checks do not see it, because they
    /// expect every message to come from a running process.
    pub(in crate::cluster) fn send_without_process(&self, world: &mut World, to: NodeId, message: Vec<u8>) {
        let description = self.software.program().describe(&message);
        world.send(
            [self.id.into(), to.into()],
            Parcel::Peer(message.into()),
            description,
            Some(self.software.program()),
        );
    }
}
