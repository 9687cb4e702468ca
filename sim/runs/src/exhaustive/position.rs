//! A single state in a search, and the transitions out of it.

use std::hash::Hash;

use wavetank_process::{Control, StateHasher, raft_core::NodeId};

use super::delivery;
use super::scope::{Interruption, Scope, power_loss};
use wavetank_engine::{
    cluster::{
        Cluster, State, Unrecognised,
        action::{Action, Effect},
    },
    environment::order::sorted_by_key,
};

/// A cluster, and how often everything in the scope can still happen.
pub(super) struct Position {
    pub(super) cluster: Cluster,
    left: Vec<u8>,
    /// Servers whose disks are slow, each with a digest of its state. This is a digest of the last state
    /// in which it waited for nothing, and of its inputs since then. `None` if it cannot be recognised.
    slow: Vec<(NodeId, Option<u128>)>,
    in_order: bool,
    /// Whether all parts of the cluster can be copied.
    can_be_copied: bool,
    /// Steps that need not be tried next: see [`StepId::is_independent_of`].
    asleep: Vec<StepId>,
}

/// A way to go on: a step, by its place in [`Position::next`], and perhaps something that happens before
/// the disk has answered everything.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct SearchTurn {
    pub(super) step: u16,
    /// What happens, and after how many answers of the disk.
    pub(super) interruption: Option<(Interruption, u8)>,
}

impl SearchTurn {
    /// The least of all.
    pub(super) const FIRST: Self = Self { step: 0, interruption: None };
}

/// What a step is, whatever has happened before. Steps are tried in the order of their digests.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct StepId {
    digest: u128,
    /// The server that the step concerns, if it concerns nothing else.
    server: Option<NodeId>,
}

impl StepId {
    /// Whether two steps lead to the same state in both orders. Then only the order in which the
    /// smaller one comes first is tried.
    fn is_independent_of(&self, other: &Self) -> bool {
        self.server.is_some() && other.server.is_some() && self.server != other.server
    }
}

/// Something that can happen next.
pub(super) struct Next {
    /// The place of the possibility in the scope; `None` if a message arrives.
    pub(super) kind: Option<usize>,
    pub(super) action: Action,
    step: StepId,
}

impl Next {
    /// The place of its kind in the results.
    pub(super) fn place(&self) -> usize {
        self.kind.map_or(0, |kind| kind + 1)
    }

    /// A digest of a server's state after this step, while its disk has not answered everything. `None`
    /// if more than the step and the state `before` decides what the server gets.
    fn state_after(
        &self,
        before: u128,
        interruption: Option<(Interruption, u8)>,
        hasher: &mut StateHasher,
    ) -> Option<u128> {
        let input = match &self.action {
            Action::Retry { .. } => return None,
            Action::Order { .. } | Action::Ask { .. } => format!("{:?}", self.action),
            _ => String::new(),
        };
        (before, self.step.digest, input, interruption).hash(hasher);
        Some(hasher.digest())
    }
}

impl Position {
    pub(super) fn new(mut cluster: Cluster, scope: &Scope) -> Self {
        cluster.stop_time();
        // Without the messages that have arrived, copies of the cluster are smaller.
        cluster.journal_mut().keep_messages(false);
        delivery::settle_locally(&mut cluster, |_| false);
        let left = scope.options.iter().map(|possibility| possibility.times).collect();
        let in_order = scope.in_order || cluster.network().is_ordered();
        let can_be_copied = cluster.fork().is_ok();
        let (slow, asleep) = (Vec::new(), Vec::new());
        Self { cluster, left, slow, in_order, can_be_copied, asleep }
    }

    pub(super) fn can_be_copied(&self) -> bool {
        self.can_be_copied
    }

    /// A copy that is about to go on in this way. `None` if the cluster cannot be copied.
    pub(super) fn fork_for(&self, next: Option<&Next>) -> Option<Self> {
        if !self.can_be_copied {
            return None;
        }
        let server = next.and_then(|next| concerned(&next.action));
        // Some processes cannot be copied while they wait for their disk.
        let cluster = if self.slow.is_empty() { self.cluster.fork_for(server) } else { self.cluster.fork() };
        let cluster = cluster.ok()?;
        let (left, slow, asleep) = (self.left.clone(), self.slow.clone(), self.asleep.clone());
        Some(Self { cluster, left, slow, asleep, ..*self })
    }

    /// Everything that can happen next, in the order of the [steps](StepId).
    pub(super) fn next(&self, scope: &Scope, hasher: &mut StateHasher) -> Vec<Next> {
        let arrivals = delivery::arrivals(&self.cluster, self.in_order)
            .into_iter()
            .map(|message| (None, Action::Deliver(message)));
        let options = scope.options.iter().zip(&self.left).enumerate();
        let possible = options.filter(|(_, (_, left))| 0 < **left).flat_map(|(kind, (possibility, left))| {
            let actions = (possibility.actions)(&self.cluster, possibility.times - left);
            actions.into_iter().map(move |action| (Some(kind), action))
        });
        let answers = self.slow.iter().filter_map(|(server, _)| {
            let request = *self.cluster.open_requests(*server).first()?;
            Some((scope.place_of(Interruption::SlowDisk), Action::Answer { server: *server, request }))
        });
        let next = arrivals.chain(possible).chain(answers).map(|(kind, action)| {
            let step = self.step(kind, &action, hasher);
            Next { kind, action, step }
        });
        sorted_by_key(next.collect(), |next| next.step.digest)
    }

    fn step(&self, kind: Option<usize>, action: &Action, hasher: &mut StateHasher) -> StepId {
        let is_local = match action {
            Action::Deliver(message) | Action::Duplicate(message) | Action::Drop(message) => {
                if let Some(message) = self.cluster.network().message(*message) {
                    let digest = self.cluster.digest_of(message, hasher);
                    digest.hash(hasher);
                }
                matches!(action, Action::Deliver(_))
            }
            Action::Order { control: Control::Campaign, .. } | Action::Wake(_) | Action::Answer { .. } => {
                true
            }
            // With its connections, messages are lost that others would have got.
            Action::LosePower { .. } => !self.in_order,
            // When a client asks decides which answers are correct.
            _ => false,
        };
        let server = concerned(action);
        (kind, server).hash(hasher);
        StepId { digest: hasher.digest(), server: server.filter(|_| is_local) }
    }

    /// Whether another order of the same steps is tried instead of this one.
    pub(super) fn may_leave_out(&self, next: &Next) -> bool {
        self.asleep.contains(&next.step)
    }

    /// What can still happen before a disk has answered everything.
    pub(super) fn interruptions(&self, scope: &Scope) -> Vec<Interruption> {
        let is_left = |interruption: &Interruption| {
            scope.place_of(*interruption).is_some_and(|place| 0 < self.left[place])
        };
        [Interruption::PowerLoss, Interruption::SlowDisk].into_iter().filter(is_left).collect()
    }

    /// Goes on. After an error, which says why this is impossible, the position must not be used any
    /// more.
    fn take(
        &mut self,
        scope: &Scope,
        next: &Next,
        interruption: Option<(Interruption, u8)>,
        hasher: &mut StateHasher,
    ) -> Result<(), String> {
        let Next { kind, action, .. } = next;
        if let Some(kind) = kind.filter(|_| !matches!(action, Action::Answer { .. })) {
            self.left[kind] -= 1;
        }
        let server = concerned(action);
        let place = self.slow.iter().position(|(slow, _)| Some(*slow) == server);
        let ends_wait = matches!(action, Action::Answer { .. } | Action::LosePower { .. } | Action::Crash(_));
        let still_waits = place.is_some() && !ends_wait;
        if still_waits && interruption.is_some() {
            return Err("this step must wait until the disk responds".to_owned());
        }
        let is_slow = still_waits || interruption.is_some_and(|(what, _)| what == Interruption::SlowDisk);
        let before = match place {
            Some(place) => self.slow.remove(place).1,
            None => server.filter(|_| is_slow).and_then(|server| self.state_of(server, hasher)),
        };
        match self.cluster.act(action.clone()) {
            Err(impossible) => return Err(impossible.to_string()),
            Ok(Effect::Refused(reason)) => return Err(reason.to_string()),
            Ok(_) => (),
        }
        match action {
            // While a recording is played, a message can arrive again.
            Action::Deliver(message) => self.cluster.forget_message(*message),
            Action::LosePower { server, .. } | Action::Crash(server) => self.start_again(*server),
            _ => (),
        }
        delivery::deliver_to_clients(&mut self.cluster);
        if let Some((interruption, answers)) = interruption {
            let place = scope.place_of(interruption).filter(|place| 0 < self.left[*place]);
            let (place, server) = place.zip(server).ok_or("the limit for this fault is reached")?;
            self.interrupt(server, answers).ok_or("there is nothing to interrupt")?;
            self.left[place] -= 1;
            if interruption == Interruption::PowerLoss {
                // This fails only after a violation.
                _ = self.cluster.act(power_loss(server));
                self.start_again(server);
            }
        }
        if let Some(server) = server.filter(|_| is_slow) {
            let state = before.and_then(|before| next.state_after(before, interruption, hasher));
            self.slow.push((server, state));
        }
        let Self { cluster, slow, .. } = self;
        delivery::settle_locally(cluster, |server| slow.iter().any(|(slow, _)| *slow == server));
        Ok(())
    }

    /// A digest of a server that waits for nothing, with its disk. `None` if it cannot be recognised.
    fn state_of(&self, server: NodeId, hasher: &mut StateHasher) -> Option<u128> {
        let Ok(state) = self.cluster.state_of(server, hasher) else {
            // What was added before the error is not part of the next digest.
            hasher.digest();
            return None;
        };
        let observed = self.cluster.servers().iter().find(|observed| observed.id == server)?;
        (state, observed.digests_of_disk(hasher)).hash(hasher);
        Some(hasher.digest())
    }

    /// Lets a disk give this many answers. `None` if it has nothing more to answer then.
    fn interrupt(&mut self, server: NodeId, answers: u8) -> Option<()> {
        let has_answered = (0..answers).all(|_| delivery::answer_next(&mut self.cluster, server));
        (has_answered && !self.cluster.open_requests(server).is_empty()).then_some(())
    }

    /// Starts a server that has just gone down.
    fn start_again(&mut self, server: NodeId) {
        if self.in_order {
            delivery::end_connections(&mut self.cluster, server);
        }
        // This fails only after a violation.
        _ = self.cluster.act(Action::Start(server));
    }

    /// The position after one of the steps that are possible now, or why it cannot be taken. Also notes
    /// which steps need not follow: those that are independent of this one, and come before it in the
    /// order of steps.
    pub(super) fn after(
        mut self,
        scope: &Scope,
        all: &[Next],
        SearchTurn { step, interruption }: SearchTurn,
        hasher: &mut StateHasher,
    ) -> Result<Self, String> {
        let place = usize::from(step);
        let earlier = all[..place].iter().map(|next| next.step).chain(std::mem::take(&mut self.asleep));
        // A loss of power also loses the messages of its connections, which others would have got.
        let may_lose_power = self.interruptions(scope).contains(&Interruption::PowerLoss);
        let order_matters = scope.every_order || (self.in_order && may_lose_power);
        let is_independent = |step: &StepId| !order_matters && step.is_independent_of(&all[place].step);
        self.asleep = earlier.filter(is_independent).collect();
        self.take(scope, &all[place], interruption, hasher)?;
        Ok(self)
    }

    /// Goes on by a turn that was possible before.
    pub(super) fn go(self, scope: &Scope, turn: SearchTurn, hasher: &mut StateHasher) -> Self {
        let all = self.next(scope, hasher);
        self.after(scope, &all, turn, hasher).expect("what was possible before is possible again")
    }

    /// The state, with what can still happen.
    pub(super) fn state(&self, hasher: &mut StateHasher) -> Result<State, Unrecognised> {
        let slow = self.slow.iter().map(|(server, state)| {
            let state = state.ok_or(Unrecognised::Busy(*server))?;
            Ok((*server, state))
        });
        let slow = slow.collect::<Result<Vec<_>, _>>()?;
        let State { rest, messages } = self.cluster.state(self.in_order, &slow, hasher)?;
        (rest, &self.left).hash(hasher);
        Ok(State { rest: hasher.digest(), messages })
    }
}

/// The server whose process handles an action.
fn concerned(action: &Action) -> Option<NodeId> {
    match action {
        Action::Ask { to, .. } | Action::Retry { to, .. } => Some(*to),
        action => action.servers().first().copied(),
    }
}
