//! Right verdicts on a Raft of another design than the built-in one: correct variants are not accused,
//! and bugs are found without a declaration.

mod program;
mod blame;
mod correct;
mod warnings;
mod progress;
mod declared;
mod short_terms;
mod moments;
mod reports;
mod requests;
mod continued;
