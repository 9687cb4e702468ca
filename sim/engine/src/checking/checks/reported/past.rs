//! Records what has happened to each server since its state was last known to be right.
//!
//! Many bugs make two states differ. In a black box, a recent crash or snapshot restore is the best hint at
//! which bug it was, so it becomes the [symptom](crate::checks::FailureCause::symptom) of the violation.

use litemap::LiteMap;
use wavetank_process::raft_core::NodeId;

#[derive(Clone, Copy, Default)]
pub(super) struct Past {
    has_crashed: bool,
    has_lost_power: bool,
    has_restored: bool,
}

impl Past {
    /// Returns what has happened to either of two servers.
    pub(super) fn or(self, other: Self) -> Self {
        Self {
            has_crashed: self.has_crashed || other.has_crashed,
            has_lost_power: self.has_lost_power || other.has_lost_power,
            has_restored: self.has_restored || other.has_restored,
        }
    }

    /// Files of known failures store these names, so they must not change.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self { has_lost_power: true, has_restored: true, .. } => "after-snapshot-and-power-loss",
            Self { has_lost_power: true, .. } => "after-power-loss",
            Self { has_crashed: true, has_restored: true, .. } => "after-snapshot-and-crash",
            Self { has_crashed: true, .. } => "after-crash",
            Self { has_restored: true, .. } => "after-snapshot",
            _ => "while-running",
        }
    }
}

#[derive(Clone, Default)]
pub(super) struct Pasts(LiteMap<NodeId, Past>);

impl Pasts {
    pub(super) fn of(&self, server: NodeId) -> Past {
        self.0.get(&server).copied().unwrap_or_default()
    }

    pub(super) fn switched_off(&mut self, server: NodeId, has_lost_power: bool) {
        let past = self.0.entry(server).or_default();
        past.has_crashed = true;
        past.has_lost_power |= has_lost_power;
    }

    pub(super) fn restored(&mut self, server: NodeId) {
        self.0.entry(server).or_default().has_restored = true;
    }

    /// Forgets the past of a server that has the same state as another server.
    pub(super) fn clear(&mut self, server: NodeId) {
        self.0.remove(&server);
    }
}
