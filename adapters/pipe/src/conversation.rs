//! Exchanges protocol lines between the simulator and one server hosted by a program.

use std::{cell::RefCell, mem, rc::Rc};

use xxhash_rust::xxh3::xxh3_128;

use crate::{input::ProgramInput, program::Program, wrong::WrongAnswer};

/// One server's share of a program. The program is told when this is dropped.
#[derive(Debug)]
pub(crate) struct Conversation {
    program: Rc<RefCell<Program>>,
    /// The program's number for this server. The program never gets this number for another server.
    server: u64,
    /// Ticks that have passed. The program is told of them along with the next question.
    pub(crate) untold_ticks: u64,
    /// A digest of all answers of the program.
    digest: u128,
    /// A buffer for computing it.
    digested: Vec<u8>,
}

/// Carries out the line that answers an input. Returns the reason if the program refuses.
pub(crate) type Listener<'a> =
    &'a mut dyn FnMut(&ProgramInput<'_>, &str) -> Result<Option<String>, WrongAnswer>;

impl Conversation {
    pub(crate) fn new(program: Rc<RefCell<Program>>) -> Self {
        let server = program.borrow_mut().new_server();
        Self { program, server, untold_ticks: 0, digest: 0, digested: Vec::new() }
    }

    pub(crate) fn digest(&self) -> u128 {
        self.digest
    }

    /// Asks the program, after it is told of the ticks that have passed. If it refuses, returns the reason.
    ///
    /// # Panics
    /// When the program does not answer, or when its answer is invalid. The simulator treats that
    /// like a panic of the process.
    pub(crate) fn ask(&mut self, input: &ProgramInput<'_>, listener: Listener<'_>) -> Option<String> {
        let server = self.server;
        match mem::take(&mut self.untold_ticks) {
            0 => self.hear(input, &|program| program.ask(server, input), listener),
            ticks => {
                let ticks = &ProgramInput::Ticks(ticks);
                self.hear(ticks, &|program| program.ask_first(server, ticks, Some(input)), listener);
                self.hear(input, &Program::next_answer, listener)
            }
        }
    }

    /// Passes the answer to an input, which `read` gets from the program, to the listener.
    fn hear(
        &mut self,
        input: &ProgramInput<'_>,
        read: &dyn Fn(&mut Program) -> Result<&str, String>,
        listener: Listener<'_>,
    ) -> Option<String> {
        let mut program = self.program.borrow_mut();
        let line = match read(&mut program) {
            Ok(line) => line,
            Err(report) => {
                program.log_output();
                program.fail(report)
            }
        };
        self.digested.clear();
        self.digested.extend_from_slice(&self.digest.to_le_bytes());
        self.digested.extend_from_slice(line.as_bytes());
        self.digest = xxh3_128(&self.digested);
        let heard = listener(input, line);
        program.log_output();
        heard.unwrap_or_else(|wrong| wrong.end(&mut program))
    }

    /// Ends the program because of an error in its answers.
    pub(crate) fn complain(&self, error: String) -> ! {
        WrongAnswer::Invalid(error).end(&mut self.program.borrow_mut())
    }
}

impl Drop for Conversation {
    fn drop(&mut self) {
        self.program.borrow_mut().stop_server(self.server);
    }
}
