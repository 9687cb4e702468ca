//! The one record of what a server has heard from the others, and when.
//!
//! - *Direct* contacts are messages that the running process has handled. A crash ends them. The checks of stepping
//!   down and of progress read them.
//! - *Influences* also count what has come through other servers. They decide whether a response can have been
//!   confirmed by a majority.
//!
//! `checker/messages.rs` decides which messages count as which kind of contact.

use std::{hash::Hash, sync::Arc};

use wavetank_process::{
    LocalTime, StateHasher,
    raft_core::{NodeId, Term},
};

use crate::environment::{per_server::position, time::Span};

/// A moment in the life of a process.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::checking) struct Moment {
    pub(in crate::checking) event: u64,
    pub(in crate::checking) clock: LocalTime,
    /// For how long nothing has kept the process from acting.
    pub(in crate::checking) awake: Span,
    /// How many inputs the server has handled.
    pub(in crate::checking) inputs: u64,
    /// How many messages all servers have sent.
    pub(in crate::checking) messages: u64,
}

/// The last two readings of a clock at which something was heard. One would not do, because a message of the
/// present event may have arrived after the process decided.
#[derive(Clone, Copy, Debug, Default, Hash)]
pub(super) struct LastTimes {
    pub(super) last: LocalTime,
    previous: LocalTime,
}

impl LastTimes {
    fn add(&mut self, now: LocalTime) {
        if self.last != now {
            *self = Self { last: now, previous: self.last };
        }
    }

    /// Whether one of them lies strictly between these two times.
    pub(super) fn has_between(self, since: LocalTime, now: LocalTime) -> bool {
        [self.last, self.previous].into_iter().any(|time| since < time && time < now)
    }
}

/// What a server has heard from the leader of the latest term in which it has heard from one.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct LeaderContact {
    /// Term 0 if it has heard from no leader.
    pub(super) term: Term,
    pub(super) first: LocalTime,
    pub(super) times: LastTimes,
}

/// What a leader has heard from one other server.
#[derive(Clone, Copy, Debug, Default)]
pub(in crate::checking) struct FollowerContact {
    /// Replies of the leader's term that the leader has certainly read.
    pub(super) replies: Option<LastTimes>,
    /// The last message that the leader may take as a sign that the other server can be reached.
    pub(in crate::checking) sign_of_life: Moment,
    /// The last such message that followed a silence of half an election timeout.
    pub(in crate::checking) silence_end: Option<LocalTime>,
}

/// A server's vector clock. Entry `i` is the number of client requests that had been sent when server `i` sent the
/// latest message that has reached this server, directly or through others.
pub(in crate::checking) type Influences = Arc<[u64]>;

/// See the [module documentation](self).
#[derive(Clone, Debug, Default)]
pub(crate) struct Contacts {
    leader: LeaderContact,
    /// When the server's last leadership began.
    leads_since: LocalTime,
    /// What the server has heard since then, by the sender's position.
    followers: Vec<FollowerContact>,
    /// The latest term of any message from each server, by the sender's position.
    terms: Arc<[Term]>,
    influences: Influences,
    /// The server's influences at the moments when it has sent messages, with the event. Only changes are kept.
    at_departures: Vec<(u64, Influences)>,
}

/// Direct contacts.
impl Contacts {
    pub(super) fn leader(&self) -> LeaderContact {
        self.leader
    }

    pub(in crate::checking) fn follower(&self, id: NodeId) -> Option<&FollowerContact> {
        self.followers.get(position(id))
    }

    pub(in crate::checking) fn followers(&self) -> &[FollowerContact] {
        &self.followers
    }

    /// The latest term of a message from this server, or term 0.
    pub(super) fn latest_term_of(&self, id: NodeId) -> Term {
        self.terms.get(position(id)).copied().unwrap_or_default()
    }

    /// A message arrives that may tell what its sender stores.
    #[inline]
    pub(in crate::checking) fn note_term(&mut self, from: NodeId, term: Term) {
        if self.latest_term_of(from) < term {
            let mut terms = self.terms.to_vec();
            terms.resize(terms.len().max(position(from) + 1), Term(0));
            terms[position(from)] = term;
            self.terms = terms.into();
        }
    }

    /// A message of the leader of this term arrives.
    #[inline]
    pub(in crate::checking) fn note_leader(&mut self, term: Term, now: LocalTime) {
        if self.leader.term < term {
            self.leader = LeaderContact { term, first: now, times: LastTimes::default() };
        }
        if self.leader.term == term {
            self.leader.times.add(now);
        }
    }

    #[inline]
    pub(in crate::checking) fn note_reply(&mut self, from: NodeId, now: LocalTime) {
        self.follower_mut(from).replies.get_or_insert_default().add(now);
    }

    #[inline]
    pub(in crate::checking) fn note_sign_of_life(
        &mut self,
        from: NodeId,
        now: Moment,
        election_timeout: Span,
    ) {
        let leads_since = self.leads_since;
        let follower = self.follower_mut(from);
        let silent_since = follower.sign_of_life.clock.max(leads_since);
        if silent_since.after(election_timeout.0 / 2) < now.clock {
            follower.silence_end = Some(now.clock);
        }
        follower.sign_of_life = now;
    }

    /// What it has heard as the leader of an earlier term no longer counts.
    pub(in crate::checking) fn begin_leadership(&mut self, now: LocalTime) {
        self.leads_since = now;
        self.followers.clear();
    }

    /// The process has ended.
    pub(in crate::checking) fn forget_direct(&mut self) {
        self.leader = LeaderContact::default();
        self.terms = Arc::default();
        self.followers.clear();
    }

    #[inline]
    fn follower_mut(&mut self, id: NodeId) -> &mut FollowerContact {
        let position = position(id);
        if self.followers.len() <= position {
            self.followers.resize(position + 1, FollowerContact::default());
        }
        &mut self.followers[position]
    }
}

/// Influences.
impl Contacts {
    /// The contacts of one of this many servers, before any message.
    pub(in crate::checking) fn among(servers: u64) -> Self {
        Self { influences: (0..servers).map(|_| 0).collect(), ..Self::default() }
    }

    /// How many requests had been sent when the server `id` last had an influence.
    pub(in crate::checking) fn influence_of(&self, id: NodeId) -> Option<u64> {
        self.influences.get(position(id)).copied()
    }

    /// The influences on a message that the server has sent in this event.
    #[inline]
    pub(crate) fn influences_on_message(&self, event: u64) -> Option<&Arc<[u64]>> {
        let (_, influences) = self.at_departures.iter().rfind(|(since, _)| *since <= event)?;
        Some(influences)
    }

    /// The server sends a message in this event, after the clients have sent this many requests.
    #[inline]
    pub(in crate::checking) fn note_departure(&mut self, own_id: NodeId, requests: u64, event: u64) {
        if self.influences[position(own_id)] != requests {
            Arc::make_mut(&mut self.influences)[position(own_id)] = requests;
        }
        // In a shrunk recording, the numbers of events may also go down.
        let is_recorded =
            |(since, last): &(u64, Influences)| *since <= event && Arc::ptr_eq(last, &self.influences);
        if !self.at_departures.last().is_some_and(is_recorded) {
            self.at_departures.push((event, Arc::clone(&self.influences)));
        }
    }

    /// Whether a message with these influences brings a new one.
    #[inline]
    pub(in crate::checking) fn lacks(&self, influences: &[u64]) -> bool {
        self.influences.iter().zip(influences).any(|(own, other)| own < other)
    }

    pub(in crate::checking) fn add_influences(&mut self, influences: &[u64]) {
        for (own, other) in Arc::make_mut(&mut self.influences).iter_mut().zip(influences) {
            *own = (*own).max(*other);
        }
    }

    /// Hashes the last times and the influences. The other fields only serve obligations and excuses, which do not
    /// tell states apart. A message in flight is hashed with its own influences.
    pub(super) fn hash_state(&self, state: &mut StateHasher) {
        let Self { leader, leads_since: _, followers, terms: _, influences, at_departures: _ } = self;
        (leader.term, leader.times, influences).hash(state);
        let replies = followers.iter().enumerate().filter_map(|(position, it)| Some((position, it.replies?)));
        replies.clone().count().hash(state);
        replies.for_each(|reply| reply.hash(state));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::checking::checks::testing::node;

    #[test]
    fn the_influences_on_a_message_are_found_even_if_event_numbers_decrease() {
        let mut contacts = Contacts::among(2);
        for (requests, event) in [(0, 1 << 40), (1, (1 << 40) + 9), (2, 210)] {
            contacts.note_departure(node(2), requests, event);
        }
        assert_eq!(**contacts.influences_on_message(210).unwrap(), [0, 2]);
    }

    #[test]
    fn a_silence_counts_from_the_beginning_of_the_leadership() {
        let timeout = Span(100);
        let silence_end = |leads_since, heard_at| {
            let mut contacts = Contacts::default();
            contacts.begin_leadership(LocalTime(leads_since));
            contacts.note_sign_of_life(
                node(2),
                Moment { clock: LocalTime(heard_at), ..Moment::default() },
                timeout,
            );
            contacts.follower(node(2)).unwrap().silence_end
        };
        assert_eq!(silence_end(1_000, 1_050), None);
        assert_eq!(silence_end(1_000, 1_051), Some(LocalTime(1_051)));
    }
}
