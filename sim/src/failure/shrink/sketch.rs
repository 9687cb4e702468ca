//! Generates short random scripts from the faults, operator requests and client requests of a long
//! script.
//!
//! Testing an edit to a long script requires a long run, and there is only time for a few of those
//! if the implementation runs in a subprocess or on tokio. Most bugs depend only on the kinds of
//! steps in a run, not on their exact sequence. A *sketch* rearranges those steps, and interleaves
//! them with elections and message deliveries that are chosen based on the cluster state. As a
//! result, nearly every step in a sketch has an effect, and no `campaign` steps are needed.
//!
//! Most sketches start with a [retelling](super::retelling) of the run. If the failure may be about a lease,
//! half of the sketches, chosen at random, then try to replace the leader, and send the old one a request.
//!
//! Invariant: a sketch only stops a server, injects a disk fault, duplicates a message or makes an
//! operator request if its *model*, the long script, does. It never destroys durable data. It may
//! stall a disk, unless the check would mistake that for an unresponsive server.

use std::{collections::BTreeMap, mem};

use wavetank_engine::{
    checking::names,
    cluster::{Cluster, Packet},
    environment::{
        disk::{Fate, Fates},
        network::InFlight,
    },
};
use wavetank_process::raft_core::NodeId;
use wavetank_runs::script::{
    Condition, EndpointName, Messages, ScenarioCluster, Script, Server, Shrinking, Step,
};

use super::{
    oracle::{Attempt, Oracle},
    outline::Outline,
    part::{RUN_ONE_IN, random_time},
    retelling::{Freedom, Retelling},
    rng::Rng,
    settings::{self, Means},
    steps::name_among,
};

/// A sketch begins no move after this many steps.
const MOST_STEPS: usize = 40;

/// A sketch has at most this many clients, and this many learners, and this many servers that are not yet members.
const MOST_CLIENTS: u64 = 3;
const MOST_LEARNERS: usize = 2;
const MOST_SPARES: u64 = 2;

/// One in this many sketches is random from its beginning.
const RANDOM_ONE_IN: u64 = 3;

/// The most random steps after a retelling.
const MOST_STEPS_AFTER_RETELLING: usize = 8;

/// A sketch holds a thread after at most this many steps.
const MOST_STEPS_BEFORE_PREEMPTION: usize = 12;

/// How many election timeouts pass in the end, for the checks that find that something does not happen.
const LAST_WAIT: u64 = 11;

/// For how many election timeouts a sketch waits for a new leader.
const TIMEOUTS_FOR_SUCCESSION: u64 = 2;

/// Time passes and all messages arrive, so that a leader brings its followers up to date.
const CATCH_UP: Step = Step::RunAmong { servers: Vec::new(), until: None };

/// What a sketch does next.
#[derive(Clone, Copy)]
enum SketchMove {
    Election,
    Request,
    Delivery,
    /// An election begins, and later moves decide how it ends.
    Candidacy,
    /// A fault or an order of the model.
    Borrowed,
    Loss,
    Isolation,
    Wait,
    Redelivery,
    /// A server is permanently lost.
    Abandonment,
}

/// The moves of every sketch, each with its weight.
const USUAL_MOVES: [(SketchMove, usize); 4] = [
    (SketchMove::Election, 3),
    (SketchMove::Request, 5),
    (SketchMove::Delivery, 4),
    (SketchMove::Borrowed, 5),
];

/// A sketch has about half of these, since a bug may hide when everything happens.
const OTHER_MOVES: [(SketchMove, usize); 6] = [
    (SketchMove::Candidacy, 3),
    (SketchMove::Loss, 3),
    (SketchMove::Isolation, 3),
    (SketchMove::Wait, 2),
    (SketchMove::Redelivery, 3),
    (SketchMove::Abandonment, 2),
];

/// What sketches are made of.
pub(super) struct Model<'m> {
    script: &'m Script,
    requests: Vec<&'m Step>,
    /// The faults and orders, by their kinds.
    borrowed: Vec<Vec<&'m Step>>,
    repeats_messages: bool,
    loses_server: bool,
    means: Means,
    outline: Option<&'m Outline>,
}

impl<'m> Model<'m> {
    pub(super) fn of(script: &'m Script, means: Means, outline: Option<&'m Outline>) -> Self {
        let mut kinds = BTreeMap::<_, Vec<_>>::new();
        for step in script.steps.iter().filter(|step| step.shrinking() == Shrinking::Repeatable) {
            kinds.entry(step.name()).or_default().push(step);
        }
        Self {
            script,
            requests: script.steps.iter().filter(|step| step.shrinking() == Shrinking::Request).collect(),
            borrowed: kinds.into_values().collect(),
            repeats_messages: script.steps.iter().any(|step| matches!(step, Step::Redeliver(_))),
            loses_server: script.steps.iter().any(|step| matches!(step, Step::Abandon(_))),
            means,
            outline,
        }
    }

    /// Plays the sketch of this number. The first one is empty: the recovery phase alone finds many bugs.
    pub(super) fn attempt(&self, number: u64, oracle: &Oracle<'_, '_>) -> Attempt {
        let mut rng = Rng::numbered(number);
        let mut cluster = self.cluster(&mut rng);
        let mut moves = USUAL_MOVES.to_vec();
        moves.extend(OTHER_MOVES.into_iter().filter(|_| rng.coin()));
        let borrowed = self.borrowed.iter().filter(|_| rng.coin()).collect();
        let mut steps_left = if number == 0 { 0 } else { MOST_STEPS - rng.below(MOST_STEPS * 3 / 4) };
        let outline = self.outline.filter(|_| !number.is_multiple_of(RANDOM_ONE_IN));
        let mut retelling = outline.map(|outline| {
            steps_left = if rng.coin() { 0 } else { rng.below(MOST_STEPS_AFTER_RETELLING + 1) };
            let freedom = Freedom {
                takes_campaign: self.means.takes_campaign,
                repeats_messages: self.repeats_messages,
                // Nothing would end a stall before the last wait.
                stalls_disks: !ends_with_wait(oracle.check),
            };
            Retelling::of(outline, &mut cluster, freedom, &mut rng)
        });
        let mut end = self.end(&cluster, oracle.check, &mut rng);
        let preemption = self.preemption(&cluster, retelling.is_some(), &mut rng);
        if let Some((_, server, _)) = preemption {
            // The server learns all that it has missed, while its thread still knows nothing of that.
            end.splice(..0, [Step::Heal, CATCH_UP, Step::Resume(server)]);
        }
        let mut end = end.into_iter();
        let mut ends_with_succession = oracle.has_leases() && rng.coin();
        let mut taken = 0;
        let mut sketch = Sketch { model: self, cluster: &cluster, moves, borrowed, rng };
        let mut planned = Vec::new().into_iter();
        let mut attempt = oracle.attempt_steps(&cluster, &mut |now| {
            taken += 1;
            if let Some((_, server, place)) = preemption.filter(|(turn, ..)| *turn == taken) {
                return Some(Step::Preempt(server, place.to_owned()));
            }
            while let Some(step) = retelling.as_mut().and_then(|it| it.next_step(now, &mut sketch.rng)) {
                if is_sensible(&step, now) {
                    return Some(step);
                }
            }
            while planned.as_slice().is_empty() && 0 < steps_left {
                planned = sketch.next_move(now).into_iter();
                // A move without steps counts too, so that every sketch ends.
                steps_left = steps_left.saturating_sub(planned.len().max(1));
            }
            if planned.as_slice().is_empty() && mem::take(&mut ends_with_succession) {
                planned = sketch.succession(now).unwrap_or_default().into_iter();
            }
            planned.next().or_else(|| end.next())
        });
        attempt.failing.iter_mut().for_each(|failing| failing.is_rebuilt = true);
        attempt
    }

    /// At which step of a sketch a thread is held, on which server, and where. `None` if the run has ended
    /// without such a thread, and for half of the retellings.
    fn preemption(
        &self,
        cluster: &ScenarioCluster,
        is_retold: bool,
        rng: &mut Rng,
    ) -> Option<(usize, Server, &'m str)> {
        let places = self.outline?.last_places();
        // A retelling holds the threads where the run did.
        if places.is_empty() || is_retold && rng.coin() {
            return None;
        }
        let turn = 2 + rng.below(MOST_STEPS_BEFORE_PREEMPTION);
        let server = Server::Number(1 + rng.below(cluster.voters as usize) as u64);
        Some((turn, server, rng.pick(&places)?))
    }

    /// The cluster of the model, mostly with fewer servers and shorter timeouts.
    fn cluster(&self, rng: &mut Rng) -> ScenarioCluster {
        let usual = ScenarioCluster::default();
        let mut cluster = ScenarioCluster { by_hand: None, ..self.script.cluster.clone() };
        let most_voters = rng.weighted(&[(2, 1), (3, 4), (4, 1), (5, 2)]);
        cluster.voters = cluster.voters.min(most_voters);
        let adds_learner = |step: &&Step| matches!(step, Step::Change(change) if !change.learn.is_empty());
        if 0 < cluster.learners || self.borrowed.iter().flatten().any(adds_learner) {
            cluster.learners = rng.below(MOST_LEARNERS + 1) as u64;
        }
        cluster.spares = cluster.spares.min(MOST_SPARES);
        cluster.clients = cluster.clients.clamp(1, MOST_CLIENTS);
        if !rng.one_in(4) {
            cluster.election_timeout_ticks = cluster.election_timeout_ticks.min(usual.election_timeout_ticks);
        }
        if self.means.has_snapshots && !rng.one_in(4) {
            cluster = settings::with_early_snapshots(cluster, rng);
        }
        cluster
    }

    /// The last steps of a sketch, in which the violation gets its time to show.
    fn end(&self, cluster: &ScenarioCluster, check: &str, rng: &mut Rng) -> Vec<Step> {
        let timeout = cluster.cluster_options().longest_election_timeout();
        match &self.script.steps[..] {
            [.., choices @ Step::Choose(_), Step::Recover] if rng.coin() => {
                vec![choices.clone(), Step::Recover]
            }
            [.., Step::Recover] => vec![Step::Recover],
            _ if ends_with_wait(check) => {
                vec![Step::RunFor(timeout * LAST_WAIT)]
            }
            _ => vec![Step::Settle],
        }
    }
}

/// A sketch while it is played.
struct Sketch<'s> {
    model: &'s Model<'s>,
    cluster: &'s ScenarioCluster,
    moves: Vec<(SketchMove, usize)>,
    /// The kinds of faults and orders that this sketch has.
    borrowed: Vec<&'s Vec<&'s Step>>,
    rng: Rng,
}

impl Sketch<'_> {
    /// The steps of a random move; none if it is impossible now.
    fn next_move(&mut self, now: &Cluster) -> Vec<Step> {
        let down = now.ids().find(|server| now.shown(*server).is_none() && self.rng.one_in(3));
        if let Some(server) = down {
            return vec![Step::Restart(Server::from(server))];
        }
        let needs_leader = now.leader().is_none() && self.rng.coin();
        let drawn = if needs_leader { SketchMove::Election } else { self.rng.weighted(&self.moves) };
        self.steps_of(drawn, now).unwrap_or_default()
    }

    fn steps_of(&mut self, drawn: SketchMove, now: &Cluster) -> Option<Vec<Step>> {
        let step = match drawn {
            SketchMove::Election => self.election(now)?,
            SketchMove::Request => {
                let request = self.rng.pick(&self.model.requests)?;
                self.renamed(request, now)?
            }
            SketchMove::Borrowed => {
                let kind = self.rng.pick(&self.borrowed)?;
                let step = self.rng.pick(kind)?;
                self.renamed(step, now)?
            }
            SketchMove::Candidacy => self.candidacy(now),
            SketchMove::Delivery => return Some(vec![self.delivery(now)?]),
            SketchMove::Loss => return Some(vec![self.loss(now)?]),
            SketchMove::Isolation if self.rng.one_in(3) => Step::Heal,
            SketchMove::Isolation => Step::Partition(vec![vec![self.any_server(now)]]),
            SketchMove::Wait => return Some(vec![Step::RunFor(random_time(self.cluster, &mut self.rng))]),
            SketchMove::Abandonment => return self.abandonment(now),
            SketchMove::Redelivery => self.redelivery(now)?,
        };
        let sequel = match &step {
            Step::Crash(server) | Step::Stop(server) | Step::LosePower(server, _) => Step::Restart(*server),
            Step::Snapshot(server) => Step::Compact(*server),
            _ => self.settling(now),
        };
        Some(if self.rng.one_in(3) { vec![step] } else { vec![step, sequel] })
    }

    /// A server that does not lead is elected, by all or by a bare majority.
    fn election(&mut self, now: &Cluster) -> Option<Step> {
        let may_lead = |id: &NodeId| now.shown(*id).is_some() && now.latest_members().incoming.contains(id);
        let voters = now.ids().filter(may_lead).collect::<Vec<_>>();
        let leader = now.leader().map(|leader| now.servers()[leader].id);
        let candidates = voters.iter().copied().filter(|id| Some(*id) != leader).collect::<Vec<_>>();
        let candidate = self.rng.pick(&candidates)?;
        let mut by =
            voters.iter().copied().filter(|id| *id != candidate).map(Server::from).collect::<Vec<_>>();
        while voters.len() / 2 < by.len() {
            by.remove(self.rng.below(by.len()));
        }
        if self.rng.one_in(3) {
            by.clear();
        }
        Some(Step::Elect { server: Server::from(candidate), by, even_if_refused: false })
    }

    /// The leader is cut off until it has a successor, and then both get a request. This exposes a lease that
    /// lasts too long. `elect` would not: it advances the old leader's clock once for each voter.
    fn succession(&mut self, now: &Cluster) -> Option<Vec<Step>> {
        let leader = Server::from(now.servers()[now.leader()?].id);
        let last_messages = Messages { from: Some(EndpointName::Server(leader)), ..Messages::default() };
        let is_replaced = Condition::Not(Box::new(Condition::Leader(leader)));
        let within = now.options().longest_election_timeout() * TIMEOUTS_FOR_SUCCESSION;
        Some(vec![
            Step::Deliver(last_messages),
            Step::Partition(vec![vec![leader]]),
            Step::RunUntil { condition: is_replaced, within },
            self.request_to(Server::Leader)?,
            Step::Settle,
            self.request_to(leader)?,
            Step::Settle,
        ])
    }

    /// One of the model's requests, for this server.
    fn request_to(&mut self, receiver: Server) -> Option<Step> {
        let mut request = self.rng.pick(&self.model.requests)?.clone();
        request.for_each_server(&mut |server| *server = receiver);
        self.choose_clients(&mut request);
        Some(request)
    }

    fn choose_clients(&mut self, step: &mut Step) {
        step.for_each_client(&mut |client| {
            client.0 = 1 + self.rng.below(self.cluster.clients as usize) as u64;
        });
    }

    /// Any server begins an election: by an order, or because its timer fires.
    fn candidacy(&mut self, now: &Cluster) -> Step {
        let server = self.any_server(now);
        if self.model.means.takes_campaign && !self.rng.one_in(4) {
            return Step::Campaign(server);
        }
        Step::Skew { server, ppm: None, forward: now.options().longest_election_timeout() }
    }

    /// The same step for other servers and clients. Orders and requests mostly go to a leader.
    fn renamed(&mut self, step: &Step, now: &Cluster) -> Option<Step> {
        let mut step = step.clone();
        let is_for_leader = match step {
            Step::Snapshot(_) | Step::Compact(_) | Step::ForgetLeader(_) => self.rng.coin(),
            _ if step.is_fault() => self.rng.one_in(4),
            _ => !self.rng.one_in(8),
        };
        // The first server of a step is the one that gets it.
        let mut receiver = self.any_leader(now).filter(|_| is_for_leader);
        step.for_each_server(&mut |server| *server = receiver.take().unwrap_or_else(|| self.any_server(now)));
        self.choose_clients(&mut step);
        // A sketch has no random choices.
        if let Step::LosePower(_, fates) = &mut step
            && fates.given().is_none()
        {
            *fates = Fates::new(vec![Fate::Lost])?;
        }
        (!step.is_contradictory() && is_sensible(&step, now)).then_some(step)
    }

    /// One message arrives, perhaps before older ones. Or those of its link do, or those among some servers, or all.
    fn delivery(&mut self, now: &Cluster) -> Option<Step> {
        let message = self.any_message(now)?;
        Some(match self.rng.below(5) {
            0 => Step::Deliver(name_among(now.network().in_flight(), message)),
            1 | 2 => Step::Deliver(on_link(message)),
            _ => self.settling(now),
        })
    }

    /// All messages arrive, or those among a leader and some other servers.
    fn settling(&mut self, now: &Cluster) -> Step {
        if self.rng.one_in(3) {
            return Step::Settle;
        }
        let leader = self.any_leader(now);
        let among = now.ids().map(Server::from).filter(|server| Some(*server) == leader || self.rng.coin());
        let among = among.collect::<Vec<_>>();
        let is_part = (1..now.servers().len()).contains(&among.len());
        if self.rng.one_in(RUN_ONE_IN) {
            return Step::RunAmong { servers: if is_part { among } else { Vec::new() }, until: None };
        }
        if is_part { Step::SettleAmong(among) } else { Step::Settle }
    }

    /// The messages of one link are lost, or all.
    fn loss(&mut self, now: &Cluster) -> Option<Step> {
        let message = self.any_message(now)?;
        Some(Step::Drop(if self.rng.coin() { on_link(message) } else { Messages::default() }))
    }

    /// An old message arrives once more, often a recent one.
    fn redelivery(&mut self, now: &Cluster) -> Option<Step> {
        if !self.model.repeats_messages {
            return None;
        }
        let sent = now.messages();
        let recent = 1 + self.rng.below(sent.len());
        let place = sent.len().checked_sub(1 + self.rng.below(recent))?;
        Some(Step::Redeliver(name_among(sent[place..].iter(), &sent[place])))
    }

    /// One member is permanently lost, if none is yet.
    fn abandonment(&mut self, now: &Cluster) -> Option<Vec<Step>> {
        // A change that is under way may need the lost server.
        let changes_members = self.borrowed.iter().any(|kind| matches!(kind[0], Step::Change(_)));
        if !self.model.loses_server || changes_members || !know_their_cluster(now, None) {
            return None;
        }
        let server = self.any_server(now);
        Some(vec![Step::Crash(server), Step::Abandon(server)])
    }

    fn any_server(&mut self, now: &Cluster) -> Server {
        Server::Number(1 + self.rng.below(now.servers().len()) as u64)
    }

    /// A server that takes itself for the leader, also if it is deposed.
    fn any_leader(&mut self, now: &Cluster) -> Option<Server> {
        let leaders = now.ids().filter(|server| now.believes_to_lead(*server)).collect::<Vec<_>>();
        self.rng.pick(&leaders).map(Server::from)
    }

    fn any_message<'c>(&mut self, now: &'c Cluster) -> Option<&'c InFlight<Packet>> {
        self.rng.pick(&now.network().in_flight().collect::<Vec<_>>())
    }
}

/// Whether this check finds, after a wait without a recovery phase, that something does not happen.
fn ends_with_wait(check: &str) -> bool {
    matches!(check, names::CATCH_UP | names::STEP_DOWN | names::PROGRESS)
}

/// Whether all members but this one run, and have an entry. Before their first one, the servers of some
/// implementations do not know their cluster.
fn know_their_cluster(now: &Cluster, but: Option<Server>) -> bool {
    let members = now.ids().filter(|id| now.latest_members().contains(*id));
    let mut others = members.filter(|id| Some(Server::from(*id)) != but);
    others.all(|id| now.shown(id).is_some_and(|shown| 0 < shown.last.index.0))
}

/// Whether the operator of a random run may give this order. A Raft may trust its operator.
fn is_sensible(step: &Step, now: &Cluster) -> bool {
    let members = now.latest_members();
    match step {
        Step::Change(change) => {
            let stays = |id: NodeId| {
                !change.remove.contains(&Server::from(id)) && !change.learn.contains(&Server::from(id))
            };
            let joins = |id: NodeId| change.add.contains(&Server::from(id)) && now.shown(id).is_some();
            now.ids().any(|id| joins(id) || members.incoming.contains(&id) && stays(id))
        }
        Step::Update { server, .. } => {
            now.ids().any(|id| Server::from(id) == *server && members.contains(id))
        }
        Step::Abandon(server) => know_their_cluster(now, Some(*server)),
        _ => true,
    }
}

/// All messages on the link of this one.
fn on_link(message: &InFlight<Packet>) -> Messages {
    let from = EndpointName::of(message.from);
    let to = EndpointName::of(message.to);
    Messages { from: Some(from), to: Some(to), ..Messages::default() }
}
