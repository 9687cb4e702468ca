//! Names the files and file operations of a service, so that faults and scenarios can aim at them.

use wavetank_process::{raft_core::NodeId, service::Instruction, service_branches};

use crate::{
    cluster::{
        Cluster,
        action::Impossible,
        event::{DAMAGED, What},
        server::{SimulatedServer, without_numbers},
        world::World,
    },
    environment::disk::{FileDamage, SectorDisk, StoredFile},
};

/// Returns the file that is most like this path. Generated names change when a run is shrunk.
fn closest(path: &str, disk: &SectorDisk) -> Result<StoredFile, Impossible> {
    let name = |path: &str| without_numbers(path.rsplit('/').next().unwrap_or_default());
    let alike = disk.stored_files().into_iter().filter(|file| name(&file.path) == name(path));
    let likeness = |file: &StoredFile| {
        let pairs = file.path.split('/').zip(path.trim_start_matches('/').split('/'));
        let common_prefix =
            |(one, other): (&str, &str)| one.bytes().zip(other.bytes()).take_while(|(a, b)| a == b).count();
        (file.path == path, pairs.map(common_prefix).sum::<usize>())
    };
    alike.max_by_key(likeness).ok_or(Impossible::NoSuchFile)
}

pub(super) fn damage(
    damage: &FileDamage,
    server: &mut SimulatedServer,
    world: &mut World,
) -> Result<(), Impossible> {
    let id = server.id();
    let disk = &mut server.disk;
    // Damage tests nothing unless the server reads it. A file may be rewritten at each start.
    let mut watch = |file: &StoredFile, bytes, counter| {
        world
            .service
            .unseen_damage
            .push((id, Instruction::WatchDamage { path: file.path.clone(), bytes, counter }));
    };
    let (words, file) = match damage {
        FileDamage::FlippedBit(path, bit) => {
            let file = closest(path, disk)?;
            let byte = bit / 8 % disk.length(&file);
            watch(&file, byte..byte + 1, service_branches::BIT_FLIPPED);
            (disk.flip_bit(&file, *bit), file.path)
        }
        FileDamage::TruncatedFile(path, length) => {
            let file = closest(path, disk)?;
            watch(&file, 0..u64::MAX, service_branches::FILE_TRUNCATED);
            (disk.truncate(&file, *length), file.path)
        }
        FileDamage::LostDisk => {
            disk.wipe();
            world.count(service_branches::DISK_LOST);
            ("gets an empty disk".to_owned(), String::new())
        }
    };
    world.note(None, || What::File { server: server.id(), operation: DAMAGED, file, words });
    Ok(())
}

impl Cluster {
    /// Returns the names of all file operations that a service has begun on this server.
    #[doc(hidden)] // Internal.
    pub fn file_operations(&self, server: NodeId) -> &[String] {
        &self.simulated[server].file_operations
    }

    /// Returns the number of syncs that the present process of a server has begun.
    pub(crate) fn begun_syncs(&self, server: NodeId) -> u64 {
        self.simulated[server].begun_syncs()
    }

    /// Returns the path and the used length of each file that is not empty.
    pub(crate) fn stored_files(&self, server: NodeId) -> Vec<(String, u64)> {
        let disk = &self.simulated[server].disk;
        disk.stored_files().iter().map(|file| (file.path.clone(), disk.used_length(file))).collect()
    }

    /// Returns how often any server has been at the place of this server's last file operation.
    pub(crate) fn visits_of_place(&self, server: NodeId) -> u64 {
        self.world.service.places.get(&self.simulated[server].place).map_or(0, |place| place.visits)
    }

    /// Returns the number of crashes at each place that the run has reached.
    pub(crate) fn crashes_by_place(&self) -> impl Iterator<Item = (&'static str, u64)> {
        let name = |hash| service_branches::interned(&format!("{}{hash:x}", service_branches::CRASH_PLACE));
        self.world.service.places.iter().map(move |(hash, place)| (name(*hash), place.crashes))
    }

    pub(crate) fn has_tearable_append(&self, server: NodeId) -> bool {
        self.simulated[server].disk.has_tearable_append()
    }

    /// Returns the index in `file_operations` that follows the last completed operation.
    #[doc(hidden)] // Internal.
    pub fn next_file_operation(&self, server: NodeId) -> usize {
        let server = &self.simulated[server];
        let is_blocked = server.waits_for_file_operation();
        let before_blocking = server.file_operations.len().saturating_sub(usize::from(is_blocked));
        let last_ended = (0..before_blocking).rfind(|position| server.start_of_sync(*position).is_none());
        last_ended.map_or(0, |position| position + 1)
    }

    /// See [`SimulatedServer::pending_file_operation`].
    pub(crate) fn pending_file_operation(&self, server: NodeId) -> Option<usize> {
        self.simulated.of(server)?.pending_file_operation(self.now())
    }
}
