//! Passes the facts of a service's Raft to the trace and to the checks of its [groups](Group).

use std::time::Duration;

use wavetank_process::{
    Service,
    lack::Lack,
    raft_core::{EntryId, LogIndex, NodeId},
    service::{GroupFact, RaftFact, ReportedEntry, ReportedPromise},
    service_branches,
};

use super::{budget, findings};
use crate::{
    checking::{
        checks::{
            About, FailureCause, Finding, ObservedServer, ViolationDetails,
            reported::{Group, Property, Reporter},
        },
        names, rules,
    },
    cluster::{event::What, world::World},
};

const UNNAMED_GROUPS: &str = "a process runs several Raft groups or restarts one, so Raft's rules are not checked. \
    Name the groups with facts.NameGroups, or build with -raft-facts=false";
const SEPARATE_GROUPS: &str = "the servers seem to form several Raft groups, so Raft's rules are not checked. \
    If that is intended, name the groups with facts.NameGroups. Otherwise, check the initial members";
const UNKNOWN_PROMISE: &str = "a promise arrived that its sender has not reported, so it was not checked. Report it \
    with the same values on both sides";

pub(super) fn take(
    reported: &GroupFact,
    uptime: Duration,
    service: &Service,
    server: NodeId,
    world: &mut World,
) {
    let GroupFact { group: name, fact } = reported;
    world.statistics.count(service_branches::FACT_REPORTED);
    if matches!(fact, RaftFact::UnnamedGroups {}) {
        stop_checking(UNNAMED_GROUPS, world);
    }
    if world.service.facts.are_ambiguous {
        return;
    }
    // Take the group out of the map, because the checks borrow both it and the world mutably.
    let (name, mut group) =
        world.service.facts.groups.remove_entry(name).unwrap_or_else(|| (name.clone(), Group::default()));
    world.note(None, || What::Reported {
        server,
        words: words(reported, &group),
        reported: Box::new(reported.clone()),
    });
    // An index that a snapshot skips costs as much memory as a fact.
    world.service.work.facts += group.note_indexes(fact).max(1);
    budget::enforce(world, || format!("{server} reports facts up to index {}", group.highest_index()));
    let was_exempt = group.is_exempt();
    if world.service.is_damaged(server) || world.is_over() {
        group.note_untrusted(server);
    } else {
        check(reported, uptime, &mut group, service, server, world);
    }
    if group.is_exempt() && !was_exempt && !world.is_over() {
        world.statistics.count(service_branches::GROUP_EXEMPT);
    }
    world.service.facts.groups.insert(name, group);
}

/// A build checks Raft's rules unless its user has turned that off, so a pass must not do without them.
pub(super) fn doubt_missing_hooks(service: &Service, world: &mut World) {
    let Some(reason) = &service.missing_hooks else { return };
    let text = format!(
        "Raft's rules are not checked, because {reason}. To test the service without them, build with \
         -raft-facts=false"
    );
    findings::note_lack(Lack::doubt(text), world);
}

/// From now on, it is unknown to which group a fact belongs.
fn stop_checking(reason: &str, world: &mut World) {
    world.service.facts.are_ambiguous = true;
    world.statistics.count(service_branches::GROUPS_UNNAMED);
    findings::note_lack(Lack::doubt(reason), world);
}

/// Forgets the server's unsynced writes. A power loss empties the page cache, so whatever its next process finds on
/// the disk is durable.
pub(super) fn note_power_loss(server: NodeId, world: &mut World) {
    let facts = &mut world.service.facts;
    facts.groups.values_mut().for_each(|group| group.note_power_loss(server));
    if let Some(writes) = facts.writes_of(server) {
        writes.forget_unsynced();
    }
}

/// Without one of its facts, the checks could pass or accuse a Raft wrongly. So an invalid one ends the run.
pub(super) fn refuse(problem: &str, server: NodeId, world: &mut World) {
    let message = format!("{server} reports an invalid Raft fact: {problem}");
    world.violate(names::UNSUPPORTED, message, FailureCause::Unsupported, About::default().servers([server]));
}

fn check(
    GroupFact { group: name, fact }: &GroupFact,
    uptime: Duration,
    group: &mut Group,
    service: &Service,
    server: NodeId,
    world: &mut World,
) {
    let moment = world.service.facts.writes.entry(server).or_default().now(world.journal.shown_events());
    let reporter = Reporter {
        server,
        moment,
        uptime,
        election_timeout: Duration::from_nanos(service.election_timeout),
        in_memory: service.in_memory,
        may_lose_state: world.observed[server].stance(rules::PROMISE_KEPT).deviation.is_some(),
        lack: &|id, change| world.service.facts.writes.get(&id)?.lack(change),
    };
    let Some(conclusions) = group.check(fact, &reporter) else {
        return refuse(&format!("it comes before the fact `started` of the group {name:?}"), server, world);
    };
    // The sender may be a server that reports no facts, such as the other version of an upgrade.
    let is_silent =
        |other: &ObservedServer| 0 < other.inputs && !world.service.facts.writes.contains_key(&other.id);
    if conclusions.has_unknown_promise && !group.is_exempt() && !world.observed.iter().any(is_silent) {
        findings::note_lack(Lack::doubt(UNKNOWN_PROMISE), world);
    }
    for (property, finding) in conclusions.findings {
        match finding {
            Finding::Holds => world.statistics.count(property.counter),
            Finding::Violated(details) => violate(property, *details, name, group, server, world),
            Finding::Unconcerned | Finding::Trivial => (),
        }
        if world.service.facts.are_ambiguous {
            return;
        }
    }
}

fn violate(
    property: &Property,
    details: ViolationDetails,
    name: &str,
    group: &Group,
    server: NodeId,
    world: &mut World,
) {
    if property.rule.is_some_and(|rule| !world.breaks(rule, server, &details.message)) {
        return;
    }
    let ViolationDetails { message, mut cause, about, .. } = details;
    let about = about.servers([server]);
    if name.is_empty() && group.may_be_separate(&about.servers) {
        return stop_checking(SEPARATE_GROUPS, world);
    }
    let message = if name.is_empty() { message } else { format!("{message} (group {name:?})") };
    cause.set_rule(property.rule.map(|rule| rule.name));
    world.violate(property.check, message, cause, About { state: group.state(), ..about });
}

/// Describes a fact for the trace.
fn words(GroupFact { group: name, fact }: &GroupFact, group: &Group) -> String {
    let vote_for =
        |id: &str| if id.is_empty() { String::new() } else { format!(", vote {}", group.name_of(id)) };
    let promised = |ReportedPromise { term, vote, holds }: &ReportedPromise| {
        let entries = if *holds == LogIndex(0) { String::new() } else { format!(", entries up to {holds}") };
        format!("{term}{}{entries}", vote_for(vote))
    };
    let words = match fact {
        RaftFact::Started { term, vote, snapshot, entries, .. } => {
            let last = entries.last().map(ReportedEntry::id).unwrap_or_default().max(*snapshot);
            format!("starts with {term}{}, log to {last}", vote_for(vote))
        }
        RaftFact::State { term, vote, role } => format!("{term} {}{}", role.name(), vote_for(vote)),
        RaftFact::Appended(entry) => format!("appends {}", entry.id()),
        RaftFact::Removed { from } => format!("removes its entries from index {from} on"),
        RaftFact::Committed { index } => format!("commits up to {index}"),
        RaftFact::Snapshot { index, term } => {
            format!("has a snapshot up to {}", EntryId { index: *index, term: *term })
        }
        RaftFact::SnapshotBegun { index, term } => {
            format!("begins to store a snapshot up to {}", EntryId { index: *index, term: *term })
        }
        RaftFact::Members(members) => format!("has {}", group.describe_members(members)),
        RaftFact::Promised { promise } => format!("prepares a promise of {}", promised(promise)),
        RaftFact::Arrived { from, promise } => {
            format!("relies on {}'s promise of {}", group.name_of(from), promised(promise))
        }
        RaftFact::Deleted {} | RaftFact::UnnamedGroups {} => "deletes its state".to_owned(),
    };
    if name.is_empty() { words } else { format!("[{name}] {words}") }
}
