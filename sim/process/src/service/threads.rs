//! Where the threads or goroutines of a server wait.

use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Thread {
    pub name: String,
    /// What it waits for, in the words of its runtime.
    pub state: String,
    pub waits_for_lock: bool,
    /// When the wait began, in nanoseconds on the server's clock.
    #[serde(default = "unknown_time")]
    pub since: u64,
    /// The innermost comes first.
    pub frames: Vec<StackFrame>,
}

/// A wait that begins at this time has no length.
fn unknown_time() -> u64 {
    u64::MAX
}

impl Thread {
    /// The state of a thread that repeats a loop in which nothing changes.
    pub const SPINNING: &str = "spinning";
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct StackFrame {
    pub function: String,
    /// A file and a line in Go. In a binary, it is the offset of the instruction in its file.
    pub location: String,
    /// `false` in the runtime or the standard library of a language.
    pub is_own: bool,
}
