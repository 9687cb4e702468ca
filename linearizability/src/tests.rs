//! Tests of the checker: with histories whose verdict is obvious, with an oracle that tries every
//! order, and by comparing different ways of checking.

mod workloads;
mod meanings;
mod hints;
mod by_hand;
mod confirmation;
mod fuzz;
mod collections;
mod reasons;
mod exhaustive;
mod larger;
mod metamorphic;
