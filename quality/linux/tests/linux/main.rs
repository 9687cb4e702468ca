//! Tests of the simulated Linux in `adapters/linux`.
//!
//! [`comparison`] performs the same calls on it and on the real Linux. [`model`] tests what one real
//! computer cannot show, such as lost messages and timeouts of many minutes.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]
#![expect(non_upper_case_globals, reason = "patterns use Linux's names for its calls")]

mod dice;
#[macro_use]
mod request;
mod process;
mod model;
mod comparison;
mod table;
