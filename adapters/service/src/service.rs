//! An executable in Go, as a black box that the simulator can test.

use std::sync::{Arc, Mutex, PoisonError};

use litemap::LiteMap;
use wavetank_process::{
    BlackBox, Boot, CrashCause, Declaration, DeclarationSyntax, Process, Service,
    service::{Call, Objection},
};

use crate::{
    child::{Child, Details},
    declaration::Declared,
    own_kernel,
    process::ServiceProcess,
    running::Launcher,
    standalone::{self, Answer},
};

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
    declared: Declared,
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
        let read = || match Declared::read(command) {
            Ok(declared) => Ok(Arc::new(Self { command: command.to_owned(), declared })),
            Err(problem) => Err(format!("cannot run the service {command}: {problem}")),
        };
        known.entry(command.to_owned()).or_insert_with(read).clone().map(Some)
    }

    fn warning_about_added_file(&self) -> Option<String> {
        if self.declared.expected_exits.iter().any(|part| part.trim().is_empty()) {
            return Some("ExpectedExits has a blank string, which excuses nearly every exit. List a part of a log line".to_owned());
        }
        let mut uses = self.declared.uses_in_init.clone();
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
        let has_own_kernel = self.declared.has_own_kernel();
        let launcher: Launcher = Box::new(move |_| Ok(Box::new(Child::spawn(&command, has_own_kernel)?)));
        Box::new(ServiceProcess::new(boot, &self.declared, launcher))
    }

    fn check(&self, history: &[Call]) -> Option<Objection> {
        let details = Details { history: Some(history), ..Details::default() };
        Some(match standalone::ask(&self.command, details) {
            Ok(Answer::Given(error, _)) if error.is_empty() => return None,
            Ok(Answer::Given(error, _)) => Objection::Violated(String::from_utf8_lossy(&error).into_owned()),
            Ok(Answer::Unsupported(what)) => Objection::Broken(format!("it {what}")),
            Ok(Answer::Missing) => Objection::Broken("it never returns".to_owned()),
            Err(crash) if crash.cause == CrashCause::Host => Objection::NotRun(crash.report),
            Err(crash) => Objection::Broken(crash.report),
        })
    }

    fn render(&self, bytes: &[u8]) -> String {
        if self.declared.has_own_kernel() { own_kernel::render(bytes) } else { wavetank_linux::render(bytes) }
    }

    fn warning(&self) -> Option<String> {
        let is_outdated = self.declared.has_own_kernel().then(|| OUTDATED.to_owned());
        let warnings = Vec::from_iter(self.warning_about_added_file().into_iter().chain(is_outdated));
        (!warnings.is_empty()).then(|| warnings.join(". Also, "))
    }
}
