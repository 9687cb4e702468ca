//! The on-disk format of snapshots. See the [crate documentation](crate#snapshots) for the layout.
//!
//! Invariant: a single checksum covers the whole file, and the log identifies the file by that
//! checksum. A file that is torn, or was overwritten by a different snapshot, is therefore never
//! mistaken for the referenced snapshot.

use bytes::{BufMut, Bytes, BytesMut};
use raft_types::{EntryId, SnapshotMeta};

use crate::disk::{FileName, SECTOR};

const MAGIC: [u8; 4] = *b"WTS1";

/// The length of the header in bytes.
const HEADER_LEN: usize = 32;

/// The offset where the checksum's range begins: after the magic and the checksum itself.
const COVERED_FROM: usize = 8;

/// A log's reference to a snapshot, consisting of its metadata and the location of its data.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct NamedSnapshot {
    /// The snapshot's metadata.
    pub meta: SnapshotMeta,
    /// The location of the snapshot's data.
    pub place: SnapshotPlace,
}

/// The file that holds a snapshot's data, and the checksum that identifies that data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct SnapshotPlace {
    /// The slot number of the file, starting at 0.
    pub slot: u64,
    /// The checksum in the file's header.
    pub checksum: u32,
}

/// Returns the name of the snapshot file for the given slot.
pub fn snapshot_file(slot: u64) -> FileName {
    FileName::from(format!("snapshot.{slot}").as_str())
}

/// The largest piece in which a snapshot is written or read, in bytes. While the disk is busy with
/// a piece, the log has to wait.
const MAX_PIECE: u64 = 1 << 20;

/// The length of the piece that begins at this offset. The first pieces are short, so that even
/// small snapshots have several, and every test covers crashes between two pieces.
pub(crate) fn piece_at(offset: u64) -> u64 {
    offset.clamp(SECTOR, MAX_PIECE)
}

/// Returns the first piece of the file for a snapshot of everything up to `last`, and the file's
/// checksum. The bytes in this piece are removed from `snapshot`. The rest is written to the file
/// unchanged. `checksum` is that of the whole snapshot.
pub(crate) fn begin(last: EntryId, snapshot: &mut Bytes, checksum: u32) -> (Bytes, u32) {
    let mut file = BytesMut::with_capacity(SECTOR as usize);
    file.put_slice(&MAGIC);
    file.put_u32_le(0);
    file.put_u64_le(snapshot.len() as u64);
    file.put_u64_le(last.term.0);
    file.put_u64_le(last.index.0);
    let mut covered = crc32fast::Hasher::new();
    covered.update(&file[COVERED_FROM..]);
    covered.combine(&crc32fast::Hasher::new_with_initial_len(checksum, snapshot.len() as u64));
    let checksum = covered.finalize();
    file[4..8].copy_from_slice(&checksum.to_le_bytes());
    file.put_slice(&snapshot.split_to(snapshot.len().min(piece_at(0) as usize - HEADER_LEN)));
    (file.freeze(), checksum)
}

/// Returns the snapshot that the log names, if this file holds all of it. A file may be longer than
/// its snapshot, because it may have held another one before.
pub(crate) fn decode(file: &Bytes, named: &NamedSnapshot) -> Option<Bytes> {
    let header = file.get(..HEADER_LEN)?;
    let number = |at: usize| header[at..].first_chunk().map(|bytes| u64::from_le_bytes(*bytes));
    let end = HEADER_LEN.checked_add(usize::try_from(number(8)?).ok()?)?;
    let covered = file.get(COVERED_FROM..end)?;
    let checksum = crc32fast::hash(covered);
    let last = EntryId::new(number(16)?, number(24)?);
    let is_named = header[..4] == MAGIC
        && header[4..8] == checksum.to_le_bytes()
        && (checksum, last) == (named.place.checksum, named.meta.last);
    is_named.then(|| file.slice(HEADER_LEN..end))
}

#[cfg(test)]
mod tests {
    use raft_types::{NodeId, SnapshotHandle, configuration::Configuration};

    use super::*;

    /// The whole file.
    fn encode(last: EntryId, snapshot: &'static [u8]) -> (Bytes, u32) {
        let mut rest = Bytes::from_static(snapshot);
        let (first, checksum) = begin(last, &mut rest, crc32fast::hash(snapshot));
        ([first, rest].concat().into(), checksum)
    }

    fn named(last: EntryId, checksum: u32) -> NamedSnapshot {
        let configuration = Configuration::of_voters(NodeId::new(1));
        let meta = SnapshotMeta { last, configuration, handle: SnapshotHandle(0) };
        NamedSnapshot { meta, place: SnapshotPlace { slot: 0, checksum } }
    }

    /// The example on the crate's page. Authors of other decoders rely on it.
    #[test]
    fn the_layout_is_pinned() {
        let (file, checksum) = encode(EntryId::new(300, 5), b"abc");
        let expected = [
            &[0x57, 0x54, 0x53, 0x31][..],
            &checksum.to_le_bytes(),
            &[3, 0, 0, 0, 0, 0, 0, 0, 0x2c, 1, 0, 0, 0, 0, 0, 0, 5, 0, 0, 0, 0, 0, 0, 0],
            b"abc",
        ];
        assert_eq!(file, expected.concat());
        assert_eq!(checksum, crc32fast::hash(&file[8..]));
    }

    #[test]
    fn only_the_named_snapshot_is_read_and_only_if_it_is_whole() {
        let last = EntryId::new(3, 5);
        let (file, checksum) = encode(last, b"state");
        assert_eq!(decode(&file, &named(last, checksum)), Some(Bytes::from_static(b"state")));
        assert_eq!(decode(&file, &named(EntryId::new(2, 5), checksum)), None, "of another entry");
        assert_eq!(decode(&file, &named(last, checksum ^ 1)), None, "another one of the same entry");
        let longer = Bytes::from([&file[..], b"remains of a longer one"].concat());
        assert_eq!(decode(&longer, &named(last, checksum)), Some(Bytes::from_static(b"state")));
        for len in 0..file.len() {
            assert_eq!(decode(&file.slice(..len), &named(last, checksum)), None, "cut to {len} bytes");
        }
        for bit in 0..8 * file.len() {
            let mut damaged = file.to_vec();
            damaged[bit / 8] ^= 1 << (bit % 8);
            assert_eq!(decode(&damaged.into(), &named(last, checksum)), None, "bit {bit}");
        }
    }
}
