//! Handlers that report a member's status to operators, load balancers and Prometheus.

use std::{sync::Arc, time::Duration};

use axum::{
    extract::State,
    http::StatusCode,
    response::{IntoResponse, Json, Response},
};
use serde_json::json;
use wavetank_driver::network::PeerState;
use wavetank_process::raft_core::{LogIndex, NodeId};
use wavetank_store::{Command, Request};

use super::Problem;
use crate::{
    data::locked,
    gateway::{Gateway, View},
    measured::DiskUse,
};

/// How long `/health` waits for an answer. A member that can serve takes longer only while a leader
/// is being elected.
const HEALTHY: Duration = Duration::from_secs(2);

pub(super) async fn status(State(gateway): State<Arc<Gateway>>) -> Result<Response, Problem> {
    let recovering =
        || Problem::new(StatusCode::SERVICE_UNAVAILABLE, "this member is still recovering", "try again soon");
    let view = gateway.view().await.ok_or_else(recovering)?;
    let addresses = gateway.addresses(&view);
    let View { observed, members, format, .. } = view;
    let members = members
        .members()
        .into_iter()
        .map(|id| json!({ "id": id, "voter": members.is_voter(id), "address": addresses.get(&id) }));
    let members = members.collect::<Vec<_>>();
    Ok(Json(json!({
        "id": gateway.id,
        "version": env!("CARGO_PKG_VERSION"),
        "role": observed.role,
        "term": observed.term,
        "leader": observed.leader,
        "commit": observed.commit,
        "applied": observed.applied,
        "members": members,
        "format": format,
    }))
    .into_response())
}

/// Whether this member can serve clients: it makes a read of the latest state, has data of its own,
/// and its disk answers.
pub(super) async fn health(State(gateway): State<Arc<Gateway>>) -> Result<Response, Problem> {
    let request = Request::Command(Command::Get { key: String::new() });
    let answer = gateway.ask(&request, HEALTHY).await;
    let silence = locked(&gateway.disk).silence();
    if HEALTHY <= silence {
        return Err(Problem::new(
            StatusCode::SERVICE_UNAVAILABLE,
            format!("this member's disk has not responded for {} s", silence.as_secs()),
            "check the system log for disk errors; other members can still serve clients",
        ));
    }
    answer?;
    // A server that is not added yet gets answers from the others, but cannot serve stale reads.
    gateway.read_here(request).await?;
    Ok(Json(json!({ "healthy": true })).into_response())
}

/// A page with metrics for Prometheus.
#[derive(Debug, Default)]
struct Page(String);

impl Page {
    /// Adds a metric, with a value for each of these labels. Labels are empty if there is only one
    /// value. Does nothing without values.
    fn add(&mut self, name: &str, help: &str, values: impl IntoIterator<Item = (String, f64)>) {
        let mut values = values.into_iter().peekable();
        if values.peek().is_none() {
            return;
        }
        let kind = if name.ends_with("_total") || name.ends_with("_index") { "counter" } else { "gauge" };
        self.0 += &format!("# HELP wavetank_kv_{name} {help}\n# TYPE wavetank_kv_{name} {kind}\n");
        for (labels, value) in values {
            self.0 += &format!("wavetank_kv_{name}{labels} {value}\n");
        }
    }

    /// Adds a metric with a single value.
    fn one(&mut self, name: &str, help: &str, value: u64) {
        self.add(name, help, [(String::new(), value as f64)]);
    }
}

pub(super) async fn metrics(State(gateway): State<Arc<Gateway>>) -> Result<String, Problem> {
    let Some(view) = gateway.view().await else {
        return Ok("wavetank_kv_up 0\n".to_owned());
    };
    let mut page = Page::default();
    page.one("up", "Whether this member has finished recovery.", 1);
    let observed = &view.observed;
    page.one("leads", "Whether this member is the leader.", (observed.leader == Some(gateway.id)).into());
    page.one("term", "The current term of this member.", observed.term.0);
    page.one("commit_index", "Index of the last entry known to be committed.", observed.commit.0);
    page.one("applied_index", "Index of the last entry applied to the store.", observed.applied.0);
    for outcome in ["answered", "without_effect", "unknown"] {
        let name = format!("requests_{outcome}_total");
        let count = locked(&gateway.outcomes).get(outcome).copied().unwrap_or(0);
        page.one(&name, "Number of client requests to this member that had this outcome.", count);
    }
    page.one("store_keys", "Number of keys in the store.", view.keys as u64);
    page.one("store_bytes", "Total size of all keys and values, in bytes.", view.bytes as u64);
    page.one("log_entries", "Number of entries in the log.", view.log_entries);
    page.one("snapshot_index", "Index of the last entry in the latest snapshot.", view.snapshot.0.0);
    page.one("snapshot_bytes", "Size of the latest snapshot, in bytes.", view.snapshot.1 as u64);
    let events = locked(&gateway.events)
        .clone()
        .into_iter()
        .map(|(event, count)| (format!("{{event=\"{event}\"}}"), count as f64));
    page.add("events_total", "Number of rare events, such as snapshots and membership changes.", events);

    let peer = |id: &NodeId| format!("{{peer=\"{}\"}}", id.number());
    let behind = |matched: &LogIndex| observed.commit.0.saturating_sub(matched.0) as f64;
    let lag = view.matched.iter().map(|(id, matched)| (peer(id), behind(matched)));
    page.add("peer_lag_entries", "Number of committed entries that the follower is missing.", lag);
    let peers = gateway.network.peers();
    let each = |value: fn(&PeerState) -> f64| peers.iter().map(move |(id, state)| (peer(id), value(state)));
    let connected = each(|peer| peer.is_connected.into());
    page.add("peer_connected", "Whether this member is connected to the peer.", connected);
    let queued = each(|peer| peer.queued_bytes as f64);
    page.add("peer_queued_bytes", "Number of bytes queued for sending to the peer.", queued);
    let lost = each(|peer| peer.lost_messages as f64);
    page.add("peer_lost_messages_total", "Number of messages that could not be sent to the peer.", lost);

    let disk = locked(&gateway.disk).clone();
    page.one("disk_written_bytes_total", "Total bytes written to the log and snapshots.", disk.written_bytes);
    Ok(page.0 + &histogram("disk_sync_seconds", "Time taken to sync writes to disk.", &disk))
}

/// A histogram in the format of Prometheus.
fn histogram(name: &str, help: &str, disk: &DiskUse) -> String {
    let name = format!("wavetank_kv_{name}");
    let mut text = format!("# HELP {name} {help}\n# TYPE {name} histogram\n");
    for (most, count) in disk.syncs() {
        text += &format!("{name}_bucket{{le=\"{most}\"}} {count}\n");
    }
    let (all_syncs, seconds) = (disk.all_syncs, disk.syncing.as_secs_f64());
    text + &format!(
        "{name}_bucket{{le=\"+Inf\"}} {all_syncs}\n{name}_sum {seconds}\n{name}_count {all_syncs}\n"
    )
}

pub(super) async fn kill_leader(State(gateway): State<Arc<Gateway>>) -> Result<Response, Problem> {
    let next = "use serve --local 3 to start a cluster that allows this";
    if !gateway.is_for_trying {
        return Err(Problem::new(
            StatusCode::FORBIDDEN,
            "this cluster does not allow killing members over HTTP",
            next,
        ));
    }
    let killed = gateway.kill_leader().await;
    let no_leader = || Problem::new(StatusCode::SERVICE_UNAVAILABLE, "there is no leader", "try again soon");
    Ok(Json(json!({ "killed": killed.ok_or_else(no_leader)? })).into_response())
}
