//! Keeps a thread of the simulator, and the threads and processes that it starts, on one core.
//!
//! Only one of them runs at a time, and waking another core costs more than most of their exchanges. Each run claims
//! a core of its own, also against other processes, so parallel runs spread over the cores. A run that finds no free
//! core is not pinned.
//!
//! This has an effect only on Linux. The crate is internal, and its interface may change in any version.

#[cfg(target_os = "linux")]
mod linux;

#[cfg(target_os = "linux")]
pub use linux::{Pin, attract};

/// Other systems pin nothing.
#[cfg(not(target_os = "linux"))]
#[derive(Debug)]
pub struct Pin;

#[cfg(not(target_os = "linux"))]
impl Pin {
    /// Returns `None`.
    pub fn of_thread() -> Option<std::rc::Rc<Self>> {
        None
    }
}

/// Does nothing.
#[cfg(not(target_os = "linux"))]
pub fn attract(_: std::num::NonZeroI32) {}
