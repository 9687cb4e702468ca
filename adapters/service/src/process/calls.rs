//! Calls the user's functions for clients, and turns their results into replies and notices.

use std::{collections::BTreeSet, mem, sync::Arc};

use wavetank_process::{
    Context, Outcome, Output, RequestId, Service,
    counter::Counter,
    lack::{Lack, Weight},
    log_line::{names_assertion, template_of},
    service::{
        Arguments, Ending, Finding, Function, Notice, OperationKind, OwnRequest, SETUP, STARTED, encode_own,
        plain_text,
    },
};
use wavetank_store::{self as kv, Command, Reply};

use super::Supervisor;
use crate::{
    log::kind_of_problem,
    messages::{ServiceInput, Source},
};

const REFUSAL: Outcome = Outcome::Refused { leader: None };

/// After a failure, [`STARTED`] is repeated in this part of an election timeout.
const RETRY_DIVISOR: u64 = 4;

/// The progress of [`STARTED`] in the present child.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
enum Started {
    DueAt(u64),
    Running,
    #[default]
    Done,
}

#[derive(Default)]
pub(super) struct Calls {
    /// `None` until the cluster is set up.
    pub(super) setup_result: Option<Arc<str>>,
    child_has_result: bool,
    started: Started,
    pub(super) has_served: bool,
    /// Each call by its number. It may still record values after it has returned.
    all: Vec<Arguments>,
    open: BTreeSet<u64>,
}

impl Calls {
    /// Prepares for a new child, which begins to run at this time.
    pub(super) fn begin_start(&mut self, declared: &Service, time: u64) {
        self.child_has_result = false;
        if declared.has(Function::Started) {
            self.started = Started::DueAt(time);
        }
    }

    /// Returns the result of the setup once for each child.
    pub(super) fn take_new_result(&mut self) -> Option<&str> {
        let result = self.setup_result.as_deref().filter(|result| !result.is_empty())?;
        (!mem::replace(&mut self.child_has_result, true)).then_some(result)
    }
}

/// Returns what the client is told when its call ends. If the outcome is unknown, it times out.
fn reply(kind: OperationKind, name: &str, ending: &Ending) -> Option<Outcome> {
    let answer = match (kind, ending) {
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

fn label(Arguments { name, key, .. }: &Arguments) -> String {
    format!("{name} {key}").trim_end().to_owned()
}

/// Returns a notice if an error, which only makes an outcome unknown, looks like a wrong answer.
fn suspicion(name: &str, error: &str) -> Option<Notice> {
    let words = |weight, what, advice| {
        let kind = format!("{what} in {name}, which only made its outcome unknown");
        Notice::Lack(Lack::new(weight, kind).with_detail(format!("{}. {advice}", template_of(error))))
    };
    if error.starts_with("UnicodeDecodeError") {
        let advice = "To have it checked, decode it with errors=\"replace\"";
        return Some(words(Weight::Doubt, "an answer was not UTF-8", advice));
    }
    // Some servers reject ordinary requests in such words.
    let advice = "To fail the run, call `request.fail`, or `service.Fail` in Go";
    names_assertion(error).then(|| words(Weight::Warning, "an error mentions a failed assertion", advice))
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

impl Supervisor {
    pub(super) fn request(&mut self, id: RequestId, request: &[u8], context: &mut Context<'_>) {
        // The user's functions may bypass the listener, which a service closes first when it shuts down.
        let is_set_up = self.calls.setup_result.is_some() || !self.declared.has(Function::Setup);
        let is_open = is_set_up && self.calls.started == Started::Done && !self.is_terminating;
        let Some(arguments) = arguments_of(request).filter(|_| is_open) else {
            return context.emit(Output::Reply { id, outcome: REFUSAL });
        };
        if self.child.is_none() {
            return;
        }
        if self.declared.kind_of(&arguments.name) == OperationKind::Long {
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

    /// Returns when to call [`STARTED`], unless that is done or has to wait for something else.
    pub(super) fn time_of_started(&self) -> Option<u64> {
        let Started::DueAt(time) = self.calls.started else { return None };
        (self.child.is_some() && !self.is_terminating).then_some(time)
    }

    pub(super) fn call_started_if_due(&mut self, context: &mut Context<'_>) {
        if self.time_of_started().is_none_or(|time| context.now().0 < time) {
            return;
        }
        // An idle server needs this timer to learn that another one has finished the setup.
        if self.calls.setup_result.is_none() {
            self.calls.started = self.started_later(context);
            return;
        }
        self.calls.started = Started::Running;
        self.begin_call(Arguments { name: STARTED.to_owned(), ..Arguments::default() }, context);
    }

    fn started_later(&self, context: &Context<'_>) -> Started {
        Started::DueAt(context.now().0 + self.declared.election_timeout / RETRY_DIVISOR)
    }

    fn begin_call(&mut self, arguments: Arguments, context: &mut Context<'_>) {
        let name = &arguments.name;
        let number = self.calls.all.len() as u64;
        self.calls.all.push(arguments.clone());
        self.notices.push(context.pending(Notice::Began(number, arguments.clone())));
        self.calls.open.insert(number);
        let timeout = self.declared.timeout_of(name);
        self.deliver(ServiceInput::Call { number, arguments: &arguments, timeout }, context);
    }

    pub(super) fn record_value(&mut self, call: u64, value: String, context: &mut Context<'_>) {
        let Some(arguments) = self.calls.all.get(call as usize) else { return };
        self.trace(&arguments.record_target(), format_args!("{} {value}", label(arguments)), context);
        self.notices.push(context.pending(Notice::Recorded(call, value)));
    }

    pub(super) fn pass_finding(&mut self, call: u64, finding: Finding, context: &mut Context<'_>) {
        let Some(arguments) = self.calls.all.get(call as usize) else { return };
        if let Finding::Agree { subject, index, value, .. } = &finding {
            let statement = format!(
                "{} sees {subject} at {}: {}",
                label(arguments),
                plain_text(index),
                plain_text(value)
            );
            self.trace(&arguments.record_target(), statement, context);
        }
        self.notices.push(context.pending(Notice::Found(call, finding)));
    }

    pub(super) fn finish_call(&mut self, call: u64, mut ending: Ending, context: &mut Context<'_>) {
        let Some(call) = self.calls.open.take(&call) else { return };
        let arguments = self.calls.all[call as usize].clone();
        let name = &arguments.name;
        // A function that bypasses the listener may have read a store that was closed.
        if self.is_terminating && name == "Get" && matches!(ending, Ending::Succeeded(_)) {
            ending = Ending::Unknown("its result is ignored after SIGTERM".to_owned());
        }
        self.calls.has_served |= matches!(ending, Ending::Succeeded(_)) && !self.is_terminating;
        let label = format!("{}: {}", arguments.caller(), label(&arguments));
        if let Ending::Unknown(error) = &ending {
            self.notices.push(
                context.pending(Notice::Incremented(Counter::ClientError(kind_of_problem(name, error)))),
            );
            self.notices.extend(suspicion(name, error).map(|notice| context.pending(notice)));
        }
        // Only the error of a request can explain why clients are not served.
        let is_request = self.declared.kind_of(name) == OperationKind::Request;
        match &ending {
            Ending::Unknown(error) if is_request => {
                self.log(Source::Request, format!("{label} failed: {error}"), context);
            }
            Ending::Unknown(error) => self.trace("wavetank", format!("{label} failed: {error}"), context),
            _ => self.last_error = None,
        }
        if arguments.is_of_operator() && name == STARTED {
            self.calls.started = match ending {
                Ending::Succeeded(_) => Started::Done,
                _ => self.started_later(context),
            };
        }
        let outcome = reply(self.declared.kind_of(name), name, &ending);
        if let Some(outcome) = outcome.filter(|_| !arguments.is_of_operator()) {
            context.emit(Output::Reply { id: arguments.request(), outcome });
        }
        self.notices.push(context.pending(Notice::Finished(call, ending)));
    }

    /// The child has ended during these calls.
    pub(super) fn interrupt_calls(&mut self, context: &mut Context<'_>) {
        for number in mem::take(&mut self.calls.open) {
            let ending = Ending::Unknown("the process has ended".to_owned());
            self.notices.push(context.pending(Notice::Finished(number, ending)));
        }
    }
}
