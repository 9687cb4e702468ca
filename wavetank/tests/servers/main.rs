//! Runs real Go services and binaries through the command, and asserts on its JSON.
//!
//! ```text
//! cargo test -p wavetank --test servers go::        # needs Go, or its path in GO
//! cargo test -p wavetank --test servers binary::    # needs gcc with a static C library, and Python
//! ```
//!
//! The tests in `nightly` take minutes, and some need the examples to be built.

#![cfg(all(target_os = "linux", target_arch = "x86_64"))]

#[path = "../common/golden.rs"]
#[expect(dead_code, reason = "these tests run the command instead of an implementation")]
mod golden;

mod report;
mod subject;
mod facts;
mod go;
mod binary;
mod diagnosis;
mod dumps;
mod debugger;
mod hashes;
mod nightly;
