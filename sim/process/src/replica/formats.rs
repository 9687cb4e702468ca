//! Migrates a running cluster to new formats for commands, snapshots and frames.
//!
//! During an upgrade, members running different versions read the same log. Each version can read
//! all formats up to its [`FORMAT`](StateMachine::FORMAT), as well as the
//! [messages](Adapter::use_format) introduced with those formats. Two rules protect the members
//! that run older versions:
//!
//! 1. **Announce before writing.** Each member announces the formats it can read with a command in
//!    the log. Replicas refuse requests in a new format until all members have announced support
//!    for it. The sender of a request can get the newest allowed format from
//!    [`Replica::common_format`]. Once the log contains data in a new format, that format is always
//!    allowed, even if a restarted member has not yet repeated its announcement.
//! 2. **Do not send data that the receiver cannot read.** Once a replica's log or state contains
//!    data in a new format, it sends all of its frames in that format. Older versions refuse these
//!    frames.
//!
//! The first rule keeps all members working, and the second makes operator errors harmless. For
//! example, a server might join with an older version, or be downgraded after its announcement.
//! Such a server never misinterprets data, but makes no progress until it is upgraded.
//!
//! Because all replicas must have the same state, the announcement has to be a command that older
//! versions understand and include in their snapshots. `wavetank-store` uses a client session for
//! this, which ends when the member restarts.

use raft_types::{LogSlice, Payload};

use super::{Replica, Running, branches, frame_command, unframe_command};
use crate::{
    adapter::{Adapter, Boot},
    log_store::LogStore,
    process::{Context, Output},
    state_machine::StateMachine,
};

impl<A: Adapter, L: LogStore, S: StateMachine> Replica<A, L, S> {
    /// Makes the replica announce the formats it can read to the other members. It does so as soon
    /// as there is a leader, and again whenever its announcement is missing.
    #[must_use]
    pub fn announcing(self) -> Self {
        Self { announces: true, ..self }
    }

    /// Starts or stops [announcing](Self::announcing). This does not withdraw an announcement that was
    /// already made.
    pub fn set_announcing(&mut self, announces: bool) {
        self.announces = announces;
    }

    /// Returns the newest format that all members can read, and that requests may therefore use.
    /// Returns 1 while the replica is recovering.
    pub fn common_format(&self) -> u8 {
        self.running().map_or(1, Running::common_format)
    }
}

impl<A: Adapter, S: StateMachine> Running<A, S> {
    fn common_format(&self) -> u8 {
        let members = self.raft.configuration().map(|configuration| configuration.members());
        let announced = members.into_iter().flatten().map(|member| self.machine.read_by(member)).min();
        announced.unwrap_or(1).min(S::FORMAT).max(self.format)
    }

    /// Whether a request in this format may become a command. If so, all frames of the replica have
    /// at least this format from now on. This includes the frame in which the implementation passes
    /// the request on to the leader.
    pub(super) fn may_propose(&mut self, format: u8, context: &mut Context<'_>) -> bool {
        let may = format == 1 || format <= self.common_format();
        if may {
            self.raise_format(format, context);
        }
        may
    }

    /// Tells the implementation which format all members read. If this member's announcement is
    /// missing, proposes it, or sends it to the leader. The announcement may be lost, so this
    /// function is called repeatedly.
    pub(super) fn announce(&mut self, boot: &Boot, tick: u64, context: &mut Context<'_>) {
        if context.now() < self.announce_at {
            return;
        }
        let common = self.common_format();
        self.raise_format(common, context);
        self.raft.internals_mut().use_format(common);
        let pause = boot.options.election_timeout_ticks.saturating_mul(2 * tick);
        let is_known = S::FORMAT <= self.machine.read_by(self.id);
        let announcement = if is_known { None } else { S::announcement(self.id, boot.incarnation) };
        let is_done = announcement.is_none_or(|(request, command)| {
            let command = frame_command(request, &command);
            let passed_on = self.raft.internals_mut().pass_on(&command);
            passed_on.unwrap_or_else(|| self.raft.propose(command)).is_ok()
        });
        if is_done {
            self.announce_at = context.now().after(pause);
        }
    }

    /// From now on, frames have at least this format.
    pub(super) fn raise_format(&mut self, format: u8, context: &mut Context<'_>) {
        if self.format < format {
            self.format = format;
            context.emit(Output::Reached { branch: branches::NEW_FORMAT });
        }
    }
}

/// The newest format of the commands in these entries.
pub(super) fn newest<S: StateMachine>(entries: &LogSlice) -> u8 {
    let commands = entries.iter().filter_map(|(_, entry)| match &entry.payload {
        Payload::Command(command) => unframe_command(command),
        Payload::Noop | Payload::ConfChange(_) => None,
    });
    commands.map(|(_, command)| S::format_of(command)).max().unwrap_or(1)
}

/// Checks that this version can read something in this format.
///
/// # Errors
/// When this version cannot read the format, because it is too new.
pub(super) fn readable<S: StateMachine>(what: &str, format: u8) -> Result<(), String> {
    if format <= S::FORMAT {
        return Ok(());
    }
    let newest = S::FORMAT;
    Err(format!("{what} has format {format}, but this version reads at most {newest}: start a newer version"))
}
