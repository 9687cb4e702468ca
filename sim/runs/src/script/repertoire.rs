//! Finds out which messages an implementation sends at all.
//!
//! A condition such as `sent(kind: Heartbeat, at_most: 0)` holds in every run of a Raft that sends its
//! heartbeats as `AppendEntries`. Implementations do not declare their messages, and a scenario that
//! expects the absence of a message rarely contains one. So a *control run* provokes every standard kind.

use std::collections::BTreeSet;

use wavetank_process::{ClientId, MessageKind, raft_core::NodeId};

use super::{Condition, EndpointName, Player, ScenarioCluster, Step};
use wavetank_engine::{
    cluster::{Keep, Subject, implementation::Capability},
    environment::network::{Endpoint, Filter},
};

/// Each of these phases of a control run is followed by [`TIMEOUTS_PER_PHASE`] election timeouts.
const PHASES: [&[&str]; 5] = [
    // Elections, entries, heartbeats and reads. n3 misses the entries.
    &[
        "elect(server: n1)",
        "settle",
        "crash(n3)",
        r#"start_load(clients: 2, pause: "20ms")"#,
        r#"start_load(clients: 2, pause: "20ms", reads: true)"#,
    ],
    // Snapshots.
    &["snapshot(leader)", "compact(leader)", "restart(n3)"],
    // A transfer, first through a follower. A former leader then forwards the requests of its clients.
    &["transfer(from: n3, to: n2)", "settle", "transfer(to: n2)"],
    // A timer starts an election, and the leader changes even without transfers.
    &["partition([[leader]])"],
    &["heal"],
];

const TIMEOUTS_PER_PHASE: u64 = 3;

/// Few enough that an implementation which takes no requests for snapshots takes one in the first phase.
const ENTRIES_PER_SNAPSHOT: u64 = 4;

/// The kinds of messages that were sent, and whether servers or clients sent and received them.
#[derive(Debug)]
pub struct Repertoire(BTreeSet<([Endpoint; 2], &'static str)>);

impl Repertoire {
    /// Returns the messages of a script so far, and those that the simulator itself can send.
    pub fn of(player: &Player) -> Self {
        let cluster = player.cluster();
        let mut messages = BTreeSet::from([
            ([any_client(), any_server()], MessageKind::Request.name()),
            ([any_server(), any_client()], MessageKind::Reply.name()),
        ]);
        if cluster.ids().any(|id| !cluster.server(id).software.program().offers(Capability::VisibleMessages))
        {
            messages.insert(([any_server(); 2], MessageKind::Tcp.name()));
        }
        let anonymous = |end: Endpoint| if end.server().is_some() { any_server() } else { any_client() };
        let sent = cluster.network().interceptor.iter().flat_map(|interceptor| interceptor.routes());
        messages.extend(sent.map(|(ends, kind)| (ends.map(anonymous), kind)));
        Self(messages)
    }

    /// Returns the messages of a control run. It has the settings of `like`, with every optional message enabled.
    pub fn of_control_run(like: &ScenarioCluster, subject: Subject<'_>) -> Self {
        let mut cluster = ScenarioCluster {
            voters: 3,
            learners: 0,
            spares: 0,
            clients: 1,
            pre_vote: true,
            by_hand: None,
            ..like.clone()
        };
        cluster.tuning.forward_requests = true;
        cluster.snapshots.snapshot_every_entries = Some(ENTRIES_PER_SNAPSHOT);
        cluster.snapshots.keep_entries_behind_snapshot = 0;
        let mut player = Player::new(&cluster, &[], subject, Keep::default());
        player.stop_sooner();
        let wait = Step::RunFor(player.cluster().election_timeout() * TIMEOUTS_PER_PHASE);
        for phase in PHASES {
            let steps = phase.iter().map(|step| step.parse().expect("the phases consist of valid steps"));
            // An implementation refuses the steps for features that it lacks.
            steps.chain([wait.clone()]).for_each(|step| _ = player.take(&step));
        }
        Self::of(&player)
    }

    /// Whether the condition is about none of these messages, although it is about messages.
    pub fn lacks_messages_of(&self, condition: &Condition) -> bool {
        let (kind, from, to) = match condition {
            Condition::Not(inner) => return self.lacks_messages_of(inner),
            Condition::Queued(messages) => (&messages.kind, messages.from, messages.to),
            Condition::Sent { kind, from, to, .. } => (kind, *from, *to),
            _ => return false,
        };
        let anonymous = |end| match end {
            EndpointName::Server(_) => any_server(),
            EndpointName::Client(_) => any_client(),
        };
        let kind = kind.as_ref().map(|kind| kind.0.clone());
        let filter = Filter { kind, from: from.map(anonymous), to: to.map(anonymous) };
        !self.0.iter().any(|(ends, kind)| filter.matches(*ends, kind))
    }

    /// Returns the kinds that servers send to each other.
    pub fn peer_kinds(&self) -> Vec<&'static str> {
        self.0.iter().filter(|(ends, _)| *ends == [any_server(); 2]).map(|(_, kind)| *kind).collect()
    }
}

fn any_server() -> Endpoint {
    NodeId::new(1).expect("it is not 0").into()
}

fn any_client() -> Endpoint {
    ClientId(1).into()
}
