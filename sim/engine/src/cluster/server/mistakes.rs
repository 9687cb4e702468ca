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

use wavetank_process::{OperatorMistake, raft_core::NodeId};

use super::{SimulatedServer, software::Founders};
use crate::{
    checking::facts::InternalFact,
    cluster::{
        Cluster,
        action::{Impossible, WrongStart, possible},
        world::World,
    },
    environment::{disk::SectorDisk, order::sorted_by_key},
};

/// The disks that an operator has set aside.
#[derive(Clone, Default)]
pub(super) struct DiskCopies {
    backup: Option<SectorDisk>,
    /// The server's own disk and founding members, until a mistake is corrected.
    before_mistake: Option<(SectorDisk, Founders)>,
    /// The server that has first written its present disk, if a mistake has copied that disk.
    origin: Option<NodeId>,
}

impl DiskCopies {
    pub(super) fn is_empty(&self) -> bool {
        self.backup.is_none() && self.before_mistake.is_none()
    }
}

impl Cluster {
    /// Makes a mistake with a server that is off. The mistake takes effect when the server starts.
    pub(in crate::cluster) fn make_mistake(
        &mut self,
        id: NodeId,
        mistake: &WrongStart,
    ) -> Result<(), Impossible> {
        let (server, world) = self.server_mut(id)?;
        server.ensure_off(world)?;
        let mut origin = None;
        let disk = match mistake {
            WrongStart::EmptyDisk => Some(SectorDisk::new(world.options.disk.clone())),
            WrongStart::OldDisk => Some(server.disk_copies.backup.clone().ok_or(Impossible::NoBackup)?),
            WrongStart::DiskOf(other) => {
                let disk = self.server_mut(*other)?.0.copy_of_disk();
                possible(disk.file_lengths().any(|length| 0 < length), Impossible::NoMistake)?;
                origin = self.simulated[*other].disk_copies.origin.or(Some(*other));
                Some(disk)
            }
            WrongStart::Founders(founders) => {
                founders.iter().try_for_each(|founder| self.server_mut(*founder).map(drop))?;
                None
            }
        };
        let (server, world) = self.server_mut(id)?;
        let own_founders = server.software.founders();
        let founders = match mistake {
            WrongStart::Founders(voters) => {
                (sorted_by_key(voters.clone(), |id| id.number().into()), Vec::new())
            }
            _ => own_founders.clone(),
        };
        let is_other_disk = disk.as_ref().is_some_and(|disk| !disk.reads_like(&server.disk));
        let has_other_founders = founders != own_founders && !founders.0.is_empty();
        possible(is_other_disk || has_other_founders, Impossible::NoMistake)?;
        let own_disk = match disk {
            Some(disk) => {
                server.disk_copies.origin = origin;
                server.disk.exchange(disk)
            }
            None => server.disk.clone(),
        };
        server.software.set_founders(founders);
        server.disk_copies.before_mistake.get_or_insert((own_disk, own_founders));
        // A server that gets its own disk back from another one cannot notice that it was copied.
        let kind = if origin == Some(id) { OperatorMistake::OldDisk } else { mistake.kind() };
        let is_allowed = kind == OperatorMistake::EmptyDisk
            && server.software.declared().setup.allows_empty_rejoin
            && !world.latest_members().contains(id);
        world.tell(id, InternalFact::Mistaken { kind, is_allowed });
        server.audit_afresh(world);
        Ok(())
    }
}

impl SimulatedServer {
    pub(super) fn back_up(&mut self) {
        self.disk_copies.backup = Some(self.copy_of_disk());
    }

    /// Whether an operator's mistake with this server is not corrected.
    pub(super) fn is_mistaken(&self) -> bool {
        self.disk_copies.before_mistake.is_some()
    }

    /// Gives a server that is off its own disk and founding members back. This is impossible once
    /// the server has taken part: its own disk lacks what the server has promised since.
    pub(super) fn correct(&mut self, world: &mut World) -> Result<(), Impossible> {
        possible(self.is_mistaken(), Impossible::NoMistakeMade)?;
        possible(world.checker.is_bystander(self.id), Impossible::HasTakenPart)?;
        self.ensure_off(world)?;
        if let Some((disk, founders)) = self.disk_copies.before_mistake.take() {
            self.disk.exchange(disk);
            self.disk_copies.origin = None;
            self.software.set_founders(founders);
        }
        world.tell(self.id, InternalFact::Corrected);
        self.audit_afresh(world);
        Ok(())
    }
}
