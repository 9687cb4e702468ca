//! Mixes a service's own operations into the requests of its clients.

use bytes::Bytes;
use wavetank_process::{
    Service,
    service::{FINAL, Function, Operation, OperationKind, OwnRequest},
};

use crate::environment::{choices::labels, client::Turn};

/// The percentage of all requests for each kind. The rest are reads and writes of keys.
const LONG_PERCENT: u64 = 8;
const MAINTENANCE_PERCENT: u64 = 10;
const REQUEST_PERCENT: u64 = 20;

/// Each long operation and each maintenance task is disabled in one of this many runs, since one operation
/// may hide another's bugs. Requests are never disabled, because they often depend on each other.
const LEFT_OUT_ODDS: u64 = 3;

pub(super) struct Mix {
    service: &'static Service,
    /// The operations of this run, once they are chosen.
    used: Option<Vec<&'static Operation>>,
}

impl Mix {
    pub(super) fn new(service: &'static Service) -> Self {
        Self { service, used: None }
    }

    /// Returns `None` if the client is to read or write a key.
    pub(super) fn next(&mut self, turn: &mut Turn<'_>) -> Option<Bytes> {
        if self.service.own_operations.is_empty() {
            return None;
        }
        let kind = match turn.choose(labels::CLIENT_VALUE, 100) {
            percent if percent < REQUEST_PERCENT => OperationKind::Request,
            percent if percent < REQUEST_PERCENT + LONG_PERCENT => OperationKind::Long,
            percent if 100 - MAINTENANCE_PERCENT <= percent => OperationKind::Maintenance,
            _ => return None,
        };
        self.of_kind(kind, turn)
    }

    pub(super) fn of_kind(&mut self, kind: OperationKind, turn: &mut Turn<'_>) -> Option<Bytes> {
        let used = self.used.get_or_insert_with(|| {
            let is_used = |operation: &&Operation| {
                operation.kind == OperationKind::Request
                    || turn.choose(labels::CLIENT_VALUE, LEFT_OUT_ODDS) < LEFT_OUT_ODDS - 1
            };
            self.service.own_operations.iter().filter(is_used).collect()
        });
        let alike = Vec::from_iter(used.iter().filter(|operation| operation.kind == kind));
        let name = alike.get(turn.choose(labels::CLIENT_VALUE, alike.len().max(1) as u64) as usize)?.name;
        Some(OwnRequest { name, choice: turn.choose(labels::CLIENT_VALUE, OwnRequest::CHOICES) }.encode())
    }

    /// Until the operations of this run are chosen, only requests are certain to be among them.
    pub(super) fn omits(&self, name: &str) -> bool {
        let is_chosen = self.used.iter().flatten().any(|operation| operation.name == name);
        !is_chosen && self.service.kind_of(name) != OperationKind::Request
    }

    /// Returns an error unless the service has this operation.
    pub(super) fn validate(&self, OwnRequest { name, .. }: OwnRequest<'_>) -> Result<(), String> {
        if self.service.operation(name).is_some() || name == FINAL && self.service.has(Function::Final) {
            return Ok(());
        }
        let known = Vec::from_iter(self.service.own_operations.iter().map(|operation| operation.name));
        let known = if known.is_empty() { "none".to_owned() } else { known.join(", ") };
        Err(format!("the service has no operation `{name}`. It has {known}"))
    }
}
