//! Lists each time that a client has sent a request, and whether the server has refused it.

use std::ops::Index;

use bytes::Bytes;
use wavetank_process::{
    RequestId, frame_command,
    raft_core::{NodeId, Payload},
};

use crate::{checking::audit::payload_digest, environment::client::Recorder};

/// One request to one server.
#[derive(Clone)]
pub(super) struct Attempt {
    pub(super) id: RequestId,
    pub(super) server: NodeId,
    pub(super) bytes: Bytes,
    /// The place of the previous attempt of the same request.
    previous: Option<usize>,
    /// The digest of an entry that has the request with its id, as `Replica` and the tokio host propose it.
    digest_with_id: u64,
    /// The digest of an entry that has only the request.
    bare_digest: u64,
    /// Whether it is a write that the server has refused.
    pub(super) is_refused: bool,
    /// Whether it was the last attempt before the client got its response.
    is_answered: bool,
}

/// All attempts of a run, in the order in which they were sent. An attempt's *place* is its position.
#[derive(Clone, Default)]
pub(super) struct Attempts(Vec<Attempt>);

impl Index<usize> for Attempts {
    type Output = Attempt;

    fn index(&self, place: usize) -> &Attempt {
        &self.0[place]
    }
}

impl Attempts {
    /// Adds an attempt, and returns its place.
    pub(super) fn add(&mut self, id: RequestId, server: NodeId, bytes: &Bytes, is_first: bool) -> usize {
        self.0.push(Attempt {
            id,
            server,
            bytes: bytes.clone(),
            previous: if is_first { None } else { self.latest(id) },
            digest_with_id: payload_digest(&Payload::Command(frame_command(id, bytes))),
            bare_digest: payload_digest(&Payload::Command(bytes.clone())),
            is_refused: false,
            is_answered: false,
        });
        self.0.len() - 1
    }

    fn latest(&self, id: RequestId) -> Option<usize> {
        self.0.iter().rposition(|attempt| attempt.id == id)
    }

    /// This attempt and the earlier ones of its request, the latest first.
    fn back_from(&self, place: Option<usize>) -> impl Iterator<Item = usize> {
        std::iter::successors(place, |place| self[*place].previous)
    }

    /// The attempts of a request, the latest first.
    pub(super) fn of(&self, id: RequestId) -> impl Iterator<Item = usize> {
        self.back_from(self.latest(id))
    }

    /// Marks an attempt as refused, and returns its place. Returns `None` for a read.
    ///
    /// A refusal does not say which attempt it answers. The latest one is assumed, because an earlier
    /// attempt explains every effect that a later one does.
    pub(super) fn refuse(&mut self, id: RequestId, server: NodeId, recorder: &dyn Recorder) -> Option<usize> {
        let place = self.of(id).find(|place| self[*place].server == server && !self[*place].is_refused)?;
        if recorder.is_read(&self[place].bytes) {
            return None;
        }
        self.0[place].is_refused = true;
        Some(place)
    }

    /// Marks the latest attempt of a request as answered, and returns its place.
    pub(super) fn complete(&mut self, id: RequestId) -> Option<usize> {
        let place = self.latest(id)?;
        self.0[place].is_answered = true;
        Some(place)
    }

    /// The attempts of the request whose id is in an entry with this digest, the latest first.
    pub(super) fn named_by(&self, digest: u64) -> Vec<usize> {
        self.back_from(self.0.iter().rposition(|attempt| attempt.digest_with_id == digest)).collect()
    }

    /// The attempts that may have led to a new entry without an id, the latest first. Different requests
    /// may be equal, so these are all that are still waiting for their outcome.
    pub(super) fn equal_to(&self, digest: u64) -> Vec<usize> {
        let is_waiting = |attempt: &Attempt| !attempt.is_refused && !attempt.is_answered;
        let places = (0..self.0.len()).rev();
        places.filter(|place| self[*place].bare_digest == digest && is_waiting(&self[*place])).collect()
    }
}
