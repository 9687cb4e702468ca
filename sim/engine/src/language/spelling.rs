//! Parses and prints steps in the syntax of scenario files.
//!
//! The code that reads and writes RON is large, and the simulator's event loop does not need it.
//! `#[inline]` moves its compilation to the calling packages, which are not optimised.

use std::{fmt, str::FromStr};

use ron::{error::SpannedError, extensions::Extensions, ser::PrettyConfig};

use super::Step;

/// Returns the RON options for reading and writing scenarios.
pub fn language() -> ron::Options {
    ron::Options::default()
        .with_default_extension(Extensions::IMPLICIT_SOME | Extensions::UNWRAP_VARIANT_NEWTYPES)
}

impl FromStr for Step {
    type Err = SpannedError;

    #[inline]
    fn from_str(source: &str) -> Result<Self, SpannedError> {
        language().from_str(source)
    }
}

/// Writes the step on one line, in scenario syntax. Its servers and clients must have
/// [names](super::MAX_NAMED).
impl fmt::Display for Step {
    #[inline]
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // A command often has quotes of its own, which a raw string leaves as they are.
        let is_raw = matches!(self, Self::Ask { command, .. } if !command.contains(char::is_control));
        let on_one_line =
            PrettyConfig::new().compact_structs(true).compact_arrays(true).escape_strings(!is_raw);
        f.write_str(&language().to_string_pretty(self, on_one_line).map_err(|_| fmt::Error)?)
    }
}

#[cfg(test)]
mod tests {
    use ron::Error;

    use super::*;

    #[test]
    fn every_step_has_an_example_that_is_written_as_it_was_read() {
        let Err(SpannedError { code: Error::NoSuchEnumVariant { expected: names, .. }, .. }) =
            "dance".parse::<Step>()
        else {
            panic!("`dance` is a step");
        };
        // `make_room`, the old name of `mend_disk`, is accepted but has no example.
        for name in names.iter().filter(|name| **name != "make_room") {
            let example = Step::example(name).unwrap_or_else(|| panic!("`{name}` has no example"));
            let step = example.parse::<Step>().unwrap();
            assert_eq!(step.name(), *name);
            // Validation limits the durations in a step, so `duration` must not overlook one.
            if let Some(written) = example.split('"').find_map(|text| text.parse().ok()) {
                assert_eq!(step.duration(), Some(written), "{example}");
            }
            assert_eq!(step.to_string().parse(), Ok(step));
        }
    }
}
