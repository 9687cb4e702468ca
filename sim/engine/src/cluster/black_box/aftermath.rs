//! Examines the cluster of a failed run, to tell apart bugs that look the same to clients.
//!
//! A stale read and a lost write give the same history up to the wrong answer, so the key is read again. Two hangs
//! give the same timeouts, so the stacks are read. The run is over by now, and none of this is in its trace, hash or
//! counters.

use std::collections::BTreeSet;

use wavetank_process::{ClientId, raft_core::NodeId, service::Thread};

use crate::{
    checking::{
        checks::{Anomaly, FailureCause, Violation},
        names,
    },
    cluster::{Cluster, action::Action, stacks::stacks},
    environment::{
        client::{
            Status,
            anomaly::{LOST_WRITE, MissedWrite, STALE_READ},
        },
        kv::{self, Command, Reply},
        network::NetworkOptions,
    },
};

/// How often each member is asked before all are restarted.
const ROUNDS: usize = 3;

/// The election timeouts that a read may take, and that pass between two rounds. No lock is held for as long.
const TIMEOUTS: u64 = 3;

impl Cluster {
    /// Adds to what identifies the violation of a service.
    pub fn examine(mut self, violation: &mut Violation) {
        match &mut violation.cause {
            _ if self.service().is_none() => (),
            FailureCause::Answer(answer)
                if matches!(answer.symptom.as_deref(), Some(STALE_READ | LOST_WRITE)) =>
            {
                reread(&mut self, answer);
            }
            FailureCause::Stall(stuck) => {
                let threads =
                    BTreeSet::from_iter(self.ids().filter_map(|server| stuck_thread(&mut self, server)));
                stuck.outage.context.get_or_insert_default().extend(threads);
            }
            _ => (),
        }
    }
}

/// Says where a server spins, or else where it has waited longest for a lock. Later waits follow from that one.
fn stuck_thread(cluster: &mut Cluster, server: NodeId) -> Option<String> {
    let patience = cluster.election_timeout() * TIMEOUTS;
    let spins = |thread: &Thread| thread.state == Thread::SPINNING;
    let threads = stacks(&mut cluster.simulated[server], cluster.world.now()).into_iter();
    let stuck =
        threads.filter(|(thread, waited)| spins(thread) || thread.waits_for_lock && patience < *waited);
    let (thread, _) = stuck.max_by_key(|(thread, waited)| (spins(thread), *waited))?;
    let function = &thread.frames.iter().find(|frame| frame.is_own)?.function;
    let verb = if spins(&thread) { "spins" } else { "waits for a lock" };
    Some(format!("a thread {verb} in {function}"))
}

/// Corrects the symptom of a read that has missed a write.
fn reread(cluster: &mut Cluster, answer: &mut Anomaly) {
    let missed = cluster.recorder().missed_write();
    calm_down(cluster);
    let symptom = missed.as_ref().and_then(|missed| fate_of(cluster, missed));

    answer.symptom = symptom.map(str::to_owned).or(answer.symptom.take());
    let doubt = symptom.is_none().then_some("later reads are inconclusive");
    answer.context =
        Some(missed.iter().map(MissedWrite::what_was_seen).chain(doubt).map(str::to_owned).collect());
}

/// Heals the cluster, and keeps the clients from overwriting the key.
fn calm_down(cluster: &mut Cluster) {
    cluster.world.checker.forgive(|_| true);
    cluster.world.journal.close();
    cluster.world.recorder.be_brief();
    cluster.resume_time(&BTreeSet::new(), 0);
    let mut actions =
        vec![Action::StopClients, Action::MendAll, Action::SetNetwork(NetworkOptions::default())];
    actions.extend((1..=cluster.clients() as u64).map(|client| Action::GiveUp(ClientId(client))));
    for member in cluster.as_service().roster().intact_members() {
        actions.extend([Action::MendDisk(member), Action::Resume(member), Action::Start(member)]);
    }
    for action in actions {
        // Most of these faults are not present.
        _ = cluster.apply(action);
        forgive_answers(cluster);
    }
}

/// Returns `None` if the key has been overwritten, or cannot be read.
fn fate_of(cluster: &mut Cluster, missed: &MissedWrite) -> Option<&'static str> {
    let mut stays_missing = false;
    for round in 0..=ROUNDS {
        let members = cluster.as_service().roster().intact_members();
        // A cache may hide the write until a restart.
        for member in members.iter().filter(|_| round == ROUNDS) {
            _ = cluster.apply(Action::Crash(*member));
            _ = cluster.apply(Action::Start(*member));
        }
        wait_for(cluster, |_| round == 0);
        let answers = Vec::from_iter(members.into_iter().filter_map(|member| read(cluster, missed, member)));
        // A restart may lose a value, which does not show that its deletion took effect.
        if answers.iter().any(|answer| missed.is_shown_by(answer) && (round < ROUNDS || answer.is_some())) {
            return Some(STALE_READ);
        }
        if round < ROUNDS {
            stays_missing = !answers.is_empty() && answers.iter().all(|answer| *answer == missed.seen);
        }
    }
    stays_missing.then_some(LOST_WRITE)
}

fn read(cluster: &mut Cluster, missed: &MissedWrite, to: NodeId) -> Option<Option<String>> {
    let command = kv::encode(&Command::Get { key: missed.key.clone() });
    let place = cluster.find_client(missed.client).ok()?;
    cluster.apply(Action::Ask { client: missed.client, command, to }).ok()?;
    wait_for(cluster, |cluster| !matches!(cluster.client(place).status(), Some(Status::Open)));
    let Status::Done(answer) = cluster.client(place).status()? else { return None };
    let Reply::Value(value) = kv::decode(answer).ok()? else { return None };
    Some(value)
}

fn wait_for(cluster: &mut Cluster, goal: impl Fn(&Cluster) -> bool) {
    let until = cluster.now() + cluster.election_timeout() * TIMEOUTS;
    loop {
        if !cluster.run_until(until, &goal) {
            cluster.run_to(until);
        }
        if !forgive_answers(cluster) {
            return;
        }
    }
}

/// The history stays wrong, and each answer reports that again. Returns `true` if that has stopped the cluster.
fn forgive_answers(cluster: &mut Cluster) -> bool {
    let is_consequence = |check: &str| [names::LINEARIZABILITY, names::STATE_MACHINE_SAFETY].contains(&check);
    cluster.world.checker.forgive(is_consequence)
}
