//! Folds the idle heartbeats and ticks of a trace.
//!
//! Invariant: a folded line repeats the previous line of its link or clock exactly, and has no visible
//! effect. The counts therefore stand for known lines, and only their times and order are lost.

use std::collections::{BTreeMap, BTreeSet};

use wavetank_process::MessageKind;
use wavetank_sim::cluster::{
    action::Action,
    event::{Event, Message, What},
};

/// Splits events into the lines of a compact trace. A group of several events is idle.
pub(super) fn groups(events: &[Event]) -> Vec<&[Event]> {
    let is_effect = |event: &&Event| {
        source(event).is_none() && !matches!(event.what, What::Step { .. } | What::Remark { .. })
    };
    let with_effect = events.iter().filter(is_effect).map(|event| event.event).collect::<BTreeSet<_>>();
    let arrivals = events.iter().filter(|event| matches!(event.what, What::Message(_)));
    let arrivals = arrivals.map(|event| (event.event, event)).collect::<BTreeMap<_, _>>();
    // A timer that fires has no line of its own.
    let is_from_timer = |event: &Event| {
        event.cause.is_some_and(|cause| !arrivals.contains_key(&cause) && !with_effect.contains(&cause))
    };
    let is_periodic = |event: &Event| match event.what.message().map(Message::known_kind) {
        None | Some(MessageKind::Heartbeat | MessageKind::HeartbeatReply) => true,
        // Many Rafts have no separate message for heartbeats.
        Some(MessageKind::AppendEntries) => is_from_timer(event),
        Some(MessageKind::AppendEntriesReply) => {
            event.cause.and_then(|cause| arrivals.get(&cause).copied()).is_some_and(is_from_timer)
        }
        Some(_) => false,
    };
    let mut previous = BTreeMap::new();
    let idle = events.iter().map(|event| {
        source(event).is_some_and(|source| previous.insert(source, &event.what) == Some(&event.what))
            && is_periodic(event)
            && !with_effect.contains(&event.event)
    });
    let idle = idle.collect::<Vec<_>>();
    let mut rest = events;
    idle.chunk_by(|one, next| *one && *next).filter_map(|group| rest.split_off(..group.len())).collect()
}

/// The link of a message, or the clock of a tick.
fn source(event: &Event) -> Option<String> {
    match &event.what {
        What::Message(message) => Some(format!("{} → {}", message.from, message.to)),
        What::Lost { message, .. } => Some(format!("{} ↛ {}", message.from, message.to)),
        What::Done { action: Action::Skew { server, .. }, .. } => Some(format!("tick of {server}")),
        _ => None,
    }
}

/// Counts idle events by their source: `48 × n1 → n2, 48 × n2 → n1`.
pub(super) fn counts<'e>(idle: impl IntoIterator<Item = &'e Event>) -> String {
    let mut counts = BTreeMap::<_, u64>::new();
    for source in idle.into_iter().filter_map(source) {
        *counts.entry(source).or_default() += 1;
    }
    counts.iter().map(|(source, count)| format!("{count} × {source}")).collect::<Vec<_>>().join(", ")
}

/// What to call a folded group. A trace does not say whether an append is empty or was accepted, so
/// repeated appends may be heartbeats, or a replication that is stuck.
pub(super) fn label(group: &[Event]) -> &'static str {
    let mut kinds = group.iter().filter_map(|event| event.what.message()).map(Message::known_kind);
    let has_appends =
        kinds.any(|kind| matches!(kind, MessageKind::AppendEntries | MessageKind::AppendEntriesReply));
    if has_appends { "repeats" } else { "idle" }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Harness;

    #[test]
    fn appends_are_not_called_idle() {
        let harness = Harness::implementation(wavetank_built_in::reference());
        assert_eq!(label(harness.play("elect(n1), settle").events()), "repeats");
    }
}
