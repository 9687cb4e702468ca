//! Plays a script, step by step.

mod action;
mod black_box;
mod lasting;
mod reached;
mod steered;

use std::{collections::BTreeMap, mem, num::NonZeroUsize};

use wavetank_process::{ClientId, Control, Role, disk::FileName, raft_core::NodeId};

use super::{
    Condition, EndpointName, Instead, Messages, ScenarioCluster, Scene, Server, Step, evaluation,
    scene::{PastSteps, Traffic},
    sight,
};
use crate::steering::{Defeat, Sending, Steering};
use wavetank_engine::{
    checking::{
        checks::{FailedStep, Violation},
        rules,
    },
    cluster::{
        Cluster, ClusterOptions, Demands, Entry, Journal, Keep, Subject,
        action::{Action, Applied, Effect, Impossible},
        event::What,
        position,
    },
    environment::{
        choices::{Choices, Given, Random},
        disk::DiskFault,
        network::{MessageId, Treatment},
        time::{Span, Time},
    },
};

/// The reason why a script stopped.
#[derive(Clone, Debug)]
pub enum Failure {
    /// An expectation does not hold, so the scenario fails.
    Expectation(Instead),
    /// A step cannot be taken, which is an error in the script.
    Step(String),
    /// A step does not finish because the servers keep exchanging messages.
    Endless(String),
}

impl From<Instead> for Failure {
    /// A step that names a missing server or client cannot be taken.
    fn from(instead: Instead) -> Self {
        Self::Step(instead.into_words())
    }
}

/// The result of a step.
pub type Played = Result<(), Failure>;

fn possible(done: bool, otherwise: &str) -> Played {
    if done { Ok(()) } else { Err(Failure::Step(otherwise.to_owned())) }
}

/// The most events of a scenario. Scenarios are short, so more events mean a mistyped duration.
const MAX_EVENTS: u64 = 500_000;

/// The most events if the player is to [stop sooner](Player::stop_sooner). The core needs an eighth of this.
const FEW_EVENTS: u64 = 20_000;

/// Disks in a script answer immediately, so a server that writes without end would keep time from passing.
const FEW_EVENTS_AT_ONCE: u64 = 2_000;

/// A leader may also send its whole log at one tick, with a message for each entry. This covers the delivery, the write,
/// the sync and the replies at one server.
const EVENTS_PER_ENTRY: u64 = 5;

/// How many timers may fire before an election begins. Some implementations have one for each tick.
const MAX_TIMERS: u64 = 100;

/// See [`Player::late_refusals`].
#[derive(Debug)]
pub struct LateRefusal {
    pub words: String,
    pub is_of_leader: bool,
}

/// A `preempt` that the player has taken.
#[derive(Debug)]
pub struct PreemptStep {
    /// The number of the step.
    pub number: usize,
    pub server: NodeId,
    /// A place, or a class of places.
    pub place: String,
}

#[derive(Clone, Copy, Debug)]
struct AwaitedRequest {
    step: usize,
    server: NodeId,
    is_to_leader: bool,
}

/// A fault that waits for its moment.
#[derive(Debug)]
struct Injected {
    /// The position of the server.
    server: usize,
    /// The fault of its disk; `None` if its state machine is to be busy.
    fault: Option<DiskFault>,
    /// The number of the step.
    step: usize,
}

/// Runs the steps of a script on a cluster. Steps are numbered from 0 in the order in which they
/// are attempted.
#[derive(Debug)]
pub struct Player {
    pub(super) cluster: Cluster,
    /// Whether the script has [manual scheduling](ScenarioCluster::by_hand).
    is_manual: bool,
    /// Whether a step that finds no message fails without listing the mailboxes.
    pub is_brief: bool,
    /// Whether an `elect` that may lose still tries everything. A saved failure may depend on its defeat.
    pub insists: bool,
    /// With more events, the servers send messages without end.
    most_events: u64,
    /// The number of the current step.
    number: usize,
    past: PastSteps,
    /// Whether a server has refused what the last step asked for.
    was_refused: bool,
    /// The last step with a transfer or a change that was not refused immediately.
    awaited_request: Option<AwaitedRequest>,
    /// Those steps whose request a busy server has refused later, each with the refusal.
    pub late_refusals: Vec<(usize, LateRefusal)>,
    /// Why the candidate did not win, if the last step was such an `elect`.
    defeat: Option<Defeat>,
    /// What earlier steps `elect` have found out, so that only the first has to fail for it.
    sending: Sending,
    /// The faults that have to take effect before the script ends.
    injected: Vec<Injected>,
    preemptions: Vec<PreemptStep>,
    /// Whether steps are taken together, so that nothing happens between them.
    together: bool,
    /// The random choices of the next step.
    choices: Vec<u64>,
    /// The seed of the recovery phase, if the last step has ended the faults.
    recovery: Option<u64>,
    /// The seed of the recovery phase, unless a step `choose` gives one.
    timer_seed: u64,
    /// The numbers of the steps that were skipped, because the cluster had already reached their goal
    /// or never began the file operation that they waited for.
    pub skipped: Vec<usize>,
}

impl Player {
    /// Creates a player and starts its servers with the given files on their disks.
    pub fn new(
        cluster: &ScenarioCluster,
        files: &[BTreeMap<FileName, Vec<u8>>],
        subject: Subject<'_>,
        keep: Keep,
    ) -> Self {
        Self::with_journal(cluster, files, subject, keep.into())
    }

    pub fn with_journal(
        cluster: &ScenarioCluster,
        files: &[BTreeMap<FileName, Vec<u8>>],
        subject: Subject<'_>,
        mut journal: Journal,
    ) -> Self {
        let options = cluster.cluster_options();
        // `redeliver` needs the messages that are gone.
        journal.keep_messages(true);
        let mut choices = match cluster.environment.seed {
            Some(seed) => Choices::new(Random::new(seed)),
            None => Choices::new(Given::new(cluster.by_hand.as_deref().unwrap_or_default())),
        };
        choices.seed_timers(cluster.timer_seed);
        let mut switched_off = Cluster::switched_off(options, subject, choices, journal);
        *switched_off.interceptor_mut() = Some(Box::default());
        let started = switched_off.started(files);
        let mut player = Self::of(started, cluster.by_hand.is_some());
        player.timer_seed = cluster.timer_seed;
        if player.is_manual {
            player.cluster.stop_time();
        }
        player.settle_moment();
        player
    }

    /// Creates a player for a recording. Its servers are not started.
    pub fn for_recording(
        options: &ClusterOptions,
        subject: Subject<'_>,
        journal: impl Into<Journal>,
    ) -> Self {
        Self::of(Cluster::for_recording(options.clone(), subject, journal.into()), true)
    }

    fn of(cluster: Cluster, is_manual: bool) -> Self {
        Self {
            cluster,
            is_manual,
            is_brief: false,
            insists: false,
            most_events: MAX_EVENTS,
            number: 0,
            past: PastSteps::default(),
            was_refused: false,
            awaited_request: None,
            late_refusals: Vec::new(),
            defeat: None,
            sending: Sending::Immediate,
            injected: Vec::new(),
            preemptions: Vec::new(),
            together: false,
            choices: Vec::new(),
            recovery: None,
            timer_seed: 0,
            skipped: Vec::new(),
        }
    }

    /// Returns the cluster.
    pub fn cluster(&self) -> &Cluster {
        &self.cluster
    }

    /// Consumes the player and returns the cluster.
    pub fn into_cluster(mut self) -> Cluster {
        // Only `take` reports this limit. A recovery phase would just seem to be stuck.
        self.cluster.scheduler_mut().limit_events_at_once(u64::MAX);
        // Rules end with the script.
        *self.cluster.interceptor_mut() = None;
        self.cluster
    }

    /// Returns the seed of the recovery phase, if that phase comes next.
    pub fn recovery(&self) -> Option<u64> {
        self.recovery
    }

    /// Gives the next event the number that it had in a recording.
    pub fn renumber(&mut self, event: u64) {
        self.cluster.journal_mut().renumber(event);
    }

    /// Adds a step to the trace before it is taken. `words` is the step's source text.
    pub fn announce(&mut self, step: &Step, words: String) {
        self.cluster.heading(What::heading_of(step, words));
    }

    /// See [`Cluster::heading`].
    pub fn heading(&mut self, heading: What) {
        self.cluster.heading(heading);
    }

    /// Lowers the number of events after which an endless message exchange stops a step. Searches
    /// and the exam use this because many of their runs may contain such an exchange.
    pub fn stop_sooner(&mut self) {
        self.most_events = FEW_EVENTS;
        self.cluster.scheduler_mut().settle_sooner();
        let logs = self.cluster.servers().iter().filter_map(|server| Some(server.observation?.last.index.0));
        // A faulty Raft may report any index.
        let entries = logs.max().unwrap_or(0).min(FEW_EVENTS_AT_ONCE);
        let burst = EVENTS_PER_ENTRY * entries * self.cluster.options().servers();
        self.cluster.scheduler_mut().limit_events_at_once(FEW_EVENTS_AT_ONCE + burst);
    }

    /// Takes a step and processes its immediate consequences.
    ///
    /// # Errors
    /// Returns an error if the step cannot be taken or its expectation does not hold.
    pub fn take(&mut self, step: &Step) -> Played {
        self.was_refused = false;
        self.defeat = None;
        if !matches!(step, Step::Expect(_) | Step::ExpectRule(..)) {
            self.past.watch_campaigns(self.cluster.servers());
        }
        let played = self.step(step);
        self.settle_moment();
        self.note_late_refusal();
        // Choices are for one step.
        if !matches!(step, Step::Choose(_)) && !self.choices.is_empty() {
            self.choices.clear();
            self.cluster.choose(&[]);
        }
        self.number += 1;
        if self.cluster.scheduler().is_spinning() && self.cluster.violation().is_none() {
            return Err(Failure::Endless(format!(
                "more than {FEW_EVENTS_AT_ONCE} events at a single instant"
            )));
        }
        played
    }

    fn note_late_refusal(&mut self) {
        let Some(AwaitedRequest { step, server, is_to_leader }) = self.awaited_request else { return };
        let Some(reason) = self.cluster.server(server).last_refusal() else { return };
        self.past.refusal = Some((position(server), reason.to_string()));
        let words = format!("{server} was busy, and has refused later: {reason}");
        self.late_refusals.push((step, LateRefusal { words, is_of_leader: is_to_leader }));
        self.awaited_request = None;
    }

    /// Evaluates a condition without taking a step.
    ///
    /// # Errors
    /// Returns an error that describes the actual state if the condition does not hold.
    pub fn evaluate(&self, condition: &Condition) -> Result<(), Instead> {
        let scene = self.scene();
        sight::blind_spot(condition, &scene)
            .map_or_else(|| evaluation::evaluate(condition, &scene), |why| Err(Instead::Unjudged(why)))
    }

    /// It is an error in the script if the implementation does not show what the condition needs.
    fn expect(&self, condition: &Condition) -> Played {
        self.require_sight(condition)?;
        evaluation::explain(condition, &self.scene()).map_err(Failure::Expectation)
    }

    fn require_sight(&self, condition: &Condition) -> Played {
        sight::blind_spot(condition, &self.scene()).map_or(Ok(()), |why| Err(Failure::Step(why)))
    }

    /// Creates the violation for a failed expectation. The violation names the servers and the
    /// client that the condition refers to.
    pub fn unexpected(&self, step: &Step, message: String) -> Violation {
        let mut servers = Vec::new();
        let mut client = None;
        for endpoint in step.all().into_iter().filter_map(Step::condition).flat_map(Condition::subjects) {
            match endpoint {
                EndpointName::Server(server) => servers.extend(self.scene().id(server).ok()),
                EndpointName::Client(name) => client = Some(ClientId(name.0)),
            }
        }
        let rule = if let Step::ExpectRule(rule, _) = step { Some(rule.clone()) } else { None };
        let failed = FailedStep { step: Some(step.to_string()), rule, ..FailedStep::default() };
        Demands::of(&self.cluster).unexpected(failed, &servers, client, message)
    }

    /// Returns why the candidate did not win, if the last step was such an `elect`.
    pub fn defeat(&self) -> Option<&Defeat> {
        self.defeat.as_ref()
    }

    /// Returns `true` if a server refused the request of the last step.
    pub fn was_refused(&self) -> bool {
        self.was_refused
    }

    /// Plays a recording, up to a violation. Returns how many of its entries could not be carried out.
    ///
    /// # Errors
    /// When the cluster never settles. It would not in later entries either, and finding this out takes long.
    pub(crate) fn repeat(&mut self, recording: &[Entry]) -> Result<usize, Impossible> {
        let mut lost = 0;
        for entry in recording {
            let applied = self.cluster.play(entry);
            if self.cluster.violation().is_some() {
                break;
            }
            match applied {
                Ok(_) => (),
                Err(endless @ Impossible::NeverSettles(_)) => return Err(endless),
                Err(_) => lost += 1,
            }
            self.recovery = entry.recovery_seed();
        }
        Ok(lost)
    }

    /// Returns the number of a step whose injected fault has not taken effect, if there is one.
    pub fn idle_fault(&self) -> Option<usize> {
        let waits = |injected: &&Injected| match injected.fault {
            Some(fault) => self.cluster.disk_fault_waits(injected.server, fault),
            None => self.cluster.will_be_busy(injected.server),
        };
        let unused_rule = || self.cluster.network().interceptor.as_ref()?.unused_rule();
        self.injected.iter().find(waits).map(|injected| injected.step).or_else(unused_rule)
    }

    /// Returns `true` if a message that matched the rule of this step was lost before the rule could apply.
    pub fn has_rule_missed_lost_message(&self, step: usize) -> bool {
        self.cluster.network().interceptor.as_ref().is_some_and(|interceptor| interceptor.has_missed(step))
    }

    /// Returns the `preempt` steps that have held no thread.
    pub fn idle_preemptions(&self) -> impl Iterator<Item = &PreemptStep> {
        self.preemptions.iter().filter(|it| !self.cluster.server(it.server).was_preempted(&it.place))
    }

    /// Returns `true` if the step advances the clock of only one server.
    pub fn moves_one_clock(&self, step: &Step) -> bool {
        match step {
            Step::Wake(server) => !matches!(self.scene().clock_to_timer(*server), Ok(None)),
            step => matches!(step, Step::Skew { .. }),
        }
    }

    pub(super) fn scene(&self) -> Scene<'_> {
        Scene { cluster: &self.cluster, past: &self.past }
    }

    /// Takes a step, which is an action, several actions, or time that passes.
    fn step(&mut self, step: &Step) -> Played {
        match step {
            _ if self.is_manual && step.needs_automatic_scheduling() => {
                possible(false, "this step needs automatic scheduling, but the cluster sets `by_hand`")
            }
            Step::Deliver(messages) => self.each(messages, Action::Deliver),
            Step::Drop(messages) => self.each(messages, Action::Drop),
            Step::Duplicate(messages) => self.each(messages, Action::Duplicate),
            Step::Hold(messages) => self.each(messages, Action::Hold),
            Step::Release(messages) => self.release(messages),
            Step::KeepDropping(messages) => self.add_rule(messages, Treatment::Drop),
            Step::KeepHolding(messages) => self.add_rule(messages, Treatment::Hold),
            Step::Lift(messages) => self.lift(messages),
            Step::ResetCounts => {
                self.interceptor().reset_counts();
                Ok(())
            }
            Step::StartLoad { clients, pause, reads } => {
                self.start_load(clients.unwrap_or(1), *pause, *reads)
            }
            Step::StartOpenLoad { interval, requests, reads } => {
                self.start_open_load(*interval, *requests, *reads)
            }
            Step::StopLoad => self.stop_load(),
            Step::Delay { kind, from, to, nth, by } => {
                let messages =
                    Messages { kind: kind.clone(), from: *from, to: *to, nth: *nth, nth_last: None };
                self.each(&messages, |message| Action::Delay { message, by: *by })
            }
            Step::Wake(server) => {
                if let Some(skew) = self.scene().clock_to_timer(*server)? {
                    self.act(skew)?;
                }
                self.act(Action::Wake(self.scene().id(*server)?))
            }
            Step::Choose(choices) => {
                self.cluster.choose(choices);
                self.choices.clone_from(choices);
                Ok(())
            }
            // Time passes, but nothing happens by itself.
            &Step::RunFor(forward) if self.is_manual => {
                self.cluster.ids().try_for_each(|server| self.act(Action::Skew { server, forward, ppm: 0 }))
            }
            Step::Partition(groups) => {
                self.scene().partition(groups)?.into_iter().try_for_each(|cut| self.act(cut))
            }
            // Nested groups join the outermost one.
            Step::Together(steps) => {
                let is_nested = mem::replace(&mut self.together, true);
                let played = steps.iter().try_for_each(|step| self.step(step));
                self.together = is_nested;
                played
            }
            Step::RunFor(span) => {
                let until = self.cluster.now() + *span;
                let sent = self.cluster.network().counters().sent;
                self.pass(until, |_| false)?;
                self.cluster.run_to(until);
                let messages = self.cluster.network().counters().sent - sent;
                self.past.traffic.push(Traffic { messages, within: *span });
                Ok(())
            }
            Step::RunUntil { condition, within } => self.run_until(condition, *within),
            Step::RunUntilDisk { server, begins, nth, within } => {
                self.run_until_disk(*server, begins, nth.map_or(1, NonZeroUsize::get), *within)
            }
            Step::Elect { server, by, even_if_refused } => self.elect(*server, by, *even_if_refused),
            Step::Settle => self.settle(),
            Step::RunAmong { servers, until } => self.run_among(servers, until.as_ref()),
            // The recovery phase runs after the last step, in `run::conclude`.
            Step::Recover => {
                // The recovery phase drops messages in flight silently. Here they get a line in the trace.
                self.cluster.drop_all_messages();
                self.recovery = Some(self.choices.first().copied().unwrap_or(self.timer_seed));
                Ok(())
            }
            Step::Expect(condition) => self.expect(condition),
            Step::ExpectRule(rule, condition) => self.expect_rule(rule, condition),
            Step::Skew { server, ppm, forward } => {
                let drift_before = self.cluster.drift_ppm(self.scene().find(*server)?);
                self.single_action(step)?;
                let begins_drift = ppm.is_some_and(|ppm| ppm != 0 && ppm != drift_before);
                // With manual scheduling, a jump is how time passes.
                let jumps = *forward != Span::ZERO && !self.is_manual;
                if begins_drift || jumps {
                    self.cluster.mark_clock_skew();
                }
                Ok(())
            }
            step => self.single_action(step),
        }
    }

    fn run_until(&mut self, condition: &Condition, within: Span) -> Played {
        sight::futile_wait(condition).map_or(Ok(()), |why| possible(false, why))?;
        self.pass(self.cluster.now() + within, |scene| sight::holds(condition, scene))?;
        self.note_late_refusal();
        self.require_sight(condition)?;
        let late = |instead: Instead| Instead::Otherwise(format!("after {within} {}", instead.into_words()));
        evaluation::explain(condition, &self.scene()).map_err(late).map_err(Failure::Expectation)
    }

    fn expect_rule(&mut self, rule: &str, condition: &Condition) -> Played {
        let rule = rules::find(rule).map_err(Failure::Step)?;
        let Err(instead) = self.evaluate(condition) else { return Ok(()) };
        // A condition that cannot be decided says nothing about the rule.
        if let Instead::Unjudged(why) = instead {
            return Err(Failure::Step(why));
        }
        let instead = instead.into_words();
        let message = format!("`{}` failed: {instead}", Step::Expect(condition.clone()));
        if self.cluster.breaks(rule, &message) {
            return self.expect(condition);
        }
        let words = format!("This breaks the rule {}: {instead}.", rule.name);
        self.heading(What::Remark { words });
        Ok(())
    }

    /// Takes a step that is one action.
    fn single_action(&mut self, step: &Step) -> Played {
        let is_reached = self.is_reached(step);
        let may_be_refused = matches!(step, Step::Change(change) if change.even_if_refused);
        match self.act(self.scene().action(step)?) {
            Err(Failure::Step(_)) if is_reached => {
                // A request that a server has refused was taken, and may be what the scenario tests.
                if !self.was_refused {
                    self.skipped.push(self.number);
                }
                Ok(())
            }
            Err(Failure::Step(_)) if may_be_refused && self.past.refusal.is_some() => Ok(()),
            Err(Failure::Step(refusal)) if self.was_refused && self.compacts_again(step) => Err(
                Failure::Step(format!("{refusal}; the log is already compacted up to its latest snapshot")),
            ),
            played => played,
        }
    }

    /// Advances time for one server only, until it starts an election. Returns `None` if it never
    /// starts one.
    pub fn wait_for_election(&mut self, server: Server) -> Option<()> {
        let position = self.scene().find(server).ok()?;
        if !self.is_manual {
            let server = self.cluster.servers()[position].id;
            return Steering::of(&mut self.cluster).wait_for_election(server).then_some(());
        }
        let role_and_term = |cluster: &Cluster| {
            let observation = cluster.servers()[position].observation?;
            Some((observation.role, observation.term))
        };
        let before = role_and_term(&self.cluster);
        for _ in 0..MAX_TIMERS {
            self.step(&Step::Wake(server)).ok()?;
            self.settle_moment();
            let now = role_and_term(&self.cluster);
            // A candidate that campaigns again has a new term.
            if now != before && now.is_some_and(|(role, _)| role != Role::Follower) {
                return Some(());
            }
        }
        None
    }

    /// Completes the pre-vote, if a server has begun one since this event.
    pub fn complete_pre_vote(&mut self, server: Server, began: u64) {
        if let Ok(server) = self.scene().id(server)
            && !self.is_manual
        {
            Steering::of(&mut self.cluster).complete_pre_vote(server, began);
        }
    }

    /// Applies an action to the cluster. If a server refuses it, the step cannot be taken.
    fn act(&mut self, action: Action) -> Played {
        let ordered = if let Action::Order { server, .. } = action { Some(server) } else { None };
        match action {
            Action::Order { server, ref control } => {
                self.past.refusal = None;
                if matches!(control, Control::Transfer(_) | Control::Change(_)) {
                    let is_to_leader = self.cluster.believes_to_lead(server);
                    self.awaited_request = Some(AwaitedRequest { step: self.number, server, is_to_leader });
                }
            }
            Action::BreakDisk { server, fault } => {
                self.injected.push(Injected {
                    server: position(server),
                    fault: Some(fault),
                    step: self.number,
                });
            }
            Action::Busy { server, .. } => {
                self.injected.push(Injected { server: position(server), fault: None, step: self.number });
            }
            Action::Preempt { server, ref place } => {
                self.preemptions.push(PreemptStep { number: self.number, server, place: place.clone() });
            }
            Action::Crash(server) | Action::Stop(server) | Action::LosePower { server, .. } => {
                self.past.last_crashed = Some(position(server));
            }
            _ => (),
        }
        let effect = self.apply(action).map_err(|impossible| self.scene().cannot(&impossible))?;
        if let (Some(server), Effect::Refused(reason)) = (ordered, effect) {
            self.past.refusal = Some((position(server), reason.to_string()));
            self.was_refused = true;
            self.awaited_request.take_if(|request| request.step == self.number);
            return Err(Failure::Step(format!("{server} refuses: {reason}")));
        }
        Ok(())
    }

    fn apply(&mut self, action: Action) -> Applied {
        if !self.is_manual {
            return self.cluster.apply(action);
        }
        // Before a timer fires, only the clock moves.
        let is_clock = matches!(action, Action::Skew { .. });
        let choices = if is_clock { Vec::new() } else { mem::take(&mut self.choices) };
        self.cluster.play(&Entry { event: self.cluster.events(), clock: 0, action, choices })
    }

    /// Applies an action to every matching message. There must be one, and the action must be
    /// possible for each.
    fn each(&mut self, messages: &Messages, act: impl Fn(MessageId) -> Action) -> Played {
        let matching = self.scene().matching(messages, self.cluster.network().in_flight())?;
        self.each_of(matching, act)
    }

    /// Releases the matching messages that are held. Later ones may match too, and are left alone.
    fn release(&mut self, messages: &Messages) -> Played {
        let mut matching = self.scene().matching(messages, self.cluster.network().in_flight())?;
        let is_held =
            |id: &MessageId| self.cluster.network().message(*id).is_some_and(|message| message.held);
        // If none is held, the first one makes the step fail, and the message names it.
        if matching.iter().any(is_held) {
            matching.retain(is_held);
        }
        self.each_of(matching, Action::Release)
    }

    fn each_of(&mut self, matching: Vec<MessageId>, act: impl Fn(MessageId) -> Action) -> Played {
        if matching.is_empty() {
            return Err(Failure::Step(if self.is_brief { String::new() } else { self.scene().none_fits() }));
        }
        for id in matching {
            self.apply(act(id)).map_err(|impossible| {
                let named = self.cluster.messages().iter().find(|message| message.id == id.original());
                let named = named.map(action::name);
                Failure::Step(format!("{}: {impossible}", named.unwrap_or_default()))
            })?;
            self.settle_moment();
        }
        Ok(())
    }

    /// Lets everything happen that takes no time, unless steps are being taken together.
    fn settle_moment(&mut self) {
        if self.together || self.is_manual {
            return;
        }
        self.cluster.settle_moment();
    }

    /// Lets time pass until a goal is reached, at most until `until`.
    fn pass(&mut self, until: Time, goal: impl Fn(&Scene<'_>) -> bool) -> Played {
        let most = self.most_events;
        let is_over = |cluster: &Cluster| {
            let scene = Scene { cluster, past: &self.past };
            most < cluster.events() || goal(&scene)
        };
        self.cluster.run_until(until, is_over);
        if self.cluster.events() <= most {
            return Ok(());
        }
        let reason =
            format!("more than {most} events, the limit for a scenario, and messages are still in flight");
        Err(Failure::Endless(reason + &self.cluster.endless_exchange()))
    }
}
