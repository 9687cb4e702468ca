//! The exam is a suite of test cases, called questions, with one for each known bug in Raft
//! implementations.
//!
//! The [catalogue] lists the questions, and `grading.rs` runs them. `losses.rs` compares the
//! results with what an accepted exam has tested. `blame.rs` picks the failure
//! that is most likely the root cause. `needs.rs` names what a question without a result needs.
//! `table.rs` and `ending.rs` format the results. The `exam` subcommand and
//! [`Harness::exam`](crate::harness::Harness::exam) share this code.

pub(crate) mod catalogue;
pub(crate) mod promotions;
mod grading;
mod losses;
mod blame;
#[cfg(feature = "cli")]
mod needs;
mod table;
mod ending;

pub(crate) use blame::{Directness, grouped_by};
pub(crate) use ending::{Ending, Overall};
#[cfg(feature = "cli")]
pub(crate) use ending::{Explanation, RandomRuns};
pub(crate) use grading::{Answer, ExamLimits, UnderTest};
#[cfg(feature = "cli")]
pub(crate) use table::{Counts, row};
pub(crate) use table::{Detail, Table};
