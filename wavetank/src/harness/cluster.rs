//! A cluster that a test drives step by step, so that it can use its own loops and assertions
//! between steps.
//!
//! Each method executes a scenario [`Step`]. When a step fails, all steps so far are replayed as a
//! scenario, which produces the same report and file as any other failing scenario.

use std::time::Duration;

use wavetank_process::Observation;
use wavetank_sim::{
    cluster::{Cluster, Keep},
    environment::{
        client::Status,
        disk::{Fate, Fates},
        time::Span,
    },
    script::{
        ClientName, ClientOperation, EndpointName, Messages, Player, ScenarioCluster, Script, Server, Step,
    },
};

use super::{Failure, Harness, Place, Playable, Run, passed, run};
use crate::{files::scenario::Scenario, play};

/// A cluster that is driven step by step from a test. Nothing happens between steps: messages stay
/// queued until a step delivers them or advances time. Servers are numbered from 1.
///
/// ```
/// # use wavetank_raft_core::RaftCore as MyRaft;
/// # use wavetank::Harness;
/// let mut cluster = Harness::adapter::<MyRaft>().cluster(3);
/// cluster.elect(1).settle();
/// assert_eq!(cluster.leader(), Some(1));
/// for value in ["1", "2"] {
///     cluster.crash(3).put("x", value).settle().restart(3);
///     assert_eq!(cluster.answer().as_deref(), Some("written"));
/// }
/// cluster.steps(r#"run_for("100ms"), expect(converged)"#);
/// ```
///
/// # Panics
/// Each step method panics with a failure report if a check finds a violation. It also panics,
/// giving the reason, if the step cannot be executed.
#[derive(Debug)]
pub struct TestCluster {
    harness: Harness,
    player: Player,
    /// The cluster, and the steps so far.
    script: Script,
}

impl Harness {
    /// Starts a cluster with the given number of voters and one client, for the test to drive step
    /// by step.
    ///
    /// # Panics
    /// Panics if `voters` is not between 1 and 9, or if a server fails a check during startup.
    #[track_caller]
    pub fn cluster(&self, voters: u64) -> TestCluster {
        self.cluster_of(ScenarioCluster { voters, ..ScenarioCluster::default() })
    }

    /// Like [`cluster`](Self::cluster), but with custom settings, such as learners or additional
    /// clients.
    ///
    /// # Panics
    /// Panics if the settings are invalid, or if a server fails a check during startup.
    #[track_caller]
    pub fn cluster_of(&self, settings: ScenarioCluster) -> TestCluster {
        let empty = Scenario::of_steps(&settings, "").map_err(Failure::of_script);
        let fitted = self.obey_variables(&Place::here()).and(empty).map(|empty| self.fitted(empty));
        let scenario = passed(fitted);
        passed(play::check_cluster(&scenario, &self.tested.subject()).map_err(Failure::of_script));
        let cluster = scenario.cluster().clone();
        // A cluster on tokio pins this thread to one core. If a search then started the pool, it would inherit that.
        rayon::current_num_threads();
        let player =
            Player::new(&cluster, &[], self.tested.subject(), Keep { trace: true, ..Keep::default() });
        let started =
            TestCluster { harness: self.clone(), player, script: Script { steps: Vec::new(), cluster } };
        if started.player.cluster().violation().is_some() {
            started.fail();
        }
        started
    }
}

/// Methods that execute steps.
impl TestCluster {
    /// Executes an arbitrary scenario step.
    #[track_caller]
    pub fn step(&mut self, step: Step) -> &mut Self {
        let alone = Script { steps: vec![step], cluster: self.script.cluster.clone() };
        self.take_all(Scenario::of_script(&alone))
    }

    /// Executes steps written in scenario file syntax, such as
    /// `"hold(to: n2), settle, expect(waiting(c1))"`.
    #[track_caller]
    pub fn steps(&mut self, steps: &str) -> &mut Self {
        self.take_all(Scenario::of_steps(&self.script.cluster, steps))
    }

    /// Makes a server campaign until it becomes leader. This works with any Raft design. Messages
    /// that the server sends as leader stay queued.
    #[track_caller]
    pub fn elect(&mut self, server: u64) -> &mut Self {
        self.step(Step::Elect { server: Server::Number(server), by: Vec::new(), even_if_refused: false })
    }

    /// Makes a server start an election, which it may lose. If the Raft cannot campaign on request, this
    /// forces an election timeout, by advancing the clocks of that server and of any current leader.
    #[track_caller]
    pub fn campaign(&mut self, server: u64) -> &mut Self {
        self.step(Step::Campaign(Server::Number(server)))
    }

    /// Delivers all queued messages, including any that are sent in response, without advancing
    /// time.
    #[track_caller]
    pub fn settle(&mut self) -> &mut Self {
        self.step(Step::Settle)
    }

    /// Delivers the queued messages from one server to another.
    #[track_caller]
    pub fn deliver(&mut self, from: u64, to: u64) -> &mut Self {
        let end = |server| Some(EndpointName::Server(Server::Number(server)));
        self.step(Step::Deliver(Messages { from: end(from), to: end(to), ..Messages::default() }))
    }

    /// Advances time by the given duration, delivering messages and firing timers.
    #[track_caller]
    pub fn run_for(&mut self, time: Duration) -> &mut Self {
        self.step(Step::RunFor(Span::from_nanos(time.as_nanos().try_into().unwrap_or(u64::MAX))))
    }

    /// Cuts all links between the given servers and the rest of the cluster.
    #[track_caller]
    pub fn partition(&mut self, servers: &[u64]) -> &mut Self {
        self.step(Step::Partition(vec![servers.iter().copied().map(Server::Number).collect()]))
    }

    /// Restores all network links.
    #[track_caller]
    pub fn heal(&mut self) -> &mut Self {
        self.step(Step::Heal)
    }

    /// Crashes a server's process. All data that it wrote is kept, whether or not it was synced.
    #[track_caller]
    pub fn crash(&mut self, server: u64) -> &mut Self {
        self.step(Step::Crash(Server::Number(server)))
    }

    /// Simulates a power loss on a server. Its process crashes, and all unsynced data is lost.
    #[track_caller]
    pub fn lose_power(&mut self, server: u64) -> &mut Self {
        self.step(Step::LosePower(Server::Number(server), Fates::from(Fate::Lost)))
    }

    /// Restarts a server that is down.
    #[track_caller]
    pub fn restart(&mut self, server: u64) -> &mut Self {
        self.step(Step::Restart(Server::Number(server)))
    }

    /// Sends a write from the first client to the leader. The request is queued like any other
    /// message.
    #[track_caller]
    pub fn put(&mut self, key: &str, value: &str) -> &mut Self {
        self.step(Step::Put(operation(key, Some(value))))
    }

    /// Sends a read from the first client to the leader. The request is queued like any other
    /// message.
    #[track_caller]
    pub fn get(&mut self, key: &str) -> &mut Self {
        self.step(Step::Get(operation(key, None)))
    }

    /// Heals all faults and checks that the cluster recovers, just like at the end of a random run.
    /// This ends the run, so no further steps are possible.
    #[track_caller]
    pub fn recover(mut self) -> Run {
        self.script.steps.push(Step::Recover);
        self.played_again()
    }

    #[track_caller]
    fn take_all(&mut self, steps: Result<Scenario, crate::files::mistake::Mistake>) -> &mut Self {
        let steps = match steps {
            Ok(steps) => steps,
            Err(mistake) => panic!("{mistake}"),
        };
        let has_undescribed = |player: &Player| 0 < player.cluster().tally().undescribed_messages;
        let had_undescribed = has_undescribed(&self.player);
        for step in steps.steps() {
            assert!(*step != Step::Recover, "`recover` ends the run; call the `recover` method instead");
            self.script.steps.push(step.clone());
            self.player.announce(step, step.to_string());
            let is_taken = play::take_step(&mut self.player, step).is_ok();
            if !is_taken || self.player.cluster().violation().is_some() {
                self.fail();
            }
        }
        if has_undescribed(&self.player) && !had_undescribed {
            // The run is inconclusive, which the test may allow.
            self.played_again();
        }
        let cluster = self.player.cluster();
        self.harness.warn_briefly(&cluster.tally().warnings);
        self
    }

    /// Plays the steps so far as a scenario, which must pass.
    #[track_caller]
    fn played_again(&self) -> Run {
        passed(self.harness.play_script(Playable::from(self.script.clone()), &Place::here(), false))
    }

    /// Panics with the report of the steps so far, the last of which has failed.
    #[track_caller]
    fn fail(&self) -> ! {
        self.played_again();
        panic!(
            "the last step failed, but passed when all steps were replayed: the implementation depends on \
             something outside the simulator\n{}",
            self.trace()
        );
    }
}

/// Methods that inspect the cluster.
impl TestCluster {
    /// Returns the current leader. If there are several, returns the one with the highest term.
    pub fn leader(&self) -> Option<u64> {
        let cluster = self.player.cluster();
        cluster.leader().map(|leader| cluster.servers()[leader].id.number())
    }

    /// Returns the role, term, vote and indexes of a server, or `None` if the server is down or
    /// does not exist.
    pub fn server(&self, server: u64) -> Option<Observation> {
        self.player.cluster().servers().iter().find(|each| each.id.number() == server)?.observation
    }

    /// Returns the response to the first client's most recent request, formatted as in a trace, or
    /// `None` if there is no response.
    pub fn answer(&self) -> Option<String> {
        let cluster = self.player.cluster();
        let first = (0 < cluster.clients()).then(|| cluster.client(0))?;
        let Some(Status::Done(answer)) = first.status() else { return None };
        cluster.recorder().answer(answer).ok()
    }

    /// Returns the trace so far, in the same format as [`Run::trace`].
    pub fn trace(&self) -> String {
        run::trace(self.player.cluster().trace())
    }

    /// Returns the steps and messages so far, in the same format as [`Run::messages`].
    pub fn messages(&self) -> String {
        run::messages(self.player.cluster().trace())
    }

    /// Returns the underlying simulated cluster, which gives access to disks, in-flight messages,
    /// membership and all other state.
    pub fn simulated(&self) -> &Cluster {
        self.player.cluster()
    }
}

/// An operation of the first client on the leader.
fn operation(key: &str, value: Option<&str>) -> ClientOperation {
    ClientOperation {
        client: ClientName::default(),
        to: Server::Leader,
        key: key.to_owned(),
        expected: None,
        value: value.map(str::to_owned),
    }
}
