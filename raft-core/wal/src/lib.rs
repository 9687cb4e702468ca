//! A write-ahead log for Raft that preserves a server's persistent state across a power
//! loss.
//!
//! Raft's storage requirements are simple. The term, vote and log entries must be durable before
//! the server sends any message that depends on them (Figure 2), and writes must become durable in
//! the order they were made. A single append-only file with one kind of [`Record`] is enough for
//! this. A record contains the full hard state, the commit index, and any new snapshot or entries.
//! Each record is written atomically: it survives either completely or not at all.
//!
//! Once a state machine snapshot covers a prefix of the log, the rest of the log *moves* to a
//! second file. The next compaction moves it back to the first file. Snapshot data is stored in
//! separate files.
//!
//! The main components, in suggested reading order:
//!
//! - [`disk`]: the disk operations that the log needs, modelled as requests and responses.
//!   [`FileDisk`] implements them with real files.
//! - [`Encoder`] and [`recover`]: convert records to bytes and back. They do no I/O, and are the
//!   only code that depends on the log file format.
//! - [`Opening`] and [`Wal`]: decide the order of reads, writes and syncs. They do no I/O
//!   themselves, so a simulator can supply its own disk and crash it between any two requests.
//! - [`BlockingWal`]: a wrapper for servers that block on disk I/O.
//!
//! # Example
//!
//! In this example, the disk responds asynchronously. The [`Wal`] writes each record without
//! waiting for the previous one, and several records can share one sync:
//!
//! ```
//! use raft_types::{HardState, LogIndex, Term};
//! use raft_wal::disk::{Request, RequestId, Response};
//! use raft_wal::{Completed, Opening, Progress, Record};
//!
//! let mut requests = Vec::new();
//! let mut submit = |request: Request| {
//!     requests.push(request);
//!     RequestId(requests.len() as u64)
//! };
//! let opening = Opening::start(&mut submit);
//! let read = opening.complete(RequestId(1), Ok(Response::Read("".into())), &mut submit)?;
//! let Progress::Pending(opening) = read else { unreachable!("the second file is to come") };
//! let read = opening.complete(RequestId(2), Ok(Response::Read("".into())), &mut submit)?;
//! let Progress::Pending(opening) = read else { unreachable!("a sync is to come") };
//! let synced = opening.complete(RequestId(3), Ok(Response::Synced), &mut submit)?;
//! let Progress::Open { mut wal, .. } = synced else { unreachable!("nothing is to come") };
//!
//! let in_term = |term| Record {
//!     hard_state: HardState::recovered(Term(term), None),
//!     commit: LogIndex(0),
//!     snapshot: None,
//!     entries: None,
//! };
//! for term in 1..=3 {
//!     wal.append(&in_term(term), &mut submit)?;
//! }
//! // The first write completes, and a sync for it starts. The other two share the next sync.
//! assert_eq!(wal.complete(RequestId(4), Ok(Response::Written), &mut submit)?, Completed::Nothing);
//! assert_eq!(wal.complete(RequestId(5), Ok(Response::Written), &mut submit)?, Completed::Nothing);
//! assert_eq!(wal.complete(RequestId(6), Ok(Response::Written), &mut submit)?, Completed::Nothing);
//! assert_eq!(wal.complete(RequestId(7), Ok(Response::Synced), &mut submit)?, Completed::Records(1));
//! assert_eq!(wal.complete(RequestId(8), Ok(Response::Synced), &mut submit)?, Completed::Records(3));
//! assert!(matches!(requests.last(), Some(Request::Sync { .. })));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```
//!
//! # Format
//!
//! This section describes version 2 of the format. A log has two files, `log.0` and `log.1`, and
//! starts in the first. Only one file is active at a time, and the contents of the other are
//! obsolete. A file is a contiguous sequence of *frames* starting at offset 0, with one frame per
//! record. A frame consists of a header and a body, padded with zeros to a multiple of 512 bytes
//! ([`SECTOR`]). Frames therefore start at multiples of 512 and never share a sector. The padding
//! of the last frame may be missing. All integers in the header are little endian.
//!
//! | byte range | name | description |
//! |---|---|---|
//! | 0..4 | magic | the ASCII characters `WTL2` |
//! | 4..8 | checksum | CRC-32 (as used by IEEE 802.3, zlib and PNG) of the bytes 8..32 + length |
//! | 8..12 | length | the length of the body in bytes, as an unsigned 32-bit integer |
//! | 12..16 | chain | the checksum field of the previous frame, or 0 in the first frame of a file |
//! | 16..24 | number | an unsigned 64-bit sequence number that starts at 1 and increases by one per frame; the first frame of a file may skip some numbers |
//! | 24..32 | durable before | the offset below which this file was known to be durable when this frame was written, as an unsigned 64-bit integer |
//! | 32..32 + length | body | the record |
//!
//! The body is the record encoded with [postcard](https://postcard.jamesmunns.com/wire-format). A
//! *varint* is an unsigned 64-bit integer in LEB128: seven bits per byte, least significant first,
//! with the high bit set in every byte except the last. An *option* is either a 0 byte, or a 1 byte
//! followed by the value. The body contains the following fields in order, with no padding:
//!
//! | field | encoding |
//! |---|---|
//! | term | varint |
//! | vote | option of varint: a node id, not 0 |
//! | commit index | varint |
//! | snapshot | option of a snapshot reference |
//! | entries | option of a slice |
//! | values | absent unless the record [changes values](Wal::set_value) |
//!
//! Value changes are encoded as a 1 byte and the number of changes (varint), followed by a name and
//! an option of the new content for each change. Names and contents are encoded as a length
//! (varint) followed by that many bytes. A move rewrites all values. Only the simulator writes
//! values, so they never appear in a real server's files.
//!
//! A snapshot reference has these fields:
//!
//! - the term and index of the last entry that the snapshot covers (varints);
//! - the configuration in effect at that entry: the voters, an option of the outgoing voters, the
//!   learners, the voters that will become learners, and an option of how to leave a joint
//!   configuration (a 0 byte for automatically, 1 for explicitly). Each list of servers is a count
//!   (varint) followed by the ids (varints);
//! - the handle (varint);
//! - the number of the snapshot file (varint);
//! - the checksum from that file's header (varint).
//!
//! A slice consists of the term (varint) and index (varint) of the preceding entry, the number of
//! entries (varint), and the entries. An entry consists of its term (varint) and one of these
//! payloads:
//!
//! - an empty payload: a 0 byte;
//! - a command: a 1 byte, a length (varint) and that many bytes;
//! - a membership change: a 2 byte, a transition byte, the number of steps (varint), the steps, and
//!   the context as a length (varint) and that many bytes. The transition is 0 for automatic, 1 for
//!   a joint configuration, and 2 for a joint configuration that is left explicitly. A step is a
//!   type byte (0 adds a voter, 1 adds a learner, 2 removes a server, 3 updates a server) followed
//!   by a node id (varint).
//!
//! Entry terms are at least 1 and never decrease, starting from the term of the entry that precedes
//! the slice. An entry's term and index never exceed 2⁶³ − 1.
//!
//! As an example, consider the ninth frame of a log. The previous frame has the checksum
//! `0xaabbccdd`, and the first 1024 bytes of the file were durable when this frame was written. Its
//! record:
//!
//! - votes for node 2 in term 300;
//! - commits index 4;
//! - references a snapshot that ends at index 4 (term 7), has the voters 1, 2 and 3, and is stored
//!   in the file `snapshot.1` with the checksum `0x01020304`;
//! - appends two entries after that index: an empty entry in term 7, and the command `x=1` in term
//!   300.
//!
//! The frame consists of these bytes, followed by 445 zeros:
//!
//! ```text
//! 57 54 4c 32 c4 d7 21 55 23 00 00 00 dd cc bb aa
//! 09 00 00 00 00 00 00 00 00 04 00 00 00 00 00 00
//! ac 02 01 02 04 01 07 04 03 01 02 03 00 00 00 00
//! 04 01 84 86 88 08 01 07 04 02 07 00 ac 02 01 03
//! 78 3d 31
//! ```
//!
//! # Snapshots
//!
//! Each snapshot file holds one snapshot and is named after its slot, for example `snapshot.3` for
//! slot 3. All integers are unsigned and little endian. Any bytes after the end of the snapshot are
//! ignored.
//!
//! | byte range | name | description |
//! |---|---|---|
//! | 0..4 | magic | the ASCII characters `WTS1` |
//! | 4..8 | checksum | CRC-32 of the bytes 8..32 + length |
//! | 8..16 | length | the length of the snapshot in bytes |
//! | 16..24 | term | the term of the last entry that the snapshot covers |
//! | 24..32 | index | the index of the last entry that the snapshot covers |
//! | 32..32 + length | bytes | the serialized state machine |
//!
//! A snapshot is written and synced before any record references it. Its file is not modified until
//! a record that references a later snapshot is durable. The snapshot that the log references
//! should therefore always be intact. If it is not, the disk has lost data and the log is rejected.
//!
//! # Reading
//!
//! The active file is the one that starts with a valid frame whose chain is 0. If both files do,
//! the active file is the one whose first frame has the higher number.
//!
//! Recovery starts with term 0, no vote, commit index 0, no snapshot and an empty log. The position
//! before index 1 is called the *origin*, and has term 0 and index 0. Each frame is then applied in
//! order:
//!
//! - The frame replaces the term, vote and commit index.
//! - If the frame has entries but no snapshot, the entries must *attach* to the log: their
//!   preceding entry must either be in the log with the same term and index, or immediately precede
//!   the log. All later entries are removed from the log, and the new entries are appended. (An
//!   empty slice only truncates the log.)
//! - If the frame has a snapshot but no entries, the log must contain the snapshot's last entry.
//!   The snapshot is replaced and the log is unchanged.
//! - If the frame has both, the entries must follow the snapshot's last entry. They replace the
//!   whole log, which now starts after that entry. The snapshot is also replaced.
//!
//! There is one exception. If the first frame of a file has both a snapshot and entries, its slice
//! is the entire remaining log. The slice may start before the snapshot's last entry, but it must
//! either contain that entry or start directly after it.
//!
//! A frame is *valid* if its magic and checksum are correct, and its header and body lie within the
//! file. (The padding may be missing.) Reading proceeds frame by frame. Let X be the first offset
//! that does not hold a valid frame with the expected chain and number. The log ends at X, for one
//! of two reasons:
//!
//! - *The remaining data was never durable.* Either there is no more data, or a power loss tore the
//!   tail. The tail is truncated, and the next frame is written at X.
//! - *Durable data was lost* through a disk failure or operator error. The file must be rejected,
//!   because votes and acknowledgements depended on that data.
//!
//! To distinguish the two cases, recovery examines every valid frame at a multiple of 512 from X
//! onwards, regardless of its chain. It ignores frames numbered lower than the file's first frame,
//! since they are left over from an earlier log. If any remaining frame has a *durable before*
//! greater than X, the missing bytes at X had been durable, and the file is rejected. The other
//! file is checked in the same way, with X = 0. If it contains a frame that is numbered higher than
//! the log's first frame and has a nonzero *durable before*, then the log had moved to that file
//! and its beginning has been lost.
//!
//! The file is also rejected if a frame's body cannot be decoded as a record, if entries do not
//! attach, if the final commit index is past the last entry, or if the snapshot is missing.
//! ([`Damage`] lists all of the reasons.) None of these can occur in intact files written by an
//! [`Encoder`].
//!
//! # Why this is enough
//!
//! *Writes are atomic.* During a power loss, a disk may write only some of a write's sectors, or
//! leave garbage where the new bytes differ from the old ones. The frame then fails its checksum.
//! Earlier frames are unaffected, because frames never share a sector. It is also safe to rewrite a
//! frame with identical bytes, which happens when a log is opened.
//!
//! *Writes survive in order.* A frame may be written before earlier frames are durable, so a power
//! loss may keep a later frame and lose an earlier one. Reading stops at the lost frame. No message
//! depended on the frames after it, because records are reported as durable in order.
//!
//! *A torn tail is never rejected.* Everything after X was written by processes that had not synced
//! the data at X. Consider any frame in that region. The process that wrote it knew that everything
//! below its *durable before* offset was durable. None of that data has been overwritten since,
//! because new frames are only appended. Those bytes are therefore still readable, so X is at least
//! *durable before*. This holds for any number of crashes: a restarted process makes the data it
//! read durable before it continues, so X never decreases.
//!
//! *A torn tail never reappears.* To truncate the tail, recovery overwrites it with 0xff bytes,
//! syncs, and then writes zeros, all before writing a new frame at X. If this is interrupted, the
//! next restart finds what is left of the same tail. The chain and number alone are not enough,
//! because the old frames would be valid successors of a new frame identical to the one lost at X.
//! This happens in practice, when a leader resends the same entries. Writing only zeros is not
//! enough either: a failed sync could leave the tail on disk and the zeros in the cache, so the
//! next restart would see nothing to clear.
//!
//! *A move is crash-safe at every point.* The first frame in the new file contains the entire
//! remaining log, including records that were not yet durable in the old file. Until that frame is
//! completely on disk, it is ignored, and the old file still holds everything that was reported as
//! durable. After that, the new file is active and the old one is never read again. The old file is
//! not overwritten too early, because the next move waits until this one is durable and all writes
//! to the old file have completed. No files are deleted or renamed, so correctness does not depend
//! on when the directory becomes durable.
//!
//! *An interrupted move never reappears.* Such a move may leave valid frames after its torn first
//! frame, and the same first frame may be written again later. Two rules prevent the leftover
//! frames from forming a log:
//!
//! - The first frame of a file is numbered higher than every frame in either file. Leftover frames
//!   have lower numbers, so they cannot follow it.
//! - When the log is opened, the torn first frame is overwritten with zeros and synced. Otherwise a
//!   second move could write the same entries to the same sectors. If that move were also torn, the
//!   sectors from the two moves could combine into a complete frame. Existing zeros are rewritten
//!   too, because they may only be in the cache.
//!
//! *Corruption is detected* as long as a frame survives that was written after the corrupted bytes
//! were synced. A single flipped bit in a header or body invalidates the frame, and the file is
//! rejected. (Padding is ignored.) If the most recently synced data is corrupted and nothing was
//! written after it, the corruption looks like a torn tail and is truncated. No log that relies on
//! a single file can distinguish these two cases. If this risk matters more to you than write
//! speed, keep a second copy elsewhere.
//!
//! *Recovered data is durable.* The bytes that were read might come from the cache, written by a
//! process that died before syncing or whose sync failed. After a failed sync, Linux marks the data
//! as written, still returns it to readers, and lets the next sync succeed without writing it. A
//! sync alone therefore proves nothing. The last frame proves that everything below its *durable
//! before* offset is durable. Opening a log rewrites and syncs the remaining data before it returns
//! anything.
//!
//! # Limitations
//!
//! - Disk space is never reclaimed. Files are overwritten but never shrink, so they take up the
//!   space of two logs and three snapshots at their largest sizes.
//! - Snapshots must fit in memory, because they are saved and read in one piece.
//! - Failed operations are not retried. After a disk error the log is unusable, and the server
//!   should stop. The server can be restarted immediately: opening the log either rewrites any data
//!   that may be missing from the disk, or fails as well.
//! - Files are not locked. Two servers that use the same file will corrupt it.
//! - There is no protection against attackers, who can compute valid checksums. In particular, a
//!   client that guesses offsets could embed the bytes of a frame in a command. These bytes are
//!   never read as a record, because frames are read sequentially and torn tails are cleared.
//!   However, if the command ends up in a torn tail or in the inactive file, the embedded frame may
//!   cause an intact log to be rejected. Only accept commands from clients that you trust.

pub mod disk;
mod file_disk;
mod snapshot_file;
mod values;
mod frame;
mod log_state;
mod recovery;
mod encoder;
mod snapshot_files;
mod wal;
mod opening;
mod blocking;

pub use blocking::BlockingWal;
pub use disk::SECTOR;
pub use encoder::{CompactError, EncodeError, EncodedFrame, Encoder};
pub use file_disk::FileDisk;
pub use frame::Record;
pub use log_state::{Misfit, Uncovered};
pub use opening::{Opening, Progress};
/// Re-exported because [`Damage::Malformed`] contains a `postcard` error.
#[doc(no_inline)]
pub use postcard;
pub use recovery::{Beginning, Contents, Damage, LogFile, recover};
pub use snapshot_file::{NamedSnapshot, SnapshotPlace, snapshot_file};
pub use values::Values;
pub use wal::{AppendError, Completed, Wal, WalError};
