//! A single random run, without a harness: nothing is shrunk, reported or saved.
//!
//! ```
//! use wavetank::{
//!     FaultModel, implementation,
//!     sim::{
//!         choices::{Choices, Random},
//!         run::{self, Keep, Subject, Verdict},
//!         swarm::RunOptions,
//!     },
//! };
//!
//! let seed = 7;
//! let rafts = [implementation::replica::<wavetank_raft_core::RaftCore>()];
//! let mut choices = Choices::new(Random::new(seed));
//! let options = RunOptions::choose_from(&FaultModel::default(), &*rafts[0], &mut choices);
//! let report = run::run(&options, Subject::new(&rafts), seed, Keep::default());
//! assert_eq!(report.verdict, Verdict::Pass);
//! ```

/// Reads the files of a log store for the checks, with [`Audit::By`](crate::implementation::Audit::By).
pub mod audit {
    #[doc(inline)]
    pub use wavetank_sim::checking::audit::{
        Advance, AuditEntry, AuditSnapshot, Auditor, DurableState, Images,
    };
}

/// The random decisions of a run, and the labels that keep them independent of each other.
pub mod choices {
    #[doc(inline)]
    pub use wavetank_sim::environment::choices::{Choices, Random, labels};
}

/// The configuration of a run.
pub mod swarm {
    #[doc(inline)]
    pub use wavetank_sim::random::swarm::RunOptions;
}

/// A run, and its result.
pub mod run {
    #[doc(inline)]
    pub use wavetank_sim::{
        cluster::{
            Keep, Subject,
            event::{Event, Fingerprint, What},
        },
        random::run::{Report, Verdict, run},
    };
}
