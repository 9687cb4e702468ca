//! Network options.

use serde::{Deserialize, Serialize};

use crate::environment::time::Span;

/// Configures the behaviour of a network.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct NetworkOptions {
    /// The minimum latency of a message.
    pub latency_min: Span,
    /// The average latency of a message. This only has an effect if it is greater than the minimum.
    pub latency_mean: Span,
    /// The number of messages per thousand that take 10 to 50 times longer than usual.
    pub tail_permille: u64,
    /// The number of messages per thousand that are lost.
    pub loss_permille: u64,
    /// The number of messages per thousand that are duplicated, unless the link is full.
    pub duplicate_permille: u64,
    /// The maximum number of in-flight messages per link and direction, or `None` for no limit.
    /// Excess messages are dropped.
    pub capacity: Option<u64>,
    /// Whether in-flight messages are still delivered after their link is cut. This is enabled in a
    /// quarter of random runs. It is disabled in the rest, because a message delayed by three
    /// seconds could keep a deposed leader alive during a partition.
    pub cuts_spare_messages: bool,
    /// Specifies how priorities are assigned to messages, if at all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub priorities: Option<Priorities>,
    /// The bytes per second that a link between servers carries in each direction. With `None`, the size of a
    /// message does not matter.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub bandwidth: Option<u64>,
}

/// Specifies whether priorities are assigned per link or per message. A priority multiplies the
/// message latency by a power of two, up to 64. This produces message orderings that are rare when
/// all latencies are similar.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Priorities {
    /// Each direction of a link has its own priority.
    OfLinks,
    /// Each message has its own priority.
    OfMessages,
}

/// The number of different priorities.
pub(super) const PRIORITIES: u64 = 7;

impl Default for NetworkOptions {
    /// Returns options for a fault-free network, where every message takes one millisecond and is
    /// delivered once, in order.
    fn default() -> Self {
        Self {
            latency_min: Span::from_millis(1),
            latency_mean: Span::from_millis(1),
            tail_permille: 0,
            loss_permille: 0,
            duplicate_permille: 0,
            capacity: None,
            cuts_spare_messages: false,
            priorities: None,
            bandwidth: None,
        }
    }
}
