//! Handlers that add and remove cluster members.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use axum::{
    body::Body,
    extract::{Path, State, rejection::PathRejection},
    http::{HeaderMap, StatusCode},
    response::Response,
};
use serde::Deserialize;
use tokio::{
    net::TcpStream,
    time::{Instant, sleep, timeout},
};
use wavetank_process::raft_core::{ConfChange, MemberChange, NodeId, Transition};
use wavetank_store::addresses;

use super::{MAX_KEY, Problem, TIMEOUT, content, status::status};
use crate::gateway::Gateway;

/// How long a request waits for a new member to catch up, so that it can vote.
const CATCHING_UP: Duration = Duration::from_secs(60);

/// How long to wait until a new member accepts connections.
const REACHING: Duration = Duration::from_secs(2);

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
struct NewMember {
    id: NodeId,
    /// The address at which the others reach it.
    address: String,
    /// Whether it gets only the log, and no vote.
    #[serde(default)]
    learner: bool,
}

pub(super) async fn add(
    State(gateway): State<Arc<Gateway>>,
    headers: HeaderMap,
    body: Body,
) -> Result<Response, Problem> {
    let next = "send {\"id\": 4, \"address\": \"HOST:PORT\"}; add \"learner\": true for a non-voting member";
    let body = content(&headers, body, MAX_KEY).await?;
    let NewMember { id, address, learner } =
        serde_json::from_slice(&body).map_err(|error| Problem::bad(error.to_string(), next))?;
    check_address(&gateway, id, &address).await?;
    let step = if learner { MemberChange::AddLearner(id) } else { MemberChange::AddVoter(id) };
    let context = addresses(&BTreeMap::from([(id, address)]));
    let change = ConfChange { transition: Transition::Automatic, changes: vec![step], context };
    let end = Instant::now() + CATCHING_UP;
    let mut changed = gateway.change(&change, TIMEOUT).await;
    // Once the new member is a learner, it only needs time to catch up. Then it gets its vote.
    while changed.is_err()
        && Instant::now() < end
        && gateway.view().await.is_some_and(|view| view.members.is_learner(id))
    {
        changed = gateway.change(&change, TIMEOUT).await;
    }
    changed.map_err(unchanged)?;
    status(State(gateway)).await
}

/// Refuses an address at which the new member cannot be. Otherwise the cluster would get a member
/// that cannot be reached, and counts as one that is down.
async fn check_address(gateway: &Gateway, id: NodeId, address: &str) -> Result<(), Problem> {
    let port = address.rsplit_once(':').filter(|(host, _)| !host.is_empty() && !host.contains('/'));
    let port = port.and_then(|(_, port)| port.parse::<u16>().ok()).filter(|port| *port != 0);
    if port.is_none() {
        let error = format!("{address:?} is not an address of the form HOST:PORT");
        return Err(Problem::bad(error, "specify the address on which the new member listens for peers"));
    }
    let view = gateway.view().await;
    let members = view.map(|view| gateway.addresses(&view)).unwrap_or_default();
    if let Some((other, _)) = members.iter().find(|(other, at)| **other != id && *at == address) {
        let error = format!("{other} already uses the address {address}");
        return Err(Problem::bad(error, "specify a unique address for the new member"));
    }
    // The new member may still be starting.
    let reached = timeout(REACHING, async {
        while TcpStream::connect(address).await.is_err() {
            sleep(REACHING / 20).await;
        }
    });
    reached.await.map_err(|_| {
        let error = format!("no server is listening on {address}");
        let next = "start the new member first, and check that this member can reach it at that address";
        Problem::new(StatusCode::SERVICE_UNAVAILABLE, error, next)
    })
}

fn unchanged(reason: String) -> Problem {
    let next = "check /status and try again: it is safe to send the same change twice";
    Problem { status: StatusCode::SERVICE_UNAVAILABLE, error: reason, effect: "unknown", next }
}

pub(super) async fn remove(
    State(gateway): State<Arc<Gateway>>,
    id: Result<Path<NodeId>, PathRejection>,
) -> Result<Response, Problem> {
    let bad = |error: PathRejection| {
        Problem::bad(error.body_text(), "specify a member id, for example DELETE /members/4")
    };
    let Path(id) = id.map_err(bad)?;
    let change = ConfChange {
        transition: Transition::Automatic,
        changes: vec![MemberChange::Remove(id)],
        ..ConfChange::default()
    };
    gateway.change(&change, TIMEOUT).await.map_err(unchanged)?;
    status(State(gateway)).await
}
