//! Starts a service outside any cluster, for its declaration or for the verdict of its check.

use std::rc::Rc;

use wavetank_linux::Settings;
use wavetank_process::{
    Choose, Context, CrashCause, Label, LocalTime, SnapshotOptions,
    fs::simulated,
    service::{Call, Objection},
};

use crate::{
    linux::Linux,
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
    history: Option<&[Call]>,
    mut answer_in: impl FnMut(ServiceEvent) -> Option<Answer>,
) -> Result<Option<Answer>, Ended> {
    simulated::enter(&Rc::default(), || {
        let snapshots = SnapshotOptions::default();
        let start = Start::outside_run(&snapshots, Details { history, ..Details::default() });
        let linux = &mut Linux::new(Settings {
            server: 1,
            memory: *MAX_MEMORY,
            reports_uses: true,
            ..Settings::default()
        });
        let mut service = launcher(&start)?;
        let mut now = start.now;
        let mut timers = 0;
        service.give(ServiceInput::Start(&start), now, linux)?;
        loop {
            let event =
                service.next(linux, &mut Context::new(LocalTime(now), &mut Vec::new(), &mut NoChoices))?;
            let idle = if let ServiceEvent::Idle { timer } = event { Some(timer) } else { None };
            if let Some(answer) = answer_in(event) {
                return Ok(Some(answer));
            }
            let Some(timer) = idle else { continue };
            let Some(timer) = timer.filter(|_| timers < MAX_TIMERS) else { return Ok(None) };
            timers += 1;
            now = timer;
            service.give(ServiceInput::Wake, now, linux)?;
        }
    })
}

/// Gives a history to the user's check, in a new process.
pub(crate) fn check(launcher: &Launcher, history: &[Call]) -> Option<Objection> {
    let verdict_in = |event| match event {
        ServiceEvent::Verdict(objection) => Some(objection),
        ServiceEvent::Unsupported(what) => Some(Some(Objection::Broken(format!("it {what}")))),
        _ => None,
    };
    match run(launcher, Some(history), verdict_in) {
        Ok(Some(objection)) => objection,
        Ok(None) => Some(Objection::Broken("it never returns".to_owned())),
        Err(crash) if crash.cause == CrashCause::Host => Some(Objection::NotRun(crash.report)),
        Err(crash) => Some(Objection::Broken(crash.report)),
    }
}
