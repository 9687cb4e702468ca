//! Explains why a service does not start or serve even without faults.
//!
//! The cause is then usually in its configuration or its client, and a report about faults would mislead. So a
//! seed that fails like this is followed by a trial: the recovery phase alone, on a new cluster of the same size.
//!
//! Invariant: a diagnosis changes no verdict, and a seed that passes costs no trial.

mod clues;

use std::io::Write as _;

use linearizability::printable::printable;
use wavetank_sim::{
    checking::{
        checks::{ComplaintKind, CrashKind, FailureCause, Violation},
        names,
    },
    cluster::{Keep, event::Event},
    environment::client::Unsettled,
    random::run::{self, Report},
};

use super::{implementations::all_faults, output::Output, render::count, style::FAILED};
use crate::{
    report::{inert, waits},
    tested::Tested,
};

/// Why a service fails without faults.
#[derive(Clone)]
pub(super) struct Diagnosis {
    pub(super) seed: u64,
    /// That of the trial.
    pub(super) violation: Violation,
    heading: String,
    lines: Vec<String>,
}

/// Returns the violation of a run in which the service, or one of its members, may never have worked.
fn failure_to_serve(report: &Report) -> Option<&Violation> {
    let violation = report.verdict.violation()?;
    let is_suspect = match &violation.cause {
        FailureCause::Stall(_) | FailureCause::Answer(_) => true,
        FailureCause::Complaint(complaint) => complaint.kind == ComplaintKind::History,
        FailureCause::Crash(_) | FailureCause::Unsupported => !report.tally.has_served,
        _ => violation.check == names::STATE_MACHINE_SAFETY,
    };
    is_suspect.then_some(violation)
}

impl Diagnosis {
    /// Only a service gets a diagnosis.
    pub(super) fn is_possible(tested: &Tested) -> bool {
        tested.program.declaration().service.is_some()
    }

    /// Returns `None` unless the run of this seed has failed, and a run without faults fails the same check.
    pub(super) fn of(tested: &Tested, seed: u64, report: &Report) -> Option<Self> {
        if !Self::is_possible(tested) {
            return None;
        }
        let original = failure_to_serve(report)?;

        let mut options = tested.without(&all_faults()).options(seed);
        // The shortest fault phase. The recovery phase then sends requests to every member.
        options.faults.events = 1;
        let keep = Keep { trace: true, ..Keep::default() };
        let trial = run::run(&options, tested.subject(), seed, keep);
        let violation = failure_to_serve(&trial)?;
        let is_crash = matches!(violation.cause, FailureCause::Crash(_) | FailureCause::Unsupported);
        let is_wrong_value = !is_crash && !matches!(violation.cause, FailureCause::Stall(_));
        let problem = match violation.cause.kind() {
            _ if is_wrong_value && clues::are_separate(&trial) => "has servers that disagree",
            _ if is_wrong_value || violation.check != original.check => return None,
            _ if violation.cause.crash_kind() == Some(&CrashKind::Client) => "has a client that fails",
            _ if is_crash => "fails before it serves",
            // The seed has shown that it can serve, so it only needs longer to start than the trial allows.
            Some(Unsettled::CLIENT_NOT_SERVED) if report.tally.has_served && !trial.tally.has_served => {
                return None;
            }
            Some(Unsettled::CLIENT_NOT_SERVED) => "does not serve",
            Some(Unsettled::MEMBER_DOES_NOT_SERVE | Unsettled::NO_STATUS) => {
                "has a member that does not serve"
            }
            _ if clues::idle_member(&trial).is_some() => "has a member that applies nothing",
            // Wrong values are bugs, which a shrunk run explains better.
            _ => return None,
        };
        let mut size = count(options.cluster.voters, "server");
        size.extend(options.cluster.settings.iter().map(|(name, value)| format!(", {name}={value}")));
        let heading = format!("{} {problem}, even without faults ({size})", tested.name());
        let finding = match &violation.cause {
            FailureCause::Stall(stuck) => {
                stuck.outage.message_without_faults.as_ref().unwrap_or(&violation.message)
            }
            _ => &violation.message,
        };
        let message = format!("{}: {finding}", violation.check);
        let mut lines =
            Vec::from_iter(message.lines().map(str::to_owned).chain(clues::lines(&trial, violation)));
        // A server with a wrong address is just idle, and its stacks would push the clues off the screen.
        let mut threads = Event::backdrop(&trial.trace)?.stacks.values().flatten();
        if threads.any(|(thread, _)| thread.waits_for_lock) {
            lines.extend(waits(violation, &trial.trace).iter().map(ToString::to_string));
        }
        Some(Self { seed, violation: violation.clone(), heading, lines })
    }

    pub(super) fn print(&self, output: &mut Output) {
        output.styled(FAILED, &self.heading, "");
        self.lines.iter().for_each(|line| output.line(line));
        output.line("");
        output.flush();
    }

    /// Prints to standard error, for a command whose results must stay as they are.
    pub(super) fn print_aside(&self) {
        let mut stderr = anstream::stderr().lock();
        for line in [&self.heading].into_iter().chain(&self.lines) {
            // If standard error is closed, the results still have the failure.
            _ = writeln!(stderr, "{}", inert(&printable(line)));
        }
    }
}
