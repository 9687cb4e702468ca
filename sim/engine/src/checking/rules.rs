//! Rules that a correct Raft may break on purpose.
//!
//! Every Raft must have the properties of Figure 3 of the Raft paper, and must count quorums
//! correctly. Other invariants are stricter than safety needs: they find bugs early, or protect
//! speed instead of safety. Some sound designs break such an invariant. Each such invariant is a
//! [rule](RULES) with a name. To break a rule, an adapter
//! [declares](wavetank_process::Semantics::deviations) it with a reason, or a test
//! [allows](crate::implementation::deviating) it. The check still finds every other violation, and
//! reports count how often the rule was broken.
//!
//! Some rules describe one design among several, so they fail a run only if the implementation
//! [declares](declaration) that design. Without the declaration, the checks still watch the part of
//! the rule that holds in every design. A run that breaks it passes with a [warning](Warnings).
//! A few rules belong to no such design, and fail a run only if they are
//! [enforced](wavetank_process::Declaration::enforces) by name.

use std::collections::BTreeSet;

use wavetank_process::Semantics;

use crate::checking::{checks::ObservedServer, names};

/// A rule that a correct Raft may break on purpose.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Rule {
    /// The name of the rule.
    pub name: &'static str,
    /// The check to which the rule belongs.
    pub check: &'static str,
    /// The rule in a sentence.
    pub text: &'static str,
}

impl Rule {
    /// The rule as a part of a sentence.
    pub(crate) fn as_clause(&self) -> String {
        let (first, rest) = self.text.trim_end_matches('.').split_at(1);
        first.to_lowercase() + rest
    }
}

const fn rule(name: &'static str, check: &'static str, text: &'static str) -> Rule {
    Rule { name, check, text }
}

/// Every rule.
pub const RULES: [Rule; 23] = [
    rule("vote-kept", names::MONOTONIC, "A server keeps its vote until the term ends."),
    rule(
        "committed-kept",
        names::MONOTONIC,
        "A server never rewrites an entry that it knows to be committed.",
    ),
    rule("vote-durable", names::VOTES, "A crash does not take back a vote that was sent."),
    rule(
        "written-before-sent",
        names::PROMISES,
        "What a message promises is durable before the message leaves.",
    ),
    rule(
        "term-by-election",
        names::TERM_ORIGIN,
        "A server enters a term only after a server has campaigned in it.",
    ),
    rule(
        "pre-vote-majority",
        names::PRE_VOTE_QUORUM,
        "After a pre-vote, a server campaigns only if a majority granted it.",
    ),
    rule(
        "pre-vote-log-compared",
        names::PRE_VOTE_QUORUM,
        "A server grants no pre-vote to a log behind its own.",
    ),
    rule(
        "leadership-kept",
        names::STEP_DOWN,
        "A leader that hears from a quorum does not step down, unless its disk hangs.",
    ),
    rule(
        "deaf-leader-steps-down",
        names::STEP_DOWN,
        "With CheckQuorum, a leader that does not hear from a quorum steps down.",
    ),
    rule(
        "heard-leader-followed",
        names::STEP_DOWN,
        "A server that hears from its leader does not campaign, unless it is told to.",
    ),
    rule(
        "pre-vote-withheld",
        names::STEP_DOWN,
        "With CheckQuorum, a server that hears from its leader grants no pre-vote.",
    ),
    rule(
        "vote-request-ignored",
        names::STEP_DOWN,
        "With CheckQuorum, a server that hears from its leader follows only a candidate told to campaign.",
    ),
    rule(
        "own-term-committed",
        names::COMMIT_TERM,
        "A leader commits entries by counting replicas only if they are of its own term.",
    ),
    rule(
        "committed-on-majority",
        names::COMMIT_DURABILITY,
        "A committed entry is on the disks of a majority.",
    ),
    rule(
        "committed-by-new-members",
        names::COMMIT_DURABILITY,
        "A membership change that counts when it is appended needs a majority of the new members to commit.",
    ),
    rule(
        "one-change-at-a-time",
        names::CONFIGURATION_SAFETY,
        "Voters change only after the previous change of voters is committed.",
    ),
    rule(
        "answer-current",
        names::FRESH_ANSWERS,
        "A server answers only after it has applied everything that was committed when the client asked.",
    ),
    rule(
        "answer-confirmed",
        names::FRESH_ANSWERS,
        "A server answers only after it has heard from a majority since the client asked.",
    ),
    rule(
        "answer-recent",
        names::FRESH_ANSWERS,
        "Even with a lease, a server answers only if it has heard from a majority within an election timeout before the client asked.",
    ),
    rule(
        "laggard-served",
        names::CATCH_UP,
        "A leader sends entries or a snapshot to each lagging follower that replies.",
    ),
    rule(
        "old-reply-ignored",
        names::CATCH_UP,
        "A leader ignores the replies to its messages of an earlier term.",
    ),
    rule(
        "snapshot-needed",
        names::CATCH_UP,
        "A leader does not keep sending snapshots to a follower that needs none.",
    ),
    rule(
        "request-answered",
        names::LIVENESS,
        "While nothing fails, a leader answers or refuses every request.",
    ),
];

/// Finds a rule by its name.
///
/// # Errors
/// When there is no such rule.
pub fn find(name: &str) -> Result<&'static Rule, String> {
    RULES.iter().find(|rule| rule.name == name).ok_or_else(|| {
        let names = RULES.map(|rule| rule.name).join(", ");
        format!("there is no rule {name:?}; there are: {names}")
    })
}

/// A field of [`Semantics`] that demands rules.
#[derive(Clone, Copy)]
enum DemandingField {
    StepsDownAsEtcd,
    ConfirmsAnswers,
    AnswersEveryRequest,
}

impl DemandingField {
    /// The field that demands a rule, if there is one.
    fn of(rule: &str) -> Option<Self> {
        match rule {
            "leadership-kept" | "deaf-leader-steps-down" | "heard-leader-followed" | "old-reply-ignored" => {
                Some(Self::StepsDownAsEtcd)
            }
            "answer-current" | "answer-confirmed" | "answer-recent" => Some(Self::ConfirmsAnswers),
            "request-answered" => Some(Self::AnswersEveryRequest),
            _ => None,
        }
    }

    const fn field(self) -> &'static str {
        match self {
            Self::StepsDownAsEtcd => "steps_down_as_etcd",
            Self::ConfirmsAnswers => "confirms_answers",
            Self::AnswersEveryRequest => "answers_every_request",
        }
    }

    const fn is_made(self, semantics: &Semantics) -> bool {
        match self {
            Self::StepsDownAsEtcd => semantics.steps_down_as_etcd,
            Self::ConfirmsAnswers => semantics.confirms_answers,
            Self::AnswersEveryRequest => semantics.answers_every_request,
        }
    }
}

/// Whether breaking this rule is only a warning unless the rule itself is enforced. No field of
/// [`Semantics`] promises what these rules demand, so a Raft that sets all of them may break these.
fn needs_enforcing(rule: &str) -> bool {
    matches!(rule, "pre-vote-log-compared" | "pre-vote-withheld" | "vote-request-ignored")
}

/// The field of [`Semantics`] without which breaking this rule is only a warning. `None` if no field
/// decides about the rule.
pub fn declaration(rule: &str) -> Option<&'static str> {
    DemandingField::of(rule).map(DemandingField::field)
}

/// Whether all rules of this check need a declaration or a design that many correct Rafts lack. Such
/// a check may have nothing to apply, however many runs there are.
pub fn depends_on_design(check: &str) -> bool {
    matches!(check, names::STEP_DOWN | names::FRESH_ANSWERS | names::CATCH_UP)
}

/// What follows if an implementation breaks a rule.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Consequence<'a> {
    /// The run fails.
    Failure,
    /// The run goes on, with a warning.
    Warning,
    /// The run goes on, since the implementation declares this deviation.
    Allowed(&'a str),
}

impl<'a> Consequence<'a> {
    /// What follows if this server breaks the rule.
    pub(crate) fn on(rule: &'a str, server: &ObservedServer) -> Self {
        // The limit of this rule was measured with the chunks of `Replica`. Others may retry for longer.
        let only_warns = rule == "snapshot-needed" && !server.sends_chunks && !server.enforces.contains(rule);
        match Self::of(rule, &server.semantics, &server.enforces) {
            Self::Failure if only_warns => Self::Warning,
            consequence => consequence,
        }
    }

    fn of(rule: &'a str, semantics: &Semantics, enforces: &BTreeSet<String>) -> Self {
        // To allow a rule also allows what only a narrower rule reports.
        let wider = match rule {
            "committed-by-new-members" => Some("committed-on-majority"),
            "answer-recent" if !enforces.contains(rule) => Some("answer-confirmed"),
            _ => None,
        };
        let mut deviations = [rule].into_iter().chain(wider);
        if let Some(deviation) = deviations.find(|rule| semantics.deviations.contains_key(*rule)) {
            return Self::Allowed(deviation);
        }
        let is_declared = match DemandingField::of(rule) {
            Some(demand) => demand.is_made(semantics),
            None => !needs_enforcing(rule),
        };
        if is_declared || enforces.contains(rule) { Self::Failure } else { Self::Warning }
    }
}

/// The rules that a run has broken, and that the implementation neither demands nor deviates from.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Warnings {
    /// Whether each of the [`RULES`] was broken.
    is_broken: [bool; RULES.len()],
}

impl Warnings {
    pub(crate) fn insert(&mut self, name: &str) {
        if let Some(place) = RULES.iter().position(|rule| rule.name == name) {
            self.is_broken[place] = true;
        }
    }

    /// The names of the rules.
    pub fn rules(self) -> impl Iterator<Item = &'static str> {
        let broken = RULES.into_iter().zip(self.is_broken).filter(|(_, is_broken)| *is_broken);
        broken.map(|(rule, _)| rule.name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_rule_that_needs_a_declaration_is_a_warning_without_it() {
        let rule = "answer-confirmed";
        let undeclared = Semantics::default();
        assert_eq!(Consequence::of(rule, &undeclared, &BTreeSet::new()), Consequence::Warning);
        assert_eq!(Consequence::of("vote-kept", &undeclared, &BTreeSet::new()), Consequence::Failure);
        let declared = Semantics { confirms_answers: true, ..Semantics::default() };
        assert_eq!(Consequence::of(rule, &declared, &BTreeSet::new()), Consequence::Failure);
        let enforced = BTreeSet::from([rule.to_owned()]);
        assert_eq!(Consequence::of(rule, &undeclared, &enforced), Consequence::Failure);
        assert_eq!(Consequence::of("answer-current", &undeclared, &enforced), Consequence::Warning);
    }

    #[test]
    fn no_design_demands_a_rule_that_needs_enforcing() {
        let etcd = Semantics { steps_down_as_etcd: true, ..Semantics::default() };
        for rule in ["pre-vote-log-compared", "pre-vote-withheld", "vote-request-ignored"] {
            assert_eq!(Consequence::of(rule, &etcd, &BTreeSet::new()), Consequence::Warning);
            let enforced = BTreeSet::from([rule.to_owned()]);
            assert_eq!(Consequence::of(rule, &etcd, &enforced), Consequence::Failure);
        }
    }

    #[test]
    fn a_deviation_from_the_wider_rule_allows_the_narrower_one_and_not_the_reverse() {
        let [wide, narrow] = ["committed-on-majority", "committed-by-new-members"];
        let deviating = |rule: &str| Semantics {
            deviations: [(rule.to_owned(), String::new())].into(),
            ..Semantics::default()
        };
        assert_eq!(Consequence::of(narrow, &deviating(wide), &BTreeSet::new()), Consequence::Allowed(wide));
        assert_eq!(Consequence::of(wide, &deviating(narrow), &BTreeSet::new()), Consequence::Failure);
    }
}
