//! Runs scenarios. The [`Player`] executes the steps, and this module maps a failing step to its
//! location in the file.

mod situation;
mod effects;
pub(crate) mod options;

use std::cell::{Cell, LazyCell, OnceCell, RefCell};

use wavetank_sim::{
    checking::{invariants::Warnings, names},
    cluster::{
        Cluster, Journal, Keep, Subject, Tally,
        event::{Event, Fingerprint, What},
    },
    random::run::{self, Inconclusive, Report, Verdict},
    script::{Condition, Failure, Instead, Played, Player, Repertoire, RoleName, Step},
};

use crate::{
    files::{
        mistake::{Cause, Mistake, Place},
        scenario::{Refuser, Scenario, Scripted, given},
    },
    tested::diagnosed,
};
use effects::{Awaited, Effect};
use situation::Situation;

/// Keeps only the trace.
pub(crate) const TRACE: Keep = Keep { trace: true, recording: false, messages: false };

/// The result of running a scenario.
#[derive(Clone, Debug)]
pub struct Outcome {
    /// The verdict, or an error if the script is invalid, for example because a step cannot be
    /// executed.
    pub verdict: Result<Verdict, Mistake>,
    /// The source text of the skipped steps. A step is skipped if the cluster was already in the
    /// requested state, if its file operation or preemption point was never reached, or if it is listed
    /// under `then` and could not be executed.
    pub passed_over: Vec<String>,
    /// All events of the run, with each step included as a heading.
    pub trace: Vec<Event>,
    /// The number of events in the run.
    pub events: u64,
    /// The fingerprint of the run.
    pub hash: Fingerprint,
}

impl Outcome {
    /// Nothing was played, because the file has a mistake.
    pub(crate) fn refused(mistake: Mistake) -> Self {
        Self {
            verdict: Err(mistake),
            passed_over: Vec::new(),
            trace: Vec::new(),
            events: 0,
            hash: Fingerprint::default(),
        }
    }
}

/// Runs a scenario and returns its outcome.
///
/// A subject lasts for one run, so this leaves out the scenario's `variants`. To run them too, pass
/// each of its [cases](Scenario::cases).
pub fn play(scenario: &Scenario, subject: Subject<'_>) -> Outcome {
    play_warned(scenario, subject, TRACE.into()).0
}

/// Like [`play`], and also returns the counters of the run, which include its warnings.
pub(crate) fn play_warned(scenario: &Scenario, subject: Subject<'_>, journal: Journal) -> (Outcome, Tally) {
    play_taking(scenario, subject, journal, &as_written)
}

/// The same, but this function takes the steps of `script`.
pub(crate) fn play_taking(
    scenario: &Scenario,
    subject: Subject<'_>,
    journal: Journal,
    take: Take<'_>,
) -> (Outcome, Tally) {
    let (outcome, watched) = play_with(scenario, subject, journal, take);
    (Outcome { verdict: outcome.verdict.or_else(unless_endless), ..outcome }, watched.tally)
}

/// Messages that never stop are no error in the script. As in a random run, they leave the run without a verdict.
fn unless_endless(mistake: Mistake) -> Result<Verdict, Mistake> {
    match mistake.cause {
        Cause::Endless => {
            Ok(Verdict::Inconclusive(Inconclusive::EventLimit.because(mistake.without_level())))
        }
        Cause::File | Cause::Refusal => Err(mistake),
    }
}

/// The report of a script, unless that has an error.
fn checked(played: Result<(), Mistake>, report: Report) -> Result<Report, Mistake> {
    Ok(Report { verdict: played.map(|()| report.verdict).or_else(unless_endless)?, ..report })
}

/// Takes a step that leads to the decisive moment of a question. An expectation that does not hold is no
/// failure of the implementation then.
fn set_the_scene(question: &Scenario, player: &mut Player, scripted: &Scripted) -> Played {
    match take_in_question(question, player, scripted) {
        Err(Failure::Expectation(instead)) => Err(instead.into()),
        played => played,
    }
}

/// Takes a step of a question, in any implementation.
fn take_in_question(
    question: &Scenario,
    player: &mut Player,
    Scripted { step, exemption, .. }: &Scripted,
) -> Played {
    player.stop_sooner();
    player.insists = true;
    let began = player.cluster().events();
    let played = player.take(step);
    if let (Err(Failure::Expectation(_)), Some(exemption)) = (&played, exemption) {
        return Err(Failure::Step(exemption.reason().to_owned()));
    }
    match (played, step) {
        (played, Step::Campaign(server)) => {
            played.or_else(|refused| player.wait_for_election(*server).ok_or(refused))?;
            // Some implementations ignore this setting, but the next steps are about real votes.
            if !question.cluster().pre_vote {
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

/// The run of a question of the exam.
pub(crate) struct Asked {
    pub(crate) outcome: Outcome,
    pub(crate) warnings: Warnings,
    /// The rules that were broken as the implementation has declared.
    pub(crate) deviations: Vec<String>,
    /// Whether it came to the decisive steps.
    pub(crate) was_decisive: bool,
    /// Whether an `elect` was lost, although a correct Raft can win it.
    pub(crate) is_unsteered: bool,
    /// See [`Tally::has_recovered`].
    pub(crate) has_recovered: bool,
}

/// Plays a question of the exam, without its `variants`. It works with any implementation: for example, time passes
/// for a server that cannot campaign on request until it does.
///
/// Its `script` sets the scene, and `then` has the decisive steps. An expectation among these is the rule itself: the
/// question fails if it does not hold, unless it has an exemption. If the scene or a precondition is not reached, the
/// verdict is an error.
pub(crate) fn ask(question: &Scenario, subject: Subject<'_>) -> Asked {
    let situation = Situation::of(question);
    let unmet = Cell::new(None);
    let needless_defeat = OnceCell::new();
    let awaited = Awaited::default();
    let declared = subject.programs[0].declaration();
    let take = |player: &mut Player, position, scripted: &Scripted| {
        if position < question.script.len() {
            return set_the_scene(question, player, scripted);
        }
        if position == question.script.len() {
            situation.begin(player);
        }
        let played = match (take_in_question(question, player, scripted), &scripted.step) {
            // Time has passed, and all those messages have not led to the condition.
            (Err(Failure::Endless(why)), Step::RunUntil { .. }) if scripted.exemption.is_none() => {
                Err(Failure::Expectation(Instead::Otherwise(why)))
            }
            (Err(Failure::Expectation(_)), step)
                if awaits_convergence(step) && player.cluster().lacks_command() =>
            {
                Err(Failure::Step(
                    "a new leader cannot commit older entries until it receives a command".to_owned(),
                ))
            }
            (played, _) => played,
        };
        if let Err(Failure::Expectation(instead)) = &played {
            unmet.set(Some(format!(
                "`{}` failed: {}",
                question.heading(scripted),
                instead.clone().into_words()
            )));
        }
        if position + 1 == question.script.len() + question.then.len() {
            situation.end(player);
        }
        played
    };
    let take_and_watch = |player: &mut Player, position: usize, scripted: &Scripted| {
        let effect = Effect::of(&scripted.step, player, declared);
        let played = take(player, position, scripted);
        awaited.after_step(scripted, effect, player);
        // If the next step waits for a leader, that step decides.
        let next = question.script.iter().chain(&question.then).nth(position + 1);
        let is_decided_later =
            played.is_ok() && next.is_some_and(|next| matches!(next.step, Step::RunUntil { .. }));
        if let Some(defeat) = player.defeat().filter(|defeat| !defeat.is_inevitable() && !is_decided_later) {
            let why = format!("`{}` did not elect its server: {defeat}", question.heading(scripted));
            needless_defeat.get_or_init(|| question.mistake(scripted.place, "this step had no effect", why));
        }
        played
    };
    let (mut outcome, watched) = play_with(&question.as_one_script(), subject, TRACE, &take_and_watch);
    if let Ok(Verdict::Fail(violation)) = &mut outcome.verdict
        && violation.check == names::EXPECTATION
        && let Some(unmet) = unmet.take()
    {
        // The usual message shows the place in a file that the user does not have.
        violation.message = unmet;
    }
    outcome.verdict = outcome.verdict.map(|verdict| watched.unless_blind(question, verdict));
    let is_unsteered = needless_defeat.get().is_some();
    // `even_if_refused` tolerates only the defeats that Raft demands.
    if let (Ok(Verdict::Pass), Some(mistake)) = (&outcome.verdict, needless_defeat.into_inner()) {
        outcome.verdict = Err(mistake);
    }
    if outcome.verdict == Ok(Verdict::Pass)
        && let Some(mistake) = situation.unmet(&outcome.trace, declared).or_else(|| awaited.unmet(question))
    {
        outcome.verdict = Err(mistake);
    }
    Asked {
        outcome,
        warnings: watched.tally.warnings,
        deviations: watched.deviations,
        was_decisive: situation.has_begun(),
        is_unsteered,
        has_recovered: watched.tally.has_recovered,
    }
}

fn awaits_convergence(step: &Step) -> bool {
    matches!(
        step,
        Step::RunUntil { condition: Condition::Converged, .. }
            | Step::RunAmong { until: Some(Condition::Converged), .. }
    )
}

/// Runs a scenario with one expectation negated: the `expect` or `run_until` at position `step` in
/// the script. The scenario should then fail. If it does not, the expectation is vacuous.
pub fn play_negated(scenario: &Scenario, subject: Subject<'_>, step: usize) -> Outcome {
    // An expectation that is neither true nor false fails in both forms.
    let negated = |player: &mut Player, position, scripted: &Scripted| match take_step(player, &scripted.step)
    {
        Ok(()) if position == step => {
            Err(Failure::Expectation(Instead::Otherwise("the condition holds".to_owned())))
        }
        Err(Failure::Expectation(Instead::Otherwise(_))) if position == step => Ok(()),
        played => played,
    };
    play_with(scenario, subject, TRACE, &negated).0
}

/// Runs a scenario with the step at position `step` replaced by the given expectation.
pub fn play_expecting(
    scenario: &Scenario,
    subject: Subject<'_>,
    step: usize,
    expectation: Condition,
) -> Outcome {
    let mut scenario = scenario.clone();
    if let Some(scripted) = scenario.script.get_mut(step) {
        scripted.step = Step::Expect(expectation);
    }
    play(&scenario, subject)
}

/// Plays a scenario like any other run.
///
/// # Errors
/// When the script has a mistake, such as a step that cannot be taken.
#[cfg(feature = "cli")]
pub(crate) fn replay(scenario: &Scenario, subject: Subject<'_>, journal: Journal) -> Result<Report, Mistake> {
    let (played, _, report) = scenario.play_whole(subject, journal, &as_written)?;
    checked(played, report)
}

/// What becomes of a step that cannot be taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Skipping {
    /// It is a mistake in the script.
    Never,
    /// It is skipped, because the script was generated without knowing the state of the cluster.
    Impossible,
}

/// Takes a step. If a server refuses to campaign on request, time passes for it alone until it does.
pub(crate) fn take_step(player: &mut Player, step: &Step) -> Played {
    match (player.take(step), step) {
        (Err(refused), Step::Campaign(server)) if player.was_refused() => {
            player.wait_for_election(*server).ok_or(refused)
        }
        (played, _) => played,
    }
}

/// Plays the script of a scenario, and returns the cluster at its end. If the script has ended the run,
/// returns the verdict instead.
///
/// # Errors
/// When the script has a mistake, such as a step that cannot be taken.
pub(crate) fn set_up(
    scenario: &Scenario,
    subject: Subject<'_>,
    keep: Keep,
) -> Result<Result<Cluster, Verdict>, Mistake> {
    let mut player = player(scenario, subject, keep)?;
    let verdict =
        scenario.play_script(&mut player, &as_written).or_else(|it| unless_endless(it).map(Some))?;
    Ok(verdict.map_or(Ok(player.into_cluster()), Err))
}

/// A player at the beginning of a scenario.
///
/// # Errors
/// When the implementation cannot begin with what is `given`.
pub(crate) fn player(
    scenario: &Scenario,
    subject: Subject<'_>,
    journal: impl Into<Journal>,
) -> Result<Player, Mistake> {
    check_cluster(scenario, &subject)?;
    let files = given::files(scenario, subject.programs)?;
    Ok(Player::with_journal(scenario.cluster(), &files, subject, journal.into()))
}

/// Takes the step at a position of `script`.
type Take<'t> = &'t dyn Fn(&mut Player, usize, &Scripted) -> Played;

fn as_written(player: &mut Player, _: usize, scripted: &Scripted) -> Played {
    take_step(player, &scripted.step)
}

/// The mistake in the steps of a run, the skipped steps, and the report.
type Whole = (Result<(), Mistake>, Vec<String>, Report);

/// What the checks have seen, beside the verdict.
#[derive(Default)]
struct Watched {
    /// Whether a message has said what it promises.
    has_promises: bool,
    deviations: Vec<String>,
    tally: Tally,
}

impl Watched {
    /// A scenario about promises says nothing if no message has said what it promises.
    fn unless_blind(&self, scenario: &Scenario, verdict: Verdict) -> Verdict {
        if verdict == Verdict::Pass && scenario.breaks() == Some(names::PROMISES) && !self.has_promises {
            return Verdict::Inconclusive(
                Inconclusive::NoPromises.because("the messages do not report any promises"),
            );
        }
        verdict
    }
}

/// Returns an error if the implementation cannot start in the cluster of a scenario.
pub(crate) fn check_cluster(scenario: &Scenario, subject: &Subject<'_>) -> Result<(), Mistake> {
    let lacks_learners = subject.programs.iter().any(|program| program.declaration().setup.lacks_learners);
    if lacks_learners && 0 < scenario.cluster().learners {
        let place = Place::find(scenario.source(), Place::whole(scenario.source()), "learners");
        let advice = "make them `spares`, and add them with `change`";
        let mut mistake = scenario.mistake(place, "the implementation cannot start with learners", advice);
        mistake.cause = Cause::Refusal;
        return Err(mistake);
    }
    check_settings(scenario, subject)
}

/// A misspelt setting would silently test the default.
fn check_settings(scenario: &Scenario, subject: &Subject<'_>) -> Result<(), Mistake> {
    let declared = &subject.programs[0].declaration().settings;
    for (name, value) in &scenario.cluster().settings {
        let (problem, known) = match declared.get(name) {
            Some(values) if values.contains(value) => continue,
            Some(values) => (format!("the setting {name:?} has no value {value:?}"), values.clone()),
            None => {
                (format!("the implementation has no setting {name:?}"), declared.keys().cloned().collect())
            }
        };
        let advice =
            if known.is_empty() { "remove it".to_owned() } else { format!("expected one of {known:?}") };
        let place = Place::find(scenario.source(), Place::whole(scenario.source()), &format!("{name:?}"));
        return Err(scenario.mistake(place, problem, advice));
    }
    Ok(())
}

/// Plays a scenario, and takes the steps of `script` with this function.
fn play_with(
    scenario: &Scenario,
    subject: Subject<'_>,
    journal: impl Into<Journal>,
    take: Take<'_>,
) -> (Outcome, Watched) {
    let (played, passed_over, report) = match scenario.play_whole(subject, journal.into(), take) {
        Ok(played) => played,
        Err(mistake) => return (Outcome::refused(mistake), Watched::default()),
    };
    let Report { verdict, trace, events, hash, checks, tally, allowed, .. } = report;
    let deviations = allowed.into_iter().filter(|(_, times)| 0 < *times).map(|(rule, _)| rule).collect();
    let has_promises = checks.get(names::PROMISES).is_none_or(|counters| 0 < counters.evaluations);
    let outcome = Outcome { verdict: played.map(|()| verdict), passed_over, trace, events, hash };
    (outcome, Watched { has_promises, deviations, tally })
}

impl Scenario {
    /// The same scenario with the steps of `then` at the end of `script`, where none is skipped. The
    /// caller checks the preconditions, because they refer to `then`.
    fn as_one_script(&self) -> Self {
        let mut whole = self.clone();
        whole.script.append(&mut whole.then);
        whole.preconditions.clear();
        whole
    }

    /// Plays the scenario in a test. Also returns the positions of the steps that were skipped.
    ///
    /// # Errors
    /// When the script has a mistake, such as a step that cannot be taken.
    pub(crate) fn play_in_test(
        &self,
        subject: Subject<'_>,
        skipping: Skipping,
        keep: Keep,
    ) -> Result<(Report, Vec<usize>), Mistake> {
        let skipped = RefCell::new(Vec::new());
        let take = |player: &mut Player, position, Scripted { step, .. }: &Scripted| match skipping {
            Skipping::Never => take_step(player, step),
            // A refused campaign is skipped too: the script has `elect` for a Raft that takes no orders.
            Skipping::Impossible => match player.take(step) {
                Err(Failure::Step(_)) => {
                    skipped.borrow_mut().push(position);
                    Ok(())
                }
                played => played,
            },
        };
        let (played, _, report) = self.play_whole(subject, keep.into(), &take)?;
        Ok((checked(played, report)?, skipped.take()))
    }

    /// Plays `script` and `then`.
    ///
    /// # Errors
    /// When the implementation cannot begin as the scenario demands.
    fn play_whole(&self, subject: Subject<'_>, journal: Journal, take: Take<'_>) -> Result<Whole, Mistake> {
        let (programs, blank_recorder) = (subject.programs, subject.recorder.blank());
        let mut player = player(self, subject, journal)?;
        let mut ended = self.play_script(&mut player, take);
        let idle = player.idle_fault().filter(|_| ended == Ok(None));
        let were_lost = idle.is_some_and(|step| player.has_rule_missed_lost_message(step));
        let late_refusal = self.late_refusal(&player).filter(|_| ended == Ok(None));
        let situation = Situation::of(self);
        if ended == Ok(None) {
            situation.begin(&player);
            ended = self.play_rest(&mut player);
            situation.end(&player);
        }
        let repertoire = Repertoire::of(&player);
        // A fix may have removed the place at which a failing run was preempted.
        let idle = idle
            .or(player.idle_preemptions().next().filter(|_| ended == Ok(None) && self.breaks().is_none()));
        let idle_in_rest = player.idle_fault().filter(|step| self.script.len() <= *step);
        let steps = self.script.iter().chain(&self.then).collect::<Vec<_>>();
        let skipped = player.skipped.iter().copied().chain(player.idle_preemptions()).chain(idle_in_rest);
        let passed_over = skipped.map(|step| self.heading(steps[step])).collect();
        let mut report = match &ended {
            Ok(None) => {
                player.recover_for_check();
                run::conclude(player, self.run_options(Vec::new()), run::RECOVERY_LIMIT)
            }
            Ok(Some(verdict)) => run::end(player.into_cluster(), verdict.clone()),
            Err(mistake) => run::end(
                player.into_cluster(),
                Verdict::Inconclusive(Inconclusive::ImpossibleScenario.because(mistake.to_string())),
            ),
        };
        // A scenario that fails has shown its bug, even if it has a step too many.
        let has_stopped = report.verdict.violation().is_some() || report.verdict.is_ended_by_host();
        if let Some(step) = idle.filter(|_| !has_stopped) {
            let reason = match steps[step].step {
                _ if were_lost => "all messages that matched this rule were lost anyway, as on a cut link",
                Step::KeepDropping(_) | Step::KeepHolding(_) => "no message matched this rule",
                Step::Preempt(..) => "no thread reached this place",
                _ => "the script ended before the step took effect",
            };
            ended = Err(self.mistake(steps[step].place, "this step had no effect", reason));
        }
        if let Some(mistake) = late_refusal.filter(|_| !has_stopped) {
            ended = Err(mistake);
        }
        if ended.is_ok() && report.verdict == Verdict::Pass {
            let control = || {
                let recorder = blank_recorder.unwrap_or_else(|| Subject::new(programs).recorder);
                // A violation would end the control run early, and is no part of this scenario.
                Repertoire::of_control_run(self.cluster(), Subject { programs, recorder, checks: Vec::new() })
            };
            if let Some(mistake) = self.unmatchable_condition(&repertoire, control) {
                ended = Err(mistake);
            }
            // Only a trace shows whether the events happened.
            if !self.preconditions.is_empty()
                && !report.trace.is_empty()
                && let Some(unmet) = situation.unmet(&report.trace, programs[0].declaration())
            {
                report.verdict =
                    Verdict::Inconclusive(Inconclusive::UnmetPrecondition.because(unmet.without_level()));
            }
        }
        Ok((ended.map(drop), passed_over, diagnosed(report)))
    }

    /// Returns the error for the first condition on messages that neither this run nor a `control` run has.
    fn unmatchable_condition(
        &self,
        own: &Repertoire,
        control: impl FnOnce() -> Repertoire,
    ) -> Option<Mistake> {
        let control = LazyCell::new(control);
        let unmatchable = self.script.iter().chain(&self.then).find(|scripted| {
            let condition = scripted.step.condition();
            condition.is_some_and(|it| own.lacks_messages_of(it) && control.lacks_messages_of(it))
        })?;
        let advice = format!(
            "the implementation sent no such message, here or in a separate run with elections, snapshots and \
             transfers. Its servers send each other {:?}. If it does have this message, cause one earlier in the \
             script, and then use `reset_counts`",
            control.peer_kinds()
        );
        Some(self.mistake(unmatchable.place, "no message can match this condition", advice))
    }

    /// Returns the error for the first step that a server has refused during a later one, unless that is allowed.
    fn late_refusal(&self, player: &Player) -> Option<Mistake> {
        player.late_refusals.iter().find_map(|(position, refusal)| {
            let scripted = self.script.get(*position)?;
            let refuser = if refusal.is_of_leader { Refuser::Leader } else { Refuser::NonLeader };
            let is_allowed = match &scripted.step {
                Step::Change(change) => change.even_if_refused,
                _ => self.may_refuse == Some(refuser),
            };
            let mut mistake = self.mistake(scripted.place, "this step had no effect", refusal.words.as_str());
            mistake.cause = Cause::Refusal;
            (!is_allowed).then_some(mistake)
        })
    }

    /// Plays the steps of `script`. Returns the verdict, if one of them has ended the run.
    fn play_script(&self, player: &mut Player, take: Take<'_>) -> Result<Option<Verdict>, Mistake> {
        for (position, scripted) in self.script.iter().enumerate() {
            self.announce(player, scripted);
            match (take(player, position, scripted), player.cluster().violation()) {
                (_, Some(violation)) => return Ok(Some(Verdict::of_violation(violation.clone()))),
                (Err(_), None) if self.tolerates_refusal(player, &scripted.step) => (),
                (Err(failure), None) => return self.fail(player, failure, scripted),
                (Ok(()), None) => (),
            }
        }
        Ok(None)
    }

    /// Whether this step is a transfer that was just refused, as `may_refuse` allows.
    fn tolerates_refusal(&self, player: &Player, step: &Step) -> bool {
        let Step::Transfer { from, .. } = step else { return false };
        let leads = player.evaluate(&Condition::Role(*from, RoleName::Leader)).is_ok();
        let refuser = if leads { Refuser::Leader } else { Refuser::NonLeader };
        player.was_refused() && self.may_refuse == Some(refuser)
    }

    /// Plays the steps of `then`, and skips those that cannot be taken.
    fn play_rest(&self, player: &mut Player) -> Result<Option<Verdict>, Mistake> {
        for (position, scripted) in (self.script.len()..).zip(&self.then) {
            self.announce(player, scripted);
            match player.take(&scripted.step) {
                _ if player.cluster().violation().is_some() => break,
                Ok(()) => (),
                Err(failure @ Failure::Expectation(_)) => return self.fail(player, failure, scripted),
                // A fix can make a step impossible, but it cannot excuse a condition that was never decided.
                Err(failure @ Failure::Endless(_)) if scripted.step.condition().is_some() => {
                    return self.fail(player, failure, scripted);
                }
                Err(failure) if player.cannot_decide(&scripted.step) => {
                    return self.fail(player, failure, scripted);
                }
                Err(_) => player.skipped.push(position),
            }
        }
        Ok(None)
    }

    /// Writes a step and its remark to the trace.
    fn announce(&self, player: &mut Player, scripted: &Scripted) {
        if !scripted.remark.is_empty() {
            player.heading(What::Remark { words: scripted.remark.clone() });
        }
        player.announce(&scripted.step, self.heading(scripted));
    }

    /// The text of a step, on one line.
    fn heading(&self, scripted: &Scripted) -> String {
        if scripted.is_added {
            return scripted.step.to_string();
        }
        scripted.place.text(self.source()).split_whitespace().collect::<Vec<_>>().join(" ")
    }

    /// An expectation that does not hold fails the scenario. Any other failure is a mistake in the script.
    fn fail(
        &self,
        player: &Player,
        failure: Failure,
        scripted: &Scripted,
    ) -> Result<Option<Verdict>, Mistake> {
        let place = scripted.place;
        let cause = match failure {
            Failure::Endless(_) => Cause::Endless,
            _ if player.was_refused() => Cause::Refusal,
            _ => Cause::File,
        };
        match failure {
            Failure::Expectation(instead) => {
                let message = self.mistake(place, "expectation failed", instead.into_words()).without_level();
                Ok(Some(Verdict::Fail(player.unexpected(&scripted.step, message))))
            }
            Failure::Step(reason) | Failure::Endless(reason) => {
                let title = match cause {
                    Cause::Endless => "this step does not end",
                    Cause::Refusal if matches!(scripted.step, Step::Transfer { .. }) => {
                        "this step cannot be executed. To continue after a refusal, set `may_refuse` to the role of the server"
                    }
                    Cause::Refusal | Cause::File => "this step cannot be executed",
                };
                let mut mistake = self.mistake(place, title, reason);
                mistake.cause = cause;
                Err(mistake)
            }
        }
    }
}
