//! This package has no code. Its manifest lets `cargo run`, `cargo test` and CI share one build.
