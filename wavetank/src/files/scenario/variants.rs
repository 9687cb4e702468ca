//! Writes each variant of an exam question as a scenario of its own.
//!
//! A rule often has several cases, such as an earlier and a later term. A variant states only how its case
//! differs from the question. Its text is put together from the parts of the file, so that it is parsed,
//! played, shown and saved like any other scenario.

use ron::{error::SpannedError, value::RawValue};
use serde::Deserialize;
use wavetank_sim::script::language;

/// The parts of a question or of a variant, as text. A variant inherits those that it leaves out.
#[derive(Clone, Default, Deserialize)]
#[serde(rename = "Scenario", default, deny_unknown_fields, bound(deserialize = "'de: 'a"))]
struct Parts<'a> {
    story: Option<&'a RawValue>,
    seen: Option<&'a RawValue>,
    /// How a variant differs, as a phrase.
    about: Option<String>,
    cluster: Option<&'a RawValue>,
    given: Option<&'a RawValue>,
    breaks: Option<&'a RawValue>,
    may_refuse: Option<&'a RawValue>,
    script: Option<Vec<&'a RawValue>>,
    /// Steps that follow those of `script`.
    more: Vec<&'a RawValue>,
    then: Option<&'a RawValue>,
    preconditions: Option<&'a RawValue>,
    variants: Vec<Self>,
}

/// The question itself, or one of its variants.
pub(super) struct Case {
    pub(super) about: Option<String>,
    pub(super) source: String,
    /// Whether it has a story or variants of its own, which only a question may have.
    pub(super) is_whole_question: bool,
}

/// Returns the question without its variants, followed by each of these.
pub(super) fn cases(source: &str) -> Result<Vec<Case>, SpannedError> {
    let question: Parts<'_> = language().from_str(source)?;
    let cases = [&question].into_iter().chain(&question.variants);
    let written = |case: &Parts<'_>| Case {
        about: case.about.clone(),
        source: case.text(&question),
        is_whole_question: case.story.is_some() || !case.variants.is_empty(),
    };
    Ok(cases.map(written).collect())
}

impl Parts<'_> {
    fn text(&self, question: &Self) -> String {
        let field = |name: &str, value: Option<&RawValue>| {
            value.map(|value| format!("    {name}: {},\n", value.get_ron().trim())).unwrap_or_default()
        };
        let script = self.script.as_ref().or(question.script.as_ref());
        let steps = script.into_iter().flatten().chain(&self.more);
        let steps = String::from_iter(steps.map(|step| format!("        {},\n", step.get_ron().trim())));
        let fields = [
            field("story", question.story),
            field("seen", self.seen.or(question.seen)),
            field("cluster", self.cluster.or(question.cluster)),
            field("given", self.given.or(question.given)),
            field("breaks", self.breaks.or(question.breaks)),
            field("may_refuse", self.may_refuse.or(question.may_refuse)),
            format!("    script: [\n{steps}    ],\n"),
            field("then", self.then.or(question.then)),
            field("preconditions", self.preconditions.or(question.preconditions)),
        ];
        format!("Scenario(\n{})\n", fields.concat())
    }
}
