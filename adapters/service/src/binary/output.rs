//! Decodes how a program ends.

use wavetank_loader::protocol::{Ending, Function};
use wavetank_pipe::crash::{Death, Stack};
use wavetank_process::{CrashCause, CrashInfo};

use crate::{
    running::{Ended, Exit, Manner, crashed, ended},
    start::MAX_MEMORY,
};

const SHOWN_FRAMES: usize = 16;

/// The exit codes of Go and Rust after a panic.
const PANIC_CODES: [u8; 2] = [2, 101];
const SIGABRT: u8 = 6;
const SIGTERM: u8 = 15;

/// A shell reports the death by a signal as an exit with the code 128 plus the signal's number.
pub(super) const TERMINATED: Exit = Exit { code: 128 + SIGTERM as i64, manner: Manner::Plain };

/// Describes the end of a program.
pub(super) fn describe(program: &str, ending: &Ending, stack: &[Function]) -> Ended {
    let is_own = |function: &Function| function.is_own && !function.is_in_runtime_file;
    let functions = Stack::new(stack.iter().map(|function| (&*function.name, is_own(function))));
    let mut end = match ending {
        Ending::Exited(code) => {
            let mut end = ended(CrashCause::Implementation, format!("{program} exited with the code {code}"));
            end.exit = Some(Exit { code: (*code).into(), manner: Manner::Plain });
            end.death = Some(Death::Exit((*code).into()));
            end.stack = functions;
            end.may_be_panic = PANIC_CODES.contains(code);
            return end;
        }
        Ending::Killed(number, name) => {
            let mut end = ended(CrashCause::Implementation, format!("{program} was killed by {name}"));
            end.exit = (*number == SIGTERM).then_some(TERMINATED);
            end.death = Some(Death::Signal(name.clone()));
            end.may_be_panic = *number == SIGABRT;
            end
        }
        Ending::Unsupported(what) => ended(CrashCause::Unsupported, format!("{program} uses {what}")),
        Ending::NotRun(reason) => return ended(CrashCause::Host, reason.clone()),
        Ending::OutOfMemory => ended(
            CrashCause::OutOfMemory,
            format!(
                "{program} is out of memory\n  a process may use {} MiB. Set WAVETANK_SERVICE_MIB to raise the limit",
                *MAX_MEMORY >> 20
            ),
        ),
        Ending::Starved => {
            let report = format!(
                "{program} uses a loop that cannot be interrupted, while another thread could run\n  threads switch only \
                 at system calls and at the C library's locks. If the loop is just slow, set WAVETANK_ANSWER_SECONDS"
            );
            crashed(CrashInfo {
                report,
                cause: CrashCause::Unsupported,
                has_hung: true,
                ..CrashInfo::default()
            })
        }
        Ending::Hung => {
            let report = format!(
                "{program} seems to spin for ever: it keeps computing, and threads switch only at system calls\n  if it \
                     is just slow, set WAVETANK_ANSWER_SECONDS to raise the timeout"
            );
            crashed(CrashInfo { report, has_hung: true, ..CrashInfo::default() })
        }
    };
    match ending {
        // Any allocation may be the one that exceeds the limit.
        Ending::OutOfMemory => end.death = Some(Death::Limit),
        Ending::Hung => (end.death, end.stack) = (Some(Death::Limit), functions),
        _ => end.stack = functions,
    }
    end.notes.push("stack, innermost first:".to_owned());
    end.notes.extend(stack.iter().take(SHOWN_FRAMES).map(|function| format!("  {}", function.name)));
    if let omitted @ 1.. = stack.len().saturating_sub(SHOWN_FRAMES) {
        end.notes.push(format!("  ({omitted} more are in the dump)"));
    }
    end
}
