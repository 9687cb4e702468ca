//! The HTTP API for keys and values, cluster membership and member status.
//!
//! Errors are returned as JSON, and state whether the request took effect and what to do next.
//! Responses must not be cached, because they can become stale at any time.

mod browsers;
mod status;
mod keys;
mod members;

use std::{error::Error as _, sync::Arc, time::Duration};

use axum::{
    Router,
    body::{Body, to_bytes},
    http::{HeaderMap, HeaderValue, Method, StatusCode, header},
    middleware::map_response,
    response::{IntoResponse, Json, Response},
    routing::{delete, get, post},
};
use bytes::Bytes;
use http_body_util::LengthLimitError;
use serde_json::json;
use tokio::time::timeout;
use wavetank_driver::users::Refusal;

pub(crate) use browsers::without_web_pages;

use crate::gateway::{Failure, Gateway, NoData};

/// How long a request waits for a leader and its answer.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);

/// The longest key and the longest idempotency key, in bytes.
const MAX_KEY: usize = 1 << 10;

/// An error, as the client gets it.
#[derive(Clone, Debug)]
pub(crate) struct Problem {
    status: StatusCode,
    error: String,
    effect: &'static str,
    next: &'static str,
}

impl Problem {
    /// An error of a request that had no effect.
    pub(crate) fn new(status: StatusCode, error: impl Into<String>, next: &'static str) -> Self {
        Self { status, error: error.into(), effect: "none", next }
    }

    /// An error of a request that is invalid.
    fn bad(error: impl Into<String>, next: &'static str) -> Self {
        Self::new(StatusCode::BAD_REQUEST, error, next)
    }
}

impl From<Failure> for Problem {
    fn from(failure: Failure) -> Self {
        let status = StatusCode::SERVICE_UNAVAILABLE;
        match failure {
            Failure::NoEffect(error) => Self::new(status, error, "retry on this member or another one"),
            Failure::Unknown(error) => Self {
                status,
                error: error.to_owned(),
                effect: "unknown",
                next: "read the key to check; requests with an Idempotency-Key header are safe to retry",
            },
        }
    }
}

impl From<NoData> for Problem {
    fn from(reason: NoData) -> Self {
        let (error, next) = match reason {
            NoData::Recovering => ("this member is still recovering", "retry on this member or another one"),
            NoData::NothingApplied => (
                "this member has no data yet",
                "try another member; if this member is new, add it with POST /members",
            ),
        };
        Self::new(StatusCode::SERVICE_UNAVAILABLE, error, next)
    }
}

impl From<&Refusal> for Problem {
    fn from(refusal: &Refusal) -> Self {
        let (status, next) = match refusal {
            Refusal::OtherUser(_) | Refusal::NoProcess => (
                StatusCode::FORBIDDEN,
                "connect as the user who runs this member, or restart it with --allow-all-users",
            ),
            // For example, the member has no free file descriptor. The client may well be its owner.
            Refusal::Unknown(_) => (StatusCode::SERVICE_UNAVAILABLE, "retry on this member or another one"),
        };
        Self::new(status, refusal.to_string(), next)
    }
}

impl IntoResponse for Problem {
    fn into_response(self) -> Response {
        let Self { status, error, effect, next } = self;
        (status, Json(json!({ "error": error, "effect": effect, "next": next }))).into_response()
    }
}

/// The routes of the HTTP interface.
pub(crate) fn router(gateway: Arc<Gateway>) -> Router {
    Router::new()
        .route("/kv", get(keys::list))
        .route("/kv/{*key}", get(keys::read).put(keys::write).delete(keys::remove))
        .route("/members", post(members::add))
        .route("/members/{id}", delete(members::remove))
        .route("/status", get(status::status))
        .route("/health", get(status::health))
        .route("/dump", get(keys::dump))
        .route("/metrics", get(status::metrics))
        .route("/kill-leader", post(status::kill_leader))
        .fallback(async || {
            Problem::new(
                StatusCode::NOT_FOUND,
                "no such endpoint",
                "see /kv/KEY, /kv?prefix=, /members, /status, /health, /metrics and /dump",
            )
        })
        .method_not_allowed_fallback(other_method)
        .layer(map_response(async |mut response: Response| {
            response.headers_mut().insert(header::CACHE_CONTROL, HeaderValue::from_static("no-store"));
            response
        }))
        .with_state(gateway)
}

/// Answers every request on a connection whose user is not served.
pub(crate) fn refusing(refusal: &Refusal) -> Router {
    let problem = Problem::from(refusal);
    // An idle connection would take the place of another client.
    let headers = [(header::CONNECTION, "close"), (header::X_CONTENT_TYPE_OPTIONS, "nosniff")];
    Router::new().fallback(async move || (headers, problem))
}

/// Answers a method that a route does not support. `axum` adds the header `Allow`.
async fn other_method(method: Method) -> Problem {
    let known = ["GET", "HEAD", "POST", "PUT", "DELETE", "CONNECT", "OPTIONS", "TRACE", "PATCH"];
    let is_known = known.contains(&method.as_str());
    let status = if is_known { StatusCode::METHOD_NOT_ALLOWED } else { StatusCode::NOT_IMPLEMENTED };
    Problem::new(
        status,
        "this method is not supported for this path",
        "the Allow header lists the supported methods. Use GET /kv/KEY to read a key, and GET /status to \
         list the members",
    )
}

/// Reads the content of a request, which has to arrive completely and in time.
async fn content(headers: &HeaderMap, body: Body, most: usize) -> Result<Bytes, Problem> {
    let too_long = || {
        let error = format!("the request body is too long: the limit is {most} bytes");
        Problem::new(StatusCode::PAYLOAD_TOO_LARGE, error, "send a smaller body: values are limited to 1 MiB")
    };
    // A client that sends `Expect: 100-continue` gets this answer before it sends the content.
    let announced = headers.get(header::CONTENT_LENGTH).and_then(|length| length.to_str().ok()?.parse().ok());
    if announced.is_some_and(|length: u64| (most as u64) < length) {
        // A client that is still sending when its connection ends may never see the answer.
        if !headers.contains_key(header::EXPECT) {
            let _ignored = timeout(TIMEOUT, to_bytes(body, 2 * most)).await;
        }
        return Err(too_long());
    }
    let slow =
        |_| Problem::new(StatusCode::REQUEST_TIMEOUT, "timed out reading the request body", "try again");
    timeout(TIMEOUT, to_bytes(body, most)).await.map_err(slow)?.map_err(|error| {
        let is_long = error.source().is_some_and(|source| source.is::<LengthLimitError>());
        if is_long { too_long() } else { Problem::bad("the request body was cut off", "resend it in full") }
    })
}

#[cfg(test)]
mod tests {
    use rustix::io::Errno;

    use super::*;

    #[test]
    fn a_client_whose_user_cannot_be_determined_is_told_to_retry() {
        let problem = Problem::from(&Refusal::Unknown(Errno::MFILE.into()));
        assert_eq!(problem.status, StatusCode::SERVICE_UNAVAILABLE);
        assert!(problem.next.starts_with("retry"), "{problem:?}");
    }
}
