//! Parses the steps of a file.
//!
//! `repeat` is unrolled here, and `unless` is unwrapped. Traces, errors, the shrinker and `export` therefore only see ordinary steps.

use ron::{Error, value::RawValue};
use serde::Deserialize;
use wavetank_sim::script::{Server, Step, language};

use super::{Exemption, PARSE_ERROR, Scenario, Scripted};
use crate::files::mistake::{Mistake, Place};

/// The most steps to which `repeat` or variants may extend a script.
pub(super) const MAX_STEPS: usize = 10_000;

/// The most steps that a list may have as it is written. A script that retells a whole random run has fewer.
const MAX_WRITTEN_STEPS: usize = 1_000_000;

/// The most bytes of steps and remarks to which `repeat` or variants may extend a script.
pub(super) const MAX_BYTES: usize = 4_000_000;

/// The size of a list of steps, including those inside `together`.
#[derive(Clone, Copy, Default)]
pub(super) struct Size {
    steps: usize,
    bytes: usize,
}

impl Size {
    fn with(self, Scripted { step, place, remark, .. }: &Scripted) -> Self {
        Self {
            steps: self.steps + step.all().len(),
            bytes: self.bytes + (place.end - place.start) + remark.len(),
        }
    }

    /// Adds the steps and the text of a variant. It counts as one more step, since it may have none.
    pub(super) fn with_case(self, case: &Scenario) -> Self {
        let with_text = Self { steps: self.steps + 1, bytes: self.bytes + case.source.len() };
        case.script.iter().chain(&case.then).fold(with_text, Self::with)
    }

    pub(super) fn is_excessive(self) -> bool {
        MAX_STEPS < self.steps || MAX_BYTES < self.bytes
    }
}

/// Parses a list of steps, each of which is a part of `source`.
pub(super) fn parse(path: &str, source: &str, list: &[&RawValue]) -> Result<Vec<Scripted>, Mistake> {
    if let Some(excess) = list.get(MAX_WRITTEN_STEPS) {
        let (place, _) = Place::of(source, excess.get_ron());
        let title = format!("this list has {} steps", list.len());
        let advice = format!("expected at most {MAX_WRITTEN_STEPS} steps: split the scenario");
        return Err(Mistake::new(path, source, place, title, advice));
    }
    let mut steps = Vec::new();
    let mut size = Size::default();
    for raw in list {
        let (place, remark) = Place::of(source, raw.get_ron());
        let text = place.text(source);
        let name_end = text.find(|letter: char| !letter.is_alphanumeric() && letter != '_');
        let (name, arguments) = text.split_at(name_end.unwrap_or(text.len()));
        if name == "repeat" {
            let mut unrolled = unroll(path, source, place, size)?;
            let first = &mut unrolled[0].remark;
            *first = [remark.as_str(), first].join(" ").trim().into();
            size = unrolled.iter().fold(size, Size::with);
            steps.append(&mut unrolled);
            continue;
        }
        if name == "unless" {
            let scripted = Scripted { remark, ..exempted(path, source, place)? };
            size = size.with(&scripted);
            steps.push(scripted);
            continue;
        }
        let step =
            text.parse().or_else(|error| respelled(name, arguments).ok_or(error)).map_err(|error| {
                let mistake = Mistake::syntax(path, source, place, PARSE_ERROR, &error);
                match tip(name, &error.code) {
                    Some(tip) => mistake.with(&tip),
                    None => mistake,
                }
            })?;
        let scripted = Scripted { step, place, outermost: place, remark, exemption: None, is_added: false };
        size = size.with(&scripted);
        steps.push(scripted);
    }
    Ok(steps)
}

/// How to write the step of this name.
fn tip(name: &str, error: &Error) -> Option<String> {
    let example = Step::example(name)?;
    let is_in_filter =
        matches!(error, Error::NoSuchStructField { expected, .. } if expected.contains(&"kind"));
    match name {
        // The step's example has another condition, and the error already lists the fields.
        "expect" | "expect_rule" | "run_until" | "run_among" if is_in_filter => None,
        "together" => {
            Some(format!("example: `{example}`; its steps need their exact form, such as `campaign(n1)`"))
        }
        _ => Some(format!("example: `{example}`")),
    }
}

/// Returns the steps of the `repeat` at this place, of which there is at least one.
fn unroll(path: &str, source: &str, place: Place, before: Size) -> Result<Vec<Scripted>, Mistake> {
    #[derive(Deserialize)]
    #[serde(rename = "repeat")]
    struct Repeat<'a>(usize, #[serde(borrow)] Vec<&'a RawValue>);

    let Repeat(times, body) = language().from_str(place.text(source)).map_err(|error| {
        Mistake::syntax(path, source, place, PARSE_ERROR, &error)
            .with("example: `repeat(3, [wake(n1), settle])`")
    })?;
    let body = parse(path, source, &body)?;
    let once = body.iter().fold(Size::default(), Size::with);
    let total = once.steps.saturating_mul(times);
    let room = MAX_STEPS.saturating_sub(before.steps);
    if !(1..=room).contains(&total) {
        let expected = format!("expected at least 1 step, and at most {MAX_STEPS} in the whole script");
        return Err(Mistake::new(path, source, place, format!("this `repeat` has {total} steps"), expected));
    }
    let bytes = once.bytes.saturating_mul(times);
    if MAX_BYTES.saturating_sub(before.bytes) < bytes {
        let expected = format!("expected at most {MAX_BYTES} bytes in the whole script");
        return Err(Mistake::new(path, source, place, format!("this `repeat` has {bytes} bytes"), expected));
    }
    let length = body.len() * times;
    Ok(body.into_iter().map(|step| Scripted { outermost: place, ..step }).cycle().take(length).collect())
}

/// Returns the expectation in the `unless` at this place.
fn exempted(path: &str, source: &str, place: Place) -> Result<Scripted, Mistake> {
    const EXAMPLE: &str = "example: `unless(no_pre_votes, expect(role(n2, pre_candidate)))`";

    #[derive(Deserialize)]
    #[serde(rename = "unless")]
    struct Unless<'a>(Exemption, #[serde(borrow)] &'a RawValue);

    let Unless(exemption, inner) = language()
        .from_str(place.text(source))
        .map_err(|error| Mistake::syntax(path, source, place, PARSE_ERROR, &error).with(EXAMPLE))?;
    match <[_; 1]>::try_from(parse(path, source, &[inner])?) {
        Ok(
            [
                scripted @ Scripted {
                    step: Step::Expect(_) | Step::RunUntil { .. } | Step::RunAmong { until: Some(_), .. },
                    exemption: None,
                    ..
                },
            ],
        ) => Ok(Scripted { outermost: place, exemption: Some(exemption), ..scripted }),
        _ => Err(Mistake::new(path, source, place, "`unless` needs one expectation or wait", EXAMPLE)),
    }
}

/// Reads a step whose only argument is a server, with or without a label: `elect(n1)`, `campaign(server: n1)`.
fn respelled(name: &str, arguments: &str) -> Option<Step> {
    #[derive(Deserialize)]
    #[serde(deny_unknown_fields)]
    struct Labelled {
        server: Server,
    }

    let labelled = language().from_str(arguments).map(|Labelled { server }| (server,));
    let (server,) = labelled.or_else(|_| language().from_str(arguments)).ok()?;
    let label = match name {
        "elect" | "unreachable" | "update" => "server:",
        "transfer" => "to:",
        _ => "",
    };
    format!("{name}({label}{})", language().to_string(&server).ok()?).parse().ok()
}
