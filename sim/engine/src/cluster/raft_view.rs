//! The view of a Raft that shows its terms, logs and members.
//!
//! `server/observe.rs` reads that state after each event, and `demand.rs` decides from it whether the cluster
//! has recovered.

use std::{collections::BTreeMap, ptr};

use wavetank_process::raft_core::{NodeId, Term};

use super::{
    Cluster, Demands,
    action::Demand,
    backdrop::{End, HealthyServer},
    server::{Activity, SimulatedServer},
    state_lines,
    view::View,
    world::World,
};
use crate::{
    checking::{
        checker::START_FAILS,
        checks::{self, About, CheckCounters, FailureCause, ObservedServer},
        names, rules,
    },
    environment::client,
};

pub(super) struct RaftView {
    /// Whether the Raft counts its log from 0, so that reports add its own indexes.
    pub(super) first_index_is_zero: bool,
}

impl View for RaftView {
    /// Until the members have changed, an operator also lists the spares.
    fn contacts(&self, world: &World) -> Vec<NodeId> {
        let latest = world.latest_members();
        let founding = &**world.observed.founding();
        // Clients ask this for each request, and the addresses are faster to compare than the sets.
        if !ptr::eq(latest, founding) && latest != founding {
            return self.members(world);
        }
        world.observed.iter().map(|server| server.id).collect()
    }

    fn members(&self, world: &World) -> Vec<NodeId> {
        let members = world.latest_members();
        world.observed.iter().map(|server| server.id).filter(|id| members.contains(*id)).collect()
    }

    fn leader(&self, world: &World) -> Option<NodeId> {
        checks::leader(&world.observed).map(|leader| leader.id)
    }

    fn observe(&self, activity: Activity<'_>, server: &mut SimulatedServer, world: &mut World) {
        match activity {
            Activity::FinishedInput => server.observe(world),
            Activity::AnsweredClient => server.expect_restored(world),
            // The state and the disk of a Raft show everything else.
            _ => (),
        }
    }

    fn finish_input(&self, server: &mut SimulatedServer, world: &mut World) {
        server.observe(world);
        let deadline = server.deadline();
        server.tell_rest(world, deadline);
        server.set_timer(world, deadline);
    }

    fn check_counters(&self, world: &World) -> BTreeMap<String, CheckCounters> {
        world.checker.counters()
    }

    fn meets(&self, demand: Demand, cluster: &Cluster) -> bool {
        Demands::of(cluster).lacks(demand, &|_| ()).is_none()
    }

    fn missing(&self, demand: Demand, cluster: &Cluster) -> Option<String> {
        Demands::of(cluster).lacks(demand, &|words| words.to_string())
    }

    fn check_demand(&self, demand: Demand, cluster: &mut Cluster) {
        let Some((message, cause, about)) = Demands::of(cluster).violation(demand) else { return };
        let world = &mut cluster.world;
        let rule = cause.rule().and_then(|name| rules::find(name).ok());
        let rule = rule.zip(checks::leader(&world.observed).map(|leader| leader.id));
        if rule.is_none_or(|(rule, leader)| world.breaks(rule, leader, &message)) {
            world.violate(names::LIVENESS, message, cause, about);
        }
    }

    /// Describes the servers that the violation names, and the leader. If it names none, or says that
    /// something has not happened, the other servers follow. If a quorum is missing, the other voters follow.
    fn describe(&self, check: &str, cause: &FailureCause, about: &About, world: &World) -> Vec<String> {
        let leader = checks::leader(&world.observed).map(|leader| leader.id);
        let is_concerned =
            |server: &&ObservedServer| about.servers.contains(&server.id) || Some(server.id) == leader;
        let (mut shown, others): (Vec<_>, Vec<_>) = world.observed.iter().partition(is_concerned);
        if about.servers.is_empty() || names::is_about_inaction(check) {
            let is_spare = |server: &ObservedServer| {
                let is_untouched = server.observation.is_some_and(|now| now.term == Term(0));
                is_untouched && !world.latest_members().contains(server.id)
            };
            shown.extend(others.into_iter().filter(|server| !is_spare(server)));
        } else if names::counted_reply(check).is_some() {
            let counts = |id| shown.iter().any(|server| server.members().votes(id));
            let uncounted = others.into_iter().filter(|server| counts(server.id)).collect::<Vec<_>>();
            shown.extend(uncounted);
        }
        let has_unreadable_disk = |server: &&ObservedServer| {
            cause.symptom() == Some(START_FAILS) && about.servers.contains(&server.id)
        };
        // The auditor of such a disk holds an empty or an old state.
        let (unreadable, shown): (Vec<_>, Vec<_>) = shown.into_iter().partition(has_unreadable_disk);
        let unreadable =
            unreadable.iter().map(|server| format!("{}: its disk cannot be read back", server.id));
        unreadable
            .chain(state_lines::of(&shown, world.observed.founding(), self.first_index_is_zero))
            .collect()
    }

    fn finish_trace(&self, cluster: &mut Cluster) {
        let healthy = |server: &ObservedServer| {
            if cluster.is_faulty(server.id) || !cluster.simulated[server.id].is_unhindered() {
                return None;
            }
            Some(HealthyServer {
                id: server.id,
                state: server.observation?,
                members: server.members().clone(),
                durable: server.durable().cloned(),
            })
        };
        let clients = cluster.all_clients();
        let refused =
            clients.filter(|client| matches!(client.status(), Some(client::Status::Refused { .. })));
        let end = End {
            time: cluster.now(),
            next_event: cluster.next_event(),
            healthy: cluster.servers().iter().filter_map(healthy).collect(),
            refused: refused.map(client::Client::id).collect(),
        };
        if let Some(backdrop) = cluster.world.journal.backdrop() {
            // With manual scheduling, something may fail to happen only because no step has allowed it.
            backdrop.end = (!cluster.world.scheduler.is_manual()).then_some(end);
        }
    }
}
