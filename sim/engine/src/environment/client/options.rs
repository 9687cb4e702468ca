//! Client options.

use serde::{Deserialize, Serialize};
use wavetank_process::raft_core::NodeId;

use crate::environment::time::Span;

/// Configures a client's operations and timeouts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct ClientOptions {
    /// The number of keys. Must be at least 1. Fewer keys lead to more concurrent operations on the
    /// same key.
    pub keys: u64,
    /// The percentage of operations that are reads.
    pub read_percent: u64,
    /// The percentage of operations that are compare-and-sets.
    pub cas_percent: u64,
    /// The percentage of operations that are appends. The remaining operations are puts.
    pub append_percent: u64,
    /// The number of distinct values to write. Must be at least 1. If `None`, every written value
    /// is unique within the run, so each read identifies the write it observed.
    pub values: Option<u64>,
    /// The time after which the client abandons an operation. Must be nonzero.
    pub timeout: Span,
    /// The time that the client waits for a response before retrying. Must be nonzero.
    pub retry_after: Span,
    /// The minimum pause between operations.
    pub think_min: Span,
    /// The average pause between operations. Must not be less than the minimum.
    pub think_mean: Span,
    /// The number of operations that the client starts.
    pub operations: u64,
    /// The maximum number of times a request is sent. Must be at least 1.
    pub attempts: u64,
    /// If set, the client always contacts this server first.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub only: Option<NodeId>,
    /// If `true`, the client retries in rounds: it tries every server once before it tries any of them
    /// again. It then finds the leader even if refusals name no leader, or the wrong one.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub tries_every_server: bool,
    /// If set, an operation starts at each such interval, without waiting for earlier responses. Must be
    /// nonzero. A client has at most one outstanding operation, so each goes to an idle *sender*: another client
    /// with the same options, which is added when it is needed.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub interval: Option<Span>,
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
            interval: None,
        }
    }
}
