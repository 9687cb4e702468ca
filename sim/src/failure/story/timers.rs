//! Computes how long servers waited, to help explain violations that may be caused by a timer bug.
//!
//! Durations are measured in election timeouts, using each server's own clock. Milliseconds would
//! not be meaningful, because an implementation may count ticks or keep its own time, and steps can
//! advance the clocks of individual servers.

use std::collections::BTreeMap;

use litemap::LiteMap;
use wavetank_engine::{
    checking::{checks::Violation, names},
    cluster::{
        action::{Action, Effect},
        event::{Event, Message, What},
    },
    environment::time::Time,
};
use wavetank_process::{Control, Observation, Role, raft_core::NodeId};

/// An election timer fires after one to two election timeouts. These are tenths.
const SOONEST: u64 = 10;
const LATEST: u64 = 20;

/// The times that explain a violation.
#[derive(Default)]
pub(super) struct Waits {
    /// How long a server had waited when it campaigned, by the position of that event.
    pub(super) campaigns: BTreeMap<usize, String>,
    /// The servers that have waited too long in the end.
    pub(super) overdue: Vec<String>,
}

/// The last event at which a server should have restarted its timer.
#[derive(Clone, Copy)]
enum Reset {
    Start,
    Vote(NodeId),
    Campaign,
    Leader(NodeId),
    /// For a leader: any message of another server.
    Contact,
    SteppingDown,
}

impl Reset {
    fn words(self) -> String {
        match self {
            Self::Start => "it started".to_owned(),
            Self::Vote(candidate) => format!("it voted for {candidate}"),
            Self::Campaign => "it last campaigned".to_owned(),
            Self::Leader(leader) => format!("it last heard from leader {leader}"),
            Self::Contact => "it last heard from another server".to_owned(),
            Self::SteppingDown => "it stepped down".to_owned(),
        }
    }
}

/// The election timer of one server, as it should be.
#[derive(Default)]
struct Timer {
    /// How far its clock has jumped, in nanoseconds.
    ahead: u64,
    /// Whether its clock runs at another speed. Then its times are not told.
    drifts: bool,
    state: Observation,
    /// With the reading of its clock. `None` while it does not run.
    reset: Option<(Reset, u64)>,
    /// The last event in which it was told to campaign.
    ordered: Option<u64>,
}

impl Timer {
    fn restart(&mut self, reset: Reset, now: Time) {
        self.reset = Some((reset, now.0 + self.ahead));
    }

    /// How many tenths of this timeout have passed, and since what.
    fn waited(&self, now: Time, timeout: u64) -> Option<(u64, Reset)> {
        let (reset, since) = self.reset.filter(|_| !self.drifts)?;
        Some(((now.0 + self.ahead).saturating_sub(since).saturating_mul(10).checked_div(timeout)?, reset))
    }

    fn receive(&mut self, message: &Message, now: Time) {
        let Some(from) = message.from.server().filter(|_| self.reset.is_some()) else { return };
        if self.state.role == Role::Leader {
            self.restart(Reset::Contact, now);
        } else if message.known_kind().is_of_leader() && Some(self.state.term) <= message.term {
            self.restart(Reset::Leader(from), now);
        }
    }

    /// Why a change to this state restarts the timer, if it does.
    fn reset_by(before: Option<&Observation>, now: &Observation) -> Option<Reset> {
        let Some(before) = before else { return Some(Reset::Start) };
        let has_new_role = (before.role, before.term) != (now.role, now.term);
        match (before.role, now.role) {
            (_, Role::Candidate | Role::PreCandidate) => has_new_role.then_some(Reset::Campaign),
            (_, Role::Leader) => has_new_role.then_some(Reset::Contact),
            (Role::Leader, _) => Some(Reset::SteppingDown),
            _ => now.vote.filter(|_| (before.term, before.vote) != (now.term, now.vote)).map(Reset::Vote),
        }
    }
}

pub(super) fn timeouts(tenths: u64) -> String {
    format!("{}.{} election timeouts", tenths / 10, tenths % 10)
}

pub(super) fn waits(violation: &Violation, trace: &[Event]) -> Waits {
    let mut waits = Waits::default();
    let may_be_timers = [names::EXPECTATION, names::LIVENESS, names::STEP_DOWN].contains(&&*violation.check);
    let Some(backdrop) = Event::backdrop(trace).filter(|_| may_be_timers) else { return waits };
    let timeout = backdrop.election_timeout.as_nanos();
    let last_step = trace.iter().rposition(|event| matches!(event.what, What::Step { .. })).unwrap_or(0);
    let mut timers = LiteMap::<NodeId, Timer>::new();
    for (place, Event { event, time, what, .. }) in trace.iter().enumerate() {
        let server = match what {
            What::Message(message) => message.to.server(),
            what => what.about().servers.first().copied(),
        };
        let Some(server) = server else { continue };
        let timer = timers.entry(server).or_default();
        match what {
            What::Message(message) => timer.receive(message, *time),
            What::State { before, now, .. } => {
                let reset = Timer::reset_by(before.as_ref(), now);
                // A pre-vote that succeeds, and a leadership transfer, begin an election without a timer.
                let is_by_timer = timer.ordered != Some(*event) && !has_arrival(trace, place);
                if let (Some(Reset::Campaign), Some((tenths, since))) = (reset, timer.waited(*time, timeout))
                    && is_by_timer
                    && (tenths < SOONEST || last_step < place)
                {
                    waits.campaigns.insert(place, format!("{} after {}", timeouts(tenths), since.words()));
                }
                timer.state = *now;
                if let Some(reset) = reset {
                    timer.restart(reset, *time);
                }
            }
            What::Done { action: Action::Skew { forward, ppm, .. }, .. } => {
                timer.ahead += forward.as_nanos();
                timer.drifts |= *ppm != 0;
            }
            What::Done { action: Action::Order { control: Control::Campaign, .. }, .. } => {
                timer.ordered = Some(*event);
            }
            What::Done { effect: Effect::Crashed(_), .. }
            | What::Done { action: Action::Pause(_), .. }
            | What::Halted { .. } => timer.reset = None,
            _ => (),
        }
    }

    let end = trace.last().map_or(Time::ZERO, |event| event.time);
    let has_terms = timers.values().any(|timer| 0 < timer.state.term.0);
    for (server, timer) in timers.iter() {
        // A spare server stays in term 0, and is right not to campaign.
        let is_spare = has_terms && timer.state.term.0 == 0;
        let is_named = violation.about.servers.is_empty() || violation.about.servers.contains(server);
        let Some((tenths, since)) = timer.waited(end, timeout) else { continue };
        if is_named && !is_spare && LATEST < tenths {
            let what = if timer.state.role == Role::Leader { "remains leader" } else { "has not campaigned" };
            waits.overdue.push(format!("{server} {what}, {} after {}", timeouts(tenths), since.words()));
        }
    }
    waits
}

/// Whether a message has arrived in the event at this position.
fn has_arrival(trace: &[Event], place: usize) -> bool {
    let mut earlier = trace[..place].iter().rev().take_while(|event| event.event == trace[place].event);
    earlier.any(|event| matches!(event.what, What::Message(_)))
}
