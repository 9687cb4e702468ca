//! Parses the steps of a file.
//!
//! `repeat` is unrolled here. Traces, errors, the shrinker and `export` therefore only see ordinary steps.

use ron::value::RawValue;
use serde::Deserialize;
use wavetank_sim::script::{Server, Step, language};

use super::{PARSE_ERROR, Scripted};
use crate::files::mistake::{Mistake, Place};

/// The most steps to which `repeat` may extend a script.
const MAX_STEPS: usize = 10_000;

/// Parses a list of steps, each of which is a part of `source`.
pub(super) fn parse(path: &str, source: &str, list: &[&RawValue]) -> Result<Vec<Scripted>, Mistake> {
    let mut steps = Vec::new();
    for raw in list {
        let (place, remark) = Place::of(source, raw.get_ron());
        let text = place.text(source);
        let name_end = text.find(|letter: char| !letter.is_alphanumeric() && letter != '_');
        let (name, arguments) = text.split_at(name_end.unwrap_or(text.len()));
        if name == "repeat" {
            let mut unrolled = unroll(path, source, place, MAX_STEPS.saturating_sub(steps.len()))?;
            let first = &mut unrolled[0].remark;
            *first = [remark.as_str(), first].join(" ").trim().into();
            steps.append(&mut unrolled);
            continue;
        }
        let step =
            text.parse().or_else(|error| respelled(name, arguments).ok_or(error)).map_err(|error| {
                let mistake = Mistake::syntax(path, source, place, PARSE_ERROR, &error);
                match Step::example(name) {
                    Some(example) => mistake.with(&format!("example: `{example}`")),
                    None => mistake,
                }
            })?;
        steps.push(Scripted { step, place, outermost: place, remark });
    }
    Ok(steps)
}

/// Returns the steps of the `repeat` at this place: at least one, and at most `room`.
fn unroll(path: &str, source: &str, place: Place, room: usize) -> Result<Vec<Scripted>, Mistake> {
    #[derive(Deserialize)]
    #[serde(rename = "repeat")]
    struct Repeat<'a>(usize, #[serde(borrow)] Vec<&'a RawValue>);

    let Repeat(times, body) = language().from_str(place.text(source)).map_err(|error| {
        Mistake::syntax(path, source, place, PARSE_ERROR, &error)
            .with("example: `repeat(3, [wake(n1), settle])`")
    })?;
    let body = parse(path, source, &body)?;
    let total = body.len().saturating_mul(times);
    if !(1..=room).contains(&total) {
        let expected = format!("expected at least 1 step, and at most {MAX_STEPS} in the whole script");
        return Err(Mistake::new(path, source, place, format!("this `repeat` has {total} steps"), expected));
    }
    Ok(body.into_iter().map(|step| Scripted { outermost: place, ..step }).cycle().take(total).collect())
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
