//! Renders a history as an HTML report. Operations are drawn as bars, with one lane per client and
//! time running from left to right. The report is a single file that works offline.
//!
//! If the history is linearizable, a line connects the bars in the order that the checker found,
//! with a dot at the point where each operation took effect. Otherwise, the report summarizes the
//! violation in one sentence, opens at the response that cannot be explained, and highlights the
//! operations that prove the violation. [Notes](History::note) are drawn behind the operations. The
//! URL fragment can select an operation and a key, as in `page.html#op=7&key=x`.
//!
//! This module only prepares the data, which two scripts then draw: `layout.js` computes all
//! positions, and `page.js` draws the visible area and implements the controls.

// Only `page_with` depends on the specification. The other functions are compiled once, and because
// they are `#[inline]`, only by a program that draws pages.

use serde_json::{Value, json};

use crate::{
    history::{Ending, EventNumber, History, Note, Operation, OperationId, OutcomeCounts},
    printable::shorten,
    sort,
    specification::{HistoryOf, Keys, Specification},
    verdict::{Report, Verdict, Violation},
};

/// The most operations on a page: browsers cannot draw wider ones.
const MAX_OPERATIONS: usize = 50_000;
/// The most characters of an input or an output. Operations that prove a violation are never
/// shortened.
const MAX_CHARACTERS: usize = 500;

/// Renders a history and its verdict as an HTML report.
pub fn page<S: Specification>(title: &str, spec: &S, history: &HistoryOf<S>, report: &Report) -> String {
    page_with(title, &[], spec, history, report)
}

/// Renders a history and its verdict as an HTML report, with additional remarks about the verdict.
pub fn page_with<S: Specification>(
    title: &str,
    remarks: &[String],
    spec: &S,
    history: &HistoryOf<S>,
    report: &Report,
) -> String {
    assemble(title, remarks, contents(spec, history, report))
}

/// Like [`page_with`], for a history whose verdict proves nothing. The report shows the verdict
/// `unknown`, with this reason.
pub fn inconclusive_page<S: Specification>(
    title: &str,
    reason: &str,
    remarks: &[String],
    spec: &S,
    history: &HistoryOf<S>,
    report: &Report,
) -> String {
    let mut data = contents(spec, history, report);
    data["verdict"] = json!("unknown");
    data["reason"] = json!(reason);
    assemble(title, remarks, data)
}

/// Puts the operations in words, and returns the [`data`] of the page.
fn contents<S: Specification>(spec: &S, history: &HistoryOf<S>, report: &Report) -> Value {
    let violation =
        if let Verdict::Violation(violation) = &report.verdict { Some(&**violation) } else { None };
    let mut operations = Vec::new();
    for operation in shown(history, violation) {
        let keys = match spec.keys(&operation.input) {
            Keys::One(key) => vec![spec.show_key(&key)],
            Keys::Several(keys) => keys.iter().map(|key| spec.show_key(key)).collect(),
            Keys::All => Vec::new(),
        };
        let input = |input| (keys, spec.show_input(input));
        operations.push(operation.as_ref().map(input, |output| spec.show_output(output)));
    }
    data(&operations, history.counts(), history.notes(), &report.verdict)
}

/// An operation in words. Its input comes with its keys; without any, it concerns all keys.
type InWords = Operation<(Vec<String>, String), String>;

#[inline]
fn assemble(title: &str, remarks: &[String], mut data: Value) -> String {
    data["remarks"] = json!(remarks);
    // HTML ends a script element at `</script`, and treats `<!--` in it specially.
    let data = data.to_string().replace('<', "\\u003c");
    let title = title.replace('&', "&amp;").replace('<', "&lt;");
    let page = include_str!("html/page.html");
    let (head, rest) = page.split_once("<!-- data -->").expect("the page has a place for the data");
    let head = head.replace("/* style */", include_str!("html/page.css")).replace("<!-- title -->", &title);
    let scripts = concat!(include_str!("html/layout.js"), include_str!("html/page.js"));
    [&head, data.as_str(), &rest.replace("/* scripts */", scripts)].concat()
}

/// The data for the page's scripts.
#[inline]
fn data(shown: &[InWords], counts: OutcomeCounts, notes: &[Note], verdict: &Verdict) -> Value {
    let (name, reason, violation) = match verdict {
        Verdict::Linearizable { .. } => {
            ("linearizable", "The operations have an order that explains every response.".to_owned(), None)
        }
        Verdict::Violation(violation) => ("violation", violation.reason().to_owned(), Some(&**violation)),
        Verdict::Unknown { .. } => ("unknown", verdict.to_string(), None),
    };
    let order = if let Verdict::Linearizable { witness } = verdict { numbers(witness) } else { Vec::new() };
    let core = violation.map_or(&[][..], |violation| &violation.core);
    let mut clients: Vec<_> = shown.iter().map(|operation| operation.client).collect();
    sort::by_number(&mut clients, |client| client.0);
    clients.dedup();
    let OutcomeCounts { completed, failed, abandoned, open } = counts;
    json!({
        "verdict": name,
        "reason": reason,
        "story": violation.map_or_else(Vec::new, story),
        "first_bad": violation.map(|violation| violation.first_bad.0),
        "violated_keys": violation.map_or(&[][..], |violation| &violation.keys),
        "core": numbers(core),
        "order": order,
        "counts": { "all": completed + failed + abandoned + open, "answered": completed, "unanswered": abandoned + open, "failed": failed },
        "clients": clients.iter().map(ToString::to_string).collect::<Vec<_>>(),
        "operations": shown.iter().map(|operation| drawn(operation, core)).collect::<Vec<_>>(),
        "notes": notes.iter().map(|Note { text, ends, after, at_ns }| {
            json!({ "text": text, "ends": ends, "after": after.0, "at_ns": at_ns.to_string() })
        }).collect::<Vec<_>>(),
    })
}

fn numbers(operations: &[OperationId]) -> Vec<u64> {
    operations.iter().map(|id| id.0).collect()
}

/// An operation, in the form in which the page's scripts read it.
#[inline]
fn drawn(operation: &InWords, core: &[OperationId]) -> Value {
    let Operation { id, client, input: (keys, input), invoked, invoked_at_ns, ending } = operation;
    let room = if core.binary_search(id).is_ok() { usize::MAX } else { MAX_CHARACTERS };
    let (ending_name, ended_at_ns, output) = match ending {
        Ending::Open => ("open", None, None),
        Ending::Abandoned { event: _ } => ("abandoned", None, None),
        Ending::Failed { event: _ } => ("failed", None, None),
        Ending::Completed { event: _, at_ns, output } => {
            ("answered", Some(at_ns.to_string()), Some(shorten(output, room)))
        }
    };
    json!({
        "id": id.0,
        "client": client.to_string(),
        "keys": keys,
        "input": shorten(input, room),
        "invoked": invoked.0,
        // As text, because browsers would round the number.
        "invoked_at_ns": invoked_at_ns.to_string(),
        "ending": ending_name,
        "ended": ending.event().map(|(event, _)| event.0),
        "ended_at_ns": ended_at_ns,
        "output": output,
    })
}

/// The lines of a violation's story after the reason, each with the operation that it describes.
#[inline]
fn story(Violation { story, .. }: &Violation) -> Vec<Value> {
    let is_named = |operation: Option<OperationId>| operation.is_some_and(|id| story.named.contains(&id));
    let line = |operation: Option<OperationId>, text: &str| {
        let number = operation.map(|id| id.0);
        json!({ "text": text, "operation": number, "is_named": is_named(operation) })
    };
    let remarks = story.remarks.iter().map(|text| line(None, text));
    // A long proof scrolls, and without the operations that the reason names it may seem to show no violation.
    let named = story.proof.iter().filter(|(operation, _)| is_named(*operation));
    let others = story.proof.iter().filter(|(operation, _)| !is_named(*operation));
    let proof = named.chain(others).map(|(operation, text)| line(*operation, text));
    remarks.chain(proof).collect()
}

/// The operations to show: all of them, or, if there are too many, the last ones up to the
/// violation, and the proof.
fn shown<'a, I, O>(history: &'a History<I, O>, violation: Option<&Violation>) -> Vec<&'a Operation<I, O>> {
    let all = history.operations();
    let mut shown = Vec::new();
    let mut recent = all;
    if MAX_OPERATIONS < all.len() {
        let last = violation.map_or(EventNumber(u64::MAX), |violation| violation.first_bad);
        let begun = all.partition_point(|operation| operation.invoked <= last);
        recent = &all[begun.saturating_sub(MAX_OPERATIONS)..begun];
        for &id in violation.map_or(&[][..], |violation| &violation.core) {
            shown.extend(history.operation(id).filter(|_| id < recent[0].id));
        }
    }
    shown.extend(recent);
    shown
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        check::check,
        history::ClientId,
        specifications::register::{Input, Output, Registers},
        verdict::Budget,
    };

    /// The HTML page of a history, and its data.
    fn drawn(read: &'static str) -> (String, Value) {
        let mut history = History::default();
        let write = history.invoke(ClientId(1), Input::Write("x", "<b>"), 0).unwrap();
        history.complete(write, Output::Written, 5).unwrap();
        history.note("</script>", None, 6);
        let read_id = history.invoke(ClientId(2), Input::Read("x"), 7).unwrap();
        history.complete(read_id, Output::Value(read), 9).unwrap();
        history.invoke(ClientId(3), Input::Write("x", "late"), 9).unwrap();
        let spec = Registers::holding("nothing");
        let report = check(&spec, &history, Budget::default());
        let page = page("a & <b>", &spec, &history, &report);
        let (_, data) = page.split_once("id=\"data\">").unwrap();
        let data = serde_json::from_str(data.split_once("</script>").unwrap().0).unwrap();
        (page, data)
    }

    #[test]
    fn a_violation_comes_with_its_reason_and_links_to_what_proves_it() {
        let (_, data) = drawn("nothing");
        assert_eq!(
            data["reason"],
            r#"client 2 read the old value `nothing` from x after `write x, "<b>"` had completed."#
        );
        assert_eq!((&data["first_bad"], &data["core"]), (&json!(4), &json!([1, 2])));
        let story = data["story"].as_array().unwrap();
        let links: Vec<_> = story.iter().map(|line| line["operation"].as_u64()).collect();
        assert_eq!(links, [None, None, Some(1), Some(2)], "{story:#?}");
    }

    #[test]
    fn history_text_is_escaped_and_no_external_resource_is_loaded() {
        let (page, data) = drawn("<b>");
        assert_eq!((&data["order"], &data["first_bad"]), (&json!([1, 2]), &Value::Null));
        assert_eq!(data["notes"], json!([{ "text": "</script>", "ends": null, "after": 2, "at_ns": "6" }]));
        assert!(page.contains("<h1>a &amp; &lt;b>") && !page.contains("<b>"), "{page}");
        let elsewhere = page.replace("http://www.w3.org/2000/svg", "");
        for text in ["http:", "https:", "src=", "@import", "<link"] {
            assert!(!elsewhere.contains(text), "{text}: {page}");
        }
    }

    #[test]
    fn a_long_history_shows_its_end_and_the_proof_of_its_violation() {
        let mut history = History::default();
        let mut ask = |input, output| {
            let id = history.invoke(ClientId(1), input, 0).unwrap();
            history.complete(id, output, 0).unwrap();
        };
        ask(Input::Write("x", 1), Output::Written);
        for _ in 0..MAX_OPERATIONS {
            ask(Input::Read("y"), Output::Value(0));
        }
        ask(Input::Read("x"), Output::Value(0));
        ask(Input::Read("y"), Output::Value(0));
        let report = check(&Registers::holding(0), &history, Budget::default());
        let Verdict::Violation(violation) = &report.verdict else { panic!("{}", report.verdict) };
        let shown: Vec<_> = shown(&history, Some(violation)).iter().map(|operation| operation.id.0).collect();
        let last = MAX_OPERATIONS as u64 + 2;
        assert_eq!((shown[0], shown[1], shown.last()), (1, 3, Some(&last)));
    }
}
