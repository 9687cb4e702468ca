//! Writes scenarios as text.

use ron::ser::PrettyConfig;

use super::{Scenario, Script, Step, language, parse};
use crate::invariants;

/// The scenario of a script that `breaks` a check. The steps from the position `then` on follow under `then`.
/// `None` if [`parse`] refuses it.
pub(super) fn scenario(
    story: &str,
    implementation: Option<&str>,
    breaks: &str,
    script: &Script,
    then: usize,
) -> Option<Scenario> {
    let breaks = if invariants::of(breaks).is_some() { breaks.to_owned() } else { format!("{breaks:?}") };
    let list = |steps: &[Step]| {
        let lines = steps.iter().map(|step| format!("        {},\n", written(step)));
        (!steps.is_empty()).then(|| format!("[\n{}    ]", lines.collect::<String>()))
    };
    let fields = [
        ("implementation", implementation.map(|name| format!("{name:?}"))),
        ("story", Some(format!("{story:?}"))),
        ("cluster", script.cluster.settings()),
        ("breaks", Some(breaks)),
        ("script", list(&script.steps[..then])),
        ("then", list(&script.steps[then..])),
    ];
    let lines = fields.into_iter().filter_map(|(name, value)| Some(format!("    {name}: {},\n", value?)));
    parse("found.ron", &format!("Scenario(\n{})\n", lines.collect::<String>())).ok()
}

/// A step as text on one line.
pub(crate) fn written(step: &Step) -> String {
    let on_one_line = PrettyConfig::new().compact_structs(true).compact_arrays(true);
    language().to_string_pretty(step, on_one_line).expect("every step can be written")
}
