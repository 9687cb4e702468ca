//! Probes a program once before its first run, to find out what it supports and to check that it
//! writes exactly one line per input.
//!
//! Answers are not numbered, so after one extra line, every later answer would be matched with the
//! wrong input. Most extra lines are detected immediately because they are not valid answers. The
//! exception is an answer to `stop`: there should be none, but it looks like any other answer.

use std::sync::{LazyLock, Mutex, PoisonError};

use litemap::LiteMap;
use raft_types::NodeId;

use crate::{
    answer::ProgramAnswer,
    declaration::ProgramDeclaration,
    input::{ProgramInput, StartInput},
    program::{self, Program},
};

/// What stands for the declaration of a program whose answers cannot be read or trusted.
static UNDECLARED: LazyLock<ProgramDeclaration> = LazyLock::new(ProgramDeclaration::default);

/// What the program with this command line declares. If its trial fails, the start of a server reports that.
pub(crate) fn declared_by(program: &str) -> &'static ProgramDeclaration {
    try_out(program).unwrap_or(&UNDECLARED)
}

/// Why a program cannot be tested.
#[derive(Clone, Debug)]
pub(crate) struct TrialFailure {
    pub(crate) words: String,
    /// Whether the program has answered at all.
    has_started: bool,
    /// Set if the program is a service.
    service_version: Option<String>,
}

impl TrialFailure {
    fn new(words: String, has_started: bool) -> Self {
        Self { words, has_started, service_version: None }
    }
}

/// The declarations of programs, by their command lines.
static KNOWN: Mutex<LiteMap<String, Result<&'static ProgramDeclaration, TrialFailure>>> =
    Mutex::new(LiteMap::new());

/// Returns the reason why the given program cannot be started, using the program's own error output
/// where available. Returns `None` if the program answered at least once.
pub fn cannot_start(command: &str) -> Option<String> {
    try_out(command).err().filter(|problem| !problem.has_started).map(|problem| problem.words)
}

/// What a service answers to any line. The version of its protocol follows.
const SERVICE: &str = "\"service\"";

/// Why a service cannot be run as a program.
const NO_PROGRAM: &str =
    "this is a service, which only the `wavetank` command can run: try `wavetank explore`";

/// If this command line starts a service, returns the version of its protocol, which is not that of programs.
pub fn service_version(command: &str) -> Option<String> {
    try_out(command).err()?.service_version
}

/// The declaration of the program with this command line.
///
/// # Errors
/// When the program ends at once, is silent, answers a line that has no answer, or declares something invalid.
pub(crate) fn try_out(command: &str) -> Result<&'static ProgramDeclaration, TrialFailure> {
    let mut known = KNOWN.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = known.get(command) {
        return known.clone();
    }
    let outcome = ask(command).map(|declaration| match declaration {
        Some(declaration) => Box::leak(Box::new(declaration)),
        // An answer cannot be read. The run asks again, and shows what is wrong.
        None => &*UNDECLARED,
    });
    known.insert(command.to_owned(), outcome.clone());
    outcome
}

/// The term in which the second server starts. No earlier answer contains it.
const TERM: u64 = 7;

/// The check that a program fails if it cannot start a server.
const FAILED_START: &str = "Start";

fn ask(command: &str) -> Result<Option<ProgramDeclaration>, TrialFailure> {
    // A separate process: in the one that runs use, superfluous answers would disturb them.
    let mut program = Program::start(command).map_err(|words| TrialFailure::new(words, false))?;
    let id = NodeId::new(1).expect("not zero");
    let answers = start_twice(command, &mut program, &id);
    program.end();
    let Some([first, second]) = answers? else { return Ok(None) };
    let (Ok(first), Ok(second)) = (ProgramAnswer::read(&first), ProgramAnswer::read(&second)) else {
        return Ok(None);
    };
    let failure = |what: &str, has_started| TrialFailure::new(format!("{command}: {what}"), has_started);
    let declaration = ProgramDeclaration::read(&first.declared).map_err(|reason| failure(&reason, true))?;
    // A program that forgets its term gives the same answer, and the checks find that.
    if second.term < TERM && program::answers_stop(command, &id) {
        let what = "the program must not answer `stop`: every later answer would be off by one line";
        return Err(failure(what, true));
    }
    match declaration.out_of_range() {
        Some(reason) => Err(failure(&reason, false)),
        None => Ok(Some(declaration)),
    }
}

/// The answers to two starts. `None` if the program gives no valid answer to the first, or none to the second.
fn start_twice(
    command: &str,
    program: &mut Program,
    id: &NodeId,
) -> Result<Option<[String; 2]>, TrialFailure> {
    let first = start(command, program, StartInput::alone(id))?;
    let Some(first) = first else { return Ok(None) };
    if let Some(version) = first.strip_prefix(SERVICE) {
        return Err(TrialFailure {
            service_version: Some(version.trim().to_owned()),
            ..TrialFailure::new(format!("{command}: {NO_PROGRAM}"), false)
        });
    }
    let Ok(answer) = ProgramAnswer::read(&first) else { return Ok(None) };
    // Nothing has happened to this server yet, so the cause is how the program is set up.
    if let Some(failed) = answer.fail.filter(|failed| failed.check == FAILED_START) {
        let words = format!("{command} cannot be started. It reported:\n{}", failed.message);
        return Err(TrialFailure::new(words, false));
    }
    let second = start(command, program, StartInput { term: TERM, ..StartInput::alone(id) })?;
    Ok(second.map(|second| [first, second]))
}

/// Starts and stops a server, and returns the program's answer.
fn start(
    command: &str,
    program: &mut Program,
    start: StartInput<'_>,
) -> Result<Option<String>, TrialFailure> {
    let is_first = start.term != TERM;
    let server = program.new_server();
    match program.ask(server, &ProgramInput::Start(start)).map(str::to_owned) {
        Ok(answer) => {
            program.stop_server(server);
            Ok(Some(answer))
        }
        // To wait for it once more would take as long again.
        Err(reason) if program.was_silent() => Err(TrialFailure::new(reason, !is_first)),
        Err(reason) if is_first && !program.has_answered() => {
            let words = match program.last_errors() {
                errors if errors.is_empty() => reason,
                errors => format!("{command} cannot be started. It reported:\n{errors}"),
            };
            Err(TrialFailure::new(words, false))
        }
        Err(_) => Ok(None),
    }
}

#[cfg(test)]
mod tests {
    use wavetank_process::LastingFault;

    use super::*;

    /// A program that gives the same answer to each start, with these further fields.
    fn declaring(fields: &str) -> String {
        let answer = format!(r#"{{"role": "follower", "term": {TERM}, "commit": 0{fields}}}"#);
        format!(
            "/bin/sh -c 'while read -r line; do case $line in *start*) echo \"$0\";; esac; done' '{answer}'"
        )
    }

    #[test]
    fn a_program_declares_the_faults_that_it_tolerates() {
        let endured = |fields| &try_out(&declaring(fields)).unwrap().common.endures;
        assert_eq!(
            endured(r#", "endures": ["hanging_disk", "pauses"]"#),
            &[LastingFault::HangingDisk, LastingFault::Pauses].into()
        );
        assert!(endured("").is_empty());
    }

    #[test]
    fn a_program_may_list_no_unknown_name() {
        let supports = |names: &str| try_out(&declaring(&format!(r#", "supports": [{names}]"#)));
        assert!(supports(r#""read""#).unwrap().supports(crate::declaration::Extra::Read));
        assert!(supports(r#""no_role""#).unwrap_err().words.contains("unknown variant `no_role`"));
    }

    #[test]
    fn a_program_starts_as_it_would_in_a_shell() {
        let program = declaring(r#", "members_change": true"#);
        for before in ["LOG=1", "cd / &&", "cd /;", "exec", "cat |", "false ||", ". /dev/null\n"] {
            assert!(declared_by(&format!("{before} {program}")).common.members_change, "{before}");
        }
        // Without special characters.
        let said = cannot_start("MESSAGE=tide /bin/sh -c 'exec printenv MESSAGE'");
        assert_eq!(said, None, "it has answered, although with no JSON");
    }

    #[test]
    fn contradictory_rules_for_ids_are_refused() {
        let both = declaring(r#", "allows_empty_rejoin": true, "never_reuses_ids": true"#);
        assert!(cannot_start(&both).unwrap().contains("contradicts"));
    }

    #[test]
    fn an_invalid_declaration_is_named() {
        let failure = try_out(&declaring(r#", "cluster_sizes": 3"#)).unwrap_err();
        assert!(
            failure.words.contains("the program declared an invalid `cluster_sizes`"),
            "{}",
            failure.words
        );
    }
}
