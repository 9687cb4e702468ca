//! The state of a server, its storage and its elections.

use std::{
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
};

use wavetank_process::raft::{Content, Context, Entry, Members, Role};

use super::{
    message::{Body, Image, Message},
    storage::Persistent,
    variant::{Bug, Design, Variant},
};

pub(super) type Outputs = Context<Message>;

#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent options")]
pub(super) struct Server {
    pub(super) variant: Variant,
    pub(super) id: u64,
    pub(super) election_ticks: u64,
    pub(super) heartbeat_ticks: u64,
    pub(super) has_pre_vote: bool,
    pub(super) takes_campaigns: bool,
    pub(super) has_learners_first: bool,
    pub(super) has_fixed_members: bool,
    pub(super) checks_quorum: bool,
    pub(super) max_message_bytes: u64,
    pub(super) state: Persistent,
    pub(super) disk: Persistent,
    pub(super) configurations: Vec<(u64, Members)>,
    pub(super) commit: u64,
    pub(super) role: Role,
    pub(super) leader: Option<u64>,
    pub(super) now: u64,
    /// When the next election or heartbeat is due. `None` before the first tick.
    pub(super) due: Option<u64>,
    pub(super) leader_heard_at: u64,
    pub(super) votes: BTreeSet<u64>,
    /// Tells the answers to one pre-vote from those to earlier ones.
    pub(super) attempt: u64,
    pub(super) office: Office,
    pub(super) outbox: Vec<(u64, Message)>,
}

/// What only a leader has.
#[derive(Clone, Debug, Default)]
pub(super) struct Office {
    pub(super) peers: BTreeMap<u64, Peer>,
    pub(super) first_own_index: u64,
    /// With asynchronous writes, how far its own log is known to be durable.
    pub(super) durable: u64,
    pub(super) epochs: u64,
    pub(super) round: u64,
    /// The id of each open read, and the round that confirms it.
    pub(super) reads: Vec<(u64, u64)>,
    /// The target of a transfer, and when the leader abandons it.
    pub(super) transfer: Option<(u64, u64)>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Peer {
    pub(super) matched: u64,
    pub(super) next: u64,
    pub(super) epoch: u64,
    /// Replies with an earlier epoch are from before the server was last added.
    pub(super) first_epoch: u64,
    pub(super) heard_at: u64,
    pub(super) round: u64,
}

pub(super) fn votes_in(members: &Members, id: u64) -> bool {
    members.voters.contains(&id) || members.old_voters.contains(&id)
}

impl Server {
    pub(super) fn has(&self, bug: Bug) -> bool {
        self.variant.bug == Some(bug)
    }

    pub(super) fn members(&self) -> &Members {
        let is_in_force = |index: u64| self.variant.design != Design::OnCommit || index <= self.commit;
        let latest = self.configurations.iter().rfind(|(index, _)| is_in_force(*index));
        &latest.unwrap_or(&self.configurations[0]).1
    }

    /// The configuration before the latest, as long as the latest is not committed.
    pub(super) fn former_members(&self) -> Option<&Members> {
        let [.., (_, former), (index, _)] = &self.configurations[..] else { return None };
        (self.commit < *index).then_some(former)
    }

    /// The highest value that a majority of the voters has reached, and of the old voters too.
    pub(super) fn agreed(&self, value: impl Fn(u64) -> u64) -> u64 {
        let of_half = |half: &[u64]| {
            let mut values = Vec::from_iter(half.iter().map(|id| value(*id)));
            values.sort_unstable();
            values.iter().nth_back(half.len() / 2).copied().unwrap_or(u64::MAX)
        };
        of_half(&self.members().voters).min(of_half(&self.members().old_voters))
    }

    pub(super) fn send(&mut self, to: u64, body: Body) {
        self.send_in(self.state.term, to, body);
    }

    pub(super) fn send_in(&mut self, term: u64, to: u64, body: Body) {
        self.outbox.push((to, Message { term, body, variant: self.variant }));
    }

    pub(super) fn set_vote(&mut self, term: u64, vote: Option<u64>) {
        (self.state.term, self.state.vote) = (term, vote);
        if !(self.has(Bug::VoteNotSaved) && self.disk.term == term) {
            (self.disk.term, self.disk.vote) = (term, vote);
        }
    }

    /// Replaces the log after an index.
    pub(super) fn write(&mut self, index: u64, entries: &[Entry<'static>]) {
        let is_change = |entry: &Entry<'_>| matches!(entry.content, Content::Members(_) | Content::Change(_));
        let has_new_members = index < self.state.last_index() || entries.iter().any(is_change);
        self.state.replace_after(index, entries);
        if self.has(Bug::ReplacedEntryNotSaved) {
            let end = self.disk.last_index().max(self.state.base());
            self.disk.replace_after(end, self.state.after(end));
        } else {
            self.disk.replace_after(index, entries);
        }
        if has_new_members {
            self.configurations = self.state.configurations();
        }
    }

    pub(super) fn install(&mut self, image: Rc<Image>, is_saved: bool) {
        if is_saved {
            self.disk.install(Rc::clone(&image));
        }
        self.state.install(image);
        self.configurations = self.state.configurations();
    }

    pub(super) fn reset_election_timer(&mut self, outputs: &mut Outputs) {
        match self.variant.design {
            Design::Paper => outputs.reset_election_timer(),
            _ => self.due = Some(self.now + outputs.election_timeout()),
        }
    }

    pub(super) fn follow(&mut self, term: u64, leader: Option<u64>, outputs: &mut Outputs) {
        if self.role == Role::Leader {
            let office = std::mem::take(&mut self.office);
            for (read, _) in &office.reads {
                outputs.refuse_read(*read);
            }
            self.reset_election_timer(outputs);
        }
        if self.state.term < term {
            self.set_vote(term, None);
        }
        (self.role, self.leader) = (Role::Follower, leader);
    }

    /// Until its removal is committed, the others may need this server's log (dissertation, §4.2.2).
    pub(super) fn is_electable(&self) -> bool {
        votes_in(self.members(), self.id) || self.former_members().is_some_and(|it| votes_in(it, self.id))
    }

    pub(super) fn protects_leader(&self) -> bool {
        let is_heard = self.leader.is_some() && self.now - self.leader_heard_at < self.election_ticks;
        self.role == Role::Leader || is_heard
    }

    pub(super) fn campaign(&mut self, outputs: &mut Outputs) {
        if !self.has_pre_vote {
            return self.stand(false, outputs);
        }
        self.attempt += 1;
        let request = Body::PreVote { last: self.state.last(), attempt: self.attempt };
        self.canvass(Role::PreCandidate, self.state.term + 1, &request, outputs);
    }

    pub(super) fn stand(&mut self, is_ordered: bool, outputs: &mut Outputs) {
        self.set_vote(self.state.term + 1, Some(self.id));
        let request = Body::Vote { last: self.state.last(), is_ordered };
        self.canvass(Role::Candidate, self.state.term, &request, outputs);
    }

    fn canvass(&mut self, role: Role, term: u64, request: &Body, outputs: &mut Outputs) {
        (self.role, self.leader) = (role, None);
        self.votes.clear();
        self.reset_election_timer(outputs);
        let Members { voters, old_voters, .. } = self.members();
        for voter in BTreeSet::from_iter(voters.iter().chain(old_voters).copied()) {
            if voter != self.id {
                self.send_in(term, voter, request.clone());
            }
        }
        self.count_vote(self.id, outputs);
    }

    pub(super) fn count_vote(&mut self, voter: u64, outputs: &mut Outputs) {
        self.votes.insert(voter);
        let has_won = self.agreed(|id| self.votes.contains(&id).into()) == 1;
        match self.role {
            Role::PreCandidate if has_won => self.stand(false, outputs),
            Role::Candidate if has_won => self.lead(outputs),
            _ => (),
        }
    }
}
