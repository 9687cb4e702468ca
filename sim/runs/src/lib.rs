//! The part of the simulator that drives a cluster. It takes a small share of a run's time, so a
//! development build does not optimise it, unlike the `wavetank-engine` below it.
//!
//! This crate is internal to wavetank, and changes without notice. To write tests, use
//! [`wavetank`](https://docs.rs/wavetank).
//!
//! # Reading order
//!
//! 1. [Scripts](script), which drive a cluster step by step, with the help of `steering`.
//! 2. A [`random`] run, from its seed to its verdict.
//! 3. [Model checking](exhaustive), which explores every possible run within a small scope.
//! 4. [`black_box`], which turns a service into an implementation, and brings its clients.

#![cfg_attr(not(feature = "services"), expect(unused, reason = "only the code of services uses it"))]
#![expect(missing_docs, reason = "the crate is internal, and obvious names need none")]

mod steering;
pub mod script;
pub mod random;
pub mod exhaustive;
#[cfg(feature = "services")]
pub mod black_box;
