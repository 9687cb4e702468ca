//! Which faults of a shrunk run decide: without them, the check finds nothing.
//!
//! Shrinking leaves out what is not needed, but its time may have run out before everything was
//! tried. So each fault is left out once more.

use std::ops::ControlFlow;

use super::{Account, Found};
use crate::{
    cluster::cutoff::Cutoff,
    event::What,
    run::Subject,
    scenario::{Messages, Script, Step},
    shrink,
};

/// The most faults that are left out, the last ones first.
const MAX_TRIED: usize = 8;

impl Found {
    /// Adds to an account the [needed faults](Self::needed_faults) that are found before a cutoff.
    pub(crate) fn add_needs<'a>(
        &self,
        account: &mut Account,
        subject: impl Fn() -> Subject<'a>,
        cutoff: &Cutoff,
    ) {
        account.needs = cutoff.enter(|| self.needed_faults(account, subject, || ControlFlow::Continue(())));
    }

    /// The faults without which this violation does not happen, in words. That takes a run for each
    /// fault. `go_on` may end the search, with the faults that are known by then.
    pub fn needed_faults<'a>(
        &self,
        account: &Account,
        subject: impl Fn() -> Subject<'a>,
        go_on: impl FnMut() -> ControlFlow<()>,
    ) -> Vec<String> {
        let Some(scenario) = &self.scenario else { return Vec::new() };
        let Script { cluster, steps } = scenario.whole_script();
        let told = words(account);
        // What follows the violation is not in the trace.
        let taken = 0..steps.len().min(told.len());
        // By hand, disks answer and clocks advance only in steps.
        let is_usual =
            |step: &Step| cluster.by_hand.is_some() && matches!(step, Step::Complete(..) | Step::Skew { .. });
        let is_fault = |step: &Step| without_fault(step).is_some() && !is_usual(step);
        let faults = taken.filter(|place| is_fault(&steps[*place]));
        let fails_without = |left_out: &[usize]| {
            let rest = steps.iter().enumerate().flat_map(|(place, step)| {
                let rest = without_fault(step).filter(|_| left_out.contains(&place));
                rest.unwrap_or_else(|| vec![step.clone()])
            });
            let script = Script { cluster: cluster.clone(), steps: rest.collect() };
            let violates = || shrink::violates(&script, subject(), &account.violation.check);
            // A run that is cut off does not show that a fault is needed.
            Cutoff::current().apply(violates).unwrap_or(true)
        };
        needed(faults.collect(), fails_without, |place| told[place].clone(), go_on)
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

/// What each step did, as the trace says it.
fn words(account: &Account) -> Vec<String> {
    let mut told = Vec::<(String, Vec<String>)>::new();
    for event in &account.trace {
        match (&event.what, told.last_mut()) {
            (What::Step { words }, _) => told.push((words.clone(), Vec::new())),
            (What::Done { .. }, Some((_, done))) => done.push(event.what.to_string()),
            (What::Lost { message, .. }, Some((_, done))) => {
                done.push(format!("{} from {} to {} is lost", message.message, message.from, message.to));
            }
            _ => (),
        }
    }
    // A step that does several things, such as a partition, is named as a whole.
    let words = |(step, done): (String, Vec<String>)| match &done[..] {
        [only] if !step.starts_with("settle_among") => only.clone(),
        _ => step,
    };
    told.into_iter().map(words).collect()
}

/// What is left of a step without its faults; `None` if it has none.
fn without_fault(step: &Step) -> Option<Vec<Step>> {
    match step {
        // The network.
        Step::Drop(_) | Step::Duplicate(_) | Step::Hold(_) | Step::Delay { .. } => Some(Vec::new()),
        Step::Partition(_) | Step::Cut { .. } => Some(Vec::new()),
        // Processes and clocks.
        Step::Crash(_) | Step::Stop(_) | Step::LosePower(..) | Step::Abandon(_) => Some(Vec::new()),
        Step::Mistake(..) | Step::Pause(_) | Step::Busy(..) | Step::Skew { .. } => Some(Vec::new()),
        // Disks.
        Step::Stall(..) | Step::Complete(..) | Step::Slow(..) => Some(Vec::new()),
        Step::Fail(..) | Step::Fill(_) | Step::Tear(..) | Step::Rot(..) => Some(Vec::new()),
        // The message may have been lost before. Then it is needed, and not that it comes twice.
        Step::Redeliver(messages) => Some(vec![Step::Deliver(Messages { nth: None, ..messages.clone() })]),
        // Some messages do not arrive.
        Step::SettleAmong(_) => Some(vec![Step::Settle]),
        Step::Together(steps) if steps.iter().any(|step| without_fault(step).is_some()) => {
            let rest = |step: &Step| without_fault(step).unwrap_or_else(|| vec![step.clone()]);
            let rest = steps.iter().flat_map(rest).collect::<Vec<_>>();
            Some(if rest.is_empty() { rest } else { vec![Step::Together(rest)] })
        }
        _ => None,
    }
}
