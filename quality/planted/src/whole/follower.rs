//! How a server handles messages, and what it does as a voter and as a follower.

use std::rc::Rc;

use wavetank_process::raft::{Entry, Role};

use super::{
    message::{Body, Image, Message, Stamp},
    server::{Outputs, Server, votes_in},
    variant::Bug,
};

impl Server {
    pub(super) fn receive(&mut self, from: u64, Message { term, body, .. }: Message, outputs: &mut Outputs) {
        // These leave the term as it is.
        match body {
            Body::PreVote { last, attempt } => {
                let is_granted =
                    self.state.term < term && !self.protects_leader() && self.state.last() <= last;
                let term = if is_granted { term } else { self.state.term };
                return self.send_in(term, from, Body::PreVoteReply { is_granted, attempt });
            }
            Body::PreVoteReply { is_granted: true, attempt } => {
                if self.role == Role::PreCandidate && (term, attempt) == (self.state.term + 1, self.attempt) {
                    self.count_vote(from, outputs);
                }
                return;
            }
            Body::Vote { is_ordered: false, .. } if self.checks_quorum && self.protects_leader() => return,
            _ => (),
        }
        if self.state.term < term {
            self.follow(term, None, outputs);
        }
        let is_stale = term < self.state.term;
        match body {
            Body::Vote { .. } | Body::Append { .. } | Body::Install { .. } if is_stale => {
                self.send(from, Body::Empty);
            }
            _ if is_stale => (),
            Body::Vote { last, .. } => self.on_vote_request(from, last, outputs),
            Body::VoteReply { is_granted: true } if self.role == Role::Candidate => {
                self.count_vote(from, outputs);
            }
            Body::Append { prev, entries, commit, stamp } => {
                self.hear(from, outputs);
                let reply = self.on_append(prev, &entries, commit, stamp);
                self.send(from, reply);
            }
            Body::Install { image, stamp } => {
                self.hear(from, outputs);
                let matched = self.on_install(image);
                self.send(from, Body::Accepted { matched, stamp });
            }
            Body::Accepted { matched, stamp } => self.on_progress(from, Ok(matched), stamp, outputs),
            Body::Refused { retry_from, stamp } => self.on_progress(from, Err(retry_from), stamp, outputs),
            Body::TimeoutNow if votes_in(self.members(), self.id) => self.stand(true, outputs),
            _ => (),
        }
    }

    fn on_vote_request(&mut self, from: u64, last: (u64, u64), outputs: &mut Outputs) {
        let is_granted = self.state.vote.is_none_or(|vote| vote == from) && self.state.last() <= last;
        if is_granted {
            self.set_vote(self.state.term, Some(from));
            self.reset_election_timer(outputs);
            self.role = Role::Follower;
        }
        self.send(from, Body::VoteReply { is_granted });
    }

    fn hear(&mut self, leader: u64, outputs: &mut Outputs) {
        self.follow(self.state.term, Some(leader), outputs);
        self.leader_heard_at = self.now;
        self.reset_election_timer(outputs);
    }

    fn holds(&self, (term, index): (u64, u64)) -> bool {
        index <= self.commit || self.state.term_at(index) == Some(term)
    }

    fn on_append(&mut self, prev: (u64, u64), entries: &[Entry<'static>], commit: u64, stamp: Stamp) -> Body {
        let (_, prev_index) = prev;
        if !self.holds(prev) {
            // The leader skips the whole conflicting term.
            let conflict = self.state.term_at(prev_index);
            let end = prev_index.min(self.state.last_index());
            let is_other_term = |index: &u64| self.state.term_at(*index) != conflict;
            let kept = (self.commit + 1..=end).rfind(is_other_term).unwrap_or(self.commit);
            return Body::Refused { retry_from: kept + 1, stamp };
        }
        let is_held = |(index, entry): &(u64, &Entry<'_>)| self.holds((entry.term, *index));
        let held = (prev_index + 1..).zip(entries).take_while(is_held).count();
        let matched = prev_index + entries.len() as u64;
        if held < entries.len() {
            let mut new = entries[held..].to_vec();
            if self.has(Bug::KeepsEntriesAfterConflict) {
                new.extend_from_slice(self.state.after(matched));
            }
            self.write(prev_index + held as u64, &new);
        }
        self.commit = self.commit.max(commit.min(matched));
        Body::Accepted { matched, stamp }
    }

    /// Returns the index up to which the log now matches the leader's.
    fn on_install(&mut self, image: Rc<Image>) -> u64 {
        let index = image.snapshot.index;
        if self.commit < index || self.has(Bug::InstallsStaleSnapshot) {
            self.install(image, !self.has(Bug::SnapshotNotSaved));
            self.commit = self.commit.max(index);
        }
        index
    }
}
