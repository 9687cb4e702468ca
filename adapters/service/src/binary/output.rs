//! Decodes what a program prints, and how it ends.

use wavetank_loader::protocol::{Ending, Function};
use wavetank_process::{CrashCause, CrashInfo};

use crate::{
    running::{End, Ended, Exit, Manner, crashed, ended},
    start::MAX_MEMORY,
};

const SHOWN_FRAMES: usize = 16;

/// The exit codes of Go and Rust after a panic.
const PANIC_CODES: [u8; 2] = [2, 101];
const SIGABRT: u8 = 6;
const SIGTERM: u8 = 15;

/// A shell reports the death by a signal as an exit with the code 128 plus the signal's number.
pub(super) const TERMINATED: Exit = Exit { code: 128 + SIGTERM as i64, manner: Manner::Plain };

/// Removes the sequences that colour a terminal. Many servers print them even into a pipe.
pub(super) fn without_colours(text: &str) -> String {
    let mut parts = text.split("\x1b[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        plain += part
            .trim_start_matches(|it: char| it.is_ascii_digit() || it == ';')
            .strip_prefix('m')
            .unwrap_or(part);
    }
    plain
}

/// Describes the end of a program.
pub(super) fn describe(program: &str, ending: &Ending, stack: &[Function]) -> Ended {
    let mut end = match ending {
        Ending::Exited(code) => {
            let mut end = ended(CrashCause::Implementation, format!("{program} exited with the code {code}"));
            end.exit = Some(Exit { code: (*code).into(), manner: Manner::Plain });
            end.may_be_panic = PANIC_CODES.contains(code);
            return end;
        }
        Ending::Killed(number, name) => {
            let report = format!("{program} was killed by {name}");
            let [present, former] = Function::innermost(stack.iter()).map(|own| CrashInfo {
                place: own.first().map(ToString::to_string),
                // An address differs between builds, so it would be of no use in a file of known failures.
                caller: own.get(1).filter(|name| !name.starts_with("0x")).map(ToString::to_string),
                error: name.clone(),
                ..CrashInfo::default()
            });
            // Without symbols, only addresses tell crashes apart. They change with each build.
            let [innermost, _] = Function::innermost(stack.iter());
            let function =
                innermost.first().filter(|name| name.starts_with("0x")).map(|_| innermost.join(" from "));
            let crash = CrashInfo { report, function, former: Some(Box::new(former)), ..present };
            let exit = (*number == SIGTERM).then_some(TERMINATED);
            Box::new(End { crash, exit, may_be_panic: *number == SIGABRT, ..End::default() })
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
            let former = Some(Box::new(describe(program, &Ending::Hung, &[]).crash));
            crashed(CrashInfo { report, cause: CrashCause::Unsupported, former, ..CrashInfo::default() })
        }
        Ending::Hung => {
            let report = format!(
                "{program} seems to spin for ever: it keeps computing, and threads switch only at system calls\n  if it \
                     is just slow, set WAVETANK_ANSWER_SECONDS to raise the timeout"
            );
            crashed(CrashInfo { report, has_hung: true, ..CrashInfo::default() })
        }
    };
    end.notes.push("stack, innermost first:".to_owned());
    end.notes.extend(stack.iter().take(SHOWN_FRAMES).map(|function| format!("  {}", function.name)));
    if let omitted @ 1.. = stack.len().saturating_sub(SHOWN_FRAMES) {
        end.notes.push(format!("  ({omitted} more are in the dump)"));
    }
    end
}
