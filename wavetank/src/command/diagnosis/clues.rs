//! Describes what the servers did in a run without faults. Servers that did the same share a line.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddrV4,
};

use wavetank_process::{
    counter::{self, Counter},
    log_line::template_of,
    raft_core::{LogIndex, NodeId},
    service::Dial,
};
use wavetank_sim::{
    checking::checks::{FailureCause, Violation},
    cluster::{
        backdrop::Clues,
        event::{Event, What},
    },
    random::run::Report,
};

type Servers = BTreeMap<NodeId, Clues>;

const SEPARATE: &str = "the servers never contact each other, so they form no cluster. Check the settings for peers or for joining";
const LEADERLESS: &str = "the servers reach each other, but none was seen to lead. If one has to create the cluster, n1 needs its own \
    settings (`first` in a service file)";

const MIXED_ANSWERS: &str = "refuses some requests, and fails others. If such an error only means that the server does \
    not lead, report it as a refusal: `Refused` in Python, `ErrRefused` in Go, or the result \"refused\"";

/// These keep a diagnosis on one screen.
const MAX_LINES_OF_A_KIND: usize = 6;
const MAX_ERRORS: usize = 12;
const LOG_LINES: usize = 4;

/// The targets of log lines in a trace, each with the words that follow the server's name.
const LOGS: [(&str, &str); 2] = [("log", ""), ("client", "'s client")];

pub(super) fn lines(trial: &Report, violation: &Violation) -> Vec<String> {
    let Some(backdrop) = Event::backdrop(&trial.trace) else { return Vec::new() };
    let servers = &backdrop.clues;
    // A crash ends the run while other servers are still starting, and its message already has the log.
    let has_waited = matches!(violation.cause, FailureCause::Stall(_));
    let mut lines = Vec::new();
    if has_waited {
        lines.extend(grouped(servers, |clues| {
            clues.set_up_command.as_ref().map(|command| format!("the set-up command `{command}` never exits"))
        }));
    }
    lines.extend(grouped(servers, |clues| match joined(&clues.listeners) {
        none if none.is_empty() => has_waited.then(|| "listens on no TCP port".to_owned()),
        addresses => Some(format!("listens on {addresses}")),
    }));
    let failed_dials =
        grouped(servers, |clues| clues.dials.iter().filter_map(|dial| failed_dial(dial, servers)));
    let has_failed_dials = !failed_dials.is_empty();
    lines.extend(failed_dials);
    let has_started = servers.values().all(|clues| !clues.listeners.is_empty());
    if has_started
        && !has_failed_dials
        && !matches!(violation.cause, FailureCause::Crash(_) | FailureCause::Unsupported)
    {
        // A server whose client has got no answer may well lead.
        let all_answer = servers.values().all(|clues| clues.has_refused || clues.applied.is_some());
        let is_leaderless =
            all_answer && 1 < servers.len() && trial.tally.elections == 0 && !trial.tally.has_served;
        let finding = if are_separate(trial) { Some(SEPARATE) } else { is_leaderless.then_some(LEADERLESS) };
        lines.splice(..0, finding.map(str::to_owned));
    }
    // A server that listens has got over the files that it missed.
    let is_suspect = |id| {
        has_waited
            || matches!(violation.cause, FailureCause::Crash(_)) && violation.about.servers.contains(id)
    };
    if let Some((_, clues)) = servers.iter().find(|(id, clues)| is_suspect(*id) && clues.listeners.is_empty())
    {
        lines.extend(missing_files(clues));
    }
    if has_waited {
        // The errors of a server that works only show that it was still starting.
        let works = |clues: &Clues| clues.has_served && trial.tally.has_served;
        lines.extend(errors(servers.iter().filter(|(_, clues)| !works(clues))));
        lines.extend(grouped(servers, |clues| {
            let finding =
                if clues.has_failed_since_refusal { MIXED_ANSWERS } else { "every answer is a refusal" };
            (clues.has_refused && !clues.has_served).then(|| finding.to_owned())
        }));
        lines.extend(counter::lines_about_gaps(trial.counters.keys().filter_map(Counter::gap)));
        let blamed = violation.about.servers.iter().chain(servers.keys()).next();
        if let Some(server) = idle_member(trial).or(blamed.copied()) {
            lines.extend(last_log_lines(&trial.trace, server));
        }
        // This comes last, because a service is rarely just slow.
        let has_mixed_answers =
            servers.values().any(|clues| clues.has_failed_since_refusal && !clues.has_served);
        lines.extend(backdrop.time_limit.clone().filter(|_| !has_failed_dials && !has_mixed_answers));
    }
    lines
}

/// Returns a server that has applied nothing, although another one has.
pub(super) fn idle_member(trial: &Report) -> Option<NodeId> {
    const NOTHING: Option<LogIndex> = Some(LogIndex(0));
    let servers = &Event::backdrop(&trial.trace)?.clues;
    let (idle, _) = servers.iter().find(|(_, clues)| clues.applied == NOTHING)?;
    servers.values().any(|clues| NOTHING < clues.applied).then_some(*idle)
}

/// Whether there are several servers, and no message has passed between them.
pub(super) fn are_separate(trial: &Report) -> bool {
    let is_between_servers =
        |event: &Event| matches!(event.what, What::Message(_)) && 1 < event.what.about().servers.len();
    Event::backdrop(&trial.trace).is_some_and(|it| 1 < it.clues.len())
        && !trial.trace.iter().any(is_between_servers)
}

fn joined(items: impl IntoIterator<Item = impl ToString>) -> String {
    Vec::from_iter(items.into_iter().map(|item| item.to_string())).join(", ")
}

/// Returns a line for each finding, which begins with the servers that it applies to.
fn grouped<'s, Findings: IntoIterator<Item = String>>(
    servers: &'s Servers,
    findings: impl Fn(&'s Clues) -> Findings,
) -> Vec<String> {
    let mut groups = BTreeMap::<String, Vec<NodeId>>::new();
    for (id, clues) in servers {
        for finding in findings(clues) {
            groups.entry(finding).or_default().push(*id);
        }
    }
    at_most(MAX_LINES_OF_A_KIND, groups.iter().map(|(finding, ids)| format!("{}: {finding}", joined(ids))))
}

fn at_most(count: usize, lines: impl ExactSizeIterator<Item = String>) -> Vec<String> {
    let omitted = lines.len().saturating_sub(count);
    lines.take(count).chain((0 < omitted).then(|| format!("  and {omitted} more"))).collect()
}

/// Returns `None` if anything has ever listened at the address, since dials fail in every cluster while it starts.
fn failed_dial(dial: &Dial, servers: &Servers) -> Option<String> {
    let Dial { address, server, is_of_client } = *dial;
    let who = if is_of_client { "the client " } else { "" };
    let Some(number) = server else {
        return Some(format!("{who}dials {address}, which is not an address in the cluster"));
    };
    let listeners =
        servers.iter().filter(|(id, _)| id.number() == number).flat_map(|(_, clues)| &clues.listeners);
    let on_port = Vec::from_iter(listeners.filter(|listener| listener.port() == address.port()));
    if on_port.iter().any(|listener| accepts(**listener, address)) {
        return None;
    }
    let name = if address.ip().is_loopback() { String::new() } else { format!(" (n{number})") };
    Some(match on_port.first() {
        Some(listener) => {
            format!("{who}dials {address}{name}, but that port is only open on {}", listener.ip())
        }
        None => format!("{who}dials {address}{name}, where nothing listens"),
    })
}

fn accepts(listener: SocketAddrV4, dialed: SocketAddrV4) -> bool {
    // Linux sends a dial of 0.0.0.0 to the loopback address.
    let is_looped_back = dialed.ip().is_unspecified() && listener.ip().is_loopback();
    listener == dialed || listener.ip().is_unspecified() || is_looped_back
}

/// Returns the first example of each kind of error, in the order in which the servers have met them.
fn errors<'s>(servers: impl Iterator<Item = (&'s NodeId, &'s Clues)>) -> Vec<String> {
    let mut kinds = Vec::<(String, &str, BTreeSet<NodeId>)>::new();
    for (id, clues) in servers {
        for error in clues.errors.iter().filter_map(|error| error.trim().lines().next()) {
            // A template masks all numbers, but a status code may be the whole message.
            let is_code = |word: &&str| word.len() == 3 && word.parse::<u16>().is_ok();
            let kind = template_of(error) + error.split([' ', ':']).find(is_code).unwrap_or_default();
            // The error of a status often wraps that of a request.
            let wraps =
                |example: &str| error.strip_suffix(example).is_some_and(|start| start.ends_with(": "));
            match kinds.iter_mut().find(|(known, example, _)| *known == kind || wraps(example)) {
                Some((.., ids)) => _ = ids.insert(*id),
                None => kinds.push((kind, error, BTreeSet::from([*id]))),
            }
        }
    }
    let lines = kinds.iter().map(|(_, error, ids)| format!("{}: the client got: {error}", joined(ids)));
    at_most(MAX_ERRORS, lines)
}

/// A program gives up soon after it has missed what it needs, so the last files matter most.
fn missing_files(clues: &Clues) -> Vec<String> {
    let paths @ [.., last] = &clues.missing_files[..] else { return Vec::new() };
    let shown = &paths[paths.len().saturating_sub(MAX_LINES_OF_A_KIND)..];
    vec![
        format!("the last system files that a server did not find: {}", joined(shown)),
        format!("  most are optional. To supply one, add `files: {{{last:?}: \"FILE\"}}`"),
    ]
}

fn last_log_lines(trace: &[Event], id: NodeId) -> Vec<String> {
    let mut lines = Vec::new();
    for (target, whose) in LOGS {
        let mut log = Vec::from_iter(trace.iter().filter_map(|event| match &event.what {
            What::Logged { server, line } if *server == id && line.target == target => Some(&line.message),
            _ => None,
        }));
        // A loop of retries would hide what came before it.
        log.dedup();
        lines.extend((!log.is_empty()).then(|| format!("last log lines of {id}{whose}:")));
        lines.extend(log[log.len().saturating_sub(LOG_LINES)..].iter().map(|line| format!("  {line}")));
    }
    lines
}
