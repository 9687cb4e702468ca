//! Carries the frames of all TCP connections to one peer, over messages that are lost and reordered.
//!
//! Each message has all frames that are not acknowledged. A lost message is therefore only a delay, unless
//! the link *breaks*, which resets all its connections.
//!
//! Invariant: a process receives the frames of a peer in order and without gaps, until it is told of a break.

use std::collections::VecDeque;

use wavetank_process::{Choose, Label};

use super::frame::{self, BREAK, GREETING};
use crate::parts::{push_part, take_number, take_part};

/// Decides whether a link breaks instead of resending.
const BREAKS: Label = Label(10);

/// It does so at one in this many resends.
const BREAK_ODDS: u64 = 8;

/// It always does after this many, as TCP does.
const MAX_RESENDS: u32 = 16;

/// The nanoseconds until the first resend, as in Linux. They double a few times.
const RESEND_AFTER: u64 = 200_000_000;
const MAX_DOUBLINGS: u32 = 2;

/// How long an acknowledgement waits for a frame to travel with. Usually a heartbeat comes first.
const ACKNOWLEDGE_AFTER: u64 = 120_000_000;

/// The high 32 bits of an epoch count starts, and the low 32 bits count breaks.
const EPOCHS_PER_START: u64 = 1 << 32;

/// A trace shows this many of the last frames in a message.
const SHOWN_FRAMES: usize = 4;

/// One side of the link between two servers.
#[derive(Debug, Default)]
pub(crate) struct Link {
    /// Grows when this side restarts or breaks the link. It is never 0.
    epoch: u64,
    /// The peer's latest epoch, or 0 before its first message.
    peer_epoch: u64,
    unacknowledged: VecDeque<Vec<u8>>,
    /// The number of the first of these frames.
    first: u64,
    /// The number of the next frame that is expected from the peer.
    received: u64,
    has_news: bool,
    resends: u32,
    resend_at: Option<u64>,
    acknowledge_at: Option<u64>,
}

/// A message between two sides. Its fields are those of the sender.
struct Message<'m> {
    epoch: u64,
    peer_epoch: u64,
    first: u64,
    received: u64,
    frames: Vec<&'m [u8]>,
}

impl<'m> Message<'m> {
    fn decode(mut bytes: &'m [u8]) -> Option<Self> {
        let bytes = &mut bytes;
        Some(Self {
            epoch: take_number(bytes)?,
            peer_epoch: take_number(bytes)?,
            first: take_number(bytes)?,
            received: take_number(bytes)?,
            frames: std::iter::from_fn(|| take_part(bytes)).collect(),
        })
    }
}

/// Describes a message for a trace.
pub(crate) fn render(message: &[u8]) -> String {
    let frames = Message::decode(message).map(|message| message.frames).unwrap_or_default();
    let omitted = frames.len().saturating_sub(SHOWN_FRAMES);
    let shown = frames[omitted..].iter().map(|frame| frame::render(frame)).collect::<Vec<_>>().join(", ");
    match omitted {
        _ if frames.is_empty() => "Tcp acknowledgement".to_owned(),
        0 => format!("Tcp {shown}"),
        _ => format!("Tcp {omitted} earlier frames, {shown}"),
    }
}

impl Link {
    /// A link of a server that has started this many times before.
    pub(crate) fn new(incarnation: u64) -> Self {
        Self { epoch: (incarnation + 1) * EPOCHS_PER_START, ..Self::default() }
    }

    pub(crate) fn push(&mut self, frame: Vec<u8>) {
        self.unacknowledged.push_back(frame);
        self.has_news = true;
    }

    /// Makes sure that the peer learns of this side's epoch, even if it only waits. TCP's keepalive does
    /// the same.
    pub(crate) fn greet(&mut self) {
        self.push(GREETING.to_vec());
    }

    /// Ends all connections, at the peer too.
    pub(crate) fn break_off(&mut self) {
        self.epoch += 1;
        self.forget_frames();
        // A peer that has not heard from this side yet cannot tell that the epoch is new.
        self.push(BREAK.to_vec());
    }

    fn forget_frames(&mut self) {
        self.first += self.unacknowledged.len() as u64;
        self.unacknowledged.clear();
        self.resends = 0;
        self.resend_at = None;
    }

    pub(crate) fn deadline(&self) -> Option<u64> {
        self.resend_at.into_iter().chain(self.acknowledge_at).min()
    }

    /// Does what is due. If the link breaks, returns the frames that tell the process.
    pub(crate) fn wake(&mut self, now: u64, choices: &mut dyn Choose) -> Option<Vec<u8>> {
        let is_due = |time: Option<u64>| time.is_some_and(|time| time <= now);
        self.has_news |= is_due(self.deadline());
        if !is_due(self.resend_at) {
            return None;
        }
        self.resend_at = None;
        self.resends += 1;
        let has_connections = self.unacknowledged.iter().any(|frame| frame != GREETING && frame != BREAK);
        if !has_connections
            || self.resends < MAX_RESENDS && choices.choose(BREAKS, BREAK_ODDS) < BREAK_ODDS - 1
        {
            return None;
        }
        self.break_off();
        let mut frames = Vec::new();
        push_part(&mut frames, BREAK);
        Some(frames)
    }

    /// Returns the message to send now, if there is one.
    pub(crate) fn message(&mut self, now: u64) -> Option<Vec<u8>> {
        if !std::mem::take(&mut self.has_news) {
            return None;
        }
        self.acknowledge_at = None;
        if !self.unacknowledged.is_empty() {
            self.resend_at.get_or_insert(now + (RESEND_AFTER << self.resends.min(MAX_DOUBLINGS)));
        }
        let mut message =
            [self.epoch, self.peer_epoch, self.first, self.received].map(u64::to_le_bytes).concat();
        self.unacknowledged.iter().for_each(|frame| push_part(&mut message, frame));
        Some(message)
    }

    /// Returns the frames of a message that are new to the process, each as a part.
    pub(crate) fn receive(&mut self, now: u64, message: &[u8]) -> Vec<u8> {
        let mut new = Vec::new();
        let Some(message) = Message::decode(message).filter(|message| self.peer_epoch <= message.epoch)
        else {
            return new;
        };
        if self.peer_epoch < message.epoch {
            if self.peer_epoch != 0 {
                self.forget_frames();
                push_part(&mut new, BREAK);
            }
            self.peer_epoch = message.epoch;
            self.received = 0;
        }
        // These frames may be for connections that this side has forgotten. After a break, that includes
        // those of a peer that knows no epoch, since it may yet learn the old one.
        let has_broken = !self.epoch.is_multiple_of(EPOCHS_PER_START);
        if message.peer_epoch != self.epoch && (message.peer_epoch != 0 || has_broken) {
            self.has_news = true;
            return new;
        }
        self.acknowledge(now, message.received);
        for (number, frame) in (message.first..).zip(message.frames) {
            self.acknowledge_at.get_or_insert(now + ACKNOWLEDGE_AFTER);
            if self.received <= number {
                self.received = number + 1;
                if frame != GREETING {
                    push_part(&mut new, frame);
                }
            }
        }
        new
    }

    /// The peer has received all frames before this number.
    fn acknowledge(&mut self, now: u64, received: u64) {
        if received <= self.first {
            return;
        }
        let count = self.unacknowledged.len().min((received - self.first) as usize);
        self.unacknowledged.drain(..count);
        self.first += count as u64;
        self.resends = 0;
        self.resend_at = (!self.unacknowledged.is_empty()).then_some(now + RESEND_AFTER);
    }
}

#[cfg(test)]
mod tests {
    use xxhash_rust::xxh3::xxh3_64;

    use super::*;

    struct Seeded(u64);

    impl Choose for Seeded {
        fn choose(&mut self, _: Label, bound: u64) -> u64 {
            self.0 = xxh3_64(&self.0.to_le_bytes());
            self.0 % bound
        }
    }

    /// One side, which sends consecutive numbers, and checks those that arrive.
    struct Side {
        link: Link,
        sent: u64,
        /// The number that has arrived last, and whether the link has broken since.
        last: u64,
        has_broken: bool,
        breaks: u64,
    }

    impl Side {
        fn take(&mut self, frames: &[u8]) {
            let frames = &mut &frames[..];
            while let Some(mut frame) = take_part(frames) {
                if frame == BREAK {
                    self.has_broken = true;
                    self.breaks += 1;
                    continue;
                }
                let number = take_number(&mut frame).unwrap();
                assert!(number == self.last + 1 || self.has_broken && self.last < number, "{number}");
                self.last = number;
                self.has_broken = false;
            }
        }
    }

    #[test]
    fn frames_arrive_in_order_and_only_a_break_loses_any() {
        const MILLISECOND: u64 = 1_000_000;
        const ANY: Label = Label(0);
        let mut breaks = 0;
        for seed in 0..50 {
            let choices = &mut Seeded(seed);
            let mut sides =
                [(); 2].map(|()| Side { link: Link::new(0), sent: 0, last: 0, has_broken: false, breaks: 0 });
            let mut in_flight = Vec::<(u64, usize, Vec<u8>)>::new();
            for step in 0..600 {
                let now = step * 20 * MILLISECOND;
                let is_lossy = step < 400;
                for (_, to, message) in in_flight.extract_if(.., |(due, ..)| *due <= now) {
                    let frames = sides[to].link.receive(now, &message);
                    sides[to].take(&frames);
                }
                for (from, side) in sides.iter_mut().enumerate() {
                    let frames = side.link.wake(now, choices).unwrap_or_default();
                    side.take(&frames);
                    if step == 550 || is_lossy && choices.choose(ANY, 8) == 0 {
                        side.sent += 1;
                        side.link.push(side.sent.to_le_bytes().to_vec());
                    }
                    let Some(message) = side.link.message(now) else { continue };
                    let delay = if is_lossy { choices.choose(ANY, 300) * MILLISECOND } else { 0 };
                    if !is_lossy || choices.choose(ANY, 3) != 0 {
                        in_flight.push((now + delay, 1 - from, message));
                    }
                }
            }
            let [one, other] = &sides;
            assert_eq!((one.last, other.last), (other.sent, one.sent), "the link works again");
            assert_eq!((one.link.deadline(), other.link.deadline()), (None, None), "and then rests");
            breaks += one.breaks;
        }
        assert!(50 < breaks, "{breaks}");
    }
}
