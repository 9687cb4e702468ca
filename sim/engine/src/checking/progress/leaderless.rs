//! The requests that reach a server which knows no leader. It may refuse such a request, or hold it until it knows
//! a leader. If it drops the request, the client has to wait for its timeout.

use wavetank_process::{ClientId, Description, MessageKind, Observation};

use super::{Progress, Step, Watched, requests::Request};
use crate::environment::time::Span;

/// The election timeouts for which a server may still hold a request once it knows a leader.
const HELD_TIMEOUTS: u64 = 2;

/// The oldest request that a server has neither answered nor forwarded.
#[derive(Clone)]
pub(super) struct HeldRequest {
    request: Request,
    /// How long the server had been awake when it last knew no leader.
    leaderless_at: Span,
}

impl Watched {
    /// The server answers this client, or gets a newer request that may replace the held one.
    pub(super) fn release_request_of(&mut self, client: ClientId) {
        self.held.take_if(|held| held.request.client() == client);
    }

    /// The server sends a message, with which it may forward the held request.
    #[cold]
    pub(super) fn note_possible_forwarding(&mut self, message: &Description) {
        use MessageKind::{RequestPreVote, RequestPreVoteReply, RequestVote, RequestVoteReply};
        let kind = message.known_kind();
        let is_of_election =
            matches!(kind, RequestPreVote | RequestPreVoteReply | RequestVote | RequestVoteReply);
        if !is_of_election && !kind.is_reply_to_leader() {
            self.held = None;
        }
    }
}

impl Progress {
    /// A server that is not the leader has just handled a request, and has neither answered nor forwarded it.
    #[cold]
    pub(super) fn hold_request(&mut self, step: &Step<'_>, before: &Observation, request: Request) {
        let watched = &mut self.servers[step.position];
        if before.leader.is_none() && step.now.leader.is_none() && !watched.may_have_restarted_timer {
            watched.held.get_or_insert(HeldRequest { request, leaderless_at: watched.moment.awake });
        }
    }

    #[cold]
    pub(super) fn watch_held_request(&mut self, step: &Step<'_>) {
        let watched = &mut self.servers[step.position];
        let Some(held) = &mut watched.held else { return };
        // An inferred reply may be a forwarded request.
        if step.server.has_inferred_messages || step.server.is_mute {
            watched.held = None;
        } else if step.now.leader.is_none() {
            held.leaderless_at = watched.moment.awake;
        } else if held.leaderless_at + step.server.election_timeout * HELD_TIMEOUTS < watched.moment.awake {
            self.broken.push(held.request.dropped_without_leader(step));
            watched.held = None;
        }
    }
}
