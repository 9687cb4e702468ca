//! Mixes a service's own operations into the requests of its clients.

use bytes::Bytes;
use wavetank_process::{
    Service,
    service::{FINAL, Function, Operation, OperationKind, OwnRequest},
};

use wavetank_engine::environment::{choices::labels, client::Turn, odds::RequestOdds};

pub(super) struct Mix {
    service: &'static Service,
    /// The operations of this run, once they are chosen.
    used: Option<Vec<&'static Operation>>,
    odds: Option<RequestOdds>,
}

impl Mix {
    pub(super) fn new(service: &'static Service) -> Self {
        Self { service, used: None, odds: None }
    }

    pub(super) fn odds(&mut self, turn: &mut Turn<'_>) -> RequestOdds {
        *self.odds.get_or_insert_with(|| RequestOdds::draw(|bound| turn.choose(labels::CLIENT_VALUE, bound)))
    }

    /// Returns `None` if the client is to read or write a key.
    pub(super) fn next(&mut self, turn: &mut Turn<'_>) -> Option<Bytes> {
        if self.service.own_operations.is_empty() {
            return None;
        }
        let odds = self.odds(turn);
        let kind = match turn.choose(labels::CLIENT_VALUE, 100) {
            percent if percent < odds.own_request.0 => OperationKind::Request,
            percent if percent < odds.own_request.0 + odds.long_operation.0 => OperationKind::Long,
            percent if 100 - odds.maintenance.0 <= percent => OperationKind::Maintenance,
            _ => return None,
        };
        self.of_kind(kind, turn)
    }

    pub(super) fn of_kind(&mut self, kind: OperationKind, turn: &mut Turn<'_>) -> Option<Bytes> {
        let odds = self.odds(turn);
        let used = self.used.get_or_insert_with(|| {
            let is_used = |operation: &&Operation| {
                operation.kind == OperationKind::Request
                    || turn.choose(labels::CLIENT_VALUE, 100) < 100 - odds.omitted.0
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
