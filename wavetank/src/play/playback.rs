//! One run of a scenario, from the start of its cluster to its verdict.

use wavetank_sim::{
    cluster::{Journal, Subject},
    random::run::{self, Inconclusive, Report, Verdict},
    script::{Player, Repertoire},
};

use super::{
    situation::Situation,
    start,
    steps::{self, EarlyEnd, TakeStep},
    vacuity,
};
use crate::{
    files::{mistake::Mistake, scenario::Scenario},
    tested::diagnosed,
};

/// A finished run of a scenario.
pub(super) struct Playback {
    /// The scenario's verdict, or the error in its steps.
    pub(super) verdict: Result<Verdict, Mistake>,
    /// See [`Outcome::passed_over`](super::Outcome::passed_over).
    pub(super) passed_over: Vec<String>,
    /// The cluster's report. It may pass although the steps have tested nothing.
    pub(super) report: Report,
}

impl Playback {
    /// Plays `script` with `take`, and then the rest of the scenario.
    ///
    /// # Errors
    /// When the implementation cannot begin as the scenario demands.
    pub(super) fn of(
        scenario: &Scenario,
        subject: Subject<'_>,
        journal: Journal,
        take: TakeStep<'_>,
    ) -> Result<Self, Mistake> {
        let (programs, blank_recorder) = (subject.programs, subject.recorder.blank());
        let control_run = || {
            let recorder = blank_recorder.unwrap_or_else(|| Subject::new(programs).recorder);
            // A violation would end the control run early, and is no part of this scenario.
            Repertoire::of_control_run(scenario.cluster(), Subject { programs, recorder, checks: Vec::new() })
        };

        let mut player = start::player(scenario, subject, journal)?;
        let mut situation = Situation::of(scenario);
        let TakenSteps { early_end, ineffective } = take_steps(scenario, &mut player, &mut situation, take);
        // The recovery phase consumes the player, and its events are not the scenario's.
        let repertoire = Repertoire::of(&player);
        let missed_preemption = vacuity::preemption_doubt(scenario, &player);
        let passed_over = passed_over(scenario, &player);
        let report = finish(scenario, player, early_end.as_ref());

        // A scenario that fails has shown its bug, even if it has a step too many.
        let is_settled = report.verdict.violation().is_some() || report.verdict.is_ended_by_host();
        let verdict = if let Some(mistake) = ineffective.filter(|_| !is_settled) {
            Err(mistake)
        } else if let Some(EarlyEnd::Error(mistake)) = early_end {
            Err(mistake)
        } else if report.verdict != Verdict::Pass {
            Ok(report.verdict.clone())
        } else if let Some(mistake) = vacuity::unmatchable_condition(scenario, &repertoire, control_run) {
            Err(mistake)
        } else {
            let unmet = situation.doubt(&report.trace, programs[0].declaration());
            Ok(unmet.or(missed_preemption).map_or(Verdict::Pass, Verdict::Inconclusive))
        };
        Ok(Self { verdict, passed_over, report })
    }
}

/// What has come of the steps of `script` and `then`.
struct TakenSteps {
    early_end: Option<EarlyEnd>,
    /// The error for a step that has had no effect.
    ineffective: Option<Mistake>,
}

fn take_steps(
    scenario: &Scenario,
    player: &mut Player,
    situation: &mut Situation<'_>,
    take: TakeStep<'_>,
) -> TakenSteps {
    if let Some(end) = steps::take_script(scenario, player, take) {
        return TakenSteps { early_end: Some(end), ineffective: None };
    }
    // The requests and faults of `script` must take effect before `then`.
    let in_script = vacuity::late_refusal(scenario, player).or_else(|| vacuity::idle_fault(scenario, player));
    situation.begin(player);
    let early_end = steps::take_then(scenario, player);
    situation.end(player);
    // A thread has until the last step to reach its place.
    let preemption = vacuity::preemption_error(scenario, player).filter(|_| early_end.is_none());
    TakenSteps { early_end, ineffective: in_script.or(preemption) }
}

/// The text of the steps that were skipped, or were allowed to have no effect.
fn passed_over(scenario: &Scenario, player: &Player) -> Vec<String> {
    let preemptions = player.idle_preemptions().map(|idle| idle.number);
    let fault_in_then = player.idle_fault().filter(|position| scenario.script.len() <= *position);
    let positions = player.skipped.iter().copied().chain(preemptions).chain(fault_in_then);
    let skipped = positions.filter_map(|position| scenario.step_at(position));
    skipped.map(|scripted| steps::heading(scenario, scripted)).collect()
}

/// Runs the recovery phase and the final checks, unless the steps have ended early.
fn finish(scenario: &Scenario, mut player: Player, early_end: Option<&EarlyEnd>) -> Report {
    diagnosed(match early_end {
        None => {
            player.recover_for_check();
            run::conclude(player, scenario.run_options(Vec::new()), run::RECOVERY_LIMIT)
        }
        Some(EarlyEnd::Verdict(verdict)) => run::end(player.into_cluster(), Verdict::clone(verdict)),
        Some(EarlyEnd::Error(mistake)) => {
            let doubt = Inconclusive::ImpossibleScenario.because(mistake.to_string());
            run::end(player.into_cluster(), Verdict::Inconclusive(doubt))
        }
    })
}
