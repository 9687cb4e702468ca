//! Invariants of your own. Implement [`Check`], and add it with [`Harness::check`](crate::Harness::check).

#[doc(inline)]
pub use wavetank_sim::checking::checks::{
    About, Answer, Check, CrashKind, Fact, FactKind, FailureCause, Finding, ObservedServer, StallDiagnosis,
    Violation, ViolationDetails,
};
