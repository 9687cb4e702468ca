//! Adds the results of an exam's questions to the findings of its random runs.

use std::{cmp::Reverse, collections::BTreeMap, mem};

use crate::{
    command::{
        findings::{Failure, FindingsText},
        render::count,
    },
    exam::{Answer, Ending, catalogue},
    files::{page::Drawing, scenario::Scenario},
    minimize::Account,
    report,
    search::overview::{Item, OpenQuestion, OpenReason},
};

pub(super) fn add_questions(
    findings: &mut FindingsText,
    ending: &Ending<'_>,
    answers: &[Answer],
    implementation: &str,
) {
    findings.title = format!("Exam of {implementation}");
    findings.overview.objection = ending.overall.objection.clone();
    let of_runs = mem::replace(&mut findings.overview.verdict, ending.verdict());
    if findings.tested.is_empty() {
        findings.overview.untested.push("random runs".to_owned().into());
        findings.overview.untested.extend(Item::all_untested(ending.overall.evidence, ""));
    } else {
        findings.overview.figures.insert(0, format!("random runs{}", of_runs.rest));
    }
    if let unasked @ 1.. = catalogue::questions(&[]).len().saturating_sub(answers.len()) {
        findings
            .overview
            .untested
            .push(format!("{} that --only left out", count(unasked as u64, "question")).into());
    }
    findings.add_warnings(ending.warnings);

    // A question shows a bug more directly than a random run does.
    let of_runs = mem::take(&mut findings.failures);
    let rows = ending.table.rows();
    let of_questions = ending.table.kinds().into_iter().filter_map(|alike| {
        let place = |failed: &&Answer| answers.iter().position(|answer| std::ptr::eq(answer, *failed));
        let questions = Vec::from_iter(alike.iter().filter_map(place));
        let failure = failure(&rows[*questions.first()?].drawing, &alike)?;
        Some(Failure { questions, ..failure })
    });
    for failure in of_questions {
        findings.add_failure(failure);
    }
    let questions = findings.failures.len();
    for failure in of_runs {
        match findings.failures[..questions]
            .iter_mut()
            .find(|listed| listed.kind == failure.kind && listed.signature == failure.signature)
        {
            Some(listed) => {
                listed.count += &format!(" and {}", failure.count);
                listed.seeds = failure.seeds;
                listed.seed_command = failure.seed_command.or(Some(failure.command));
            }
            None => findings.add_failure(failure),
        }
    }

    findings.overview.untested.extend(open_questions(answers));
    findings.overview.untested.extend(ending.deviations().into_iter().map(Item::from));
    findings.overview.untested.extend(open_variants(answers));
}

/// An item for each result that is neither a pass nor a failure.
fn open_questions(answers: &[Answer]) -> impl Iterator<Item = Item> {
    let mut by_result = BTreeMap::<_, Vec<_>>::new();
    for (place, answer) in answers.iter().enumerate() {
        if let Some(((result, _), why)) = answer.open_result().zip(answer.explained_reason()) {
            by_result.entry(result).or_default().push((why, OpenQuestion { place, variant: None }));
        }
    }
    by_result.into_iter().map(|(result, questions)| {
        let text = format!("{}: {result}", count(questions.len() as u64, "question"));
        by_reason(text, questions)
    })
}

/// An item for the variants without a result, among the questions that have one.
fn open_variants(answers: &[Answer]) -> Option<Item> {
    let mut variants = Vec::new();
    for (place, answer) in answers.iter().enumerate() {
        for case in answer.other_cases() {
            if let Some(why) = case.explained_reason() {
                let variant = Some(case.question.case_name().to_owned());
                variants.push((why, OpenQuestion { place, variant }));
            }
        }
    }
    let counted = count(variants.len() as u64, "variant");
    let text = format!("{counted} of the other questions: not reached or not supported");
    (!variants.is_empty()).then(|| by_reason(text, variants))
}

/// Groups questions by the first line of their reason, which is what the table shows.
fn by_reason(text: String, questions: Vec<(String, OpenQuestion)>) -> Item {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for (why, question) in questions {
        groups.entry(why.lines().next().unwrap_or_default().to_owned()).or_default().push(question);
    }
    let reason = |(text, questions)| OpenReason { text, questions };
    let mut reasons = Vec::from_iter(groups.into_iter().map(reason));
    reasons.sort_by_key(|reason| Reverse(reason.questions.len()));
    Item { reasons, ..text.into() }
}

fn failure(drawing: &Drawing<'_>, alike: &[&Answer]) -> Option<Failure> {
    let first = alike[0].question.title();
    let violation = drawing.verdict.violation()?;
    let account = Account::of(violation.clone(), drawing.trace.to_vec(), violation.event);
    Some(Failure {
        count: match alike.len() {
            1 => format!("question {first}"),
            questions => format!("{questions} questions, such as {first}"),
        },
        report: report::steps(&account, drawing.scenario.and_then(Scenario::settings)),
        command: format!("{} --trace", drawing.command),
        ..Failure::of(violation, Some(drawing.clone()))
    })
}
