//! Holds back messages of one kind until a new leader is elected, so that they are stale when they
//! arrive.

use wavetank_process::raft_core::NodeId;

use super::{Fault, FaultInjector, FaultKind, OngoingFault, Proof};
use crate::{
    cluster::{Cluster, Packet, action::Action},
    environment::{
        choices::{Choices, Site, labels},
        network::{Endpoint, InFlight, MessageId},
    },
};

/// How many messages are held at a time.
const MAX_MESSAGES: usize = 8;

/// Holds messages of one kind that are in flight from or to `victim`. In half of the cases the
/// receivers get a copy in time, so the held messages arrive as duplicates.
pub(super) fn strike(victim: NodeId, cluster: &Cluster, choices: &mut Choices) -> Option<Fault> {
    let messages = choose_messages(victim.into(), cluster, choices)?;
    let repeats = choices.chance(Site::global(labels::FAULT_HOLD), 1, 2);
    let copies = messages.iter().filter(|_| repeats).map(|message| Action::Duplicate(*message));
    Some(Fault {
        actions: copies.chain(messages.iter().copied().map(Action::Hold)).collect(),
        end: messages.into_iter().map(Action::Release).collect(),
        within: 6,
        proof: Proof::Released,
    })
}

impl FaultInjector {
    /// There is a new leader, so held messages arrive soon.
    pub(super) fn release_soon(&mut self, cluster: &Cluster) {
        let held = self.lasting.extract_if(.., |fault| fault.kind == FaultKind::Hold).collect::<Vec<_>>();
        for fault in held {
            // Within half an election timeout, while the new leader has just begun.
            let soon = cluster.now() + self.length(cluster, FaultKind::Hold, 1) / 2;
            self.keep(OngoingFault { until: fault.until.min(soon), ..fault });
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
    let mut kinds = Vec::new();
    for kind in cluster.network().in_flight().filter(concerned).filter_map(kind) {
        if let Err(place) = kinds.binary_search(&kind) {
            kinds.insert(place, kind);
        }
    }
    if kinds.is_empty() {
        return None;
    }
    let chosen = *choices.pick(Site::global(labels::FAULT_HOLD), &kinds);
    let messages =
        cluster.network().in_flight().filter(concerned).filter(|message| kind(message) == Some(chosen));
    Some(messages.map(|message| message.id).take(MAX_MESSAGES).collect())
}
