//! Warns if an implementation never reports a message kind or promise that the checks rely on.
//!
//! This is detected in a separate [trial](wavetank_sim::random::trial), so it adds no overhead to
//! the runs and does not depend on the number of runs or the cluster size.

use serde::Serialize;
use wavetank_sim::{
    checking::names,
    cluster::ClusterOptions,
    random::trial::{BlindSpot, PreVotes},
};

use crate::{
    report::{self, Line, Tone},
    tested::Tested,
};

/// What the checks cannot see of an implementation.
#[derive(Clone, Debug, Default, Serialize)]
#[serde(transparent)]
pub(crate) struct BlindSpots {
    spots: Vec<Explained>,
    #[serde(skip)]
    implementation: String,
}

#[derive(Clone, Debug, Serialize)]
struct Explained {
    /// A name for programs that read the JSON.
    missing: &'static str,
    message: &'static str,
    checks: &'static [&'static str],
    advice: &'static str,
}

impl Explained {
    const PRE_VOTE_NAME: Self = Self {
        missing: "pre_vote_request",
        message: "servers seem to hold pre-votes, but no message is marked as one",
        checks: &[names::PRE_VOTE_QUORUM],
        advice: "name the request `RequestPreVote`, and a reply that grants it `RequestPreVoteReply`",
    };

    const PRE_VOTE_ROLE: Self = Self {
        missing: "pre_candidate",
        message: "a server is reported as a follower during its pre-vote",
        checks: &[names::PRE_VOTE_QUORUM],
        advice: "report it as a pre-candidate. The exam then also tests its pre-votes and timers",
    };

    fn of(spot: BlindSpot, is_program: bool) -> Self {
        let (missing, message) = match spot {
            BlindSpot::Vote => ("vote", "no message is marked as granting a vote"),
            BlindSpot::Acknowledgement => {
                ("acknowledgement", "no message reports which entries it acknowledges")
            }
            BlindSpot::LeaderMessage => ("leader_message", "no message is marked as coming from a leader"),
            BlindSpot::ReplyToLeader => ("reply_to_leader", "no message is marked as a reply to a leader"),
        };
        let advice = match spot {
            BlindSpot::Vote if is_program => {
                "add `votes_for` (in Go: `VotesFor`) to messages that grant a vote. If it is already set, \
                 the leader received no votes"
            }
            BlindSpot::Vote => "describe a granted vote with `Promise::Vote`, or a `Tag` with `votes_for`",
            BlindSpot::Acknowledgement if is_program => {
                "add `holds` (in Go: `Holds`) to a reply that accepts entries"
            }
            BlindSpot::Acknowledgement => {
                "describe a reply that accepts entries with `Promise::Holds`, or a `Tag` with `holds`"
            }
            BlindSpot::LeaderMessage => {
                "name the leader's messages `AppendEntries`, or `Heartbeat` if they never carry entries"
            }
            BlindSpot::ReplyToLeader => "name these replies `AppendEntriesReply` or `HeartbeatReply`",
        };
        Self { missing, message, checks: spot.checks(), advice }
    }
}

impl BlindSpots {
    /// Tries the implementation. `like` are the options of one of its runs.
    pub(crate) fn of(tested: &Tested, like: &ClusterOptions) -> Self {
        let is_program = tested.program.declaration().is_program;
        let found = BlindSpot::find(tested.subject(), like).unwrap_or_default();
        let mut spots = Vec::from_iter(found.into_iter().map(|spot| Explained::of(spot, is_program)));
        let mut with_pre_votes = like.clone();
        with_pre_votes.raft.pre_vote = true;
        if let Some(PreVotes { has_name, has_role }) = PreVotes::find(tested.subject(), &with_pre_votes) {
            if !has_name {
                spots.push(Explained::PRE_VOTE_NAME);
            }
            if !has_role {
                spots.push(Explained::PRE_VOTE_ROLE);
            }
        }
        Self { spots, implementation: tested.name().to_owned() }
    }

    /// Whether the check of this name has one of these blind spots.
    pub(crate) fn affect(&self, check: &str) -> bool {
        self.spots.iter().any(|spot| spot.checks.contains(&check))
    }

    /// What each blind spot leaves untested, and the advice on it.
    #[cfg(feature = "cli")]
    pub(crate) fn gaps(&self) -> impl Iterator<Item = (String, &'static str)> {
        self.spots
            .iter()
            .map(|spot| (format!("parts of {}: {}", spot.checks.join(", "), spot.message), spot.advice))
    }

    /// The warning, and an empty line. Nothing if there is no blind spot.
    pub(crate) fn lines(&self) -> Vec<Line> {
        if self.spots.is_empty() {
            return Vec::new();
        }
        let headline = format!(
            ": {} commits entries, but the checks cannot interpret all of its messages",
            self.implementation
        );
        let mut lines = vec![Line::new(Tone::Open, "warning", headline)];
        for Explained { message, checks, advice, .. } in &self.spots {
            lines.extend(report::indented(&format!(
                "{message}, which limits these checks: {}",
                checks.join(", ")
            )));
            lines.push(Line::plain(format!("    {advice}")));
        }
        lines.push(Line::EMPTY);
        lines
    }
}
