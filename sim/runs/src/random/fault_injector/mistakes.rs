//! Operator errors: starting a server with the wrong disk or the wrong initial members.
//!
//! Random runs only inject the errors that an implementation
//! [detects](wavetank_process::Semantics::notices). The server then refuses to serve until the
//! operator corrects the error some time later.

use wavetank_process::{OperatorMistake, raft_core::NodeId};

use super::{Fault, FaultKind, FaultTimer, Healing, Phase, Proof, Strike, Turn};
use wavetank_engine::{
    cluster::{
        action::{Action, WrongStart},
        position,
    },
    environment::choices::{Site, labels},
};

/// A server has refused to serve.
const NOTICED: Proof = Proof::Growth(|cluster, _| cluster.tally().noticed_mistakes);

pub(super) struct OperatorErrors;

impl Fault for OperatorErrors {
    /// Restarts a server wrongly. For an old copy of its disk, the copy is made now and used later.
    fn strike(&mut self, turn: &mut Turn<'_>, server: NodeId, _: Phase) -> Option<Strike> {
        let noticed = Vec::from_iter(turn.cluster.servers()[position(server)].semantics.notices.iter());
        let mut others = turn.cluster.ids().filter(|id| *id != server);
        let mistake = match turn.choices.pick_if_any(Site::global(labels::FAULT_DISK), &noticed)? {
            OperatorMistake::EmptyDisk => WrongStart::EmptyDisk,
            OperatorMistake::OldDisk => {
                let (actions, end) = (vec![Action::BackUp(server)], restart(server, WrongStart::OldDisk));
                return Some(Strike::Timed { actions, end, max_timeouts: 8, proof: NOTICED });
            }
            OperatorMistake::OtherDisk => WrongStart::DiskOf(others.next()?),
            OperatorMistake::OtherFounders => WrongStart::Founders(vec![server]),
        };
        let actions = restart(server, mistake);
        Some(Strike::Timed { actions, end: correct(server), max_timeouts: 4, proof: NOTICED })
    }

    fn end(&mut self, turn: &mut Turn<'_>, timer: FaultTimer) {
        if let Some(server) = pending_victim(&timer) {
            turn.set_timer(FaultTimer::new(FaultKind::Mistake, correct(server), NOTICED, turn.cluster), 4);
        }
        turn.end(timer);
    }

    fn healing(&self, timer: &FaultTimer) -> Healing {
        if pending_victim(timer).is_some() { Healing::Cancel } else { Healing::Expire }
    }
}

fn restart(server: NodeId, mistake: WrongStart) -> Vec<Action> {
    vec![Action::Crash(server), Action::Mistake { server, mistake }, Action::Start(server)]
}

/// Restarts a server as it was before the mistake.
fn correct(server: NodeId) -> Vec<Action> {
    vec![Action::Crash(server), Action::Correct(server), Action::Start(server)]
}

/// The server that this timer will restart with an old copy of its disk.
fn pending_victim(timer: &FaultTimer) -> Option<NodeId> {
    timer.actions.iter().find_map(|action| match action {
        Action::Mistake { server, .. } => Some(*server),
        _ => None,
    })
}
