//! Damages the files of a service.

use wavetank_process::{service::Instruction, service_branches};

use super::observe::without_numbers;
use crate::{
    cluster::{
        action::Impossible,
        event::{DAMAGED, What},
        server::SimulatedServer,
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
            world.statistics.count(service_branches::DISK_LOST);
            ("gets an empty disk".to_owned(), String::new())
        }
    };
    world.note(None, || What::File { server: server.id(), operation: DAMAGED, file, words });
    Ok(())
}
