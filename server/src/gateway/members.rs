//! Performs membership changes requested by an operator, and transfers leadership when a member
//! shuts down.

use std::time::Duration;

use tokio::{
    sync::oneshot,
    time::{Instant, sleep, timeout_at},
};
use wavetank_process::{
    Control, Input, Role,
    raft_core::{ConfChange, LogIndex, MemberChange, NodeId},
};
use wavetank_store::{Command, Request};

use super::{Gateway, GatewayMessage, REST, View, locked};
use crate::identity::random_number;

/// Why a member that no longer leads cannot complete a change.
const LOST: &str = "this member is no longer the leader";

impl Gateway {
    /// Asks the leader to change the members. Returns when the change is in force on this member,
    /// too.
    ///
    /// # Errors
    /// When the change is not in force in time. The error says why, as far as this is known.
    pub(crate) async fn change(&self, change: &ConfChange, within: Duration) -> Result<(), String> {
        let deadline = Instant::now() + within;
        let mut refusal = "no leader is reachable".to_owned();
        let mut is_done = false;
        while Instant::now() < deadline {
            let Some(view) = self.view().await else { break };
            if is_done && view.has(change) {
                return Ok(());
            }
            let changed = match view.observed.leader {
                Some(leader) if leader == self.id => Some(self.change_here(change, deadline).await),
                Some(leader) => self.change_there(leader, change, deadline).await,
                None => None,
            };
            match changed {
                Some(Err(reason)) => refusal = reason,
                Some(Ok(())) => is_done = true,
                None => (),
            }
            sleep(REST).await;
        }
        Err(refusal)
    }

    /// Asks another member, which leads, to change the members. `None` if it does not answer.
    async fn change_there(
        &self,
        leader: NodeId,
        change: &ConfChange,
        deadline: Instant,
    ) -> Option<Result<(), String>> {
        let (sender, answer) = oneshot::channel();
        let number = random_number();
        locked(&self.changes).insert(number, sender);
        self.send_message(leader, &GatewayMessage::Change { number, change: change.clone() });
        let ends = async {
            while self.view().await.is_some_and(|view| view.observed.leader == Some(leader)) {
                sleep(REST).await;
            }
        };
        let answer = tokio::select! {
            answer = timeout_at(deadline, answer) => answer.ok().and_then(Result::ok),
            () = ends => None,
        };
        locked(&self.changes).remove(&number);
        answer
    }

    /// Changes the members. Only a leader can do this. A new voter is a learner until it has caught
    /// up: an empty member with a vote could keep the others from a majority.
    pub(super) async fn change_here(&self, change: &ConfChange, deadline: Instant) -> Result<(), String> {
        // A new leader may not have applied everything that is committed. After this read it has.
        let nothing = Request::Command(Command::Get { key: String::new() });
        let read = self.ask(&nothing, deadline.saturating_duration_since(Instant::now())).await;
        read.map_err(|_| "not enough members are reachable")?;
        if let [MemberChange::AddVoter(id)] = change.changes[..]
            && self.view().await.is_some_and(|view| !view.members.is_voter(id))
        {
            let learns = ConfChange { changes: vec![MemberChange::AddLearner(id)], ..change.clone() };
            self.carry_out(&learns, deadline).await?;
            self.catch_up(id, deadline).await?;
        }
        self.carry_out(change, deadline).await
    }

    /// Waits until a learner has all entries that were committed a moment before.
    async fn catch_up(&self, id: NodeId, deadline: Instant) -> Result<(), String> {
        let mut committed = None;
        loop {
            let Some(view) = self.view().await.filter(|view| view.observed.leader == Some(self.id)) else {
                return Err(LOST.to_owned());
            };
            let has = view.matched.get(&id).copied().unwrap_or(LogIndex(0));
            if committed.is_some_and(|committed| committed <= has) {
                return Ok(());
            }
            if deadline <= Instant::now() {
                let (has, all) = (has.0, view.observed.commit.0);
                return Err(format!(
                    "{id} remains a learner until it catches up, and then becomes a voter: it has {has} of \
                     {all} entries"
                ));
            }
            committed = Some(view.observed.commit);
            sleep(REST).await;
        }
    }

    /// Proposes a change again and again until it is in force.
    async fn carry_out(&self, change: &ConfChange, deadline: Instant) -> Result<(), String> {
        *locked(&self.refusal) = None;
        while Instant::now() < deadline {
            let Some(view) = self.view().await else { break };
            if view.has(change) {
                return Ok(());
            }
            if view.observed.leader != Some(self.id) {
                return Err(LOST.to_owned());
            }
            // A change that is proposed twice takes effect once.
            self.node().input(Input::Control(Control::Change(change.clone())));
            sleep(5 * REST).await;
        }
        let refusal = locked(&self.refusal).take();
        Err(refusal.unwrap_or_else(|| "not enough members are reachable".to_owned()))
    }

    /// If this member leads, hands over the leadership, so that clients need not wait for an
    /// election.
    pub(crate) async fn hand_over(&self) {
        // A voter that is down cannot take over, so each of them is tried in turn.
        for turn in 0..50 {
            let Some(View { observed, members, .. }) = self.view().await else { return };
            let mut others = members.members();
            others.retain(|id| *id != self.id && members.is_voter(*id));
            let to = others.iter().cycle().nth(turn / 10);
            let Some(to) = to.filter(|_| observed.role == Role::Leader) else { return };
            self.node().input(Input::Control(Control::Transfer(*to)));
            sleep(2 * REST).await;
        }
    }
}
