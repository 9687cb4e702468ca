//! Operator errors: starting a server with the wrong disk or the wrong initial members.
//!
//! Random runs only inject the errors that an implementation
//! [detects](wavetank_process::Semantics::notices). The server then refuses to serve until the
//! operator corrects the error some time later.

use wavetank_process::{OperatorMistake, raft_core::NodeId};

use super::{Fault, FaultInjector, FaultKind, OngoingFault, Proof};
use crate::{
    cluster::{
        Cluster,
        action::{Action, WrongStart},
    },
    environment::choices::{Choices, Site, labels},
};

/// A server has refused to serve.
const NOTICED: Proof = Proof::Growth(|cluster, _| cluster.tally().noticed_mistakes);

/// Restarts a server with a mistake. For an old copy of its disk, the copy is made now and used
/// later. `None` if its implementation notices no mistake.
pub(super) fn strike(victim: usize, cluster: &Cluster, choices: &mut Choices) -> Option<Fault> {
    let site = Site::global(labels::FAULT_DISK);
    let watched = &cluster.servers()[victim];
    let (server, noticed) = (watched.id, watched.semantics.notices.iter().collect::<Vec<_>>());
    if noticed.is_empty() {
        return None;
    }
    let mut others = cluster.ids().filter(|id| *id != server);
    let mistake = match choices.pick(site, &noticed) {
        OperatorMistake::EmptyDisk => WrongStart::EmptyDisk,
        OperatorMistake::OldDisk => {
            let (actions, end) = (vec![Action::BackUp(server)], restart(server, WrongStart::OldDisk));
            return Some(Fault { actions, end, within: 8, proof: NOTICED });
        }
        OperatorMistake::OtherDisk => WrongStart::DiskOf(others.next()?),
        OperatorMistake::OtherFounders => WrongStart::Founders(vec![server]),
    };
    Some(Fault { actions: restart(server, mistake), end: correct(server), within: 4, proof: NOTICED })
}

fn restart(server: NodeId, mistake: WrongStart) -> Vec<Action> {
    vec![Action::Crash(server), Action::Mistake { server, mistake }, Action::Start(server)]
}

/// Restarts a server as it was before the mistake.
fn correct(server: NodeId) -> Vec<Action> {
    vec![Action::Crash(server), Action::Correct(server), Action::Start(server)]
}

impl FaultInjector {
    /// If a server has just been restarted with an old copy of its disk, the operator corrects this
    /// later.
    pub(super) fn correct_later(&mut self, ended: &[Action], shown: u64, cluster: &Cluster) {
        let made = ended.iter().find_map(|action| match action {
            Action::Mistake { server, .. } => Some(*server),
            _ => None,
        });
        if let Some(server) = made {
            let kind = FaultKind::Mistake;
            let until = cluster.now() + self.length(cluster, kind, 4);
            self.keep(OngoingFault { kind, until, actions: correct(server), proof: NOTICED, shown });
        }
    }
}
