//! Queues inputs that arrive while a process is paused or busy.

use litemap::LiteMap;
use wavetank_process::{Description, Input, raft_core::NodeId};

use super::{SimulatedServer, Unfinished};
use crate::{
    checking::checks::Fact,
    cluster::world::World,
    environment::{
        choices::{Choices, Site, labels},
        time::Span,
    },
};

impl SimulatedServer {
    /// Gives the process the inputs that have waited for it.
    pub(in crate::cluster) fn catch_up(&mut self, world: &mut World) {
        let is_done = |unfinished: &mut Unfinished| unfinished.waits_for.is_none();
        if let Some(Unfinished { rest, .. }) = self.unfinished.take_if(is_done) {
            return self.do_the_rest(world, rest);
        }
        while self.is_ready()
            && let Some(input) = self.next_parked(&mut world.choices)
        {
            world.count_event();
            if let Input::Message { from, bytes } = &input
                && let Some(message) = self.program.describe(bytes)
            {
                self.check_arrival(world, *from, &message, bytes);
            }
            self.handle(world, input);
        }
        self.reschedule(world);
    }

    /// Takes the next input among those that wait. Inputs from the same sender or from the disk
    /// keep their order.
    fn next_parked(&mut self, choices: &mut Choices) -> Option<Input> {
        let source = |input: &Input| match input {
            Input::Message { from, .. } => (1, from.number()),
            Input::Request { id, .. } => (2, id.client.0),
            Input::Disk { .. } => (3, 0),
            Input::Start | Input::Control(_) | Input::Timer => (4, 0),
        };
        let mut sources = LiteMap::<_, ()>::new();
        let is_first = |place: &usize| sources.insert(source(&self.parked[*place]), ()).is_none();
        let first = (0..self.parked.len()).filter(is_first);
        let first = first.collect::<Vec<_>>();
        let site = Site::of(labels::PARKED_ORDER, self.id.number());
        let place = if first.len() < 2 { 0 } else { *choices.pick(site, &first) };
        self.parked.remove(place)
    }

    /// Shows the checks a message that the process is about to handle.
    pub(in crate::cluster) fn check_arrival(
        &self,
        world: &mut World,
        from: NodeId,
        message: &Description,
        bytes: &[u8],
    ) {
        let observed = &mut world.observed[self.id];
        observed.clock = self.clock.read(world.now);
        observed.waits_for_disk = self.next_request().is_some();
        let is_reply = message.known_kind().is_reply_to_leader();
        observed.discards_reply =
            is_reply && self.process.as_ref().is_some_and(|process| process.discards(bytes));
        let is_old = observed.observation.is_some_and(|shown| message.term < shown.term);
        observed.is_timer_due = is_old && self.until_timer(world.now) == Some(Span::ZERO);
        // The commit index of a deposed leader is still true, and openraft adopts it.
        let leader = world.observed.of(from).filter(|sender| sender.led.contains(&message.term));
        if let Some(commit) = leader.map(|leader| leader.highest_commit) {
            let told = &mut world.observed[self.id].told_commit;
            *told = commit.max(*told);
        }
        self.check(world, &Fact::Received { from, message });
    }
}
