//! Derives a server's members from its log, and trusts what its process reports only if there is no auditor.

use std::{borrow::Cow, sync::Arc};

use wavetank_process::{
    InForce, Observation,
    raft_core::{EntryId, LogIndex},
};

use super::{Inspector, ObservedServer};
use crate::checking::{
    audit::{Auditor, DurableState},
    checks::{appended, configurations::Configurations, unwritten::with_unwritten_changes},
    members::Members,
};

/// Whether a process has started, applied entries or restored its state machine. Its members may then have changed.
#[inline]
pub(crate) fn has_applied_more(before: Option<&Observation>, now: &Observation) -> bool {
    before.is_none_or(|before| before.applied != now.applied || before.is_restored() != now.is_restored())
}

impl ObservedServer {
    /// Returns the configuration in effect on this server, or the last one in effect if the server
    /// is down. An auditor derives it from either the applied part of the log or the [entire
    /// log](InForce). Without an auditor, the configuration reported by the process is used.
    pub fn members(&self) -> &Members {
        self.shared_members()
    }

    /// Like [`members`](Self::members), for a check that stores the configuration.
    pub(crate) fn shared_members(&self) -> &Arc<Members> {
        match self.semantics.configuration {
            InForce::WhenApplied => {
                self.configurations.at(self.observation.map_or(LogIndex(u64::MAX), |shown| shown.applied))
            }
            InForce::WhenAppended => self.appended.latest(),
        }
    }

    /// Returns the configuration in effect at an index that the server has applied since it last
    /// started.
    pub fn members_at(&self, applied: LogIndex) -> &Members {
        self.configurations.at(applied)
    }

    /// Every configuration that was in force on this server at some time during an event, in order.
    pub(crate) fn in_force(
        &self,
        before: &Observation,
        now: &Observation,
    ) -> impl Iterator<Item = &Arc<Members>> {
        self.in_force_since(before.applied, now)
    }

    /// Every configuration that was in force on this server since it had applied `from`, in order.
    pub(in crate::checking) fn in_force_since(
        &self,
        from: LogIndex,
        now: &Observation,
    ) -> impl Iterator<Item = &Arc<Members>> {
        let (applied, appended) = match self.semantics.configuration {
            InForce::WhenApplied => (Some(self.configurations.between(from, now.applied)), None),
            InForce::WhenAppended => (None, Some(self.appended.during_event())),
        };
        applied.into_iter().flatten().chain(appended.into_iter().flatten())
    }

    /// The configurations that the server's log leads to, committed or not, each with the index of
    /// its change. Empty without an auditor.
    pub(crate) fn configurations_in_log(&self, now: &Observation) -> Vec<(LogIndex, Arc<Members>)> {
        let founding = self.configurations.at(LogIndex(0));
        self.written().map(|log| appended::configurations(log, founding, now.last.index)).unwrap_or_default()
    }

    /// The configurations that the changes after this index replace, if changes take effect when they
    /// are appended.
    pub(in crate::checking) fn replaced_after(
        &self,
        committed: LogIndex,
        now: &Observation,
    ) -> Vec<Arc<Members>> {
        let has_change =
            self.written().is_some_and(|log| log.changes.range(committed.next()..).next().is_some());
        if !has_change || self.semantics.configuration == InForce::WhenApplied {
            return Vec::new();
        }
        let all = self.configurations_in_log(now);
        let changes = all.iter().zip(all.iter().skip(1));
        changes.filter(|(_, (index, _))| committed < *index).map(|((_, old), _)| Arc::clone(old)).collect()
    }

    /// The configurations that have been in force on this server since it booted, the latest first.
    pub(crate) fn latest_configurations(&self) -> impl Iterator<Item = &Arc<Members>> {
        self.configurations.iter().rev().map(|(_, members)| members)
    }

    /// Whether the process has reported the configuration that it uses for quorums.
    pub(crate) fn reports_members(&self) -> bool {
        let counts_by_applied = self.semantics.configuration == InForce::WhenApplied;
        let shows_applied = self.claimed.is_some() && self.declared.visible().applied_members;
        self.claimed_in_force.is_some() || counts_by_applied && shows_applied
    }

    /// A log with all changes of members that the process has applied, if there is one.
    pub(crate) fn log_of_applied(
        &self,
        now: &Observation,
        process: &dyn Inspector,
    ) -> Option<Cow<'_, DurableState>> {
        log_of_applied([self.written.as_deref(), self.durable.as_deref()], now, process)
    }
}

/// Updates.
impl ObservedServer {
    /// A new process applies its log from the beginning.
    pub(in crate::checking) fn forget_applied_members(&mut self, founding: &Arc<Members>) {
        self.configurations = Configurations::founding(Arc::clone(founding));
    }

    /// Reads the changes that the process has applied.
    pub(in crate::checking) fn read_applied_members(&mut self, now: &Observation, process: &dyn Inspector) {
        self.claimed = process.configuration();
        let Self { written, durable, configurations, appended, claimed, .. } = self;
        let written = written.as_deref();
        let durable = durable.as_deref();
        // An entry may be appended, applied and compacted in one event. Then only the durable log has shown it.
        for auditor in [durable, written].into_iter().flatten() {
            configurations.read_compacted(auditor, now.applied);
        }
        match (log_of_applied([written, durable], now, process), claimed) {
            (Some(log), _) => configurations.read(&log, now.applied),
            (None, Some(reported)) if written.is_none() => {
                configurations.believe(reported, now.applied);
                appended.believe(reported);
            }
            // Two snapshots may become durable at the same moment. Then no log has the changes between
            // them, and the process may already report the members of the second one. The members are
            // unknown until that one is applied.
            (None, _) => (),
        }
    }

    /// Reads the whole log, which ends with `last`, if changes take effect when they are appended.
    #[inline]
    pub(in crate::checking) fn read_appended_members(
        &mut self,
        last: EntryId,
        founding: &Arc<Members>,
        process: Option<&dyn Inspector>,
    ) {
        if self.semantics.configuration == InForce::WhenAppended
            && let Some(written) = self.written.as_deref().map(Auditor::state)
        {
            self.appended.read(written, founding, last.index);
            let in_memory =
                process.and_then(|process| with_unwritten_changes(written, process, last, last.index));
            self.appended.read_unwritten(in_memory.as_ref(), founding, last.index);
        }
    }
}

/// Returns the first of these logs that still covers `now.applied`, with the changes that are only in memory.
fn log_of_applied<'a>(
    auditors: [Option<&'a dyn Auditor>; 2],
    now: &Observation,
    process: &dyn Inspector,
) -> Option<Cow<'a, DurableState>> {
    // The log in the cache may already begin after the applied index, with a snapshot that is
    // being written. Then the durable log still has the entries.
    let log = auditors.into_iter().flatten().map(Auditor::state).find(|log| log.base.index <= now.applied)?;
    let in_memory = with_unwritten_changes(log, process, now.last, now.applied);
    Some(in_memory.map_or(Cow::Borrowed(log), Cow::Owned))
}
