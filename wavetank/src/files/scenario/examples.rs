//! Adds an example to messages about steps that are written wrongly.

use super::{Mistake, Step};

/// Adds an example of the step to a mistake in it.
pub(super) fn add(step: &str, mistake: Mistake) -> Mistake {
    match step.split(|c: char| !c.is_alphanumeric() && c != '_').next().and_then(Step::example) {
        Some(example) => mistake.with(&format!("write it like `{example}`")),
        None => mistake,
    }
}

#[cfg(test)]
mod tests {
    use ron::Error;

    use super::*;
    use crate::scenario::language;

    fn read(step: &str) -> Result<Step, Error> {
        language().from_str(step).map_err(|error| error.code)
    }

    #[test]
    fn every_step_has_an_example_that_can_be_read() {
        let Err(Error::NoSuchEnumVariant { expected: steps, .. }) = read("dance") else {
            panic!("`dance` is a step");
        };
        // `make_room`, the old name of `mend_disk`, is accepted but has no example.
        for step in steps.iter().filter(|step| **step != "make_room") {
            let example = Step::example(step).unwrap_or_else(|| panic!("`{step}` has no example"));
            assert!(read(example).is_ok(), "{example}");
        }
    }
}
