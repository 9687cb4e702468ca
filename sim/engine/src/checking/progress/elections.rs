//! When a server has to campaign, and when it must not.

use wavetank_process::{Description, MessageKind, Observation, Promise};

use super::{Broken, Progress, Step, obligations::Duty};
use crate::checking::{checks::About, rules};

/// Whether a server may restart its election timer when it gets a message of this kind: it may come from a leader.
fn may_restart_timer_by_receiving(kind: MessageKind) -> bool {
    use MessageKind::{RequestPreVote, RequestPreVoteReply, RequestVote, RequestVoteReply};
    !matches!(kind, RequestPreVote | RequestPreVoteReply | RequestVote | RequestVoteReply)
}

/// The same for a message that it sends: it may campaign with it, or support a candidate.
pub(super) fn may_restart_timer_by_sending(message: &Description) -> bool {
    use MessageKind::{Other, RequestPreVote, RequestPreVoteReply, RequestVote};
    matches!(message.promise, Promise::Vote { .. })
        || matches!(message.known_kind(), RequestPreVote | RequestPreVoteReply | RequestVote | Other)
}

impl Progress {
    /// Begins the obligation to campaign again whenever a server that is not the leader may restart its timer.
    pub(super) fn watch_election_timer(&mut self, step: &Step<'_>, before: Option<&Observation>) {
        let (id, now) = (step.server.id, step.now);
        let watched = &self.servers[step.position];
        // In some designs, a server learns its members from its first entry. Others do not campaign while a
        // change of members is not applied.
        let must_campaign =
            0 < now.last.index.0 && step.server.members().votes(id) && step.has_settled_members();
        let has_restarted = watched.may_have_restarted_timer
            || watched.message.as_ref().is_some_and(|it| may_restart_timer_by_receiving(it.kind))
            || before.is_none_or(|before| before.vote != now.vote);
        let is_campaign = |duty: &Duty| matches!(duty, Duty::Campaign);
        match (self.obligations.has(step.position, is_campaign), must_campaign) {
            (false, true) => self.obligations.begin(step.position, id, Duty::Campaign, watched.moment),
            (true, true) if has_restarted => {
                self.obligations.begin_again(step.position, is_campaign, watched.moment);
            }
            (true, false) => self.obligations.excuse(step.position, is_campaign),
            _ => (),
        }
    }
}

/// Describes a voter that does not campaign.
pub(super) fn silent_voter(step: &Step<'_>, silent: &Observation) -> Broken {
    let message = format!(
        "{}, a {} in {}, has not campaigned, although it is a voter of {}, and has neither heard from a leader nor granted a vote",
        step.server.id,
        silent.role.name(),
        silent.term,
        step.server.members()
    );
    Broken { rule: rules::VOTER_CAMPAIGNS, message, about: About::default() }
}

/// Describes a follower that has just begun a campaign, unless it is a voter. A server that was removed or
/// demoted may still be needed, as long as it does not know that the change is committed (dissertation, §4.2.2).
#[cold]
pub(super) fn check_candidate(step: &Step<'_>, before: &Observation) -> Option<Broken> {
    /// Its configuration and the one before it.
    const RECENT: usize = 2;
    let (server, id, now) = (step.server, step.server.id, step.now);
    let in_log = server.configurations_in_log(now);
    let pending = in_log.iter().filter(|(index, _)| now.applied < *index).map(|(_, members)| members);
    let mut known =
        server.in_force(before, now).chain(server.latest_configurations().take(RECENT)).chain(pending);
    let is_log_known = server.written().is_some_and(|log| log.last().index >= before.last.index);
    if known.any(|members| members.votes(id)) || !(is_log_known || now.last.index <= now.applied) {
        return None;
    }
    let message = format!(
        "{id} became a {} in {}, although it is not a voter of {}, nor of its previous or a pending configuration",
        now.role.name(),
        now.term,
        server.members()
    );
    Some(Broken { rule: rules::ONLY_VOTERS_CAMPAIGN, message, about: About::default() })
}
