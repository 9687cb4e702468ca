//! The flags that allow and enforce rules, as `Harness::allow_deviation` and `Harness::enforce` do.

use std::sync::Arc;

use clap::{Args, builder::PossibleValuesParser};
use serde::{Deserialize, Serialize};
use wavetank_process::Declaration;
use wavetank_sim::{
    checking::rules::{self, RULES, Stance},
    cluster::implementation::{self, Implementation},
};

/// The reason that reports give for a deviation.
const REASON: &str = "--allow-deviation names it";

#[derive(Clone, Debug, Default, PartialEq, Eq, Args, Serialize, Deserialize)]
#[command(about = None, long_about = None)]
pub(crate) struct RuleFlags {
    /// Rules that the implementation may break (e.g. answer-confirmed)
    #[arg(long, global = true, display_order = 97, value_name = "RULES", value_delimiter = ',', value_parser = names(), hide_possible_values = true)]
    allow_deviation: Vec<String>,
    /// Rules whose warnings count as failures (e.g. catch-up-prompt)
    #[arg(long, global = true, display_order = 98, value_name = "RULES", value_delimiter = ',', value_parser = names(), hide_possible_values = true)]
    enforce: Vec<String>,
}

fn names() -> PossibleValuesParser {
    PossibleValuesParser::new(RULES.iter().map(|rule| rule.name))
}

impl RuleFlags {
    /// Adds further rules. The result is sorted, so that equal sets compare as equal.
    pub(super) fn extend(&mut self, other: &Self) {
        for (own, more) in
            [(&mut self.allow_deviation, &other.allow_deviation), (&mut self.enforce, &other.enforce)]
        {
            own.extend_from_slice(more);
            own.sort_unstable();
            own.dedup();
        }
    }

    /// These flags as they are typed, each after a space.
    pub(super) fn words(&self) -> String {
        let flags = [("--allow-deviation", &self.allow_deviation), ("--enforce", &self.enforce)];
        let given = flags.into_iter().filter(|(_, rules)| !rules.is_empty());
        given.map(|(flag, rules)| format!(" {flag} {}", rules.join(","))).collect()
    }

    /// # Errors
    /// Returns an error if a rule is both allowed and enforced, or does not exist. A later version may have stored it.
    pub(super) fn apply(
        &self,
        mut program: Arc<dyn Implementation>,
    ) -> Result<Arc<dyn Implementation>, String> {
        for rule in &self.allow_deviation {
            program = implementation::deviating(program, rule, REASON)?;
        }
        for rule in &self.enforce {
            let Declaration { semantics, enforces, .. } = program.declaration();
            if let Some(allowed) = Stance::of(rules::find(rule)?, semantics, enforces).deviation {
                return Err(format!(
                    "--enforce {rule} would have no effect, because {} is also allowed: remove one of the two",
                    if allowed.name == rule { "that rule" } else { allowed.name }
                ));
            }
            program = implementation::enforcing(program, rule)?;
        }
        Ok(program)
    }
}
