//! Only a leader commits by counting. A former leader may still have the acknowledgements of its old term, which
//! say nothing about the entries that it holds now. So it may only be the first to commit an entry if that is
//! [safe for another reason](is_safe_commit).

use std::mem;

use wavetank_process::{Observation, Role, raft_core::LogIndex};

use super::{Broken, Progress, Step, Watched, has_settled_members};
use crate::checking::{
    checks::{About, ObservedServer, Transition, is_safe_commit},
    rules,
};

/// Whether the server can only commit an entry after a message from another one.
fn needs_others(server: &ObservedServer, shown: &Observation) -> bool {
    let quorum = server.declared.setup.commit_quorum;
    has_settled_members(server, shown) && !server.members().is_commit_quorum(quorum, |id| id == server.id)
}

impl Watched {
    /// Whether the server may have committed entries in a step whose end this check has not seen, because the
    /// process is blocked or has crashed. A lone voter can even become the leader in that step.
    pub(super) fn may_have_unseen_commit(&self, server: &ObservedServer) -> bool {
        let is_in_step = self.moment.inputs < server.inputs;
        let cannot_commit = |shown: Observation| shown.role == Role::Follower && needs_others(server, &shown);
        self.follows_unseen_commit || (is_in_step && !self.shown.is_some_and(cannot_commit))
    }
}

impl Progress {
    /// Notes how far a leader may have committed. Some implementations show a commit index only once their writes
    /// are durable, or once they have applied it, but tell their followers immediately.
    pub(super) fn note_leaders_commit(&mut self, step: &Step<'_>) {
        let (server, now) = (step.server, step.now);
        let watched = &mut self.servers[step.position];
        if watched.message.is_some() {
            watched.last_when_heard = now.last.index;
        }
        self.possible_commit = self.possible_commit.max(now.commit);
        if now.last.index <= self.possible_commit {
            return;
        }
        let may_hide_commit = || watched.office.as_ref().is_some_and(|office| office.may_hide_commit(step));
        if step.rest.is_idle && !step.rest.may_be_late && !may_hide_commit() {
            return;
        }
        let unshown = if needs_others(server, now) { watched.last_when_heard } else { now.last.index };
        self.possible_commit = self.possible_commit.max(unshown);
    }

    /// A process takes its first step. If the one before it has crashed while it was blocked, it may have committed
    /// any of these entries, and stored that index. The index may only show once the state machine is restored.
    pub(super) fn note_recovered_log(&mut self, step: &Step<'_>) {
        if mem::take(&mut self.servers[step.position].follows_unseen_commit) {
            self.possible_commit = self.possible_commit.max(step.now.last.index);
        }
    }

    /// A server that is not the leader shows a higher commit index than any other so far.
    #[cold]
    pub(super) fn check_first_commit(&mut self, step: &Step<'_>, before: Option<&Observation>) {
        let (server, now) = (step.server, step.now);
        self.possible_commit = now.commit;
        let Some(before) = before.filter(|before| before.role != Role::Leader) else { return };
        let Some(led) = server.led.last() else { return };
        let transition = Transition { server, before, now, cluster: step.cluster };
        if self.may_have_learned(server, now, step.cluster) || is_safe_commit(transition) {
            return;
        }
        let message = format!(
            "{}, a {} in {}, raised its commit index from {} to {}, although no leader has committed that far. \
             It was the leader of {led}",
            server.id,
            now.role.name(),
            now.term,
            before.commit,
            now.commit
        );
        let about = About::default().indexes([now.commit]).terms([*led]);
        self.broken.push(Broken { rule: rules::COMMITTED_BY_LEADER, message, about });
    }

    /// Whether another server may have committed what this one shows, without a step that this check has seen.
    fn may_have_learned(
        &self,
        server: &ObservedServer,
        now: &Observation,
        cluster: &[ObservedServer],
    ) -> bool {
        let may_know = |(other, watched): (&ObservedServer, &Watched)| {
            let has_shown = now.commit <= other.highest_commit;
            let may_hide = other.led.contains(&now.term) && watched.may_have_unseen_commit(other);
            other.is_mute || (other.id != server.id && (has_shown || may_hide))
        };
        cluster.iter().zip(&self.servers).any(may_know)
    }

    /// Whether no server is known to have committed this index.
    pub(super) fn is_first_commit(&self, index: LogIndex) -> bool {
        self.possible_commit < index
    }
}

#[cfg(test)]
mod tests {
    use wavetank_process::raft_core::Term;

    use super::*;
    use crate::checking::checks::testing::{cluster, observation};

    #[test]
    fn a_leader_may_hide_a_commit_while_it_is_blocked_and_after_it_has_crashed_so() {
        let mut cluster = cluster(3);
        cluster[1].led.insert(Term(2));
        let mut progress = Progress::of(3);
        progress.servers[1].shown = Some(observation(Role::Leader, 2));
        let is_excused = |progress: &Progress, cluster: &[ObservedServer], term| {
            let now = Observation { commit: LogIndex(1), ..observation(Role::Follower, term) };
            progress.may_have_learned(&cluster[0], &now, cluster)
        };
        assert!(!is_excused(&progress, &cluster, 2), "the leader has finished its step");

        cluster[1].inputs += 1;
        assert!(is_excused(&progress, &cluster, 2));
        assert!(!is_excused(&progress, &cluster, 3), "it has not led that term");
        for _ in 0..2 {
            progress.note_crash(1, &cluster[1]);
            assert!(is_excused(&progress, &cluster, 2));
        }
    }

    #[test]
    fn a_crash_hides_a_commit_only_in_a_step_that_could_have_made_one() {
        for (voters, role, unfinished_inputs, expected) in [
            (3, Role::Leader, 1, true),
            (3, Role::Leader, 0, false),
            (3, Role::Follower, 1, false),
            (1, Role::Follower, 1, true),
        ] {
            let mut cluster = cluster(voters);
            cluster[0].inputs = 5 + unfinished_inputs;
            let mut progress = Progress::of(cluster.len());
            progress.servers[0].moment.inputs = 5;
            progress.servers[0].shown = Some(observation(role, 2));
            progress.note_crash(0, &cluster[0]);
            let hides = progress.servers[0].may_have_unseen_commit(&cluster[0]);
            assert_eq!(hides, expected, "{voters} voters, {role:?}, {unfinished_inputs}");
        }
    }
}
