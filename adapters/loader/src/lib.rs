//! Runs an unchanged Linux executable, the *guest*, so that a seed decides all that it does.
//!
//! This crate is internal to wavetank, and changes without notice.
//!
//! The simulator starts one real process for each guest. That process loads the executable itself, runs
//! all its threads on one real thread, and traps its system calls. It answers those about memory, threads,
//! signals, clocks and [mounts]. It forwards the others to the simulated Linux, in the [protocol].
//!
//! Analysing an executable is slow, so the results are cached in an [`Image`], in the simulator's process.
//!
//! [`opens`] uses the same parts of Linux for ordinary programs, to find out which files they read.
//!
//! Only the `wavetank` command uses this crate, and its interface may change in any version.

#![expect(missing_docs, reason = "the interface is internal, and most fields need only their names")]

pub mod mounts;
pub mod protocol;
pub mod opens;
mod image;
#[cfg(all(target_os = "linux", target_arch = "x86_64"))]
mod guest;

pub use image::Image;

/// The only argument of a process that has to run a guest.
pub const ARGUMENT: &str = "--internal-loader";

/// Whether guests can run on the system for which this was built.
pub const IS_SUPPORTED: bool = cfg!(all(target_os = "linux", target_arch = "x86_64"));

/// Runs a guest and never returns, if the simulator has started this process for that.
pub fn take_over_if_asked() {
    #[cfg(all(target_os = "linux", target_arch = "x86_64"))]
    if std::env::args_os().skip(1).eq([ARGUMENT]) {
        guest::run();
    }
}
