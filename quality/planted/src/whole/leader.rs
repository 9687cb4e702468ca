//! What a leader does: replication, commitment, reads, membership changes and transfers.

use std::{collections::BTreeSet, rc::Rc};

use wavetank_process::raft::{Change, Content, Entry, Members, Role};

use super::{
    message::{Body, Stamp},
    server::{Office, Outputs, Peer, Server, votes_in},
    variant::{Bug, Design},
};

/// The most entries in one message.
const MAX_ENTRIES: usize = 8;

const NO_LEARNER: &str = "only a learner that has answered can become a voter";

fn everyone(members: &Members) -> impl Iterator<Item = u64> {
    members.voters.iter().chain(&members.old_voters).chain(&members.learners).copied()
}

/// The change between two configurations, if they differ in one server.
fn only_change(before: &Members, after: &Members) -> Option<Change> {
    let place = |members: &Members, id| match (members.voters.contains(&id), members.learners.contains(&id)) {
        (true, _) => Change::AddVoter(id),
        (_, true) => Change::AddLearner(id),
        _ => Change::Remove(id),
    };
    let ids = BTreeSet::from_iter(everyone(before).chain(everyone(after)));
    let mut moved = ids.into_iter().filter(|id| place(before, *id) != place(after, *id));
    moved.next().filter(|_| moved.next().is_none()).map(|id| place(after, id))
}

impl Server {
    pub(super) fn lead(&mut self, outputs: &mut Outputs) {
        (self.role, self.leader) = (Role::Leader, Some(self.id));
        self.office = Office { first_own_index: self.state.last_index() + 1, ..Office::default() };
        self.due = Some(self.now + self.heartbeat_ticks);
        self.meet_peers();
        self.append(Content::Noop, outputs);
    }

    fn peer_ids(&self) -> Vec<u64> {
        self.office.peers.keys().copied().collect()
    }

    /// Servers that are being removed are served until that is committed.
    fn meet_peers(&mut self) {
        let leaving = self.former_members().into_iter().flat_map(everyone);
        let ids = BTreeSet::from_iter(everyone(self.members()).chain(leaving).filter(|id| *id != self.id));
        for gone in self.peer_ids().into_iter().filter(|id| !ids.contains(id)) {
            self.replicate_to(gone);
            self.office.peers.remove(&gone);
        }
        self.office.epochs += 1;
        let (epoch, next) = (self.office.epochs, self.state.last_index() + 1);
        let new = Peer { matched: 0, next, epoch, first_epoch: epoch, heard_at: self.now, round: 0 };
        for id in ids {
            self.office.peers.entry(id).or_insert(new);
        }
    }

    fn append(&mut self, content: Content<'static>, outputs: &mut Outputs) {
        let is_change = matches!(content, Content::Members(_) | Content::Change(_));
        self.write(self.state.last_index(), &[Entry { term: self.state.term, content }]);
        if is_change {
            self.meet_peers();
        }
        for id in self.peer_ids() {
            self.replicate_to(id);
        }
        self.advance(outputs);
    }

    fn replicate_to(&mut self, to: u64) {
        let Some(peer) = self.office.peers.get_mut(&to) else { return };
        let stamp = Stamp { epoch: peer.epoch, round: self.office.round };
        let index = peer.next - 1;
        let Some(term) = self.state.term_at(index) else {
            peer.next = self.state.base() + 1;
            return self.send(to, Body::Install { image: Rc::clone(&self.state.image), stamp });
        };
        let mut bytes = 0;
        let fits = |entry: &&Entry<'_>| {
            let has_room = bytes < self.max_message_bytes.max(1);
            bytes += if let Content::Command(command) = &entry.content { command.len() as u64 } else { 1 };
            has_room
        };
        let entries =
            Vec::from_iter(self.state.after(index).iter().take(MAX_ENTRIES).take_while(fits).cloned());
        peer.next += entries.len() as u64;
        self.send(to, Body::Append { prev: (term, index), entries, commit: self.commit, stamp });
    }

    pub(super) fn begin_round(&mut self) {
        self.office.round += 1;
        self.due = Some(self.now + self.heartbeat_ticks);
        for id in self.peer_ids() {
            self.replicate_to(id);
        }
    }

    pub(super) fn on_heartbeat_timeout(&mut self, outputs: &mut Outputs) {
        self.office.transfer.take_if(|(_, until)| *until <= self.now);
        let heard_at = self.agreed_by_peers(self.now, |peer| peer.heard_at);
        if self.checks_quorum && self.election_ticks < self.now - heard_at {
            return self.follow(self.state.term, None, outputs);
        }
        self.begin_round();
    }

    fn agreed_by_peers(&self, own: u64, value: impl Fn(&Peer) -> u64) -> u64 {
        self.agreed(|id| self.office.peers.get(&id).map_or(own, &value))
    }

    /// `Ok` has the index up to which the follower matches, and `Err` the index from which to try again.
    pub(super) fn on_progress(
        &mut self,
        from: u64,
        reply: Result<u64, u64>,
        stamp: Stamp,
        outputs: &mut Outputs,
    ) {
        let Office { peers, epochs, .. } = &mut self.office;
        let Some(peer) = peers.get_mut(&from).filter(|peer| peer.first_epoch <= stamp.epoch) else { return };
        (peer.heard_at, peer.round) = (self.now, peer.round.max(stamp.round));
        let is_due = match reply {
            Ok(matched) => {
                let is_news = peer.matched < matched;
                peer.matched = peer.matched.max(matched);
                peer.next = peer.next.max(matched + 1);
                is_news && peer.next <= self.state.last_index()
            }
            Err(retry_from) if stamp.epoch == peer.epoch => {
                *epochs += 1;
                (peer.next, peer.epoch) = (retry_from.max(peer.matched + 1), *epochs);
                true
            }
            Err(_) => false,
        };
        if is_due {
            self.replicate_to(from);
        }
        if self.office.transfer.is_some_and(|(to, _)| to == from) {
            self.urge(from);
        }
        self.advance(outputs);
    }

    pub(super) fn advance(&mut self, outputs: &mut Outputs) {
        let waits = self.variant.design == Design::Asynchronous && !self.has(Bug::CountsUnsyncedEntries);
        let own = if waits { self.office.durable } else { self.state.last_index() };
        let index = self.agreed_by_peers(own, |peer| peer.matched);
        if self.commit < index && self.office.first_own_index <= index && !self.has(Bug::NeverCommits) {
            let is_now_committed = |(at, _): &(u64, Members)| self.commit < *at && *at <= index;
            let has_changed = self.configurations.iter().any(is_now_committed);
            self.commit = index;
            if has_changed {
                self.meet_peers();
                // The new members may hold more.
                return self.advance(outputs);
            }
        }
        self.serve_reads(outputs);
        if !self.is_settled() {
            return;
        }
        if !self.members().old_voters.is_empty() {
            let members = Members { old_voters: Vec::new(), ..self.members().clone() };
            self.append(Content::Members(members), outputs);
        } else if !votes_in(self.members(), self.id) {
            let last = self.state.last_index();
            let is_complete = |id: &&u64| self.office.peers.get(id).is_some_and(|peer| peer.matched == last);
            if let Some(&heir) = self.members().voters.iter().find(is_complete) {
                self.urge(heir);
            }
            self.follow(self.state.term, None, outputs);
        }
    }

    fn is_settled(&self) -> bool {
        self.office.first_own_index <= self.commit && self.former_members().is_none()
    }

    fn urge(&mut self, to: u64) {
        if self.office.peers.get(&to).is_some_and(|peer| peer.matched == self.state.last_index()) {
            self.send(to, Body::TimeoutNow);
        }
    }

    fn serve_reads(&mut self, outputs: &mut Outputs) {
        let Some(&(_, newest)) = self.office.reads.last() else { return };
        let confirmed = |server: &Self| server.agreed_by_peers(server.office.round, |peer| peer.round);
        if self.office.round < newest && confirmed(self) == self.office.round {
            self.begin_round();
        }
        if self.office.first_own_index <= self.commit {
            let confirmed = if self.has(Bug::ReadsUnconfirmed) { u64::MAX } else { confirmed(self) };
            for (read, _) in self.office.reads.extract_if(.., |(_, round)| *round <= confirmed) {
                outputs.serve_read(read, self.commit);
            }
        }
    }

    // Each request returns whether it is accepted.

    fn takes_entries(&self) -> bool {
        self.role == Role::Leader && self.office.transfer.is_none()
    }

    pub(super) fn propose(&mut self, command: Vec<u8>, outputs: &mut Outputs) -> bool {
        if !self.takes_entries() {
            return false;
        }
        self.append(Content::Command(command.into()), outputs);
        true
    }

    pub(super) fn read(&mut self, id: u64, outputs: &mut Outputs) -> bool {
        if self.role != Role::Leader {
            return false;
        }
        self.office.reads.push((id, self.office.round + 1));
        self.serve_reads(outputs);
        true
    }

    fn takes_changes(&self) -> bool {
        assert!(!self.has(Bug::PanicsAtChange), "no change was expected");
        let is_free = self.is_settled() && self.members().old_voters.is_empty();
        !self.has_fixed_members && self.takes_entries() && (is_free || self.has(Bug::OverlappingChanges))
    }

    /// Whether each new voter may become one.
    fn may_vote(&self, voters: &[u64]) -> bool {
        let has_caught_up = |id: &u64| self.office.peers.get(id).is_some_and(|peer| 0 < peer.matched);
        let is_ready = |id: &u64| {
            votes_in(self.members(), *id) || self.members().learners.contains(id) && has_caught_up(id)
        };
        !self.has_learners_first || voters.iter().all(is_ready)
    }

    pub(super) fn change(&mut self, change: Change, outputs: &mut Outputs) -> bool {
        if self.variant.design != Design::Paper || !self.takes_changes() {
            return false;
        }
        if !self.may_vote(&self.members().after(change).voters) {
            return outputs.refuse(NO_LEARNER);
        }
        self.append(Content::Change(change), outputs);
        true
    }

    pub(super) fn change_to(&mut self, mut members: Members, outputs: &mut Outputs) -> bool {
        if self.variant.design == Design::Paper || !self.takes_changes() {
            return false;
        }
        if !self.may_vote(&members.voters) {
            return outputs.refuse(NO_LEARNER);
        }
        if self.variant.design == Design::OnCommit {
            let Some(change) = only_change(&self.configurations[self.configurations.len() - 1].1, &members)
            else {
                return false;
            };
            members = self.members().after(change);
            // It would step down before the others know of the commit, and they could not win without it.
            if !members.voters.contains(&self.id) {
                return false;
            }
        } else if members.voters != self.members().voters && !self.has(Bug::SkipsJoint) {
            members.old_voters.clone_from(&self.members().voters);
        }
        self.append(Content::Members(members), outputs);
        true
    }

    pub(super) fn transfer(&mut self, to: u64) -> bool {
        if self.role != Role::Leader || to == self.id || !votes_in(self.members(), to) {
            return false;
        }
        self.office.transfer = Some((to, self.now + self.election_ticks));
        self.urge(to);
        true
    }
}
