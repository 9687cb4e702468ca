//! Calls the user's functions for clients, and turns their results into replies and notices.

use std::mem;

use litemap::LiteMap;
use wavetank_process::{
    ClientId, Context, Outcome, Output, RequestId,
    service::{Arguments, Ending, Notice, Operation, OperationKind, OwnRequest, RECORD, SETUP, encode_own},
};
use wavetank_store::{self as kv, Command, Reply};

use super::Supervisor;
use crate::{
    declaration::Declared,
    messages::{ServiceInput, Source},
    system::System,
};

/// The election timeouts after which a call should return.
const USUAL_TIMEOUTS: u64 = 2;
const LONG_TIMEOUTS: u64 = 20;

const REFUSAL: Outcome = Outcome::Refused { leader: None };

pub(super) struct Calls {
    operations: &'static [Operation],
    pub(super) is_set_up: bool,
    /// The request and the operation of each call, by its number. It may still record values after it has returned.
    labels: Vec<[String; 2]>,
    open: LiteMap<u64, Arguments>,
}

impl Calls {
    pub(super) fn new(declared: &Declared) -> Self {
        Self {
            operations: declared.own_operations,
            is_set_up: !declared.has_setup,
            labels: Vec::new(),
            open: LiteMap::new(),
        }
    }

    fn kind(&self, name: &str) -> OperationKind {
        self.operations.iter().find(|it| it.name == name).map_or(OperationKind::Request, |it| it.kind)
    }

    /// Returns what the client is told when its call ends. If the outcome is unknown, it times out.
    fn reply(&self, name: &str, ending: &Ending) -> Option<Outcome> {
        let answer = match (self.kind(name), ending) {
            (OperationKind::Long, _) | (OperationKind::Request, Ending::Unknown(_)) => return None,
            (_, Ending::Refused) => return Some(REFUSAL),
            (OperationKind::Maintenance, Ending::Unknown(_)) => encode_own("failed"),
            (_, Ending::Succeeded(value)) => match name {
                "Get" => kv::encode(&Reply::Value(Some(value.clone()).filter(|it| !it.is_empty()))),
                "Put" | "Delete" => kv::encode(&Reply::Written),
                "Append" => kv::encode(&Reply::Appended),
                _ => encode_own("done"),
            },
        };
        Some(Outcome::Done(answer))
    }
}

/// Returns `None` for a command that no service has.
fn arguments_of(request: &[u8]) -> Option<Arguments> {
    if let Some(OwnRequest { name, choice }) = OwnRequest::decode(request) {
        return Some(Arguments { name: name.to_owned(), choice, ..Arguments::default() });
    }
    let (name, key, value) = match kv::decode(request).ok()? {
        Command::Get { key } => ("Get", key, String::new()),
        // To a service, an empty value is none.
        Command::Put { key, value } if !value.is_empty() => ("Put", key, value),
        Command::Append { key, value } => ("Append", key, value),
        Command::Delete { key } => ("Delete", key, String::new()),
        _ => return None,
    };
    Some(Arguments { name: name.to_owned(), key, value, ..Arguments::default() })
}

impl<S: System> Supervisor<S> {
    pub(super) fn request(&mut self, id: RequestId, request: &[u8], context: &mut Context<'_>) {
        // The user's functions may bypass the listener, which a service closes first when it shuts down.
        let is_open = self.calls.is_set_up && !self.is_terminating;
        let Some(arguments) = arguments_of(request).filter(|_| is_open) else {
            return context.emit(Output::Reply { id, outcome: REFUSAL });
        };
        if self.child.is_none() {
            return;
        }
        if self.calls.kind(&arguments.name) == OperationKind::Long {
            context.emit(Output::Reply { id, outcome: Outcome::Done(encode_own("begun")) });
        }
        self.begin_call(Arguments { client: id.client.0, sequence: id.sequence, ..arguments }, context);
    }

    pub(super) fn set_up(&mut self, context: &mut Context<'_>) {
        self.begin_call(Arguments { name: SETUP.to_owned(), ..Arguments::default() }, context);
        // The simulator waits for the end of this call before it tries another server.
        if self.child.is_none() {
            self.interrupt_calls(context);
        }
    }

    fn begin_call(&mut self, arguments: Arguments, context: &mut Context<'_>) {
        let Arguments { name, key, client, sequence, .. } = &arguments;
        let number = self.calls.labels.len() as u64;
        if !self.declared.has_own_kernel {
            let sender = if name == SETUP { "operator".to_owned() } else { format!("c{client} #{sequence}") };
            self.calls.labels.push([sender, format!("{name} {key}").trim_end().to_owned()]);
            self.notices.push(context.notice(Notice::Began(number, arguments.clone())));
            self.calls.open.insert(number, arguments.clone());
        }
        let timeouts =
            if self.calls.kind(name) == OperationKind::Long { LONG_TIMEOUTS } else { USUAL_TIMEOUTS };
        let timeout = timeouts * self.declared.election_timeout();
        self.deliver(ServiceInput::Call { number, arguments: &arguments, timeout }, context);
    }

    pub(super) fn record_value(&mut self, call: u64, value: String, context: &mut Context<'_>) {
        let Some([request, name]) = self.calls.labels.get(call as usize).cloned() else { return };
        self.trace(&format!("{RECORD} {request}"), format_args!("{name} {value}"), context);
        self.notices.push(context.notice(Notice::Recorded(call, value)));
    }

    pub(super) fn finish_call(&mut self, call: u64, mut ending: Ending, context: &mut Context<'_>) {
        let Some(Arguments { name, client, sequence, .. }) = self.calls.open.remove(&call) else { return };
        // A function that bypasses the listener may have read a store that was closed.
        if self.is_terminating && name == "Get" && matches!(ending, Ending::Succeeded(_)) {
            ending = Ending::Unknown("its result is ignored after SIGTERM".to_owned());
        }
        let label = self.calls.labels[call as usize].join(": ");
        // Only the error of a request can explain why clients are not served.
        let is_request = self.calls.kind(&name) == OperationKind::Request;
        match &ending {
            Ending::Unknown(error) if is_request => {
                self.log(Source::Request, format!("{label} failed: {error}"), context);
            }
            Ending::Unknown(error) => self.trace("wavetank", format!("{label} failed: {error}"), context),
            _ => self.last_error = None,
        }
        if let Some(outcome) = self.calls.reply(&name, &ending).filter(|_| name != SETUP) {
            context.emit(Output::Reply { id: RequestId { client: ClientId(client), sequence }, outcome });
        }
        self.notices.push(context.notice(Notice::Finished(call, ending)));
    }

    /// The child has ended during these calls.
    pub(super) fn interrupt_calls(&mut self, context: &mut Context<'_>) {
        for (number, _) in mem::take(&mut self.calls.open) {
            let ending = Ending::Unknown("the process has ended".to_owned());
            self.notices.push(context.notice(Notice::Finished(number, ending)));
        }
    }
}
