//! A trivial Raft: a single voter, which never needs to send messages.

use wavetank_process::raft::{Content, Context, Entry, Input, Log, Raft, Role, Start, State, View};

struct LoneVoter {
    id: u64,
    term: u64,
    is_leader: bool,
    log: Vec<Entry<'static>>,
}

impl Raft for LoneVoter {
    type Message = ();

    fn start(start: Start) -> Self {
        Self { id: start.id, term: start.term, is_leader: false, log: start.log }
    }

    fn handle(&mut self, input: Input<()>, _context: &mut Context<()>) -> bool {
        let content = match input {
            Input::ElectionTimeout if !self.is_leader => {
                (self.term, self.is_leader) = (self.term + 1, true);
                Content::Noop
            }
            Input::Propose(command) if self.is_leader => Content::Command(command.into()),
            _ => return false,
        };
        self.log.push(Entry { term: self.term, content });
        true
    }

    fn view(&self) -> View<'_> {
        match self.is_leader {
            true => View::new(Role::Leader, Some(self.id), self.log.len() as u64, self.stored()),
            false => View::new(Role::Follower, None, 0, self.stored()),
        }
    }

    fn stored(&self) -> State<'_> {
        State::new(self.term, None, Log::of(&self.log, Entry::clone))
    }
}
