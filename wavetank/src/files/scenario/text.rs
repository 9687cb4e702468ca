//! Serializes scenarios to text.

use wavetank_sim::{
    checking::invariants,
    script::{Script, Step},
};

use super::{Scenario, parse};

/// The scenario of a script that `breaks` a check. The steps from the position `then` on follow under `then`.
/// `None` if [`parse`] refuses it.
pub(crate) fn scenario(
    story: &str,
    implementation: Option<&str>,
    breaks: &str,
    script: &Script,
    then: usize,
) -> Option<Scenario> {
    let breaks = if invariants::of(breaks).is_some() { breaks.to_owned() } else { format!("{breaks:?}") };
    let list = |steps: &[Step]| {
        let lines = steps.iter().map(|step| format!("        {step},\n"));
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
