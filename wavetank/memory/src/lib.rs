//! The global allocator for the `wavetank` command. Simulations allocate heavily, and the system
//! allocator is slower.
//!
//! This is a separate package because `cargo test` compiles the rest of the command without
//! optimizations.

use mimalloc::MiMalloc;

#[global_allocator]
static ALLOCATOR: MiMalloc = MiMalloc;
