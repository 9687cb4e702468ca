//! Proptest strategies that generate scripts and run configurations. Both shrink toward simpler
//! values.
//!
//! ```
//! # use wavetank_raft_core::RaftCore as MyRaft;
//! use proptest::prelude::*;
//! use wavetank::{harness::Harness, strategies};
//!
//! let harness = Harness::adapter::<MyRaft>();
//! proptest!(ProptestConfig::with_cases(4), |(script in strategies::scripts(3))| {
//!     harness.try_play(script)?;
//! });
//! proptest!(ProptestConfig::with_cases(2), |(options in harness.run_options())| {
//!     harness.run_one(&options, 1)?;
//! });
//! ```
//!
//! wavetank also shrinks the first failure with its own shrinker and saves it as a scenario file.
//! While proptest continues shrinking, later failures of the same check report that scenario.

mod options;

use std::{fmt, num::NonZeroUsize};

use proptest::{collection::vec, prelude::*, sample::subsequence};
use wavetank_sim::{
    environment::{
        disk::{Fate, Fates},
        time::Span,
    },
    random::swarm::RunOptions,
    script::{ClientName, ClientOperation, EndpointName, Messages, ScenarioCluster, Script, Server, Step},
};

use crate::{
    harness::{Harness, Playable},
    play::Skipping,
};
pub use options::{run_options, run_options_for};

/// A script that was generated without knowledge of the cluster's state. [`Harness::play`] skips
/// any steps that cannot be executed, so every generated script can run on every implementation.
/// The test prints a warning if most of its elections and requests were skipped.
#[derive(Clone, PartialEq, Eq)]
pub struct GeneratedScript(pub Script);

impl fmt::Debug for GeneratedScript {
    /// Formats the steps in scenario file syntax.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let steps = self.0.steps.iter().map(Step::to_string).collect::<Vec<_>>();
        write!(f, "[{}]", steps.join(", "))
    }
}

impl From<GeneratedScript> for Playable {
    fn from(GeneratedScript(script): GeneratedScript) -> Self {
        let mut playable = Self::from(script);
        playable.skipping = Skipping::Impossible;
        playable
    }
}

/// The most [phrases](phrase) of a script.
const MAX_PHRASES: usize = 24;

/// The clients of a generated script. With two, requests overlap.
const CLIENTS: u64 = 2;

/// Returns a strategy that generates scripts for a cluster with the given number of voters and two
/// clients. The scripts contain elections, reads, writes, partitions, crashes, power losses, and
/// delayed, lost or duplicated messages.
///
/// # Panics
/// Panics if `voters` is not between 1 and 9.
pub fn scripts(voters: u64) -> impl Strategy<Value = GeneratedScript> {
    assert!((1..=9).contains(&voters), "the number of voters must be between 1 and 9, got {voters}");
    vec(phrase(voters), 1..=MAX_PHRASES).prop_map(move |phrases| {
        let cluster = ScenarioCluster { voters, clients: CLIENTS, ..ScenarioCluster::default() };
        GeneratedScript(Script { steps: phrases.concat(), cluster })
    })
}

/// A few steps that belong together. A single step chosen at random seldom finds anything to act on.
fn phrase(voters: u64) -> impl Strategy<Value = Vec<Step>> {
    let server = || (1..=voters).prop_map(Server::Number);
    let all = (1..=voters).map(Server::Number).collect::<Vec<_>>();
    let half = all.len() / 2;
    let majority = || subsequence(all.clone(), half + 1..=all.len());
    let some = || subsequence(all.clone(), 1..=all.len());
    prop_oneof![
        2 => Just(vec![Step::Settle]),
        4 => (server(), majority()).prop_map(|(server, voters)| election(server, voters)),
        // Unlike `elect`, this leaves its requests in the mailboxes, so that elections overlap.
        2 => server().prop_map(|server| vec![Step::Campaign(server)]),
        5 => (request(voters), some()).prop_map(|(request, among)| vec![request, Step::SettleAmong(among)]),
        5 => message(voters).prop_map(|step| vec![step]),
        3 => (1..=30_u64).prop_map(|ticks| vec![Step::RunFor(Span::from_millis(10 * ticks))]),
        2 => server().prop_map(|server| vec![Step::Partition(vec![vec![server]])]),
        1 => Just(vec![Step::Heal]),
        1 => server().prop_map(|server| vec![Step::Crash(server), Step::Restart(server)]),
        1 => server().prop_map(|server| {
            vec![Step::LosePower(server, Fates::from(Fate::Lost)), Step::Restart(server)]
        }),
    ]
}

/// An election in which only these voters take part, and hear of the winner. `campaign` would not do:
/// some Rafts take no such order, and some voters refuse until they have heard no leader for a while.
fn election(server: Server, mut voters: Vec<Server>) -> Vec<Step> {
    voters.retain(|voter| *voter != server);
    let heard = [&[server], &voters[..]].concat();
    vec![Step::Elect { server, by: voters, even_if_refused: false }, Step::SettleAmong(heard)]
}

/// A read or a write of one key. Most go to the leader.
fn request(voters: u64) -> impl Strategy<Value = Step> {
    let to = prop_oneof![2 => Just(Server::Leader), 1 => (1..=voters).prop_map(Server::Number)];
    let value = proptest::option::weighted(0.6, 1..=99_u8);
    (1..=CLIENTS, to, value).prop_map(|(client, to, value)| {
        let value = value.map(|value| value.to_string());
        let step = if value.is_some() { Step::Put } else { Step::Get };
        step(ClientOperation { client: ClientName(client), to, key: "x".to_owned(), expected: None, value })
    })
}

/// Something that happens to the messages for one server.
fn message(voters: u64) -> impl Strategy<Value = Step> {
    let to = (1..=voters).prop_map(|number| Messages {
        to: Some(EndpointName::Server(Server::Number(number))),
        ..Messages::default()
    });
    let nth_last = (1..=6_usize).prop_map(NonZeroUsize::new);
    prop_oneof![
        2 => to.clone().prop_map(Step::Deliver),
        1 => to.clone().prop_map(Step::Drop),
        2 => (to, nth_last).prop_map(|(to, nth_last)| Step::Redeliver(Messages { nth_last, ..to })),
    ]
}

impl Harness {
    /// Returns a strategy that generates configurations for [`run_one`](Self::run_one). The
    /// configurations are drawn from this test's fault model, and include only faults that the
    /// implementation supports.
    ///
    /// # Panics
    /// Panics if the fault model is invalid.
    pub fn run_options(&self) -> impl Strategy<Value = RunOptions> + use<> {
        let crate::tested::Tested { program, model, has_strict_disks, .. } = self.supported();
        run_options_for(&model, program).prop_map(move |mut options| {
            options.cluster.disk.strict = has_strict_disks.then(Default::default);
            options
        })
    }
}
