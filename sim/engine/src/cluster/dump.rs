//! Collects what the servers of a service have stored, logged and sent, up to one event.
//!
//! Reading its stacks may change how a process continues. So the rest of such a run must be ignored.

use litemap::LiteMap;
use wavetank_process::{Bytes, fs::simulated::disk::Files, logging::Line, raft_core::NodeId, service::Call};

use super::backdrop::Stacks;
use crate::environment::time::Time;

#[derive(Clone, Debug, Default)]
pub struct Dump {
    /// The last event that it is to include.
    pub(super) wanted: u64,
    /// The last event that it does include, once it is complete. The inputs that have waited for a busy process are
    /// handled together, so this may be later.
    pub taken_at: Option<u64>,
    pub servers: LiteMap<NodeId, ServerDump>,
    /// Each message with its sender and its receiver, at the time when it was sent.
    pub messages: Vec<(Time, [NodeId; 2], Bytes)>,
    pub calls: Vec<Call>,
    /// The reads and writes, for `wavetank check`.
    pub history: String,
    /// The server that has acted last, and the event whose input has caused that.
    pub last_input: Option<(NodeId, u64)>,
}

#[derive(Clone, Debug, Default)]
pub struct ServerDump {
    pub disk: Files,
    pub disk_at_start: Option<Files>,
    pub log: Vec<Line>,
    pub stacks: Stacks,
    pub(super) last_input: u64,
}

impl Dump {
    pub(super) fn server(&mut self, id: NodeId) -> &mut ServerDump {
        self.servers.entry(id).or_default()
    }

    /// A process runs ahead of its disk, so one input may have effects in many events.
    pub(super) fn note_effects(&mut self, id: NodeId, event: u64, lines: &[Line]) {
        self.server(id).log.extend_from_slice(lines);
        if event <= self.wanted {
            self.last_input = Some((id, self.server(id).last_input));
        }
    }
}
