//! Queues inputs that arrive while a process is paused or busy.

use std::collections::VecDeque;

use litemap::LiteMap;
use wavetank_process::{Description, Input, raft_core::NodeId};

use super::SimulatedServer;
use crate::{
    checking::facts::{InternalFact, Receipt},
    cluster::world::World,
    environment::choices::{Choices, Site, labels},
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
                self.tell_receipt(world, from, &message, &input);
            }
            self.handle(world, input);
        }
        self.reschedule(world);
    }

    /// Shows the checks a message that the process is about to handle.
    #[inline]
    pub(in crate::cluster) fn tell_receipt(
        &self,
        world: &mut World,
        from: NodeId,
        message: &Description,
        input: &Input,
    ) {
        let kind = message.known_kind();
        let is_discarded = match input {
            Input::Message { bytes, .. } if kind.is_reply_to_leader() => {
                self.process().is_some_and(|process| process.discards(bytes))
            }
            _ => false,
        };
        let clock = self.clock.read(world.now());
        let receipt = Receipt {
            from,
            message,
            kind,
            clock,
            waits_for_disk: self.next_request().is_some(),
            is_discarded,
        };
        self.tell(world, InternalFact::Receives(&receipt));
    }
}
