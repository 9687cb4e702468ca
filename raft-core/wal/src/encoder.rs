//! Encodes records as frames. This is the inverse of [`recover`](crate::recover).

use bytes::Bytes;
use raft_types::{EntryId, HardState, LogIndex, LogSlice, LogSliceError};

use crate::{
    frame::{self, Record},
    log_state::{LogState, Misfit, Uncovered},
    recovery::Contents,
    snapshot_file::NamedSnapshot,
    values::{self, ValueChange, Values},
};

/// Encodes a log one frame at a time, and tracks where the next frame belongs.
///
/// Invariant: [`recover`](crate::recover) accepts the file if it ends after any complete frame.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Encoder {
    /// The offset of the next frame, a multiple of the sector size.
    end: u64,
    next_number: u64,
    /// The first frame of the other file gets at least this number. It is higher than the number of
    /// every frame that was in either file when the log was opened.
    next_first_number: u64,
    /// The checksum of the last frame.
    chain: u32,
    state: LogState,
    values: Values,
    /// What the next record changes in the values.
    changes: Vec<ValueChange>,
}

impl Default for Encoder {
    /// Starts an empty log.
    fn default() -> Self {
        Self::continuing(&Contents::default())
    }
}

/// An encoded frame and its position.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EncodedFrame {
    /// The frame's sequence number in the log, starting at 1.
    pub number: u64,
    /// The frame's byte offset in its file. This is a multiple of [`SECTOR`](crate::SECTOR).
    pub offset: u64,
    /// The frame, padded to a multiple of [`SECTOR`](crate::SECTOR).
    pub bytes: Bytes,
}

impl EncodedFrame {
    /// Returns the offset of the next frame.
    pub fn end(&self) -> u64 {
        self.offset + self.bytes.len() as u64
    }
}

impl Encoder {
    /// Creates an encoder that appends to a log with the given contents.
    pub fn continuing(contents: &Contents) -> Self {
        let Contents { state, values, end, next_number, next_first_number, chain, .. } = contents;
        Self {
            end: *end,
            next_number: *next_number,
            next_first_number: *next_first_number,
            chain: *chain,
            state: state.clone(),
            values: values.clone(),
            changes: Vec::new(),
        }
    }

    /// Term and vote as of the last frame.
    pub(crate) fn hard_state(&self) -> HardState {
        self.state.hard_state
    }

    /// The commit index as of the last frame.
    pub(crate) fn commit(&self) -> LogIndex {
        self.state.commit
    }

    /// The snapshot as of the last frame.
    pub(crate) fn snapshot(&self) -> Option<&NamedSnapshot> {
        self.state.snapshot.as_ref()
    }

    /// Makes the next record set a value, or remove it.
    pub(crate) fn set_value(&mut self, name: String, content: Option<Bytes>) {
        self.changes.push((name, content));
    }

    /// Encodes the next frame. `durable_before` is the offset below which the file is known to be
    /// durable.
    ///
    /// # Errors
    /// Returns an error if recovery would reject the record. The encoder is left unchanged.
    ///
    /// # Panics
    /// Panics if `durable_before` is past the end of the file.
    pub fn encode(&mut self, record: &Record, durable_before: u64) -> Result<EncodedFrame, EncodeError> {
        assert!(
            durable_before <= self.end,
            "{durable_before} bytes are durable, but the file has only {}",
            self.end
        );
        let last = self.state.last_after(record)?;
        if last.index < record.commit {
            return Err(EncodeError::CommitBeyondLog { commit: record.commit, last });
        }
        record.entries.as_ref().map_or(Ok(()), LogSlice::check_order)?;
        let encoded = frame::encode(record, &self.changes, self.chain, self.next_number, durable_before)
            .map_err(|len| EncodeError::TooLarge { len })?;
        self.state.apply(record)?;
        values::apply(&mut self.values, std::mem::take(&mut self.changes));
        let frame = EncodedFrame { number: self.next_number, offset: self.end, bytes: encoded.bytes };
        self.advance(&frame, encoded.checksum);
        Ok(frame)
    }

    /// Moves the log to the other file, dropping the entries up to `to`. Returns the first frame of
    /// that file, which contains the entire remaining log. All later frames also belong in that
    /// file.
    ///
    /// # Errors
    /// Returns an error if no snapshot covers the entries. The encoder is left unchanged.
    pub fn compact(&mut self, to: LogIndex) -> Result<EncodedFrame, CompactError> {
        let record = self.state.compacted(to)?;
        let number = self.next_number.max(self.next_first_number);
        let values = values::all(&self.values);
        let encoded =
            frame::encode(&record, &values, 0, number, 0).map_err(|len| CompactError::TooLarge { len })?;
        self.state = LogState::begin(&record).expect("what is left of a log is a log");
        let frame = EncodedFrame { number, offset: 0, bytes: encoded.bytes };
        self.advance(&frame, encoded.checksum);
        Ok(frame)
    }

    fn advance(&mut self, frame: &EncodedFrame, checksum: u32) {
        self.end = frame.end();
        self.next_number = frame.number.saturating_add(1);
        self.chain = checksum;
    }
}

/// The error returned when a record cannot be encoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum EncodeError {
    /// The record's entries or snapshot are inconsistent with the log.
    #[error(transparent)]
    Misfit(#[from] Misfit),
    /// The terms of the record's entries are out of order.
    #[error(transparent)]
    Disordered(#[from] LogSliceError),
    /// The record's commit index is past the end of the log.
    #[error("commit index {commit} is past the end of the log, which ends at {last}")]
    CommitBeyondLog {
        /// The commit index.
        commit: LogIndex,
        /// The last entry of the log, including the record's entries.
        last: EntryId,
    },
    /// The record is too large for a frame. Write fewer entries at a time.
    #[error("the record is too large for one frame ({len} bytes)")]
    TooLarge {
        /// The length of the encoded record, in bytes.
        len: u64,
    },
}

/// The error returned when a log cannot be compacted.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CompactError {
    /// No snapshot covers the entries, or they were already removed.
    #[error(transparent)]
    Uncovered(#[from] Uncovered),
    /// The remaining log is too large for one frame. Compact more entries.
    #[error("the log remaining after compaction is too large for one frame ({len} bytes)")]
    TooLarge {
        /// The length of the encoded record, in bytes.
        len: u64,
    },
}
