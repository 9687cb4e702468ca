//! Condenses a list of acts. A *conversation* is a sequence of consecutive acts that deliver or
//! drop messages.

use wavetank_process::MessageKind;
use wavetank_sim::cluster::event::Loss;

use super::{
    act::{Act, Done},
    traffic::Traffic,
};

/// A conversation of fewer messages is written message by message.
pub(super) const SHORT: usize = 3;

fn is_mail(done: &Done) -> bool {
    matches!(done.act, Act::Deliver(_) | Act::Lose(..))
}

/// The acts in parts: each conversation, and each other act alone. With each comes the last event before the
/// next part. Until then disks may complete writes, on which more messages depend.
pub(super) fn parts(acts: &[Done]) -> Vec<(&[Done], u64)> {
    let parts = acts.chunk_by(|one, next| is_mail(one) && is_mail(next)).collect::<Vec<_>>();
    let ends = parts.iter().enumerate().map(|(place, part)| {
        let own_end = part.iter().map(|done| done.event).max().unwrap_or_default();
        parts.get(place + 1).map_or(u64::MAX, |next| own_end.max(next[0].event.saturating_sub(1)))
    });
    parts.iter().copied().zip(ends).collect()
}

/// Whether the messages of a conversation arrive in the order in which they were sent.
pub(super) fn is_in_order(conversation: &[Done]) -> bool {
    let numbers = conversation.iter().filter_map(|done| match done.act {
        Act::Deliver(number) => Some(number),
        _ => None,
    });
    numbers.is_sorted()
}

/// The acts without rounds of heartbeats that change nothing.
pub(super) fn without_idle_heartbeats(acts: Vec<Done>, messages: &Traffic) -> Vec<Done> {
    let mut kept = Vec::<Done>::new();
    for (part, end) in parts(&acts) {
        let is_idle = match &kept[..] {
            [.., before, Done { act: Act::Beat(_), event: beat, .. }] => {
                let is_of_round = |number: usize| {
                    *beat <= messages[number].sent
                        && matches!(
                            messages[number].kind,
                            MessageKind::Heartbeat | MessageKind::HeartbeatReply
                        )
                };
                let is_heartbeat = |done: &Done| matches!(done.act, Act::Deliver(number) | Act::Lose(number, _) if is_of_round(number));
                let is_over = !messages.waiting_after(end).any(|(_, message)| *beat <= message.sent);
                is_over && part.iter().all(|done| is_heartbeat(done) && done.shown == before.shown)
            }
            _ => false,
        };
        if is_idle {
            kept.pop();
        } else {
            kept.extend_from_slice(part);
        }
    }
    kept
}

/// The acts for a form in which links can be cut, and servers can be down. A conversation that leaves nothing
/// under way becomes [`Act::Settle`], which implies the losses that follow from that.
pub(super) fn settled(acts: &[Done], messages: &Traffic) -> Vec<Done> {
    let is_implied = |done: &Done| matches!(done.act, Act::Lose(_, loss) if loss != Loss::Dropped);
    let mut settled = Vec::new();
    for (part, end) in parts(acts) {
        let said = part.iter().filter(|done| !is_implied(done)).cloned().collect::<Vec<_>>();
        // Otherwise it may matter that a message has overtaken another.
        let all_arrive = said.iter().all(|done| matches!(done.act, Act::Deliver(_))) && is_in_order(&said);
        let is_over = messages.waiting_after(end).next().is_none();
        match said.last() {
            Some(last) if all_arrive && is_over && SHORT <= said.len() => {
                let leaders = said.iter().flat_map(|done| done.leaders.clone()).collect();
                settled.push(Done { act: Act::Settle, leaders, ..last.clone() });
            }
            // What is sent over a cut link is never under way.
            _ => settled
                .extend(part.iter().filter(|done| !matches!(done.act, Act::Lose(_, Loss::Cut))).cloned()),
        }
    }
    settled
}
