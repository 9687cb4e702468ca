//! The operator's errors that are not corrected. Raft guarantees little after one, so they excuse most checks.

use std::{collections::BTreeSet, mem};

use litemap::LiteMap;
use wavetank_process::{OperatorMistake, raft_core::NodeId};

use super::{
    checks::{About, FailureCause, Found, ObservedServer},
    invariants, names,
};

#[derive(Clone, Default)]
pub(super) struct Mistakes(LiteMap<NodeId, Mistake>);

/// What an operator has done wrong with one server.
#[derive(Clone, Default)]
struct Mistake {
    kinds: BTreeSet<OperatorMistake>,
    /// Whether the server has promised something, led, or answered a client since the mistake.
    has_taken_part: bool,
    /// Whether the server was only wiped after its removal, and its implementation allows that.
    is_allowed: bool,
}

impl Mistakes {
    pub(super) fn add(&mut self, server: NodeId, kind: OperatorMistake, is_allowed: bool) {
        let mistake = self.0.entry(server).or_default();
        mistake.is_allowed = is_allowed && (mistake.is_allowed || mistake.kinds.is_empty());
        mistake.kinds.insert(kind);
    }

    pub(super) fn correct(&mut self, server: NodeId) {
        self.0.remove(&server);
    }

    /// A server promises something, leads, or answers a client. That is a violation if its implementation declares
    /// that it notices the mistake with which the server was started.
    pub(super) fn check_participation(&mut self, server: &ObservedServer) -> Option<Found> {
        let mistake = self.0.get_mut(&server.id)?;
        let had_taken_part = mem::replace(&mut mistake.has_taken_part, true);
        if had_taken_part || mistake.is_allowed {
            return None;
        }
        let unnoticed = mistake.kinds.intersection(&server.semantics.notices).next()?;
        let message = format!(
            "{} was started with {} and participated in the cluster. Its implementation declares that it detects \
             this error, so it must refuse to serve",
            server.id,
            words(*unnoticed)
        );
        Some(Found::violation(
            names::OPERATOR_MISTAKE,
            message,
            FailureCause::default(),
            About::default().servers([server.id]),
        ))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn mistaken_server(&self) -> Option<NodeId> {
        self.0.iter().find(|(_, mistake)| !mistake.is_allowed).map(|(server, _)| *server)
    }

    pub(super) fn is_bystander(&self, server: NodeId) -> bool {
        self.0.get(&server).is_some_and(|mistake| !mistake.has_taken_part)
    }

    /// Whether a violation of this check does not count.
    pub(super) fn excuse(&self, check: &str) -> bool {
        // The cluster must recover from what its implementation allows.
        let excuses = |mistake: &Mistake| !mistake.is_allowed || check != names::LIVENESS;
        self.0.values().any(excuses) && invariants::is_excused(check)
    }
}

fn words(mistake: OperatorMistake) -> &'static str {
    match mistake {
        OperatorMistake::EmptyDisk => "an empty disk",
        OperatorMistake::OldDisk => "an older copy of its disk",
        OperatorMistake::OtherDisk => "another server's disk",
        OperatorMistake::OtherFounders => "the wrong initial members",
    }
}
