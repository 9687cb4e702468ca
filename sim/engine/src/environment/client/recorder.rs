//! Generates client requests, records the responses, and checks the resulting history.
//!
//! The simulator and its clients treat requests and responses as opaque bytes. Only the
//! [`Recorder`] interprets them, so no other code depends on the [`Workload`].

use std::{any::Any, fmt, hash::Hash, rc::Rc, sync::Arc};

use litemap::LiteMap;
use wavetank_process::RequestId;

use bytes::Bytes;
use linearizability::{
    Effect, Ending, EventKind, EventNumber, History, Online, OperationId, OutcomeCounts, Progress,
    RecordError, Specification as _, Verdict, Violation,
};
use wavetank_process::{ClientId, StateHasher, raft_core::NodeId};

use super::{Retries, Turn, Workload, anomaly, answers};
use crate::environment::{
    kv::{Command, Reply},
    shared::Fork,
    time::{Span, Time},
};

/// Why a history is not linearizable.
#[derive(Clone, Debug)]
pub struct Explanation {
    pub message: String,
    /// The operations that the message names.
    pub operations: Box<[RequestId]>,
}

/// Generates client requests, records the responses, and checks the resulting history.
pub trait Recorder {
    /// Generates a client's next request.
    fn choose(&mut self, turn: &mut Turn<'_>) -> Bytes;

    /// Records that a client has started an operation with the given request.
    ///
    /// # Panics
    /// Panics if the request is not valid for the state machine. See [`request`](Self::request).
    fn invoke(&mut self, client: ClientId, request: &[u8], now: Time) -> OperationId;

    /// Records the response to an operation. A response that cannot be decoded is recorded as
    /// unreadable, which is always a violation.
    fn complete(&mut self, operation: OperationId, answer: &[u8], now: Time);

    /// Returns what clients do when a request times out.
    fn retries(&self) -> Retries {
        Retries::Deduplicated
    }

    /// Records that a request was sent again although an earlier attempt may have taken effect.
    fn resend(&mut self, _operation: OperationId) {}

    /// Records that an operation had no effect, and never will.
    fn fail(&mut self, operation: OperationId);

    /// Records that the client has stopped waiting for a response.
    fn abandon(&mut self, operation: OperationId);

    /// Returns whether an operation that did not complete is known to have had no effect. Returns
    /// `None` unless the client has stopped waiting for the response.
    fn was_refused(&self, operation: OperationId) -> Option<bool>;

    /// Returns the number of operations with each outcome.
    fn outcomes(&self) -> OutcomeCounts;

    /// Checks the responses recorded since the previous call. Returns an explanation if one of them
    /// is a violation.
    fn judge(&mut self) -> Option<Explanation>;

    /// Allows explanations to be omitted from now on, so that [`judge`](Self::judge) can return as
    /// soon as it detects a violation.
    fn be_brief(&mut self) {}

    /// Keeps the keys that a service's clients choose apart from those of the service's own operations.
    fn prefix_keys(&mut self) {}

    /// Returns a copy with the same recorded history, or `None` if copying is not supported.
    fn fork(&self) -> Option<Box<dyn Recorder>> {
        None
    }

    /// Returns a recorder with an empty history that checks responses in the same way. It is used to
    /// check the history without the refused attempts. With `None`, only logs can show a wrong refusal.
    fn blank(&self) -> Option<Box<dyn Recorder>> {
        None
    }

    /// Returns a function that makes recorders like this one, for trials. Without it, the rules that depend on a
    /// feature only warn, unless they are declared or enforced.
    fn factory(&self) -> Option<MakeRecorder> {
        None
    }

    /// Tells the workloads apart, since the results of trials may depend on them.
    fn workload(&self) -> &'static str {
        std::any::type_name::<Self>()
    }

    /// Returns `true` if the request is known never to change the state.
    fn is_read(&self, request: &[u8]) -> bool {
        matches!(self.command(request), Some(Command::Get { .. } | Command::GetAll { .. }))
    }

    /// Feeds all state that determines whether future responses are violations into the hasher, for
    /// model checking. Returns `false` if this is not supported, which is the
    /// default.
    fn hash_state(&self, state: &mut StateHasher) -> bool {
        _ = state;
        false
    }

    /// Returns the number of responses checked, and the number of those that could have been
    /// incorrect.
    fn judged(&self) -> (u64, u64);

    /// Returns the verdict for the whole history.
    fn verdict(&self) -> Verdict;

    /// Explains a violation. Operations use the same names as in traces, so `c1 #5` is the fifth
    /// operation of client c1.
    fn explain(&self, violation: &Violation) -> Explanation;

    /// Exports the history in the format of `wavetank check`. Returns `None` if that command does
    /// not support these operations.
    fn write(&self) -> Option<String>;

    /// Renders a request in human-readable form.
    ///
    /// # Errors
    /// Returns an error if the bytes are not a valid request.
    fn request(&self, request: &[u8]) -> Result<String, String>;

    /// Decodes the request as a [key-value store](crate::kv) command, if it is one.
    fn command(&self, request: &[u8]) -> Option<Command>;

    /// Renders a response in human-readable form.
    ///
    /// # Errors
    /// Returns an error if the bytes are not a valid response.
    fn answer(&self, answer: &[u8]) -> Result<String, String>;

    /// Parses a request from its [human-readable form](Self::request) or from its hex-encoded
    /// bytes.
    ///
    /// # Errors
    /// Returns an error if the string is not a valid request.
    fn parse(&self, text: &str) -> Result<Bytes, String>;

    /// Returns `true` if clients have had a successful operation, so that the run has tested something.
    fn has_served(&self) -> bool {
        0 < self.outcomes().completed
    }

    /// Returns how long a client waits for an answer to this operation, if that is longer than usual.
    fn patience(&self, _operation: OperationId) -> Option<Span> {
        None
    }

    /// Returns the back-off that a client adds to its usual pause after its latest answer.
    fn back_off(&self, _client: ClientId) -> Span {
        Span::ZERO
    }

    /// Says which answers a client's latest request can get, if this text is none of them. `None` if it is one, or
    /// if that is not known.
    fn other_answers(&self, _client: ClientId, _text: &str) -> Option<String> {
        None
    }

    /// Is called when the probers of a service are stopped. New ones may replace them.
    fn retire_probers(&mut self) {}

    /// Returns `true` if this run leaves out the service's operation with this name.
    fn omits(&self, _operation: &str) -> bool {
        false
    }

    /// Returns the [symptom](crate::checks::FailureCause::symptom) of the violation that was just found.
    fn symptom(&self) -> Option<&'static str> {
        None
    }

    /// Describes the violation that was just found, if it is a read of one key.
    fn missed_write(&self) -> Option<anomaly::MissedWrite> {
        None
    }

    /// Returns the kind of anomaly, for a violation that has no [other symptom](Self::symptom).
    fn anomaly(&self) -> Option<&'static str> {
        None
    }

    /// Returns counters of the workload, which are reported with the coverage points.
    fn counters(&self) -> Vec<(&'static str, u64)> {
        Vec::new()
    }

    /// Returns the number of writes that a service has acknowledged.
    fn acknowledged_writes(&self) -> u64 {
        0
    }

    /// Returns what the clients that probe a recovered service have not seen yet. Each of them is
    /// given with its server.
    fn unsettled(&self, _probers: &[(ClientId, NodeId)]) -> Option<Unsettled> {
        None
    }

    /// Returns about how many keys each of this many probers has to read.
    fn keys_per_prober(&self, _probers: u64) -> u64 {
        0
    }
}

/// The reason why a service has not recovered.
#[derive(Debug)]
pub struct Unsettled {
    /// See [`FailureCause::kind`](crate::checks::FailureCause::kind).
    pub kind: &'static str,
    pub servers: Vec<NodeId>,
    pub words: String,
}

impl Unsettled {
    pub const CLIENT_NOT_SERVED: &str = "client-not-served";
    /// A service that had recovered does not serve without one of its servers.
    pub const NO_FAILOVER: &str = "no-failover";
    pub const MEMBER_DOES_NOT_SERVE: &str = "member-does-not-serve";
    pub const NO_STATUS: &str = "no-status";
}

impl Fork for dyn Recorder {
    fn fork(&self) -> Option<Rc<Self>> {
        Recorder::fork(self).map(Rc::from)
    }
}

/// A factory that creates a recorder for each run.
pub type MakeRecorder = Arc<dyn Fn() -> Box<dyn Recorder> + Send + Sync>;

/// Creates a recorder for clients that use the given workload.
pub fn recorder<W: Workload>(workload: W) -> Box<dyn Recorder> {
    Box::new(Recorded::new(workload))
}

pub(super) struct Recorded<W: Workload> {
    workload: W,
    /// The workloads: every client has its own copy.
    clients: LiteMap<ClientId, W>,
    pub(super) history: History<W::Input, W::Output>,
    /// Checks the history while it is recorded.
    online: Online<W::Specification>,
    /// See [`Recorder::be_brief`].
    is_brief: bool,
    /// Whether the workloads see the responses. A [blank](Recorder::blank) recorder only repeats them.
    learns: bool,
    /// The requests that may have been applied twice.
    resent: Vec<Resent>,
    /// The event at which [`Recorder::judge`] has found a violation.
    first_bad: Option<EventNumber>,
}

/// A request that was sent again although an earlier attempt may have taken effect.
#[derive(Clone, Copy)]
struct Resent {
    operation: OperationId,
    /// How many events the history had at that time.
    after: usize,
}

/// Something that the history does not show, and that may explain a violation.
#[derive(Clone, Copy)]
enum Suspicion {
    /// This operation was refused, but has taken effect.
    WronglyRefused(OperationId),
    AppliedTwice(Resent),
}

/// How many of the latest refusals are tried as the reason for a violation.
const TRIED_REFUSALS: usize = 8;

/// The same for retries. Impatient clients retry most of their requests.
const TRIED_RETRIES: usize = 64;

/// The client to which the second effect of a retried request is attributed. No other has this id.
const RETRYING_CLIENT: linearizability::ClientId = linearizability::ClientId(u64::MAX);

impl<W: Workload> Recorded<W> {
    pub(super) fn new(workload: W) -> Self {
        Self {
            online: Online::new(workload.specification(), workload.budget()),
            history: History::default(),
            clients: LiteMap::new(),
            is_brief: false,
            learns: true,
            resent: Vec::new(),
            first_bad: None,
            workload,
        }
    }

    fn client(&mut self, client: ClientId) -> &mut W {
        self.clients.entry(client).or_insert_with(|| self.workload.clone())
    }

    /// What explains a violation. No proof names it, since the checker assumes that a refused operation never
    /// happened, and that any other happened at most once.
    fn suspicion(&self, violation: &Violation) -> Option<Suspicion> {
        let events =
            self.history.events().get(..violation.first_bad.0 as usize).filter(|_| !self.is_brief)?;
        let refused = events.iter().rev().filter(|event| event.kind == EventKind::Fail);
        let refused = refused.map(|event| Suspicion::WronglyRefused(event.operation)).take(TRIED_REFUSALS);
        refused
            .chain(self.suspect_retries(events.len()))
            .find(|suspicion| self.explains(*suspicion, events.len()))
    }

    /// The latest retries among the first events of the history.
    fn suspect_retries(&self, events: usize) -> impl Iterator<Item = Suspicion> {
        let resent = self.resent.iter().rev().filter(move |resent| resent.after < events);
        resent.copied().map(Suspicion::AppliedTwice).take(TRIED_RETRIES)
    }

    /// Whether the first events of the history are linearizable if a suspicion is right.
    fn explains(&self, suspicion: Suspicion, events: usize) -> bool {
        let operation = |id| self.history.operation(id).expect("its event is there");
        let mut history = History::default();
        // An added operation shifts the ids of all later ones.
        let mut ids = Vec::new();
        for (place, event) in self.history.events()[..events].iter().enumerate() {
            if let Suspicion::AppliedTwice(resent) = suspicion
                && resent.after == place
            {
                let input = operation(resent.operation).input.clone();
                let again = recorded(history.invoke(RETRYING_CLIENT, input, 0));
                recorded(history.abandon(again));
            }
            let linearizability::Operation { client, input, ending, .. } = operation(event.operation);
            if event.kind == EventKind::Invoke {
                ids.push(recorded(history.invoke(*client, input.clone(), 0)));
                continue;
            }
            let id = ids[event.operation.0 as usize - 1];
            let is_suspect =
                matches!(suspicion, Suspicion::WronglyRefused(other) if other == event.operation);
            recorded(match ending {
                Ending::Completed { output, .. } => history.complete(id, output.clone(), 0),
                Ending::Failed { .. } if !is_suspect => history.fail(id),
                _ => history.abandon(id),
            });
        }
        let mut online = Online::new(self.workload.specification(), self.workload.budget());
        online.be_brief();
        matches!(online.advance(&history), Progress::Explained)
    }
}

impl<W: Workload> Recorder for Recorded<W> {
    fn choose(&mut self, turn: &mut Turn<'_>) -> Bytes {
        W::encode(&self.client(turn.client).next(turn))
    }

    fn invoke(&mut self, client: ClientId, request: &[u8], now: Time) -> OperationId {
        let input =
            W::decode_input(request).unwrap_or_else(|error| panic!("invalid client request: {error}"));
        recorded(self.history.invoke(linearizability::ClientId(client.0), input, now.0))
    }

    fn complete(&mut self, operation: OperationId, answer: &[u8], now: Time) {
        let output = W::decode_output(answer).unwrap_or_else(|_| W::unreadable());
        if let Some(asked) = self.history.operation(operation).filter(|_| self.learns) {
            let workload =
                self.clients.entry(ClientId(asked.client.0)).or_insert_with(|| self.workload.clone());
            workload.learn(&asked.input, &output);
        }
        recorded(self.history.complete(operation, output, now.0));
    }

    fn retries(&self) -> Retries {
        self.workload.retries()
    }

    fn resend(&mut self, operation: OperationId) {
        if self.retries() == Retries::MayApplyTwice {
            self.resent.push(Resent { operation, after: self.history.events().len() });
        }
    }

    fn fail(&mut self, operation: OperationId) {
        recorded(self.history.fail(operation));
    }

    fn abandon(&mut self, operation: OperationId) {
        recorded(self.history.abandon(operation));
    }

    fn was_refused(&self, operation: OperationId) -> Option<bool> {
        match self.history.operation(operation)?.ending {
            Ending::Failed { .. } => Some(true),
            Ending::Abandoned { .. } => Some(false),
            Ending::Open | Ending::Completed { .. } => None,
        }
    }

    fn outcomes(&self) -> OutcomeCounts {
        self.history.counts()
    }

    fn judge(&mut self) -> Option<Explanation> {
        match self.online.advance(&self.history) {
            Progress::Explained | Progress::Unknown(_) => None,
            Progress::Violation(violation) => {
                let violation = violation.clone();
                self.first_bad = Some(violation.first_bad);
                Some(self.explain(&violation))
            }
        }
    }

    fn missed_write(&self) -> Option<anomaly::MissedWrite> {
        let history = (&self.history as &dyn Any).downcast_ref::<History<Command, Reply>>()?;
        let last = history.events().get(..self.first_bad?.0 as usize)?.last()?;
        anomaly::MissedWrite::of(history, history.operation(last.operation)?)
    }

    fn anomaly(&self) -> Option<&'static str> {
        // Only the verdict for the whole history may have found the violation.
        let first_bad = self.first_bad.or_else(|| match self.verdict() {
            Verdict::Violation(violation) => Some(violation.first_bad),
            _ => None,
        });
        let events = self.history.events().get(..first_bad?.0 as usize)?;
        let last = events.last()?;
        if last.kind == EventKind::Fail {
            return Some(anomaly::REFUSED_WRITE_SEEN);
        }
        if self.suspect_retries(events.len()).any(|retry| self.explains(retry, events.len())) {
            return Some(anomaly::APPLIED_TWICE);
        }
        if let Some(history) = (&self.history as &dyn Any).downcast_ref::<History<Command, Reply>>()
            && let Some(anomaly) = anomaly::of_key_value(history, history.operation(last.operation)?)
        {
            return Some(anomaly);
        }
        let effect = self.workload.specification().effect(&self.history.operation(last.operation)?.input);
        Some(if effect == Effect::Read { anomaly::WRONG_READ } else { anomaly::WRONG_WRITE_RESULT })
    }

    fn be_brief(&mut self) {
        self.is_brief = true;
        self.online.be_brief();
    }

    fn fork(&self) -> Option<Box<dyn Recorder>> {
        let (workload, history) = (self.workload.clone(), self.history.clone());
        let online = self.online.again(workload.specification(), &history);
        Some(Box::new(Self {
            workload,
            clients: self.clients.clone(),
            history,
            online,
            resent: self.resent.clone(),
            ..*self
        }))
    }

    fn blank(&self) -> Option<Box<dyn Recorder>> {
        Some(Box::new(Self { learns: false, ..Self::new(self.workload.clone()) }))
    }

    fn factory(&self) -> Option<MakeRecorder> {
        let workload = self.workload.clone();
        Some(Arc::new(move || recorder(workload.clone())))
    }

    fn is_read(&self, request: &[u8]) -> bool {
        W::decode_input(request)
            .is_ok_and(|input| self.workload.specification().effect(&input) == Effect::Read)
    }

    fn hash_state(&self, state: &mut StateHasher) -> bool {
        for operation in self.history.operations() {
            let linearizability::Operation { client, input, invoked, ending, .. } = operation;
            let output = if let Ending::Completed { output, .. } = ending { Some(output) } else { None };
            (client, input, invoked, ending.event(), output).hash(state);
        }
        true
    }

    fn judged(&self) -> (u64, u64) {
        (self.online.answers(), self.online.telling_answers())
    }

    fn verdict(&self) -> Verdict {
        self.online.report(&self.history).verdict
    }

    fn explain(&self, violation: &Violation) -> Explanation {
        explain(&self.history, violation, self.suspicion(violation))
    }

    fn write(&self) -> Option<String> {
        W::write_history(&self.history)
    }

    fn request(&self, request: &[u8]) -> Result<String, String> {
        let input = W::decode_input(request)?;
        self.workload.validate(&input).map(|()| input.to_string())
    }

    fn command(&self, request: &[u8]) -> Option<Command> {
        let input = W::decode_input(request).ok()?;
        (&input as &dyn Any).downcast_ref().cloned()
    }

    fn answer(&self, answer: &[u8]) -> Result<String, String> {
        W::decode_output(answer).map(|output| output.to_string())
    }

    fn other_answers(&self, client: ClientId, text: &str) -> Option<String> {
        answers::other_than((&self.history as &dyn Any).downcast_ref()?, client, text)
    }

    fn parse(&self, text: &str) -> Result<Bytes, String> {
        W::parse(text).map(|input| W::encode(&input))
    }
}

/// Recording never fails, because a client has one operation open at a time, and ends each
/// operation that it has begun.
fn recorded<T>(result: Result<T, RecordError>) -> T {
    result.unwrap_or_else(|error| panic!("a client event is inconsistent with the history: {error}"))
}

fn explain<I: fmt::Display, O: fmt::Display>(
    history: &History<I, O>,
    violation: &Violation,
    suspicion: Option<Suspicion>,
) -> Explanation {
    let mut operations = Vec::new();
    let mut told = |operation: &linearizability::Operation<I, O>| {
        let linearizability::Operation { id, client, input, ending, .. } = operation;
        let number =
            history.operations().iter().filter(|other| other.client == *client && other.id <= *id).count();
        operations.push(RequestId { client: ClientId(client.0), sequence: number as u64 });
        let ending = match ending {
            Ending::Completed { event, output, .. } if *event <= violation.first_bad => {
                format!("received `{output}`")
            }
            Ending::Failed { event } if *event <= violation.first_bad => "was refused".to_owned(),
            _ => "has no response yet".to_owned(),
        };
        format!("c{} #{number} sent `{input}` and {ending}", client.0)
    };
    let last = history.events().get(violation.first_bad.0 as usize - 1);
    let last = last.and_then(|event| history.operation(event.operation)).map(&mut told);
    let last = last.unwrap_or_else(|| "an operation returned an impossible result".to_owned());
    let proof = violation.core.iter().filter_map(|id| history.operation(*id));
    let proof = proof.map(|operation| format!("\n  {}", told(operation))).collect::<String>();
    let these = if proof.is_empty() {
        ""
    } else {
        "\nthese operations prove the violation, regardless of what the others did:"
    };
    let keys = violation.keys.join(", ");
    let mut suspect = |id| history.operation(id).map(&mut told).unwrap_or_default();
    let cause = match suspicion {
        None => String::new(),
        Some(Suspicion::WronglyRefused(id)) => {
            format!("\n{}, but it seems to have taken effect", suspect(id))
        }
        Some(Suspicion::AppliedTwice(Resent { operation, .. })) => format!(
            "\n{}. It was retried after a timeout. If it has taken effect twice, that explains the \
             violation\nhint: client sessions prevent that. If your clients never resend a request that \
             has timed out, use `Commands::without_retries`",
            suspect(operation)
        ),
    };
    let message =
        format!("{last}, which no order of the operations on {keys} can explain{these}{proof}{cause}");
    Explanation { message, operations: operations.into() }
}
