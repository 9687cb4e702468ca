//! Recovers a log from its files. Returns either the contents or the reason why the server must not
//! start.

use raft_types::{EntryId, HardState, LogIndex, LogSlice};

use crate::{
    disk::SECTOR,
    frame::Frame,
    log_state::{LogState, Misfit},
    snapshot_file::NamedSnapshot,
    values::{self, Values},
};

/// One of a log's two files. Only one is active at a time, and the log moves to the other when it
/// is compacted.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum LogFile {
    /// The file in which a new log starts.
    #[default]
    First,
    /// The other file.
    Second,
}

impl LogFile {
    /// Both files.
    pub const ALL: [Self; 2] = [Self::First, Self::Second];

    /// Returns the name of the file.
    pub const fn name(self) -> &'static str {
        match self {
            Self::First => "log.0",
            Self::Second => "log.1",
        }
    }

    /// Returns the other file.
    pub const fn other(self) -> Self {
        match self {
            Self::First => Self::Second,
            Self::Second => Self::First,
        }
    }
}

/// The contents of a log's files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Contents {
    pub(crate) state: LogState,
    pub(crate) values: Values,
    /// The active file.
    pub file: LogFile,
    /// The offset below which the file is durable, according to the last frame. Later data may
    /// exist only in the cache.
    pub proven: u64,
    /// The byte offset of the next frame. This is a multiple of [`SECTOR`].
    pub end: u64,
    /// The next frame's number.
    pub next_number: u64,
    /// The lowest number that can be assigned to the first frame of the other file. It is higher
    /// than the number of every frame in either file.
    pub next_first_number: u64,
    /// The checksum of the last frame, which becomes the next frame's chain field. This is 0 if
    /// there are no frames.
    pub chain: u32,
    /// The number of leftover bytes starting at `end`. They were either never synced, or belong to
    /// an earlier log in this file. This is 0 if only zeros follow.
    pub torn_len: u64,
    /// The state of the start of the inactive file.
    pub other: Beginning,
}

/// The state of the start of the inactive log file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Beginning {
    /// The file is empty, or starts with a valid frame from an earlier log.
    Sound,
    /// The file starts with an invalid frame, left by a torn move.
    Torn,
    /// The file starts with zeros. They may exist only in the cache, hiding a torn move on the
    /// disk.
    Cleared,
}

impl Default for Contents {
    /// The contents of two empty files.
    fn default() -> Self {
        Self {
            state: LogState::default(),
            values: Values::new(),
            file: LogFile::First,
            proven: 0,
            end: 0,
            next_number: 1,
            next_first_number: 1,
            chain: 0,
            torn_len: 0,
            other: Beginning::Sound,
        }
    }
}

impl Contents {
    /// Returns the term and vote.
    pub fn hard_state(&self) -> HardState {
        self.state.hard_state
    }

    /// Returns the last commit index that was written. It may be before the start of the log.
    pub fn commit(&self) -> LogIndex {
        self.state.commit
    }

    /// Returns the latest snapshot, which covers all entries before the start of the log.
    pub fn snapshot(&self) -> Option<&NamedSnapshot> {
        self.state.snapshot.as_ref()
    }

    /// Returns the [values](crate::Wal::set_value) stored with the log.
    pub fn values(&self) -> &Values {
        &self.values
    }

    /// Returns all entries that have not been compacted.
    pub fn log(&self) -> LogSlice {
        self.state.log()
    }
}

/// Recovers a log from the contents of its [first](LogFile::First) and second files. The result
/// includes every durable write and possibly some later ones, in order and without gaps.
///
/// The bytes may come from the cache, so do not rely on the result until the file has been synced.
///
/// # Errors
/// Returns an error if durable data is missing, or if the files contain data that was not written
/// by an [`Encoder`](crate::Encoder).
pub fn recover(images: [&[u8]; 2]) -> Result<Contents, Damage> {
    let frames = images.map(all_frames);
    let first_number = |image| first_frame(image).map(|frame| frame.number);
    // The file with the higher number is the current one. It was begun when the other one was
    // complete.
    let begun =
        LogFile::ALL.into_iter().zip(images).filter_map(|(file, image)| Some((first_number(image)?, file)));
    let (first, file) = begun.max().unwrap_or((0, LogFile::First));
    let (image, other) = (images[file as usize], &frames[file.other() as usize]);
    let contents = read_file(file, image)?;
    refuse_lost_frames(first, contents.end, &frames[file as usize])?;
    // The log must not have continued in the other file. If it had, the first frame there would
    // have been durable.
    refuse_lost_frames(first, 0, other)?;
    let last = contents.state.last();
    if last.index < contents.state.commit {
        return Err(Damage::CommitBeyondLog { commit: contents.state.commit, last });
    }
    let largest = frames.iter().flatten().map(|frame| frame.number).max().unwrap_or(0);
    let torn = tail(image, contents.end);
    let torn_len = torn.iter().rposition(|&byte| byte != 0).map_or(0, |last| last as u64 + 1);
    let other = Beginning::of(images[file.other() as usize]);
    Ok(Contents { next_first_number: largest.saturating_add(1), torn_len, other, ..contents })
}

impl Beginning {
    fn of(image: &[u8]) -> Self {
        if image.is_empty() || first_frame(image).is_some() {
            Self::Sound
        } else if image.iter().take(SECTOR as usize).all(|&byte| byte == 0) {
            Self::Cleared
        } else {
            Self::Torn
        }
    }
}

/// The first frame of a file, if a log can begin with it.
fn first_frame(image: &[u8]) -> Option<Frame<'_>> {
    Frame::parse(image).filter(|frame| frame.chain == 0)
}

/// The position of a frame, with the fields that tell its age.
struct Standing {
    offset: u64,
    number: u64,
    durable_before: u64,
}

/// All valid frames in a file, whether they belong to the log or not.
fn all_frames(image: &[u8]) -> Vec<Standing> {
    let offsets = (0..image.len() as u64).step_by(SECTOR as usize);
    let frame = |offset| {
        let Frame { number, durable_before, .. } = Frame::parse(tail(image, offset))?;
        Some(Standing { offset, number, durable_before })
    };
    offsets.filter_map(frame).collect()
}

/// Reads the frames of a file as far as each continues the one before.
fn read_file(file: LogFile, image: &[u8]) -> Result<Contents, Damage> {
    let mut contents = Contents { file, ..Contents::default() };
    while let Some(frame) = next_frame(&contents, image) {
        let offset = contents.end;
        let (record, changes) = frame.record().map_err(|reason| Damage::Malformed { offset, reason })?;
        let fitted = if offset == 0 {
            LogState::begin(&record).map(|state| contents.state = state)
        } else {
            contents.state.apply(&record)
        };
        fitted.map_err(|misfit| Damage::Misfit { offset, misfit })?;
        values::apply(&mut contents.values, changes);
        contents.proven = frame.durable_before.min(offset);
        contents.end += frame.padded_len();
        contents.next_number = frame.number.saturating_add(1);
        contents.chain = frame.checksum;
    }
    Ok(contents)
}

/// The frame that continues the log. `None` if the log ends here.
fn next_frame<'a>(contents: &Contents, image: &'a [u8]) -> Option<Frame<'a>> {
    let frame = Frame::parse(tail(image, contents.end))?;
    // The first frame of a file continues no frame in it, so it may have any number.
    let continues =
        frame.chain == contents.chain && (contents.end == 0 || frame.number == contents.next_number);
    continues.then_some(frame)
}

/// Distinguishes a lost frame from a torn tail. A frame after the end contains the offset below
/// which everything was durable when it was written. If that offset lies beyond the end, durable
/// frames are missing. Frames with a number below `first` belong to a log that was in the file
/// before.
fn refuse_lost_frames(first: u64, end: u64, frames: &[Standing]) -> Result<(), Damage> {
    let mut later = frames.iter().filter(|frame| end <= frame.offset && first <= frame.number);
    match later.find(|frame| end < frame.durable_before) {
        None => Ok(()),
        Some(&Standing { offset: witness, number: _, durable_before }) => {
            Err(Damage::LostFrame { offset: end, witness, durable_before })
        }
    }
}

/// The bytes from `offset` on. Empty if there are none.
fn tail(bytes: &[u8], offset: u64) -> &[u8] {
    usize::try_from(offset).ok().and_then(|offset| bytes.get(offset..)).unwrap_or_default()
}

/// Corruption that makes a log unsafe to use, because the server could break promises that depend
/// on it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Damage {
    /// A frame that was durable cannot be read.
    #[error(
        "the frame at offset {offset} is corrupted or missing, although the frame at offset {witness} shows \
         that the first {durable_before} bytes were durable"
    )]
    LostFrame {
        /// The offset of the first unreadable frame, in bytes.
        offset: u64,
        /// The offset of a later frame that proves the loss.
        witness: u64,
        /// The offset below which the file was durable, according to that frame.
        durable_before: u64,
    },
    /// A frame is valid, but its body is not a record.
    #[error("the body of the frame at offset {offset} is malformed")]
    Malformed {
        /// The offset of the frame, in bytes.
        offset: u64,
        /// The decoding error.
        #[source]
        reason: postcard::Error,
    },
    /// A frame's entries or snapshot are inconsistent with the log.
    #[error("the frame at offset {offset} is inconsistent with the log")]
    Misfit {
        /// The offset of the frame, in bytes.
        offset: u64,
        /// The inconsistency that was found.
        #[source]
        misfit: Misfit,
    },
    /// The commit index is past the end of the log.
    #[error("the commit index is {commit}, but the log ends at {last}")]
    CommitBeyondLog {
        /// The commit index.
        commit: LogIndex,
        /// The last entry of the log.
        last: EntryId,
    },
    /// The snapshot that the log references is corrupted or missing, even though it was durable
    /// before it was referenced.
    #[error("the snapshot up to {last} in {file} is corrupted or missing")]
    LostSnapshot {
        /// The last entry that the snapshot covers.
        last: EntryId,
        /// The name of the file that should hold it.
        file: String,
    },
}
