//! `wavetank replay --dump`: writes the disks, logs, stacks and traffic of a service as ordinary files.

mod folder;
mod disk;

use std::{
    fmt::Write as _,
    fs, io,
    path::{Path, PathBuf},
    sync::mpsc,
    time::Duration,
};

use clap::Args;
use linearizability::printable::printable;
use wavetank_process::{
    raft_core::NodeId,
    service::{CLIENT_LOG, SERVER_LOG},
};
use wavetank_service::{Capture, EPOCH};
use wavetank_sim::{
    cluster::{
        Journal,
        backdrop::Stacks,
        dump::{Dump, ServerDump},
        event::Event,
    },
    limits::debugger::{BreakError, Breakpoint},
    random::run::Report,
};

use super::{
    implementations, input::parse_count, invocation, mistake::Mistake, shell::quoted, target::Target,
};
use crate::files::mistake::plainly;

#[derive(Debug, Args)]
pub(super) struct DumpOptions {
    /// Write a service's disks, logs, stacks, traffic and history to this folder. It must be new, empty, or an
    /// unchanged earlier dump
    #[arg(long = "dump", value_name = "FOLDER")]
    pub(super) folder: Option<PathBuf>,
    /// Take the dump after this event [default: the failure, or the end]
    #[arg(long, value_name = "EVENT", requires = "folder", value_parser = parse_count)]
    at: Option<u64>,
}

/// Returns a hint with the command that dumps a run. `run` is a seed or a file.
pub(super) fn hint(run: &str, implementation: &str) -> String {
    let command = invocation::command();
    let flag = implementations::flag(implementation);
    format!("to get the disks, logs, stacks and traffic: {command} replay {} {flag} --dump dump", quoted(run))
}

pub(super) fn hint_if_service(trace: &[Event], run: &str, implementation: &str) -> Option<String> {
    crate::service_report::is_of_service(trace).then(|| hint(run, implementation))
}

fn take(target: &Target, event: Option<u64>) -> Result<(Report, Dump), Mistake> {
    let (sender, receiver) = mpsc::channel();
    let report = target.play(Journal::for_dump(event, sender))?;
    Ok((report, receiver.try_recv().expect("the end of a service's run completes its dump")))
}

/// Returns the server and the input that cause the event of a breakpoint, if the run is that of a service.
pub(super) fn input_of(breakpoint: &Breakpoint, target: &Target) -> Result<Option<(NodeId, u64)>, Mistake> {
    let Some(event) = target.programs[0].declaration().service.and_then(|_| breakpoint.take_event()) else {
        return Ok(None);
    };
    let (report, dump) = take(target, Some(event).filter(|event| 0 < *event))?;
    if !(1..=report.events).contains(&event) {
        return Err(BreakError::NoEvent { event, last: report.events }.into());
    }
    Ok(dump.last_input)
}

impl DumpOptions {
    /// Writes the dump, if one is wanted, and returns its event. It takes a run of its own.
    pub(super) fn write(&self, target: &Target) -> Result<Option<u64>, Mistake> {
        let Some(folder) = &self.folder else { return Ok(None) };
        if target.programs[0].declaration().service.is_none() {
            return Err(Mistake::with_advice(
                "--dump needs a Go service or a binary",
                "for a Raft library, use --html or --history",
            ));
        }
        let unusable = |error: io::Error| {
            let problem = format!("cannot dump to {}: {}", folder.display(), plainly(&error));
            Mistake::with_advice(problem, "pass a new or empty folder to --dump, on a disk with free space")
        };
        folder::check(folder).map_err(unusable)?;
        let (report, dump) = take(target, self.at)?;
        let event = dump.taken_at.unwrap_or(report.events);
        if let Some(wanted) = self.at.filter(|wanted| event < *wanted) {
            return Err(Mistake::with_advice(
                format!("the run never reaches event {wanted}"),
                format!("pass at most {event} to --at"),
            ));
        }
        folder::replace(folder, |folder| write_all(&dump, &report, folder)).map_err(unusable)?;
        Ok(Some(event))
    }
}

fn write_all(dump: &Dump, report: &Report, folder: &Path) -> io::Result<()> {
    for (id, server) in &dump.servers {
        write_server(server, &folder.join(id.to_string()))?;
    }
    let mut capture = Capture::default();
    for (time, servers, message) in &dump.messages {
        capture.add(Duration::from_nanos(EPOCH + time.0), servers.map(NodeId::number), message);
    }
    fs::write(folder.join("traffic.pcap"), capture.into_bytes())?;
    fs::write(folder.join("history.jsonl"), &dump.history)?;
    let calls = dump.calls.iter().map(|call| Ok(serde_json::to_string(call)? + "\n"));
    fs::write(folder.join("calls.jsonl"), calls.collect::<io::Result<String>>()?)?;
    let mut trace = String::new();
    for event in
        report.trace.iter().filter(|event| event.what.is_in_json() && Some(event.event) <= dump.taken_at)
    {
        let seconds = Duration::from_nanos(event.time.0).as_secs_f64();
        for line in event.what.to_string().lines() {
            _ = writeln!(trace, "{:>6} {seconds:>11.6}  {}", event.event, printable(line));
        }
    }
    fs::write(folder.join("trace.txt"), trace)
}

fn write_server(server: &ServerDump, folder: &Path) -> io::Result<()> {
    // A spare may never have started.
    let Some(at_start) = &server.disk_at_start else { return Ok(()) };
    fs::create_dir(folder)?;
    disk::write(&server.disk, &folder.join("disk"))?;
    disk::write(at_start, &folder.join("disk-at-start"))?;
    for (target, name) in [(SERVER_LOG, "log.txt"), (CLIENT_LOG, "client-log.txt")] {
        let lines = server.log.iter().filter(|line| line.target == target);
        let text = String::from_iter(lines.flat_map(|line| [&line.message, "\n"]));
        if target == SERVER_LOG || !text.is_empty() {
            fs::write(folder.join(name), text)?;
        }
    }
    fs::write(folder.join("stacks.txt"), text_of(&server.stacks))
}

fn text_of(stacks: &Stacks) -> String {
    if stacks.is_empty() {
        return "no stacks: the server is down, or its process could not report them\n".to_owned();
    }
    let mut text = String::new();
    for (thread, waited) in stacks {
        _ = writeln!(
            text,
            "{} [{}, {:.3?}]:",
            printable(&thread.name),
            thread.state,
            Duration::from_nanos(waited.0)
        );
        for frame in &thread.frames {
            _ = writeln!(text, "{}\n\t{}", frame.function, frame.location);
        }
        text.push('\n');
    }
    text
}
