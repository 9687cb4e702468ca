//! The simulated cluster: servers with their disks and clocks, the network between them, and the
//! event loop that drives them. See [`wavetank_engine::cluster`] for details.

pub use wavetank_engine::cluster::*;
