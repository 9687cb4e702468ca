//! Adds the results of an exam's questions to the findings of its random runs.

use std::{collections::BTreeMap, mem};

use wavetank_sim::random::run::Verdict;

use crate::{
    command::{
        findings::{Failure, FindingsText, Item},
        render::count,
    },
    exam::{Answer, Ending, catalogue},
    files::{page::Drawing, scenario::Scenario},
    minimize::Account,
    report,
};

pub(super) fn add_questions(
    findings: &mut FindingsText,
    ending: &Ending<'_>,
    answers: &[Answer],
    implementation: &str,
) {
    findings.title = format!("Exam of {implementation}");
    findings.objection = ending.overall.objection.clone();
    let of_runs = mem::replace(&mut findings.verdict, ending.verdict());
    if findings.tested.is_empty() {
        findings.untested.push("random runs".to_owned().into());
        findings.untested.extend(ending.overall.untested.clone().map(Item::from));
    } else {
        findings.figures.insert(0, format!("random runs{}", of_runs.rest));
    }
    if let unasked @ 1.. = catalogue::questions(&[]).len().saturating_sub(answers.len()) {
        findings.untested.push(format!("{} that --only left out", count(unasked as u64, "question")).into());
    }
    findings.add_warnings(ending.warnings, ending.overall.blind_spots);

    // A question shows a bug more directly than a random run does.
    let of_runs = mem::take(&mut findings.failures);
    let rows = ending.table.rows();
    let of_questions = ending.table.kinds().into_iter().filter_map(|alike| {
        let place = answers.iter().position(|answer| std::ptr::eq(answer, alike[0]))?;
        failure(&rows[place].drawing, &alike)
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
            Some(listed) => listed.count += &format!(" and {}", failure.count),
            None => findings.add_failure(failure),
        }
    }

    let mut open = BTreeMap::<_, Vec<_>>::new();
    for answer in answers.iter().filter(|answer| matches!(answer.verdict(), Verdict::Inconclusive(_))) {
        open.entry(ending.table.result(answer)).or_default().push(answer.question.rule().to_owned());
    }
    for (result, rules) in open {
        findings.untested.push(Item {
            text: format!("{}: {result}", count(rules.len() as u64, "question")),
            details: rules,
        });
    }
    findings.untested.extend(ending.deviations().into_iter().map(Item::from));
    let cases_of = |answer: &Answer| {
        let with_rule = |case| format!("{} ({case})", answer.question.rule());
        Vec::from_iter(answer.untested_cases().into_iter().map(with_rule))
    };
    let details = Vec::from_iter(answers.iter().flat_map(cases_of));
    if !details.is_empty() {
        let text = format!(
            "{} of the other questions: not reached or not supported",
            count(details.len() as u64, "variant")
        );
        findings.untested.push(Item { text, details });
    }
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
