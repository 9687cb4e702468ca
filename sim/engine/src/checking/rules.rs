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

mod table;
mod consequence;

use serde::Serialize;
use wavetank_process::Semantics;

use crate::checking::{design::Feature, names};

pub use consequence::{Consequence, Stance};
pub use table::*;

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
    pub twin: Option<&'static Self>,
    /// The declaration with which the checks apply a stricter form of the rule.
    field: Option<Field>,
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

    const fn twin_of(self, other: &'static Self) -> Self {
        Self { twin: Some(other), ..self }
    }

    const fn stricter_with(self, field: Field) -> Self {
        Self { field: Some(field), ..self }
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

impl AsRef<str> for Rule {
    fn as_ref(&self) -> &str {
        self.name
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
        is_liveness_of_runs: false,
        cost: None,
        omission: None,
    }
}

const fn warns(name: &'static str, check: &'static str, text: &'static str) -> Rule {
    Rule { level: Level::Warns, ..fails(name, check, text) }
}

/// Looks up a rule by name.
///
/// # Errors
/// Returns an error if no rule has this name.
pub fn find(name: &str) -> Result<&'static Rule, String> {
    RULES.iter().copied().find(|rule| rule.name == name).ok_or_else(|| {
        let names = Vec::from_iter(RULES.iter().map(|rule| rule.name)).join(", ");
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
