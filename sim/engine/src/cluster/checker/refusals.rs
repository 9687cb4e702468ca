//! Passes refusals, responses and logs to the [check of refusals](crate::checking::refusals), and reports
//! what it finds.

use bytes::Bytes;
use wavetank_process::{Observation, RequestId, raft_core::NodeId};

use super::World;
use crate::checking::{checks::About, names, refusals::WrongRefusal};

impl World {
    /// A client sends a request, or repeats it.
    pub(in crate::cluster) fn note_request(
        &mut self,
        id: RequestId,
        to: NodeId,
        bytes: &Bytes,
        is_new: bool,
    ) {
        if is_new {
            self.answers.note_request(self.now(), id, bytes, &self.observed);
        }
        self.checker.refusals.note_sent(id, to, bytes, is_new);
    }

    /// A server refuses a request.
    pub(in crate::cluster) fn check_refusal(&mut self, server: NodeId, id: RequestId) {
        let wrong = self.checker.refusals.check_refusal(id, server, &*self.recorder);
        self.report_refusal(wrong);
    }

    /// A client has accepted a response.
    pub(in crate::cluster) fn check_response(&mut self, id: RequestId, response: Bytes) {
        if !self.is_over() {
            let wrong = self.checker.refusals.check_response(id, response, &*self.recorder);
            self.report_refusal(wrong);
        }
    }

    /// The state or the log of a server has changed.
    pub(in crate::cluster) fn check_refused_entries(&mut self, server: NodeId, now: &Observation) {
        if let Some(log) = self.observed[server].written() {
            let wrong = self.checker.refusals.check_log(log, now, &*self.recorder);
            self.report_refusal(wrong);
        }
    }

    fn report_refusal(&mut self, wrong: Option<WrongRefusal>) {
        let Some(WrongRefusal { rule, request, server, entry, witness, message }) = wrong else { return };
        if !self.breaks(rule, server, &message) {
            return;
        }
        let observed = &self.observed[server];
        let about = About {
            // Set the rule only if it is enforced. Older known-failure files list this bug without
            // a rule, and an entry matches only if its rule is equal.
            rule: observed.declared.enforces.contains(rule).then(|| rule.to_owned()),
            detail: Some(rule.into()),
            symptom: Some("refused-write-took-effect".into()),
            client: Some(request.client),
            operations: [request].into_iter().chain(witness).collect(),
            ..About::default()
        };
        let about = about.servers([server]).indexes(entry.map(|entry| entry.index));
        self.violate(names::LINEARIZABILITY, message, about);
    }
}
