//! Tests that the Rust code in the READMEs and in the pages of `docs` compiles, and runs it where
//! possible.
//!
//! This is a package of its own, because the others contain neither the project's README nor the
//! crates that its examples need.

#![cfg(doctest)]

#[doc = include_str!("../../../README.md")]
struct Project;

#[doc = include_str!("../../../docs/your-raft.md")]
struct YourRaft;

#[doc = "```no_run"]
#[doc = include_str!("../../../examples/templates/adapter.rs")]
#[doc = "```"]
struct AdapterToCopy;

#[doc = "```no_run"]
#[doc = include_str!("../../../examples/templates/full_adapter.rs")]
#[doc = "```"]
struct FullAdapterToCopy;

/// The examples of the traits pass the tests that their documentation names.
///
/// ```
#[doc = include_str!("../../../sim/process/doc/raft.rs")]
/// let mut cluster = wavetank::Harness::raft::<LoneVoter>().cluster(1);
/// cluster.campaign(1).put("x", "1").settle().lose_power(1).restart(1).campaign(1).get("x").settle();
/// assert_eq!(cluster.answer().as_deref(), Some("1"));
/// ```
///
/// ```
#[doc = include_str!("../../../sim/process/doc/adapter.rs")]
/// let harness = wavetank::Harness::adapter::<LoneVoter>();
/// harness.cluster(1).campaign(1).put("x", "1").settle().lose_power(1).restart(1).campaign(1).get("x");
/// ```
///
/// ```
#[doc = include_str!("../../../sim/process/doc/storage.rs")]
/// wavetank::Harness::storage::<OneFile>().replay(1);
/// ```
///
/// ```
#[doc = include_str!("../../../sim/process/doc/database.rs")]
/// use wavetank::{Harness, KvWorkload, kv::Kv};
/// Harness::database::<Saved<Kv>>(KvWorkload::default()).replay(1);
/// ```
struct ExamplesOfTraits;

#[doc = include_str!("../../../docs/tokio.md")]
struct OnTokio;

#[doc = include_str!("../../../docs/application.md")]
struct YourApplication;

#[doc = include_str!("../../../docs/your-storage.md")]
struct YourStorage;

#[doc = include_str!("../../../docs/power-loss.md")]
struct PowerLoss;

#[doc = include_str!("../../../docs/any-language.md")]
struct AnyLanguage;

#[doc = include_str!("../../../docs/diff.md")]
struct Diff;

#[doc = include_str!("../../../docs/costs.md")]
struct Costs;

#[doc = include_str!("../../../raft-core/README.md")]
struct Core;

#[doc = include_str!("../../../raft-core/wire/README.md")]
struct Wire;

#[doc = include_str!("../../../raft-core/wal/README.md")]
struct Wal;

#[doc = include_str!("../../../fs/README.md")]
struct Files;

#[doc = include_str!("../../../sim/process/README.md")]
struct Process;

#[doc = include_str!("../../../adapters/raft-core/README.md")]
struct CoreAdapter;

#[doc = include_str!("../../../adapters/raft-rs/README.md")]
struct RaftRsAdapter;

#[doc = include_str!("../../../linearizability/README.md")]
struct Linearizability;

#[doc = include_str!("../../../sim/store/README.md")]
struct Store;
