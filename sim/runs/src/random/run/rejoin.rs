//! The last steps of some recovery phases: a removed server rejoins with an empty disk under its old ID.
//!
//! The leader first gets the replies that the server sent before its removal. If it believes them, it never
//! sends the entries that they acknowledge. The run ends afterwards, because most checks assume that a server
//! remembers its past.

use wavetank_process::raft_core::{MemberChange, NodeId, Transition};

use super::{OptionalStep, Run, Stage};
use wavetank_engine::{
    cluster::{
        REJOINED_EMPTY,
        action::{Action, Demand},
    },
    environment::network::{Filter, Treatment},
};

/// How long a change may take, in multiples of the longest election timeout.
const CHANGE: u64 = 2;

fn sent_by(server: NodeId) -> Filter {
    Filter { kind: None, from: Some(server.into()), to: None }
}

impl Run {
    /// Chooses a follower that the others can spare, and holds back what it sends.
    pub(super) fn hold_replies(&mut self) -> Option<Stage> {
        // The options may have been chosen for another implementation.
        let is_allowed = self.cluster.servers().iter().all(|it| it.declared.setup.allows_empty_rejoin);
        let applies =
            self.options.cluster.rejoins_empty && is_allowed && self.injector.operator.members_change();
        let leader = self.cluster.leading_server().filter(|_| applies && self.can_restart())?;
        // With an empty disk, the only founder would elect itself.
        let founding = self.options.cluster.founding_members();
        let is_needed = |id| id == leader.id || !leader.members().is_quorum(|other| other != id);
        let mut members = self.members(leader.members()).into_iter();
        let server = members.rfind(|id| !is_needed(*id) && !founding.is_only_voter(*id))?;
        self.recovery.rejoining = Some(server);
        // An ordered link loses its messages when their sender goes down.
        if !self.cluster.network().is_ordered() {
            let interceptor = self.cluster.interceptor_mut().get_or_insert_default();
            interceptor.add_rule(sent_by(server), Treatment::Hold, 0);
        }
        let heartbeat = self.options.cluster.heartbeat_interval();
        Some(Stage::Rest { demand: None, until: self.cluster.now() + heartbeat * 2 })
    }

    pub(super) fn remove_rejoining(&mut self) -> Option<Stage> {
        Some(self.change_and_rest(MemberChange::Remove(self.recovery.rejoining?)))
    }

    /// Wipes the server once all members know of its removal, and adds it again while it is still off.
    pub(super) fn wipe_and_add(&mut self) -> Option<Stage> {
        let server = self.recovery.rejoining?;
        // Other removed servers may not know that, and could form a quorum with the empty one.
        self.switch_off_removed();
        let is_wiped = self.cluster.meets(Demand::Membership { server, belongs: false })
            && self.cluster.apply(Action::Wipe(server)).is_ok();
        Some(if is_wiped {
            self.change_and_rest(MemberChange::AddVoter(server))
        } else {
            self.end_without_rejoin()
        })
    }

    /// Releases the old replies, and starts the server.
    pub(super) fn start_empty(&mut self) -> Option<Stage> {
        let server = self.recovery.rejoining?;
        // The addition may have been lost with its leader.
        if !self.cluster.latest_members().contains(server) {
            return Some(self.end_without_rejoin());
        }
        self.cluster.interceptor_mut().get_or_insert_default().lift(&sent_by(server));
        let held = self.cluster.network().in_flight().filter(|message| message.held);
        let releases = Vec::from_iter(held.map(|message| Action::Release(message.id)));
        // A violation may have ended the run in the meantime.
        self.cluster.apply_possible(releases.into_iter().chain([Action::Start(server)]));
        self.cluster.count(REJOINED_EMPTY);
        self.recovery.attempted = Some(OptionalStep::REJOIN);
        Some(Stage::Demand { demand: Demand::Agreement, until: self.after(self.limit) })
    }

    pub(super) fn end_after_rejoin(&mut self) -> Option<Stage> {
        self.recovery.rejoining.map(|_| Stage::Over)
    }

    /// Asks the leader for a change, and gives it time.
    fn change_and_rest(&mut self, change: MemberChange) -> Stage {
        let leader = self.cluster.leading_server().map(|leader| leader.id);
        if leader.is_some_and(|leader| self.ask_for_change(leader, Transition::Automatic, change)) {
            return Stage::Rest { demand: None, until: self.after(CHANGE) };
        }
        self.end_without_rejoin()
    }

    fn end_without_rejoin(&mut self) -> Stage {
        self.cluster.count(OptionalStep::REJOIN.skipped);
        Stage::Over
    }
}
