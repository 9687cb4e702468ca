//! Operator errors, in which a server is started with the wrong disk or the wrong initial members.
//!
//! Raft makes no guarantees after such an error, so the simulator accepts either of two outcomes:
//!
//! - The server refuses to serve by halting or panicking. The operator can then
//!   [correct](SimulatedServer::correct) the error, and the run continues normally.
//! - The server participates in the cluster, and no acknowledged data is lost.
//!
//! Until the error is corrected, the checks only look for such data loss.
//!
//! If an implementation declares that it [detects](wavetank_process::Semantics::notices) an error,
//! the server must refuse to serve.

use std::mem;

use wavetank_process::{OperatorMistake, raft_core::NodeId};

use super::SimulatedServer;
use crate::{
    checking::{checks::ObservedServer, names},
    cluster::{
        Cluster,
        action::{Impossible, WrongStart, possible},
        world::World,
    },
    environment::{disk::SectorDisk, order::sorted_by_key},
};

/// The disk and the founding members that a server had before its operator made a mistake.
#[derive(Clone)]
pub(super) struct BeforeMistake {
    disk: SectorDisk,
    voters: Vec<NodeId>,
    learners: Vec<NodeId>,
}

impl Cluster {
    /// Makes a mistake with a server that is off. The mistake takes effect when the server starts.
    pub(in crate::cluster) fn make_mistake(
        &mut self,
        id: NodeId,
        mistake: &WrongStart,
    ) -> Result<(), Impossible> {
        let (server, world) = self.server(id)?;
        server.ensure_off(world)?;
        let disk = match mistake {
            WrongStart::EmptyDisk => Some(SectorDisk::new(world.options.disk.clone())),
            WrongStart::OldDisk => Some(server.backup.clone().ok_or(Impossible::NoBackup)?),
            WrongStart::DiskOf(other) => {
                let disk = self.server(*other)?.0.copy_of_disk();
                possible(disk.file_lengths().any(|length| 0 < length), Impossible::NoMistake)?;
                Some(disk)
            }
            WrongStart::Founders(founders) => {
                founders.iter().try_for_each(|founder| self.server(*founder).map(drop))?;
                None
            }
        };
        let (server, world) = self.server(id)?;
        let (mut voters, mut learners) = (server.boot.voters.clone(), server.boot.learners.clone());
        if let WrongStart::Founders(founders) = mistake {
            voters = sorted_by_key(founders.clone(), |id| id.number().into());
            learners = Vec::new();
        }
        let is_other_disk = disk.as_ref().is_some_and(|disk| !disk.reads_like(&server.disk));
        let has_other_founders = (&voters, &learners) != (&server.boot.voters, &server.boot.learners);
        possible(is_other_disk || has_other_founders && !voters.is_empty(), Impossible::NoMistake)?;
        let own_disk = match disk {
            Some(disk) => server.disk.exchange(disk),
            None => server.disk.clone(),
        };
        let own_voters = mem::replace(&mut server.boot.voters, voters);
        let own_learners = mem::replace(&mut server.boot.learners, learners);
        server.before_mistake.get_or_insert(BeforeMistake {
            disk: own_disk,
            voters: own_voters,
            learners: own_learners,
        });
        world.mistakes.entry(id).or_default().kinds.insert(mistake.kind());
        server.audit_afresh(world);
        Ok(())
    }

    /// A server with a mistake that was not corrected. Raft promises no recovery then.
    pub(crate) fn mistaken_server(&self) -> Option<NodeId> {
        self.world.mistakes.keys().next().copied()
    }

    /// Whether a server was started with a mistake, and has not taken part so far.
    pub(crate) fn is_bystander(&self, server: NodeId) -> bool {
        self.world.is_bystander(server)
    }
}

impl SimulatedServer {
    /// Gives a server that is off its own disk and founding members back. This is impossible once
    /// the server has taken part: its own disk lacks what the server has promised since.
    pub(super) fn correct(&mut self, world: &mut World) -> Result<(), Impossible> {
        possible(self.before_mistake.is_some(), Impossible::NoMistakeMade)?;
        possible(world.is_bystander(self.id), Impossible::HasTakenPart)?;
        self.ensure_off(world)?;
        if let Some(BeforeMistake { disk, voters, learners }) = self.before_mistake.take() {
            self.disk.exchange(disk);
            (self.boot.voters, self.boot.learners) = (voters, learners);
        }
        world.mistakes.remove(&self.id);
        self.audit_afresh(world);
        Ok(())
    }

    /// The server takes part: it promises something, leads, or answers a client. This is a
    /// violation if its implementation declares that it notices the mistake with which the server
    /// was started.
    pub(super) fn take_part(&self, world: &mut World) {
        let Some(mistake) = world.mistakes.get_mut(&self.id) else { return };
        if mem::replace(&mut mistake.has_taken_part, true) {
            return;
        }
        let ObservedServer { id, semantics, .. } = &world.observed[self.id];
        if let Some(mistake) = mistake.kinds.intersection(&semantics.notices).next() {
            let message = format!(
                "{id} was started with {} and participated in the cluster. Its implementation declares that \
                 it detects this error, so it must refuse to serve",
                words(*mistake)
            );
            self.violate(world, names::OPERATOR_MISTAKE, message);
        }
    }
}

fn words(mistake: OperatorMistake) -> &'static str {
    match mistake {
        OperatorMistake::EmptyDisk => "an empty disk",
        OperatorMistake::OldDisk => "an older copy of its disk",
        OperatorMistake::OtherDisk => "another server's disk",
        OperatorMistake::OtherFounders => "the wrong initial members",
    }
}
