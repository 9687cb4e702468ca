//! Summarizes a run in Raft terms: its elections, its operator requests, and how far each log had
//! advanced at those points.
//!
//! An exact script has a step for every timer and every write, and each step depends on the
//! previous ones, so the start of the script cannot be removed. An outline records the cluster
//! state at each point, so it can be [retold](super::retelling) starting from any of them.
//!
//! In a run with preemption, threads are suspended all the time. A failure appears soon after the
//! thread that causes it resumes or is overtaken, so an outline includes only the most recently
//! suspended threads.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use wavetank_engine::{
    checking::members::Members,
    cluster::{Cluster, Keep, Packet, Status, position},
    environment::network::InFlight,
};
use wavetank_process::{MessageKind, Observation, Role, raft_core::NodeId};
use wavetank_runs::script::{ClientName, EndpointName, Messages, Script, Server, Shrinking, Step};

use super::oracle::{Oracle, played};

pub(super) struct Outline {
    pub(super) moments: Vec<Moment>,
    /// The state after the last of them.
    pub(super) end: State,
    /// The requests that make the log of a leader longer.
    pub(super) writes: Vec<Step>,
    pub(super) clients: u64,
}

pub(super) struct Moment {
    pub(super) before: State,
    pub(super) happening: Happening,
    /// Whether it may change the course of the run. The others only show in the states that follow.
    pub(super) is_turn: bool,
}

impl Moment {
    /// The threads that go on at this moment.
    fn released(&self) -> Vec<Thread> {
        let is_resumed = |id: NodeId| self.happening == Happening::Step(Step::Resume(Server::from(id)));
        self.before.held.iter().filter(|(id, _)| is_resumed(*id)).cloned().collect()
    }

    fn is_only_about_threads(&self) -> bool {
        match self.happening {
            Happening::Step(Step::Preempt(..)) => true,
            // This step also ends a pause.
            Happening::Step(Step::Resume(server)) => {
                id_of(server).is_none_or(|id| !self.before.paused.contains(&id))
            }
            _ => false,
        }
    }
}

/// A thread that is held: its server and its place.
type Thread = (NodeId, String);

#[derive(Clone, PartialEq)]
pub(super) enum Happening {
    Step(Step),
    /// The election timer of a server fires.
    Candidacy(Server),
    /// A server wins a pre-vote, and becomes a candidate in a new term.
    NewTerm(Server),
    /// The timer of a leader fires, and it sends messages.
    Heartbeat(Server),
    /// The timer of a leader fires, and it steps down.
    Resignation(Server),
    /// A message arrives in a later term, or once more.
    LateMessage {
        messages: Messages,
        is_of_earlier_term: bool,
    },
}

#[derive(Clone)]
pub(super) struct State {
    /// The servers that run, and have started.
    pub(super) running: BTreeMap<NodeId, Observation>,
    pub(super) down: Vec<NodeId>,
    /// The servers that wait for their disks.
    pub(super) writing: Vec<NodeId>,
    pub(super) members: Members,
    sent_messages: usize,
    held: BTreeSet<Thread>,
    paused: Vec<NodeId>,
}

impl State {
    fn of(cluster: &Cluster) -> Self {
        let held_by = |id| {
            let places = cluster.server(id).held_threads().unwrap_or_default();
            places.iter().map(move |place| (id, place.clone()))
        };
        Self {
            running: cluster.ids().filter_map(|id| Some((id, cluster.shown(id)?))).collect(),
            down: cluster.ids().filter(|id| !cluster.status(position(*id)).hears()).collect(),
            writing: cluster.ids().filter(|id| !cluster.open_requests(*id).is_empty()).collect(),
            members: cluster.latest_members().clone(),
            sent_messages: cluster.messages().len(),
            held: cluster.ids().flat_map(held_by).collect(),
            paused: cluster.ids().filter(|id| *cluster.status(position(*id)) == Status::Paused).collect(),
        }
    }

    fn shown(&self, server: Server) -> Option<&Observation> {
        self.running.get(&id_of(server)?)
    }

    pub(super) fn leaders(&self) -> impl Iterator<Item = NodeId> {
        self.running.iter().filter(|(_, shown)| shown.role == Role::Leader).map(|(id, _)| *id)
    }

    /// The leader of the latest term that has one.
    pub(super) fn latest_leader(&self) -> Option<NodeId> {
        self.leaders().max_by_key(|leader| self.running[leader].term)
    }
}

/// A server that a step names by its number.
pub(super) fn id_of(server: Server) -> Option<NodeId> {
    if let Server::Number(number) = server { NodeId::new(number) } else { None }
}

impl Outline {
    /// The outline of an exact script. `None` for other scripts: they are outlines already.
    pub(super) fn of(script: &Script, oracle: &Oracle<'_, '_>) -> Option<Self> {
        script.cluster.by_hand.as_ref()?;
        let beginning = Script { cluster: script.cluster.clone(), steps: Vec::new() };
        let mut player = played(&beginning, (oracle.subject)(), Keep::default());
        let mut outline = Self::empty(script, player.cluster());
        let mut requests = BTreeMap::new();
        for step in &script.steps {
            let late = late_message(step, player.cluster());
            _ = player.take(step);
            let after = State::of(player.cluster());
            outline.add_held_threads(&after);
            match late {
                Some(late) => outline.add(late, true),
                None => outline.add_step(step, &after, &mut requests),
            }
            if may_end_pre_vote(step) {
                outline.add_new_terms(&after);
            }
            let before = mem::replace(&mut outline.end, after);
            outline.add_elections(&before);
        }
        // Some Rafts show an entry only when it is on their disk, so no request has seemed to add one.
        if outline.writes.is_empty() {
            outline.writes = script.steps.iter().filter(|step| may_write(step)).cloned().collect();
        }
        outline.keep_last_threads();
        Some(outline)
    }

    /// An outline without moments, for a script that has yet to be played in this cluster.
    fn empty(script: &Script, cluster: &Cluster) -> Self {
        Self {
            moments: Vec::new(),
            end: State::of(cluster),
            writes: Vec::new(),
            clients: script.cluster.clients,
        }
    }

    /// Whether a server has ever won a pre-vote.
    pub(super) fn has_pre_votes(&self) -> bool {
        self.moments.iter().any(|moment| matches!(moment.happening, Happening::NewTerm(_)))
    }

    /// The places of the threads that were held last.
    pub(super) fn last_places(&self) -> Vec<&str> {
        let places = self.moments.iter().filter_map(|moment| match &moment.happening {
            Happening::Step(Step::Preempt(_, place)) => Some(place.as_str()),
            _ => None,
        });
        places.collect()
    }

    /// Adds a preemption for each thread that the next step holds. The run has ordered it long before.
    fn add_held_threads(&mut self, after: &State) {
        for thread @ (server, place) in &after.held {
            if !self.end.held.contains(thread) {
                self.add(Happening::Step(Step::Preempt(Server::from(*server), place.clone())), true);
            }
        }
    }

    /// Leaves out all threads but those that go on last, and those that are still held in the end.
    fn keep_last_threads(&mut self) {
        let last_release = self.moments.iter().rposition(|moment| !moment.released().is_empty());
        let mut kept = BTreeSet::from_iter(last_release);
        if let Some(release) = last_release {
            let threads = self.moments[release].released();
            kept.extend(threads.iter().filter_map(|thread| self.last_preemption(thread, release)));
        }
        // If the failure comes with a release, the threads of other servers hardly matter.
        let end = self.moments.len();
        if last_release != end.checked_sub(1) {
            kept.extend(self.end.held.iter().filter_map(|thread| self.last_preemption(thread, end)));
        }
        let moments = mem::take(&mut self.moments).into_iter().enumerate();
        let staying = moments.filter(|(at, moment)| kept.contains(at) || !moment.is_only_about_threads());
        self.moments = staying.map(|(_, moment)| moment).collect();
    }

    /// The position of the last moment before `end` that holds this thread.
    fn last_preemption(&self, (server, place): &Thread, end: usize) -> Option<usize> {
        let preemption = Happening::Step(Step::Preempt(Server::from(*server), place.clone()));
        self.moments[..end].iter().rposition(|moment| moment.happening == preemption)
    }

    fn add(&mut self, happening: Happening, is_turn: bool) {
        self.moments.push(Moment { before: self.end.clone(), happening, is_turn });
    }

    /// `requests` has the last request of each client, by its number.
    fn add_step(&mut self, step: &Step, after: &State, requests: &mut BTreeMap<u64, Step>) {
        match step {
            Step::Wake(server) => self.add_timer(*server, after),
            Step::Deliver(messages) => {
                if let (Some(EndpointName::Client(ClientName(client))), Some(EndpointName::Server(to))) =
                    (messages.from, messages.to)
                    && let Some(request) = requests.get(&client)
                {
                    self.add_request(request.clone(), to, after);
                }
                let all_so_far = Messages { nth_last: None, ..messages.clone() };
                self.add(Happening::Step(Step::Deliver(all_so_far)), false);
            }
            Step::Drop(_) | Step::Duplicate(_) | Step::Hold(_) | Step::Release(_) => {
                self.add(Happening::Step(step.clone()), false);
            }
            Step::Preempt(..) | Step::Retry { .. } | Step::Recover => (),
            _ => match (step.shrinking(), step.endpoints().first()) {
                // A request counts when it arrives.
                (Shrinking::Request, Some(EndpointName::Client(ClientName(client)))) => {
                    requests.insert(*client, step.clone());
                }
                (Shrinking::Repeatable | Shrinking::Other, _) => {
                    self.add(Happening::Step(step.clone()), true);
                }
                (Shrinking::Request | Shrinking::Input | Shrinking::Time | Shrinking::Destroys, _) => (),
            },
        }
    }

    fn add_request(&mut self, mut request: Step, to: Server, after: &State) {
        request.for_each_server(&mut |server| *server = to);
        let last_entry = |state: &State| state.shown(to).map(|shown| shown.last);
        if last_entry(&self.end) != last_entry(after) {
            self.writes.push(request.clone());
        }
        self.add(Happening::Step(request), false);
    }

    fn add_timer(&mut self, server: Server, after: &State) {
        let (Some(before), Some(now)) = (self.end.shown(server), after.shown(server)) else { return };
        let has_sent = self.end.sent_messages < after.sent_messages;
        let has_changed = (before.role, before.term) != (now.role, now.term);
        match before.role {
            Role::Leader if has_changed => self.add(Happening::Resignation(server), true),
            Role::Leader if has_sent => self.add(Happening::Heartbeat(server), false),
            _ if has_sent || has_changed => self.add(Happening::Candidacy(server), true),
            _ => (),
        }
    }

    /// Adds the servers that are candidates in a new term after the next step.
    fn add_new_terms(&mut self, after: &State) {
        for (id, now) in &after.running {
            let is_new = self.end.running.get(id).is_some_and(|before| before.term < now.term);
            if is_new && now.role == Role::Candidate {
                self.add(Happening::NewTerm(Server::from(*id)), true);
            }
        }
    }

    /// Adds the servers that have become leaders since this state.
    fn add_elections(&mut self, before: &State) {
        let is_new = |leader: &NodeId| before.leaders().all(|earlier| earlier != *leader);
        for leader in self.end.leaders().filter(is_new).collect::<Vec<_>>() {
            let server = Server::from(leader);
            let term = self.end.running[&leader].term;
            // `elect` begins the election itself.
            for beginning in [Happening::Candidacy(server), Happening::NewTerm(server)] {
                if let Some(moment) = self.moments.iter_mut().rfind(|moment| moment.happening == beginning)
                    && moment.before.shown(server).is_some_and(|shown| term.0 <= shown.term.0 + 1)
                {
                    moment.is_turn = false;
                }
            }
            let voters = self.end.running.iter().filter(|(_, it)| it.term == term && it.vote == Some(leader));
            let by = voters.map(|(id, _)| Server::from(*id)).filter(|voter| *voter != server).collect();
            self.add(Happening::Step(Step::Elect { server, by, even_if_refused: false }), true);
        }
    }
}

/// Whether this step may end a pre-vote. Implementations have different names for its reply.
fn may_end_pre_vote(step: &Step) -> bool {
    let (Step::Deliver(messages) | Step::Redeliver(messages)) = step else { return false };
    messages.kind.as_ref().is_some_and(|kind| MessageKind::of(&kind.0) != MessageKind::TimeoutNow)
}

/// Whether this step is a request that may make the log of a leader longer.
fn may_write(step: &Step) -> bool {
    matches!(step, Step::Put(_) | Step::Cas(_) | Step::Append(_) | Step::Ask { .. })
}

/// What happens in this step, if it delivers a late message to a server.
fn late_message(step: &Step, cluster: &Cluster) -> Option<Happening> {
    let (messages, among) = match step {
        Step::Deliver(messages) => (messages, cluster.network().in_flight().collect::<Vec<_>>()),
        Step::Redeliver(messages) => (messages, cluster.messages().iter().collect()),
        _ => return None,
    };
    let (Some(EndpointName::Server(_)), Some(EndpointName::Server(to))) = (messages.from, messages.to) else {
        return None;
    };
    let mut latest_first = among.into_iter().rev().filter(|message| is_named(message, messages));
    let message = latest_first.nth(messages.nth_last?.get() - 1)?;
    let term = message.payload.description.as_ref()?.term;
    let is_of_earlier_term = term < cluster.shown(id_of(to)?)?.term;
    let is_late = is_of_earlier_term || matches!(step, Step::Redeliver(_));
    is_late.then(|| Happening::LateMessage { messages: messages.clone(), is_of_earlier_term })
}

/// Whether a message has the kind, the sender and the receiver of these.
pub(super) fn is_named(message: &InFlight<Packet>, Messages { kind, from, to, .. }: &Messages) -> bool {
    *from == Some(EndpointName::of(message.from))
        && *to == Some(EndpointName::of(message.to))
        && kind.as_ref().is_some_and(|kind| kind.0 == message.payload.kind())
}

#[cfg(test)]
mod tests {
    use wavetank_engine::cluster::Subject;
    use wavetank_runs::script::ScenarioCluster;

    use super::*;

    fn empty_outline() -> Outline {
        let core = [wavetank_built_in::reference()];
        let empty = Script { cluster: ScenarioCluster::default(), steps: Vec::new() };
        Outline::empty(&empty, played(&empty, Subject::new(&core), Keep::default()).cluster())
    }

    /// The places that an outline keeps of a run with these steps, in which each preemption holds a thread.
    fn kept_places(steps: &[Step]) -> Vec<String> {
        let mut outline = empty_outline();
        for step in steps {
            let mut after = outline.end.clone();
            match step {
                Step::Preempt(server, place) => {
                    after.held.insert((id_of(*server).unwrap(), place.clone()));
                }
                Step::Resume(server) => after.held.retain(|(id, _)| Server::from(*id) != *server),
                _ => (),
            }
            outline.add_held_threads(&after);
            outline.add_step(step, &after, &mut BTreeMap::new());
            outline.end = after;
        }
        outline.keep_last_threads();
        outline.last_places().into_iter().map(str::to_owned).collect()
    }

    #[test]
    fn only_the_threads_that_were_held_last_stay() {
        let preempt = |server, place: &str| Step::Preempt(Server::Number(server), place.to_owned());
        let resume = |server| Step::Resume(Server::Number(server));
        let mut steps = vec![preempt(2, "of another server"), resume(2), preempt(2, "never resumed")];
        for place in ["last", "too early", "last"] {
            steps.extend([preempt(1, place), resume(1)]);
        }
        assert_eq!(kept_places(&steps), ["last"]);
        steps.push(Step::Heal);
        assert_eq!(kept_places(&steps), ["never resumed", "last"]);
    }

    #[test]
    fn a_server_that_is_starting_is_not_down() {
        let core = [wavetank_built_in::reference()];
        let cluster = ScenarioCluster { by_hand: Some(Vec::new()), ..ScenarioCluster::default() };
        let script = Script { cluster, steps: vec![Step::Crash(Server::Number(2))] };
        let state = State::of(played(&script, Subject::new(&core), Keep::default()).cluster());
        assert!(state.running.is_empty(), "no disk has answered yet");
        assert_eq!(state.down, Vec::from_iter(NodeId::new(2)));
    }
}
