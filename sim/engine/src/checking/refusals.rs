//! Checks that a refused write has no effect, and never will.
//!
//! The clients' history cannot show this. It records all attempts of a request as one operation,
//! which may take effect at any time until its client gives up. A client also misses a refusal that
//! is lost, or that arrives after its timeout. So this check follows each attempt, and counts a
//! refusal as soon as a server sends it. It has two sources of evidence:
//!
//! - `entries`: a committed entry has the request, although every attempt before it was refused. This
//!   also finds an effect that a retry hides from the clients.
//! - `history`: the responses are not linearizable without the refused attempts. This needs no log.
//!
//! Refusals of reads are ignored, because a read has no effect even if it is committed.

mod attempts;
mod entries;
mod history;

use bytes::Bytes;
use wavetank_process::{
    Observation, RequestId, StateHasher,
    raft_core::{EntryId, NodeId},
};

use self::{
    attempts::{Attempt, Attempts},
    entries::{Entries, Proposal},
    history::{Blame, StrictHistory},
};
use crate::{
    checking::{
        audit::DurableState,
        rules::{self, Rule},
    },
    environment::client::Recorder,
};

/// A refusal that was wrong.
#[derive(Debug)]
pub struct WrongRefusal {
    pub rule: &'static Rule,
    pub(crate) request: RequestId,
    /// The server that has refused.
    pub server: NodeId,
    /// The committed entry with the request, if that is the evidence.
    pub(crate) entry: Option<EntryId>,
    /// The operation whose response shows the effect, if that is the evidence.
    pub(crate) witness: Option<RequestId>,
    pub(crate) message: String,
}

impl WrongRefusal {
    fn new(attempt: &Attempt, evidence: &str, recorder: &dyn Recorder) -> Self {
        let Attempt { id, server, bytes, .. } = attempt;
        let command = recorder.request(bytes).unwrap_or_default();
        let message = format!(
            "{server} refused {} #{} `{command}`, but {evidence}\nhint: a refusal means that the request has \
             no effect and never will. If it may be in a log, let the client time out instead",
            id.client, id.sequence
        );
        Self {
            rule: rules::REFUSAL_FINAL,
            request: *id,
            server: *server,
            entry: None,
            witness: None,
            message,
        }
    }
}

/// See the [module documentation](self). Each `recorder` is that of the run's clients.
#[derive(Clone, Default)]
pub struct Refusals {
    attempts: Attempts,
    entries: Entries,
    history: StrictHistory,
}

impl Refusals {
    /// A client sends a request to a server.
    pub fn note_sent(&mut self, id: RequestId, server: NodeId, bytes: &Bytes, is_first: bool) {
        let place = self.attempts.add(id, server, bytes, is_first);
        if self.needs_history() {
            self.history.note_sent(place);
        }
    }

    /// A server refuses a request.
    pub fn check_refusal(
        &mut self,
        id: RequestId,
        server: NodeId,
        recorder: &dyn Recorder,
    ) -> Option<WrongRefusal> {
        let place = self.attempts.refuse(id, server, recorder)?;
        let mut in_history = None;
        if self.needs_history() {
            self.history.note_refused(place, &self.attempts);
            in_history = self.check_history(recorder);
        }
        in_history.or_else(|| {
            let proposal = self.entries.take_committed(place, &self.attempts)?;
            Some(self.committed(&proposal, recorder))
        })
    }

    /// A client accepts the response to its open request.
    pub fn check_response(
        &mut self,
        id: RequestId,
        response: Bytes,
        recorder: &dyn Recorder,
    ) -> Option<WrongRefusal> {
        if !self.needs_history() {
            return None;
        }
        let place = self.attempts.complete(id)?;
        self.history.note_response(place, response);
        self.check_history(recorder)
    }

    /// The state or the written log of a server has changed.
    pub fn check_log(
        &mut self,
        log: &DurableState,
        now: &Observation,
        recorder: &dyn Recorder,
    ) -> Option<WrongRefusal> {
        self.entries.read_new(log, &self.attempts);
        let proposal = self.entries.commit(log, now, &self.attempts)?;
        Some(self.committed(&proposal, recorder))
    }

    /// Hashes the entries that must never be committed. Hashing all attempts would multiply the
    /// states in model checking. As a result, model checking may miss a wrong refusal of a request
    /// that is in no log yet.
    pub(crate) fn hash_state(&self, state: &mut StateHasher) {
        self.entries.hash_refused(&self.attempts, state);
    }

    /// Whether the strict history has to be checked. It is not needed if entries contain request
    /// ids, since they then show each effect sooner and more cheaply than responses do.
    fn needs_history(&self) -> bool {
        !self.entries.have_ids()
    }

    fn check_history(&mut self, recorder: &dyn Recorder) -> Option<WrongRefusal> {
        let Blame { place, witness, words } = self.history.check(&self.attempts, recorder)?;
        let evidence = format!("it has taken effect: nothing else explains that {words}");
        Some(WrongRefusal {
            witness: Some(witness),
            ..WrongRefusal::new(&self.attempts[place], &evidence, recorder)
        })
    }

    fn committed(&self, proposal: &Proposal, recorder: &dyn Recorder) -> WrongRefusal {
        let evidence = format!("it is committed as entry {}", proposal.id);
        let mut wrong = WrongRefusal::new(&self.attempts[proposal.likeliest_source()], &evidence, recorder);
        wrong.entry = Some(proposal.id);
        // An application whose entries lack request ids decides itself what to propose, and may
        // refuse a request that its state machine ignores.
        if !proposal.has_id {
            wrong.rule = rules::REFUSED_NOT_COMMITTED;
        }
        wrong
    }
}
