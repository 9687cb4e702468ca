//! Finds the process that answers for a program, behind any wrappers. This needs the `/proc` of Linux.

use std::{
    fs::{self, Metadata},
    os::unix::fs::MetadataExt as _,
    path::Path,
};

use raft_types::NodeId;

use super::Program;
use crate::input::{ProgramInput, StartInput};

/// Starts a program once more, and returns whether the process that answers has this file open.
pub fn answers_with_open(name: &str, file: &Path) -> bool {
    let Ok(mut program) = Program::start(name) else { return false };
    let (id, server) = (NodeId::new(1).expect("not zero"), program.new_server());
    let has_answered = program.ask(server, &ProgramInput::Start(StartInput::alone(&id))).is_ok();
    let output = program.pipes.output_metadata();
    let answerers = output.map(|output| innermost_with_open(program.group.program.id(), &output));
    let answerers = answerers.unwrap_or_default();
    let all_have_file =
        fs::metadata(file).is_ok_and(|file| answerers.iter().all(|process| has_open(*process, &file)));
    program.end();
    has_answered && !answerers.is_empty() && all_have_file
}

/// A wrapper that waits for its child has the pipe open too, so a process counts only if no descendant does.
fn innermost_with_open(process: u32, pipe: &Metadata) -> Vec<u32> {
    let below = children(process).into_iter().flat_map(|child| innermost_with_open(child, pipe));
    let below = Vec::from_iter(below);
    if below.is_empty() && has_open(process, pipe) { vec![process] } else { below }
}

fn children(process: u32) -> Vec<u32> {
    let threads = fs::read_dir(format!("/proc/{process}/task")).into_iter().flatten().flatten();
    let lists = threads.filter_map(|thread| fs::read_to_string(thread.path().join("children")).ok());
    String::from_iter(lists).split_whitespace().filter_map(|child| child.parse().ok()).collect()
}

fn has_open(process: u32, file: &Metadata) -> bool {
    let descriptors = fs::read_dir(format!("/proc/{process}/fd")).into_iter().flatten().flatten();
    let mut opened = descriptors.filter_map(|descriptor| fs::metadata(descriptor.path()).ok());
    opened.any(|opened| (opened.dev(), opened.ino()) == (file.dev(), file.ino()))
}
