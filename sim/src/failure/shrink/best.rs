//! Tracks the simplest failing script found so far, and confirms that it really fails.
//!
//! A liveness violation is only detected when the recovery time limit expires, which takes many
//! more events than the script itself. Candidates are therefore tried with a short limit. However,
//! a cluster that recovers slowly is still correct, so a script only becomes the best one after a
//! *proof*: a second run in which it also fails with the full limit.
//!
//! Invariant: the best script fails with the full recovery phase.

use wavetank_runs::script::{Script, Step};

use super::{
    budget::Budget,
    oracle::{Attempt, Failing, Oracle},
    simplicity::{is_readable, is_simpler},
};

/// The time limit of the recovery phase while scripts are tried, in longest election timeouts. It is doubled
/// whenever it has misled the search.
const FIRST_RECOVERY_LIMIT: u64 = 4;

/// Between two proofs, the search takes this many times the events of a proof.
const SEARCH_PER_PROOF: u64 = 3;

/// A proof has shown that a script passes. The search has to go back to one that fails.
pub(super) struct Disproved;

pub(super) struct Best<'s, 'a> {
    oracle: Oracle<'s, 'a>,
    proven: Failing,
    /// A simpler script that waits for its proof.
    unproven: Option<Failing>,
    recovery_limit: u64,
    /// The events of the search at which the next proof is due.
    next_proof: u64,
}

impl<'s, 'a> Best<'s, 'a> {
    pub(super) fn new(proven: Failing, oracle: Oracle<'s, 'a>) -> Self {
        let recovery_limit = oracle.recovery_limit.min(FIRST_RECOVERY_LIMIT);
        Self { oracle, proven, unproven: None, recovery_limit, next_proof: 0 }
    }

    pub(super) fn proven(&self) -> &Failing {
        &self.proven
    }

    pub(super) fn is_readable(&self) -> bool {
        is_readable(&self.proven.script)
    }

    /// The oracle with which scripts are tried, up to this many steps of their recovery phase.
    pub(super) fn quick_oracle(&self, recovery_steps: usize) -> Oracle<'s, 'a> {
        self.oracle.quick(self.recovery_limit, recovery_steps)
    }

    /// Notes a script that fails for the [quick oracle](Self::quick_oracle).
    pub(super) fn offer(&mut self, failing: &Failing, budget: &mut Budget<'_>) -> Result<(), Disproved> {
        let simplest = self.unproven.as_ref().unwrap_or(&self.proven);
        if is_simpler(&failing.script, &simplest.script) {
            self.unproven = Some(failing.clone());
        }
        let Some(Failing { script, .. }) = &self.unproven else { return Ok(()) };
        let becomes_readable = is_readable(script) && !self.is_readable();
        if !ends_with_recovery(script) || becomes_readable || self.next_proof <= budget.events() {
            self.prove(budget)?;
        }
        Ok(())
    }

    /// Proves the script that waits for that, if there is one.
    pub(super) fn prove(&mut self, budget: &mut Budget<'_>) -> Result<(), Disproved> {
        let Some(unproven) = self.unproven.take() else { return Ok(()) };
        if ends_with_recovery(&unproven.script) {
            let Attempt { failing, events, .. } = self.oracle.attempt(&unproven.script);
            budget.count_events(events);
            self.next_proof = budget.events() + SEARCH_PER_PROOF * events;
            let Some(failing) = failing else {
                self.recovery_limit = self.oracle.recovery_limit.min(2 * self.recovery_limit);
                return Err(Disproved);
            };
            self.proven = Failing { is_rebuilt: unproven.is_rebuilt, ..failing };
        } else {
            self.proven = unproven;
        }
        Ok(())
    }
}

fn ends_with_recovery(script: &Script) -> bool {
    script.steps.last() == Some(&Step::Recover)
}
