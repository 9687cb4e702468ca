//! Reads that the leader serves without appending to the log (§6.4).
//!
//! A read needs the commit index of a server that is known to still be the leader. The leader
//! records its commit index and sends a round of heartbeats. If a quorum replies, the leader had
//! not been deposed when the round started, so it confirms the read at the recorded index. Rounds
//! are identified by a counter of the reads in the leader's term, rather than by the caller's read
//! id.

use alloc::collections::VecDeque;

use crate::{
    digest::Digest,
    id::{LogIndex, NodeId, ReadId},
    message::{ReadContext, ReadPosition},
};

/// The result of a read request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadState {
    /// The read may be served as soon as the state machine has applied this index.
    Confirmed {
        /// The id of the request.
        id: ReadId,
        /// The index that must be applied first.
        index: LogIndex,
    },
    /// The request was lost and should be retried.
    Lost {
        /// The id of the request.
        id: ReadId,
        /// The reason why the request was lost.
        reason: ReadLoss,
    },
}

/// The reason why a read request was lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReadLoss {
    /// This replica is no longer the leader.
    SteppedDown,
    /// The request was forwarded to a server that is no longer the leader, or that this replica no
    /// longer recognises as the leader.
    LeaderChanged,
    /// The request was forwarded to the leader, which did not reply within an election timeout.
    /// Either the request or the reply was lost.
    Unanswered,
}

impl ReadState {
    pub(crate) fn digest(&self, digest: &mut Digest) {
        match self {
            Self::Confirmed { id, index } => digest.numbers([1, id.0, index.0]),
            Self::Lost { id, reason } => {
                digest.number(match reason {
                    ReadLoss::SteppedDown => 2,
                    ReadLoss::LeaderChanged => 3,
                    ReadLoss::Unanswered => 4,
                });
                digest.number(id.0);
            }
        }
    }
}

/// Where a leader sends the answer to a read.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Requester {
    /// To its own driver.
    Driver(ReadId),
    /// To a follower, which forwarded the read of its driver.
    Follower(NodeId, ReadContext),
}

impl Requester {
    fn digest(self, digest: &mut Digest) {
        match self {
            Self::Driver(id) => digest.numbers([1, id.0]),
            Self::Follower(node, context) => {
                digest.numbers([2, 1, node.number()]);
                digest.read_context(context);
            }
        }
    }
}

/// The unanswered reads of a leader's term.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ReadQueue {
    /// Reads that came before the leader committed an entry of its term. Until then, its commit
    /// index may be lower than what earlier leaders have committed.
    parked: VecDeque<Requester>,
    /// Reads that wait for a quorum, each with its index. The first one has the position after
    /// `confirmed`.
    unconfirmed: VecDeque<(Requester, LogIndex)>,
    confirmed: ReadPosition,
}

impl ReadQueue {
    /// The position of the latest read, if one waits. Heartbeats carry it.
    pub(crate) fn latest(&self) -> Option<ReadPosition> {
        (!self.unconfirmed.is_empty()).then(|| self.last_position())
    }

    /// The last position that was assigned in this term.
    pub(crate) fn last_position(&self) -> ReadPosition {
        ReadPosition(self.confirmed.0 + self.unconfirmed.len() as u64)
    }

    pub(crate) fn park(&mut self, requester: Requester) {
        self.parked.push_back(requester);
    }

    pub(crate) fn push(&mut self, requester: Requester, commit: LogIndex) {
        self.unconfirmed.push_back((requester, commit));
    }

    /// The first entry of the term is committed, so the parked reads can be confirmed. Returns
    /// whether there were any.
    pub(crate) fn unpark(&mut self, commit: LogIndex) -> bool {
        let any = !self.parked.is_empty();
        self.unconfirmed.extend(self.parked.drain(..).map(|requester| (requester, commit)));
        any
    }

    /// A quorum has confirmed all reads up to `position`. Returns them, each with its index.
    pub(crate) fn confirm(
        &mut self,
        position: ReadPosition,
    ) -> impl Iterator<Item = (Requester, LogIndex)> + '_ {
        let count = position.0.saturating_sub(self.confirmed.0);
        let count = usize::try_from(count).map_or(self.unconfirmed.len(), |n| n.min(self.unconfirmed.len()));
        self.confirmed.0 += count as u64;
        self.unconfirmed.drain(..count)
    }

    /// This server no longer leads. Returns the reads of its own driver as lost. Followers notice
    /// the change of leader by themselves.
    pub(crate) fn lose(&mut self) -> impl Iterator<Item = ReadState> + '_ {
        let Self { parked, unconfirmed, confirmed: _ } = self;
        let requesters = unconfirmed.drain(..).map(|(requester, _)| requester).chain(parked.drain(..));
        requesters.filter_map(|requester| match requester {
            Requester::Driver(id) => Some(ReadState::Lost { id, reason: ReadLoss::SteppedDown }),
            Requester::Follower(..) => None,
        })
    }

    pub(crate) fn digest(&self, digest: &mut Digest) {
        let Self { parked, unconfirmed, confirmed } = self;
        digest.number(confirmed.0);
        digest.list(parked.iter(), |digest, requester| requester.digest(digest));
        digest.list(unconfirmed.iter(), |digest, (requester, index)| {
            requester.digest(digest);
            digest.number(index.0);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::Incarnation;
    use alloc::vec::Vec;

    /// Reads 1 to 3, requested at commit indexes 10, 20 and 30.
    fn three_reads() -> ReadQueue {
        let mut queue = ReadQueue::default();
        for number in 1..=3 {
            queue.push(Requester::Driver(ReadId(number)), LogIndex(10 * number));
        }
        queue
    }

    fn driver(number: u64) -> Requester {
        Requester::Driver(ReadId(number))
    }

    fn confirmed(number: u64) -> (Requester, LogIndex) {
        (driver(number), LogIndex(10 * number))
    }

    fn confirm(queue: &mut ReadQueue, position: u64) -> Vec<(Requester, LogIndex)> {
        queue.confirm(ReadPosition(position)).collect()
    }

    #[test]
    fn a_position_confirms_every_read_up_to_it_once() {
        let mut queue = three_reads();
        assert_eq!(confirm(&mut queue, 0), []);
        assert_eq!(confirm(&mut queue, 2), [1, 2].map(confirmed));
        assert_eq!(confirm(&mut queue, 2), []);
        assert_eq!(confirm(&mut queue, 1), []);
        assert_eq!(confirm(&mut queue, u64::MAX), [confirmed(3)]);
    }

    #[test]
    fn positions_are_never_used_twice() {
        let mut queue = ReadQueue::default();
        assert_eq!((queue.latest(), queue.last_position()), (None, ReadPosition(0)));
        queue.push(driver(1), LogIndex(10));
        assert_eq!((queue.latest(), queue.last_position()), (Some(ReadPosition(1)), ReadPosition(1)));
        confirm(&mut queue, 1);
        assert_eq!((queue.latest(), queue.last_position()), (None, ReadPosition(1)));
        queue.push(driver(2), LogIndex(20));
        assert_eq!(queue.latest(), Some(ReadPosition(2)));
        assert_eq!(confirm(&mut queue, 1), [], "an answer to the round before");
        assert_eq!(confirm(&mut queue, 2), [confirmed(2)]);
    }

    #[test]
    fn a_parked_read_takes_no_part_until_it_is_released() {
        let mut queue = ReadQueue::default();
        assert!(!queue.unpark(LogIndex(5)), "there is none");
        queue.park(driver(1));
        assert_eq!(queue.latest(), None);
        assert_eq!(confirm(&mut queue, 9), []);
        assert!(queue.unpark(LogIndex(10)));
        assert!(!queue.unpark(LogIndex(20)), "there is none any more");
        assert_eq!(queue.latest(), Some(ReadPosition(1)));
        assert_eq!(confirm(&mut queue, 1), [confirmed(1)]);
    }

    #[test]
    fn pending_local_reads_are_dropped_in_request_order() {
        let mut queue = three_reads();
        queue.park(driver(4));
        let context = ReadContext { incarnation: Incarnation(1), id: ReadId(5) };
        queue.park(Requester::Follower(NodeId::new(2).expect("not zero"), context));
        confirm(&mut queue, 1);
        let lost: Vec<_> = queue.lose().collect();
        assert_eq!(
            lost,
            [2, 3, 4].map(|number| ReadState::Lost { id: ReadId(number), reason: ReadLoss::SteppedDown })
        );
    }
}
