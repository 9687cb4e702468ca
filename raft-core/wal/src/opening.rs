//! Opens a log. This reads the log files and the snapshot, clears any torn tail or torn move,
//! rewrites data that may not be durable, and syncs.
//!
//! The bytes that were read may exist only in the cache, because the previous process died before
//! syncing or its sync failed. After a failed sync, many systems mark the data as written, return
//! it to readers, and let the next sync succeed without writing it. A server that relied on that
//! data would lose it in the next power loss. Any data that the log cannot prove to be durable is
//! therefore rewritten and synced before anything is returned. The snapshot does not need this,
//! because it was synced before the log referenced it.

use bytes::{Bytes, BytesMut};

use crate::{
    disk::{DiskResult, FileName, Request, RequestId, Response, SECTOR},
    recovery::{Beginning, Contents, Damage, LogFile, recover},
    snapshot_file::{self, snapshot_file},
    wal::{Wal, WalError},
};

/// A log that is being opened. Like [`Wal`], it does no I/O itself, and issues requests through a
/// `submit` callback that returns their ids.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Opening {
    /// The open request.
    id: RequestId,
    step: Step,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Step {
    /// The first file is being read.
    ReadingFirst,
    /// The second file is being read.
    ReadingSecond { first: Bytes },
    /// The snapshot is being read, piece by piece.
    ReadingSnapshot { found: Found, file: FileName, read: BytesMut },
    /// The torn tail is being overwritten, first with [`ERASED`]. The next frame would overwrite
    /// only the beginning of the tail. If that frame equals the one that was lost there, the old
    /// frames after it would continue the log again.
    Erasing(Found),
    /// The overwritten tail is being made durable. Only then zeros are written there. So if a tail
    /// reads as zeros, the disk holds no old frames there, even if the zeros are only in a cache.
    SyncingErased(Found),
    /// What may not be durable is being written again.
    Rewriting(Found),
    /// What was written again is being made durable.
    Syncing(Found),
    /// The other file begins with a torn move, whose first sector is being overwritten with zeros.
    /// Otherwise the next move could write the same entries, and thus the missing sectors. If that
    /// move were torn before its own first sector is written, the old move would be whole. Zeros
    /// that are there already are written again, because they may be only in a cache.
    ClearingMove(Found),
    /// The zeros are being made durable, before anything else is written there.
    SyncingMove(Found),
}

/// The byte with which a torn tail is overwritten before it becomes zeros. No frame begins with
/// such bytes.
const ERASED: u8 = 0xff;

/// The content of the files.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Found {
    contents: Contents,
    snapshot: Option<Bytes>,
    /// The frames that may be only in a cache: the content of the file from
    /// [`Contents::proven`] on.
    unproven: Bytes,
}

/// The state of a log that is being opened.
#[derive(Debug)]
#[expect(
    clippy::large_enum_variant,
    reason = "it is matched at once, a few times for each log that is opened"
)]
pub enum Progress {
    /// More disk requests must complete before the log is open.
    Pending(Opening),
    /// The log is open, and all of its contents are durable.
    Open {
        /// The open log.
        wal: Wal,
        /// The contents of the log.
        contents: Contents,
        /// The data of the snapshot that the log references.
        snapshot: Option<Bytes>,
    },
}

fn read(file: &str) -> Request {
    Request::read(FileName::from(file))
}

/// Reads the next piece of a snapshot.
fn read_on(found: Found, file: FileName, read: BytesMut) -> (Request, Step) {
    let offset = read.len() as u64;
    let request = Request::Read { file: file.clone(), offset, most: snapshot_file::piece_at(offset) };
    (request, Step::ReadingSnapshot { found, file, read })
}

impl Opening {
    /// Starts opening a log by submitting a request to read the first file.
    pub fn start(submit: impl FnOnce(Request) -> RequestId) -> Self {
        let id = submit(read(LogFile::First.name()));
        Self { id, step: Step::ReadingFirst }
    }

    /// Handles a response from the disk.
    ///
    /// # Errors
    /// Returns an error if the disk failed, if the response does not match the pending request, or
    /// if the files are corrupted.
    pub fn complete(
        self,
        id: RequestId,
        result: DiskResult,
        submit: impl FnOnce(Request) -> RequestId,
    ) -> Result<Progress, WalError> {
        let response = result?;
        if id != self.id {
            return Err(WalError::UnexpectedAnswer { id });
        }
        let (request, step) = match (self.step, response) {
            (Step::ReadingFirst, Response::Read(first)) => {
                (read(LogFile::Second.name()), Step::ReadingSecond { first })
            }
            (Step::ReadingSecond { first }, Response::Read(second)) => {
                let found = Found::new(recover([&first, &second])?, [&first, &second]);
                match found.contents.snapshot() {
                    None => found.make_durable(),
                    Some(named) => {
                        let file = snapshot_file(named.place.slot);
                        read_on(found, file, BytesMut::new())
                    }
                }
            }
            (Step::ReadingSnapshot { found, file, mut read }, Response::Read(piece)) => {
                let is_last = (piece.len() as u64) < snapshot_file::piece_at(read.len() as u64);
                read.extend_from_slice(&piece);
                if is_last {
                    found.with_snapshot(&read.freeze())?.make_durable()
                } else {
                    read_on(found, file, read)
                }
            }
            (Step::Erasing(found), Response::Written) => (found.sync_log(), Step::SyncingErased(found)),
            (Step::SyncingErased(found), Response::Synced) => found.rewrite(),
            (Step::Rewriting(found), Response::Written) => (found.sync_log(), Step::Syncing(found)),
            (Step::Syncing(found), Response::Synced) => match found.contents.other {
                Beginning::Sound => return Ok(found.open()),
                Beginning::Torn | Beginning::Cleared => found.clear_move(),
            },
            (Step::ClearingMove(found), Response::Written) => found.sync_move(),
            (Step::SyncingMove(found), Response::Synced) => return Ok(found.open()),
            _ => return Err(WalError::UnexpectedAnswer { id }),
        };
        Ok(Progress::Pending(Self { id: submit(request), step }))
    }
}

impl Found {
    /// What was read of the two files, without the snapshot.
    fn new(contents: Contents, images: [&Bytes; 2]) -> Self {
        let Contents { file, proven, end, .. } = contents;
        let image = images[file as usize];
        // The last frame may lack its padding.
        let [from, to] = [proven, end].map(|offset| image.len().min(offset as usize));
        Self { contents, snapshot: None, unproven: Bytes::copy_from_slice(&image[from..to]) }
    }

    fn with_snapshot(self, file: &Bytes) -> Result<Self, Damage> {
        let Some(named) = self.contents.snapshot() else { return Ok(self) };
        let Some(snapshot) = snapshot_file::decode(file, named) else {
            let file = snapshot_file(named.place.slot).as_str().to_owned();
            return Err(Damage::LostSnapshot { last: named.meta.last, file });
        };
        Ok(Self { snapshot: Some(snapshot), ..self })
    }

    fn make_durable(self) -> (Request, Step) {
        let Contents { end, torn_len, .. } = self.contents;
        if torn_len == 0 {
            return self.rewrite();
        }
        // The tail was read into memory before, so it fits there.
        let bytes = Bytes::from(vec![ERASED; torn_len as usize]);
        (Request::Write { file: self.log(), offset: end, bytes }, Step::Erasing(self))
    }

    /// Writes the frames again that may not be durable, and zeros in the place of a torn tail.
    fn rewrite(mut self) -> (Request, Step) {
        let Contents { proven, end, torn_len, .. } = self.contents;
        let mut bytes = BytesMut::from(std::mem::take(&mut self.unproven));
        bytes.resize((end - proven + torn_len) as usize, 0);
        if bytes.is_empty() {
            return (self.sync_log(), Step::Syncing(self));
        }
        (Request::Write { file: self.log(), offset: proven, bytes: bytes.freeze() }, Step::Rewriting(self))
    }

    /// The name of the file in which the log is.
    fn log(&self) -> FileName {
        FileName::from(self.contents.file.name())
    }

    fn sync_log(&self) -> Request {
        Request::Sync { file: self.log() }
    }

    fn open(self) -> Progress {
        let Self { contents, snapshot, unproven: _ } = self;
        Progress::Open { wal: Wal::continuing(&contents), contents, snapshot }
    }

    fn clear_move(self) -> (Request, Step) {
        let file = FileName::from(self.contents.file.other().name());
        let zeros = Bytes::from_static(&[0; SECTOR as usize]);
        (Request::Write { file, offset: 0, bytes: zeros }, Step::ClearingMove(self))
    }

    fn sync_move(self) -> (Request, Step) {
        let file = FileName::from(self.contents.file.other().name());
        (Request::Sync { file }, Step::SyncingMove(self))
    }
}
