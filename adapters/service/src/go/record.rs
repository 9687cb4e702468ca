//! The binary records that the simulator and a process exchange through standard input and output.
//!
//! A record has a byte for its kind, two numbers of 64 bits, and a [part](push_part) with data. All numbers
//! are little-endian. The Go side is `adapters/go/internal/kernel/records.go`.

use crate::parts::{lossy, push_part, take_number, take_part};

/// Identifies the kinds and their contents. An executable states its version before the first record, and
/// has to be built again unless it is this one.
pub(super) const VERSION: &str = "9";

/// Where the text of a [`Report::Log`] comes from. Any other number stands for the status.
pub(super) mod source {
    pub(crate) const SERVICE: u64 = 0;
    /// A request, or a membership change.
    pub(crate) const REQUEST: u64 = 1;
    pub(crate) const SHUTDOWN: u64 = 3;
}

/// How a call has [finished](Report::Finished). With any other number, its outcome is unknown.
pub(super) mod outcome {
    pub(crate) const SUCCEEDED: u64 = 0;
    pub(crate) const REFUSED: u64 = 1;
}

/// The second number of a [`Report::Exit`] from within a function such as `log.Fatal`.
pub(super) const FATAL_ERROR: u64 = 1;

/// The flags of [`Report::Status`].
pub(super) mod status {
    pub(crate) const IS_LEADER: u64 = 1;
    pub(crate) const HAS_STATE: u64 = 2;
}

/// The most data in a record: more than one system call transfers.
const MAX_DATA: usize = 1 << 28;

/// What a process receives. The first number of an input is the time on the server's clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Order {
    /// The second number is the seed. The data has the numbers of `kernel.Settings`, and then JSON.
    Start,
    /// Only time has passed, or there are news.
    Timer,
    /// The data is a client's request as JSON.
    Request,
    /// The second number is the server.
    AddMember,
    /// The second number is the server.
    RemoveMember,
    /// The data is the place at which to preempt the next goroutine. The lowest byte of the second number may name a
    /// class of places instead, counted from 1. Its other bytes are the seed.
    Hold,
    /// Resumes all goroutines.
    Resume,
    /// No more goroutines will be preempted. This record is not an input, and gets no response.
    EndPreemption,
    /// An input. The second number is the ticket of a call whose syncs have ended, and the data its result.
    Synced,

    /// This and the next three are [news](wavetank_linux::News), which come before an input or an answer.
    /// The numbers are a descriptor and flags. The data is five numbers, and then the unread bytes.
    Forecast,
    Retry,
    /// The numbers are the address of a map and its accessible length.
    ResizeMap,
    /// The first number is the address of the data.
    FillMap,

    /// Asks for a [`Report::Memory`]. The numbers are an address and a length, which is 0 for a string.
    ReadMemory,
    /// The first number is the address of the data.
    WriteMemory,
    /// The data says which path or port the call has used.
    Use,
    /// This and the next four answer a call. The first number is the result, or a negated `errno`.
    Returned,
    Syncing,
    Blocked,
    /// The data names the feature.
    UnsupportedFeature,
    UnknownCall,

    /// An input: the process gets SIGTERM.
    Terminate,
    /// This and the next two ask an idle process for the report of the same name.
    Coverage,
    Goroutines,
    ProcessId,
    /// The data is what the setup has returned. This is not an input.
    SetupResult,
}

/// Makes the enum, whose variants are numbered in order, and the way from a number to a variant.
macro_rules! reports {
    ($($(#[$about:meta])+ $kind:ident,)+) => {
        /// What a process sends.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub(super) enum Report {
            $($(#[$about])+ $kind,)+
        }

        const REPORTS: &[Report] = &[$(Report::$kind),+];
    };
}

reports! {
    /// All goroutines are blocked. If the second number is 1, the first one is the time of the next timer.
    Idle,
    /// The data is what the service has printed, or an error from the user's file. The first number is a
    /// [`source`].
    Log,
    /// The data is JSON.
    Declaration,
    /// The data says how an init function uses a file or socket.
    Warning,
    /// The data says what the service uses that is not simulated.
    Unsupported,
    /// The process is about to exit. The numbers are its code, and [`FATAL_ERROR`] or 0.
    Exit,
    /// The numbers are the applied index and flags. The parts of the data are names and values in turn.
    Status,
    /// `AddMember` has succeeded. The first number of this and the next is the server.
    MemberAdded,
    /// `RemoveMember` has succeeded.
    MemberRemoved,
    /// The data is JSON with new places, and goroutines that were preempted.
    Preemption,
    /// The numbers are that of a system call, and the process's date. The data has flags, a ticket and six
    /// arguments in 64 bits each, and then regions of memory.
    Call,
    /// The data is a region of memory.
    Memory,
    /// The first number is the address of a page in a map, to which the process has stored.
    StoredPage,
    /// The first number is a call, and the data is JSON.
    Recorded,
    /// The numbers are a call and its [`outcome`]. The data is the value that was read, or an error.
    Finished,
    /// The data is the error of the user's check, or empty.
    Verdict,
    /// The first number is the hash of the call stack of the next call, which may change a file.
    Stack,
    /// The data has the key of each block that has run, in 64 bits.
    Coverage,
    /// The data has the fields of each [`Thread`](wavetank_process::service::Thread), as numbers and parts.
    Goroutines,
    /// The first number is the id of the real process, which a wrapper may have started.
    ProcessId,
    /// The first number is a call, and the data is the JSON of a finding.
    Finding,
    /// The data is the JSON of one of its Raft's facts.
    Fact,
}

/// A record of either side.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Record<Kind> {
    pub(super) kind: Kind,
    pub(super) first: u64,
    pub(super) second: u64,
    pub(super) data: Vec<u8>,
}

impl<Kind> Record<Kind> {
    pub(super) fn new(kind: Kind, first: u64, second: u64, data: impl Into<Vec<u8>>) -> Self {
        Self { kind, first, second, data: data.into() }
    }
}

pub(super) fn push_record(bytes: &mut Vec<u8>, kind: Order, [first, second]: [u64; 2], data: &[u8]) {
    bytes.push(kind as u8);
    bytes.extend_from_slice(&first.to_le_bytes());
    bytes.extend_from_slice(&second.to_le_bytes());
    push_part(bytes, data);
}

/// Why bytes do not begin with a record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum NoRecord {
    Incomplete,
    Invalid,
}

impl Record<Report> {
    /// Removes the first record from these bytes, if it is complete.
    pub(super) fn take(bytes: &mut &[u8]) -> Result<Self, NoRecord> {
        let mut rest = *bytes;
        let kind = rest.split_off_first().ok_or(NoRecord::Incomplete)?;
        let kind = *REPORTS.get(usize::from(*kind)).ok_or(NoRecord::Invalid)?;
        let first = take_number(&mut rest).ok_or(NoRecord::Incomplete)?;
        let second = take_number(&mut rest).ok_or(NoRecord::Incomplete)?;
        if rest.first_chunk().is_some_and(|length| MAX_DATA < u32::from_le_bytes(*length) as usize) {
            return Err(NoRecord::Invalid);
        }
        let data = take_part(&mut rest).ok_or(NoRecord::Incomplete)?.to_vec();
        *bytes = rest;
        Ok(Self { kind, first, second, data })
    }

    pub(super) fn text(&self) -> String {
        lossy(&self.data)
    }
}

#[cfg(test)]
mod tests {
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;

    #[test]
    fn a_record_is_taken_only_when_it_is_complete() {
        // An order has the same layout as a report. `Timer` and `Log` both have the number 1.
        let mut bytes = Vec::new();
        push_record(&mut bytes, Order::Timer, [7, 8], b"abc");
        for length in 0..bytes.len() {
            assert_eq!(Record::take(&mut &bytes[..length]), Err(NoRecord::Incomplete));
        }
        let mut rest = &[&bytes[..], b"next"].concat()[..];
        let expected = Record { kind: Report::Log, first: 7, second: 8, data: b"abc".to_vec() };
        assert_eq!((Record::take(&mut rest), rest), (Ok(expected), &b"next"[..]));
    }

    #[test]
    fn random_bytes_give_a_record_or_an_error() {
        const BYTES: [u8; 6] = [0, 0, 0, 0, 3, 200];
        let mut random = (0_u64..).map(|count| BYTES[xxh3_64(&count.to_le_bytes()) as usize % BYTES.len()]);
        let mut outcomes = [0; 3];
        for _ in 0..5_000 {
            // Mostly zeros, so that some lengths are small.
            let bytes = random.by_ref().take(30).collect::<Vec<u8>>();
            let mut rest = &bytes[..];
            match Record::take(&mut rest) {
                Ok(record) => {
                    assert_eq!(bytes.len() - rest.len(), 21 + record.data.len());
                    outcomes[0] += 1;
                }
                Err(error) => {
                    assert_eq!(rest, bytes);
                    outcomes[1 + error as usize] += 1;
                }
            }
        }
        assert!(outcomes.iter().all(|count| 0 < *count), "{outcomes:?}");
    }
}
