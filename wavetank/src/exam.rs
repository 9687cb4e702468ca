//! The exam: a test case for each of the known bugs of Raft implementations.
//!
//! The [catalogue] has the questions, and `grading.rs` asks them. `blame.rs` decides which of the failures
//! is most likely the cause. `table.rs` and `ending.rs` show the results to people. The command and
//! [`Harness::exam`](crate::harness::Harness::exam) use the same parts.

pub(crate) mod catalogue;
mod grading;
mod blame;
mod table;
mod ending;

#[cfg(feature = "cli")]
pub(crate) use blame::{Directness, grouped};
pub(crate) use ending::Ending;
#[cfg(feature = "cli")]
pub(crate) use ending::{Explanation, REPORT_LINES, RandomRuns};
#[cfg(feature = "cli")]
pub(crate) use grading::Answer;
pub(crate) use grading::{Candidate, ExamOutcome, Supervisor};
#[cfg(feature = "cli")]
pub(crate) use table::{Counts, row};
pub(crate) use table::{Detail, Table};
