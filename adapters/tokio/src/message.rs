//! The messages exchanged by tokio-based servers: the Raft's own bytes, plus metadata for the
//! checks.

use std::fmt;

use bytes::Bytes;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;
use wavetank_process::{
    Description, MessageKind, Promise, message,
    raft_core::{LogIndex, NodeId, Term},
};

/// The metadata that the checks read from a message: its kind, its term and its [promise](Promise).
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Tag {
    pub(crate) kind: String,
    pub(crate) term: u64,
    /// The candidate that gets the vote.
    vote: Option<u64>,
    /// The last of the leader's entries that the sender has.
    holds: Option<u64>,
}

impl Tag {
    /// Creates a tag for a message that makes no promise. `kind` is the message's name in traces;
    /// [`Description::kind`] lists the kinds that the checks recognize. `term` is the sender's
    /// term, or 0 if the message has no term.
    pub fn new(kind: &str, term: u64) -> Self {
        Self { kind: kind.to_owned(), term, vote: None, holds: None }
    }

    /// Marks the message as granting the sender's vote to `candidate`, if it is `Some`.
    #[must_use]
    pub fn votes_for(self, candidate: Option<u64>) -> Self {
        Self { vote: candidate, ..self }
    }

    /// Marks the message as acknowledging the leader's log up to `index`, if it is `Some`.
    #[must_use]
    pub fn holds(self, index: Option<u64>) -> Self {
        Self { holds: index, ..self }
    }

    /// Marks the message as making the given promise.
    #[must_use]
    pub fn promising(self, promise: Promise) -> Self {
        match promise {
            Promise::Vote { candidate } => self.votes_for(Some(candidate.number())),
            Promise::Holds { index } => self.holds(Some(index.0)),
            Promise::None => self,
        }
    }

    /// A candidate has voted for itself.
    pub(crate) fn sent_by(self, sender: NodeId) -> Self {
        if MessageKind::of(&self.kind) == MessageKind::RequestVote {
            self.votes_for(Some(sender.number()))
        } else {
            self
        }
    }

    /// A promise is made in the term of the call. Some Rafts answer with the term that they had before
    /// the call: a correct caller only looks whether it is a later one.
    pub(crate) fn answering(self, call: &Self) -> Self {
        let promises = self.vote.is_some() || self.holds.is_some();
        if promises { Self { term: self.term.max(call.term), ..self } } else { self }
    }

    /// The kind and the term.
    pub(crate) fn heading(&self) -> String {
        format!("{} {}", self.kind, Term(self.term))
    }

    pub(crate) fn describe(&self) -> Description {
        let vote = self.vote.and_then(NodeId::new).map(|candidate| Promise::Vote { candidate });
        let holds = self.holds.map(|index| Promise::Holds { index: LogIndex(index) });
        Description {
            kind: message::kind(&self.kind),
            term: Term(self.term),
            promise: vote.or(holds).unwrap_or(Promise::None),
        }
    }
}

impl fmt::Display for Tag {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.heading())?;
        match self.describe().promise {
            Promise::Vote { candidate } => write!(f, " votes {candidate}"),
            Promise::Holds { index } => write!(f, " holds {index}"),
            Promise::None => Ok(()),
        }
    }
}

#[derive(Serialize, Deserialize)]
pub(crate) struct Message {
    /// The number of the call or stream, among those of the server that has begun it.
    pub(crate) number: u64,
    pub(crate) way: MessageType,
    pub(crate) tag: Tag,
    /// In the encoding of [`message`]. An [answer](MessageType::Answer) is in JSON, because only the caller knows
    /// its type.
    pub(crate) body: Bytes,
}

/// How a message travels. The hashes of runs depend on the order of the variants.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) enum MessageType {
    Call,
    Answer,
    Single,
    Stream(Protocol, Part),
    GrpcCall,
    GrpcAnswer,
    /// The caller has given up.
    GrpcCancel,
    /// Asks whether the receiver can be reached. Its number is that of the sender's latest call or stream.
    GrpcProbe,
    /// Answers a probe, with its number. The body lists the calls whose handlers still run.
    GrpcRunning,
}

/// What a stream carries.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Protocol {
    /// The calls of the application.
    Calls,
    Grpc,
}

/// A message's place in a stream.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct Part {
    /// Whether the sender has opened the stream.
    pub(crate) is_of_opener: bool,
    /// Whether the sender has got a message of this stream. Then the receiver has known the stream.
    pub(crate) has_heard: bool,
    /// The sender's incarnation.
    pub(crate) incarnation: u64,
    /// How many items the sender has sent before.
    pub(crate) place: u64,
    pub(crate) signal: Signal,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Signal {
    Item,
    /// No more items follow.
    End,
    /// The sender is still there.
    Alive,
    /// The stream is broken.
    Reset,
}

impl Message {
    /// Whether the body belongs to gRPC.
    pub(crate) fn is_grpc(&self) -> bool {
        match self.way {
            MessageType::GrpcCall | MessageType::GrpcAnswer => true,
            MessageType::Stream(protocol, part) => protocol == Protocol::Grpc && part.signal == Signal::Item,
            MessageType::Call
            | MessageType::Answer
            | MessageType::Single
            | MessageType::GrpcCancel
            | MessageType::GrpcProbe
            | MessageType::GrpcRunning => false,
        }
    }

    /// The body, if it is one of the application's calls.
    pub(crate) fn call<C: DeserializeOwned>(&self) -> Option<C> {
        let is_call = match self.way {
            MessageType::Call | MessageType::Single => true,
            MessageType::Stream(protocol, part) => protocol == Protocol::Calls && part.signal == Signal::Item,
            _ => false,
        };
        is_call.then(|| message::decode(&self.body).ok()).flatten()
    }

    /// Renders the message as one line. `C` is the type of all calls.
    pub(crate) fn render<C: Serialize + DeserializeOwned>(
        &self,
        command: &dyn Fn(&[u8]) -> String,
    ) -> String {
        let body = match self.way {
            MessageType::Answer => serde_json::from_slice(&self.body).ok(),
            MessageType::GrpcCancel | MessageType::GrpcProbe | MessageType::GrpcRunning => {
                return self.tag.kind.clone();
            }
            MessageType::Stream(_, part) if part.signal != Signal::Item => return self.tag.kind.clone(),
            _ => match message::decode::<C>(&self.body).ok().and_then(|call| serde_json::to_value(call).ok())
            {
                // The name of the variant says the same as the kind.
                Some(Value::Object(variant)) if variant.len() == 1 => variant.into_values().next(),
                body => body,
            },
        };
        let body = body.unwrap_or_default();
        let heading = if is_encoded(&body) { self.tag.to_string() } else { self.tag.kind.clone() };
        format!("{heading} {}", message::render_value(&body, command))
    }
}

/// Whether a body is only bytes, which the Raft has encoded itself. The tag says all that a reader can use.
fn is_encoded(body: &Value) -> bool {
    match body {
        Value::Array(elements) => !elements.is_empty() && elements.iter().all(Value::is_u64),
        Value::Object(fields) => {
            let mut shown = fields.iter().filter(|(name, _)| !["from", "to"].contains(&name.as_str()));
            shown.next().is_some_and(|(_, only)| is_encoded(only)) && shown.next().is_none()
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_answer_of_bare_bytes_is_shown_with_its_tag() {
        let rendered = |body: &'static str| {
            let tag = Tag::new("AppendEntriesReply", 2).holds(Some(5));
            Message { number: 1, way: MessageType::Answer, tag, body: body.into() }
                .render::<()>(&|_| String::new())
        };
        assert_eq!(rendered("[2, 84]"), "AppendEntriesReply t2 holds 5 [2, 84]");
        assert_eq!(rendered(r#"{"from": 1, "data": [2]}"#), "AppendEntriesReply t2 holds 5 data [2]");
        assert_eq!(rendered(r#"{"index": 5, "term": 2}"#), "AppendEntriesReply index 5 term 2");
    }
}
