//! Runs one feature through `Harness`, for `benches/interfaces`: `features RAFT FEATURE [ARGUMENT]`.

#![expect(dead_code, reason = "the copied Raft has several designs, and this crate uses one")]

mod adapter;
mod raft;

use std::{env, path::Path};

use wavetank::{Failure, Harness};
use wavetank_tokio::Tokio;

struct Plain;

impl raft::Design for Plain {}

fn main() {
    let arguments = Vec::from_iter(env::args().skip(1));
    let harness = || match arguments[0].as_str() {
        "tokio" => Harness::server::<Tokio<raft::Server<Plain>>>(),
        _ => Harness::raft::<adapter::TinyRaft>(),
    };
    let with_seeds = || harness().seeds(0..arguments[2].parse().expect("a number of seeds"));
    match arguments[1].as_str() {
        "seeds" => match with_seeds().try_run() {
            // A few seeds do not exercise every check.
            Ok(_) | Err(Failure::Idle { .. }) => (),
            Err(failure) => panic!("{failure}"),
        },
        "exam" => harness().exam(),
        "scenario" => _ = harness().play(Path::new(&arguments[2])),
        "diff" => with_seeds().diff(&with_seeds()),
        "costs" => _ = harness().costs(),
        other => panic!("there is no feature {other}"),
    }
}
