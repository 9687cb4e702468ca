//! Facts about the requests of clients and operators, and about the responses.

use bytes::Bytes;
use wavetank_process::{
    Control, Input, LocalTime, Outcome, RequestId,
    raft_core::{NodeId, Term},
};

use super::Checker;
use crate::{
    checking::{
        checks::{About, Anomaly, CampaignRequest, FailureCause, ObservedServer},
        refusals::WrongRefusal,
        servers::ObservedServers,
    },
    environment::{client::Recorder, per_server::position, time::Time},
};

impl Checker {
    pub(super) fn note_request(
        &mut self,
        to: NodeId,
        (id, bytes): (RequestId, &Bytes),
        is_new: bool,
        servers: &[ObservedServer],
        now: Time,
    ) {
        if is_new {
            self.answers.note_request(now, id, bytes, servers);
        }
        self.refusals.note_sent(id, to, bytes, is_new);
    }

    #[inline(always)]
    pub(super) fn note_input(
        &mut self,
        id: NodeId,
        input: &Input,
        clock: LocalTime,
        servers: &mut ObservedServers,
        event: u64,
    ) {
        let server = servers.get_mut(id);
        server.clock = clock;
        server.inputs += 1;
        // An operator's request counts from here, since a busy process gets it later than it was made.
        match input {
            Input::Control(Control::Campaign) => {
                server.campaign_request = Some(CampaignRequest { at: clock, input: server.inputs });
            }
            Input::Control(Control::Transfer(_)) => {
                server.transfer_requested_in = server.observation.map(|shown| shown.term);
            }
            Input::Request { id: request, bytes } => {
                self.progress.note_request((*request, bytes), event, position(id), servers);
            }
            _ => (),
        }
    }

    pub(super) fn note_reply(
        &mut self,
        id: NodeId,
        request: RequestId,
        outcome: &Outcome,
        servers: &ObservedServers,
        recorder: &dyn Recorder,
    ) {
        self.progress.note_reply(id, position(id), request);
        match outcome {
            Outcome::Done(reply) => {
                self.note_participation(&servers[id]);
                self.answers.note_given(id, request, reply);
            }
            Outcome::Refused { .. } => {
                if let Some(wrong) = self.refusals.check_refusal(request, id, recorder) {
                    self.find_wrong_refusal(wrong, servers);
                }
            }
        }
    }

    pub(super) fn note_response(
        &mut self,
        request: RequestId,
        response: Bytes,
        servers: &ObservedServers,
        recorder: &dyn Recorder,
    ) {
        // The clients' history may just have failed, and then the stricter one would fail as well.
        if self.violation.is_none()
            && let Some(wrong) = self.refusals.check_response(request, response, recorder)
        {
            self.find_wrong_refusal(wrong, servers);
        }
    }

    #[cold]
    pub(super) fn find_wrong_refusal(&mut self, wrong: WrongRefusal, servers: &ObservedServers) {
        let WrongRefusal { rule, request, server, entry, witness, message } = wrong;
        let server = &servers[server];
        let cause = FailureCause::Answer(Anomaly {
            symptom: Some("refused-write-took-effect".to_owned()),
            refusal_rule: Some(rule.name.to_owned()),
            is_enforced: server.stance(rule).is_enforced,
            ..Anomaly::default()
        });
        let about = About {
            client: Some(request.client),
            operations: [request].into_iter().chain(witness).collect(),
            ..About::default()
        };
        self.find_broken(rule, server, message, cause, about.indexes(entry.map(|entry| entry.index)));
    }
}

/// A server may pass a request for a transfer on to its leader, whichever server that is.
pub(super) fn note_relayed_transfer(term: Term, servers: &mut ObservedServers) {
    for server in servers.all_mut() {
        server.transfer_requested_in = server.transfer_requested_in.max(Some(term));
    }
}
