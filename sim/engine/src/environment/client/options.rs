//! Options of a client: its operations and its timeouts.

use serde::{Deserialize, Serialize};
use wavetank_process::raft_core::NodeId;

use crate::environment::time::Span;

/// Options of a client: its operations and its timeouts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClientOptions {
    /// How many keys there are, at least one. With fewer keys, more operations on the same key are
    /// concurrent.
    pub keys: u64,
    /// How many of a hundred operations are reads.
    pub read_percent: u64,
    /// How many of a hundred operations are compare-and-sets.
    pub cas_percent: u64,
    /// How many of a hundred operations are appends. The rest are puts.
    pub append_percent: u64,
    /// How many different values are written, at least one. If `None`, every value is written only
    /// once in a run, so a read shows which write it saw.
    pub values: Option<u64>,
    /// How long the client waits for an operation before it is abandoned. Not zero.
    pub timeout: Span,
    /// How long the client waits for an answer before it retries. Not zero.
    pub retry_after: Span,
    /// The shortest pause between two operations.
    pub think_min: Span,
    /// The average pause between two operations, at least the shortest.
    pub think_mean: Span,
    /// How many operations the client begins.
    pub operations: u64,
    /// How many times a request is sent at most, at least once.
    pub attempts: u64,
    /// If set, the client always asks this server first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub only: Option<NodeId>,
    /// If `true`, the client retries in rounds: it tries every server once before it tries any of them
    /// again. It then finds the leader even if refusals name no leader, or the wrong one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub tries_every_server: bool,
}

impl Default for ClientOptions {
    fn default() -> Self {
        Self {
            keys: 3,
            read_percent: 40,
            cas_percent: 15,
            append_percent: 10,
            values: None,
            timeout: Span::from_secs(2),
            retry_after: Span::from_millis(150),
            think_min: Span::from_millis(1),
            think_mean: Span::from_millis(10),
            operations: 100,
            attempts: 12,
            only: None,
            tries_every_server: false,
        }
    }
}
