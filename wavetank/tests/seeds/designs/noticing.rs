//! Servers that notice when their operator starts them with a wrong disk or other founding members, and servers that only say so.

use std::{
    collections::{BTreeSet, VecDeque},
    sync::Arc,
};

use bytes::Bytes;
use wavetank::implementation::{Audit, Implementation};
use wavetank_process::{
    Boot, Context, Declaration, Description, HaltReason, Input, LocalTime, Observation, OperatorMistake,
    Output, Process, Semantics,
    disk::{FileName, Request, RequestId, Response},
    raft_core::LogSlice,
};
use wavetank_sim::time::Span;

/// The core, with this declaration.
pub(crate) struct Noticing {
    core: Arc<dyn Implementation>,
    declaration: Declaration,
    /// Whether the declaration is true.
    is_honest: bool,
}

impl Noticing {
    /// A server keeps its id and the founding members on its disk, and compares them when it starts.
    pub(crate) fn honest() -> Arc<dyn Implementation> {
        Self::of([OperatorMistake::OtherDisk, OperatorMistake::OtherFounders].into(), true)
    }

    /// A server that declares that it notices a mistake, and does not.
    pub(crate) fn boasting(mistake: OperatorMistake) -> Arc<dyn Implementation> {
        Self::of([mistake].into(), false)
    }

    fn of(notices: BTreeSet<OperatorMistake>, is_honest: bool) -> Arc<dyn Implementation> {
        let core = wavetank_built_in::reference();
        let mut declaration = Declaration::default();
        declaration.semantics = Semantics { notices, ..core.declaration().semantics.clone() };
        Arc::new(Self { core, declaration, is_honest })
    }
}

impl Implementation for Noticing {
    fn name(&self) -> &str {
        self.core.name()
    }

    fn boot(&self, boot: Boot, tick: Span) -> Box<dyn Process> {
        let Boot { id, voters, learners, .. } = &boot;
        let identity = Bytes::from(format!("{id} of {voters:?} {learners:?}"));
        let core = self.core.boot(boot, tick);
        match self.is_honest {
            true => Box::new(Identified { core, identity, waiting: VecDeque::new(), is_known: false }),
            false => core,
        }
    }

    fn describe(&self, bytes: &[u8]) -> Option<Description> {
        self.core.describe(bytes)
    }

    fn render(&self, bytes: &[u8]) -> String {
        self.core.render(bytes)
    }

    fn audit(&self) -> Audit {
        self.core.audit()
    }

    fn declaration(&self) -> &Declaration {
        &self.declaration
    }
}

/// The core below a file that says whose disk this is.
struct Identified {
    core: Box<dyn Process>,
    identity: Bytes,
    /// What arrives before the identity is known.
    waiting: VecDeque<Input>,
    is_known: bool,
}

/// The core numbers its requests from 1.
const OWN: RequestId = RequestId(1 << 40);

impl Identified {
    fn file() -> FileName {
        FileName::from("identity")
    }

    /// Handles an answer about the identity.
    fn compare(&mut self, response: Response, context: &mut Context<'_>) {
        let request = match response {
            Response::Read(found) if found.is_empty() => {
                Request::Write { file: Self::file(), offset: 0, bytes: self.identity.clone() }
            }
            Response::Read(found) if found != self.identity => {
                let [found, own] = [&found, &self.identity].map(|bytes| String::from_utf8_lossy(bytes));
                let reason = format!("this is the disk of {found}, and not of {own}: start it with its own");
                return context.emit(Output::Halt { reason: HaltReason::Other(reason) });
            }
            // It may have been written and not synced.
            Response::Read(_) | Response::Written => Request::Sync { file: Self::file() },
            Response::Synced => {
                self.is_known = true;
                return self.waiting.drain(..).for_each(|input| self.core.handle(input, context));
            }
        };
        context.emit(Output::Disk { id: OWN, request });
    }
}

impl Process for Identified {
    fn handle(&mut self, input: Input, context: &mut Context<'_>) {
        match input {
            Input::Disk { id: OWN, result: Ok(response) } => self.compare(response, context),
            Input::Disk { id: OWN, result: Err(error) } => {
                context.emit(Output::Halt { reason: HaltReason::Other(error.to_string()) });
            }
            input if self.is_known => self.core.handle(input, context),
            input => {
                if matches!(input, Input::Start) {
                    let request = Request::Read { file: Self::file(), offset: 0, most: 1 << 12 };
                    context.emit(Output::Disk { id: OWN, request });
                }
                self.waiting.push_back(input);
            }
        }
    }

    fn deadline(&self) -> Option<LocalTime> {
        self.core.deadline().filter(|_| self.is_known)
    }

    fn observe(&self) -> Option<Observation> {
        self.core.observe()
    }

    fn digest(&self) -> u128 {
        self.core.digest()
    }

    fn log(&self) -> Option<LogSlice> {
        self.core.log()
    }
}
