//! Handlers that read, list, write and delete keys, subject to the [conditions](crate::conditions)
//! in the request.

use std::{convert::Infallible, sync::Arc};

use axum::{
    body::Body,
    extract::{
        Path, Query, State,
        rejection::{PathRejection, QueryRejection},
    },
    http::{HeaderMap, StatusCode, header},
    response::{IntoResponse, Json, Response},
};
use futures_util::stream;
use serde::Deserialize;
use serde_json::json;
use tokio::time::Instant;
use wavetank_store::{Command, Condition, LIST_BYTES, Reply, Request, ServerRequest, other_request, tag};

use super::{MAX_KEY, Problem, TIMEOUT, content};
use crate::{
    conditions::{Conditions, Listed, entity_tag},
    dump::Lines,
    gateway::{Failure, Gateway},
};

/// The longest value, in bytes.
const MAX_VALUE: usize = 1 << 20;

/// The most keys in a list.
const LIST: u64 = 1_000;

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Reading {
    /// Whether the answer may be outdated: this member then reads its own store, without the
    /// others.
    #[serde(default)]
    stale: bool,
}

type KeyPath = Result<Path<String>, PathRejection>;

fn key_of(path: KeyPath) -> Result<String, Problem> {
    let bad = |error| Problem::bad(error, "use a UTF-8 key of at most 1,024 bytes");
    let Path(key) = path.map_err(|error| bad(error.body_text()))?;
    if key.len() <= MAX_KEY { Ok(key) } else { Err(bad(format!("the key is {} bytes long", key.len()))) }
}

fn parameters<T>(query: Result<Query<T>, QueryRejection>) -> Result<T, Problem> {
    let next = "GET /kv/KEY accepts stale=true; GET /kv accepts prefix, after and stale";
    query.map(|Query(query)| query).map_err(|error| Problem::bad(error.body_text(), next))
}

/// Reads from the cluster. If `stale` is set, reads from this member alone.
async fn query(gateway: &Gateway, request: Request, stale: bool) -> Result<Reply, Problem> {
    if !stale {
        return Ok(gateway.ask(&request, TIMEOUT).await?);
    }
    Ok(gateway.read_here(request).await?)
}

fn missing(key: &str) -> Problem {
    Problem::new(StatusCode::NOT_FOUND, format!("no value for {key:?}"), "create it with PUT /kv/KEY")
}

fn changed() -> Problem {
    let (error, next) = ("the precondition was not met", "GET the key and retry with its new ETag");
    Problem::new(StatusCode::PRECONDITION_FAILED, error, next)
}

pub(super) async fn read(
    State(gateway): State<Arc<Gateway>>,
    key: KeyPath,
    parameters_given: Result<Query<Reading>, QueryRejection>,
    headers: HeaderMap,
) -> Result<Response, Problem> {
    let (key, Reading { stale }) = (key_of(key)?, parameters(parameters_given)?);
    let request = Request::Command(Command::Get { key: key.clone() });
    let Reply::Value(Some(value)) = query(&gateway, request, stale).await? else {
        return Err(missing(&key));
    };
    let tag = tag(&key, &value);
    // A read changes nothing, so conditions that cannot be read are ignored.
    let conditions = Conditions::of(&headers).unwrap_or_default();
    let etag = [(header::ETAG, entity_tag(tag))];
    if !conditions.may_match(Some(tag)) {
        Err(changed())
    } else if !conditions.may_differ(Some(tag)) {
        Ok((StatusCode::NOT_MODIFIED, etag).into_response())
    } else {
        Ok((etag, value).into_response())
    }
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Listing {
    #[serde(default)]
    prefix: String,
    /// Lists only keys after this one.
    after: Option<String>,
    #[serde(default)]
    stale: bool,
}

pub(super) async fn list(
    State(gateway): State<Arc<Gateway>>,
    given: Result<Query<Listing>, QueryRejection>,
) -> Result<Response, Problem> {
    let Listing { prefix, after, stale } = parameters(given)?;
    let request = Request::Server(ServerRequest::List { prefix, after, most: LIST });
    let Reply::Values(values) = query(&gateway, request, stale).await? else {
        return Err(Failure::NoEffect("the store returned an unexpected reply type").into());
    };
    let bytes = values.iter().map(|(key, value)| key.len() + value.len()).sum::<usize>();
    let is_cut = values.len() as u64 == LIST || LIST_BYTES <= bytes;
    let more = if is_cut { values.keys().next_back() } else { None };
    Ok(Json(json!({ "values": values, "more_after": more })).into_response())
}

/// A dump of all keys and values, as they are at one moment.
pub(super) async fn dump(State(gateway): State<Arc<Gateway>>) -> Result<Response, Problem> {
    let lines = Lines::new(gateway.store(TIMEOUT).await?).map(Ok::<_, Infallible>);
    let body = Body::from_stream(stream::iter(lines));
    Ok(([(header::CONTENT_TYPE, "application/jsonl")], body).into_response())
}

/// What a client demands when it changes a key: conditions, and perhaps an idempotency key. However
/// often a request with this key is sent, it takes effect once.
type Preconditions = (Conditions, Option<String>);

/// Reads the headers of a request. Errors in them are reported before the content is read.
fn preconditions(headers: &HeaderMap) -> Result<Preconditions, Problem> {
    let once = headers.get("idempotency-key").map(|once| once.to_str().map(str::to_owned)).transpose();
    let once = once.map_err(|_| Problem::bad("the Idempotency-Key header is not valid text", "omit it"))?;
    if once.as_ref().is_some_and(|once| MAX_KEY < once.len()) {
        return Err(Problem::bad("the idempotency key is longer than 1,024 bytes", "use a shorter one"));
    }
    let next = "use an ETag from a GET response, including the quotes, or use *";
    Ok((Conditions::of(headers).map_err(|error| Problem::bad(error, next))?, once))
}

/// A change of one key that is under way.
struct Change<'g> {
    gateway: &'g Gateway,
    key: String,
    /// The new value. `None` to delete the key.
    value: Option<String>,
    preconditions: Preconditions,
    deadline: Instant,
}

/// The outcome of an attempt to change a key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Attempted {
    Done,
    /// A condition does not hold.
    ConditionFailed,
    /// Another request was made before with the same idempotency key.
    OtherRequest,
}

impl<'g> Change<'g> {
    fn new(gateway: &'g Gateway, key: String, value: Option<String>, preconditions: Preconditions) -> Self {
        Self { gateway, key, value, preconditions, deadline: Instant::now() + TIMEOUT }
    }

    /// Makes the change if its conditions hold. With an idempotency key it takes effect once.
    async fn execute(&self) -> Result<(), Problem> {
        let (Conditions { matches, differs }, once) = &self.preconditions;
        let outcome = match (matches, differs) {
            // The store can check the conditions of nearly all clients by itself.
            (None, None) => self.attempt(self.command(), None).await?,
            (Some(Listed::Any), None) => self.attempt(self.command(), Some(None)).await?,
            (None, Some(Listed::Any)) if self.value.is_some() => self.attempt(self.creation(), None).await?,
            (Some(Listed::Tags(tags)), None) if tags.len() == 1 || once.is_some() => {
                self.attempt_each(tags).await?
            }
            _ if once.is_some() => {
                let next = "omit Idempotency-Key, or use either If-Match or (for PUT) If-None-Match: *";
                return Err(Problem::bad("this condition cannot be combined with an idempotency key", next));
            }
            _ => self.compare().await?,
        };
        match outcome {
            Attempted::Done => Ok(()),
            Attempted::ConditionFailed => Err(changed()),
            Attempted::OtherRequest => {
                let error = "this idempotency key was already used for a different request";
                let next = "use a new idempotency key for each request";
                Err(Problem::new(StatusCode::UNPROCESSABLE_ENTITY, error, next))
            }
        }
    }

    fn command(&self) -> Command {
        let key = self.key.clone();
        match self.value.clone() {
            Some(value) => Command::Put { key, value },
            None => Command::Delete { key },
        }
    }

    /// The command that writes the value only if the key has none.
    fn creation(&self) -> Command {
        Command::Cas { key: self.key.clone(), expected: None, value: self.value.clone().unwrap_or_default() }
    }

    async fn ask(&self, request: &Request) -> Result<Reply, Problem> {
        let left = self.deadline.saturating_duration_since(Instant::now());
        Ok(self.gateway.ask(request, left).await?)
    }

    /// Sends a command to the store. `tag` is its condition: `None` for none, `Some(None)` if the
    /// key must have a value, and `Some(Some(tag))` if it must have the value with this tag.
    async fn attempt(&self, command: Command, tag: Option<Option<u128>>) -> Result<Attempted, Problem> {
        let condition = tag.map(|tag| Condition { key: self.key.clone(), tag });
        let once = self.preconditions.1.clone();
        let request = Request::Server(ServerRequest::Execute { command, condition, once });
        match self.ask(&request).await? {
            Reply::Written | Reply::CasResult { ok: true, .. } => Ok(Attempted::Done),
            Reply::CasResult { ok: false, .. } => Ok(Attempted::ConditionFailed),
            reply if reply == other_request() => Ok(Attempted::OtherRequest),
            // The store knows a later start of this member. So the member's data folder is an older
            // copy.
            _ => Err(Failure::Unknown("the store rejects requests from this member").into()),
        }
    }

    /// Tries the tags of a list one by one, beginning with that of the present value. The store
    /// recognises a retry only if it has the same tag as the first attempt. So a retry may have to
    /// try all of them.
    async fn attempt_each(&self, tags: &[u128]) -> Result<Attempted, Problem> {
        let mut tags = tags.to_vec();
        if 1 < tags.len() {
            let held = self.held().await?;
            tags.sort_by_key(|tag| Some(*tag) != held);
        }
        let mut outcome = Attempted::ConditionFailed;
        for tag in tags {
            outcome = self.attempt(self.command(), Some(Some(tag))).await?;
            if outcome != Attempted::OtherRequest {
                break;
            }
        }
        Ok(outcome)
    }

    /// Checks the conditions here. The store then makes the change only if the value is still the
    /// same.
    async fn compare(&self) -> Result<Attempted, Problem> {
        loop {
            let held = self.held().await?;
            if !self.preconditions.0.hold(held) {
                return Ok(Attempted::ConditionFailed);
            }
            let outcome = match held {
                Some(_) => self.attempt(self.command(), Some(held)).await?,
                None if self.value.is_some() => self.attempt(self.creation(), None).await?,
                None => Attempted::Done,
            };
            if outcome != Attempted::ConditionFailed {
                return Ok(outcome);
            }
        }
    }

    /// The tag of the present value. `None` if the key has none.
    async fn held(&self) -> Result<Option<u128>, Problem> {
        let request = Request::Command(Command::Get { key: self.key.clone() });
        match self.ask(&request).await? {
            Reply::Value(value) => Ok(value.map(|value| tag(&self.key, &value))),
            _ => Err(Failure::NoEffect("the store returned an unexpected reply type").into()),
        }
    }
}

pub(super) async fn write(
    State(gateway): State<Arc<Gateway>>,
    key: KeyPath,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Problem> {
    let (key, preconditions) = (key_of(key)?, preconditions(&headers)?);
    if headers.contains_key(header::CONTENT_RANGE) {
        return Err(Problem::bad("partial writes are not supported", "send the whole value"));
    }
    let value = String::from_utf8(content(&headers, body, MAX_VALUE).await?.into()).map_err(|_| {
        Problem::bad("the value is not valid UTF-8", "encode binary data as text, for example with Base64")
    })?;
    let etag = [(header::ETAG, entity_tag(tag(&key, &value)))];
    Change::new(&gateway, key, Some(value), preconditions).execute().await?;
    Ok((StatusCode::NO_CONTENT, etag).into_response())
}

pub(super) async fn remove(
    State(gateway): State<Arc<Gateway>>,
    key: KeyPath,
    headers: HeaderMap,
) -> Result<StatusCode, Problem> {
    Change::new(&gateway, key_of(key)?, None, preconditions(&headers)?).execute().await?;
    Ok(StatusCode::NO_CONTENT)
}
