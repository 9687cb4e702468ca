//! Records the kinds of messages that the checks rely on, and that an implementation never describes.
//!
//! A separate [trial](wavetank_sim::random::trial) finds them, so this adds no overhead to the runs, and does not
//! depend on their number or on the cluster size.

use serde::Serialize;
use wavetank_process::{Description, Promise};
use wavetank_sim::{
    checking::names,
    cluster::profile::{Profile, Scope},
    environment::network::Endpoint,
    random::trial::PreVotes,
};

use super::{Evidence, Lack, Reason, Topic};
use crate::{
    report::{self, Line, Tone},
    tested::Tested,
};

/// What the trials have shown of an implementation's messages.
struct Shown {
    /// `None` if the cluster did not work.
    first_messages: Option<Vec<(Endpoint, Description)>>,
    /// `None` if it holds none.
    pre_votes: Option<PreVotes>,
}

impl Shown {
    fn of(profile: &Profile) -> Self {
        Self { first_messages: profile.first_messages(), pre_votes: profile.pre_votes() }
    }

    fn count(&self, is_wanted: fn(Endpoint, &Description) -> bool) -> Option<u64> {
        let messages = self.first_messages.as_ref()?.iter();
        Some(messages.filter(|(sender, message)| is_wanted(*sender, message)).count() as u64)
    }
}

/// Something that the checks have to recognise.
struct Needed {
    /// A name for programs that read the JSON.
    name: &'static str,
    /// How often it was seen. `None` if the trials cannot tell.
    count: fn(&Shown) -> Option<u64>,
    absence: &'static str,
    checks: &'static [&'static str],
    advice: &'static str,
    /// The advice for a Raft behind the pipe, if that differs.
    advice_for_program: Option<&'static str>,
}

const NEEDED: [Needed; 6] = [
    Needed {
        name: "vote",
        // A candidate's request has only its own vote.
        count: |shown| {
            shown.count(
                |sender, it| matches!(it.promise, Promise::Vote { candidate } if sender != candidate.into()),
            )
        },
        absence: "no message is marked as granting a vote",
        checks: &[names::ELECTION_QUORUM, names::VOTES, names::PROMISES],
        advice: "describe a granted vote with `Promise::Vote`, or a `Tag` with `votes_for`",
        advice_for_program: Some(
            "add `votes_for` (in Go: `VotesFor`) to messages that grant a vote. If it is already set, \
             the leader received no votes",
        ),
    },
    Needed {
        name: "acknowledgement",
        count: |shown| shown.count(|_, message| matches!(message.promise, Promise::Holds { .. })),
        absence: "no message reports which entries it acknowledges",
        checks: &[names::PROMISES, names::MONOTONIC, names::CATCH_UP],
        advice: "describe a reply that accepts entries with `Promise::Holds`, or a `Tag` with `holds`",
        advice_for_program: Some("add `holds` (in Go: `Holds`) to a reply that accepts entries"),
    },
    Needed {
        name: "leader_message",
        count: |shown| shown.count(|_, message| message.known_kind().is_of_leader()),
        absence: "no message is marked as coming from a leader",
        checks: &[names::STEP_DOWN, names::CATCH_UP],
        advice: "name the leader's messages `AppendEntries`, or `Heartbeat` if they never carry entries",
        advice_for_program: None,
    },
    Needed {
        name: "reply_to_leader",
        count: |shown| shown.count(|_, message| message.known_kind().is_reply_to_leader()),
        absence: "no message is marked as a reply to a leader",
        checks: &[names::STEP_DOWN, names::CATCH_UP],
        advice: "name these replies `AppendEntriesReply` or `HeartbeatReply`",
        advice_for_program: None,
    },
    Needed {
        name: "pre_vote_request",
        count: |shown| shown.pre_votes.map(|pre_votes| pre_votes.has_name.into()),
        absence: "servers seem to hold pre-votes, but no message is marked as one",
        checks: &[names::PRE_VOTE_QUORUM],
        advice: "name the request `RequestPreVote`, and a reply that grants it `RequestPreVoteReply`",
        advice_for_program: None,
    },
    Needed {
        name: "pre_candidate",
        count: |shown| shown.pre_votes.map(|pre_votes| pre_votes.has_role.into()),
        absence: "a server is reported as a follower during its pre-vote",
        checks: &[names::PRE_VOTE_QUORUM],
        advice: "report it as a pre-candidate. The exam then also tests its pre-votes and timers",
        advice_for_program: None,
    },
];

/// Tries the implementation.
pub(crate) fn of(tested: &Tested) -> Evidence {
    let profile = tested.profile();
    let is_program = tested.program.declaration().is_program();
    let mut evidence = Evidence::default();
    for needed in &NEEDED {
        let count = |profile: &Profile| (needed.count)(&Shown::of(profile));
        match profile.scope(|profile| count(profile) == Some(0)) {
            Scope::Never => evidence.saw(Topic::Message, needed.name, count(&profile).unwrap_or(0)),
            scope => {
                let advice = needed.advice_for_program.filter(|_| is_program).unwrap_or(needed.advice);
                let text = format!("parts of {}{scope}: {}", needed.checks.join(", "), needed.absence);
                evidence.lacks(
                    Topic::Message,
                    needed.name,
                    Reason::Blind,
                    Lack::listed(text).with_detail(advice),
                );
            }
        }
    }
    evidence
}

/// An item of `blind_spots` in JSON.
#[derive(Serialize)]
pub(crate) struct Unrecognised<'e> {
    missing: &'static str,
    message: &'static str,
    checks: &'static [&'static str],
    advice: &'e str,
}

/// What the checks never saw, according to a record.
pub(crate) fn unrecognised(evidence: &Evidence) -> Vec<Unrecognised<'_>> {
    let messages = evidence.missing().filter(|missing| missing.topic == Topic::Message);
    Vec::from_iter(messages.filter_map(|missing| {
        let Needed { name, absence, checks, .. } =
            NEEDED.iter().find(|needed| needed.name == missing.name)?;
        Some(Unrecognised { missing: name, message: absence, checks, advice: missing.lack.detail.as_ref()? })
    }))
}

/// Whether the check of this name relies on a message that it never saw.
pub(super) fn limit(evidence: &Evidence, check: &str) -> bool {
    unrecognised(evidence).iter().any(|it| it.checks.contains(&check))
}

/// The warning, and an empty line. Nothing if the checks have recognised all messages.
pub(crate) fn warning(evidence: &Evidence, implementation: &str) -> Vec<Line> {
    let all = unrecognised(evidence);
    if all.is_empty() {
        return Vec::new();
    }
    let headline =
        format!(": {implementation} commits entries, but the checks cannot interpret all of its messages");
    let mut lines = vec![Line::new(Tone::Open, "warning", headline)];
    for Unrecognised { message, checks, advice, .. } in all {
        lines.extend(report::indented(&format!(
            "{message}, which limits these checks: {}",
            checks.join(", ")
        )));
        lines.push(Line::plain(format!("    {advice}")));
    }
    lines.push(Line::EMPTY);
    lines
}

#[cfg(test)]
mod tests {
    use wavetank_sim::environment::client::KvWorkload;

    use super::*;

    #[test]
    fn the_checks_recognise_all_messages_of_the_built_in_rafts() {
        for program in wavetank_built_in::built_in() {
            let tested = Tested::new(program, KvWorkload::default());
            let evidence = of(&tested);
            assert_eq!(
                evidence.seen(Topic::Message).count(),
                NEEDED.len(),
                "{}: {evidence:?}",
                tested.name()
            );
        }
    }
}
