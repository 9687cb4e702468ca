//! Decides whether a service has recovered, from its clients' answers and its statuses.

use wavetank_process::{
    Abort, LastError, Service,
    log_line::{TIMEOUT, root_cause, template_of},
    raft_core::{LogIndex, MemberChange, NodeId},
    service::{Arguments, Call, FINAL, Function, Objection, SETUP, STARTED},
    service_branches,
};

use crate::{
    checking::{
        checks::{About, Complaint, ComplaintKind, FailureCause, ServiceOutage, StuckCluster},
        members::listed,
        names::{self, stuck::CHANGE_UNFINISHED},
    },
    cluster::{
        Cluster, Demands, action::Demand, black_box_state::CHECK_NOT_RUN, implementation::Implementation,
        panics::Panic, world::World,
    },
    environment::client::Unsettled,
};

const MEMBERS_DISAGREE: &str = "members-disagree";

const SHOWN_ERROR_LINES: usize = 4;

const INVARIANT: &str =
    "once all faults are healed, every member serves clients and has all acknowledged writes";

const FAILOVER_INVARIANT: &str =
    "a cluster of three or more servers serves clients while any one of them is down";

/// Returns what a service still lacks to meet a demand.
pub(super) fn unsettled(cluster: &Cluster, demand: Demand) -> Option<Unsettled> {
    let lacks =
        |kind, words: &str| Some(Unsettled { kind, servers: Vec::new(), words: cluster.spell(words) });
    match demand {
        Demand::Settlement => match cluster.as_service().roster().unconfirmed()? {
            MemberChange::Remove(id) => {
                lacks(CHANGE_UNFINISHED, &format!("`RemoveMember` keeps failing for {id}"))
            }
            _ => lacks(CHANGE_UNFINISHED, "`AddMember` keeps failing"),
        },
        // There is nothing to wait for: see `check_history`.
        Demand::History => None,
        Demand::Service if !cluster.as_service().is_set_up() => {
            lacks(Unsettled::CLIENT_NOT_SERVED, "`Setup` keeps failing")
        }
        Demand::Service => {
            starting_member(cluster).or_else(|| cluster.recorder().unsettled(&cluster.as_service().probers()))
        }
        Demand::Applied(index) => lagging_member(cluster, index),
        // Only scenarios use the remaining demands.
        _ => lagging_member(cluster, cluster.as_service().highest_applied()),
    }
}

/// Such a member refuses all requests, so clients would take it for a follower.
fn starting_member(cluster: &Cluster) -> Option<Unsettled> {
    let is_needed = |id: &&NodeId| cluster.as_service().roster().intact_members().contains(id);
    let id = *cluster.world.service.starting.iter().find(is_needed)?;
    let words = cluster.spell(&format!("`Started` keeps failing on {id}"));
    Some(Unsettled { kind: Unsettled::MEMBER_DOES_NOT_SERVE, servers: vec![id], words })
}

fn lagging_member(cluster: &Cluster, index: LogIndex) -> Option<Unsettled> {
    let lagging = cluster.as_service().roster().intact_members().into_iter().find_map(|id| {
        let (kind, words) = match cluster.shown(id) {
            Some(shown) if index <= shown.applied => return None,
            Some(shown) => {
                (MEMBERS_DISAGREE, format!("{id} has only applied index {}, and not {index}", shown.applied))
            }
            None => (Unsettled::NO_STATUS, format!("{id} reports no status")),
        };
        Some(Unsettled { kind, servers: vec![id], words })
    })?;
    // A majority that agrees is more likely to be right than the one server that is ahead of it.
    Some(outlier(cluster).filter(|outlier| outlier.kind == lagging.kind).unwrap_or(lagging))
}

/// Returns a member that has applied more than a majority which agrees on its index.
fn outlier(cluster: &Cluster) -> Option<Unsettled> {
    let members = cluster.as_service().roster().intact_members();
    let applied = |id: &NodeId| cluster.shown(*id).map(|shown| shown.applied);
    let agreeing =
        |one| Vec::from_iter(members.iter().filter(|other| applied(other) == applied(one)).copied());
    let majority = members.iter().map(agreeing).find(|group| members.len() < 2 * group.len())?;
    let usual = applied(&majority[0])?;
    let ahead = *members.iter().find(|id| Some(usual) < applied(id))?;
    let words = format!(
        "{ahead} reports index {}, but the majority ({}) stays at {usual}",
        applied(&ahead)?,
        listed(&majority)
    );
    Some(Unsettled { kind: MEMBERS_DISAGREE, servers: vec![ahead], words })
}

/// Reports a violation of liveness unless a service meets a demand.
pub(super) fn check(cluster: &mut Cluster, demand: Demand, has_status: bool) {
    let Some(Unsettled { kind, mut servers, words }) = unsettled(cluster, demand) else { return };
    let is_outage = [Unsettled::CLIENT_NOT_SERVED, Unsettled::MEMBER_DOES_NOT_SERVE].contains(&kind);
    let finally_lost = cluster.as_service().finally_lost(demand);
    let indispensable = finally_lost.filter(|_| is_outage);
    let last_exit = cluster.ids().find_map(|id| match last_error(cluster, id)? {
        LastError::Exit(line) => Some(line),
        LastError::Call(_) => None,
    });
    let mut stuck = StuckCluster {
        clause: Some(if indispensable.is_some() { FAILOVER_INVARIANT } else { INVARIANT }.into()),
        kind: Some(if indispensable.is_some() { Unsettled::NO_FAILOVER } else { kind }.into()),
        symptom: symptom(cluster, kind, has_status),
        outage: ServiceOutage {
            error: root_error(cluster, &servers),
            context: own_error(cluster, kind, &servers).map(|error| vec![error]),
            // Otherwise accepting this failure would hide every other outage.
            last_exit,
            message_without_faults: None,
        },
        ..StuckCluster::default()
    };
    let mut details = String::new();
    let lost = cluster.lost_member().or(finally_lost);
    details.extend(lost.map(|lost| format!(", except that {lost} stays down")));
    if !cluster.as_service().roster().damaged.is_empty() {
        details += &format!(", except for the damage to {}", listed(&cluster.as_service().roster().damaged));
    }
    for id in cluster.ids() {
        match last_error(cluster, id) {
            Some(LastError::Call(error)) => {
                let lines = Vec::from_iter(error.lines().map(str::trim).take(SHOWN_ERROR_LINES));
                details += &format!("\n  {id} last failed with: {}", lines.join("\n    "));
            }
            Some(LastError::Exit(line)) => details += &format!("\n  {id} last exited with: {line}"),
            None => (),
        }
    }
    details.extend(advice_on_timeout(cluster, kind));
    if let Some(lost) = indispensable {
        details += &cluster
            .spell("\n  if the service is not meant to survive the loss of a server, declare `NoFailover`");
        servers = vec![lost];
    }
    // The run may have had no fault at all.
    let message = format!("{words}, even after a long time without faults{details}");
    stuck.outage.message_without_faults = Some(format!("{words}{details}"));
    cluster.world.violate(
        names::LIVENESS,
        message,
        FailureCause::Stall(Box::new(stuck)),
        About::default().servers(servers),
    );
}

/// Returns a symptom that distinguishes failures of a generic kind, such as an unserved client.
fn symptom(cluster: &Cluster, kind: &str, has_status: bool) -> Option<String> {
    let what = match (kind, cluster.as_service().roster().unconfirmed()) {
        (CHANGE_UNFINISHED, Some(MemberChange::Remove(_))) => "removal",
        (CHANGE_UNFINISHED, _) => "addition",
        (Unsettled::CLIENT_NOT_SERVED | Unsettled::MEMBER_DOES_NOT_SERVE, _) => Demands::of(cluster).outage(),
        _ => return None,
    };
    let leader = match cluster.leader() {
        _ if !has_status => "",
        Some(_) => "-with-leader",
        None => "-without-leader",
    };
    Some(format!("{what}{leader}"))
}

/// Returns the cause with which calls fail on the blamed servers, or on all members if none is blamed.
fn root_error(cluster: &Cluster, blamed: &[NodeId]) -> Option<String> {
    let servers =
        if blamed.is_empty() { cluster.as_service().roster().intact_members() } else { blamed.to_vec() };
    let root = |server| match last_error(cluster, server)? {
        LastError::Call(error) => Some(root_cause(&error)),
        LastError::Exit(_) => None,
    };
    // The result must not depend on which server has which error. A timeout says the least.
    let rank = |root: &String| (root == TIMEOUT, template_of(root));
    servers.into_iter().filter_map(root).min_by_key(rank)
}

/// Returns the function that may be the cause of a violation of this kind.
fn awaited_function(cluster: &Cluster, kind: &str) -> Option<&'static str> {
    match kind {
        _ if !cluster.as_service().is_set_up() => Some(SETUP),
        Unsettled::MEMBER_DOES_NOT_SERVE if starting_member(cluster).is_some() => Some(STARTED),
        Unsettled::MEMBER_DOES_NOT_SERVE if cluster.as_service().finally_lost(Demand::Service).is_none() => {
            Some(FINAL)
        }
        _ => None,
    }
}

fn advice_on_timeout(cluster: &Cluster, kind: &str) -> Option<String> {
    let name = awaited_function(cluster, kind)?;
    let declared = cluster.as_service().declared();
    cluster.world.service.slow_functions.get(name)?;
    let field = if name == FINAL { "FinalFactor" } else { "SetupFactor" };
    Some(declared.spell(&format!("\n  if `{name}` needs more time, multiply its timeout with `{field}`")))
}

/// Returns the template of the error with which that function keeps failing. Its beginning says which of the
/// function's steps fails, so the root cause is not enough.
fn own_error(cluster: &Cluster, kind: &str, blamed: &[NodeId]) -> Option<String> {
    let name = awaited_function(cluster, kind)?;
    // A prober that is refused calls other servers.
    let is_blamed = |call: &Call| {
        if name == STARTED {
            return blamed.iter().any(|server| server.number() == call.server);
        }
        let prober = cluster.find_client(call.arguments.request().client).ok();
        prober.and_then(|place| cluster.client(place).only()).is_none_or(|server| blamed.contains(&server))
    };
    let mut calls = cluster.world.service.history.calls.iter();
    let last = calls
        .rfind(|it| it.arguments.name == name && it.has_returned() && !it.is_refused && is_blamed(it))?;
    Some(format!("{name}: {}", template_of(last.error.as_ref()?)))
}

fn last_error(cluster: &Cluster, server: NodeId) -> Option<LastError> {
    cluster.simulated[server].inspect(|process| process.as_service()?.last_error().cloned())
}

/// Passes the history to the user's check.
pub(super) fn check_history(program: &dyn Implementation, service: &Service, world: &mut World) {
    let history = &mut world.service.history;
    // A shrunk recording may lack the recovery, without which a correct service seems to have lost data.
    let is_final = |call: &Call| call.arguments.name == FINAL && call.end.is_some() && !call.is_refused;
    if service.has(Function::Final) && !history.calls.iter().any(is_final) {
        return;
    }
    let objection = program.check_history(&history.calls, &world.options.settings);
    if matches!(objection, None | Some(Objection::Violated(_))) {
        history.verdicts.evaluations += 1;
        history.verdicts.non_trivial += u64::from(!history.calls.is_empty());
    }
    if let Some(backdrop) = world.journal.backdrop() {
        backdrop.warnings.remove(&service.spell(CHECK_NOT_RUN));
    }
    match objection {
        Some(Objection::Unclear(reason)) => super::findings::note_lack(reason, world),
        None => world.statistics.count(service_branches::HISTORY_ACCEPTED),
        Some(Objection::Violated(error)) => {
            // Keep only the text before the first colon. The guide tells users to put details
            // that differ between runs after it.
            let reason = error.split([':', '\n']).next().unwrap_or_default();
            let complaint = Complaint::new(ComplaintKind::History, reason);
            // The user's error is free text, so its calls are recognised by their names.
            let all = world.service.history.calls.iter().map(|call| &call.arguments);
            let calls =
                all.filter(|call| error.contains(&(call.caller() + " "))).map(Arguments::request).collect();
            world.complain(complaint, error, About { calls, ..About::default() });
        }
        Some(Objection::Broken(report)) => {
            let message =
                service.spell("this is a bug in your function `Check`, not in the service: ") + &report;
            world.violate(names::BROKEN_CHECK, message, FailureCause::default(), About::default());
        }
        Some(Objection::NotRun(report)) => {
            let problem = Panic::Aborted(Abort::Host(service.spell("`Check`: ") + &report));
            world.violate(problem.check(), problem.message_for("wavetank"), problem.cause(), problem.about());
        }
    }
}
