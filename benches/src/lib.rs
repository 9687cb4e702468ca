//! An in-memory cluster that the core benchmarks run as fast as possible.
//!
//! All implementations use the same driver, so the comparison is like for like. The driver is
//! single-threaded and passes messages by value. It stores each write in memory before sending the
//! messages that depend on it, and treats every committed entry as applied. In each round, a
//! replica first receives all of its messages and then produces one batch of outputs.
//!
//! [`histories`] generates histories for the linearizability checker benchmarks.

pub mod histories;
pub mod collections;

mod core_replica;
mod peer_replica;

use std::mem;

use bytes::Bytes;

pub use core_replica::CoreReplica;
pub use peer_replica::PeerReplica;

/// One replica of an implementation.
pub trait Replica {
    /// The type of its messages.
    type Message;

    /// A new replica of a cluster with the ids 1 to `size`. Elections have no pre-vote phase.
    fn start(id: u64, size: u64) -> Self;

    /// Starts an election.
    fn campaign(&mut self);

    /// Advances the time by one tick. A leader sends a heartbeat at every tick. No follower starts
    /// an election.
    fn tick(&mut self);

    /// Proposes a command. This replica must lead.
    fn propose(&mut self, command: Bytes);

    /// Handles a message.
    fn step(&mut self, message: Self::Message);

    /// Carries out the pending outputs: stores writes, sends messages and applies entries. `send`
    /// gets each message with its receiver. Returns how many entries were applied.
    fn handle(&mut self, send: &mut impl FnMut(u64, Self::Message)) -> u64;
}

/// Replicas and their mailboxes.
#[expect(missing_debug_implementations, reason = "the peer's state has none")]
pub struct Cluster<R: Replica> {
    replicas: Vec<R>,
    mailboxes: Vec<Vec<R::Message>>,
    applied: u64,
}

impl<R: Replica> Cluster<R> {
    /// A cluster of this size. Its first replica leads, and all replicas have applied the no-op of
    /// its term.
    ///
    /// # Panics
    /// When not all replicas have applied it.
    pub fn elected(size: u64) -> Self {
        let mut cluster = Self {
            replicas: (1..=size).map(|id| R::start(id, size)).collect(),
            mailboxes: (0..size).map(|_| Vec::new()).collect(),
            applied: 0,
        };
        cluster.replicas[0].campaign();
        cluster.settle();
        assert_eq!(cluster.applied, size, "the no-op is applied everywhere");
        cluster
    }

    /// Proposes this command, and waits until every replica has applied it.
    ///
    /// # Panics
    /// When a replica has not applied it.
    pub fn commit(&mut self, command: &Bytes) {
        let before = self.applied;
        self.replicas[0].propose(command.clone());
        self.settle();
        assert_eq!(self.applied - before, self.replicas.len() as u64, "applied everywhere");
    }

    /// Advances the time by one tick on every replica.
    pub fn tick(&mut self) {
        self.replicas.iter_mut().for_each(R::tick);
        self.settle();
    }

    /// Lets the replicas exchange messages until none are left.
    fn settle(&mut self) {
        loop {
            let mut quiet = true;
            for position in 0..self.replicas.len() {
                let mut messages = mem::take(&mut self.mailboxes[position]);
                let replica = &mut self.replicas[position];
                messages.drain(..).for_each(|message| replica.step(message));
                // Reuse the buffer, so that its memory is not counted as the implementation's.
                self.mailboxes[position] = messages;
                let mailboxes = &mut self.mailboxes;
                self.applied += replica.handle(&mut |to, message| {
                    quiet = false;
                    mailboxes[usize::try_from(to - 1).expect("replicas are few")].push(message);
                });
            }
            if quiet {
                return;
            }
        }
    }
}
