//! Calls between servers. Every call is two messages in the simulator, and each of them may be late,
//! lost or duplicated.

use std::{
    collections::BTreeMap,
    fmt,
    marker::PhantomData,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;
use tokio::sync::oneshot;
use wavetank_process::{
    Description, Output, Promise, fs, message,
    raft_core::{LogIndex, NodeId, Term},
};

/// A message: a call, or the answer to one.
#[derive(Serialize, Deserialize)]
pub(crate) struct Message {
    /// The number of the call.
    pub(crate) call: u64,
    pub(crate) is_answer: bool,
    pub(crate) kind: String,
    pub(crate) term: u64,
    /// The candidate that gets the vote.
    vote: Option<u64>,
    /// The last of the leader's entries that the sender has.
    holds: Option<u64>,
    /// A call in the encoding of [`message`], or an answer in JSON, whose type only the caller knows.
    pub(crate) body: Vec<u8>,
}

impl Message {
    pub(crate) fn describe(&self) -> Description {
        let vote = self.vote.and_then(NodeId::new).map(|candidate| Promise::Vote { candidate });
        let holds = self.holds.map(|index| Promise::Holds { index: LogIndex(index) });
        Description {
            kind: message::kind(&self.kind),
            term: Term(self.term),
            promise: vote.or(holds).unwrap_or(Promise::None),
        }
    }

    /// Renders the message as one line. `C` is the type of all calls.
    pub(crate) fn render<C: Serialize + DeserializeOwned>(
        &self,
        command: &dyn Fn(&[u8]) -> String,
    ) -> String {
        let body = match self.is_answer {
            true => serde_json::from_slice(&self.body).ok(),
            false => message::decode::<C>(&self.body).ok().and_then(|call| serde_json::to_value(call).ok()),
        };
        // The name of the variant says the same as the kind.
        let body = match body {
            Some(Value::Object(variant)) if !self.is_answer => variant.into_values().next(),
            body => body,
        };
        format!("{} {}", self.kind, message::render_value(&body.unwrap_or_default(), command))
    }
}

/// Locks a mutex, even if its last holder has panicked.
pub(crate) fn lock<T: ?Sized>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The answer to a call.
#[derive(Debug)]
pub struct Answer {
    term: u64,
    promise: Promise,
    body: Vec<u8>,
}

impl Answer {
    /// Answers with `response`, whose sender is in this term. Its promise is a vote, or which entries
    /// of the leader the sender has: see [`Promise`]. A promise with an earlier term than that of the
    /// call counts for the term of the call.
    ///
    /// # Panics
    /// When `response` has no form in JSON.
    pub fn new(response: &impl Serialize, term: u64, promise: Promise) -> Self {
        let body = serde_json::to_vec(response);
        Self {
            term,
            promise,
            body: body.unwrap_or_else(|error| panic!("this answer cannot be written: {error}")),
        }
    }
}

/// A call was not answered in time.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Unanswered;

impl fmt::Display for Unanswered {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the call was not answered in time")
    }
}

impl std::error::Error for Unanswered {}

/// The outputs of a server's tasks, and the calls that wait for answers.
#[derive(Default)]
struct Wire {
    /// Each output with the number of operations on files that came before it.
    outputs: Vec<(u64, Output)>,
    waiting: BTreeMap<u64, oneshot::Sender<Vec<u8>>>,
    last_call: u64,
}

/// Connects a server to the others. `C` is the type of all calls.
pub struct Network<C> {
    server: NodeId,
    limit: Duration,
    wire: Arc<Mutex<Wire>>,
    calls: PhantomData<fn(C)>,
}

impl<C> fmt::Debug for Network<C> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "the network of {}", self.server)
    }
}

impl<C> Clone for Network<C> {
    fn clone(&self) -> Self {
        Self { wire: Arc::clone(&self.wire), ..*self }
    }
}

impl<C: Serialize> Network<C> {
    /// Calls a server, and waits for its answer, at most an election timeout. If your Raft has a
    /// shorter timeout of its own, that one applies.
    ///
    /// `kind` is the name of the call in traces. [`Description::kind`] lists those that checks know,
    /// such as `RequestVote` and `AppendEntries`. `term` is the caller's term.
    ///
    /// # Errors
    /// When there is no answer in time: the call, the answer or the server is lost.
    ///
    /// # Panics
    /// When the answer has another type than `R`, or `to` is 0.
    pub async fn call<R: DeserializeOwned>(
        &self,
        to: u64,
        kind: &str,
        term: u64,
        call: &C,
    ) -> Result<R, Unanswered> {
        let (answer, answered) = oneshot::channel();
        let number = {
            let mut wire = lock(&self.wire);
            wire.last_call += 1;
            wire.waiting.retain(|_, caller| !caller.is_closed());
            let number = wire.last_call;
            wire.waiting.insert(number, answer);
            number
        };
        // A candidate has voted for itself.
        let vote = (kind == "RequestVote").then(|| self.server.number());
        let body = message::encode(call).to_vec();
        let (kind, is_answer, holds) = (kind.to_owned(), false, None);
        self.send(to, &Message { call: number, is_answer, kind, term, vote, holds, body });
        let answer = tokio::time::timeout(self.limit, answered).await;
        let answer = answer.ok().and_then(Result::ok).ok_or(Unanswered)?;
        Ok(serde_json::from_slice(&answer)
            .unwrap_or_else(|error| panic!("this call has another answer: {error}")))
    }
}

impl<C> Network<C> {
    /// Creates the network of a server in one of its incarnations. Answers to calls of other
    /// incarnations are dropped.
    pub(crate) fn new(server: NodeId, incarnation: u64, limit: Duration) -> Self {
        let wire = Wire { last_call: incarnation << 32, ..Wire::default() };
        Self { server, limit, wire: Arc::new(Mutex::new(wire)), calls: PhantomData }
    }

    /// Ends the process for an external reason, such as a disk that fails.
    pub fn halt(&self, reason: impl fmt::Display) {
        self.emit(Output::Halt { reason: reason.to_string() });
    }

    /// Adds an output at this moment: after the operations on files that are already done, and
    /// before any later ones.
    pub(crate) fn emit(&self, output: Output) {
        lock(&self.wire).outputs.push((fs::simulated::count_operations(), output));
    }

    /// Takes the outputs since the last time.
    pub(crate) fn take_outputs(&self) -> Vec<(u64, Output)> {
        std::mem::take(&mut lock(&self.wire).outputs)
    }

    fn send(&self, to: u64, message: &Message) {
        let to = NodeId::new(to).expect("servers are numbered from 1");
        self.emit(Output::Send { to, bytes: message::encode(message) });
    }

    pub(crate) fn answer(&self, to: NodeId, call: &Message, answer: Answer) {
        let Answer { term, promise, body } = answer;
        let (vote, holds) = match promise {
            Promise::Vote { candidate } => (Some(candidate.number()), None),
            Promise::Holds { index } => (None, Some(index.0)),
            Promise::None => (None, None),
        };
        // A promise is made in the term of the call. Some Rafts answer with the term that they had
        // before the call: a correct caller only looks whether it is a later one.
        let term = if promise == Promise::None { term } else { term.max(call.term) };
        let kind = format!("{}Reply", call.kind);
        self.send(to.number(), &Message { call: call.call, is_answer: true, kind, term, vote, holds, body });
    }

    /// Passes an answer on to the task that waits for it. The task may have stopped waiting.
    pub(crate) fn answered(&self, message: Message) {
        if let Some(caller) = lock(&self.wire).waiting.remove(&message.call) {
            _ = caller.send(message.body);
        }
    }
}
