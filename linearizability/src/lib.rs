//! Checks whether recorded histories of concurrent operations are linearizable.
//!
//! Clients send concurrent operations to a store and record the responses. The resulting history is
//! *linearizable* if the operations can be put in an order that is consistent with real time and in
//! which a single copy of the store would have returned the same responses (Herlihy and Wing 1990).
//! No such order exists if, for example, a write is lost, a read is stale, or two clients hold the
//! same lock.
//!
//! # Checking your own system
//!
//! Record each invocation before the client sends the request, and each response once the client
//! has received it. Then check the history:
//!
//! ```
//! use linearizability::{Budget, ClientId, History, Verdict, check, specifications::register::*};
//!
//! let mut history = History::default();
//! let (alice, bob) = (ClientId(1), ClientId(2));
//! let write = history.invoke(alice, Input::Write("x", 1), 0)?;
//! let read = history.invoke(bob, Input::Read("x"), 0)?;
//! history.complete(read, Output::Value(1), 0)?; // The write may have taken effect already.
//! history.complete(write, Output::Written, 0)?;
//! check(&Registers::holding(0), &history, Budget::default()).assert_linearizable();
//!
//! let stale = history.invoke(bob, Input::Read("x"), 0)?;
//! history.complete(stale, Output::Value(0), 0)?; // But now the write cannot be undone.
//! let report = check(&Registers::holding(0), &history, Budget::default());
//! let Verdict::Violation(violation) = report.verdict else { panic!("{}", report.verdict) };
//! assert_eq!(violation.first_bad.0, 6, "{}", violation.story);
//! # Ok::<(), linearizability::RecordError>(())
//! ```
//!
//! The crate includes [specifications] for registers with compare-and-set, key-value maps, sets,
//! queues, locks with leases, and lists. For other objects, implement the [`Specification`] trait,
//! whose main method is `apply`. Histories can be read from and written to [files](formats). To
//! check each response as it is recorded, use [`Online`].
//!
//! # Recording operations
//!
//! An operation ends in one of three ways:
//!
//! - It [completes](History::complete) with a response.
//! - It [fails](History::fail), meaning that it definitely had no effect and never will.
//! - It is [abandoned](History::abandon), meaning that it may take effect at any later time, or
//!   never.
//!
//! Record a timeout as abandoned, not as failed; confusing the two makes the verdict meaningless.
//! The checker uses only the order in which events are recorded, and ignores their timestamps. You
//! can add [notes](History::note) about faults and leader changes, which appear when the history is
//! visualized.
//!
//! # Verdicts
//!
//! A check returns one of three distinct [`Verdict`]s:
//!
//! - *Linearizable* includes a valid order of the operations. The order has been replayed by a
//!   [verifier](verify_witness) that shares no code with the search.
//! - *Violation* means that every possible order was ruled out. It identifies the first event at
//!   which the history stops being linearizable, and a few operations that prove this regardless of
//!   what the other operations did. A second, independent search checks both claims, and the
//!   verdict records which of them were [confirmed](Confirmation).
//! - *Unknown* means that the [`Budget`] ran out, or that the two searches [contradicted each
//!   other](UnknownReason::Contradiction).
//!
//! A history whose reads all failed is linearizable too. [`is_vacuous`] recognises such histories.
//!
//! The verdict is the same on every machine and with any number of threads. This is because the
//! budget is measured in nodes and bytes rather than seconds, hashing uses no random seed, and a
//! search is never shared between threads.
//!
//! # How it works
//!
//! The problem is NP-complete even for a single register (Gibbons and Korach 1997), but real
//! histories are much easier to check. The checker first partitions the history by key. If each
//! value is written only once to a register, list, string or queue, or if a set only grows, the
//! responses determine the order and sorting is enough. Otherwise, a depth-first search tries the
//! possible orders.
//!
//! The search places operations *just in time*, that is, only when a response requires it, and it
//! never visits the same configuration twice. The `search` module describes further reductions and
//! proves that none of them changes the verdict. Keys are searched in round-robin order with
//! increasing limits, so that a hard key cannot hide an easy violation on a different key.
//!
//! # Reading the source
//!
//! 1. Start with the interface: [`history`] defines the recorded data, [`specification`] the
//!    semantics of operations, and [`verdict`] the results. [`oracle`] implements the definition of
//!    linearizability directly, by searching through all orders.
//! 2. The search consists of `sets`, `model` (a numeric encoding of a specification), `problem`
//!    (the input to a search) and `search`.
//! 3. A complete history is checked using `semantics` (a type-erased specification), `partition`
//!    (partitioning by key), `witness` (the verifier), `fast` (checks that need no search),
//!    `part_search` (searching one key for the first bad event), and `core_operations` and `story`
//!    (explaining a violation). [`check`](check()) ties these together. [`key_value`] provides a
//!    precompiled checker for maps, and `of_strings` does the same for sets and queues.
//! 4. [`hints`] tests specifications, and [`online`] checks a history one event at a time.
//!
//! # Limitations
//!
//! - A client can have only one operation in flight. If it has several, record it as several
//!   clients.
//! - Weaker guarantees, such as sequential consistency or intentionally stale reads, require a
//!   different checker.
//! - A transaction is treated as an operation on several keys. The verdict is still correct, but
//!   keys that are linked by transactions are as hard to check as if all their operations were on a
//!   single key.

mod sort;
mod hash;
pub mod history;
pub mod printable;
mod collection;
pub mod specification;
pub mod specifications;
pub mod verdict;
mod vacuity;
mod states;
pub mod oracle;
#[cfg(feature = "json-lines")]
pub mod formats;
mod sets;
mod model;
mod problem;
mod search;
mod semantics;
mod partition;
mod witness;
mod proof;
mod reason;
mod fast;
mod part_search;
mod core_operations;
mod story;
mod check;
pub mod key_value;
#[cfg(feature = "json-lines")]
pub mod of_strings;
pub mod hints;
pub mod online;
#[cfg(feature = "html")]
pub mod html;

pub use check::{check, check_until, check_with_candidate};
#[doc(hidden)] // The simulator's tables use it too.
pub use hash::FixedHasher;
pub use history::{
    ClientId, Ending, Event, EventKind, EventNumber, History, Note, Operation, OperationId, OutcomeCounts,
    RecordError,
};
pub use online::{Online, Progress};
pub use specification::{Effect, Keys, Outcomes, Specification, View};
pub use vacuity::is_vacuous;
pub use verdict::{Budget, Confirmation, Cost, Precision, Report, Story, UnknownReason, Verdict, Violation};
pub use witness::{WitnessError, verify_witness};

#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
