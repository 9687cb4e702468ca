//! The simulated network between servers and clients. It models latency, loss, duplication, limited
//! link capacity, bandwidth and cut links.
//!
//! The caller supplies the current time with each message. The network makes its random decisions
//! using [`Choices`] and returns the time at which the message is due, and the caller is
//! responsible for delivering it. Each message has its own random latency, so messages can be
//! reordered.
//!
//! There are two kinds of faults:
//!
//! - Loss, duplication and long delays are applied to each message at random, according to the
//!   [`NetworkOptions`].
//! - [Actions](crate::action) explicitly cut links, and hold, drop or duplicate specific messages.
//!
//! [`NetworkCounters`] records how often each fault took effect.

mod bandwidth;
mod counters;
mod ends;
mod interceptor;
mod options;

use std::{fmt, sync::Arc};

use litemap::{Entry, LiteMap};
use raft_types::NodeId;
use serde::{Deserialize, Serialize};
use wavetank_process::{ClientId, Label};

use crate::environment::{
    choices::{Choices, Site, labels},
    lookup::Lookup,
    time::{Span, Time},
};

use bandwidth::Queues;
pub use bandwidth::Size;
pub use counters::NetworkCounters;
use ends::Ends;
pub use interceptor::{Filter, Interceptor, Treatment};
use options::PRIORITIES;
pub use options::{NetworkOptions, Priorities};

/// A sender or receiver.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub enum Endpoint {
    /// A server of the cluster.
    Server(NodeId),
    /// A client of the cluster.
    Client(ClientId),
}

impl Endpoint {
    /// Returns the server id if this endpoint is a server.
    pub const fn server(self) -> Option<NodeId> {
        match self {
            Self::Server(id) => Some(id),
            Self::Client(_) => None,
        }
    }

    /// Returns the number that represents this endpoint as the subject of a choice. This is the
    /// server number, or the client number plus 2^32.
    pub const fn subject(self) -> u64 {
        match self {
            Self::Server(id) => id.number(),
            Self::Client(ClientId(number)) => (1 << 32) | number,
        }
    }
}

impl From<NodeId> for Endpoint {
    fn from(server: NodeId) -> Self {
        Self::Server(server)
    }
}

impl From<ClientId> for Endpoint {
    fn from(client: ClientId) -> Self {
        Self::Client(client)
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Server(id) => write!(f, "{id}"),
            Self::Client(ClientId(number)) => write!(f, "c{number}"),
        }
    }
}

impl From<Endpoint> for String {
    fn from(endpoint: Endpoint) -> Self {
        endpoint.to_string()
    }
}

impl TryFrom<String> for Endpoint {
    type Error = String;

    /// Parses an endpoint from its `Display` format.
    fn try_from(text: String) -> Result<Self, String> {
        let number = |letter| text.strip_prefix(letter).and_then(|digits: &str| digits.parse().ok());
        let server = number('n').and_then(NodeId::new).map(Self::Server);
        let client = || number('c').map(|number| Self::Client(ClientId(number)));
        server
            .or_else(client)
            .ok_or_else(|| format!("expected a server such as n1 or a client such as c1, not {text:?}"))
    }
}

/// The name in reports for a message that overtakes another.
pub const REORDER: &str = "reorder";

/// Identifies a message by the event that sent it, its receiver, and its position among that
/// event's messages to the same receiver. A message therefore keeps its id when other events are
/// removed from a run. Ids are ordered by send time, and by receiver within an event.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct MessageId {
    /// The copy number, which is 0 for the original message. Copies are ordered after all
    /// originals.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub copy: u32,
    /// The event in which the message was sent.
    pub event: u64,
    /// The receiver.
    pub to: Endpoint,
    /// The number of earlier messages that the same event sent to this receiver.
    #[serde(default, skip_serializing_if = "is_zero")]
    pub nth: u32,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde asks for it")]
fn is_zero(number: &u32) -> bool {
    *number == 0
}

impl MessageId {
    /// Returns the id of the original message. For a message that is not a copy, this is its own
    /// id.
    #[must_use]
    pub const fn original(self) -> Self {
        Self { copy: 0, ..self }
    }
}

impl fmt::Display for MessageId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "message {} of event {} to {}", self.nth + 1, self.event, self.to)
    }
}

/// An in-flight message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InFlight<P> {
    /// The id of the message.
    pub id: MessageId,
    /// The sender.
    pub from: Endpoint,
    /// The receiver.
    pub to: Endpoint,
    /// The time at which the message was sent.
    pub sent: Time,
    /// The time at which the message will arrive, unless it is held or dropped or its link is cut.
    pub due: Time,
    /// The content of the message.
    pub payload: P,
    /// Whether the message is held back until it is [released](Network::release), even if it is
    /// due.
    pub held: bool,
}

/// The result of sending a message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Sent {
    /// The message is in flight.
    InFlight {
        /// The id and due time of the message.
        message: (MessageId, Time),
        /// The id and due time of the copy, if the message was duplicated.
        copy: Option<(MessageId, Time)>,
    },
    /// The message was dropped.
    Dropped(DropReason),
}

impl Sent {
    /// Returns the id and due time of each message that was put in flight: none, the original, or
    /// the original and its copy.
    pub fn in_flight(self) -> impl Iterator<Item = (MessageId, Time)> {
        let (message, copy) = match self {
            Self::InFlight { message, copy } => (Some(message), copy),
            Self::Dropped(_) => (None, None),
        };
        message.into_iter().chain(copy)
    }
}

/// The reason a message was dropped when it was sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DropReason {
    /// The link is cut.
    Cut,
    /// The message was lost at random.
    Lost,
    /// The link was full.
    QueueFull,
}

/// The result of an attempt to deliver a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Delivery<P> {
    /// The message arrived: its sender and its content.
    Delivered(Endpoint, P),
    /// The link is cut, and the message is lost.
    Cut,
    /// The message is not in flight.
    Gone,
    /// The message is held back, and still in flight.
    Held,
}

/// A place in [`Network::links`].
#[derive(Clone, Copy, Debug)]
struct LinkIndex(usize);

/// One direction between two endpoints.
#[derive(Clone, Debug, Default)]
struct Link {
    cut: bool,
    /// The link's priority, once it was chosen.
    priority: Option<u64>,
    /// How many messages the link carries.
    in_flight: u64,
    /// The delivered message that was sent last. Copies count as their originals.
    latest_delivered: Option<MessageId>,
    /// If messages keep their order: when the message is due that was sent last, and the
    /// [number](Slot::number) of the one that arrived last.
    latest_due: Time,
    latest_arrived: u64,
    queues: Queues,
}

/// A message in flight, with data that only the network needs.
#[derive(Clone, Debug)]
struct Slot<P> {
    message: InFlight<P>,
    /// The position of the message among all that were sent. A copy has that of its original.
    number: u64,
    link: LinkIndex,
}

/// The copies of one message. This is kept while a copy is in flight.
#[derive(Clone, Copy, Debug)]
struct Copies {
    /// How many copies there have been, without the message itself.
    made: u32,
    in_flight: u64,
    delivered: bool,
}

/// All messages in flight, and the links between endpoints.
#[derive(Clone, Debug)]
pub struct Network<P> {
    options: NetworkOptions,
    counters: NetworkCounters,
    /// The present event, and the receivers of the messages that were sent in it.
    sent_now: (u64, Vec<Endpoint>),
    /// The messages in flight. Copies of the network share them. There are few, and most are sent last.
    slots: LiteMap<MessageId, Arc<Slot<P>>>,
    links: Vec<Link>,
    link_indexes: Lookup<Ends, LinkIndex>,
    /// The copies of each duplicated message, by the id of the original.
    copies: LiteMap<MessageId, Copies>,
    /// Whether messages [keep their order](wavetank_process::Links::Ordered).
    is_ordered: bool,
    /// Whether the messages of a server are lost when it ends.
    has_connections: bool,
    /// Only present while a script is played.
    pub interceptor: Option<Box<Interceptor>>,
}

/// Connections that keep messages in order.
impl<P: Clone> Network<P> {
    /// From now on, messages keep their order, and none arrives twice.
    pub(crate) fn keep_order(&mut self) {
        self.forbid_reordering();
        self.has_connections = true;
    }

    /// Like [`keep_order`](Self::keep_order), but messages outlive their server.
    pub(crate) fn forbid_reordering(&mut self) {
        self.is_ordered = true;
    }

    /// Whether messages keep their order.
    pub fn is_ordered(&self) -> bool {
        self.is_ordered
    }

    /// When a message arrives that would be due at this time. On an ordered link, it waits for the
    /// message before it.
    fn in_turn(&mut self, link: LinkIndex, due: Time) -> Time {
        if !self.is_ordered {
            return due;
        }
        let latest = &mut self.links[link.0].latest_due;
        *latest = due.max(*latest + Span::from_nanos(1));
        *latest
    }

    /// Whether a message may arrive now. On an ordered link, it must not repeat another message, nor
    /// have been overtaken by one.
    pub(crate) fn is_in_turn(&mut self, id: MessageId) -> bool {
        if !self.is_ordered {
            return true;
        }
        let Some(slot) = self.slots.get(&id).filter(|slot| !slot.message.held) else { return true };
        let latest = &mut self.links[slot.link.0].latest_arrived;
        let is_next = *latest < slot.number;
        *latest = slot.number.max(*latest);
        is_next
    }

    /// A server ends, and with it its ordered connections to other servers. Returns what was in
    /// flight there, and is lost.
    pub(crate) fn end_connections(&mut self, server: NodeId) -> Vec<InFlight<P>> {
        if !self.has_connections {
            return Vec::new();
        }
        let is_lost = |message: &&InFlight<P>| match (message.from, message.to) {
            (Endpoint::Server(from), Endpoint::Server(to)) => from == server || to == server,
            _ => false,
        };
        let lost = self.in_flight().filter(is_lost).map(|message| message.id).collect::<Vec<_>>();
        lost.into_iter().filter_map(|id| self.drop_message(id)).collect()
    }
}

impl<P: Clone> Network<P> {
    /// Creates a network with the given options and no cut links.
    pub fn new(options: NetworkOptions) -> Self {
        Self {
            options,
            counters: NetworkCounters::default(),
            sent_now: (0, Vec::new()),
            slots: LiteMap::new(),
            links: Vec::new(),
            link_indexes: Lookup::default(),
            copies: LiteMap::new(),
            is_ordered: false,
            has_connections: false,
            interceptor: None,
        }
    }

    /// Replaces the options. The new options apply to messages sent from now on, except for
    /// `cuts_spare_messages`, which also affects messages already in flight.
    pub fn set_options(&mut self, options: NetworkOptions) {
        self.options = options;
    }

    /// Returns the number of times each fault has taken effect so far.
    pub fn counters(&self) -> NetworkCounters {
        self.counters
    }

    /// Sends a message during the given event. Returns its due time, or the reason it was dropped.
    /// `size` is only called if the link has a bandwidth.
    pub fn send(
        &mut self,
        (event, now): (u64, Time),
        [from, to]: [Endpoint; 2],
        payload: P,
        size: impl FnOnce(&P) -> Size,
        choices: &mut Choices,
    ) -> Sent {
        self.counters.sent += 1;
        // A lost message gets an id too, so that the loss does not change the ids of other
        // messages.
        let id = self.name(event, to);
        let link = self.link_index(from, to);
        if self.links[link.0].cut {
            self.counters.cut_at_send += 1;
            return Sent::Dropped(DropReason::Cut);
        }
        if self.is_full(link) {
            self.counters.queue_full += 1;
            return Sent::Dropped(DropReason::QueueFull);
        }
        let site = |label| Site { label, subject: [from.subject(), to.subject()] };
        if choices.chance(site(labels::NET_LOSS), self.options.loss_permille, 1_000) {
            self.counters.lost += 1;
            return Sent::Dropped(DropReason::Lost);
        }
        // The connection of a client may break, but it never repeats a message. If it did, no
        // refusal would be final, because a second copy of the request might still be accepted.
        let between_servers = matches!((from, to), (Endpoint::Server(_), Endpoint::Server(_)));
        let may_repeat = between_servers && !self.is_ordered;
        let duplicate_permille = if may_repeat { self.options.duplicate_permille } else { 0 };
        let twice = choices.chance(site(labels::NET_DUPLICATE), duplicate_permille, 1_000);
        let latency = self.latency(link, site, choices);
        let leaves = match self.options.bandwidth.filter(|_| between_servers) {
            Some(bandwidth) => self.links[link.0].queues.transmit(size(&payload), now, bandwidth),
            None => now,
        };
        let due = self.in_turn(link, leaves + latency);
        let message = InFlight { id, from, to, sent: now, due, payload, held: false };
        let slot = Arc::new(Slot { message, number: self.counters.sent, link });
        let copy = twice.then(|| Arc::clone(&slot));
        self.insert(slot);
        let copy = copy.filter(|_| !self.is_full(link)).map(|original| {
            let mut copy = Slot::clone(&original);
            let due = leaves + self.latency(link, site, choices);
            copy.message.due = due;
            (self.insert_copy(copy), due)
        });
        Sent::InFlight { message: (id, due), copy }
    }

    /// Delivers a message, or returns the reason it cannot be delivered. This is called when the
    /// message is due, or earlier if a scenario requests it.
    ///
    /// # Panics
    /// Panics if the message was sent after `now`.
    pub fn deliver(&mut self, id: MessageId, now: Time) -> Delivery<P> {
        let Entry::Occupied(entry) = self.slots.entry(id) else { return Delivery::Gone };
        let message = &entry.get().message;
        assert!(message.sent <= now, "{id} was sent at {} and cannot arrive at {now}", message.sent);
        if message.held {
            return Delivery::Held;
        }
        let slot = entry.remove();
        let is_cut = self.links[slot.link.0].cut;
        let cut = is_cut && !self.options.cuts_spare_messages;
        self.counters.spared_by_cut += u64::from(is_cut && !cut);
        let repeated = self.leave(&slot, !cut);
        if cut {
            self.counters.cut_in_flight += 1;
            return Delivery::Cut;
        }
        self.count_delivery(&slot, repeated);
        let InFlight { from, payload, .. } = Arc::unwrap_or_clone(slot).message;
        Delivery::Delivered(from, payload)
    }

    /// Counts a delivery, and whether it repeats a message or comes after a later message.
    fn count_delivery(&mut self, slot: &Slot<P>, repeated: bool) {
        self.counters.delivered += 1;
        if repeated {
            self.counters.duplicated += 1;
            return;
        }
        let latest = &mut self.links[slot.link.0].latest_delivered;
        let original = slot.message.id.original();
        if Some(original) < *latest {
            self.counters.reordered += 1;
        } else {
            *latest = Some(original);
        }
    }

    /// Cuts the link from one endpoint to another. Messages sent while the link is cut are lost. So
    /// are in-flight messages that become due during that time, unless
    /// [`cuts_spare_messages`](NetworkOptions::cuts_spare_messages) is set. An endpoint cannot be
    /// cut off from itself. Returns `false` if nothing changed.
    pub fn cut(&mut self, from: Endpoint, to: Endpoint) -> bool {
        let link = self.link_index(from, to);
        from != to && !std::mem::replace(&mut self.links[link.0].cut, true)
    }

    /// Restores the link from one endpoint to another.
    pub fn heal(&mut self, from: Endpoint, to: Endpoint) {
        let link = self.link_index(from, to);
        self.links[link.0].cut = false;
    }

    /// Restores all links. Returns `false` if none were cut.
    pub fn heal_all(&mut self) -> bool {
        let mut has_mended = false;
        // Every field is named, so that the compiler asks whether a new fault of links ends here.
        for Link {
            cut,
            priority: _,
            in_flight: _,
            latest_delivered: _,
            latest_due: _,
            latest_arrived: _,
            queues: _,
        } in &mut self.links
        {
            has_mended |= *cut;
            *cut = false;
        }
        has_mended
    }

    /// Returns `true` if the link from `from` to `to` is cut.
    pub fn is_cut(&self, from: Endpoint, to: Endpoint) -> bool {
        self.link_indexes.get(&Ends(from, to)).is_some_and(|link| self.links[link.0].cut)
    }

    /// Holds a message back until it is released. Returns `false` if the message is not in flight.
    pub fn hold(&mut self, id: MessageId) -> bool {
        self.update(id, |message| message.held = true)
    }

    /// Releases a held message so that it can be delivered once it is due. Returns `false` if the
    /// message is not in flight.
    pub fn release(&mut self, id: MessageId) -> bool {
        self.update(id, |message| message.held = false)
    }

    /// Changes the due time of a message. Returns `false` if the message is not in flight.
    pub fn set_due(&mut self, id: MessageId, due: Time) -> bool {
        self.update(id, |message| message.due = due)
    }

    /// Chooses new latencies, which begin now, for all messages in flight that are not held.
    /// Returns when each message is due.
    pub(crate) fn choose_new_latencies(
        &mut self,
        now: Time,
        choices: &mut Choices,
    ) -> Vec<(MessageId, Time)> {
        let under_way = self.in_flight().filter(|message| !message.held);
        let under_way = under_way.map(|message| (message.id, message.from)).collect::<Vec<_>>();
        for link in &mut self.links {
            link.latest_due = now;
            link.queues = Queues::default();
        }
        let redrawn = under_way.into_iter().map(|(id, from)| {
            let site = |label| Site { label, subject: [from.subject(), id.to.subject()] };
            let link = self.link_index(from, id.to);
            let latency = self.latency(link, site, choices);
            let due = self.in_turn(link, now + latency);
            self.set_due(id, due);
            (id, due)
        });
        redrawn.collect()
    }

    /// Drops a message and returns it, or returns `None` if it is not in flight.
    pub fn drop_message(&mut self, id: MessageId) -> Option<InFlight<P>> {
        let slot = Arc::unwrap_or_clone(self.slots.remove(&id)?);
        self.leave(&slot, false);
        Some(slot.message)
    }

    /// Duplicates a message, regardless of the link's capacity. The copy has the same due time, and
    /// is held if the original is. Returns the id of the copy, or `None` if the message is not in
    /// flight.
    pub fn duplicate_message(&mut self, id: MessageId) -> Option<MessageId> {
        let slot = Slot::clone(self.slots.get(&id)?);
        Some(self.insert_copy(slot))
    }

    /// Returns the message with the given id, if it is in flight.
    pub fn message(&self, id: MessageId) -> Option<&InFlight<P>> {
        self.slots.get(&id).map(|slot| &slot.message)
    }

    /// Returns all in-flight messages, ordered by sending event and then by receiver, with copies
    /// last.
    pub fn in_flight(&self) -> impl Iterator<Item = &InFlight<P>> {
        self.slots.values().map(|slot| &slot.message)
    }

    /// All messages in flight after this one, in the order of [`in_flight`](Self::in_flight). All
    /// messages if `id` is `None`.
    pub fn in_flight_after(&self, id: Option<MessageId>) -> impl Iterator<Item = &InFlight<P>> {
        let after = |id| self.slots.find_index(&id).map_or_else(|place| place, |place| place + 1);
        self.slots.as_slice()[id.map_or(0, after)..].iter().map(|(_, slot)| &slot.message)
    }

    /// The messages in flight that were sent in this event, without copies.
    pub(crate) fn sent_in(&self, event: u64) -> impl Iterator<Item = &InFlight<P>> {
        let slots = self.slots.as_slice();
        let first = slots.partition_point(|(id, _)| id.copy == 0 && id.event < event);
        let sent = slots[first..].iter().take_while(move |(id, _)| id.copy == 0 && id.event == event);
        sent.map(|(_, slot)| &slot.message)
    }

    /// Returns the in-flight messages from one endpoint to another, in the same order as
    /// [`in_flight`](Self::in_flight).
    pub fn on_link(&self, from: Endpoint, to: Endpoint) -> impl Iterator<Item = &InFlight<P>> {
        self.in_flight().filter(move |message| message.from == from && message.to == to)
    }

    /// How many messages are in flight.
    pub(crate) fn len(&self) -> usize {
        self.slots.len()
    }

    fn update(&mut self, id: MessageId, change: impl FnOnce(&mut InFlight<P>)) -> bool {
        self.slots.get_mut(&id).map(|slot| change(&mut Arc::make_mut(slot).message)).is_some()
    }

    fn latency(&mut self, link: LinkIndex, site: impl Fn(Label) -> Site, choices: &mut Choices) -> Span {
        let NetworkOptions { latency_min, latency_mean, tail_permille, priorities, .. } = self.options;
        let mut choose = || choices.choose(site(labels::NET_PRIORITY), PRIORITIES);
        let priority = match priorities {
            None => 0,
            Some(Priorities::OfLinks) => *self.links[link.0].priority.get_or_insert_with(choose),
            Some(Priorities::OfMessages) => choose(),
        };
        self.counters.slowed += u64::from(0 < priority);
        let latency = choices.latency(site(labels::NET_LATENCY), latency_min, latency_mean) * (1 << priority);
        if choices.chance(site(labels::NET_TAIL), tail_permille, 1_000) {
            return latency * choices.range(site(labels::NET_TAIL_FACTOR), 10, 50);
        }
        latency
    }

    fn link_index(&mut self, from: Endpoint, to: Endpoint) -> LinkIndex {
        self.link_indexes.get(&Ends(from, to)).copied().unwrap_or_else(|| self.add_link(from, to))
    }

    #[cold]
    fn add_link(&mut self, from: Endpoint, to: Endpoint) -> LinkIndex {
        let link = LinkIndex(self.links.len());
        self.links.push(Link::default());
        self.link_indexes.insert(Ends(from, to), link);
        link
    }

    fn is_full(&self, link: LinkIndex) -> bool {
        self.options.capacity.is_some_and(|capacity| capacity <= self.links[link.0].in_flight)
    }

    /// The id of the next message to this endpoint in this event.
    fn name(&mut self, event: u64, to: Endpoint) -> MessageId {
        if self.sent_now.0 != event {
            self.sent_now = (event, std::mem::take(&mut self.sent_now.1));
            self.sent_now.1.clear();
        }
        let nth = self.sent_now.1.iter().filter(|endpoint| **endpoint == to).count() as u32;
        self.sent_now.1.push(to);
        MessageId { event, to, nth, copy: 0 }
    }

    fn insert(&mut self, slot: Arc<Slot<P>>) {
        self.links[slot.link.0].in_flight += 1;
        // Most messages are later than all others, and need no search.
        if let Some((id, slot)) = self.slots.try_append(slot.message.id, slot) {
            self.slots.insert(id, slot);
        }
    }

    /// Puts a copy of a message in flight, with an id of its own.
    fn insert_copy(&mut self, mut slot: Slot<P>) -> MessageId {
        let original = slot.message.id.original();
        let copies =
            self.copies.entry(original).or_insert(Copies { made: 0, in_flight: 1, delivered: false });
        copies.made += 1;
        copies.in_flight += 1;
        let id = MessageId { copy: copies.made, ..original };
        slot.message.id = id;
        self.insert(Arc::new(slot));
        id
    }

    /// Updates the counters after a message has left the network, delivered or not. Returns whether
    /// another copy was delivered before.
    fn leave(&mut self, slot: &Slot<P>, delivered: bool) -> bool {
        self.links[slot.link.0].in_flight -= 1;
        let original = slot.message.id.original();
        let Some(copies) = self.copies.get_mut(&original) else { return false };
        let repeated = copies.delivered;
        copies.delivered |= delivered;
        copies.in_flight -= 1;
        if copies.in_flight == 0 {
            self.copies.remove(&original);
        }
        repeated
    }
}

#[cfg(test)]
mod tests;
