//! Rafts in other languages behind the pipe: Python, JavaScript and Go.

#[path = "../common/conditions.rs"]
mod conditions;
#[path = "../common/found.rs"]
mod found;
#[path = "../common/needs.rs"]
mod needs;
#[path = "../common/examples.rs"]
mod examples;
#[path = "../common/operations.rs"]
mod operations;
#[path = "../common/golden.rs"]
mod golden;

mod any_language;
mod golden_hashes;
mod libraries;
mod mutants;
mod designs;
mod timers;
mod verdicts;
