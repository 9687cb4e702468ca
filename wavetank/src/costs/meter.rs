//! Takes the steps of one run, notes a few values between them, and reads the measures after the last one.

use std::collections::BTreeMap;

use wavetank_process::raft_core::NodeId;
use wavetank_sim::{
    cluster::event::What,
    script::{Failure, Played, Player, Step},
};

use super::{
    laggard,
    measured::Measured,
    notes::{Notes, Wait},
    reading::{Reading, Readings, Unreadable},
};
use crate::{
    files::scenario::{
        Scenario,
        costs::{CostPlan, Measure, Numbered},
    },
    play,
};

/// See the [module documentation](self).
pub(super) struct Meter<'a> {
    scenario: &'a Scenario,
    plan: &'a CostPlan,
    notes: Notes,
    /// Whether a wait has timed out and ended the run. That is no error in the script.
    pub(super) has_timed_out: bool,
    /// It is set after the last step.
    pub(super) readings: Option<Result<Readings, Unreadable>>,
}

impl<'a> Meter<'a> {
    pub(super) fn new(scenario: &'a Scenario, plan: &'a CostPlan) -> Self {
        Self { scenario, plan, notes: Notes::default(), has_timed_out: false, readings: None }
    }

    /// Takes the step at this position of the script.
    pub(super) fn take(&mut self, player: &mut Player, position: usize, step: &Step) -> Played {
        self.notes.latest.advance(player.cluster());
        if position == self.scenario.first_measured() {
            self.notes.start = self.notes.latest.clone();
        }
        let (began, first_message) = (self.notes.latest.time, self.notes.latest.messages);
        let played = play::take_step(player, step);
        self.notes.latest.advance(player.cluster());
        if step.all().into_iter().any(skips_latency) {
            self.notes.shortcuts.push(first_message..self.notes.latest.messages);
        }

        let played = match (played, self.awaited_at(position)) {
            (played @ (Ok(()) | Err(Failure::Expectation(_))), Some(server)) => {
                let ended = played.is_ok().then_some(self.notes.latest.time);
                self.notes.waits.insert(server, Wait { began, ended });
                Ok(())
            }
            // A slow Raft breaks no invariant, but the rest of the script would measure something else.
            (Err(Failure::Expectation(instead)), None) if matches!(step, Step::RunUntil { .. }) => {
                self.has_timed_out = true;
                Err(instead.into())
            }
            (played, _) => played,
        };
        if played.is_ok() && position + 1 == self.scenario.script.len() {
            self.readings = Some(self.finish(player));
        }
        played
    }

    /// The server whose catch-up is measured by the step at this position.
    fn awaited_at(&self, position: usize) -> Option<NodeId> {
        self.plan.figures.iter().find_map(|figure| match figure.measure {
            Measure::CatchUp(Numbered(server)) if self.scenario.wait_for(server) == Some(position) => {
                Some(server)
            }
            _ => None,
        })
    }

    /// The reason why the run shows no measure at all, if there is one.
    fn why_unseen(&self) -> Option<&'static str> {
        let Notes { start, latest, .. } = &self.notes;
        let steps = &self.scenario.script[self.scenario.first_measured()..];
        let is_empty = latest.time == start.time && latest.messages == start.messages;
        if steps.iter().any(|scripted| scripted.step == Step::Recover) {
            Some("`recover` runs after the measurement, so use `run_until` instead")
        } else {
            is_empty.then_some("nothing happens after the last `reset_counts`")
        }
    }

    fn finish(&self, player: &mut Player) -> Result<Readings, Unreadable> {
        if let Some(reason) = self.why_unseen() {
            return Ok(Readings {
                values: vec![Reading::Unseen(reason); self.plan.figures.len()],
                unmet: None,
            });
        }
        list_undelivered(player);
        let mut readings = Measured::new(self.plan, &self.notes, player.cluster()).readings()?;
        // This continues the run, which would change the other measures, and the situation of `then`.
        let may_continue = self.scenario.then.is_empty();
        for (figure, reading) in self.plan.figures.iter().zip(&mut readings.values) {
            let Measure::CatchUp(Numbered(server)) = figure.measure else { continue };
            let is_behind = self.notes.waits.get(&server).is_some_and(|wait| wait.ended.is_none());
            if is_behind
                && may_continue
                && let Some(lag) = laggard::lasting_lag(player, server)
            {
                *reading = Reading::Behind(lag);
            }
        }
        Ok(readings)
    }
}

/// Whether the step delivers messages before they are due.
fn skips_latency(step: &Step) -> bool {
    matches!(
        step,
        Step::Deliver(_)
            | Step::Redeliver(_)
            | Step::Settle
            | Step::SettleAmong(_)
            | Step::RunAmong { .. }
            | Step::Elect { .. }
    )
}

/// A figure counts a message when it is sent, but a trace only shows it when it arrives or is lost.
fn list_undelivered(player: &mut Player) {
    let mut counts = BTreeMap::<_, u64>::new();
    for message in player.cluster().network().in_flight() {
        if let Some((from, to)) = message.from.server().zip(message.to.server()) {
            *counts.entry((from, to, message.payload.kind())).or_default() += 1;
        }
    }
    for ((from, to, kind), count) in counts {
        let words = format!("Still in flight when the measurement ends: {count} {kind} from {from} to {to}.");
        player.heading(What::Remark { words });
    }
}
