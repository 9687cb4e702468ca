//! Names the runs of a search, so that a report can refer to them and a command can repeat them.

use std::{collections::BTreeMap, fmt};

use wavetank_sim::{
    cluster::{
        Keep,
        event::{Event, Fingerprint},
    },
    random::run::Verdict,
};

use crate::{
    exam::{
        UnderTest,
        catalogue::{self, Question},
    },
    known::Gate,
    tested::Tested,
};

/// A run of a search. Questions come first in the order, since they are easier to read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RunName {
    /// A case of a question that exists. Cases are numbered from 1.
    Question {
        name: String,
        case: usize,
    },
    Seed(u64),
}

pub(crate) struct Played {
    pub(crate) verdict: Verdict,
    pub(crate) hash: Fingerprint,
    #[cfg_attr(not(feature = "cli"), expect(dead_code, reason = "only the command draws runs"))]
    pub(crate) trace: Vec<Event>,
}

impl RunName {
    /// The names of all cases of these questions, by their titles.
    pub(crate) fn of_cases(questions: &[Question]) -> BTreeMap<String, Self> {
        let mut names = BTreeMap::new();
        for question in questions {
            for (case, variant) in (1..).zip(question.cases()) {
                names.insert(variant.title(), Self::Question { name: question.name().to_owned(), case });
            }
        }
        names
    }

    /// The name as one word of a command line.
    pub(crate) fn as_argument(&self) -> String {
        match self {
            Self::Question { name, case } => format!("{name}/{case}"),
            Self::Seed(seed) => seed.to_string(),
        }
    }

    /// Plays the run as a search does. A question always has a trace.
    pub(crate) fn play(&self, tested: &Tested, has_trace: bool) -> Played {
        match self {
            Self::Question { name, case } => {
                ask(&find_case(name, *case).expect("only existing cases have a name"), tested)
            }
            Self::Seed(seed) => {
                let report = tested.run(*seed, Keep { trace: has_trace, ..Keep::default() });
                Played { verdict: report.verdict, hash: report.hash, trace: report.trace }
            }
        }
    }
}

pub(super) fn ask(case: &Question, tested: &Tested) -> Played {
    let answer = UnderTest { tested, gate: &Gate::default() }.answer_once(case);
    Played { verdict: answer.verdict(), hash: answer.hash, trace: answer.trace }
}

pub(crate) fn find_case(question: &str, case: usize) -> Option<Question> {
    let question = catalogue::questions(&[question.to_owned()]).pop()?;
    question.cases().nth(case.checked_sub(1)?)
}

impl fmt::Display for RunName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Question { name, case: 1 } => write!(f, "question {name}"),
            Self::Question { name, case } => write!(f, "case {case} of question {name}"),
            Self::Seed(seed) => write!(f, "seed {seed}"),
        }
    }
}
