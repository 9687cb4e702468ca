//! A server of raftlog. Its disk is reliable, and the caller fires its timer and invents what it hears.

use std::{cell::RefCell, collections::VecDeque, rc::Rc};

use futures::{
    Async, Future, Poll, Stream,
    future::{FutureResult, ok},
};
use prometrics::metrics::MetricBuilder;
use raftlog::{
    Error, Event, Io, ReplicatedLog, Result,
    election::{Ballot, Role},
    log::{Log, LogEntry, LogIndex, LogPosition, LogPrefix, LogSuffix},
    message::{
        AppendEntriesCall, AppendEntriesReply, InstallSnapshotCast, Message, MessageHeader, RequestVoteReply,
        SequenceNumber,
    },
    node::NodeId,
};

#[derive(Default)]
pub struct World {
    /// Writes of the log take for ever.
    pub slow: bool,
    /// The timer fires.
    pub fire: bool,
    /// The role for which the library has set the timer. A caller may take this.
    pub timer: Option<Role>,
    pub ballot: Option<Ballot>,
    snapshot: Option<LogPrefix>,
    pub log: Vec<LogEntry>,
    pub inbox: VecDeque<Message>,
    pub outbox: VecDeque<Message>,
}

#[derive(Clone, Default)]
pub struct Link(pub Rc<RefCell<World>>);

pub struct Timer(Link);
impl Future for Timer {
    type Item = ();
    type Error = Error;
    fn poll(&mut self) -> Poll<(), Error> {
        Ok(if self.0.0.borrow().fire { Async::Ready(()) } else { Async::NotReady })
    }
}

pub struct Saved(Link);
impl Future for Saved {
    type Item = ();
    type Error = Error;
    fn poll(&mut self) -> Poll<(), Error> {
        Ok(if self.0.0.borrow().slow { Async::NotReady } else { Async::Ready(()) })
    }
}

impl Io for Link {
    type SaveBallot = FutureResult<(), Error>;
    type LoadBallot = FutureResult<Option<Ballot>, Error>;
    type SaveLog = Saved;
    type LoadLog = FutureResult<Log, Error>;
    type Timeout = Timer;
    fn try_recv_message(&mut self) -> Result<Option<Message>> {
        Ok(self.0.borrow_mut().inbox.pop_front())
    }
    fn send_message(&mut self, message: Message) {
        self.0.borrow_mut().outbox.push_back(message);
    }
    fn save_ballot(&mut self, ballot: Ballot) -> Self::SaveBallot {
        self.0.borrow_mut().ballot = Some(ballot);
        ok(())
    }
    fn load_ballot(&mut self) -> Self::LoadBallot {
        ok(self.0.borrow().ballot.clone())
    }
    /// "If this succeeds, the log before it may be discarded." The log behind it stays.
    fn save_log_prefix(&mut self, prefix: LogPrefix) -> Saved {
        let mut world = self.0.borrow_mut();
        let tail = prefix.tail.index.as_u64() as usize;
        let length = world.log.len().max(tail);
        world.log.resize(length, LogEntry::Noop { term: 0.into() });
        world.log[tail - 1] = LogEntry::Noop { term: prefix.tail.prev_term };
        world.snapshot = Some(prefix);
        Saved(self.clone())
    }
    fn save_log_suffix(&mut self, suffix: &LogSuffix) -> Saved {
        let mut world = self.0.borrow_mut();
        world.log.truncate(suffix.head.index.as_u64() as usize);
        world.log.extend_from_slice(&suffix.entries);
        Saved(self.clone())
    }
    fn load_log(&mut self, start: LogIndex, end: Option<LogIndex>) -> Self::LoadLog {
        let World { log, snapshot, .. } = &*self.0.borrow();
        if let Some(snapshot) = snapshot.as_ref().filter(|snapshot| start < snapshot.tail.index) {
            return ok(snapshot.clone().into());
        }
        let from = start.as_u64() as usize;
        let to = end.map_or(log.len(), |end| end.as_u64() as usize);
        let prev_term = if from == 0 { 0.into() } else { log[from - 1].term() };
        ok(LogSuffix { head: LogPosition { prev_term, index: start }, entries: log[from..to].to_vec() }
            .into())
    }
    fn create_timeout(&mut self, role: Role) -> Timer {
        let mut world = self.0.borrow_mut();
        (world.fire, world.timer) = (false, Some(role));
        Timer(self.clone())
    }
}

/// Server `a` of a cluster with `b` and `c`.
pub struct Server {
    pub node: ReplicatedLog<Link>,
    pub link: Link,
}

impl Server {
    /// Starts the server with entries of these terms on its disk.
    pub fn start(terms: &[u64]) -> Self {
        let link = Link::default();
        let last = terms.last().map(|term| Ballot { term: (*term).into(), voted_for: "a".into() });
        link.0.borrow_mut().ballot = last;
        link.0.borrow_mut().log = terms.iter().map(|term| LogEntry::Noop { term: (*term).into() }).collect();
        Self::restart(link)
    }
    /// Starts the server with what is on its disk. It campaigns at once.
    pub fn restart(link: Link) -> Self {
        let members = ["a", "b", "c"].map(NodeId::new).into_iter().collect();
        let metrics = MetricBuilder::without_registry();
        let node = ReplicatedLog::new("a".into(), members, link.clone(), &metrics).unwrap();
        let mut server = Self { node, link };
        server.poll();
        server
    }
    /// Delivers a message of another server, which is in the same term as this one.
    pub fn hear<M: Into<Message>>(&mut self, sender: &str, message: impl FnOnce(MessageHeader) -> M) {
        let term = self.node.local_node().ballot.term;
        let (destination, seq_no) = ("a".into(), SequenceNumber::new(u64::MAX));
        let message = message(MessageHeader { sender: sender.into(), destination, seq_no, term });
        self.link.0.borrow_mut().inbox.push_back(message.into());
        self.poll();
    }
    /// Makes the server the leader, with the vote of `b`.
    pub fn lead(&mut self) {
        self.hear("b", |header| RequestVoteReply { header, voted: true });
    }
    /// A follower tells this leader up to where its log may be the same.
    pub fn hear_tail(&mut self, sender: &str, log_tail: LogPosition) {
        self.hear(sender, |header| AppendEntriesReply { header, log_tail, busy: false });
    }
    /// The heartbeat of a leader with six entries of term 2.
    pub fn hear_heartbeat(&mut self) {
        let suffix = LogSuffix { head: tail(2, 6), entries: Vec::new() };
        self.hear("b", |header| AppendEntriesCall { header, committed_log_tail: 6.into(), suffix });
    }
    /// The leader's snapshot of the first five of them.
    pub fn hear_snapshot(&mut self) {
        let config = self.node.cluster_config().clone();
        let prefix = LogPrefix { tail: tail(2, 5), config, snapshot: Vec::new() };
        self.hear("b", |header| InstallSnapshotCast { header, prefix });
    }
    /// The last message to `b`.
    pub fn sent(&self) -> Option<Message> {
        let World { outbox, .. } = &*self.link.0.borrow();
        outbox.iter().rfind(|message| message.header().destination.as_str() == "b").cloned()
    }
    pub fn poll(&mut self) {
        while let Async::Ready(event) = self.node.poll().unwrap() {
            if let Some(Event::Committed { index, entry }) = event {
                println!("  a commits entry {} of term {}", index.as_u64(), entry.term().as_u64());
            }
        }
    }
}

/// The end of a log with this many entries, the last of which is of this term.
pub fn tail(term: u64, index: u64) -> LogPosition {
    LogPosition { prev_term: term.into(), index: index.into() }
}
