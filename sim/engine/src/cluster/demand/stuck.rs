//! Classifies how a cluster is stuck, from its final state.
//!
//! The demand that a stuck cluster missed says little, since it misses whichever demand comes first. The first
//! broken link in the chain from election to reply says more, and needs no trace. The cause is the
//! [diagnosis](crate::checks::StallDiagnosis), which is added later. The kind identifies a stall until then, or if
//! no cause is found.
//!
//! The names of the kinds are stored in users' files, so they must not change.

use wavetank_process::Observation;

use super::{Demand, Demands};
use crate::checking::{
    checks::{self, ObservedServer},
    names,
};

pub(super) const CLIENT_NOT_SERVED: &str = "client-not-served";

impl Demands<'_> {
    /// Returns the reason why the cluster does not meet `demand`.
    pub(super) fn stuck_kind(&self, demand: Demand) -> &'static str {
        let otherwise = match demand {
            // These are missed by clusters that keep working, so their state is just a moment.
            Demand::Rest { .. } => return names::stuck::LEADERS_DEPOSED,
            Demand::Leadership(_) => return names::stuck::TRANSFER_FAILS,
            Demand::Replies(_) => return names::stuck::REQUEST_DROPPED,
            Demand::Membership { .. } | Demand::Settlement => names::stuck::CHANGE_UNFINISHED,
            Demand::Answers | Demand::Service | Demand::History => CLIENT_NOT_SERVED,
            Demand::Leader | Demand::Agreement | Demand::Applied(_) => "members-disagree",
        };
        self.broken_link().unwrap_or(otherwise)
    }

    /// Returns the [`symptom`](crate::checks::FailureCause::symptom) of a cluster that does not serve a client.
    pub(in crate::cluster) fn outage(&self) -> &'static str {
        if self.cluster.recorder().has_served() { "stopped-serving" } else { "never-served" }
    }

    /// Returns the first thing that keeps the members from applying the leader's whole log.
    fn broken_link(&self) -> Option<&'static str> {
        let Some(leader) = checks::leader(self.cluster.servers()) else { return Some("no-leader") };
        // A leader always has an observation, since that is what shows its role.
        let led = leader.observation?;
        let lagging = self.lagging(true).map(|member| lag(leader, &led, member));
        let members = leader.members();
        let stays_joint = members.is_joint() && members.leaves_by_itself;
        lagging.min().map(Lag::kind).or(stays_joint.then_some("joint-configuration-stays"))
    }
}

/// What a member lacks. An earlier variant causes the later ones, on this member or on others.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Lag {
    Stopped,
    LaterTerm,
    Snapshot,
    Conflict,
    Entries,
    LeadersCommit,
    OwnCommit,
    Apply,
}

impl Lag {
    fn kind(self) -> &'static str {
        match self {
            Self::Stopped => "member-not-running",
            Self::LaterTerm => "member-in-later-term",
            Self::Snapshot => "member-needs-snapshot",
            Self::Conflict => "member-log-conflicts",
            Self::Entries => "member-lacks-entries",
            Self::LeadersCommit => "leader-does-not-commit",
            Self::OwnCommit => "member-lacks-commit",
            Self::Apply => "entries-not-applied",
        }
    }
}

/// Classifies a member that has not applied the log of its leader, whose state is `led`.
fn lag(leader: &ObservedServer, led: &Observation, member: &ObservedServer) -> Lag {
    let Some(now) = member.observation else { return Lag::Stopped };
    if led.term < now.term {
        return Lag::LaterTerm;
    }
    if now.last != led.last {
        return match leader.written() {
            Some(log) if now.last.index < log.base.index => Lag::Snapshot,
            Some(log) if log.term_at(now.last.index) != Some(now.last.term) => Lag::Conflict,
            Some(_) | None => Lag::Entries,
        };
    }
    if led.commit < led.last.index {
        return Lag::LeadersCommit;
    }
    if now.commit < led.commit { Lag::OwnCommit } else { Lag::Apply }
}
