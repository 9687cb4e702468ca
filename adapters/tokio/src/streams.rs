//! Streams between servers, over a network that drops, duplicates and reorders messages.
//!
//! A stream behaves like a connection: each side either receives the other's items in order,
//! without duplicates or gaps, or is notified that the stream is broken. Items are never
//! retransmitted, because the checks would mistake an old acknowledgement for a new promise. A lost
//! item therefore breaks its stream.
//!
//! An idle side periodically sends a keepalive with the number of items it has sent. This lets the
//! other side also detect the loss of the last item, a crash or a partition. gRPC has no such keepalive,
//! so its streams stay open while the peer is silent, until that answers a [probe](crate::wire).

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use bytes::Bytes;
use tokio::sync::{mpsc, oneshot};
use wavetank_process::raft_core::NodeId;

use crate::message::{Message, MessageType, Part, Protocol, Signal, Tag};

/// After how many times the [patience](Streams::patience) a silent peer is given up.
const SILENCES: u64 = 4;

/// The error returned when a stream has lost an item or its peer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Broken;

impl fmt::Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the stream is broken")
    }
}

impl std::error::Error for Broken {}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct StreamId {
    pub(crate) peer: NodeId,
    number: u64,
    /// Whether this server has opened the stream.
    is_ours: bool,
}

/// The items of a stream. After the last one, the channel is closed.
pub(crate) type Inbox = mpsc::UnboundedReceiver<Result<Bytes, Broken>>;

/// What the tasks of a server get of a new stream.
pub(crate) struct Opened {
    pub(crate) id: StreamId,
    pub(crate) inbox: Inbox,
    /// It is closed when nothing can be sent any more.
    pub(crate) is_there: oneshot::Receiver<()>,
}

/// One side of a stream. Times are on the server's clock.
struct Stream {
    protocol: Protocol,
    sent: u64,
    sent_at: u64,
    has_sent_end: bool,
    /// How many items were passed on.
    received: u64,
    /// How many the peer is known to have sent, its end included.
    announced: u64,
    /// What has overtaken an item, by its place. `None` is the end.
    early: BTreeMap<u64, Option<Bytes>>,
    /// Since when the next item is known to be on its way.
    missed_since: Option<u64>,
    /// The incarnation of the peer that was heard.
    heard: Option<u64>,
    heard_at: u64,
    /// `None` after the end.
    inbox: Option<mpsc::UnboundedSender<Result<Bytes, Broken>>>,
    _is_there: oneshot::Sender<()>,
}

impl Stream {
    fn receive(&mut self, part: Part, body: Bytes, now: u64) {
        self.heard = Some(part.incarnation);
        self.heard_at = now;
        let takes_a_place = part.signal != Signal::Alive;
        self.announced = self.announced.max(part.place + u64::from(takes_a_place));
        if takes_a_place && self.received <= part.place {
            self.early.insert(part.place, (part.signal == Signal::Item).then_some(body));
        }
        while let Some(next) = self.early.remove(&self.received) {
            self.received += 1;
            self.missed_since = None;
            match (next, &self.inbox) {
                (Some(item), Some(inbox)) => _ = inbox.send(Ok(item)),
                _ => self.inbox = None,
            }
        }
        if self.received < self.announced {
            self.missed_since.get_or_insert(now);
        }
    }

    fn is_silent(&self, now: u64, patience: u64) -> bool {
        self.heard_at + SILENCES * patience <= now
    }

    /// Whether this side neither sends nor listens any more.
    fn is_over(&self) -> bool {
        self.has_sent_end && self.inbox.as_ref().is_none_or(mpsc::UnboundedSender::is_closed)
    }
}

/// The streams of one incarnation of a server.
pub(crate) struct Streams {
    incarnation: u64,
    open: BTreeMap<StreamId, Stream>,
    /// A late message must not open these again.
    closed: BTreeSet<StreamId>,
    /// How long an item may be missed, and how long a side stays silent, in nanoseconds.
    patience: u64,
    /// What is to be sent now.
    pub(crate) outbox: Vec<(NodeId, Message)>,
}

impl Streams {
    pub(crate) fn new(incarnation: u64, patience: u64) -> Self {
        Self { incarnation, open: BTreeMap::new(), closed: BTreeSet::new(), patience, outbox: Vec::new() }
    }

    /// Opens a stream with a number that this server has never used. The peer learns of it with its
    /// first message.
    pub(crate) fn open(&mut self, peer: NodeId, number: u64, protocol: Protocol, now: u64) -> Opened {
        self.add(StreamId { peer, number, is_ours: true }, protocol, now)
    }

    fn add(&mut self, id: StreamId, protocol: Protocol, now: u64) -> Opened {
        let (items, inbox) = mpsc::unbounded_channel();
        let (_is_there, is_there) = oneshot::channel();
        let stream = Stream {
            protocol,
            sent: 0,
            sent_at: now,
            has_sent_end: false,
            received: 0,
            announced: 0,
            early: BTreeMap::new(),
            missed_since: None,
            heard: None,
            heard_at: now,
            inbox: Some(items),
            _is_there,
        };
        self.open.insert(id, stream);
        Opened { id, inbox, is_there }
    }

    pub(crate) fn send(&mut self, id: StreamId, tag: Tag, item: Bytes, now: u64) -> Result<(), Broken> {
        self.say(id, Signal::Item, tag, item, now)
    }

    /// Sends something else than an item. A stream that is broken sends nothing.
    pub(crate) fn signal(&mut self, id: StreamId, signal: Signal, now: u64) {
        _ = self.say(id, signal, tag_of(signal), Bytes::new(), now);
        if signal == Signal::Reset {
            self.break_off(id);
        }
    }

    fn say(&mut self, id: StreamId, signal: Signal, tag: Tag, body: Bytes, now: u64) -> Result<(), Broken> {
        let stream = self.open.get_mut(&id).ok_or(Broken)?;
        let part = Part {
            is_of_opener: id.is_ours,
            has_heard: stream.heard.is_some(),
            incarnation: self.incarnation,
            place: stream.sent,
            signal,
        };
        let way = MessageType::Stream(stream.protocol, part);
        self.outbox.push((id.peer, Message { number: id.number, way, tag, body }));
        stream.sent += u64::from(signal != Signal::Alive);
        stream.sent_at = now;
        stream.has_sent_end |= signal == Signal::End;
        Ok(())
    }

    fn break_off(&mut self, id: StreamId) {
        self.closed.insert(id);
        if let Some(inbox) = self.open.remove(&id).and_then(|stream| stream.inbox) {
            _ = inbox.send(Err(Broken));
        }
    }

    /// Takes a message of a stream. Returns the stream, if the peer has just opened it.
    pub(crate) fn receive(&mut self, peer: NodeId, message: Message, now: u64) -> Option<Opened> {
        let Message { number, way: MessageType::Stream(protocol, part), body, .. } = message else {
            return None;
        };
        let id = StreamId { peer, number, is_ours: !part.is_of_opener };
        // A restarted peer may have accepted a late copy of the first message.
        let heard = self.open.get(&id).and_then(|stream| stream.heard);
        if part.signal == Signal::Reset || heard.is_some_and(|heard| heard != part.incarnation) {
            self.break_off(id);
            return None;
        }
        let is_unknown = !self.open.contains_key(&id);
        // A stream that the peer has heard from belongs to an earlier incarnation of this server.
        let is_new = is_unknown && !id.is_ours && !part.has_heard && !self.closed.contains(&id);
        let opened = is_new.then(|| self.add(id, protocol, now));
        match self.open.get_mut(&id) {
            Some(stream) => stream.receive(part, body, now),
            // The peer would go on sending until it misses a sign of life.
            None if part.signal == Signal::Item => {
                let reset = Part {
                    is_of_opener: id.is_ours,
                    has_heard: true,
                    incarnation: self.incarnation,
                    place: 0,
                    signal: Signal::Reset,
                };
                let way = MessageType::Stream(protocol, reset);
                self.outbox
                    .push((peer, Message { number, way, tag: tag_of(Signal::Reset), body: Bytes::new() }));
            }
            None => (),
        }
        opened
    }

    /// Forgets the streams that are over, breaks those that have waited too long, and keeps the others alive.
    pub(crate) fn pass_time(&mut self, now: u64) {
        let has_passed = |since: u64| since + self.patience <= now;
        let mut due = Vec::new();
        self.open.retain(|id, stream| {
            let has_lost_item = stream.missed_since.is_some_and(has_passed);
            let is_silent = stream.is_silent(now, self.patience);
            if stream.is_over() {
                self.closed.insert(*id);
                return false;
            } else if has_lost_item || is_silent && stream.protocol == Protocol::Calls {
                due.push((*id, Signal::Reset));
            } else if !is_silent && has_passed(stream.sent_at) {
                due.push((*id, Signal::Alive));
            }
            true
        });
        for (id, signal) in due {
            self.signal(id, signal, now);
        }
    }

    fn silent(&self, now: u64) -> impl Iterator<Item = StreamId> {
        self.open.iter().filter(move |(_, stream)| stream.is_silent(now, self.patience)).map(|(id, _)| *id)
    }

    pub(crate) fn silent_peers(&self, now: u64) -> impl Iterator<Item = NodeId> {
        self.silent(now).map(|id| id.peer)
    }

    /// This peer can be reached, so the streams on which it is silent are broken.
    pub(crate) fn reset_silent(&mut self, peer: NodeId, now: u64) {
        for id in Vec::from_iter(self.silent(now).filter(|id| id.peer == peer)) {
            self.signal(id, Signal::Reset, now);
        }
    }
}

/// How traces name a message that is no item. It has no term.
fn tag_of(signal: Signal) -> Tag {
    Tag::new(&format!("Stream{signal:?}"), 0)
}

#[cfg(test)]
mod tests {
    use tokio::sync::mpsc::error::TryRecvError;
    use wavetank_process::message;

    use super::*;
    use rand_xoshiro::{
        SplitMix64,
        rand_core::{Rng as _, SeedableRng as _},
    };

    const PATIENCE: u64 = 10;
    const ITEMS: u8 = 20;

    /// What has arrived, and how the stream has ended. `None` if it is open.
    type Arrived = (Vec<u8>, Option<Result<(), Broken>>);

    fn arrived(inbox: &mut Inbox) -> Arrived {
        let mut items = Vec::new();
        loop {
            match inbox.try_recv() {
                Ok(Ok(item)) => items.push(item[0]),
                Ok(Err(Broken)) => return (items, Some(Err(Broken))),
                Err(TryRecvError::Disconnected) => return (items, Some(Ok(()))),
                Err(TryRecvError::Empty) => return (items, None),
            }
        }
    }

    /// Sends the items over a network that repeats and delays messages, and loses one in `loss` of them.
    /// The stream then stays idle for a long time. Returns what each stream that was accepted has got.
    fn transfer(seed: u64, loss: u64, ends: bool) -> Vec<Arrived> {
        let mut random = SplitMix64::seed_from_u64(seed);
        let ids = [1, 2].map(|id| NodeId::new(id).unwrap());
        let mut sides = [Streams::new(0, PATIENCE), Streams::new(0, PATIENCE)];
        let ours = sides[0].open(ids[1], 1, Protocol::Calls, 0);
        let mut accepted = Vec::new();
        let mut in_flight = Vec::new();
        for now in 0..200 {
            if let Some(item) = u8::try_from(now).ok().filter(|item| *item < ITEMS) {
                _ = sides[0].send(ours.id, Tag::new("Item", 1), vec![item].into(), now);
            } else if ends && now == u64::from(ITEMS) {
                sides[0].signal(ours.id, Signal::End, now);
            }
            for (from, side) in sides.iter_mut().enumerate() {
                side.pass_time(now);
                for (_, sent) in side
                    .outbox
                    .drain(..)
                    .filter(|_| !random.next_u64().is_multiple_of(loss))
                    .collect::<Vec<_>>()
                {
                    for _copy in 0..=random.next_u64() % 2 {
                        in_flight.push((now + random.next_u64() % PATIENCE, from, message::encode(&sent)));
                    }
                }
            }
            for (_, from, bytes) in in_flight.extract_if(.., |(due, ..)| *due <= now) {
                accepted.extend(sides[1 - from].receive(ids[from], message::decode(&bytes).unwrap(), now));
            }
        }
        accepted.iter_mut().map(|stream| arrived(&mut stream.inbox)).collect()
    }

    #[test]
    fn without_loss_all_items_arrive_once_and_in_order_and_an_idle_stream_stays() {
        for seed in 0..200 {
            let all = (0..ITEMS).collect::<Vec<_>>();
            assert_eq!(transfer(seed, u64::MAX, true), [(all.clone(), Some(Ok(())))], "seed {seed}");
            assert_eq!(transfer(seed, u64::MAX, false), [(all, None)], "seed {seed}");
        }
    }

    #[test]
    fn a_lost_item_breaks_the_stream_even_if_it_is_the_last() {
        let mut lost_last = 0;
        for seed in 0..1_000 {
            let [(items, end)] = &transfer(seed, 20, false)[..] else {
                panic!("seed {seed}: not one stream")
            };
            assert!(items.iter().copied().eq(0..items.len() as u8), "seed {seed}: {items:?}");
            assert!(items.len() == usize::from(ITEMS) || *end == Some(Err(Broken)), "seed {seed}: {items:?}");
            lost_last += u32::from(items.len() == usize::from(ITEMS) - 1);
        }
        assert!(0 < lost_last);
    }

    #[test]
    fn a_stream_does_not_mix_the_items_of_two_incarnations() {
        let [first, second] = [1, 2].map(|id| NodeId::new(id).unwrap());
        let mut opener = Streams::new(0, PATIENCE);
        let mut ours = opener.open(second, 1, Protocol::Calls, 0);
        opener.signal(ours.id, Signal::Alive, 0);
        let opening = message::encode(&opener.outbox.remove(0).1);
        for (incarnation, items) in [(0, 1), (1, 2)] {
            let mut peer = Streams::new(incarnation.into(), PATIENCE);
            let theirs = peer.receive(first, message::decode(&opening).unwrap(), 0).unwrap();
            for _ in 0..items {
                peer.send(theirs.id, Tag::new("Item", 1), Bytes::from_iter::<[u8; 1]>([incarnation]), 0)
                    .unwrap();
                opener.receive(second, peer.outbox.remove(0).1, 0);
            }
        }
        assert_eq!(arrived(&mut ours.inbox), (vec![0], Some(Err(Broken))));
    }

    #[test]
    fn a_restarted_server_resets_the_streams_of_its_last_incarnation() {
        let [first, second] = [1, 2].map(|id| NodeId::new(id).unwrap());
        let mut opener = Streams::new(0, PATIENCE);
        let mut ours = opener.open(second, 1, Protocol::Calls, 0);
        let mut exchange = |peer: &mut Streams, now| {
            opener.send(ours.id, Tag::new("Item", 1), vec![0].into(), now).unwrap();
            let accepted = peer.receive(first, opener.outbox.remove(0).1, now);
            peer.pass_time(now + PATIENCE);
            opener.receive(second, peer.outbox.remove(0).1, now + PATIENCE);
            accepted.is_some()
        };
        assert!(exchange(&mut Streams::new(0, PATIENCE), 0));
        assert!(!exchange(&mut Streams::new(0, PATIENCE), PATIENCE));
        assert_eq!(arrived(&mut ours.inbox), (Vec::new(), Some(Err(Broken))));
    }
}
