//! Runs `tiny-raft` in the simulator.

use tiny_raft::{Message, Persistent, Role, Write};
use wavetank::raft::{self, Context, Entry, Input, Log, Raft, Start, State, View};

/// A server of `tiny-raft`, and what it has written to its disk.
#[derive(Clone, Debug)]
pub struct TinyRaft {
    raft: tiny_raft::Raft,
    disk: Persistent,
}

fn state(Persistent { term, vote, log }: &Persistent) -> State<'_> {
    State::new(*term, *vote, Log::of(log, |entry| Entry::new(entry.term, entry.command.as_deref())))
}

impl Raft for TinyRaft {
    const NAME: &str = "tiny-raft";
    type Message = Message;

    fn start(Start { id, members, term, vote, log, commit, heartbeat_ticks, .. }: Start) -> Self {
        let log = log.iter().map(|entry| tiny_raft::Entry { term: entry.term, command: entry.command() });
        let disk = Persistent { term, vote, log: log.collect() };
        Self { raft: tiny_raft::Raft::new(id, members.voters, heartbeat_ticks, disk.clone(), commit), disk }
    }

    fn handle(&mut self, input: Input<Message>, context: &mut Context<Message>) -> bool {
        let mut is_accepted = true;
        match input {
            Input::Tick => self.raft.advance(1),
            Input::ElectionTimeout => self.raft.campaign(),
            Input::Message { message, .. } => self.raft.step(message),
            Input::Propose(command) => is_accepted = self.raft.propose(Some(command)).is_some(),
            _ => return false,
        }
        if self.raft.wants_timeout() {
            self.raft.set_timeout(context.election_timeout());
        }
        let (write, messages) = self.raft.ready();
        if let Some(Write { term, vote, kept, entries }) = write {
            (self.disk.term, self.disk.vote) = (term, vote);
            self.disk.log.splice(kept as usize.., entries);
        }
        for message in messages {
            context.send(message.to, message);
        }
        is_accepted
    }

    fn view(&self) -> View<'_> {
        let role = match self.raft.role() {
            Role::Follower => raft::Role::Follower,
            Role::Candidate { .. } => raft::Role::Candidate,
            Role::Leader { .. } => raft::Role::Leader,
        };
        View::new(role, self.raft.leader(), self.raft.commit(), state(self.raft.state()))
            .next_timer(self.raft.ticks_until_timeout())
    }

    fn stored(&self) -> State<'_> {
        state(&self.disk)
    }

    // Only model checking needs the last two methods.
    fn fork(&self) -> Option<Self> {
        Some(self.clone())
    }

    fn hash_state(&self, state: &mut raft::StateHasher) -> bool {
        state.add(&format!("{self:?}"))
    }
}
