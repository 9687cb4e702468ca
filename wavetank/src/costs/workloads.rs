//! The fixed workloads, which are the scenarios in this package's `costs/` folder.
//!
//! All have three voters and a round trip of 4 ms. They follow these rules:
//!
//! - A workload works with every design. It waits for states, and names no message, index or term.
//! - Only the one with the snapshot has a bandwidth, so that the others do not depend on an adapter's encoding.
//! - Its `preconditions` state the work that the setup must leave, since a Raft may refuse requests.
//! - A `minimum` is what a Raft needs with the optimisations that its comment and the guide name. A design with
//!   others, such as leases, may need less.
//! - A `limit` is several times that, so that only a design which its author would call slow exceeds it.
//! - `snapshot_every_entries` is never reached. It keeps a library that takes its own snapshots from doing so.

use crate::files::scenario::{self, Scenario};

macro_rules! workloads {
    ($($name:literal,)+) => { [$(($name, include_str!(concat!("../../costs/", $name, ".ron")))),+] };
}

/// The name and the text of each workload, in the order of the table.
const WORKLOADS: [(&str, &str); 15] = workloads![
    "idle",
    "one-write",
    "one-read",
    "steady-writes",
    "steady-reads",
    "burst",
    "full-window",
    "silent-follower",
    "far-behind",
    "small-batches",
    "conflicting-tail",
    "slow-snapshot",
    "new-member",
    "failover",
    "isolated-server",
];

#[cfg(feature = "cli")]
pub(crate) fn names() -> impl Iterator<Item = &'static str> {
    WORKLOADS.iter().map(|(name, _)| *name)
}

/// The workloads with these names, or all if there are none.
pub(crate) fn named(only: &[String]) -> Vec<Scenario> {
    let wanted = WORKLOADS.iter().filter(|(name, _)| only.is_empty() || only.iter().any(|it| it == name));
    let parse = |(name, text): &(&str, &str)| scenario::parse(&format!("{name}.ron"), text);
    wanted.map(|workload| parse(workload).unwrap_or_else(|mistake| panic!("{mistake}"))).collect()
}
