//! Adapts a question to a Raft that only makes voters of its learners.
//!
//! Catching up takes time and messages, which would disturb what a question has staged. So its new voters are
//! learners from the start, if the Raft can start with learners and the question can be reached that way.
//! Otherwise each catches up just before its change.

use std::collections::BTreeSet;

use wavetank_sim::{
    environment::time::Span,
    random::trial::Feature,
    script::{Change, Condition, Server, Step, TransitionName},
};

use crate::{
    files::scenario::{Exemption, Scenario, Scripted},
    tested::Tested,
};

/// How long a new learner may take to catch up.
const CATCH_UP: Span = Span::from_secs(5);

/// Returns the forms in which to play a question, in the order in which to try them. If the implementation only makes
/// voters of learners, every new voter is a learner first. There is no form if it cannot be asked that way.
pub(crate) fn forms(question: &Scenario, tested: &Tested) -> Vec<Scenario> {
    let newcomers = newcomers(question);
    let has_learners_first =
        || tested.profile_with(&question.cluster().settings).has(Feature::LearnersFirst) == Some(true);
    if newcomers.iter().all(Vec::is_empty) || !has_learners_first() {
        return vec![question.clone()];
    }
    let starts_with_learners = tested.program.declaration().knows_learners();
    let founded = founded_with_learners(question, &newcomers).filter(|_| starts_with_learners);
    founded.into_iter().chain(with_catching_up(question, &newcomers)).collect()
}

fn numbers(servers: &[Server]) -> impl Iterator<Item = u64> {
    servers.iter().filter_map(|server| if let Server::Number(number) = server { Some(*number) } else { None })
}

/// For each step, the servers that it turns into voters although they are no members.
fn newcomers(question: &Scenario) -> Vec<Vec<u64>> {
    let cluster = question.cluster();
    let mut members = BTreeSet::from_iter(1..=cluster.voters + cluster.learners);
    let of_step = |step: &Step| {
        let Step::Change(Change { add, learn, remove, .. }) = step else { return Vec::new() };
        let newcomers = Vec::from_iter(numbers(add).filter(|server| !members.contains(server)));
        members.extend(numbers(add).chain(numbers(learn)));
        members.retain(|member| !remove.contains(&Server::Number(*member)));
        newcomers
    };
    question.whole_script().steps.iter().map(of_step).collect()
}

/// `None` if a former member returns.
fn founded_with_learners(question: &Scenario, newcomers: &[Vec<u64>]) -> Option<Scenario> {
    let mut form = question.clone();
    let cluster = form.cluster_mut();
    let founders = cluster.voters + cluster.learners;
    let newcomers = BTreeSet::from_iter(newcomers.iter().flatten().copied());
    if *newcomers.first()? <= founders {
        return None;
    }
    // Learners are numbered before the spares.
    let learners = newcomers.last()? - founders;
    cluster.learners += learners;
    cluster.spares -= learners;
    Some(form)
}

/// `None` if the question tests whether such a change is refused. It would come too late for that.
fn with_catching_up(question: &Scenario, newcomers: &[Vec<u64>]) -> Option<Scenario> {
    let mut form = question.clone();
    let mut newcomers = newcomers.iter();
    for steps in [&mut form.script, &mut form.then] {
        for (scripted, newcomers) in std::mem::take(steps).into_iter().zip(&mut newcomers) {
            for newcomer in newcomers {
                steps.extend(catching_up(&scripted, Server::Number(*newcomer))?);
            }
            steps.push(scripted);
        }
    }
    Some(form)
}

/// The steps that make a server a learner with the whole log, before this change.
fn catching_up(change: &Scripted, newcomer: Server) -> Option<[Scripted; 4]> {
    let Step::Change(Change { to, even_if_refused: false, .. }) = change.step else { return None };
    let learn = Change {
        to,
        add: Vec::new(),
        learn: vec![newcomer],
        remove: Vec::new(),
        transition: TransitionName::Automatic,
        even_if_refused: false,
    };
    // The question may have cut the learner off.
    let wait = |condition| {
        change
            .preparation(Step::RunUntil { condition, within: CATCH_UP }, Some(Exemption::VotersCatchUpFirst))
    };
    // The leader has yet to hear of it.
    let pause = Step::RunAmong { servers: Vec::new(), until: None };
    Some([
        change.preparation(Step::Change(learn), None),
        // A profile of costs measures the first of these.
        wait(Condition::KeepsUpWith(newcomer, to)),
        wait(Condition::CommitsLogOf(newcomer, to)),
        change.preparation(pause, None),
    ])
}

#[cfg(test)]
mod tests {
    use planted::whole::{self, Bug, Design, Variant};
    use wavetank_sim::{cluster::implementation, environment::client::KvWorkload};

    use super::*;
    use crate::{
        exam::{
            catalogue::{self, Question},
            grading::{Grade, UnderTest},
        },
        known::Gate,
    };

    /// A Raft with these settings turned on.
    fn raft(design: Design, bug: Option<Bug>, settings: &[&str]) -> Tested {
        let turn_on =
            |program, name: &&str| implementation::with_setting(program, name, vec![true.to_string()]);
        Tested::new(
            settings.iter().fold(whole::program(Variant { design, bug }), turn_on),
            KvWorkload::default(),
        )
    }

    fn grades(tested: &Tested, question: &Question) -> Vec<Grade> {
        let under_test = UnderTest { tested, gate: &Gate::default() };
        question.cases().map(|case| under_test.answer_once(&case).grade).collect()
    }

    fn question(name: &str) -> Question {
        catalogue::questions(&[]).into_iter().find(|question| question.name() == name).unwrap()
    }

    fn grade(tested: &Tested, name: &str) -> Grade {
        grades(tested, &question(name)).remove(0)
    }

    #[test]
    fn a_raft_that_only_promotes_learners_is_asked_in_both_forms() {
        let broken = raft(Design::Paper, Some(Bug::OverlappingChanges), &["learners_first"]);
        assert!(matches!(grade(&broken, "changes-of-members-overlap"), Grade::Failed(_)));
        let correct = raft(Design::Paper, None, &["learners_first"]);
        for name in ["changes-of-members-overlap", "new-server-never-catches-up"] {
            assert_eq!(grade(&correct, name), Grade::Passed, "{name}");
        }
    }

    #[test]
    fn a_raft_that_cannot_start_with_learners_gets_them_only_by_a_change() {
        let tested = raft(Design::Paper, None, &["learners_first"]);
        let mut declaration = tested.program.declaration().clone();
        declaration.setup.lacks_learners = true;
        let tested =
            tested.with(planted::implementation::with_boot(tested.program.clone(), declaration, |_| ()));
        for question in catalogue::questions(&[]).iter().flat_map(Question::cases) {
            for form in forms(&question.scenario, &tested) {
                assert_eq!(
                    form.cluster().learners,
                    question.scenario.cluster().learners,
                    "{}",
                    question.title()
                );
            }
        }
        assert_eq!(grade(&tested, "new-server-never-catches-up"), Grade::Passed);
    }

    #[test]
    fn remembered_votes_and_figure_8_are_reached_without_a_request_to_campaign() {
        let tested = raft(Design::Asynchronous, None, &["always_pre_votes"]);
        for name in [
            "term-forgotten-at-restart",
            "term-alone-forgotten-at-restart",
            "vote-forgotten-at-restart",
            "vote-alone-forgotten-at-restart",
            "vote-for-the-last-server-forgotten",
            "up-to-date-check-dropped",
            "older-term-committed-by-counting",
            "figure-8-without-early",
        ] {
            let grades = grades(&tested, &question(name));
            assert!(grades.contains(&Grade::Passed), "{name}: {grades:?}");
        }
    }

    #[test]
    fn with_both_restrictions_nine_in_ten_questions_are_still_asked() {
        for design in [Design::Joint, Design::Asynchronous] {
            let free = raft(design, None, &[]);
            let restricted = raft(design, None, &["learners_first", "always_pre_votes"]);
            let mut asked = 0;
            let mut lost = Vec::new();
            for question in catalogue::questions(&[]) {
                let answers = grades(&restricted, &question);
                let is_accused = answers.iter().any(|grade| matches!(grade, Grade::Failed(_)));
                assert!(!is_accused, "{design:?} in {}: {answers:?}", question.name());
                if grades(&free, &question).contains(&Grade::Passed) {
                    asked += 1;
                    lost.extend(
                        (!answers.contains(&Grade::Passed))
                            .then(|| format!("{}: {answers:?}", question.name())),
                    );
                }
            }
            assert!(10 * lost.len() <= asked, "{design:?} loses these of {asked} questions: {lost:#?}");
        }
    }
}
