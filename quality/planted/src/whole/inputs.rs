//! The trait `Raft` for a server.

use std::{collections::BTreeSet, rc::Rc};

use wavetank_process::raft::{
    Declaration, Input, Label, Raft, Role, Snapshot, Start, State, StateHasher, View,
};

use super::{
    message::{Body, Image, Message},
    server::{Office, Outputs, Server},
    storage::Persistent,
    variant::{Bug, Design, Variant},
};

impl Server {
    fn tick(&mut self, outputs: &mut Outputs) {
        if self.due.is_none() {
            self.reset_election_timer(outputs);
        }
        self.now += 1;
        match self.role {
            _ if self.due.is_some_and(|due| self.now < due) => (),
            Role::Leader => self.on_heartbeat_timeout(outputs),
            _ => _ = self.on_election_timeout(outputs),
        }
    }

    fn on_election_timeout(&mut self, outputs: &mut Outputs) -> bool {
        if self.role == Role::Leader {
            return false;
        }
        let is_electable = self.is_electable();
        if is_electable {
            self.campaign(outputs);
        } else {
            self.follow(self.state.term, None, outputs);
            self.reset_election_timer(outputs);
        }
        is_electable
    }

    fn compact(&mut self, mut image: Image) {
        if self.has(Bug::SnapshotKeepsOldData) && 0 < self.state.base() {
            image.snapshot.data.clone_from(&self.state.image.snapshot.data);
        }
        if self.has(Bug::SnapshotLosesJoint) {
            image.members.old_voters.clear();
        }
        self.install(Rc::new(image), true);
    }

    fn ignores(&self, input: &Input<Message>) -> bool {
        match input {
            Input::Compact { .. } => {
                self.has(Bug::IgnoresCompactions)
                    || self.has(Bug::FollowerIgnoresCompactions) && self.role != Role::Leader
            }
            Input::Change(_) | Input::ChangeTo(_) => self.has(Bug::IgnoresChanges),
            Input::Transfer(_) => self.has(Bug::IgnoresTransfers),
            Input::ElectionTimeout => self.has(Bug::IgnoresCampaigns),
            _ => false,
        }
    }

    pub(super) fn take(&mut self, input: Input<Message>, outputs: &mut Outputs) -> bool {
        match input {
            _ if self.ignores(&input) => (),
            Input::Tick if self.variant.design == Design::Paper => return false,
            Input::Tick => self.tick(outputs),
            Input::HeartbeatTimeout => {
                self.now += self.heartbeat_ticks;
                self.on_heartbeat_timeout(outputs);
            }
            Input::Message { from, message } => self.receive(from, message, outputs),
            Input::Compact { snapshot, members } => self.compact(Image { snapshot, members }),
            Input::ElectionTimeout if !self.takes_campaigns => return false,
            Input::ElectionTimeout => return self.on_election_timeout(outputs),
            Input::Propose(command) => return self.propose(command, outputs),
            Input::Read(id) => return self.read(id, outputs),
            Input::Transfer(to) => return self.transfer(to),
            Input::Change(change) => return self.change(change, outputs),
            Input::ChangeTo(members) => return self.change_to(members, outputs),
            _ => return false,
        }
        true
    }
}

impl Raft for Server {
    const NAME: &str = "whole-raft";
    type Message = Message;

    fn declare(declaration: &mut Declaration) {
        declaration.setting("design", ["Joint"]);
        declaration.setting("bug", ["none"]);
        declaration.setting("learners_first", [false]);
        declaration.setting("always_pre_votes", [false]);
        declaration.setting("fixed_members", [false]);
    }

    fn start(start: Start) -> Self {
        let variant = Variant::of(&start.settings);
        let always_pre_votes = start.settings.get("always_pre_votes");
        let snapshot = start.snapshot.unwrap_or(Snapshot::new(0, 0, &[]));
        let commit = if variant.design == Design::Paper { snapshot.index } else { start.commit };
        let image = Rc::new(Image { snapshot, members: start.members });
        let state = Persistent { term: start.term, vote: start.vote, image, log: start.log };
        let counts_ticks = variant.design != Design::Paper;
        Self {
            variant,
            id: start.id,
            election_ticks: start.election_ticks,
            heartbeat_ticks: start.heartbeat_ticks,
            has_pre_vote: (start.pre_vote || always_pre_votes) && counts_ticks,
            takes_campaigns: !always_pre_votes || !counts_ticks,
            has_learners_first: start.settings.get("learners_first"),
            has_fixed_members: start.settings.get("fixed_members"),
            checks_quorum: start.check_quorum && counts_ticks,
            max_message_bytes: start.max_message_bytes,
            configurations: state.configurations(),
            disk: state.clone(),
            state,
            commit,
            role: Role::Follower,
            leader: None,
            now: 0,
            due: None,
            leader_heard_at: 0,
            votes: BTreeSet::new(),
            attempt: start.seed,
            office: Office::default(),
            outbox: Vec::new(),
        }
    }

    fn handle(&mut self, input: Input<Message>, outputs: &mut Outputs) -> bool {
        let is_late = self.variant.design == Design::Late;
        if let Input::Message { from, message: Message { body: Body::Append { .. }, .. } } = &input
            && is_late
        {
            outputs.send(*from, Message { term: 0, body: Body::Empty, variant: self.variant });
        }
        let may_send = !is_late || matches!(input, Input::Tick);
        let is_accepted = self.take(input, outputs);
        if may_send {
            for (to, message) in self.outbox.drain(..) {
                outputs.send(to, message);
            }
        }
        is_accepted
    }

    fn view(&self) -> View<'_> {
        let next_timer = self.due.filter(|_| self.outbox.is_empty()).map(|due| due.saturating_sub(self.now));
        let view = View::new(self.role, self.leader, self.commit, self.state.shown());
        view.members(self.members().clone()).next_timer(next_timer)
    }

    fn stored(&self) -> State<'_> {
        self.disk.shown()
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
