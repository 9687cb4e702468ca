//! The recovery phase of a service. It relies on what clients see, since the status is optional.

use wavetank_process::{raft_core::NodeId, service_branches};

use wavetank_process::service::{FINAL, Function, SETUP};

use super::{Cluster, Run, Span, Stage, recovery::RecoveryPlan};
use wavetank_engine::{
    cluster::action::{Action, Demand},
    environment::{client::ClientOptions, network::Endpoint, time::Time},
};

pub(super) const PLAN: RecoveryPlan = RecoveryPlan {
    steps: &[
        Run::finish_changes,
        Run::await_repairs,
        Run::restart_all,
        Run::await_damaged,
        Run::dismiss_clients,
        Run::await_operations,
        Run::probe_members,
        Run::apply_everywhere,
        Run::compare_states,
        Run::check_history,
        Run::lose_server,
        Run::await_formation,
        Run::lose_next_member,
        Run::count_loss,
    ],
    wait: Run::wait_for_service,
    factor_name: "`RecoveryFactor`",
    // A run's planned length is a poor estimate of how many events a service needs.
    least_events: 1_000_000,
};

/// The usual time limit is divided by this for a service. Its election timeouts are long, so each
/// costs many events.
const LIMIT_DIVISOR: u64 = 3;

/// Clocks are synchronised once a step has used this part of its time. A jump of a clock is a fault too, so a
/// cluster that recovers without it is spared.
const DRIFT_DIVISOR: u64 = 4;

/// A prober's pause between requests is about an election timeout divided by this.
const PAUSE_DIVISOR: u64 = 20;

/// The time limit suits a prober that reads this many keys. Each further one adds an election timeout.
const USUAL_KEYS: u64 = 24;

/// How far the test of failover has come.
#[derive(Debug, Default)]
pub(super) struct Losses {
    /// The server that is down for this test.
    down: Option<NodeId>,
    /// The server whose loss has caused the one outage that is forgiven.
    reprieved: Option<NodeId>,
    /// The servers that have been lost since that outage.
    since_reprieve: Vec<NodeId>,
}

impl Run {
    /// Begins the next step if the demand is met. Otherwise runs the next event, or checks the
    /// demand once the deadline has passed. Only the first loss of a server gets a second chance.
    fn wait_for_service(&mut self, demand: Demand, until: Time) {
        if self.cluster.meets(demand) {
            self.begin_next_step();
        } else if self.is_due(until) {
            let began = self.recovery.step_began;
            if began + until.since(began) / DRIFT_DIVISOR <= self.cluster.now() {
                synchronise_clocks(&mut self.cluster);
            }
            _ = self.injector.step(&mut self.cluster);
        } else if demand != Demand::Service || self.recovery.losses.down.is_none() {
            self.check_demand(demand);
        } else if self.recovery.losses.reprieved.is_none() {
            self.recovery.losses.reprieved = self.recovery.losses.down;
            self.begin_next_step();
        } else {
            self.cluster.count(service_branches::SERVER_LOST);
            self.check_demand(demand);
        }
    }

    fn service_deadline(&self) -> Time {
        let usual = self.cluster.options().longest_election_timeout() * self.limit / LIMIT_DIVISOR;
        let service = self.cluster.as_service();
        self.cluster.now() + usual + service.allowance_for(SETUP) + service.allowance_for(FINAL)
    }

    fn finish_changes(&mut self) -> Option<Stage> {
        Some(Stage::Demand { demand: Demand::Settlement, until: self.service_deadline() })
    }

    /// Lets the members catch up first, so that the restart also tests the state that they have just received.
    fn await_repairs(&mut self) -> Option<Stage> {
        let until = self.cluster.now() + self.cluster.options().longest_election_timeout() * 2;
        self.cluster.as_service().wants_final_restart().then_some(Stage::Rest { demand: None, until })
    }

    /// A prober reads the old keys only after a write has succeeded, so this need not wait.
    fn restart_all(&mut self) -> Option<Stage> {
        if self.cluster.as_service().wants_final_restart() {
            restart_members(&mut self.cluster);
        }
        None
    }

    /// Gives damaged servers time to detect the damage and exit, so that the probers do not wait for them.
    fn await_damaged(&mut self) -> Option<Stage> {
        self.cluster.ids().find(|server| self.cluster.as_service().is_damaged(*server))?;
        Some(Stage::Rest {
            demand: None,
            until: self.cluster.now() + self.cluster.options().longest_election_timeout(),
        })
    }

    /// `Final` needs a quiet cluster. So clients retry nothing more, and their last requests get time to arrive.
    fn dismiss_clients(&mut self) -> Option<Stage> {
        self.cluster.service().filter(|service| service.has(Function::Final))?;
        give_up_requests(&mut self.cluster);
        let requests = self.cluster.network().in_flight().filter(|it| matches!(it.from, Endpoint::Client(_)));
        Some(Stage::Rest { demand: None, until: requests.map(|request| request.due).max()? })
    }

    /// This step repeats until the calls in progress have returned.
    fn await_operations(&mut self) -> Option<Stage> {
        self.cluster.service().filter(|it| it.has(Function::Final) && self.cluster.as_service().is_busy())?;
        let until = self
            .cluster
            .next_event()?
            .max(self.cluster.now() + self.cluster.election_timeout() / PAUSE_DIVISOR);
        self.recovery.begun_steps -= 1;
        Some(Stage::Rest { demand: None, until })
    }

    fn check_history(&mut self) -> Option<Stage> {
        // A violation may have ended the run in the meantime.
        _ = self.cluster.apply(Action::Claim(Demand::History));
        None
    }

    /// Adds a client for each member. It writes through that member, and then reads every key.
    fn probe_members(&mut self) -> Option<Stage> {
        let election_timeout = self.cluster.election_timeout();
        let members = self.cluster.as_service().roster().intact_members();
        let further_keys =
            self.cluster.recorder().keys_per_prober(members.len() as u64).saturating_sub(USUAL_KEYS);
        let mut until = self.service_deadline() + election_timeout * further_keys;
        // A prober that is refused may try damaged servers first, and wait for each in vain.
        let damaged =
            self.cluster.ids().filter(|server| self.cluster.as_service().is_damaged(*server)).count() as u64;
        until += until.since(self.cluster.now()) * 2 * damaged;
        for member in members {
            let prober = ClientOptions {
                only: Some(member),
                operations: u64::MAX,
                retry_after: election_timeout,
                think_mean: election_timeout / PAUSE_DIVISOR,
                ..self.patient_client(until)
            };
            // A violation may have ended the run in the meantime.
            _ = self.cluster.apply(Action::AddClient(prober));
        }
        Some(Stage::Demand { demand: Demand::Service, until })
    }

    /// Requires all members to reach the highest applied index. A follower that only refuses
    /// requests has not shown that it replicates the log.
    fn apply_everywhere(&mut self) -> Option<Stage> {
        if !self.cluster.as_service().has_status() {
            return None;
        }
        _ = self.cluster.apply(Action::StopClients);
        let demand = Demand::Applied(self.cluster.as_service().highest_applied());
        Some(Stage::Demand { demand, until: self.service_deadline() })
    }

    /// Lets all members report their state at the last index.
    fn compare_states(&mut self) -> Option<Stage> {
        let until = self.cluster.now() + self.cluster.election_timeout();
        self.cluster.as_service().has_status().then_some(Stage::Rest { demand: None, until })
    }

    /// This comes last, so that the other steps can inspect every member.
    fn lose_server(&mut self) -> Option<Stage> {
        let victim = self.cluster.final_victim()?;
        self.probe_without(victim)
    }

    /// A cluster may serve before all its members vote, since some designs promote them only after a while. So one
    /// that has not survived the loss gets its server back, and time to finish forming. So it does after each
    /// further loss, which may have demoted that server.
    fn await_formation(&mut self) -> Option<Stage> {
        self.recovery.losses.reprieved?;
        if self.untested_members().is_empty() {
            return None;
        }
        self.cluster.undo_final_loss(self.recovery.losses.down.take()?);
        Some(Stage::Rest { demand: None, until: self.service_deadline() })
    }

    /// The return of a server may move the role that the cluster depends on. So after an outage, this step and the
    /// previous one repeat until each member has been lost. The most likely culprits come first.
    fn lose_next_member(&mut self) -> Option<Stage> {
        let reprieved = self.recovery.losses.reprieved?;
        let expendable = self.cluster.expendable_members();
        let candidates = self.untested_members().into_iter().filter(|id| expendable.contains(id));
        let leader = self.cluster.leading_server().map(|leader| leader.id);
        let victim = candidates.min_by_key(|id| (Some(*id) != leader, *id != reprieved))?;
        self.recovery.losses.since_reprieve.push(victim);
        self.recovery.begun_steps -= 2;
        self.probe_without(victim)
    }

    /// Returns the members that are up, and have not been lost since the outage.
    fn untested_members(&self) -> Vec<NodeId> {
        let mut members = self.cluster.as_service().roster().intact_members();
        members.retain(|id| !self.recovery.losses.since_reprieve.contains(id));
        members
    }

    /// If the last victim is back, some member could not be lost without losing the majority. Such a run has not
    /// explained its outage, and is no evidence of failover.
    fn count_loss(&mut self) -> Option<Stage> {
        if self.recovery.losses.down.is_some() {
            self.cluster.count(service_branches::SERVER_LOST);
        }
        None
    }

    fn probe_without(&mut self, victim: NodeId) -> Option<Stage> {
        // A violation, such as that of the user's check, may have ended the run.
        self.cluster.apply(Action::StopClients).ok()?;
        give_up_requests(&mut self.cluster);
        self.cluster.lose_finally(victim);
        self.recovery.losses.down = Some(victim);
        self.probe_members()
    }
}

fn give_up_requests(cluster: &mut Cluster) {
    let dismissals = Vec::from_iter(cluster.all_clients().map(|client| Action::GiveUp(client.id())));
    // A client may have no open request.
    cluster.apply_possible(dismissals);
}

/// Ends all drift, and sets each clock to the one that is furthest ahead.
fn synchronise_clocks(cluster: &mut Cluster) {
    let readings = Vec::from_iter(cluster.ids().map(|id| cluster.server(id).clock.read(cluster.now()).0));
    let latest = readings.iter().copied().max().unwrap_or(0);
    for (server, reading) in cluster.ids().zip(readings) {
        // This fails for a clock that is right already.
        _ = cluster.apply(Action::Skew { server, forward: Span::from_nanos(latest - reading), ppm: 0 });
    }
}

fn restart_members(cluster: &mut Cluster) {
    for action in [Action::Crash, Action::Start] {
        let members = cluster.as_service().roster().members();
        // A violation may have ended the run in the meantime.
        cluster.apply_possible(members.into_iter().map(action));
    }
    cluster.count(service_branches::FINAL_RESTART);
}
