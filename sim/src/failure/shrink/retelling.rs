//! Recreates the end of an [outline](super::outline) with a few simple steps. The resulting script
//! is called a *retelling*.
//!
//! A retelling has three parts, each of random length:
//!
//! 1. A new cluster starts with the members that the run had at some point, and elects the leader
//!    from that point.
//! 2. Some of the later turning points are replayed. Between them, the run's leader is elected if
//!    necessary, and a few writes and message exchanges put the logs in the same relative order as
//!    in the run, with the same servers ahead and behind.
//! 3. The final moments of the run are replayed one by one.
//!
//! Invariant: a retelling only stops a server, injects a disk fault or makes an operator request if
//! the original run did. It may add elections and drop messages.

use std::{collections::BTreeSet, vec};

use wavetank_engine::{
    cluster::Cluster,
    environment::{
        disk::{Fate, Fates},
        time::Span,
    },
};
use wavetank_process::{
    Observation, Role,
    raft_core::{LogIndex, NodeId, Term},
};
use wavetank_runs::script::{EndpointName, Messages, ScenarioCluster, Server, Step};

use super::{
    outline::{Happening, Moment, Outline, State, id_of, is_named},
    rng::Rng,
    steps::name_among,
};

/// A retelling has fewer than twice this many turns, and this many last moments.
const MANY_TURNS: usize = 32;
const MANY_MOMENTS: usize = 256;

/// This many of the last turns are told whatever their kind, since one of them may be the cause.
const LAST_TURNS: usize = 2;

/// No scenario has more servers.
const MOST_SERVERS: u64 = 9;

/// The most writes that stand for many.
const MOST_WRITES: usize = 3;

/// One retelling in this many has the writes of the run, up to this many in a row. A Raft may have a limit of
/// its own for the entries of a message, and a failure may need a message that is full.
const ALL_WRITES_ONE_IN: usize = 6;
const MOST_OF_ALL_WRITES: usize = 16;

/// Bounds for the requests that a disk completes before it stalls: for one write with its sync, and for
/// several files.
const STALL_REQUESTS: [usize; 2] = [3, 16];

/// What a retelling does next. Its steps depend on the state of the cluster by then.
enum Planned {
    Happening(Happening),
    /// Time passes for these servers, unless all have the log of the first one.
    CatchUp(Vec<Server>),
    /// This server is elected unless it leads. It led in the run, and a retelling may have gone astray.
    Lead(Server),
}

/// What a retelling may do.
#[derive(Clone, Copy)]
pub(super) struct Freedom {
    pub(super) takes_campaign: bool,
    pub(super) repeats_messages: bool,
    pub(super) stalls_disks: bool,
}

pub(super) struct Retelling {
    planned: vec::IntoIter<Planned>,
    freedom: Freedom,
}

impl Retelling {
    /// A random retelling. It chooses the servers and clients of `cluster`.
    pub(super) fn of(
        outline: &Outline,
        cluster: &mut ScenarioCluster,
        freedom: Freedom,
        rng: &mut Rng,
    ) -> Self {
        let moments = &outline.moments;
        let state_at = |place: usize| moments.get(place).map_or(&outline.end, |moment| &moment.before);
        let last_moments = if rng.coin() { 0 } else { random_count(MANY_MOMENTS, rng) };
        let end = moments.len().saturating_sub(last_moments);
        let turns = some_turns(&moments[..end], rng);
        let start = turns.first().copied().unwrap_or(end);

        let loses_one_in = rng.pick(&[1, 2, usize::MAX]).unwrap_or(1);
        let has_all_writes = rng.one_in(ALL_WRITES_ONE_IN);
        let timeout = cluster.cluster_options().longest_election_timeout();
        let mut plan =
            Plan { outline, planned: Vec::new(), freedom, timeout, loses_one_in, has_all_writes, rng };
        plan.begin(state_at(start));
        let mut told = start;
        for turn in turns {
            match &moments[turn].happening {
                Happening::Step(Step::Preempt(..)) => {
                    plan.add_preemption(state_at(told), &moments[turn], moments[..end].get(turn + 1));
                }
                _ => plan.add_turn(state_at(told), &moments[turn]),
            }
            told = turn + 1;
        }
        plan.replicate_all(state_at(told), state_at(end));
        let mut planned = plan.planned;
        planned.extend(moments[end..].iter().map(|moment| Planned::Happening(moment.happening.clone())));

        let order = found(outline, state_at(start), cluster);
        for planned in &mut planned {
            planned.for_each_server(&mut |server| {
                let place = order.iter().position(|id| Server::from(*id) == *server);
                *server = place.map_or(*server, |place| Server::Number(place as u64 + 1));
            });
        }
        Self { planned: planned.into_iter(), freedom }
    }

    /// The next step, or `None` after the last one.
    pub(super) fn next_step(&mut self, now: &Cluster, rng: &mut Rng) -> Option<Step> {
        self.planned.find_map(|planned| planned.into_step(now, self.freedom, rng))
    }
}

/// A number that is as likely to be small as to be large.
fn random_count(many: usize, rng: &mut Rng) -> usize {
    let least = 1 << rng.below(many.ilog2() as usize + 1);
    least + rng.below(least)
}

/// The disk of this server stalls, at once or after some requests.
fn random_stall(server: Server, rng: &mut Rng) -> Step {
    let bound = STALL_REQUESTS[rng.below(STALL_REQUESTS.len())];
    Step::Stall(server, rng.below(bound) as u64)
}

/// The steps in which a server wins a pre-vote, and begins a term that no other server knows yet. The other
/// voters time out first, or leader stickiness would make them refuse.
fn new_term(server: Server, voters: &[Server], timeout: Span) -> Vec<Step> {
    let skew = |server| Step::Skew { server, ppm: None, forward: timeout };
    let end = Some(EndpointName::Server(server));
    let mut steps = voters.iter().copied().filter(|voter| *voter != server).map(skew).collect::<Vec<_>>();
    steps.extend([
        Step::Drop(Messages::default()),
        skew(server),
        Step::Deliver(Messages { from: end, ..Messages::default() }),
        Step::Deliver(Messages { to: end, ..Messages::default() }),
    ]);
    steps
}

/// The places of the last turns of some kinds.
fn some_turns(moments: &[Moment], rng: &mut Rng) -> Vec<usize> {
    let all = (0..moments.len()).filter(|place| moments[*place].is_turn).collect::<Vec<_>>();
    let kinds = all.iter().filter_map(|place| optional_kind(&moments[*place].happening));
    let left_out = kinds.collect::<BTreeSet<_>>().into_iter().filter(|_| rng.coin()).collect::<Vec<_>>();
    let last_ones = &all[all.len().saturating_sub(rng.below(LAST_TURNS + 1))..];
    let is_told = |place: &usize| {
        let is_left_out = optional_kind(&moments[*place].happening).is_some_and(|it| left_out.contains(&it));
        !is_left_out || last_ones.contains(place)
    };
    let mut turns = all.iter().copied().filter(is_told).collect::<Vec<_>>();
    // A server that is cut off campaigns again and again.
    turns.dedup_by_key(|place| &moments[*place].happening);
    // A run has many late messages and candidacies, and they would crowd out the other turns.
    let keeps_one_in = random_count(MANY_TURNS, rng);
    let is_minor = |place: &usize| {
        matches!(moments[*place].happening, Happening::LateMessage { .. } | Happening::Candidacy(_))
    };
    turns.retain(|place| !is_minor(place) || last_ones.contains(place) || rng.one_in(keeps_one_in));
    let mut first = turns.len().saturating_sub(random_count(MANY_TURNS, rng));
    // To begin after the last change would hide that it is uncommitted, or that some servers have missed it.
    let is_change = |place: &usize| matches!(moments[*place].happening, Happening::Step(Step::Change(_)));
    if let Some(last_change) = turns.iter().rposition(is_change)
        && turns.len() - last_change < 2 * MANY_TURNS
        && rng.coin()
    {
        first = first.min(last_change);
    }
    // No cluster is founded with a joint configuration.
    while 0 < first && moments[turns[first]].before.members.is_joint() {
        first -= 1;
    }
    turns.split_off(first)
}

/// The name under which turns like this one are left out together. `None` if it is always told, because
/// it ends a fault, or later turns depend on it.
fn optional_kind(happening: &Happening) -> Option<&str> {
    match happening {
        Happening::Step(Step::Elect { .. } | Step::Change(_) | Step::Update { .. } | Step::Leave(_)) => None,
        Happening::Step(Step::Restart(_) | Step::Resume(_) | Step::MendDisk(_)) => None,
        Happening::Step(Step::Heal | Step::Mend { .. }) => None,
        Happening::Step(Step::Preempt(_, place)) => Some(place),
        Happening::Step(step) => Some(step.name()),
        Happening::LateMessage { messages, .. } => Some(&messages.kind.as_ref()?.0),
        Happening::NewTerm(_) => Some("terms"),
        Happening::Candidacy(_) | Happening::Heartbeat(_) | Happening::Resignation(_) => Some("timers"),
    }
}

/// Gives a cluster the members of this state. Returns the servers in the order of their new numbers.
fn found(outline: &Outline, state: &State, cluster: &mut ScenarioCluster) -> Vec<NodeId> {
    let voters = &state.members.incoming;
    let learners = &state.members.learners;
    let ever_running = outline.moments.iter().flat_map(|moment| moment.before.running.keys());
    let is_spare = |id: &&NodeId| !voters.contains(id) && !learners.contains(id);
    let spares = ever_running.filter(is_spare).copied().collect::<BTreeSet<_>>();
    cluster.voters = voters.len() as u64;
    cluster.learners = learners.len() as u64;
    cluster.spares =
        (spares.len() as u64).min(MOST_SERVERS.saturating_sub(cluster.voters + cluster.learners));
    cluster.clients = outline.clients;
    voters.iter().chain(learners).chain(&spares).copied().collect()
}

/// A retelling while it is planned. Its servers still have the numbers of the run.
struct Plan<'p> {
    outline: &'p Outline,
    planned: Vec<Planned>,
    freedom: Freedom,
    /// The longest election timeout.
    timeout: Span,
    /// Before one of this many turns, all messages in flight are lost.
    loses_one_in: usize,
    has_all_writes: bool,
    rng: &'p mut Rng,
}

impl Plan<'_> {
    fn add(&mut self, step: Step) {
        self.planned.push(Planned::Happening(Happening::Step(step)));
    }

    /// Leads a new cluster to a state like this one.
    fn begin(&mut self, state: &State) {
        let voters = state.running.iter().filter(|(id, _)| state.members.incoming.contains(id));
        let latest = voters.max_by_key(|(id, shown)| (shown.last.term, shown.leader == Some(**id)));
        if let Some((&leader, shown)) = latest.filter(|(_, shown)| 0 < shown.last.term.0) {
            self.add(Step::Elect { server: Server::from(leader), by: Vec::new(), even_if_refused: false });
            if self.rng.coin() {
                self.add(Step::Settle);
            }
            let others = state.running.iter().filter(|(id, _)| **id != leader);
            let followers = others.filter(|(_, other)| other.last.term == shown.last.term);
            let followers = followers.map(|(id, other)| (*id, other.last.index)).collect::<Vec<_>>();
            self.replicate(leader, LogIndex(0), shown.last.index, &followers);
            self.add_candidate_after(shown.term, state);
        }
        for down in state.down.iter().filter(|id| state.members.contains(**id)) {
            self.add(Step::Crash(Server::from(*down)));
        }
    }

    /// Makes a server a candidate, if this state has one in a later term.
    fn add_candidate_after(&mut self, term: Term, state: &State) {
        let is_ahead = |shown: &Observation| shown.role == Role::Candidate && term < shown.term;
        let Some((id, _)) = state.running.iter().find(|(_, shown)| is_ahead(shown)) else { return };
        let candidate = Server::from(*id);
        if self.outline.has_pre_votes() {
            self.add_new_term(candidate, state);
        } else {
            self.planned.push(Planned::Happening(Happening::Candidacy(candidate)));
        }
    }

    fn add_new_term(&mut self, server: Server, state: &State) {
        let others = state.running.iter().filter(|(_, shown)| shown.role != Role::Leader).map(|(id, _)| *id);
        let voters = others.filter(|id| state.members.incoming.contains(id)).map(Server::from);
        for step in new_term(server, &voters.collect::<Vec<_>>(), self.timeout) {
            self.add(step);
        }
    }

    /// Adds a turn, and what has happened between this state and the turn.
    fn add_turn(&mut self, since: &State, Moment { before, happening, .. }: &Moment) {
        let steps_before = self.planned.len();
        self.replicate_all(since, before);
        // A server may stop between two requests to its disk.
        if let Happening::Step(Step::LosePower(server, _) | Step::Crash(server)) = happening
            && before.writing.iter().any(|id| Server::from(*id) == *server)
            && self.freedom.stalls_disks
        {
            let stall = random_stall(*server, self.rng);
            let place = steps_before + self.rng.below(self.planned.len() - steps_before);
            self.planned.insert(place, Planned::Happening(Happening::Step(stall)));
        }
        if !matches!(happening, Happening::LateMessage { .. }) && self.rng.one_in(self.loses_one_in) {
            self.add(Step::Drop(Messages::default()));
        }
        match happening {
            Happening::NewTerm(server) => self.add_new_term(*server, before),
            _ => self.planned.push(Planned::Happening(happening.clone())),
        }
    }

    /// The same for a preemption. Its `cause` is the next moment, which mostly brings the thread to its place.
    fn add_preemption(&mut self, since: &State, preemption: &Moment, cause: Option<&Moment>) {
        let told = |moment: &Moment| Planned::Happening(moment.happening.clone());
        // The replication may bring the thread there too, so it comes before or after.
        if self.rng.coin() {
            self.planned.push(told(preemption));
            self.replicate_all(since, &preemption.before);
        } else {
            self.replicate_all(since, &preemption.before);
            self.planned.push(told(preemption));
        }
        self.planned.extend(cause.filter(|cause| !cause.is_turn).map(told));
    }

    /// Adds what the leaders of one state have appended and sent until another one.
    fn replicate_all(&mut self, before: &State, after: &State) {
        if let Some(leader) = before.latest_leader() {
            self.planned.push(Planned::Lead(Server::from(leader)));
        }
        for leader in before.leaders() {
            let Observation { term, last, .. } = before.running[&leader];
            // A later leader may have replaced its entries since.
            let own = after.running.get(&leader).filter(|shown| shown.last.term <= term);
            let progress = |shown: &Observation| (shown.term, shown.leader, shown.last, shown.commit);
            let has_heard = |(id, shown): &(&NodeId, &Observation)| {
                let follows = shown.last.term == term || shown.term == term && shown.leader == Some(leader);
                **id != leader && follows && before.running.get(id).map(progress) != Some(progress(shown))
            };
            let followers = after.running.iter().filter(has_heard).map(|(id, shown)| (*id, shown.last.index));
            let end = own.map_or(last.index, |own| own.last.index);
            self.replicate(leader, last.index, end, &followers.collect::<Vec<_>>());
        }
    }

    /// Makes the log of a leader grow from `start` to `end`, and that of each follower up to its index. A few
    /// writes stand for all entries that the same servers get.
    fn replicate(
        &mut self,
        leader: NodeId,
        start: LogIndex,
        end: LogIndex,
        followers: &[(NodeId, LogIndex)],
    ) {
        let mut levels = followers.iter().map(|(_, index)| start.max(*index)).collect::<BTreeSet<_>>();
        if start < end {
            levels.insert(end);
        }
        let mut reached = start;
        for level in levels {
            let among = followers.iter().filter(|(_, index)| level <= start.max(*index)).map(|(id, _)| *id);
            let among = [leader].into_iter().chain(among).map(Server::from).collect::<Vec<_>>();
            let few_writes = if self.rng.coin() { 1 } else { 1 + self.rng.below(MOST_WRITES) };
            let most_writes = if self.has_all_writes { MOST_OF_ALL_WRITES } else { few_writes };
            for _ in (reached.0..level.0).take(most_writes) {
                let Some(mut write) = self.rng.pick(&self.outline.writes) else { break };
                write.for_each_server(&mut |server| *server = among[0]);
                self.add(write);
            }
            self.add(Step::SettleAmong(among.clone()));
            self.planned.push(Planned::CatchUp(among));
            reached = level;
        }
    }
}

impl Planned {
    fn for_each_server(&mut self, visit: &mut dyn FnMut(&mut Server)) {
        match self {
            Self::CatchUp(servers) => servers.iter_mut().for_each(visit),
            Self::Happening(Happening::Step(step)) => step.for_each_server(visit),
            Self::Lead(server)
            | Self::Happening(
                Happening::Candidacy(server)
                | Happening::NewTerm(server)
                | Happening::Heartbeat(server)
                | Happening::Resignation(server),
            ) => visit(server),
            Self::Happening(Happening::LateMessage { messages, .. }) => {
                for end in [&mut messages.from, &mut messages.to] {
                    if let Some(EndpointName::Server(server)) = end {
                        visit(server);
                    }
                }
            }
        }
    }

    /// The step for this in a cluster; `None` if it needs none, or none is possible.
    fn into_step(self, now: &Cluster, freedom: Freedom, rng: &mut Rng) -> Option<Step> {
        let options = now.options();
        let timeout = options.longest_election_timeout();
        let skew = |server, forward| Step::Skew { server, ppm: None, forward };
        let happening = match self {
            Self::Happening(happening) => happening,
            Self::Lead(server) => {
                let election = Step::Elect { server, by: Vec::new(), even_if_refused: false };
                return (shown(now, server)?.role != Role::Leader).then_some(election);
            }
            Self::CatchUp(servers) => {
                let shown = servers.iter().filter_map(|server| shown(now, *server));
                let ends = shown.map(|shown| (shown.last.term, shown.last.index)).collect::<BTreeSet<_>>();
                return (1 < ends.len()).then_some(Step::RunAmong { servers, until: None });
            }
        };
        Some(match happening {
            // A retelling has no random choices.
            Happening::Step(Step::LosePower(server, fates)) if fates.given().is_none() => {
                Step::LosePower(server, Fates::new(vec![Fate::Lost])?)
            }
            Happening::Step(step) => step,
            Happening::Candidacy(server) if freedom.takes_campaign && rng.coin() => Step::Campaign(server),
            Happening::Candidacy(server) => skew(server, timeout),
            // Only the last moments get here, and they include the replies to the pre-vote.
            Happening::NewTerm(_) => return None,
            Happening::Resignation(server) => skew(server, timeout * 2),
            Happening::Heartbeat(server) => skew(server, options.heartbeat_interval()),
            Happening::LateMessage { messages, is_of_earlier_term } => {
                late_delivery(&messages, is_of_earlier_term, now, freedom, rng)?
            }
        })
    }
}

/// What a server shows. A plan may name spares that its cluster had no room for.
fn shown(now: &Cluster, server: Server) -> Option<Observation> {
    now.shown(id_of(server).filter(|id| now.ids().any(|known| known == *id))?)
}

/// The step that delivers an old message of this kind on this link, often a recent one.
fn late_delivery(
    messages: &Messages,
    is_of_earlier_term: bool,
    now: &Cluster,
    freedom: Freedom,
    rng: &mut Rng,
) -> Option<Step> {
    let Some(EndpointName::Server(to)) = messages.to else { return None };
    let term = shown(now, to)?.term;
    let mut fitting = now.messages().iter().filter(|message| is_named(message, messages)).collect::<Vec<_>>();
    fitting.retain(|message| {
        let is_earlier = message.payload.description.as_ref().is_some_and(|told| told.term < term);
        let can_arrive = freedom.repeats_messages || now.network().message(message.id).is_some();
        is_earlier == is_of_earlier_term && can_arrive
    });
    let recent = 1 + rng.below(fitting.len());
    let message = fitting[fitting.len().checked_sub(1 + rng.below(recent))?];
    Some(match now.network().message(message.id) {
        Some(waiting) => Step::Deliver(name_among(now.network().in_flight(), waiting)),
        None => Step::Redeliver(name_among(now.messages().iter(), message)),
    })
}

#[cfg(test)]
mod tests {
    use wavetank_engine::cluster::{Keep, Subject};
    use wavetank_runs::script::Script;

    use super::{super::oracle::played, *};

    #[test]
    fn a_server_gets_a_later_term_than_its_leader_in_spite_of_pre_votes() {
        let core = [wavetank_built_in::reference()];
        let cluster = ScenarioCluster::default();
        assert!(cluster.pre_vote);
        let [leader, voter, candidate] = [1, 2, 3].map(Server::Number);
        let mut steps = vec![Step::Campaign(leader), Step::Settle];
        steps.extend(new_term(candidate, &[voter], cluster.cluster_options().longest_election_timeout()));
        let player = played(&Script { cluster, steps }, Subject::new(&core), Keep::default());
        let role_and_term = |server| shown(player.cluster(), server).map(|shown| (shown.role, shown.term.0));
        assert_eq!(role_and_term(leader), Some((Role::Leader, 1)));
        assert_eq!(role_and_term(candidate), Some((Role::Candidate, 2)));
    }

    #[test]
    fn a_server_that_had_no_room_in_the_cluster_is_left_out() {
        let core = [wavetank_built_in::reference()];
        let script = Script { cluster: ScenarioCluster::default(), steps: vec![Step::Settle] };
        let player = played(&script, Subject::new(&core), Keep::default());
        assert!(shown(player.cluster(), Server::Number(1)).is_some());
        assert!(shown(player.cluster(), Server::Number(MOST_SERVERS + 1)).is_none());
    }
}
