//! An executable in Go, as a black box that the simulator can test.

mod record;
mod pipe;
mod translation;
mod memory;
mod child;
mod protocol_two;

use std::sync::{Arc, Mutex, PoisonError};

use litemap::LiteMap;
use serde::Deserialize;
use wavetank_process::{
    BlackBox, Boot, Declaration, DeclarationSyntax, Process, Service,
    service::{Call, Objection},
};

use crate::{
    declaration::Declared, messages::ServiceEvent, process::Supervisor, running::Launcher, standalone,
};
use child::GoChild;
use pipe::Pipe;
use protocol_two::{EitherProtocol, ProtocolTwo};
use record::{VERSION, VERSION_WITH_OWN_KERNEL};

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
    declared: Arc<Declared>,
    /// How init functions have used files and sockets.
    uses_in_init: Vec<String>,
}

/// The fields that say whether the rest of a declaration can be used.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Header {
    version: u64,
    /// What is wrong with the user's file, if anything.
    problem: String,
}

fn parse_declaration(json: &[u8]) -> Result<Declared, String> {
    let Header { version, problem } = serde_json::from_slice(json).map_err(|error| error.to_string())?;
    let has_own_kernel = version == VERSION_WITH_OWN_KERNEL;
    if version != VERSION && !has_own_kernel {
        return Err("it was built with another version of wavetank. Build it again".to_owned());
    }
    if !problem.is_empty() {
        return Err(problem);
    }
    let declared = serde_json::from_slice(json).map_err(|error| error.to_string())?;
    Declared { has_own_kernel, ..declared }.completed().map_err(|(_, message)| message)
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

    /// Runs the init functions of a service on an empty disk.
    fn read(command: &str) -> Result<Arc<Self>, String> {
        let mut uses_in_init = Vec::new();
        let declaration_in = |event| match event {
            ServiceEvent::Declaration(json) => Some(parse_declaration(&json)),
            ServiceEvent::Unsupported(what) => Some(Err(format!("it {what}"))),
            ServiceEvent::UseInInit(words) => {
                uses_in_init.push(words);
                None
            }
            _ => None,
        };
        let declared = standalone::run(&EitherProtocol::launcher(command.to_owned()), None, declaration_in)
            .map_err(|crash| format!("while its init functions ran, {}", crash.report))?
            .ok_or("one of its init functions never returns")??;
        Ok(Arc::new(Self { command: command.to_owned(), declared: Arc::new(declared), uses_in_init }))
    }

    fn warning_about_added_file(&self) -> Option<String> {
        if self.declared.expected_exits.iter().any(|part| part.trim().is_empty()) {
            return Some("ExpectedExits has a blank string, which excuses nearly every exit. List a part of a log line".to_owned());
        }
        let mut uses = self.uses_in_init.clone();
        uses.dedup();
        uses.truncate(MAX_WARNINGS);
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

    fn declare(&self, declaration: &mut Declaration) -> Service {
        declaration.vocabulary.declarations = DeclarationSyntax::Go;
        self.declared.service(declaration)
    }

    fn boot(&self, boot: Boot) -> Box<dyn Process> {
        let command = boot.program.clone();
        if self.declared.has_own_kernel {
            return Box::new(Supervisor::new(boot, &self.declared, ProtocolTwo::launcher(command)));
        }
        let launcher: Launcher =
            Box::new(move |_| Ok(Box::new(GoChild { pipe: Pipe::spawn(&command, false)? })));
        Box::new(Supervisor::new(boot, &self.declared, launcher))
    }

    fn check(&self, history: &[Call]) -> Option<Objection> {
        standalone::check(&EitherProtocol::launcher(self.command.clone()), history)
    }

    fn render(&self, bytes: &[u8]) -> String {
        if self.declared.has_own_kernel { protocol_two::render(bytes) } else { wavetank_linux::render(bytes) }
    }

    fn warning(&self) -> Option<String> {
        let is_outdated = self.declared.has_own_kernel.then(|| OUTDATED.to_owned());
        let warnings = Vec::from_iter(self.warning_about_added_file().into_iter().chain(is_outdated));
        (!warnings.is_empty()).then(|| warnings.join(". Also, "))
    }
}
