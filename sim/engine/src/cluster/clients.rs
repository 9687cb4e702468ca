//! Schedules the clients of a simulated cluster and handles their requests and responses.

use std::collections::VecDeque;

use bytes::Bytes;
use linearizability::OperationId;
use wavetank_process::{ClientId, Outcome, RequestId, raft_core::NodeId};
use xxhash_rust::xxh3::xxh3_64;

use super::{
    Cluster, Parcel,
    scheduler::{Scheduled, Timer},
};
use crate::checking::facts::InternalFact;
use crate::{
    cluster::{
        action::{Action, Applied, Effect, Impossible, possible},
        backdrop::Detail,
        event::What,
    },
    environment::{
        client::{Client, ClientOptions, Request},
        time::Span,
    },
};

/// A client, and when it acts next.
#[derive(Clone, Debug)]
pub(super) struct SimulatedClient {
    pub(super) client: Client,
    timer: Timer,
    /// Whether a request was refused only after most of an election timeout. Such a request was
    /// lost on its way through the cluster.
    pub(super) was_refused_late: bool,
    /// The positions of its [senders](ClientOptions::interval). The first has had no operation for the longest time.
    senders: VecDeque<usize>,
}

impl Cluster {
    /// Adds a client.
    pub(super) fn add_client(&mut self, options: ClientOptions) {
        let place = self.clients.len();
        let servers = self.world.view.contacts(&self.world);
        let client = Client::new(ClientId(place as u64 + 1), servers, options);
        self.clients.push(SimulatedClient {
            client,
            timer: Timer::default(),
            was_refused_late: false,
            senders: VecDeque::new(),
        });
        self.reschedule_client(place);
    }

    /// Returns the client at the given position.
    pub fn client(&self, place: usize) -> &Client {
        &self.clients[place].client
    }

    /// Keeps a client from beginning further operations. A recording needs no entry for this, because it
    /// lists each request.
    pub fn stop_client(&mut self, place: usize) {
        self.clients[place].client.stop();
    }

    /// The clients, in the order in which they were added.
    pub fn all_clients(&self) -> impl DoubleEndedIterator<Item = &Client> {
        self.clients.iter().map(|simulated| &simulated.client)
    }

    /// How many operations of all clients have been acknowledged.
    pub fn acknowledged_operations(&self) -> u64 {
        self.all_clients().map(|client| client.counts().acknowledged).sum()
    }

    /// Returns the number of clients.
    pub fn clients(&self) -> usize {
        self.clients.len()
    }

    /// How many of the clients were added to [send](ClientOptions::interval) the requests of another one.
    pub fn senders(&self) -> usize {
        self.clients.iter().map(|simulated| simulated.senders.len()).sum()
    }

    /// The position of a client.
    pub fn find_client(&self, client: ClientId) -> Result<usize, Impossible> {
        let place = usize::try_from(client.0).ok().and_then(|number| number.checked_sub(1));
        place.filter(|place| *place < self.clients.len()).ok_or(Impossible::NoSuch(client.into()))
    }

    /// Makes a client send a command to one server. The client does not retry by itself.
    pub(super) fn ask(&mut self, client: ClientId, command: &Bytes, to: NodeId) -> Applied {
        let place = self.find_client(client)?;
        self.server_mut(to)?;
        self.world.recorder.request(command).map_err(Impossible::NoCommand)?;
        let open = self.open_operation(place);
        let sender = &mut self.clients[place].client;
        let request = sender.submit(self.world.now(), command.clone(), to, &mut *self.world.recorder);
        self.send_request(true, request);
        if open.and_then(|open| self.world.recorder.was_refused(open)) == Some(false) {
            self.world.annotate(Detail::Superseded { client });
        }
        self.reschedule_client(place);
        Ok(Effect::Done)
    }

    /// Lets a client choose a read or a write. In other workloads than the key-value store, it may be any
    /// operation.
    pub fn choose_operation(&mut self, place: usize, is_read: bool) -> Bytes {
        self.clients[place].client.choose(is_read, &mut self.world.choices, &mut *self.world.recorder)
    }

    /// Lets a client begin its next operation now, and delivers the request immediately. If none is idle, the
    /// one that would retry first gives up its operation. Returns `None` if the request is lost.
    pub fn ask_early(&mut self, to: NodeId, is_read: bool, patience: Span) -> Option<()> {
        let active = (0..self.clients()).filter(|place| !self.client(*place).is_done());
        let place = active.min_by_key(|at| (!self.client(*at).is_idle(), self.client(*at).deadline()))?;
        let command = self.choose_operation(place, is_read);
        self.apply(Action::Ask { client: self.client(place).id(), command, to }).ok()?;
        self.clients[place].client.retry_from(self.world.now() + patience);
        self.reschedule_client(place);
        let sent = self.just_sent().next()?.id;
        self.apply(Action::Deliver(sent)).ok().map(drop)
    }

    /// Makes a client send its open request once more.
    pub(super) fn retry(&mut self, client: ClientId, to: NodeId) -> Applied {
        let place = self.find_client(client)?;
        self.server_mut(to)?;
        let client = &mut self.clients[place].client;
        possible(client.may_resend(&*self.world.recorder), Impossible::NoRetries)?;
        client.note_resending(&mut *self.world.recorder);
        let request = client.resend(to).ok_or(Impossible::NothingOpen)?;
        self.send_request(false, request);
        self.reschedule_client(place);
        Ok(Effect::Done)
    }

    /// Makes a client stop waiting for an answer.
    pub(super) fn time_out_client(&mut self, client: ClientId) -> Applied {
        let place = self.find_client(client)?;
        let open = self.open_operation(place).ok_or(Impossible::NothingOpen)?;
        self.clients[place].client.time_out(&mut *self.world.recorder);
        self.note_timeout(place, Some(open));
        Ok(Effect::Done)
    }

    fn send_request(&mut self, is_new: bool, Request { to, id, bytes }: Request) {
        let client = id.client;
        let action = || match is_new {
            true => Action::Ask { client, command: bytes.clone(), to },
            false => Action::Retry { client, to },
        };
        self.record(action);
        self.world.journal.extend_timeline(self.world.view.moment(&action, self));
        self.world.tell(to, InternalFact::Requested { id, bytes: &bytes, is_new });
        self.world.journal.count_event();
        self.world.journal.absorb([7, client.0, id.sequence, to.number(), xxh3_64(&bytes)]);
        self.world.send([client.into(), to.into()], Parcel::Request { id, bytes }, None, None);
    }

    /// A client's timer has fired. The client may have nothing to do.
    pub(super) fn client_acts(&mut self, place: usize) {
        let simulated = &mut self.clients[place];
        if !simulated.timer.fires(self.world.now()) {
            return;
        }
        if simulated.client.is_open_loop() {
            self.hand_out_operation(place);
            return self.reschedule_client(place);
        }
        // A server that joined after the client was created may have become the leader.
        simulated.client.learn_of(|| self.world.view.members(&self.world));
        let mut open = self.open_operation(place);
        while let Some(request) = self.clients[place].client.poll(
            self.world.now(),
            &mut self.world.choices,
            &mut *self.world.recorder,
        ) {
            self.note_timeout(place, open);
            let before = std::mem::replace(&mut open, self.open_operation(place));
            self.send_request(before != open, request);
        }
        self.note_timeout(place, open);
        self.reschedule_client(place);
    }

    /// Passes the due operation of an open-loop client to an idle sender, or to a new one.
    #[cold]
    fn hand_out_operation(&mut self, place: usize) {
        if !self.clients[place].client.take_due_operation(self.world.now()) {
            return;
        }
        let sender = match self.clients[place].senders.front() {
            Some(&oldest) if self.client(oldest).is_done() => {
                self.clients[place].senders.pop_front();
                oldest
            }
            _ => {
                let options = self.client(place).options_of_sender();
                self.record(|| Action::AddClient(options.clone()));
                self.add_client(options);
                self.clients.len() - 1
            }
        };
        self.clients[place].senders.push_back(sender);
        let leader = self.world.view.leader(&self.world);
        self.clients[sender].client.add_operation(leader);
        self.reschedule_client(sender);
    }

    /// A client receives an answer.
    pub(super) fn client_receives(&mut self, from: NodeId, id: RequestId, outcome: Outcome) {
        let Ok(place) = self.find_client(id.client) else { return };
        let digest = match &outcome {
            Outcome::Done(bytes) => xxh3_64(bytes),
            Outcome::Refused { leader } => leader.map_or(0, NodeId::number),
        };
        self.world.journal.absorb([8, id.client.0, id.sequence, digest]);
        let patience = self.election_timeout() / 10 * 9;
        let is_late =
            self.world.checker.answerable_since(id).is_some_and(|sent| sent + patience <= self.world.now());
        self.clients[place].was_refused_late |= is_late && matches!(outcome, Outcome::Refused { .. });
        let open = self.open_operation(place);
        self.clients[place].client.reply(
            self.world.now(),
            id,
            outcome.clone(),
            &mut self.world.choices,
            &mut *self.world.recorder,
        );
        let response = if let Outcome::Done(response) = &outcome { Some((id, response)) } else { None };
        self.world.check_history(response);
        match outcome {
            Outcome::Done(response) if open != self.open_operation(place) => {
                self.world.annotate(Detail::Answered { client: id.client, refused: false });
                self.world.tell(from, InternalFact::ResponseAccepted { id, response });
            }
            Outcome::Done(_) => (),
            Outcome::Refused { .. } => {
                self.world.annotate(Detail::Answered { client: id.client, refused: true });
            }
        }
        self.note_timeout(place, open);
        self.reschedule_client(place);
    }

    fn open_operation(&self, place: usize) -> Option<OperationId> {
        self.clients[place].client.open()
    }

    /// If a client has stopped waiting for the operation that was open before, records this.
    fn note_timeout(&mut self, place: usize, before: Option<OperationId>) {
        let Some(refused) = before.and_then(|before| self.world.recorder.was_refused(before)) else { return };
        let client = self.clients[place].client.id();
        self.record(|| Action::GiveUp(client));
        self.world.note(None, || What::GaveUp { client: client.into(), refused });
        self.world.check_history(None);
    }

    /// Forgets when a client acts next, because nothing is scheduled while a recording is played.
    pub(super) fn forget_client_timer(&mut self, place: usize) {
        self.clients[place].timer = Timer::default();
    }

    pub(super) fn reschedule_client(&mut self, place: usize) {
        let simulated = &mut self.clients[place];
        let Some(due) = simulated.client.deadline().map(|due| due.max(self.world.now())) else { return };
        simulated.timer.set(due, Scheduled::Client { client: place }, &mut self.world.scheduler);
    }
}
