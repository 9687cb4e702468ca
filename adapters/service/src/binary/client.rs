//! The JSON lines of a user's client.

use std::{collections::VecDeque, mem, time::Duration};

use serde_json::{Value, value::RawValue};
use wavetank_process::{
    Service,
    lack::{Lack, Weight},
    log_line::template_of,
    raft_core::NodeId,
    service::{Arguments, Call, Ending, Finding, Function, Objection, SETUP, Settings, plain_text},
};

use super::{
    answer::{self, Reply, Statement, misplaced_value},
    question::{PastCall, Question, operation},
};
use crate::messages::{Change, Sample, ServiceEvent, Source, State};

/// The election timeouts that the client gets for a status or a membership change.
const USUAL_TIMEOUTS: u64 = 2;

/// A request is given up after this multiple of its timeout. Otherwise, one that hangs would block its successors.
const PATIENCE: u64 = 2;

/// How often the status is read in an election timeout, and how many of those are skipped while it stays the same.
const SAMPLES_PER_TIMEOUT: u64 = 8;
const MAX_SKIPPED: u64 = 3;

/// What the value in the answer to a call means.
#[derive(Clone, Copy)]
enum Returns {
    Nothing,
    Text,
    Json,
}

enum Purpose {
    /// A call with this number.
    Call(u64, Returns),
    Change(Change, NodeId),
    Status,
    Check,
}

impl Purpose {
    /// Returns the event that fails the run. Any error of a check does that already.
    fn assertion_event(&self, error: &str) -> Option<ServiceEvent> {
        let op = match self {
            Self::Call(number, _) => {
                let finding = Finding::Fail { kind: template_of(error), details: error.into() };
                return Some(ServiceEvent::Found(*number, finding));
            }
            Self::Change(Change::Add, _) => "add_member",
            Self::Change(Change::Remove, _) => "remove_member",
            Self::Status => "status",
            Self::Check => return None,
        };
        Some(ServiceEvent::FailedAssertion { op, error: error.to_owned() })
    }
}

struct Request {
    purpose: Purpose,
    begun: u64,
    /// The client's last reply other than [`Reply::Unknown`].
    last_reply: Option<Reply>,
}

impl Request {
    /// Notes a reply. Returns whether it contradicts the one before.
    fn record(&mut self, reply: Reply) -> bool {
        if reply == Reply::Unknown {
            return false;
        }
        self.last_reply.replace(reply).is_some_and(|earlier| earlier != reply)
    }
}

/// Why a line of the client ends the run.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum ClientBug {
    /// What is wrong with the line.
    InvalidLine(&'static str),
    /// An error that the client has reported. As an unknown outcome, it would make the server look stalled.
    MissingCode(String),
}

impl From<&'static str> for ClientBug {
    fn from(problem: &'static str) -> Self {
        Self::InvalidLine(problem)
    }
}

const STRAY_FINDING: &str =
    "a \"fail\" or \"agree\" in the client's answer is ignored. It needs a line of its own";
const CONTRADICTION: &str =
    "the client has answered one request with both ok and refused. Only the first counts";

#[derive(Default)]
pub(super) struct Client {
    election_timeout: u64,
    settings: Settings,
    /// JSON as the client has written it.
    setup_result: Option<Box<RawValue>>,
    /// By their ids. A call may still record values after its answer.
    requests: Vec<Request>,
    /// The ids of those without an answer, each with the time at which it is given up.
    open: Vec<(usize, u64)>,
    /// What an answer has shown in addition to its result.
    pub(super) remarks: Vec<ServiceEvent>,
    pub(super) unsent: Vec<u8>,
    next_sample: u64,
    /// The applied index and the role in the last status, and how often they have been the same.
    last_status: (u64, bool),
    repeats: u64,
    /// The same error usually repeats many times.
    last_error_of_status: String,
}

fn optional_text(value: &Value) -> Result<&str, &'static str> {
    value.as_str().or(value.is_null().then_some("")).ok_or("its \"value\" must be a string or null")
}

impl Client {
    pub(super) fn new(declared: &Service, settings: Settings) -> Self {
        let next_sample = if declared.has(Function::Status) { 0 } else { u64::MAX };
        Self { election_timeout: declared.election_timeout, settings, next_sample, ..Self::default() }
    }

    pub(super) fn keep_setup_result(&mut self, json: &str) {
        // The text is empty if the setup has returned nothing.
        self.setup_result = RawValue::from_string(json.to_owned()).ok();
    }

    fn send(&mut self, question: Question<'_>, purpose: Purpose, now: u64, timeout: Option<u64>) {
        let timeout = timeout.unwrap_or(USUAL_TIMEOUTS * self.election_timeout);
        let question = Question {
            id: self.requests.len(),
            timeout: Duration::from_nanos(timeout).as_secs_f64(),
            settings: Some(&self.settings).filter(|settings| !settings.is_empty()),
            setup: self.setup_result.as_deref(),
            ..question
        };
        serde_json::to_writer(&mut self.unsent, &question).expect("a question is JSON");
        self.unsent.push(b'\n');
        self.open.push((self.requests.len(), now + PATIENCE * timeout));
        self.requests.push(Request { purpose, begun: now, last_reply: None });
    }

    fn has_open(&self, is_meant: fn(&Purpose) -> bool) -> bool {
        self.open.iter().any(|(id, _)| is_meant(&self.requests[*id].purpose))
    }

    pub(super) fn call(&mut self, number: u64, arguments: &Arguments, timeout: u64, now: u64) {
        let Arguments { choice, key, value, client, sequence, .. } = arguments;
        let op = operation(arguments);
        let call =
            Question { op: &op, client: Some(*client), sequence: Some(*sequence), ..Question::default() };
        let question = match &*op {
            "get" | "delete" => Question { key: Some(key), ..call },
            "put" | "append" => Question { key: Some(key), value: Some(value), ..call },
            _ => Question { choice: Some(*choice), ..call },
        };
        let returns = match &*op {
            "get" => Returns::Text,
            "setup" => Returns::Json,
            _ => Returns::Nothing,
        };
        self.send(question, Purpose::Call(number, returns), now, Some(timeout));
    }

    /// Asks for a membership change, unless an earlier one has no answer yet.
    pub(super) fn change_members(&mut self, change: Change, member: NodeId, now: u64) {
        let op = match change {
            Change::Add => "add_member",
            Change::Remove => "remove_member",
        };
        if !self.has_open(|purpose| matches!(purpose, Purpose::Change(..))) {
            let question = Question { op, member: Some(member.number()), ..Question::default() };
            self.send(question, Purpose::Change(change, member), now, None);
        }
    }

    pub(super) fn check(&mut self, history: &[Call]) {
        if let Some(setup) = history.iter().rfind(|call| call.arguments.name == SETUP) {
            self.keep_setup_result(&setup.arguments.value);
        }
        let history = Some(history.iter().map(PastCall::from).collect());
        self.send(Question { op: "check", history, ..Question::default() }, Purpose::Check, 0, None);
    }

    /// Asks for the status, and returns `true`, if that is due. A moment without syncs is worth a wait.
    pub(super) fn sample_status(&mut self, now: u64, is_midway: bool) -> bool {
        let delay = if is_midway { self.election_timeout / 2 } else { 0 };
        let is_due = self.next_sample.saturating_add(delay) <= now;
        if !is_due || self.has_open(|purpose| matches!(purpose, Purpose::Status)) {
            return false;
        }
        self.next_sample = now + self.election_timeout / SAMPLES_PER_TIMEOUT;
        self.send(Question { op: "status", ..Question::default() }, Purpose::Status, now, None);
        true
    }

    /// When the next call is overdue. Nothing waits for a status.
    pub(super) fn deadline(&self) -> Option<u64> {
        let calls =
            self.open.iter().filter(|(id, _)| matches!(self.requests[*id].purpose, Purpose::Call(..)));
        calls.map(|(_, deadline)| *deadline).min()
    }

    /// Ends the requests whose answers are overdue.
    pub(super) fn give_up(&mut self, now: u64, error: &str, events: &mut VecDeque<ServiceEvent>) {
        while let Some(position) = self.open.iter().position(|(_, deadline)| *deadline <= now) {
            let (id, _) = self.open.remove(position);
            events.extend(self.failure(id, error));
        }
    }

    /// The flag is that of the server's [program](super::program).
    pub(super) fn receive(
        &mut self,
        line: &str,
        now: u64,
        is_midway: bool,
    ) -> Result<Option<ServiceEvent>, ClientBug> {
        let answer = match answer::parse(line) {
            // The Python SDK for assertions announces its output file there.
            Err(_) if line.contains(wavetank_linux::ASSERTIONS) => return Ok(None),
            parsed => parsed?,
        };
        let id = answer::id_of(&answer).unwrap_or(usize::MAX);
        let request = self.requests.get_mut(id).ok_or("it needs the \"id\" of a request")?;
        let call = if let Purpose::Call(number, _) = request.purpose { Some(number) } else { None };
        let (reply, has_stray_finding) = match Statement::of(line, &answer, call.is_some())? {
            Statement::Finding(finding) => return Ok(call.map(|number| ServiceEvent::Found(number, finding))),
            Statement::Record(value) => return Ok(call.map(|number| ServiceEvent::Recorded(number, value))),
            Statement::Answer { reply, has_stray_finding } => (reply, has_stray_finding),
        };
        // A check that does not work has a verdict of its own.
        if let Some(error) =
            answer::missing_code(&answer).filter(|_| !matches!(request.purpose, Purpose::Check))
        {
            return Err(ClientBug::MissingCode(error.to_owned()));
        }
        if has_stray_finding {
            self.remarks.push(ServiceEvent::Lack(Lack::doubt(STRAY_FINDING)));
        }
        if request.record(reply) {
            self.remarks.push(ServiceEvent::Lack(Lack::warning(CONTRADICTION)));
        }
        // This also counts if the request has been given up.
        if let Some(error) = answer::failed_assertion(&answer) {
            self.remarks.extend(request.purpose.assertion_event(error));
        }
        let is_consistent = request.begun == now && !is_midway;
        let Some(position) = self.open.iter().position(|(open, _)| *open == id) else { return Ok(None) };
        self.open.remove(position);
        match (reply, call) {
            (Reply::Done, _) => Ok(Some(self.success(id, line, &answer, is_consistent)?)),
            (Reply::Refused, Some(number)) => Ok(Some(ServiceEvent::Finished(number, Ending::Refused))),
            (Reply::Refused | Reply::Unknown, _) => {
                Ok(self.failure(id, &plain_text(answer.get("error").unwrap_or(&answer["result"]))))
            }
        }
    }

    /// Reads the value in the answer to a request that has succeeded.
    fn success(
        &mut self,
        id: usize,
        line: &str,
        answer: &Value,
        is_consistent: bool,
    ) -> Result<ServiceEvent, &'static str> {
        let value = answer::value_of(answer);
        Ok(match self.requests[id].purpose {
            Purpose::Call(number, returns) => {
                ServiceEvent::Finished(number, Ending::Succeeded(self.result_in(line, answer, returns)?))
            }
            Purpose::Change(change, member) => ServiceEvent::Changed(change, member),
            // Otherwise, the index and the state may be from different moments.
            Purpose::Status => ServiceEvent::Status(self.status(value, is_consistent)?),
            Purpose::Check if value == "" => return Err("its \"value\" must be null, or say what is wrong"),
            Purpose::Check => match (optional_text(value)?, answer["error"].as_str().unwrap_or_default()) {
                ("", "") => ServiceEvent::Verdict(
                    misplaced_value(answer, "check", Weight::Doubt).map(Objection::Unclear),
                ),
                ("", objection) | (objection, _) => ServiceEvent::verdict(objection.to_owned()),
            },
        })
    }

    fn result_in(&mut self, line: &str, answer: &Value, returns: Returns) -> Result<String, &'static str> {
        let value = answer::value_of(answer);
        Ok(match returns {
            Returns::Text => {
                self.remarks.extend(misplaced_value(answer, "get", Weight::Warning).map(ServiceEvent::Lack));
                optional_text(value)?.to_owned()
            }
            Returns::Json if !value.is_null() => {
                answer::exact_value(line).unwrap_or_else(|| value.to_string())
            }
            Returns::Json | Returns::Nothing => String::new(),
        })
    }

    fn failure(&mut self, id: usize, error: &str) -> Option<ServiceEvent> {
        Some(match self.requests[id].purpose {
            Purpose::Call(number, _) => ServiceEvent::Finished(number, Ending::Unknown(error.to_owned())),
            Purpose::Change(_, member) => ServiceEvent::Log(
                Source::Request,
                format!("the membership change of {member} failed: {error}"),
            ),
            Purpose::Status if mem::replace(&mut self.last_error_of_status, error.to_owned()) == error => {
                return None;
            }
            Purpose::Status => ServiceEvent::Log(Source::Status, format!("a status is discarded: {error}")),
            Purpose::Check => ServiceEvent::Verdict(Some(Objection::Broken(error.to_owned()))),
        })
    }

    fn status(&mut self, value: &Value, is_consistent: bool) -> Result<Sample, &'static str> {
        const SHAPE: &str =
            r#"its "value" must be like {"is_leader":true,"applied":12}, and may have an object "state""#;
        let applied = value["applied"].as_u64().ok_or(SHAPE)?;
        let is_leader = value["is_leader"].as_bool().ok_or(SHAPE)?;
        let is_same = mem::replace(&mut self.last_status, (applied, is_leader)) == (applied, is_leader);
        self.repeats = if is_same { MAX_SKIPPED.min(self.repeats + 1) } else { 0 };
        self.next_sample += self.repeats * self.election_timeout / SAMPLES_PER_TIMEOUT;

        let mut sample = Sample { is_leader, applied, state: None };
        if is_consistent && !value["state"].is_null() {
            let state = sample.state.insert(State::default());
            let mut sorted = value["state"].clone();
            sorted.sort_all_objects();
            for (name, content) in sorted.as_object().ok_or(SHAPE)? {
                state.push(name, &plain_text(content));
            }
        }
        Ok(sample)
    }
}
