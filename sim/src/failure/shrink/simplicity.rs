//! Orders scripts by simplicity. The search looks for a minimum under this ordering.

use wavetank_runs::script::{Script, Step, TransitionName};

use super::{edits::LONG_VALUE, part::rounded, settings};

/// A script with more steps is hard to read.
pub(super) const READABLE_STEPS: usize = 15;

/// A script with manual scheduling counts as this many steps longer.
const MANUAL_SCHEDULING: usize = 3;

pub(super) fn is_readable(script: &Script) -> bool {
    script.steps.len() <= READABLE_STEPS
}

/// The number of steps, and a few more with manual scheduling.
pub(super) fn length(script: &Script) -> usize {
    let extra = if script.cluster.by_hand.is_some() { MANUAL_SCHEDULING } else { 0 };
    script.steps.len() + extra
}

/// Whether `one` is shorter than `other`, or as long and less complex.
pub(super) fn is_simpler(one: &Script, other: &Script) -> bool {
    if length(one) != length(other) {
        return length(one) < length(other);
    }
    Complexity::of(one) < Complexity::of(other)
}

/// What decides between scripts of one length, in this order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Complexity {
    servers: u64,
    /// The difficulty of all steps, and one for each setting that is not the default.
    difficulty: usize,
    /// The sum of these settings. With lower limits, later edits may need fewer steps.
    sum_of_settings: u64,
}

impl Complexity {
    fn of(Script { cluster, steps }: &Script) -> Self {
        let (unusual_settings, sum_of_settings) = settings::weight(cluster);
        let difficulty = unusual_settings + steps.iter().map(difficulty).sum::<usize>();
        Self { servers: cluster.servers(), difficulty, sum_of_settings }
    }
}

/// How hard a step is to understand. The numbers only rank the steps, so that an edit to a plainer one
/// counts as progress.
fn difficulty(step: &Step) -> usize {
    const USUAL: usize = 4;
    let of_kind = match step {
        Step::Settle => 1,
        Step::Campaign(_) | Step::Crash(_) => 2,
        Step::SettleAmong(_) | Step::Elect { .. } | Step::Put(_) => 3,
        // A disk that answers in order is the usual case.
        Step::Complete(_, nth) => USUAL + (nth.get() - 1),
        Step::Deliver(_) => USUAL + 1,
        Step::Redeliver(_) => USUAL + 3,
        _ => USUAL,
    };
    let value = step.operation().and_then(|(operation, _)| operation.value.as_ref());
    let of_value = value.map_or(0, |value| value.len() / LONG_VALUE);
    of_kind + of_value + usize::from(has_detail(step))
}

/// Whether a step says something that a plainer one of its kind does without.
fn has_detail(step: &Step) -> bool {
    match step {
        Step::Change(change) => change.transition != TransitionName::Automatic,
        Step::Elect { by: servers, .. } | Step::RunAmong { servers, .. } => !servers.is_empty(),
        Step::LosePower(_, fates) => fates.given().is_none(),
        Step::Skew { forward: time, .. } | Step::RunFor(time) => *time != rounded(*time),
        Step::Deliver(messages) | Step::Redeliver(messages) => messages.nth_last.is_some(),
        _ => false,
    }
}
