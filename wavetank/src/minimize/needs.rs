//! Determines which faults in a shrunk run are required to trigger the violation.
//!
//! Shrinking removes unnecessary faults, but it may run out of time before it has tried them all.
//! This module therefore tries removing each fault again.

use std::ops::ControlFlow;

use wavetank_sim::{
    checking::checks::Violation,
    cluster::{Entry, Subject, action::Action, event::What},
    environment::{client::Retries, time::Span},
    failure::shrink,
    limits::cutoff::Cutoff,
    script::{Messages, Script, Server, Step},
    signature::{KeyFor, Signature},
};

use super::{Account, Found};

/// The most faults that are left out, the last ones first.
const MAX_TRIED: usize = 8;

const PPM_PER_PERCENT: i64 = 10_000;

impl Found {
    /// Returns descriptions of the faults that are required to trigger the violation. This takes
    /// one run per fault. `go_on` can stop the search, in which case the faults found so far are
    /// returned.
    pub fn needed_faults<'a>(
        &self,
        account: &Account,
        subject: impl Fn() -> Subject<'a>,
        go_on: impl FnMut() -> ControlFlow<()>,
    ) -> Vec<String> {
        let Some(scenario) = &self.scenario else { return Vec::new() };
        let Script { cluster, steps } = scenario.whole_script();
        let told = words(&steps, account);
        // What follows the violation is not in the trace.
        let taken = 0..told.len();
        // With manual scheduling, disks answer and clocks advance only in steps.
        let is_usual =
            |step: &Step| cluster.by_hand.is_some() && matches!(step, Step::Complete(..) | Step::Skew { .. });
        let has_fault = |step: &Step| without_fault(step).is_some() && !is_usual(step);
        let faults = taken.filter(|place| has_fault(&steps[*place]));
        let signature = Signature::of(&account.violation, KeyFor::Comparing);
        let fails_without = |left_out: &[usize]| {
            let mut script = Script { cluster: cluster.clone(), steps: Vec::new() };
            for (place, step) in steps.iter().enumerate() {
                match without_fault(step) {
                    Some(rest) if left_out.contains(&place) => script.steps.extend(rest),
                    Some(_) | None => script.steps.push(step.clone()),
                }
            }
            let violates = || shrink::signature_of(&script, subject()).as_ref() == Some(&signature);
            // A run that is cut off does not show that a fault is needed.
            Cutoff::current().apply(violates).unwrap_or(true)
        };
        needed(faults.collect(), fails_without, |place| told[place].clone(), go_on)
    }

    /// Returns a description of the clients' retries, if the application may apply them twice and the
    /// violation requires one. `recording` is that of the run that was shrunk.
    pub(super) fn needed_retry(
        &self,
        violation: &Violation,
        recording: &[Entry],
        subject: Subject<'_>,
    ) -> Option<String> {
        if subject.recorder.retries() != Retries::MayApplyTwice {
            return None;
        }
        let Script { cluster, mut steps } = self.scenario.as_ref()?.whole_script();
        let all = steps.len();
        let mut asked = Vec::new();
        steps.retain(|step| {
            // Shrinking may turn a retry into a second request with the same command.
            let Step::Ask { command, .. } = step else { return !matches!(step, Step::Retry { .. }) };
            let Ok(bytes) = subject.recorder.parse(command) else { return true };
            let is_same =
                |entry: &&Entry| matches!(&entry.action, Action::Ask { command, .. } if *command == bytes);
            let is_unique = recording.iter().filter(is_same).count() == 1;
            let is_repeated = is_unique && asked.contains(&bytes);
            asked.push(bytes);
            !is_repeated
        });
        let has_retry = steps.len() < all;
        let is_gone = || {
            shrink::signature_of(&Script { cluster, steps }, subject)
                != Some(Signature::of(violation, KeyFor::Comparing))
        };
        (has_retry && Cutoff::current().apply(is_gone)?)
            .then(|| "a client retries a request (see `Commands::without_retries`)".to_owned())
    }
}

/// Leaves out each of these faults, and returns those without which the run does not fail.
fn needed(
    mut faults: Vec<usize>,
    fails_without: impl Fn(&[usize]) -> bool,
    words: impl Fn(usize) -> String,
    mut go_on: impl FnMut() -> ControlFlow<()>,
) -> Vec<String> {
    faults.drain(..faults.len().saturating_sub(MAX_TRIED));
    let mut needed = Vec::new();
    for fault in &faults {
        if go_on().is_break() {
            return needed;
        }
        if !fails_without(&[*fault]) {
            needed.push(words(*fault));
        }
    }
    needed.dedup();
    // Each of the faults may have the same effect as another one.
    if needed.is_empty() && 1 < faults.len() && !fails_without(&faults) {
        for fault in faults.clone() {
            let others = faults.iter().copied().filter(|other| *other != fault).collect::<Vec<_>>();
            if go_on().is_continue() && !fails_without(&others) {
                faults = others;
            }
        }
        let any = faults.into_iter().map(words).collect::<Vec<_>>().join(", or ");
        needed.push(any);
    }
    needed
}

/// What each step that was taken did, as the trace says it.
fn words(steps: &[Step], account: &Account) -> Vec<String> {
    // For each step, its heading and its effects.
    let mut told = Vec::<(&str, Vec<String>)>::new();
    for (position, event) in account.trace.iter().enumerate() {
        match (&event.what, told.last_mut()) {
            (What::Step { words, .. }, _) => told.push((words, Vec::new())),
            (What::Done { action: Action::Preempt { server, place }, .. }, Some((_, effects))) => {
                // The thread comes to the place in a later step, and only that event has the line.
                let effect = account.trace[position..].iter().find(|later| match &later.what {
                    What::Preempted { server: held, place: at, .. } => (held, at) == (server, place),
                    _ => false,
                });
                effects.push(effect.unwrap_or(event).what.to_string());
            }
            (What::Done { .. }, Some((_, effects))) => effects.push(event.what.to_string()),
            (What::Lost { message, .. }, Some((_, effects))) => {
                effects.push(format!("{} from {} to {} is lost", message.message, message.from, message.to));
            }
            _ => (),
        }
    }
    let words = steps.iter().zip(told).map(|(step, (heading, effects))| {
        // A step that does several things is named as a whole.
        fault_in(step)
            .unwrap_or_else(|| if let [only] = &effects[..] { only.clone() } else { heading.to_owned() })
    });
    words.collect()
}

/// Describes the fault of a step, if no single line of the trace does that in plain words.
fn fault_in(step: &Step) -> Option<String> {
    let listed = |servers: &[Server]| {
        let names = servers.iter().map(|server| ron::to_string(server).expect("a server has a name"));
        let mut names = Vec::from_iter(names);
        // The same fault must get the same words, or it would be listed twice.
        names.sort();
        names.join(" and ")
    };
    Some(match step {
        Step::SettleAmong(servers) if servers.len() < 2 => {
            "for a while, no server hears from another".to_owned()
        }
        Step::SettleAmong(servers) => format!("for a while, only {} exchange messages", listed(servers)),
        Step::RunAmong { servers, .. } => format!("all servers but {} stand still", listed(servers)),
        Step::Elect { by, .. } => format!("a candidate reaches only {}", listed(by)),
        Step::Complete(server, _) => {
            format!("the disk of {} completes requests late or out of order", listed(&[*server]))
        }
        Step::Redeliver(_) | Step::Duplicate(_) => format!("a message arrives twice, by {step}"),
        Step::Hold(_) | Step::KeepHolding(_) | Step::Delay { .. } => {
            format!("messages are delayed, by {step}")
        }
        Step::Partition(groups) => match &groups[..] {
            [only] => format!("a partition isolates {}", listed(only)),
            _ => {
                format!(
                    "a partition separates {}",
                    Vec::from_iter(groups.iter().map(|group| listed(group))).join(" from ")
                )
            }
        },
        Step::Skew { server, ppm: Some(ppm), forward: Span::ZERO }
            if *ppm != 0 && ppm % PPM_PER_PERCENT == 0 =>
        {
            format!("the clock of {} runs at {}% speed", listed(&[*server]), 100 + ppm / PPM_PER_PERCENT)
        }
        _ => return None,
    })
}

/// What is left of a step without its faults; `None` if it has none.
fn without_fault(step: &Step) -> Option<Vec<Step>> {
    match step {
        // The message may have been lost before. Then it is needed, and not that it comes twice.
        Step::Redeliver(messages) => Some(vec![Step::Deliver(Messages { nth: None, ..messages.clone() })]),
        // Some messages do not arrive.
        Step::SettleAmong(_) => Some(vec![Step::Settle]),
        Step::Elect { server, by, even_if_refused } => (!by.is_empty()).then(|| {
            vec![Step::Elect { server: *server, by: Vec::new(), even_if_refused: *even_if_refused }]
        }),
        Step::RunAmong { servers, until } => {
            (!servers.is_empty()).then(|| vec![Step::RunAmong { servers: Vec::new(), until: until.clone() }])
        }
        Step::Together(steps) => together_without_faults(steps),
        _ => step.is_fault().then(Vec::new),
    }
}

/// The same for steps that are taken together.
fn together_without_faults(steps: &[Step]) -> Option<Vec<Step>> {
    if steps.iter().all(|step| without_fault(step).is_none()) {
        return None;
    }
    let rest = steps.iter().flat_map(|step| without_fault(step).unwrap_or_else(|| vec![step.clone()]));
    let rest = rest.collect::<Vec<_>>();
    Some(if rest.is_empty() { rest } else { vec![Step::Together(rest)] })
}
