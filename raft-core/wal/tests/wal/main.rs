//! Tests the log against everything that can happen to its files.

mod support;
mod recovery;
mod crashes;
