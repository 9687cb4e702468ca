//! Only a leader commits by counting. A former leader may still have the acknowledgements of its old term, which
//! say nothing about the entries that it holds now.

use wavetank_process::{Observation, Role, raft_core::LogIndex};

use super::{Broken, Progress, Step};
use crate::checking::{
    checks::{About, ObservedServer},
    rules,
};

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
        let quorum = server.declared.setup.commit_quorum;
        let needs_others =
            step.has_settled_members() && !server.members().is_commit_quorum(quorum, |id| id == server.id);
        let unshown = if needs_others { watched.last_when_heard } else { now.last.index };
        self.possible_commit = self.possible_commit.max(unshown);
    }

    /// A process takes its first step. If the one before it has crashed while it was blocked, it may have committed
    /// any of these entries, and stored that index. The index may only show once the state machine is restored.
    pub(super) fn note_recovered_log(&mut self, step: &Step<'_>) {
        if self.servers[step.position].follows_unfinished_step {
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
        // A blocked leader may have committed this index without a step that this check has seen.
        let knows = |other: &ObservedServer| other.id != server.id && now.commit <= other.highest_commit;
        if step.cluster.iter().any(|other| knows(other) || other.is_mute) {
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

    /// Whether no server is known to have committed this index.
    pub(super) fn is_first_commit(&self, index: LogIndex) -> bool {
        self.possible_commit < index
    }
}
