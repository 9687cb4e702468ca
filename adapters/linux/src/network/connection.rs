//! One end of a TCP connection: offsets, windows, resends and keep-alive.
//!
//! A segment with data repeats all bytes that are not acknowledged, so a receiver never has to keep bytes
//! that arrive early.
//!
//! Invariant: however segments are lost, duplicated and reordered, each byte arrives once and in order.

use std::{collections::VecDeque, mem};

use super::{
    options::Options,
    segment::{Kind, Segment},
};
use crate::{
    call::{Id, front},
    status::SECOND,
};

/// The initial retransmission timeout, as on Linux. Linux doubles it up to two minutes. The backoff
/// stops much earlier here, since it would use up the time that a cluster has to recover.
const RESEND_AFTER: u64 = SECOND / 5;
const MAX_DOUBLINGS: u32 = 2;

/// How long an acknowledgement is delayed so that it can be piggybacked on another segment. Usually
/// a heartbeat is sent within this time.
const ACKNOWLEDGE_AFTER: u64 = 120_000_000;

/// How long Linux resends by default: `tcp_syn_retries`, `tcp_synack_retries`, `tcp_orphan_retries` and
/// `tcp_retries2` in tcp(7).
const OPEN_TIMEOUT: u64 = 127 * SECOND;
const ACCEPT_TIMEOUT: u64 = 63 * SECOND;
const ORPHAN_TIMEOUT: u64 = 102 * SECOND;
const DATA_TIMEOUT: u64 = 924 * SECOND;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Phase {
    #[default]
    Opening,
    /// The socket joins this listener's backlog when the peer completes the handshake.
    Accepting(Id),
    Established,
    /// The process has closed the socket, but the peer has not acknowledged that.
    Orphaned,
}

#[derive(Debug, Default)]
pub(super) struct Connection {
    pub(super) server: u64,
    /// The socket at the other end, or 0 until it has answered.
    pub(super) remote: Id,
    pub(super) phase: Phase,

    /// What the process has written from the offset `acknowledged` on.
    pub(super) unacknowledged: VecDeque<u8>,
    acknowledged: u64,
    pub(super) sent: u64,
    peer_window_end: u64,
    /// The length of the stream, once the process has ended it.
    end: Option<u64>,

    pub(super) received: u64,
    own_window_end: u64,

    must_answer: bool,
    must_resend: bool,
    acknowledge_at: Option<u64>,
    resend_at: Option<u64>,
    resends: u32,
    /// When this end began to wait for the outstanding acknowledgement.
    waits_since: u64,
    heard_at: u64,
    probe_at: Option<u64>,
    probes: u64,
}

/// What a segment adds to the incoming stream.
pub(super) struct Arrival<'s> {
    pub(super) bytes: &'s [u8],
    pub(super) ends: bool,
}

impl Connection {
    pub(super) fn new(server: u64, remote: Id, phase: Phase) -> Self {
        Self { server, remote, phase, must_answer: true, ..Self::default() }
    }

    pub(super) fn is_open(&self) -> bool {
        matches!(self.phase, Phase::Established | Phase::Orphaned)
    }

    pub(super) fn written(&self) -> u64 {
        self.end.unwrap_or(self.acknowledged + self.unacknowledged.len() as u64)
    }

    /// How many more bytes fit into the peer's receive window.
    pub(super) fn peer_room(&self) -> usize {
        self.peer_window_end.saturating_sub(self.written()) as usize
    }

    pub(super) fn end_stream(&mut self) {
        self.end = Some(self.written());
    }

    /// Whether the peer has acknowledged the end of the stream.
    pub(super) fn has_delivered_all(&self) -> bool {
        self.end.is_some_and(|end| end < self.acknowledged)
    }

    pub(super) fn answer_now(&mut self) {
        self.must_answer = true;
    }

    pub(super) fn owes_acknowledgement(&self) -> bool {
        self.acknowledge_at.is_some()
    }

    pub(super) fn establish(&mut self, remote: Id) {
        self.remote = remote;
        self.phase = Phase::Established;
        self.stop_resending();
    }

    fn stop_resending(&mut self) {
        self.resend_at = None;
        self.resends = 0;
    }

    pub(super) fn receive<'s>(&mut self, segment: &'s Segment, now: u64) -> Arrival<'s> {
        self.heard_at = now;
        self.probes = 0;
        // A peer that answers is alive, even if its buffer stays full.
        if self.acknowledged == self.sent {
            self.waits_since = now;
        }
        if self.acknowledged < segment.acknowledged && segment.acknowledged <= self.sent {
            let count = (segment.acknowledged - self.acknowledged) as usize;
            self.unacknowledged.drain(..count.min(self.unacknowledged.len()));
            self.acknowledged = segment.acknowledged;
            self.stop_resending();
        }
        self.peer_window_end = self.peer_window_end.max(segment.window_end);
        self.must_answer |= segment.wants_answer;
        if !segment.payload.is_empty() || segment.kind == Kind::End {
            self.acknowledge_at.get_or_insert(now + ACKNOWLEDGE_AFTER);
        }
        let repeated = self.received.checked_sub(segment.offset);
        let new = repeated.and_then(|repeated| segment.payload.get(repeated as usize..));
        let ends = new.is_some() && matches!(segment.kind, Kind::End | Kind::Killed);
        let bytes = new.unwrap_or_default();
        self.received += bytes.len() as u64 + u64::from(ends);
        Arrival { bytes, ends }
    }

    /// Returns the segment to send now, if there is one. The socket has `room` for more incoming bytes.
    pub(super) fn transmit(&mut self, own: Id, room: usize, now: u64) -> Option<Segment> {
        if !self.is_open()
            || self.end.is_some() && !self.has_delivered_all()
            || !self.unacknowledged.is_empty()
        {
            self.await_answer(now);
        }
        let sendable = self.written().min(self.peer_window_end);
        let ends = self.end == Some(sendable);
        let reach = sendable + u64::from(ends);
        let is_resend = mem::take(&mut self.must_resend);
        let has_data = self.sent < reach || is_resend && self.acknowledged < reach;
        // As on Linux, the peer is told when the window has at least doubled.
        let known_room = self.own_window_end.saturating_sub(self.received);
        let has_more_room = 2 * known_room < room as u64;
        if !(mem::take(&mut self.must_answer) || is_resend || has_data || has_more_room) {
            return None;
        }
        self.sent = self.sent.max(reach);
        self.own_window_end = self.own_window_end.max(self.received + room as u64);
        self.acknowledge_at = None;
        let length = if has_data { sendable - self.acknowledged } else { 0 };
        Some(Segment {
            kind: match self.phase {
                Phase::Opening => Kind::Open,
                Phase::Accepting(_) => Kind::Accept,
                _ if has_data && ends => Kind::End,
                _ => Kind::Data,
            },
            wants_answer: is_resend || !self.is_open(),
            sender: own,
            receiver: self.remote,
            offset: self.acknowledged,
            acknowledged: self.received,
            window_end: self.own_window_end,
            payload: front(&self.unacknowledged, length as usize),
        })
    }

    fn await_answer(&mut self, now: u64) {
        if self.resend_at.is_none() {
            self.waits_since = now;
            self.resend_at = Some(now + RESEND_AFTER);
        }
    }

    /// Sets the keep-alive timer, unless probing has begun.
    pub(super) fn plan_probe(&mut self, options: &Options) {
        let first = options.keep_alive().map(|keep_alive| self.heard_at + keep_alive.idle);
        if self.probes == 0 || first.is_none() {
            self.probe_at = first;
        }
    }

    /// Returns when the next timer is due. The keep-alive timer only counts while there is nothing
    /// to resend.
    pub(super) fn deadline(&self) -> Option<u64> {
        self.acknowledge_at.into_iter().chain(self.resend_at.or(self.probe_at)).min()
    }

    /// Fires the timers that are due. Returns `false` if the connection has timed out.
    pub(super) fn wake(&mut self, options: &Options, now: u64) -> bool {
        self.must_answer |= self.acknowledge_at.is_some_and(|due| due <= now);
        if self.resend_at.or(self.probe_at).is_none_or(|due| now < due) {
            return true;
        }
        self.must_resend = true;
        if self.resend_at.is_some() { self.resend(options, now) } else { self.probe(options, now) }
    }

    fn resend(&mut self, options: &Options, now: u64) -> bool {
        self.resends += 1;
        // All stalled connections resend at the same instants, so that they cost a run few events.
        self.resend_at = Some((now + 1).next_multiple_of(RESEND_AFTER << self.resends.min(MAX_DOUBLINGS)));
        let timeout = options.user_timeout().unwrap_or(match self.phase {
            Phase::Opening => OPEN_TIMEOUT,
            Phase::Accepting(_) => ACCEPT_TIMEOUT,
            Phase::Established => DATA_TIMEOUT,
            Phase::Orphaned => ORPHAN_TIMEOUT,
        });
        // The first resend never times out, so that the peer can still answer after this server was paused.
        self.resends == 1 || now < self.waits_since + timeout
    }

    fn probe(&mut self, options: &Options, now: u64) -> bool {
        let Some(keep_alive) = options.keep_alive() else { return true };
        self.probes += 1;
        self.probe_at = Some(now + keep_alive.interval);
        match options.user_timeout() {
            Some(timeout) => self.probes == 1 || now < self.heard_at + timeout,
            None => self.probes <= keep_alive.probes,
        }
    }
}
