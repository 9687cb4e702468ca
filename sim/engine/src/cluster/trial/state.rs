//! Finds out whether the state that an implementation reports follows its commands.
//!
//! If it does not, replicas are equal whatever they apply. A question or a single run has too few writes to tell.

use wavetank_process::RaftOptions;

use super::{PATIENCE, SAMPLED_REQUESTS, Trial};
use crate::cluster::{ClusterOptions, Subject};

/// What an implementation reports of its state machine while it applies many writes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ReportedState {
    /// It has had several values.
    Changing,
    /// It is always the same.
    Constant,
    /// A whole server leaves its digest at 0.
    Missing,
}

impl ReportedState {
    /// Returns `None` if the cluster stops working before that is clear.
    pub(in crate::cluster) fn find(subject: Subject<'_>, like: &ClusterOptions) -> Option<Self> {
        let mut trial = Trial::begin(subject, like, RaftOptions::default())?;
        // A user's workload may also send reads, and commands that change nothing.
        for _ in 0..SAMPLED_REQUESTS {
            if trial.cluster.tally().has_state_changed {
                return Some(Self::Changing);
            }
            trial.is_answered(0, trial.election_timeout() * PATIENCE).then_some(())?;
        }
        let tally = trial.cluster.tally();
        Some(match tally.first_state {
            _ if tally.has_state_changed => Self::Changing,
            Some(_) => Self::Constant,
            None => Self::Missing,
        })
    }
}
