//! The same server with asynchronous writes. It uses both ways to wait for them: it holds its acknowledgements back
//! itself, and leaves most other messages to `Context::send`.

use std::collections::VecDeque;

use wavetank_process::raft::{Declaration, Input, Label, Raft, Role, Start, State, StateHasher, View};

use super::{
    message::{Body, Message},
    server::{Outputs, Server},
    variant::Bug,
};

#[derive(Clone, Debug)]
pub(super) struct Asynchronous {
    server: Server,
    /// One for each call of `when_durable` that has not been answered.
    syncs: VecDeque<Sync>,
}

/// What waits for the writes of one input.
#[derive(Clone, Debug)]
struct Sync {
    term: u64,
    last_index: u64,
    acknowledgements: Vec<(u64, Message)>,
}

impl Asynchronous {
    fn on_durable(&mut self, outputs: &mut Outputs) {
        let Sync { term, last_index, acknowledgements } = self.syncs.pop_front().expect("it has asked");
        for (to, message) in acknowledgements {
            outputs.send_now(to, message);
        }
        if self.server.role == Role::Leader && self.server.state.term == term {
            self.server.office.durable = last_index;
            self.server.advance(outputs);
        }
    }

    /// Sends what need not wait for `Input::Durable`, and returns the rest.
    fn send(&mut self, outputs: &mut Outputs) -> Vec<(u64, Message)> {
        let server = &mut self.server;
        // A lone voter leads before its term is durable.
        let has_durable_term = server.role == Role::Leader && 0 < server.office.durable;
        let mut held = Vec::new();
        for (to, message) in std::mem::take(&mut server.outbox) {
            match message.body {
                Body::Append { .. } if has_durable_term => outputs.send_now(to, message),
                Body::VoteReply { .. } if server.has(Bug::VotesEarly) => outputs.send_now(to, message),
                Body::Accepted { .. } if server.has(Bug::AcknowledgesEarly) => outputs.send_now(to, message),
                Body::Accepted { .. } => held.push((to, message)),
                _ => outputs.send(to, message),
            }
        }
        held
    }
}

impl Raft for Asynchronous {
    const NAME: &str = Server::NAME;
    const ASYNCHRONOUS_WRITES: bool = true;
    type Message = Message;

    fn declare(declaration: &mut Declaration) {
        Server::declare(declaration);
    }

    fn start(start: Start) -> Self {
        Self { server: Server::start(start), syncs: VecDeque::new() }
    }

    fn handle(&mut self, input: Input<Message>, outputs: &mut Outputs) -> bool {
        let last_before = self.server.state.last();
        let mut is_accepted = true;
        match input {
            Input::Durable(_) => self.on_durable(outputs),
            input => is_accepted = self.server.take(input, outputs),
        }
        let acknowledgements = self.send(outputs);
        let state = &self.server.state;
        if state.last() != last_before || !acknowledgements.is_empty() {
            self.syncs.push_back(Sync { term: state.term, last_index: state.last_index(), acknowledgements });
            outputs.when_durable(state.last_index());
        }
        is_accepted
    }

    fn view(&self) -> View<'_> {
        self.server.view()
    }

    fn stored(&self) -> State<'_> {
        self.server.stored()
    }

    fn label(message: &Message) -> Option<Label> {
        message.label()
    }

    fn fork(&self) -> Option<Self> {
        Some(self.clone())
    }

    fn hash_state(&self, state: &mut StateHasher) -> bool {
        state.add(&format!("{self:?}"))
    }
}
