//! Finds the process that answers for a program, behind any wrappers. This needs the `/proc` of Linux.

use std::fs::Metadata;

use raft_types::NodeId;

use super::{Program, processes::HostProcess};
use crate::input::{ProgramInput, StartInput};

/// Starts a program once more, and returns whether all processes that answer are `accepted`. Also notes its code.
pub fn inspect_answerers(name: &str, accepted: impl Fn(&HostProcess) -> bool) -> bool {
    let Ok(mut program) = Program::start(name) else { return false };
    let (id, server) = (NodeId::new(1).expect("not zero"), program.new_server());
    let has_answered = program.ask(server, &ProgramInput::Start(StartInput::alone(&id))).is_ok();
    let outermost = HostProcess::with_id(program.group.program.id());
    let answerers = program.pipes.output_metadata().map(|output| innermost_with_open(outermost, &output));
    let answerers = answerers.unwrap_or_default();
    let are_accepted = answerers.iter().all(accepted);
    program.group.note_loaded_code();
    program.end();
    has_answered && !answerers.is_empty() && are_accepted
}

/// A wrapper that waits for its child has the pipe open too, so a process counts only if no descendant does.
fn innermost_with_open(process: HostProcess, pipe: &Metadata) -> Vec<HostProcess> {
    let below = process.children().into_iter().flat_map(|child| innermost_with_open(child, pipe));
    let below = Vec::from_iter(below);
    if below.is_empty() && process.has_open(pipe) { vec![process] } else { below }
}
