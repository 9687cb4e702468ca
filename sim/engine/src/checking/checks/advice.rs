//! Advice for a violation whose likely cause is in the adapter or in its declaration.
//!
//! Only advice depends on the integration. Whether something is a violation never does.

use wavetank_process::{Description, InForce, Integration, Observation, Writes, raft_core::NodeId};

use super::ObservedServer;
use crate::checking::{audit::DurableState, members::Members};

/// The remedy if a server has relied on a write that is still in progress. A Raft that waits for its writes
/// does that if its adapter does not say so.
pub(super) fn for_early_use(server: &ObservedServer) -> Option<&'static str> {
    let state = |log: &DurableState| (log.term, log.vote, log.last());
    let durable = server.durable().map(state);
    let is_ahead_on_disk = server.written().map(state) != durable;
    let in_memory = server.observation.map(|shown| (shown.term, shown.vote, shown.last));
    let is_ahead_in_memory = in_memory.is_some() && in_memory != durable;
    for_early_message(server).filter(|_| is_ahead_on_disk || is_ahead_in_memory)
}

/// The same for a message that has left before the state that it promises was durable.
pub(super) fn for_early_message(server: &ObservedServer) -> Option<&'static str> {
    match server.declared.integration {
        _ if server.semantics.writes == Writes::BeforeNextInput => None,
        Integration::Adapter => Some(
            "if the Raft has issued the missing write, the adapter did not wait for it. Set `writes: \
             Writes::BeforeNextInput` in `semantics`. Or put votes and acknowledgements in `outputs.promises`, \
             and count a leader's own entries only after `persisted`",
        ),
        Integration::Raft => Some(
            "if the Raft has issued the missing write, it must wait for `Input::Durable` before it relies on that. \
             `Context::send` does this for a message, and `Context::send_now` does not",
        ),
        Integration::Program => Some(
            "if the Raft has issued the missing write, report it in the same response as its message, and leave \
             out `\"early\": true` for votes and acknowledgements. A leader counts its own entries only after \
             `durable`",
        ),
        _ => None,
    }
}

/// The remedy if servers show their votes, but no message is marked as one.
pub(super) fn for_unmarked_votes(server: &ObservedServer) -> &'static str {
    match server.declared.integration {
        Integration::Raft => {
            "a majority has voted, but no message is marked as a vote. Call `Label::vote` for a reply that grants one"
        }
        Integration::Program | Integration::GoLibrary => {
            "a majority has voted, but no message is marked as a vote. Add `votes_for` (in Go: `VotesFor`) to a reply \
             that grants one"
        }
        _ => {
            "a majority has voted, but no message is marked as a vote. Describe a reply that grants one with \
             `Promise::VOTE_FOR_RECEIVER`, or with `votes_for` in a `Tag`"
        }
    }
}

/// A hint for the message of a violation, if only its name says that a reply grants a pre-vote.
pub(super) fn for_misnamed_refusal(voter: &ObservedServer, reply: &Description) -> &'static str {
    if voter.observation.is_some_and(|shown| shown.term < reply.term) {
        return "";
    }
    "\nhint: if this reply is a rejection, give it a `type` other than `RequestPreVoteReply`"
}

/// The hint for a server that counts by the members that it has applied, although it has not declared that.
const APPLIES_CHANGES_LATER: &str = "\nhint: if this Raft only uses a new configuration once it is committed, set \
    `semantics.configuration` to `InForce::WhenApplied` in `Raft::declare`";

/// When a membership change takes effect, if that is only the default of the integration. A value that was chosen gets
/// no hint, since to take it back would hide a bug.
fn default_in_force(server: &ObservedServer) -> Option<InForce> {
    let default = match server.declared.integration {
        Integration::Raft => InForce::WhenAppended,
        _ => InForce::default(),
    };
    let is_default = !server.declared.has_chosen_configuration && server.semantics.configuration == default;
    is_default.then_some(default)
}

/// A hint for the message of a missing quorum, if the servers that agree would be one with the other [`InForce`].
pub(super) fn for_missing_quorum(
    server: &ObservedServer,
    now: &Observation,
    agrees: impl Fn(NodeId) -> bool,
) -> String {
    match default_in_force(server) {
        Some(InForce::WhenAppended) if server.members_at(now.applied).is_quorum(&agrees) => {
            APPLIES_CHANGES_LATER.to_owned()
        }
        Some(InForce::WhenApplied) => match server.configurations_in_log(now).pop() {
            Some((_, latest)) if *latest != *server.members() && latest.is_quorum(agrees) => format!(
                "\nhint: this would be a majority of {latest}. If this Raft uses a new configuration as soon as it is \
                 appended to the log, declare that in `Semantics::configuration`"
            ),
            _ => String::new(),
        },
        _ => String::new(),
    }
}

/// A hint for the message of wrong members, if those that the process reports would be right with the other
/// [`InForce`].
pub(super) fn for_wrong_members(
    server: &ObservedServer,
    now: &Observation,
    are_reported: impl Fn(&Members) -> bool,
) -> &'static str {
    let is_latest =
        || server.configurations_in_log(now).last().is_some_and(|(_, latest)| are_reported(latest));
    match default_in_force(server) {
        Some(InForce::WhenAppended) if are_reported(server.members_at(now.applied)) => APPLIES_CHANGES_LATER,
        Some(InForce::WhenApplied) if is_latest() => {
            "\nhint: if this Raft uses a new configuration as soon as it is appended to the log, declare that in \
             `Semantics::configuration`"
        }
        _ => "",
    }
}
