//! Holds back messages of one kind until a new leader is elected, so that they are stale when they
//! arrive.

use std::collections::BTreeSet;

use wavetank_process::raft_core::NodeId;

use super::{Fault, FaultKind, Phase, Proof, Strike, Turn};
use wavetank_engine::{
    cluster::{Cluster, Packet, action::Action},
    environment::{
        choices::{Choices, Site, labels},
        network::{Endpoint, InFlight, MessageId},
        order::inserted,
    },
};

/// How many messages are held at a time.
const MAX_MESSAGES: usize = 8;

/// Holds messages of one kind that are in flight from or to the victim. In half of the cases the
/// receivers get a copy in time, so the held messages arrive as duplicates.
pub(super) struct Holds;

impl Fault for Holds {
    fn strike(&mut self, turn: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
        let messages = choose_messages(server.into(), turn.cluster, turn.choices)?;
        let repeats = turn.choices.chance(Site::global(labels::FAULT_HOLD), 1, 2);
        let copies = messages.iter().filter(|_| repeats).map(|message| Action::Duplicate(*message));
        Some(Strike::Timed {
            actions: copies.chain(messages.iter().copied().map(Action::Hold)).collect(),
            end: messages.into_iter().map(Action::Release).collect(),
            max_timeouts: 6,
            proof: Proof::Released,
        })
    }

    fn after_election(&mut self, turn: &mut Turn<'_>) {
        for (deadline, timer) in turn.timers.take(FaultKind::Hold) {
            // The messages arrive within half an election timeout, while the new leader has just begun.
            let soon = turn.cluster.now() + turn.duration(FaultKind::Hold, 1) / 2;
            turn.timers.insert(deadline.min(soon), timer);
        }
    }
}

/// Chooses a kind of message among those in flight from or to `victim`, and returns all messages of
/// this kind. `None` if none is in flight.
fn choose_messages(victim: Endpoint, cluster: &Cluster, choices: &mut Choices) -> Option<Vec<MessageId>> {
    let concerned =
        |message: &&InFlight<Packet>| !message.held && (message.from == victim || message.to == victim);
    let kind = |message: &InFlight<Packet>| message.payload.description.as_ref().map(|about| about.kind);
    // Each kind once, in alphabetical order.
    let kinds: BTreeSet<_> = inserted(cluster.network().in_flight().filter(concerned).filter_map(kind));
    let chosen = *choices.pick_if_any(Site::global(labels::FAULT_HOLD), &Vec::from_iter(kinds))?;
    let messages =
        cluster.network().in_flight().filter(concerned).filter(|message| kind(message) == Some(chosen));
    Some(messages.map(|message| message.id).take(MAX_MESSAGES).collect())
}
