//! Limits the memory usage of this process. When a system runs out of memory, it kills processes
//! without an explanation. A lower limit lets the simulator report why it is exiting.

use std::{env, fs};

/// The environment variable that overrides the limit.
pub const VARIABLE: &str = "WAVETANK_MEMORY_MIB";

/// The memory limit in MiB. It is taken from the environment variable, and defaults to 80% of the
/// machine's memory.
#[derive(Clone, Copy, Debug)]
pub struct MemoryLimit(Option<u64>);

impl MemoryLimit {
    /// Determines the limit for this process. By default, there is no limit if the system does not
    /// report its total memory.
    pub fn find() -> Self {
        Self(setting(VARIABLE).or_else(|| computer().map(|all| all / 5 * 4)))
    }

    /// Returns an error message if memory usage exceeds the limit.
    pub fn excess(self) -> Option<String> {
        let (limit, used) = (self.0?, used()?);
        (limit < used).then(|| format!("memory usage is {used} MiB, over the limit of {limit} MiB"))
    }
}

/// A limit that an environment variable sets.
pub(super) fn setting(variable: &str) -> Option<u64> {
    let text = env::var(variable).ok()?;
    let limit = text.parse().ok();
    if limit.is_none() {
        eprintln!("{variable} is {text:?}; expected a whole number. Using the default limit");
    }
    limit
}

/// How many mebibytes of memory this program uses. `None` except on Linux.
fn used() -> Option<u64> {
    kibibytes("/proc/self/status", "VmRSS:").map(|used| used / 1024)
}

/// How many mebibytes the computer has, or the control group, if that is less.
fn computer() -> Option<u64> {
    let all = kibibytes("/proc/meminfo", "MemTotal:")? / 1024;
    let group = fs::read_to_string("/sys/fs/cgroup/memory.max").ok();
    let group = group.and_then(|bytes| bytes.trim().parse::<u64>().ok()).map(|bytes| bytes >> 20);
    Some(group.map_or(all, |group| group.min(all)))
}

fn kibibytes(file: &str, name: &str) -> Option<u64> {
    let text = fs::read_to_string(file).ok()?;
    let line = text.lines().find_map(|line| line.strip_prefix(name))?;
    line.split_whitespace().next()?.parse().ok()
}
