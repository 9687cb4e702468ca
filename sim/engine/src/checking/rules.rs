//! The rules that a Raft implementation may be allowed to break, and what follows if it breaks one.
//!
//! Every implementation must satisfy the properties in Figure 3 of the Raft paper and must count
//! quorums correctly. Other invariants are stricter than safety requires: they catch bugs early, or
//! they protect performance rather than safety. Each of these is a named [rule](RULES) with a [`Level`].
//!
//! To opt out of a rule, either [declare](wavetank_process::Semantics::deviations) the deviation in
//! the adapter, with a reason, or [allow](crate::implementation::deviating) it in a test. The check
//! still detects all other violations, and reports show how often the rule was broken. To make a
//! warning a failure, [enforce](wavetank_process::Declaration::enforces) its rule.
//!
//! # Default forms
//!
//! Eight rules are stricter for a design that is declared in `Semantics`. Without the declaration, a run
//! fails in these cases:
//!
//! - Without `confirms_answers`:
//!   - `answer-current`: a response ignores an entry that a leader had applied before the request was sent.
//!   - `answer-confirmed`: a server that does not use leases responds without having heard from a majority
//!     since the request was sent.
//!   - `answer-recent`: a server responds without having heard from a majority within the maximum election
//!     timeout before the request was sent.
//! - Without `steps_down_as_etcd`:
//!   - `leadership-kept`: a leader that does not use leases steps down even though it has heard from a quorum
//!     in the last 20 ms, on links without recent losses or silences.
//!   - `deaf-leader-steps-down`: a leader that uses CheckQuorum stays in office for five election timeouts
//!     without hearing from a quorum. If it sends fewer than two heartbeats in a timeout, the rule is
//!     `isolated-leader-steps-down` instead.
//!   - `heard-leader-followed`: a follower campaigns within 20 ms of receiving a message from its leader, in
//!     a term without a leadership transfer. The same 20 ms count as contact with a leader for
//!     `pre-vote-withheld` and `vote-request-ignored`.
//!   - `old-reply-ignored`: a reply from an earlier term causes a leader to commit an entry.
//! - Without `answers_every_request`:
//!   - `request-answered`: during the recovery phase, the leader neither responds to nor rejects a request
//!     that is sent only once.

use std::collections::BTreeSet;

use serde::Serialize;
use wavetank_process::Semantics;

use crate::checking::{
    design::Feature::{self, CheckQuorum, LeaderStickiness, Leases, PromptElections},
    names,
};

/// What follows if an implementation breaks a rule, and has neither allowed nor enforced it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// A violation can give a wrong answer, or no correct design causes one.
    Fails,
    /// Some correct designs break the rule.
    Warns,
}

/// A field of [`Semantics`] that declares a design.
#[derive(Clone, Copy, Debug)]
struct Field {
    name: &'static str,
    is_set: fn(&Semantics) -> bool,
}

const STEPS_DOWN_AS_ETCD: Field = Field { name: "steps_down_as_etcd", is_set: |it| it.steps_down_as_etcd };
const CONFIRMS_ANSWERS: Field = Field { name: "confirms_answers", is_set: |it| it.confirms_answers };
const ANSWERS_EVERY_REQUEST: Field =
    Field { name: "answers_every_request", is_set: |it| it.answers_every_request };

/// A rule that an implementation may be allowed to break.
#[derive(Clone, Copy, Debug)]
pub struct Rule {
    /// The name of the rule.
    pub name: &'static str,
    /// The name of the check that verifies this rule.
    pub check: &'static str,
    /// A one-sentence description of the rule.
    pub text: &'static str,
    /// What follows from a violation.
    pub level: Level,
    /// A feature that an implementation must have (`true`) or lack for the rule to apply, unless it asks for the
    /// rule.
    pub condition: Option<(Feature, bool)>,
    /// Another rule about the same behaviour. A deviation from that one also allows this one.
    pub twin: Option<&'static str>,
    /// The declaration with which the checks apply a stricter form of the rule.
    field: Option<Field>,
    /// Whether a violation fails a run of an implementation that sends snapshots in the chunks of `Replica`,
    /// although the rule only warns.
    pub(crate) fails_with_chunks: bool,
    /// Whether a random run can break this rule although its check is `Liveness`. Only scenarios state the
    /// other rules of that check.
    is_liveness_of_runs: bool,
    /// What the checks no longer notice if the rule may be broken, where that does not follow from its check.
    cost: Option<&'static str>,
    /// How a server breaks the rule, if it does so by doing nothing.
    pub omission: Option<Omission>,
}

/// What a server fails to do while it breaks a rule of progress.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Omission {
    /// The words that follow the server's name, such as `does not commit`.
    pub words: &'static str,
    /// Whether the other servers that the violation names have done their part.
    pub is_alone: bool,
}

const NO_COMMIT: Omission = Omission { words: "does not commit", is_alone: true };
const NO_ANSWER: Omission = Omission { words: "does not answer", is_alone: false };
const NO_CAMPAIGN: Omission = Omission { words: "does not campaign", is_alone: false };
const NO_STEP_DOWN: Omission = Omission { words: "does not step down", is_alone: false };

const LOST_REQUESTS: &str = "A request that is lost is then only noticed if its retries are lost too.";

impl Rule {
    /// Says in a sentence what the checks no longer notice if this rule may be broken.
    pub fn cost_of_allowing(&self) -> &'static str {
        self.cost.unwrap_or(match self.check {
            names::MONOTONIC | names::VOTES | names::PROMISES => {
                "A server that forgets its promise is then only found if a run leads to a second vote in a \
                 term or to a lost entry, which is much rarer."
            }
            names::COMMIT_TERM | names::COMMIT_DURABILITY | names::CONFIGURATION_SAFETY => {
                "An unsafe commit is then only found if a run later loses that entry, which is much rarer."
            }
            names::FRESH_ANSWERS => "A stale read is then only found if a client sees an outdated value.",
            names::LINEARIZABILITY => "Clients then cannot take a refusal to mean that nothing has happened.",
            _ => "Delays and needless elections of this kind are then no longer reported.",
        })
    }

    /// The rule as a part of a sentence.
    pub(crate) fn as_clause(&self) -> String {
        let (first, rest) = self.text.trim_end_matches('.').split_at(1);
        first.to_lowercase() + rest
    }

    /// Whether the rule applies to an implementation that has not asked for it. `has` tells its features. `None`
    /// if the feature on which this depends is unknown.
    pub fn applies(&self, has: impl Fn(Feature) -> Option<bool>) -> Option<bool> {
        let Some((feature, is_needed)) = self.condition else { return Some(true) };
        Some(has(feature)? == is_needed)
    }

    const fn only_with(self, feature: Feature) -> Self {
        Self { condition: Some((feature, true)), ..self }
    }

    const fn only_without(self, feature: Feature) -> Self {
        Self { condition: Some((feature, false)), ..self }
    }

    const fn twin_of(self, other: &'static str) -> Self {
        Self { twin: Some(other), ..self }
    }

    const fn stricter_with(self, field: Field) -> Self {
        Self { field: Some(field), ..self }
    }

    const fn failing_with_chunks(self) -> Self {
        Self { fails_with_chunks: true, ..self }
    }

    const fn also_in_random_runs(self) -> Self {
        Self { is_liveness_of_runs: true, ..self }
    }

    const fn costing(self, cost: &'static str) -> Self {
        Self { cost: Some(cost), ..self }
    }

    const fn broken_by(self, omission: Omission) -> Self {
        Self { omission: Some(omission), ..self }
    }
}

const fn fails(name: &'static str, check: &'static str, text: &'static str) -> Rule {
    Rule {
        name,
        check,
        text,
        level: Level::Fails,
        condition: None,
        twin: None,
        field: None,
        fails_with_chunks: false,
        is_liveness_of_runs: false,
        cost: None,
        omission: None,
    }
}

const fn warns(name: &'static str, check: &'static str, text: &'static str) -> Rule {
    Rule { level: Level::Warns, ..fails(name, check, text) }
}

/// All rules.
pub const RULES: [Rule; 54] = [
    fails("vote-kept", names::MONOTONIC, "A server keeps its vote until the term ends."),
    fails(
        "committed-kept",
        names::MONOTONIC,
        "A server never overwrites an entry that it knows is committed.",
    ),
    fails("vote-durable", names::VOTES, "Once a vote has been sent, it survives a crash.")
        .twin_of("vote-kept"),
    fails(
        "written-before-sent",
        names::PROMISES,
        "A server persists the state that a message promises before sending the message.",
    ),
    fails(
        "term-by-election",
        names::TERM_ORIGIN,
        "A server only enters a term after some server has started an election in that term.",
    ),
    fails(
        "pre-vote-majority",
        names::PRE_VOTE_QUORUM,
        "After a pre-vote, a server only starts an election if a majority granted the pre-vote.",
    ),
    // The real vote still compares the logs.
    warns(
        "pre-vote-log-compared",
        names::PRE_VOTE_QUORUM,
        "A server does not grant a pre-vote to a candidate whose log is behind its own.",
    ),
    // A leader with a lease counts from when it sent a message, however late the reply arrives.
    fails(
        "leadership-kept",
        names::STEP_DOWN,
        "A leader that is in contact with a quorum does not step down unless its disk hangs.",
    )
    .only_without(Leases)
    .stricter_with(STEPS_DOWN_AS_ETCD),
    fails(
        "deaf-leader-steps-down",
        names::STEP_DOWN,
        "With CheckQuorum, a leader steps down when it loses contact with a quorum.",
    ).broken_by(NO_STEP_DOWN)
    .only_with(CheckQuorum)
    .stricter_with(STEPS_DOWN_AS_ETCD),
    fails(
        "heard-leader-followed",
        names::STEP_DOWN,
        "A server that is in contact with its leader does not start an election unless asked to.",
    )
    .stricter_with(STEPS_DOWN_AS_ETCD),
    // Without CheckQuorum, a protected leader that cannot commit would stay for ever.
    warns(
        "pre-vote-withheld",
        names::STEP_DOWN,
        "With CheckQuorum, a server that is in contact with its leader does not grant pre-votes.",
    )
    .only_with(CheckQuorum),
    warns(
        "vote-request-ignored",
        names::STEP_DOWN,
        "With CheckQuorum, a server that is in contact with its leader ignores vote requests, unless the \
         candidate was asked to campaign.",
    )
    .only_with(LeaderStickiness),
    fails(
        "own-term-committed",
        names::COMMIT_TERM,
        "A leader only commits entries by counting replicas if they are from its current term.",
    ),
    fails(
        "committed-by-leader",
        names::COMMIT_TERM,
        "A former leader only commits entries that a leader has committed.",
    ),
    fails(
        "committed-on-majority",
        names::COMMIT_DURABILITY,
        "A committed entry is durable on a majority of servers.",
    ),
    fails(
        "committed-by-new-members",
        names::COMMIT_DURABILITY,
        "A membership change that takes effect when appended needs a majority of the new members to commit.",
    )
    .twin_of("committed-on-majority"),
    fails(
        "one-change-at-a-time",
        names::CONFIGURATION_SAFETY,
        "A leader only changes the voters after the previous change to the voters has been committed.",
    ),
    fails(
        "answer-current",
        names::FRESH_ANSWERS,
        "Before replying to a client, a server applies every entry that was committed when the request was \
         sent.",
    )
    .stricter_with(CONFIRMS_ANSWERS),
    fails(
        "answer-confirmed",
        names::FRESH_ANSWERS,
        "A server only replies to a client if it has heard from a majority since the request was sent.",
    )
    .only_without(Leases)
    .stricter_with(CONFIRMS_ANSWERS),
    fails(
        "answer-recent",
        names::FRESH_ANSWERS,
        "Even with a lease, a server only replies to a client if it heard from a majority no more than one \
         election timeout before the request was sent.",
    )
    .stricter_with(CONFIRMS_ANSWERS),
    fails(
        "laggard-served",
        names::CATCH_UP,
        "A leader sends entries or a snapshot to every lagging follower that responds.",
    ),
    fails(
        "old-reply-ignored",
        names::CATCH_UP,
        "A leader ignores replies to messages that it sent in an earlier term.",
    )
    .stricter_with(STEPS_DOWN_AS_ETCD),
    // Its limit was measured with the chunks of `Replica`, for which it fails. Others may retry for longer.
    warns(
        "snapshot-needed",
        names::CATCH_UP,
        "A leader does not keep sending snapshots to a follower that does not need one.",
    ).failing_with_chunks(),
    fails(
        "request-answered",
        names::LIVENESS,
        "In the absence of faults, a leader either answers or rejects every request.",
    ).also_in_random_runs().costing(LOST_REQUESTS).broken_by(NO_ANSWER)
    .stricter_with(ANSWERS_EVERY_REQUEST),
    // Some designs leave this to the operator's timeout.
    warns(
        "operator-answered",
        names::LIVENESS,
        "A server that is not the leader completes or refuses an operator request within two election \
         timeouts.",
    ).also_in_random_runs(),
    fails("refusal-final", names::LINEARIZABILITY, "A write that a server has refused never takes effect."),
    // The state machine may have ignored the command.
    warns(
        "refused-not-committed",
        names::LINEARIZABILITY,
        "An application does not refuse a command that is committed, even if no client sees its effect.",
    )
    .twin_of("refusal-final"),
    fails(
        "isolated-leader-steps-down",
        names::STEP_DOWN,
        "With CheckQuorum, a leader without a quorum steps down, whatever its heartbeat interval.",
    ).broken_by(NO_STEP_DOWN)
    .only_with(CheckQuorum)
    .twin_of("deaf-leader-steps-down"),
    fails(
        "acknowledged-committed",
        names::PROGRESS,
        "A leader commits an entry of its term that a quorum has acknowledged, even if it waits for its next heartbeat.",
    ).broken_by(NO_COMMIT),
    // Some leaders commit in batches, at their heartbeats.
    warns(
        "commit-prompt",
        names::PROGRESS,
        "A leader commits an entry of its term as soon as a quorum has acknowledged it.",
    ).broken_by(NO_COMMIT)
    .twin_of("acknowledged-committed"),
    fails(
        "stable-leader-answers",
        names::PROGRESS,
        "A request or a forwarded read that reaches a stable leader is answered or refused if the messages \
         arrive.",
    ).costing(LOST_REQUESTS).broken_by(NO_ANSWER)
    .twin_of("request-answered"),
    // Some designs leave this to the client's timeout.
    warns(
        "leaderless-answers",
        names::PROGRESS,
        "A server that knows no leader answers, refuses or later forwards a request.",
    ).costing(LOST_REQUESTS).broken_by(NO_ANSWER)
    .twin_of("request-answered"),
    fails("learner-steps-down", names::PROGRESS, "A leader steps down once it has become a learner.")
        .broken_by(NO_STEP_DOWN),
    // The operator can ask again.
    warns(
        "successor-campaigns",
        names::PROGRESS,
        "The target of a leadership transfer starts an election, unless a fault prevents that.",
    ).broken_by(NO_CAMPAIGN)
    .twin_of("transfer-prompt"),
    // Witnesses never campaign, and voters of low priority wait.
    warns("voter-campaigns", names::PROGRESS, "A voter that hears from no leader campaigns.").broken_by(NO_CAMPAIGN)
        .only_with(PromptElections)
        .twin_of("leader-replaced"),
    warns(
        "only-voters-campaign",
        names::PROGRESS,
        "A server only campaigns if it votes in its current, its previous or a pending configuration.",
    )
    .twin_of("campaign-justified"),
    // Some designs let a follower lose its log.
    warns(
        "match-kept",
        names::PROGRESS,
        "A leader's match index for a member does not decrease within a term.",
    ),
    warns(
        "next-above-match",
        names::PROGRESS,
        "A leader's next index for a member is above its match index.",
    ),
    // The remaining rules need a cluster without other faults, so only scenarios check them.
    warns(
        "leader-undisturbed",
        names::LIVENESS,
        "A leader that can reach a majority stays in office while another server fails or returns.",
    ),
    warns(
        "campaign-justified",
        names::LIVENESS,
        "A server only campaigns if it has a vote and a working leader cannot reach it.",
    ),
    warns(
        "leader-replaced",
        names::LIVENESS,
        "A majority that can communicate has a leader within five election timeouts.",
    ),
    warns(
        "former-leader-admitted",
        names::LIVENESS,
        "A follower does not refuse a pre-vote to its own leader after an election timeout of silence.",
    ),
    warns(
        "answer-prompt",
        names::LIVENESS,
        "A leader that can reach a majority answers or rejects a request within two election timeouts.",
    ),
    warns(
        "catch-up-prompt",
        names::LIVENESS,
        "A member that can be reached again catches up within three election timeouts.",
    ),
    warns(
        "transfer-prompt",
        names::LIVENESS,
        "A leadership transfer completes within two election timeouts, or ends as soon as its target \
         loses its vote.",
    ),
    warns(
        "joint-left",
        names::LIVENESS,
        "A joint configuration that ends automatically does so without further client requests.",
    ),
    warns(
        "traffic-normal",
        names::LIVENESS,
        "After a fault, an idle cluster sends at most twice as many messages as before.",
    ),
    warns(
        "pipelining-resumed",
        names::LIVENESS,
        "A leader that pipelines entries does so again once a follower has recovered.",
    ),
    warns(
        "transfer-after-promotion",
        names::LIVENESS,
        "A leadership transfer completes within two election timeouts even if its target was just promoted.",
    ),
    warns(
        "timer-kept",
        names::LIVENESS,
        "A server does not reset its election timer when it refuses a vote to a candidate with a later term.",
    ),
    // Only the facts of a service are checked for these. A library has stricter checks, without exceptions.
    fails("term-kept", names::MONOTONIC, "The term of a running service does not fall."),
    fails("log-contiguous", names::MONOTONIC, "The log of a service has no gap after its snapshot."),
    fails(
        "members-agree",
        names::MEMBERSHIP,
        "The servers of a service have the same configuration at the same applied index.",
    ),
    fails("promise-kept", names::PROMISES, "A service still has what it has promised when it restarts.")
        .twin_of("written-before-sent"),
];

/// Looks up a rule by name.
///
/// # Errors
/// Returns an error if no rule has this name.
pub fn find(name: &str) -> Result<&'static Rule, String> {
    RULES.iter().find(|rule| rule.name == name).ok_or_else(|| {
        let names = RULES.map(|rule| rule.name).join(", ");
        format!("unknown rule {name:?}; available rules: {names}")
    })
}

/// Whether only scenarios check this rule.
pub fn is_for_scenarios(name: &str) -> bool {
    find(name).is_ok_and(|rule| rule.check == names::LIVENESS && !rule.is_liveness_of_runs)
}

/// Returns the name of the [`Semantics`] field with which a stricter form of this rule applies, if there is one.
pub fn declaration(rule: &str) -> Option<&'static str> {
    Some(find(rule).ok()?.field?.name)
}

/// Returns `true` if every rule of this check depends on a declaration or a design that many
/// correct implementations do not have. Such a check may never be exercised, regardless of the
/// number of runs.
pub fn depends_on_design(check: &str) -> bool {
    matches!(check, names::STEP_DOWN | names::FRESH_ANSWERS | names::CATCH_UP | names::PROGRESS)
}

/// What follows if an implementation breaks a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Consequence {
    /// The run fails.
    Failure,
    /// The run continues, with a warning.
    Warning,
    /// The run continues, since the implementation declares this deviation.
    Allowed(&'static str),
    /// The rule is for another design.
    Inapplicable,
}

impl Consequence {
    /// Returns what follows if an implementation with these declarations breaks the rule. `has` tells its
    /// features, and is only called if the result depends on one.
    pub fn of(
        rule: &str,
        semantics: &Semantics,
        enforces: &BTreeSet<String>,
        has: impl Fn(Feature) -> Option<bool>,
    ) -> Self {
        // A user's check may name a rule of its own.
        let Ok(rule) = find(rule) else { return Self::Failure };
        let mut deviations = [rule.name].into_iter().chain(rule.twin);
        if let Some(deviation) = deviations.find(|rule| semantics.deviations.contains_key(*rule)) {
            return Self::Allowed(deviation);
        }
        if enforces.contains(rule.name) || rule.field.is_some_and(|field| (field.is_set)(semantics)) {
            return Self::Failure;
        }
        match (rule.applies(has), rule.level) {
            (Some(false), _) => Self::Inapplicable,
            (Some(true), Level::Fails) => Self::Failure,
            // If the design is unknown, only the user can tell whether this is a bug.
            (Some(true), Level::Warns) | (None, _) => Self::Warning,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// What follows for an implementation without any feature that declares this deviation.
    fn deviating_from(deviation: &str, rule: &str) -> Consequence {
        let semantics =
            Semantics { deviations: [(deviation.to_owned(), String::new())].into(), ..Semantics::default() };
        Consequence::of(rule, &semantics, &BTreeSet::new(), |_| Some(false))
    }

    #[test]
    fn a_rule_for_one_design_applies_if_a_trial_or_a_declaration_shows_that_design() {
        let rule = "answer-confirmed";
        let of = |semantics: &Semantics, has_leases| {
            Consequence::of(rule, semantics, &BTreeSet::new(), |_| has_leases)
        };
        let undeclared = Semantics::default();
        assert_eq!(of(&undeclared, Some(false)), Consequence::Failure);
        assert_eq!(of(&undeclared, Some(true)), Consequence::Inapplicable);
        assert_eq!(of(&undeclared, None), Consequence::Warning);
        let declared = Semantics { confirms_answers: true, ..Semantics::default() };
        assert_eq!(of(&declared, Some(true)), Consequence::Failure);
    }

    #[test]
    fn a_warning_becomes_a_failure_only_by_its_name() {
        let etcd = Semantics { steps_down_as_etcd: true, ..Semantics::default() };
        for Rule { name, .. } in RULES.iter().filter(|rule| rule.level == Level::Warns) {
            assert_eq!(Consequence::of(name, &etcd, &BTreeSet::new(), |_| Some(true)), Consequence::Warning);
            let enforced = BTreeSet::from([(*name).to_owned()]);
            assert_eq!(Consequence::of(name, &etcd, &enforced, |_| None), Consequence::Failure);
        }
    }

    #[test]
    fn a_deviation_allows_its_twin_and_no_stricter_rule() {
        let [wide, narrow] = ["committed-on-majority", "committed-by-new-members"];
        assert_eq!(deviating_from(wide, narrow), Consequence::Allowed(wide));
        assert_eq!(deviating_from(narrow, wide), Consequence::Failure);
        assert_eq!(deviating_from("answer-confirmed", "answer-recent"), Consequence::Failure);
        assert_eq!(deviating_from("answer-prompt", "stable-leader-answers"), Consequence::Failure);
        for rule in RULES.iter().filter(|rule| rule.level == Level::Fails) {
            assert!(rule.twin.is_none_or(|twin| find(twin).unwrap().level == Level::Fails), "{}", rule.name);
        }
    }
}
