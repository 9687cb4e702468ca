//! What the simulator and a loader send to each other. Both are the same executable, so there are no versions.
//!
//! Only one of the two runs at any time. Times are nanoseconds since the start of the run.

use std::ffi::OsString;

pub use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use wavetank_process::{counter::Gap, lack::Lack, preemption::Hold};

use crate::mounts::Mounts;

pub type ThreadId = u32;

/// What a loader receives.
#[derive(Debug, Serialize, Deserialize)]
pub enum Order {
    /// This comes first.
    Launch(Box<Launch>),
    /// Sets the clock, and runs the guest until it is [idle](Report::Idle).
    Run(u64),

    /// This and the next two answer a report.
    Answer(Answer),
    Layout(Result<Layout, String>),
    Frame(Frame),

    /// The remaining orders may precede any of those above. This one asks for the [memory](Report::Memory)
    /// at an address. Without a length, it asks for a NUL-terminated string.
    Read(u64, Option<usize>),
    Write(u64, Bytes),
    /// A call that had to wait has returned this result, or this negated `errno`.
    Completed(ThreadId, u64),
    /// A descriptor, and the two fields of its [`wavetank_linux::Outlook`].
    Outlook(i32, u8, bool),
    /// Makes a [copy](Report::Copied) of an idle loader, which has this seed and uses the pipes at these paths.
    Copy {
        input: String,
        output: String,
        seed: u64,
    },
    /// The address of a file's map, and its accessible length.
    ResizeMap(u64, u64),
    FillMap(u64, Bytes),
    /// The address, the file and the offset of each map that shares its memory with another one.
    ShareMaps(Vec<[u64; 3]>),
    /// The guest gets SIGTERM.
    Terminate,
    /// Holds the next thread that reaches this place.
    Hold(Hold),
    Resume,
    EndHolds,
    /// Asks for a [`Report::Threads`].
    Threads,
    /// Asks for a [`Report::Debuggable`], as soon as the guest has loaded its libraries.
    Debug,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Launch {
    /// An absolute path in the guest.
    pub executable: String,
    pub arguments: Vec<OsString>,
    pub environment: Vec<OsString>,
    pub folder: String,
    pub mounts: Mounts,
    /// A client takes no time, and its threads run in a fixed order.
    pub is_client: bool,
    /// A folder, and the only entries that a listing of it shows.
    pub fixed_listing: Option<(String, Vec<String>)>,
    /// The folder of the service file, on the host.
    pub users_folder: String,
    /// Whether the disk has symbolic links, which may lead into a mount.
    pub disk_has_links: bool,
    pub fork: Fork,
    /// These return an error where they would end the run as unsupported.
    pub failing_calls: Vec<String>,
    pub process_id: u32,
    pub traces_calls: bool,
    pub seed: u64,
    /// The timer slack. Timers are rounded up to multiples of it, so that a runtime's frequent
    /// timers do not exhaust a run's event limit.
    pub slack: u64,
    /// In bytes.
    pub max_memory: u64,
    /// The milliseconds of processor time that one input may take.
    pub max_computation: u64,
    /// The stacks with which this executable has hung in other runs, by the names of their functions.
    pub earlier_hangs: Vec<Vec<String>>,
    /// After this many milliseconds with such a stack, it has hung again.
    pub max_repeated_hang: u64,
}

/// What happens when a guest starts a child process.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Fork {
    #[default]
    Unsupported,
    Fails,
    /// The child exists, and never runs.
    Idle,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Answer {
    /// The result, or a negated `errno`.
    Returned(u64),
    /// The call fails with this `errno`, because this feature is not simulated.
    Refused(u32, String),
    /// The call waits, for at most this time if its socket has a timeout.
    Blocked(Option<u64>),
    /// The call waits for the disk, and no signal can interrupt it.
    Syncing,
    Unsupported(String),
    Unknown,
}

/// What a loader sends.
#[derive(Debug, Serialize, Deserialize)]
pub enum Report {
    /// The guest waits for this timer or an input. The flag is set if it was stopped in the middle of its work.
    Idle(Option<u64>, bool),
    /// The guest is still computing. Its time limit counts CPU time, so that a busy host does not
    /// fail a run.
    Computing,
    Call(Call),
    /// A call that is certain to wait. It gets no answer.
    Wait(Call),
    /// A write that is certain to succeed. It gets no answer.
    Write(Call),
    /// The process id of the copy, unless the host has refused it.
    Copied(Option<u32>),
    /// Ends a call that waits. If the flag is set, the answer is the number of bytes that it has transferred.
    Cancel(ThreadId, bool),
    Memory(Option<Bytes>),
    /// A dirty page of a mapped file.
    Stored(u64, Bytes),
    Lack(Lack),
    /// Asks for the layout of the executable or library at this path of the host.
    AskLayout(String),
    /// Asks about the code at an offset in such a file.
    AskFrame(String, u64),
    /// The guest has opened the mounted file at this guest path.
    Used(String),
    /// The guest was refused something that a real Linux would have given it.
    Gap(Gap),
    /// It has looked for this path in `/proc` or `/sys`.
    MissingFile(String),
    /// Says what has failed just before the guest's end, through no fault of the guest.
    Suspect(String),
    /// It is about to write in this folder, which so far only the mount at `/` has.
    NeedsFolder(String),
    /// It has got an idle child.
    Forked,
    /// The guest has become the executable at this path.
    Executed(String),
    /// Describes a system call.
    Traced(String),
    /// The hash of the call stack of the next call, which may change a file.
    Stack(u64),
    /// A thread has reached this place for the first time.
    Place(String),
    /// The place at which a thread is held, and its description.
    Held(String, String),
    Threads(Vec<wavetank_process::service::Thread>),
    /// The loader waits for an answer.
    Debuggable(Debuggable),
    /// The last report, with the functions on the stack of the thread that has caused it.
    Ended(Ending, Vec<Function>),
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Debuggable {
    pub process: u32,
    /// The path, the address and the file offset of all code.
    pub code: Vec<(String, u64, u64)>,
    /// The address of a byte that is set once the next fault is the guest's end.
    pub crash_flag: usize,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct Call {
    pub thread: ThreadId,
    pub now: u64,
    pub number: u32,
    pub args: [u64; 6],
    /// The memory that the kernel will probably read, with its addresses.
    pub regions: Vec<(u64, Bytes)>,
}

#[derive(Debug, Serialize, Deserialize)]
pub enum Ending {
    Exited(u8),
    /// The number and the name of a signal.
    Killed(u8, String),
    /// The guest uses this feature, which is not simulated.
    Unsupported(String),
    OutOfMemory,
    Hung,
    /// Like `Hung`, but the thread may only be waiting for another one that cannot get the processor.
    Starved,
    /// The host cannot run the guest, for this reason.
    NotRun(String),
}

/// How to load an executable or a library.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Layout {
    pub is_relocatable: bool,
    pub has_executable_stack: bool,
    pub entry: u64,
    /// The address and the number of its program headers.
    pub headers: (u64, u64),
    pub interpreter: Option<String>,
    /// In the order of their addresses.
    pub segments: Vec<Segment>,
    /// For each instruction whose result would depend on the processor: the file offset of its
    /// opcode, and the number of prefix bytes before the opcode.
    pub sites: Vec<(u64, u8)>,
    /// The file offset of each function that takes a lock.
    pub locks: Vec<u64>,
}

#[derive(Clone, Copy, Debug, Serialize, Deserialize)]
pub struct Segment {
    pub address: u64,
    pub length: u64,
    pub offset: u64,
    /// The rest of its length holds zeros.
    pub length_in_file: u64,
    /// As for `mmap`.
    pub protection: u32,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Frame {
    pub function: Function,
    /// The position of its instruction in its file, or 0 if it has none.
    pub offset: u64,
    /// The address that `addr2line` expects.
    pub address: u64,
    /// `None` for the outermost frame.
    pub rule: Option<Rule>,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Function {
    pub name: String,
    /// `false` if it belongs to the standard library or the runtime of a language.
    pub is_own: bool,
    /// Whether its file is named like the C library. In an image, such a function still [is own](Self::is_own), since
    /// scenarios name it.
    pub is_in_runtime_file: bool,
    /// Its name in scenarios and known failures of earlier releases, if those counted it as the program's own.
    pub former_name: Option<String>,
}

/// How to find the stack pointer of a function's caller. The return address lies just below that.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    pub caller: Address,
    /// Whether the caller's stack pointer is stored at that address.
    pub is_indirect: bool,
    /// Here, [`Address::Stack`] counts from the caller's stack pointer.
    pub saved_frame_pointer: Option<Address>,
}

/// A register and an offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Address {
    Stack(i64),
    FramePointer(i64),
}

impl Rule {
    pub const RETURN_ADDRESS: i64 = -8;

    /// For code without unwinding tables, such as Go code and JIT-compiled code.
    pub const FRAME_POINTER: Self = Self {
        caller: Address::FramePointer(16),
        is_indirect: false,
        saved_frame_pointer: Some(Address::FramePointer(0)),
    };
}

const LENGTH_BYTES: usize = size_of::<u32>();

/// Appends an order or a report, for the [`Inbox`] at the other end.
pub fn push(message: &impl Serialize, bytes: &mut Vec<u8>) {
    let encoded = postcard::to_allocvec(message).expect("all lengths are known");
    bytes.extend_from_slice(&(encoded.len() as u32).to_le_bytes());
    bytes.extend_from_slice(&encoded);
}

/// Bytes that have been received.
#[derive(Debug, Default)]
pub struct Inbox {
    pub bytes: Vec<u8>,
    taken: usize,
}

impl Inbox {
    pub fn is_empty(&self) -> bool {
        self.taken == self.bytes.len()
    }

    /// Returns `None` until the next message is complete.
    pub fn take<Message: DeserializeOwned>(&mut self) -> Option<Message> {
        let unread = self.bytes[self.taken..].split_first_chunk();
        let Some(encoded) =
            unread.and_then(|(length, rest)| rest.get(..u32::from_le_bytes(*length) as usize))
        else {
            self.bytes.drain(..self.taken);
            self.taken = 0;
            return None;
        };
        self.taken += LENGTH_BYTES + encoded.len();
        Some(postcard::from_bytes(encoded).expect("only wavetank writes to this pipe"))
    }
}

impl Function {
    pub fn of_runtime(name: String) -> Self {
        Self { name, ..Self::default() }
    }

    /// Returns the two innermost of the program's own functions, by their names and by their former names.
    pub fn innermost<'f>(stack: impl Iterator<Item = &'f Self> + Clone) -> [Vec<&'f str>; 2] {
        let own = stack.clone().filter(|function| function.is_own).map(|function| &*function.name);
        let former = stack.filter_map(|function| function.former_name.as_deref());
        [own.take(2).collect(), former.take(2).collect()]
    }
}
