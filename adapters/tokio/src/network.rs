//! Communication between servers, using calls, one-way messages or streams. The simulator may
//! delay, drop or duplicate any message.

use std::{fmt, marker::PhantomData, sync::Arc};

use serde::{Serialize, de::DeserializeOwned};
use wavetank_process::{HaltReason, Output, Promise, message, raft_core::NodeId};

use crate::{
    message::{Message, MessageType, Protocol, Signal, Tag},
    streams::{Broken, Inbox},
    wire::{Outlet, Unanswered, Wire, peer},
};

/// The response to a call.
#[derive(Debug)]
pub struct Answer {
    term: u64,
    promise: Promise,
    body: Vec<u8>,
}

impl Answer {
    /// Creates an answer from `response`. `term` is the sender's term. `promise` states the vote
    /// that the sender grants, or which of the leader's entries it holds (see [`Promise`]). If
    /// `term` is lower than the call's term, the promise applies to the call's term.
    ///
    /// # Panics
    /// Panics if `response` cannot be serialized as JSON.
    pub fn new(response: &impl Serialize, term: u64, promise: Promise) -> Self {
        let body = serde_json::to_vec(response);
        Self {
            term,
            promise,
            body: body.unwrap_or_else(|error| panic!("failed to serialize the answer: {error}")),
        }
    }

    pub(crate) fn send(self, wire: &Wire, to: NodeId, call: &Message) {
        let tag = Tag::new(&format!("{}Reply", call.tag.kind), self.term).promising(self.promise);
        wire.answer(to, call, tag, self.body.into());
    }
}

/// Connects a server to the others. `C` is the type of all calls and messages.
///
/// # Panics
/// Methods that take a destination panic if it is server 0.
pub struct Network<C> {
    wire: Arc<Wire>,
    calls: PhantomData<fn(C)>,
}

impl<C> fmt::Debug for Network<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the network of {}", self.wire.server)
    }
}

impl<C> Clone for Network<C> {
    fn clone(&self) -> Self {
        Self::new(&self.wire)
    }
}

impl<C> Network<C> {
    pub(crate) fn new(wire: &Arc<Wire>) -> Self {
        Self { wire: Arc::clone(wire), calls: PhantomData }
    }

    /// Halts the process because of an external problem, such as a disk failure.
    pub fn halt(&self, reason: impl fmt::Display) {
        self.wire.emit(Output::Halt { reason: HaltReason::Other(reason.to_string()) });
    }

    /// Reports that the server reached a coverage point. List your coverage points under `moments`
    /// in [`declare`](crate::Application::declare).
    pub fn reached(&self, moment: &'static str) {
        self.wire.emit(Output::Reached { branch: moment });
    }
}

impl<C: Serialize> Network<C> {
    /// Calls a server and waits up to one election timeout for its response. If your Raft has a
    /// shorter timeout of its own, the shorter one applies.
    ///
    /// `kind` and `term` have the same meaning as in [`Tag::new`].
    ///
    /// # Errors
    /// Returns an error if no response arrives in time, for example because the call or the
    /// response was lost, or the server is down.
    ///
    /// # Panics
    /// Panics if the response is not of type `R`.
    pub async fn call<R: DeserializeOwned>(
        &self,
        to: u64,
        kind: &str,
        term: u64,
        call: &C,
    ) -> Result<R, Unanswered> {
        let answer =
            self.wire.call(peer(to), MessageType::Call, Tag::new(kind, term), message::encode(call)).await?;
        Ok(serde_json::from_slice(&answer)
            .unwrap_or_else(|error| panic!("the answer to this call has an unexpected type: {error}")))
    }

    /// Sends a one-way message. The receiver handles it in [`answer`](crate::Application::answer).
    pub fn send(&self, to: u64, tag: Tag, message: &C) {
        self.wire.send(peer(to), tag, message::encode(message));
    }

    /// Opens a bidirectional stream. The other server handles it in
    /// [`accept`](crate::Application::accept).
    ///
    /// Each side receives the other's messages in order, without duplicates or gaps, unless the
    /// stream [breaks](Broken). A side reports the stream as broken half an election timeout after
    /// it detects a missing message, or two election timeouts after it last heard from its peer.
    pub fn open(&self, to: u64) -> (Sender<C>, Receiver<C>) {
        let (outlet, inbox) = self.wire.open(peer(to), Protocol::Calls);
        // The other side may be the first that has something to say.
        outlet.signal(Signal::Alive);
        ends(outlet, inbox)
    }
}

pub(crate) fn ends<C>(outlet: Outlet, inbox: Inbox) -> (Sender<C>, Receiver<C>) {
    (Sender { outlet, calls: PhantomData }, Receiver { inbox: Ok(inbox), calls: PhantomData })
}

/// The sending half of a [stream](Network::open). Dropping it tells the other side that no more
/// messages will follow.
pub struct Sender<C> {
    outlet: Outlet,
    calls: PhantomData<fn(C)>,
}

impl<C> fmt::Debug for Sender<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "a stream to {}", self.outlet.peer())
    }
}

impl<C: Serialize> Sender<C> {
    /// Returns the id of the server at the other end.
    pub fn peer(&self) -> u64 {
        self.outlet.peer().number()
    }

    /// Sends the next message immediately.
    ///
    /// # Errors
    /// Returns an error if the stream is known to be broken.
    pub fn send(&self, tag: Tag, message: &C) -> Result<(), Broken> {
        self.outlet.send(tag, message::encode(message))
    }
}

/// The receiving half of a [stream](Network::open).
#[derive(Debug)]
pub struct Receiver<C> {
    inbox: Result<Inbox, Broken>,
    calls: PhantomData<fn() -> C>,
}

impl<C: DeserializeOwned> Receiver<C> {
    /// Waits for the next message. Returns `None` once the stream has ended.
    ///
    /// # Errors
    /// Returns an error if the stream is broken.
    ///
    /// # Panics
    /// Panics if a serialized value of type `C` cannot be deserialized again.
    pub async fn receive(&mut self) -> Result<Option<C>, Broken> {
        let inbox = self.inbox.as_mut().map_err(|broken| *broken)?;
        let next = inbox.recv().await.transpose().inspect_err(|broken| self.inbox = Err(*broken))?;
        Ok(next.map(|bytes| message::decode(&bytes).unwrap_or_else(|reason| panic!("received an {reason}"))))
    }
}
