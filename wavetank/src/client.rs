//! What simulated clients ask. A [`Workload`] generates their operations, and specifies the right replies.

#[doc(inline)]
pub use wavetank_sim::environment::client::{KvWorkload, Retries, Turn, Workload};
