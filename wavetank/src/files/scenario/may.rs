//! The `may` section of a scope, which lists what can happen after the script ends.

use serde::Deserialize;
use wavetank_process::ClientId;
use wavetank_sim::{
    environment::{
        client::{KvWorkload, Workload as _},
        kv::Command,
    },
    exhaustive::{Possibility, Scope},
    script::Step,
};

use super::Scenario;

/// What can happen after a script. The numbers say how often each thing can happen in a run.
/// Messages arrive in every order, or never.
///
/// ```ron
/// may: (campaign: 2, put: 1, lose_power: 1)
/// ```
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct May {
    /// A server that does not lead starts an election.
    campaign: u8,
    /// The next timer of a server fires.
    wake: u8,
    /// A client writes a new value to `x`, through a leader, possibly a deposed one.
    put: u8,
    /// A client reads `x` through any leader.
    get: u8,
    /// A server loses power, possibly during a write, and restarts.
    lose_power: u8,
    /// A disk request is delayed until after other events.
    slow_disk: u8,
    /// A message arrives twice.
    duplicate: u8,
    /// If `true`, messages are only lost or reordered as `drop` and `overtake` allow. A search then
    /// has far fewer states.
    in_order: bool,
    /// A message is lost.
    drop: u8,
    /// A message arrives before earlier ones.
    overtake: u8,
    /// If `true`, the cluster must recover once no more events are possible.
    recover: bool,
    /// Steps that can be taken once each, at any moment and in any order.
    pub(super) steps: Vec<Step>,
}

impl May {
    /// How many clients send a request each.
    pub(super) fn clients(&self) -> u64 {
        u64::from(self.put) + u64::from(self.get)
    }

    /// A setting that contradicts another one, and what to do about it.
    pub(super) fn contradiction(&self) -> Option<(&'static str, &'static str)> {
        if self.in_order && 0 < self.duplicate {
            return Some((
                "duplicate",
                "with `in_order`, messages are never duplicated: remove one of the two settings",
            ));
        }
        let later =
            [("drop", self.drop), ("overtake", self.overtake)].into_iter().find(|(_, times)| 0 < *times);
        let (name, _) = later.filter(|_| !self.in_order)?;
        Some((
            name,
            "messages can already be lost or reordered: this setting only applies with `in_order: true`",
        ))
    }
}

impl Scenario {
    /// The steps that a scope allows, in addition to the events that it only counts.
    pub(crate) fn allowed_steps(&self) -> impl Iterator<Item = &Step> {
        self.may.iter().flat_map(|(may, _)| &may.steps)
    }

    /// Whether this is a scope with reads.
    pub(crate) fn allows_reads(&self) -> bool {
        self.may.as_ref().is_some_and(|(may, _)| 0 < may.get)
    }

    /// Returns the scope that describes what can happen after the script, or `None` if the file has
    /// no `may` section.
    pub fn scope(&self) -> Option<Scope> {
        let (may, _) = self.may.as_ref()?;
        // Each request has a client of its own. They come after those of the script.
        let first = self.cluster.clients - may.clients() + 1;
        let [writer, reader] = [first, first + u64::from(may.put)].map(ClientId);
        let key = || "x".to_owned();
        let write = move |before: u8| Command::Put { key: key(), value: (before + 1).to_string() };
        let options = [
            Possibility::campaign(may.campaign),
            Possibility::wake(may.wake),
            Possibility::ask("put", may.put, writer, move |before| KvWorkload::encode(&write(before))),
            Possibility::ask("get", may.get, reader, move |_| {
                KvWorkload::encode(&Command::Get { key: key() })
            }),
            Possibility::duplicate(may.duplicate),
            Possibility::drop(may.drop),
            Possibility::overtake(may.overtake),
        ];
        let steps = may.steps.iter().map(|step| Possibility::step(step.to_string(), step.clone()));
        let options = options.into_iter().filter(|possibility| 0 < possibility.times).chain(steps).collect();
        Some(Scope {
            options,
            power_losses: may.lose_power,
            slow_disks: may.slow_disk,
            in_order: may.in_order,
            recovers: may.recover,
            every_order: false,
        })
    }
}
