//! An executable in Go, as a black box that the simulator can test.

mod record;
mod pipe;
mod translation;
mod memory;
mod child;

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
use record::VERSION;

/// The most uses of files and sockets in init functions that are listed.
const MAX_WARNINGS: usize = 3;

const OTHER_VERSION: &str =
    "it was built with another version of wavetank. Build it again with `wavetank go build`";

/// The services that have been started, by their command lines.
static KNOWN: Mutex<LiteMap<String, Result<Arc<GoService>, String>>> = Mutex::new(LiteMap::new());

/// An executable that was built with the Go package `wavetank/service`.
#[derive(Debug)]
pub struct GoService {
    command: String,
    declared: &'static Service,
    /// How init functions have used files and sockets.
    uses_in_init: Vec<String>,
    counted: Option<Arc<Build>>,
}

fn parse_build(functions: Value) -> Option<Arc<Build>> {
    let digest = xxh3_64(functions.to_string().as_bytes());
    Some(Arc::new(Build { digest, functions: serde_json::from_value(functions).ok()? }))
}

fn parse_declaration(json: &[u8]) -> Result<(&'static Service, Option<Arc<Build>>), String> {
    let mut fields = serde_json::from_slice::<Value>(json).map_err(|error| error.to_string())?;
    if let Some(problem) = fields["Problem"].as_str().filter(|problem| !problem.is_empty()) {
        return Err(problem.to_owned());
    }
    let has = |function: &Function| fields[format!("Has{function:?}")] == true;
    let service = Service {
        requests: Some(FUNCTIONS.into_iter().filter(has).collect()),
        ..serde_json::from_slice(json).map_err(|error| error.to_string())?
    };
    let election_timeout = Duration::from_nanos(fields["ElectionTimeout"].as_u64().unwrap_or(0));
    let service = complete(service, election_timeout).map_err(|problem| problem.message)?;
    Ok((service, parse_build(fields["CountedFunctions"].take())))
}

fn launcher(command: String, counted: Option<Arc<Build>>) -> Launcher {
    Box::new(move |_| {
        let mut pipe = Pipe::spawn(&command)?;
        pipe.count_coverage(counted.as_ref());
        Ok(Box::new(GoChild::new(pipe)))
    })
}

impl GoService {
    /// Returns the service with this command line, or `None` if the executable is not a service.
    /// A service is started once, to read its declaration.
    ///
    /// # Errors
    /// Returns an error if it speaks another version of the protocol, or if its init functions fail or
    /// register something invalid.
    pub fn named(command: &str) -> Result<Option<Arc<Self>>, String> {
        let Some(version) = wavetank_pipe::service_version(command) else { return Ok(None) };
        let cannot_run = |problem: &str| format!("cannot run the service {command}: {problem}");
        if version != VERSION {
            return Err(cannot_run(OTHER_VERSION));
        }
        let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
        let read = || Self::read(command).map_err(|problem| cannot_run(&problem));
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
        let launcher = launcher(command.to_owned(), None);
        let (declared, counted) = standalone::run(&launcher, Details::default(), declaration_in)
            .map_err(|crash| format!("while its init functions ran, {}", crash.report))?
            .ok_or("one of its init functions never returns")??;
        Ok(Arc::new(Self { command: command.to_owned(), declared, uses_in_init, counted }))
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
        let launcher = launcher(boot.program.clone(), self.counted.clone());
        Box::new(Supervisor::new(boot, self.declared, launcher))
    }

    fn check(&self, history: &[Call], settings: &Settings) -> Option<Objection> {
        standalone::check(&launcher(self.command.clone(), self.counted.clone()), history, settings)
    }

    fn render(&self, bytes: &[u8]) -> String {
        wavetank_linux::render(bytes)
    }

    fn warning(&self) -> Option<String> {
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
