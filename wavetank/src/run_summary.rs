//! Summarizes a run in two lines: one for the cluster and one for the faults.
//!
//! An implementation may ignore any setting, and not every fault has a counter, so both lines rely
//! on the trace.

use wavetank_process::{MessageKind, Role};
use wavetank_sim::{
    cluster::{
        ClusterOptions,
        action::Action,
        event::{Event, What},
    },
    environment::network::Endpoint,
    random::{run::Report, swarm::RunOptions},
};

/// The cluster, and how often each fault took effect.
pub(crate) fn describe(options: &RunOptions, report: &Report) -> [String; 2] {
    [cluster(&options.cluster, &report.trace), faults(report)]
}

/// Returns a number and a noun, in the singular or the plural.
pub(crate) fn counted(number: u64, thing: &str) -> String {
    format!("{number} {thing}{}", if number == 1 { "" } else { "s" })
}

pub(crate) fn cluster(cluster: &ClusterOptions, trace: &[Event]) -> String {
    let ClusterOptions { voters, learners, spares, raft, tick, clients, .. } = cluster;
    let mut servers = counted(*voters, "server");
    if 0 < *learners {
        servers += &format!(" and {}", counted(*learners, "learner"));
    }
    if 0 < *spares {
        servers += &format!(" and {spares} to be added");
    }
    let mut parts = vec![servers, describe_clients(clients.len() as u64, trace)];
    if trace.iter().any(is_pre_vote) {
        parts.push("PreVote on".to_owned());
    }
    if raft.check_quorum && trace.chunk_by(|a, b| a.event == b.event).any(steps_down_by_its_timer) {
        parts.push("CheckQuorum on".to_owned());
    }
    let timeout = *tick * raft.election_timeout_ticks;
    parts.push(format!("election timeout {timeout} to {}", timeout * 2));
    parts.extend(cluster.settings.iter().map(|(name, value)| format!("{name}={value}")));
    parts.join(", ")
}

/// The recovery phase and some steps add clients to the initial ones. Clients are numbered from 1.
fn describe_clients(initial: u64, trace: &[Event]) -> String {
    let senders = trace.iter().filter_map(|event| match event.what.message()?.from {
        Endpoint::Client(client) => Some(client.0),
        Endpoint::Server(_) => None,
    });
    let all = senders.fold(initial, u64::max);
    let clients = counted(all, "client");
    match all - initial {
        0 => clients,
        added => format!("{clients} ({added} added during the run)"),
    }
}

fn is_pre_vote(event: &Event) -> bool {
    let (What::Message(message) | What::Lost { message, .. }) = &event.what else { return false };
    message.known_kind() == MessageKind::RequestPreVote
}

/// Takes the lines of one event. A leader without CheckQuorum also steps down if it is removed or is asked to.
fn steps_down_by_its_timer(lines: &[Event]) -> bool {
    let is_other_reason =
        |line: &Event| matches!(line.what, What::Message(_) | What::Members { .. } | What::Done { .. });
    lines.iter().any(steps_down_in_its_term) && !lines.iter().any(is_other_reason)
}

fn steps_down_in_its_term(event: &Event) -> bool {
    let What::State { before: Some(before), now, .. } = &event.what else { return false };
    before.role == Role::Leader && now.role != Role::Leader && before.term == now.term
}

/// How often the fault injector has injected each fault, unless it has counted none.
pub(crate) fn injected_faults(report: &Report) -> Option<String> {
    let struck = report.faults.iter().filter(|(_, counters)| 0 < counters.fired);
    let struck = struck.map(|(name, counters)| format!("{} {}", name.replace('_', " "), counters.fired));
    let struck = struck.collect::<Vec<_>>();
    (!struck.is_empty()).then(|| format!("injected faults: {}", struck.join(", ")))
}

fn faults(report @ Report { trace, .. }: &Report) -> String {
    if let Some(injected) = injected_faults(report) {
        return injected;
    }
    // The actions of a scenario, of a saved run and of a short term that has not ended are not counted.
    let lost = trace.iter().filter(|event| matches!(event.what, What::Lost { .. })).count() as u64;
    let is_fault = |event: &Event| match &event.what {
        What::Done { action, .. } => !matches!(action, Action::Start(_) | Action::Order { .. }),
        _ => false,
    };
    match (lost, trace.iter().any(is_fault)) {
        (0, false) => "no faults were injected".to_owned(),
        (0, true) => "see the trace for injected faults".to_owned(),
        (_, false) => format!("{} lost", counted(lost, "message")),
        (_, true) => format!("{} lost; see the trace for other faults", counted(lost, "message")),
    }
}
