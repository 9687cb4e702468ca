//! Plays a question of the exam. Unlike other scenarios, a question works with any implementation: for example, time
//! passes for a server that cannot campaign on request until it does.
//!
//! Its `script` sets the scene, and `then` has the decisive steps. An expectation among these is the rule itself: the
//! question fails if it does not hold, unless it has an exemption. If the scene or a precondition is not reached, the
//! verdict is an error.

use wavetank_process::Declaration;
use wavetank_sim::{
    checking::{
        checks::{FailureCause, Violation},
        invariants::Warnings,
        names,
    },
    cluster::Subject,
    random::run::{Inconclusive, Report, Verdict},
    script::{Condition, Failure, Instead, Played, Player, Step},
};

use super::{
    Outcome, TRACE,
    effects::{Awaited, Effect},
    playback::Playback,
    situation::Situation,
    steps::heading,
    vacuity::NO_EFFECT,
};
use crate::files::{
    mistake::Mistake,
    scenario::{Scenario, Scripted},
};

/// The run of a question of the exam.
pub(crate) struct QuestionRun {
    pub(crate) outcome: Outcome,
    pub(crate) warnings: Warnings,
    /// The rules that were broken as the implementation has declared.
    pub(crate) deviations: Vec<String>,
    /// Whether it came to the decisive steps.
    pub(crate) was_decisive: bool,
    /// Whether an `elect` was lost, although a correct Raft can win it.
    pub(crate) is_unsteered: bool,
    /// See [`Tally::has_recovered`](wavetank_sim::cluster::Tally::has_recovered).
    pub(crate) has_recovered: bool,
}

/// Plays a question, without its `variants`.
pub(crate) fn ask(question: &Scenario, subject: Subject<'_>) -> QuestionRun {
    let mut examiner = Examiner {
        question,
        declared: subject.programs[0].declaration(),
        situation: Situation::of(question),
        awaited: Awaited::default(),
        failed_expectation: None,
        needless_defeat: None,
    };
    let mut take =
        |player: &mut Player, position, scripted: &Scripted| examiner.take(player, position, scripted);
    match Playback::of(&as_one_script(question), subject, TRACE.into(), &mut take) {
        Ok(playback) => examiner.conclude(playback),
        Err(mistake) => QuestionRun {
            outcome: Outcome::refused(mistake),
            warnings: Warnings::default(),
            deviations: Vec::new(),
            was_decisive: false,
            is_unsteered: false,
            has_recovered: false,
        },
    }
}

/// The question with the steps of `then` at the end of `script`, where none is skipped. The [`Examiner`] checks the
/// preconditions, because they refer to `then`.
fn as_one_script(question: &Scenario) -> Scenario {
    let mut whole = question.clone();
    whole.script.append(&mut whole.then);
    whole.preconditions.clear();
    whole
}

/// Takes the steps of a question, and notes what its verdict depends on.
struct Examiner<'q> {
    question: &'q Scenario,
    declared: &'q Declaration,
    situation: Situation<'q>,
    awaited: Awaited,
    /// The message for a decisive expectation that did not hold.
    failed_expectation: Option<String>,
    /// The error for the first `elect` that was lost, although a correct Raft can win it.
    needless_defeat: Option<Mistake>,
}

impl Examiner<'_> {
    fn take(&mut self, player: &mut Player, position: usize, scripted: &Scripted) -> Played {
        let first_decisive = self.question.script.len();
        let next = self.question.step_at(position + 1);
        let effect = Effect::of(&scripted.step, player, self.declared);
        if position == first_decisive {
            self.situation.begin(player);
        }
        let played = if position < first_decisive {
            self.set_the_scene(player, scripted)
        } else {
            self.take_decisive(player, scripted)
        };
        if next.is_none() && self.situation.has_begun() {
            self.situation.end(player);
        }
        self.awaited.after_step(scripted, effect, player);
        // If the next step waits for a leader, that step decides whether an election is lost.
        let is_decided_later =
            played.is_ok() && next.is_some_and(|next| matches!(next.step, Step::RunUntil { .. }));
        if !is_decided_later {
            self.note_defeat(player, scripted);
        }
        played
    }

    /// Takes a step of `script`. An expectation that does not hold is no failure of the implementation there.
    fn set_the_scene(&self, player: &mut Player, scripted: &Scripted) -> Played {
        match self.take_in_any_design(player, scripted) {
            Err(Failure::Expectation(instead)) => Err(Failure::Step(instead.into_words())),
            played => played,
        }
    }

    /// Takes a step of `then`.
    fn take_decisive(&mut self, player: &mut Player, scripted: &Scripted) -> Played {
        let instead = match (self.take_in_any_design(player, scripted), &scripted.step) {
            (Err(Failure::Expectation(_)), step)
                if awaits_convergence(step) && player.cluster().lacks_command() =>
            {
                let why = "a new leader cannot commit older entries until it receives a command";
                return Err(Failure::Step(why.to_owned()));
            }
            (Err(Failure::Expectation(instead)), _) => instead,
            // Time has passed, and all those messages have not led to the condition.
            (Err(Failure::Endless(why)), Step::RunUntil { .. }) if scripted.exemption.is_none() => {
                Instead::Otherwise(why)
            }
            (played, _) => return played,
        };
        let step = heading(self.question, scripted);
        self.failed_expectation = Some(format!("`{step}` failed: {}", instead.clone().into_words()));
        Err(Failure::Expectation(instead))
    }

    /// Takes a step, and makes up for the ways in which correct implementations differ.
    fn take_in_any_design(&self, player: &mut Player, Scripted { step, exemption, .. }: &Scripted) -> Played {
        // Detect an endless message exchange after fewer events than usual.
        player.stop_sooner();
        // An `elect` tries everything to win, even if `even_if_refused` allows it to lose.
        player.insists = true;
        let began = player.cluster().events();
        let played = player.take(step);
        // An exemption names a design that need not meet this expectation. `Failure::Step` makes the
        // verdict an error, whereas `Failure::Expectation` would fail the implementation.
        if let (Err(Failure::Expectation(_)), Some(exemption)) = (&played, exemption) {
            return Err(Failure::Step(exemption.reason().to_owned()));
        }
        match (played, step) {
            (played, Step::Campaign(server)) => {
                played.or_else(|refused| player.wait_for_election(*server).ok_or(refused))?;
                // Some implementations ignore this setting, but the next steps are about real votes.
                if !self.question.cluster().pre_vote {
                    player.complete_pre_vote(*server, began);
                }
                Ok(())
            }
            // Some implementations have sent nothing that could be lost.
            (Err(Failure::Step(_)), Step::Drop(_)) => Ok(()),
            // The reader of this reason does not have the question's file.
            (
                Err(Failure::Step(why)),
                Step::Deliver(_) | Step::Redeliver(_) | Step::Hold(_) | Step::Release(_),
            ) => Err(Failure::Step(format!("`{step}`: {why}"))),
            (played, _) => played,
        }
    }

    /// Records that the latest step was an `elect` that lost, unless every correct Raft would lose it.
    /// With `even_if_refused`, the run continues after such a defeat, but the question cannot pass.
    fn note_defeat(&mut self, player: &Player, scripted: &Scripted) {
        if let Some(defeat) = player.defeat().filter(|defeat| !defeat.is_inevitable()) {
            let why = format!("`{}` did not elect its server: {defeat}", heading(self.question, scripted));
            self.needless_defeat.get_or_insert_with(|| self.question.mistake(scripted.place, NO_EFFECT, why));
        }
    }

    fn conclude(&self, Playback { verdict, passed_over, report }: Playback) -> QuestionRun {
        let verdict = verdict.and_then(|verdict| match (verdict, &self.failed_expectation) {
            (Verdict::Pass, _) => self.confirm_pass(&report),
            // The usual message shows the place in a file that the user does not have.
            (Verdict::Fail(violation), Some(message)) if matches!(violation.cause, FailureCause::Step(_)) => {
                Ok(Verdict::Fail(Violation { message: message.clone(), ..violation }))
            }
            (verdict, _) => Ok(verdict),
        });
        let Report { trace, events, hash, tally, allowed, .. } = report;
        QuestionRun {
            outcome: Outcome { verdict, passed_over, trace, events, hash },
            warnings: tally.warnings,
            deviations: allowed.into_iter().filter(|(_, times)| 0 < *times).map(|(rule, _)| rule).collect(),
            was_decisive: self.situation.has_begun(),
            is_unsteered: self.needless_defeat.is_some(),
            has_recovered: tally.has_recovered,
        }
    }

    /// The verdict of a run in which nothing has failed. It only passes if it has tested the question's rule.
    fn confirm_pass(&self, report: &Report) -> Result<Verdict, Mistake> {
        let lacks_promises =
            report.checks.get(names::PROMISES).is_some_and(|counters| counters.evaluations == 0);
        if self.question.breaks() == Some(names::PROMISES) && lacks_promises {
            let doubt = Inconclusive::NoPromises.because("the messages do not report any promises");
            return Ok(Verdict::Inconclusive(doubt));
        }
        let not_reached = self
            .needless_defeat
            .clone()
            .or_else(|| self.situation.unmet(&report.trace, self.declared))
            .or_else(|| self.awaited.unmet(self.question));
        not_reached.map_or(Ok(Verdict::Pass), Err)
    }
}

fn awaits_convergence(step: &Step) -> bool {
    matches!(
        step,
        Step::RunUntil { condition: Condition::Converged, .. }
            | Step::RunAmong { until: Some(Condition::Converged), .. }
    )
}
