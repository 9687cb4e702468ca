//! Frames, the on-disk format of log records. See the [crate documentation](crate#format) for the
//! layout.
//!
//! Invariant: a single checksum covers the whole frame, so a torn write never produces a valid
//! frame.

use bytes::Bytes;
use postcard::ser_flavors::Flavor;
use raft_types::{HardState, LogIndex, LogSlice};

use crate::{disk::SECTOR, snapshot_file::NamedSnapshot, values::ValueChange};

const MAGIC: [u8; 4] = *b"WTL2";

/// The length of the header in bytes.
const HEADER_LEN: usize = 32;

/// The offset where the checksum's range begins: after the magic and the checksum itself.
const COVERED_FROM: usize = 8;

/// The contents of one write: the full hard state, the commit index, and any new snapshot or
/// entries.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Record {
    /// The new term and vote.
    pub hard_state: HardState,
    /// The new commit index. It is never past the end of the log, but may be before its start.
    pub commit: LogIndex,
    /// A new snapshot. If the record has no entries, the log is unchanged and must contain the
    /// snapshot's last entry. If the record has entries, the snapshot replaces the log and the
    /// entries follow its last entry.
    pub snapshot: Option<NamedSnapshot>,
    /// Entries that replace the log from their first index onwards. The log must contain the entry
    /// that precedes them. An empty slice truncates the log after that entry.
    pub entries: Option<LogSlice>,
}

/// A frame with a valid checksum. It need not continue the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Frame<'a> {
    /// The checksum. The next frame has it as its `chain`.
    pub(crate) checksum: u32,
    /// The checksum of the frame before this one. 0 in the first frame of a file.
    pub(crate) chain: u32,
    /// The number of the frame in the log, from 1. Counting continues from file to file.
    pub(crate) number: u64,
    /// The offset below which everything was known to be durable when the frame was written.
    pub(crate) durable_before: u64,
    /// The encoded record.
    pub(crate) body: &'a [u8],
}

impl<'a> Frame<'a> {
    /// Parses the frame at the start of `bytes`. Its padding is ignored and may be missing.
    pub(crate) fn parse(mut bytes: &'a [u8]) -> Option<Self> {
        let magic: [u8; 4] = take(&mut bytes)?;
        if magic != MAGIC {
            return None;
        }
        let checksum = u32::from_le_bytes(take(&mut bytes)?);
        let covered = bytes;
        let len = u32::from_le_bytes(take(&mut bytes)?);
        let chain = u32::from_le_bytes(take(&mut bytes)?);
        let number = u64::from_le_bytes(take(&mut bytes)?);
        let durable_before = u64::from_le_bytes(take(&mut bytes)?);
        let body = bytes.get(..usize::try_from(len).ok()?)?;
        let covered = &covered[..HEADER_LEN - COVERED_FROM + body.len()];
        (crc32fast::hash(covered) == checksum).then_some(Self {
            checksum,
            chain,
            number,
            durable_before,
            body,
        })
    }

    /// The length of the frame in the file, including its padding.
    pub(crate) fn padded_len(&self) -> u64 {
        ((HEADER_LEN + self.body.len()) as u64).next_multiple_of(SECTOR)
    }

    /// Decodes the record in the body, and the changes of values after it.
    ///
    /// # Errors
    /// When the body is not exactly that.
    pub(crate) fn record(&self) -> Result<(Record, Vec<ValueChange>), postcard::Error> {
        let (record, rest) = postcard::take_from_bytes(self.body)?;
        if rest.is_empty() {
            return Ok((record, Vec::new()));
        }
        match postcard::take_from_bytes(rest) {
            Ok((Some(changes), [])) => Ok((record, changes)),
            Ok(_) | Err(_) => Err(postcard::Error::DeserializeBadEncoding),
        }
    }
}

/// Splits the first `N` bytes off.
fn take<const N: usize>(bytes: &mut &[u8]) -> Option<[u8; N]> {
    let (head, rest) = bytes.split_first_chunk()?;
    *bytes = rest;
    Some(*head)
}

/// A complete frame with its padding.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Encoded {
    pub(crate) bytes: Bytes,
    pub(crate) checksum: u32,
}

/// Encodes a record and changes of values as a frame. If it is too large, the error is the length of its body.
pub(crate) fn encode(
    record: &Record,
    changes: &[ValueChange],
    chain: u32,
    number: u64,
    durable_before: u64,
) -> Result<Encoded, u64> {
    // Most frames take one sector.
    let mut header = Vec::with_capacity(SECTOR as usize);
    header.resize(HEADER_LEN, 0);
    let mut frame =
        postcard::serialize_with_flavor(record, Growing(header)).expect("a record in memory has an encoding");
    if !changes.is_empty() {
        frame = postcard::to_extend(&Some(changes), frame).expect("names and bytes have an encoding");
    }
    let len = frame.len() - HEADER_LEN;
    let len = u32::try_from(len).map_err(|_| len as u64)?;
    frame[8..12].copy_from_slice(&len.to_le_bytes());
    frame[12..16].copy_from_slice(&chain.to_le_bytes());
    frame[16..24].copy_from_slice(&number.to_le_bytes());
    frame[24..32].copy_from_slice(&durable_before.to_le_bytes());
    let checksum = crc32fast::hash(&frame[COVERED_FROM..]);
    frame[..4].copy_from_slice(&MAGIC);
    frame[4..8].copy_from_slice(&checksum.to_le_bytes());
    let padding = frame.len().next_multiple_of(SECTOR as usize) - frame.len();
    // In a test build, `resize` would write one byte at a time.
    frame.extend_from_slice(&[0; SECTOR as usize][..padding]);
    Ok(Encoded { bytes: frame.into(), checksum })
}

/// A frame while it is encoded.
struct Growing(Vec<u8>);

impl Flavor for Growing {
    type Output = Vec<u8>;

    #[inline]
    fn try_push(&mut self, byte: u8) -> postcard::Result<()> {
        self.0.push(byte);
        Ok(())
    }

    #[inline]
    fn try_extend(&mut self, bytes: &[u8]) -> postcard::Result<()> {
        match bytes {
            // Most numbers take one byte, for which a call of `memcpy` is slow.
            [byte] => self.0.push(*byte),
            _ => self.0.extend_from_slice(bytes),
        }
        Ok(())
    }

    fn finalize(self) -> postcard::Result<Vec<u8>> {
        Ok(self.0)
    }
}

#[cfg(test)]
mod tests {
    use raft_types::{Configuration, Entry, EntryId, NodeId, Payload, SnapshotHandle, SnapshotMeta, Term};

    use super::*;
    use crate::snapshot_file::SnapshotPlace;

    fn record() -> Record {
        let entries = vec![
            Entry { term: Term(7), payload: Payload::Noop },
            Entry { term: Term(300), payload: Payload::Command(Bytes::from_static(b"x=1")) },
        ];
        Record {
            hard_state: HardState::recovered(Term(300), NodeId::new(2)),
            commit: LogIndex(4),
            snapshot: Some(NamedSnapshot {
                meta: SnapshotMeta {
                    last: EntryId::new(7, 4),
                    configuration: Configuration::of_voters([1, 2, 3].into_iter().filter_map(NodeId::new)),
                    handle: SnapshotHandle(4),
                },
                place: SnapshotPlace { slot: 1, checksum: 0x0102_0304 },
            }),
            entries: Some(LogSlice::new(EntryId::new(7, 4), entries).unwrap()),
        }
    }

    /// The example on the crate's page. Authors of other decoders rely on it.
    #[test]
    fn the_layout_is_pinned() {
        let header = [
            [0x57, 0x54, 0x4c, 0x32, 0xc4, 0xd7, 0x21, 0x55, 0x23, 0x00, 0x00, 0x00, 0xdd, 0xcc, 0xbb, 0xaa],
            [0x09, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00, 0x04, 0x00, 0x00, 0x00, 0x00, 0x00, 0x00],
        ];
        let body = [
            0xac, 0x02, 0x01, 0x02, 0x04, 0x01, 0x07, 0x04, 0x03, 0x01, 0x02, 0x03, 0x00, 0x00, 0x00, 0x00,
            0x04, 0x01, 0x84, 0x86, 0x88, 0x08, 0x01, 0x07, 0x04, 0x02, 0x07, 0x00, 0xac, 0x02, 0x01, 0x03,
            0x78, 0x3d, 0x31,
        ];
        let mut expected = [header.as_flattened(), &body].concat();
        expected.resize(512, 0);
        let encoded = encode(&record(), &[], 0xaabb_ccdd, 9, 1024).unwrap();
        assert_eq!(encoded, Encoded { bytes: expected.into(), checksum: 0x5521_d7c4 });
    }

    #[test]
    fn a_frame_is_parsed_as_it_was_written() {
        let encoded = encode(&record(), &[], 5, 6, 512).unwrap();
        let frame = Frame::parse(&encoded.bytes).unwrap();
        let Frame { checksum, chain, number, durable_before, body: _ } = frame;
        assert_eq!((checksum, chain, number, durable_before), (encoded.checksum, 5, 6, 512));
        assert_eq!(frame.padded_len(), 512);
        assert_eq!(frame.record(), Ok((record(), Vec::new())));
    }

    #[test]
    fn a_frame_that_fills_its_sector_has_no_padding() {
        let command = |len| Record {
            entries: Some(
                LogSlice::new(
                    EntryId::ORIGIN,
                    vec![Entry { term: Term(1), payload: Payload::Command(vec![7; len].into()) }],
                )
                .unwrap(),
            ),
            ..Record { hard_state: HardState::default(), commit: LogIndex(0), snapshot: None, entries: None }
        };
        let full = (1..512).find(|&len| {
            let bytes = encode(&command(len), &[], 0, 1, 0).unwrap().bytes;
            bytes.len() == 1024
        });
        let full = full.expect("some command needs a second sector") - 1;
        let bytes = encode(&command(full), &[], 0, 1, 0).unwrap().bytes;
        assert_eq!((bytes.len(), bytes[511]), (512, 7));
        assert_eq!(Frame::parse(&bytes).unwrap().padded_len(), 512);
    }

    #[test]
    fn a_body_must_end_where_its_record_does() {
        let encoded = encode(&record(), &[], 5, 6, 512).unwrap();
        let frame = Frame::parse(&encoded.bytes).unwrap();
        let longer = [frame.body, &[0]].concat();
        assert!(Frame { body: &longer, ..frame }.record().is_err());
        let shorter = &frame.body[..frame.body.len() - 1];
        assert!(Frame { body: shorter, ..frame }.record().is_err());
    }
}
