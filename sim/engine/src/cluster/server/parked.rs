//! Queues inputs that arrive while a process is paused or busy.

use std::collections::VecDeque;

use litemap::LiteMap;
use wavetank_process::{Description, Input, raft_core::NodeId};

use super::SimulatedServer;
use crate::{
    checking::checks::Fact,
    cluster::world::World,
    environment::{
        choices::{Choices, Site, labels},
        time::Span,
    },
};

#[derive(Clone, Default)]
pub(super) struct ParkedInputs(VecDeque<Input>);

impl ParkedInputs {
    pub(super) fn push(&mut self, input: Input) {
        self.0.push_back(input);
    }

    pub(super) fn len(&self) -> usize {
        self.0.len()
    }

    pub(super) fn has_disk_error(&self) -> bool {
        self.0.iter().any(|input| matches!(input, Input::Disk { result: Err(_), .. }))
    }

    /// Takes the next input among those that wait. Inputs from the same sender or from the disk
    /// keep their order.
    fn pop(&mut self, server: NodeId, choices: &mut Choices) -> Option<Input> {
        let source = |input: &Input| match input {
            Input::Message { from, .. } | Input::Typed { from, .. } => (1, from.number()),
            Input::Request { id, .. } => (2, id.client.0),
            Input::Disk { .. } => (3, 0),
            Input::Start | Input::Control(_) | Input::Timer => (4, 0),
        };
        let mut sources = LiteMap::<_, ()>::new();
        let is_first = |place: &usize| sources.insert(source(&self.0[*place]), ()).is_none();
        let first = (0..self.0.len()).filter(is_first);
        let first = first.collect::<Vec<_>>();
        let site = Site::of(labels::PARKED_ORDER, server.number());
        let place = if first.len() < 2 { 0 } else { *choices.pick(site, &first) };
        self.0.remove(place)
    }
}

impl SimulatedServer {
    /// Gives the process the inputs that have waited for it.
    pub(in crate::cluster) fn catch_up(&mut self, world: &mut World) {
        if let Some(blocked) = self.running().blocked.take_if(|blocked| blocked.waits_for.is_none()) {
            return self.unblock(world, blocked.later_outputs);
        }
        let id = self.id;
        while self.is_ready()
            && let Some(input) = self.running().parked.pop(id, &mut world.choices)
        {
            world.journal.count_event();
            let described = match &input {
                Input::Message { from, bytes } => Some(*from).zip(self.describe(world, [*from, id], bytes)),
                Input::Typed { from, message } => Some((*from, message.description().clone())),
                _ => None,
            };
            if let Some((from, message)) = described {
                self.check_arrival(world, from, &message, &input);
            }
            self.handle(world, input);
        }
        self.reschedule(world);
    }

    /// Shows the checks a message that the process is about to handle.
    pub(in crate::cluster) fn check_arrival(
        &self,
        world: &mut World,
        from: NodeId,
        message: &Description,
        input: &Input,
    ) {
        let observed = &mut world.observed[self.id];
        observed.clock = self.clock.read(world.scheduler.now());
        observed.waits_for_disk = self.next_request().is_some();
        let is_reply = message.known_kind().is_reply_to_leader();
        observed.discards_reply = is_reply
            && matches!(input, Input::Message { bytes, .. } if self.process().is_some_and(|it| it.discards(bytes)));
        let is_old = observed.observation.is_some_and(|shown| message.term < shown.term);
        observed.is_timer_due = is_old && self.until_timer(world.scheduler.now()) == Some(Span::ZERO);
        // The commit index of a deposed leader is still true, and openraft adopts it.
        let leader = world.observed.of(from).filter(|sender| sender.led.contains(&message.term));
        if let Some(commit) = leader.map(|leader| leader.highest_commit) {
            let known = &mut world.observed[self.id].leader_commit;
            *known = commit.max(*known);
        }
        self.check(world, &Fact::Received { from, message });
    }
}
