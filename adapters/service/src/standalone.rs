//! Starts a service outside any cluster, for its declaration or for the verdict of its check.

use std::rc::Rc;

use wavetank_linux::Settings;
use wavetank_process::{
    Choose, Context, CrashCause, CrashInfo, Label, LocalTime, SnapshotOptions,
    fs::simulated,
    service::{Call, Objection},
};

use crate::{
    linux::Linux,
    log::Log,
    messages::{ServiceEvent, ServiceInput},
    running::{Ended, Launcher},
    start::{Details, MAX_MEMORY, Start},
};

/// How often the process may wait for a timer.
const MAX_TIMERS: usize = 10_000;

/// Nothing unusual happens outside a run.
struct NoChoices;

impl Choose for NoChoices {
    fn choose(&mut self, _: Label, _: u64) -> u64 {
        0
    }
}

/// Runs a service on an empty disk, until `answer_in` finds an answer in an event. Returns `None` if the service
/// waits for ever.
pub(crate) fn run<Answer>(
    launcher: &Launcher,
    details: Details<'_>,
    mut answer_in: impl FnMut(&ServiceEvent) -> Option<Answer>,
) -> Result<Option<Answer>, Box<CrashInfo>> {
    let mut log = Log::default();
    let answered = simulated::enter(&Rc::default(), || {
        let snapshots = SnapshotOptions::default();
        let start = Start::outside_run(&snapshots, details);
        let linux = &mut Linux::new(Settings {
            server: 1,
            memory: *MAX_MEMORY,
            reports_uses: true,
            ..Settings::default()
        });
        let mut service = launcher(&start)?;
        let mut now = start.now;
        let mut timers = 0..MAX_TIMERS;
        service.give(ServiceInput::Start(&start), now, linux)?;
        loop {
            let event =
                service.next(linux, &mut Context::new(LocalTime(now), &mut Vec::new(), &mut NoChoices))?;
            if let Some(answer) = answer_in(&event) {
                return Ok(Some(answer));
            }
            match event {
                ServiceEvent::Idle { timer: Some(timer), .. } if timers.next().is_some() => {
                    now = timer;
                    service.give(ServiceInput::Wake, now, linux)?;
                }
                ServiceEvent::Idle { .. } => return Ok(None),
                ServiceEvent::Log(source, message) => log.add(source, &message, false),
                ServiceEvent::Printed(source, bytes) => {
                    let lines = log.join(source, &bytes);
                    log.add(source, &lines, false);
                }
                _ => (),
            }
        }
    });
    answered.map_err(|mut end: Ended| {
        log.flush().iter().for_each(|(source, line)| log.add(*source, line, false));
        log.explain(&mut end);
        Box::new(end.crash)
    })
}

/// Gives a history to the user's check, in a new process.
pub(crate) fn check(
    launcher: &Launcher,
    history: &[Call],
    settings: &wavetank_process::service::Settings,
) -> Option<Objection> {
    let verdict_in = |event: &ServiceEvent| match event {
        ServiceEvent::Verdict(objection) => Some(objection.clone()),
        ServiceEvent::Unsupported(what) => Some(Some(Objection::Broken(format!("it {what}")))),
        _ => None,
    };
    let details = Details { members: &[], traces: 0, settings: Some(settings), history: Some(history) };
    match run(launcher, details, verdict_in) {
        Ok(Some(objection)) => objection,
        Ok(None) => Some(Objection::Broken("it never returns".to_owned())),
        Err(crash) if crash.cause == CrashCause::Host => Some(Objection::NotRun(crash.report)),
        Err(crash) => Some(Objection::Broken(crash.report)),
    }
}
