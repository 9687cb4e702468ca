//! Converts a recording to a script that uses [manual scheduling](ScenarioCluster::by_hand).
//!
//! Each entry is translated to the equivalent step for the script's own cluster, and that step is
//! executed immediately. This ensures that the script reproduces the run exactly.

use wavetank_engine::{
    cluster::{ClusterOptions, Entry, Keep, Subject, action::Action, position},
    environment::{clock::Clock, time::Span},
};
use wavetank_process::{LocalTime, raft_core::NodeId};
use wavetank_runs::script::{Player, ScenarioCluster, Script, Server, Step};

use super::steps::step_for;

/// The script for a recording. With `equal_clocks`, all clocks advance together and do not drift, so the
/// script may go another way than the run.
pub(super) fn transcript(
    options: &ClusterOptions,
    recording: &[Entry],
    subject: Subject<'_>,
    equal_clocks: bool,
) -> Script {
    // A recording begins with the servers that start at once, and with the clients.
    let begins = |input: &&Entry| matches!(input.action, Action::Start(_) | Action::AddClient(_));
    let (beginning, inputs) = recording.split_at(recording.iter().take_while(begins).count());
    let servers = (1..=options.servers()).filter_map(NodeId::new).collect::<Vec<_>>();
    let clients = recording.iter().filter(|input| matches!(input.action, Action::AddClient(_))).count();
    let cluster = ScenarioCluster {
        clients: clients as u64,
        by_hand: Some(first_choices(&servers, beginning)),
        ..ScenarioCluster::of(options)
    };
    let mut transcript = Transcript {
        player: Player::new(&cluster, &[], subject, Keep::default()),
        steps: Vec::new(),
        options,
        clocks: vec![0; servers.len()],
        equal_clocks,
    };
    // At the beginning of a script all servers are up. In a run, some may start later, or never.
    for server in servers {
        if start_of(server, beginning).is_none() {
            transcript.take(Step::Crash(Server::from(server)));
        }
    }
    for (place, input) in inputs.iter().enumerate() {
        transcript.write(input, place + 1 == inputs.len());
    }
    Script { cluster, steps: transcript.steps }
}

fn start_of(server: NodeId, beginning: &[Entry]) -> Option<&Entry> {
    beginning.iter().find(|input| input.action == Action::Start(server))
}

/// The random choices with which all servers start. One that starts later in the run still draws in the
/// script, so it gets the choices of another one.
fn first_choices(servers: &[NodeId], beginning: &[Entry]) -> Vec<u64> {
    let any_start = servers.iter().find_map(|server| start_of(*server, beginning));
    let starts = servers.iter().filter_map(|server| start_of(*server, beginning).or(any_start));
    starts.flat_map(|start| start.choices.clone()).collect()
}

/// A script while it is written.
struct Transcript<'o> {
    player: Player,
    steps: Vec<Step>,
    options: &'o ClusterOptions,
    /// What the clock of each server showed in the run, in nanoseconds.
    clocks: Vec<u64>,
    equal_clocks: bool,
}

impl Transcript<'_> {
    /// Adds the steps for one input of the run.
    fn write(&mut self, input: &Entry, is_last: bool) {
        self.player.renumber(input.event);
        if let Some(&server) = input.action.servers().first()
            && let Some(shown) = self.clock_at(server, input)
        {
            self.move_clock(server, shown, &input.action);
        }
        let Some(step) = step_for(&input.action, self.player.cluster()) else { return };
        // The order of the steps and the clocks already show when inputs arrive.
        let is_timing = matches!(step, Step::Slow(..) | Step::Stall(..) | Step::Skew { .. });
        // Only the end of a script can be a recovery.
        if step == Step::Recover && !is_last || is_timing {
            return;
        }
        if !input.choices.is_empty() {
            self.take(Step::Choose(input.choices.clone()));
        }
        self.take(step);
    }

    /// What the clock of a server has to show at this input.
    fn clock_at(&mut self, server: NodeId, input: &Entry) -> Option<Span> {
        let clock = self.clocks.get_mut(position(server))?;
        *clock += input.clock;
        if let Action::Skew { forward, .. } = input.action {
            *clock += forward.as_nanos();
        }
        let shown = match self.options.drift_ppm.get(position(server)) {
            // Equal clocks show the virtual time at which the drifting clock showed this.
            Some(ppm) if self.equal_clocks => Clock::drifting(*ppm).when(LocalTime(*clock)).0,
            Some(_) | None => *clock,
        };
        Some(Span::from_nanos(shown))
    }

    /// Takes a step, and adds it to the script if it was possible.
    fn take(&mut self, step: Step) {
        if self.player.cluster().violation().is_some() {
            return;
        }
        // A step that finds the violation ends early, and has still been taken.
        if self.player.take(&step).is_ok() || self.player.cluster().violation().is_some() {
            self.steps.push(step);
        }
    }

    /// Moves the clock of a server, or all clocks, to what it showed at this action of the run.
    fn move_clock(&mut self, server: NodeId, shown: Span, action: &Action) {
        let forward = shown.saturating_sub(self.player.cluster().last_clock(server));
        // Before a timer fires, the clock moves by itself.
        let by_itself = match action {
            Action::Wake(_) => self.player.cluster().until_timer(position(server)).unwrap_or_default(),
            _ => Span::ZERO,
        };
        let passed = by_itself.max(forward);
        if self.equal_clocks && Span::ZERO < passed {
            self.take(Step::RunFor(passed));
        } else if by_itself < forward {
            self.take(Step::Skew { server: Server::from(server), ppm: None, forward });
        }
    }
}

#[cfg(test)]
mod tests;
