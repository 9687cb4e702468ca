//! Exports a scenario for the maintainers of a Raft implementation, either as a numbered list of
//! steps or as a test for etcd's raft or TiKV's raft-rs.
//!
//! While the scenario runs, a [listener] records everything that is done to the servers as
//! [acts](act::Act). Each output format then translates these acts into its own syntax.
//!
//! Invariant: an exported test never omits an act silently, because it could then fail on a correct
//! library or pass on a broken one. Anything that a format cannot express is reported to the user
//! as a [`Gap`].

mod act;
mod traffic;
mod listener;
mod conversation;
mod sentences;
mod interaction;
mod raft_rs;

use std::collections::BTreeMap;

use wavetank_process::{
    Tuning,
    raft_core::{EntryId, NodeId},
};
use wavetank_sim::{
    checking::checks::Violation,
    cluster::Subject,
    environment::time::Span,
    random::run::{Doubt, Inconclusive, Verdict},
    script::ScenarioCluster,
};

use act::{Done, State};
pub(crate) use raft_rs::file as raft_rs;
use traffic::Traffic;

use crate::{
    files::{mistake::Mistake, scenario::Scenario},
    play::play,
    report,
};

/// What happened when a scenario was played.
#[derive(Debug)]
pub(crate) struct Schedule {
    scenario: Scenario,
    acts: Vec<Done>,
    messages: Traffic,
    /// The states of the servers before the first step, and after each.
    states: Vec<BTreeMap<NodeId, State>>,
    /// The commands of clients, by the entries that hold them.
    commands: BTreeMap<EntryId, String>,
    violation: Option<Violation>,
    /// What the steps cannot show, because their run has ended too early.
    pub(crate) doubt: Option<Doubt>,
}

/// A scenario in one form.
#[derive(Debug)]
pub(crate) struct Written {
    pub(crate) text: String,
    pub(crate) gaps: Vec<Gap>,
}

/// Something that a test does not have, or in which a library is known to differ.
#[derive(Debug)]
pub(crate) struct Gap {
    /// The scenario's file.
    pub(crate) path: String,
    pub(crate) explanation: String,
    /// Whether the test still shows what the scenario does.
    pub(crate) is_harmless: bool,
}

impl Schedule {
    /// Plays a scenario, and lists what was done.
    ///
    /// # Errors
    /// When the script has a mistake.
    pub(crate) fn of<'p>(scenario: &Scenario, subject: impl Fn() -> Subject<'p>) -> Result<Self, Mistake> {
        let verdict = play(scenario, subject()).verdict?;
        let listener::Heard { acts, messages, states, commands, ending } =
            listener::hear(scenario, subject())?;
        let violation = verdict.violation().cloned();
        let ends_early =
            |doubt: &Doubt| [Inconclusive::EndedByHost, Inconclusive::EventLimit].contains(&doubt.reason);
        let doubt = [Some(verdict), ending].into_iter().flatten().find_map(|verdict| match verdict {
            Verdict::Inconclusive(doubt) if ends_early(&doubt) => Some(doubt),
            _ => None,
        });
        let messages = Traffic::of(messages);
        let acts = conversation::without_idle_heartbeats(acts, &messages);
        Ok(Self { scenario: scenario.clone(), acts, messages, states, commands, violation, doubt })
    }

    pub(crate) fn steps(&self) -> u64 {
        self.acts.len() as u64
    }

    /// The check that the scenario's file names, if this implementation does not violate it.
    pub(crate) fn missing_violation(&self) -> Option<&str> {
        self.scenario.breaks().filter(|_| self.violation.is_none())
    }

    /// Whether the cluster has a setting under `tuning` that a test does not have.
    fn has_tuning(&self) -> bool {
        let tuning = Tuning {
            // The libraries always forward. If the scenario does not, no request is proposed at a follower.
            forward_requests: false,
            // They replace such changes anyway, and a refusal is a gap of its own.
            replace_unfit_changes: false,
            // Both tests have this setting.
            removed_leader_stays: false,
            ..self.scenario.cluster().tuning.clone()
        };
        tuning != ScenarioCluster::default().tuning
    }

    /// The faults that the cluster has from the start, and that no step shows.
    fn conditions(&self) -> Vec<String> {
        let environment = &self.scenario.cluster().environment;
        let drifts = (1..).zip(&environment.drift_ppm).filter(|(_, ppm)| **ppm != 0);
        let mut conditions =
            Vec::from_iter(drifts.map(|(server, ppm)| format!("the clock of n{server} drifts by {ppm} ppm")));
        if environment.disk_latency != Span::ZERO {
            conditions.push(format!("each disk request takes about {}", environment.disk_latency));
        }
        conditions
    }

    fn missing_conditions(&self) -> impl Iterator<Item = Gap> {
        self.conditions()
            .into_iter()
            .map(|condition| self.gap(format!("the test cannot express that {condition}")))
    }

    fn gap(&self, explanation: String) -> Gap {
        Gap { path: self.scenario.path().to_owned(), explanation, is_harmless: false }
    }
}

/// The numbers of these servers, with a separator between them.
fn numbers<'s>(servers: impl IntoIterator<Item = &'s NodeId>, separator: &str) -> String {
    servers.into_iter().map(|server| server.number().to_string()).collect::<Vec<_>>().join(separator)
}

/// A text as lines of comments.
fn commented(mark: &str, text: &str) -> String {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    report::wrapped_behind(&format!("{mark} "), &text).join("\n") + "\n"
}

#[cfg(test)]
mod tests;
