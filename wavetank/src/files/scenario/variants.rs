//! Writes each variant of a scenario as a scenario of its own.
//!
//! A rule often has several cases, such as an earlier and a later term. A variant states only how its case
//! differs from the scenario. Its text is put together from the parts of the file, so that it is parsed,
//! played, shown and saved like any other scenario.

use ron::value::RawValue;
use serde::Deserialize;
use wavetank_sim::script::language;

use super::{
    PARSE_ERROR, Scenario, parse_script,
    steps::{MAX_BYTES, MAX_STEPS, Size},
};
use crate::files::mistake::{Mistake, Place};

/// The parts of a scenario or of a variant, as text. A variant inherits those that it leaves out.
#[derive(Clone, Default, Deserialize)]
#[serde(rename = "Scenario", default, deny_unknown_fields, bound(deserialize = "'de: 'a"))]
struct Parts<'a> {
    story: Option<&'a RawValue>,
    implementation: Option<&'a RawValue>,
    seed: Option<&'a RawValue>,
    seen: Option<&'a RawValue>,
    /// How a variant differs, as a phrase.
    about: Option<String>,
    cluster: Option<&'a RawValue>,
    given: Option<&'a RawValue>,
    breaks: Option<&'a RawValue>,
    also_breaks: Option<&'a RawValue>,
    builds_on: Option<&'a RawValue>,
    may_refuse: Option<&'a RawValue>,
    script: Option<Vec<&'a RawValue>>,
    /// Steps that follow those of `script`.
    more: Vec<&'a RawValue>,
    then: Option<&'a RawValue>,
    preconditions: Option<&'a RawValue>,
    costs: Option<&'a RawValue>,
    variants: Vec<Self>,
}

/// Returns the scenario without its variants, followed by each of these.
pub(super) fn parse(scenario: &Scenario) -> Result<Vec<Scenario>, Mistake> {
    let Scenario { path, source, name, .. } = scenario;
    let mistake = |title, expected: &str| scenario.mistake(scenario.place_of("variants"), title, expected);
    if scenario.may.is_some() {
        return Err(mistake("`variants` cannot be combined with `may`", "expected one file for each scope"));
    }
    let unparsed = |error| Mistake::syntax(path, source, Place::whole(source), PARSE_ERROR, &error);
    let whole: Parts<'_> = language().from_str(source).map_err(unparsed)?;
    let is_variant = |parts: &Parts<'_>| {
        parts.about.is_some() && parts.story.or(parts.implementation).is_none() && parts.variants.is_empty()
    };
    if !whole.variants.iter().all(is_variant) {
        let expected = "expected `about` in each variant, with a phrase that says how it differs, and none of \
                        `story`, `implementation` and `variants`";
        return Err(mistake("invalid variant", expected));
    }
    let mut cases = Vec::new();
    let mut size = Size::default();
    for parts in [&whole].into_iter().chain(&whole.variants) {
        // An error shows lines of the variant's own text, which the file does not have.
        let shown = parts.about.as_ref().map_or_else(|| path.clone(), |it| format!("{path}, variant {it:?}"));
        let case = parse_script(&shown, &parts.text(&whole))?;
        // Each case has a copy of what it inherits, so the limits are for all of them together.
        size = size.with_case(&case);
        if size.is_excessive() {
            let expected = format!(
                "expected at most {MAX_STEPS} steps and {MAX_BYTES} bytes in all, where each variant also \
                 counts what it inherits. Move some variants to another file"
            );
            return Err(mistake("the variants are too large", &expected));
        }
        let variant = parts.about.clone();
        cases.push(Scenario { name: name.clone(), is_edited: variant.is_some(), variant, ..case });
    }
    Ok(cases)
}

impl Parts<'_> {
    fn text(&self, whole: &Self) -> String {
        let field = |name: &str, value: Option<&RawValue>| {
            value.map(|value| format!("    {name}: {},\n", value.get_ron().trim())).unwrap_or_default()
        };
        let script = self.script.as_ref().or(whole.script.as_ref());
        let steps = script.into_iter().flatten().chain(&self.more);
        let steps = String::from_iter(steps.map(|step| format!("        {},\n", step.get_ron().trim())));
        let fields = [
            field("story", whole.story),
            field("implementation", whole.implementation),
            field("seed", self.seed.or(whole.seed)),
            field("seen", self.seen.or(whole.seen)),
            field("cluster", self.cluster.or(whole.cluster)),
            field("given", self.given.or(whole.given)),
            field("breaks", self.breaks.or(whole.breaks)),
            field("also_breaks", self.also_breaks.or(whole.also_breaks)),
            field("builds_on", self.builds_on.or(whole.builds_on)),
            field("may_refuse", self.may_refuse.or(whole.may_refuse)),
            format!("    script: [\n{steps}    ],\n"),
            field("then", self.then.or(whole.then)),
            field("preconditions", self.preconditions.or(whole.preconditions)),
            field("costs", self.costs.or(whole.costs)),
        ];
        format!("Scenario(\n{})\n", fields.concat())
    }
}
