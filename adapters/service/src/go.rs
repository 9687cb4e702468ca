//! An executable in Go, as a black box that the simulator can test.

mod record;
mod pipe;
mod translation;
mod memory;
mod child;
mod protocol_two;

use std::{
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use litemap::LiteMap;
use serde_json::Value;
use wavetank_process::{
    BlackBox, Boot, Declaration, DeclarationSyntax, Process, Service,
    service::{Call, Function, Objection, Settings},
};
use xxhash_rust::xxh3::xxh3_64;

use crate::{
    coverage::Build,
    declaration::{FUNCTIONS, complete, declare},
    messages::ServiceEvent,
    process::Supervisor,
    running::Launcher,
    standalone,
    start::Details,
};
use child::GoChild;
use pipe::Pipe;
use protocol_two::{EitherProtocol, ProtocolTwo};
use record::{VERSION_WITH_OWN_KERNEL, VERSION_WITH_QUESTIONS, VERSION_WITH_SETUP_RESULT, VERSIONS};

/// The most uses of files and sockets in init functions that are listed.
const MAX_WARNINGS: usize = 3;

const OUTDATED: &str = "this executable was built with an earlier wavetank, in whose Linux a sync stops the \
    whole process, a write never blocks, and a crash closes no connection. Build it again to find more bugs";

/// The services that have been started, by their command lines.
static KNOWN: Mutex<LiteMap<String, Result<Arc<GoService>, String>>> = Mutex::new(LiteMap::new());

/// An executable that was built with the Go package `wavetank/service`.
#[derive(Debug)]
pub struct GoService {
    command: String,
    declared: &'static Service,
    version: u64,
    /// How init functions have used files and sockets.
    uses_in_init: Vec<String>,
    counted: Option<Arc<Build>>,
}

fn parse_build(functions: Value) -> Option<Arc<Build>> {
    let digest = xxh3_64(functions.to_string().as_bytes());
    Some(Arc::new(Build { digest, functions: serde_json::from_value(functions).ok()? }))
}

fn parse_declaration(json: &[u8]) -> Result<(&'static Service, u64, Option<Arc<Build>>), String> {
    let mut fields = serde_json::from_slice::<Value>(json).map_err(|error| error.to_string())?;
    let version = fields["Version"].as_u64().filter(|version| VERSIONS.contains(version));
    let version = version.ok_or("it was built with another version of wavetank. Build it again")?;
    if let Some(problem) = fields["Problem"].as_str().filter(|problem| !problem.is_empty()) {
        return Err(problem.to_owned());
    }
    // Before version 5, two flags stood for two functions each.
    let has = |function: &Function| match (fields[format!("Has{function:?}")].as_bool(), function) {
        (None, Function::Get | Function::Put) => fields["LacksKeys"] != true,
        (None, Function::AddMember | Function::RemoveMember) => fields["MembersChange"] == true,
        (flag, _) => flag == Some(true),
    };
    let service = Service {
        requests: Some(FUNCTIONS.into_iter().filter(has).collect()),
        runs_on_linux: version != VERSION_WITH_OWN_KERNEL,
        ..serde_json::from_slice(json).map_err(|error| error.to_string())?
    };
    let election_timeout = Duration::from_nanos(fields["ElectionTimeout"].as_u64().unwrap_or(0));
    let service = complete(service, election_timeout).map_err(|problem| problem.message)?;
    Ok((service, version, parse_build(fields["CountedFunctions"].take())))
}

impl GoService {
    /// Returns the service with this command line, or `None` if the executable speaks another protocol.
    /// A service is started once, to read its declaration.
    ///
    /// # Errors
    /// Returns an error if its init functions fail, or register something invalid.
    pub fn named(command: &str) -> Result<Option<Arc<Self>>, String> {
        if !wavetank_pipe::is_service(command) {
            return Ok(None);
        }
        let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        let read =
            || Self::read(command).map_err(|problem| format!("cannot run the service {command}: {problem}"));
        known.entry(command.to_owned()).or_insert_with(read).clone().map(Some)
    }

    /// Returns how many different builds with coverage counters have been [named](Self::named).
    pub fn builds_with_counters() -> usize {
        let known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        let digests = known.values().flatten().filter_map(|service| Some(service.counted.as_ref()?.digest));
        std::collections::BTreeSet::from_iter(digests).len()
    }

    /// Runs the init functions of a service on an empty disk.
    fn read(command: &str) -> Result<Arc<Self>, String> {
        let mut uses_in_init = Vec::new();
        let declaration_in = |event: &ServiceEvent| match event {
            ServiceEvent::Declaration(json) => Some(parse_declaration(json)),
            ServiceEvent::Unsupported(what) => Some(Err(format!("it {what}"))),
            ServiceEvent::UseInInit(words) => {
                uses_in_init.push(words.clone());
                None
            }
            _ => None,
        };
        let (declared, version, counted) = standalone::run(
            &EitherProtocol::launcher(command.to_owned()),
            Details::default(),
            declaration_in,
        )
        .map_err(|crash| format!("while its init functions ran, {}", crash.report))?
        .ok_or("one of its init functions never returns")??;
        Ok(Arc::new(Self { command: command.to_owned(), declared, version, uses_in_init, counted }))
    }

    fn launcher(&self, command: String) -> Launcher {
        let counted = self.counted.clone();
        let takes_questions = VERSION_WITH_QUESTIONS <= self.version;
        let takes_setup_result = VERSION_WITH_SETUP_RESULT <= self.version;
        Box::new(move |_| {
            let mut pipe = Pipe::spawn(&command, false)?;
            pipe.takes_questions = takes_questions;
            pipe.count_coverage(counted.as_ref());
            Ok(Box::new(GoChild { takes_setup_result, ..GoChild::new(pipe) }))
        })
    }

    fn warning_about_added_file(&self) -> Option<String> {
        if self.declared.expected_exits.iter().any(|part| part.trim().is_empty()) {
            return Some("ExpectedExits has a blank string, which excuses nearly every exit. List a part of a log line".to_owned());
        }
        let mut uses = self.uses_in_init.clone();
        uses.dedup();
        if MAX_WARNINGS < uses.len() {
            let omitted = uses.drain(MAX_WARNINGS..).len();
            uses.push(format!("and {omitted} more"));
        }
        (!uses.is_empty()).then(|| {
            format!(
                "during package initialisation, {}. That happens on the simulated disk and network, before \
                 Args can prepare them",
                uses.join("; ")
            )
        })
    }
}

impl BlackBox for GoService {
    fn name(&self) -> &str {
        &self.command
    }

    fn declare(&self, declaration: &mut Declaration) -> &'static Service {
        declaration.vocabulary.declarations = DeclarationSyntax::Go;
        declaration.integration = wavetank_process::Integration::GoService;
        declare(self.declared, declaration)
    }

    fn boot(&self, boot: Boot) -> Box<dyn Process> {
        let command = boot.program.clone();
        if !self.declared.runs_on_linux {
            return Box::new(Supervisor::new(boot, self.declared, ProtocolTwo::launcher(command)));
        }
        Box::new(Supervisor::new(boot, self.declared, self.launcher(command)))
    }

    fn check(&self, history: &[Call], settings: &Settings) -> Option<Objection> {
        standalone::check(&self.launcher(self.command.clone()), history, settings)
    }

    fn render(&self, bytes: &[u8]) -> String {
        if self.declared.runs_on_linux { wavetank_linux::render(bytes) } else { protocol_two::render(bytes) }
    }

    fn warning(&self) -> Option<String> {
        let is_outdated = (!self.declared.runs_on_linux).then(|| OUTDATED.to_owned());
        let warnings = Vec::from_iter(self.warning_about_added_file().into_iter().chain(is_outdated));
        (!warnings.is_empty()).then(|| warnings.join(". Also, "))
    }
}
