//! The input to a search: the numerically encoded operations and, for each response, the operations
//! that were in progress just before it.

use std::ops::Range;

use crate::{
    hash::Lookup,
    model::{ClassId, Known, Rules, StateId},
    sort,
    specification::Effect,
};

/// An operation that may have to be placed.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Call {
    /// The number of the operation in the part of the history.
    pub(crate) name: u32,
    pub(crate) class: ClassId,
    /// The event of the invocation.
    pub(crate) invoked: u32,
    /// The event of the answer, or [`NEVER`].
    pub(crate) returned: u32,
}

/// The event of something that does not happen.
pub(crate) const NEVER: u32 = u32::MAX;
/// Stands for "no call".
pub(crate) const NONE: u32 = u32::MAX;

/// A call, and its relation to others.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Placeable {
    pub(crate) call: Call,
    /// The slot of the call if it was answered, otherwise its index among the unanswered calls.
    pub(crate) place: u32,
    /// The previous equal call, which must be placed first: of answered calls the one with the
    /// previous answer, of unanswered ones the one with the previous invocation.
    pub(crate) twin: u32,
}

/// An answer. Its call must be placed before this event.
#[derive(Clone, Debug)]
pub(crate) struct Return {
    pub(crate) event: u32,
    pub(crate) call: u32,
    /// The answered calls in progress just before, sorted by answer, as a range of
    /// `Problem::in_progress`. The first is the call itself.
    pub(crate) in_progress: Range<u32>,
    /// The number of unanswered calls that were invoked before.
    pub(crate) unanswered: u32,
    /// The number of those unanswered calls that do not overwrite.
    pub(crate) observers: u32,
    /// For the look-ahead: the first read in `Problem::reads` whose answer comes here or later.
    pub(crate) reads: u32,
    /// For the look-ahead: the next invocation of a call that may do more than extend the state.
    pub(crate) next_obstacle: u32,
}

/// Everything that a search has to explain.
#[derive(Debug, Default)]
pub(crate) struct Problem {
    pub(crate) root: StateId,
    pub(crate) calls: Vec<Placeable>,
    pub(crate) returns: Vec<Return>,
    pub(crate) in_progress: Vec<u32>,
    /// The unanswered calls, sorted by invocation.
    pub(crate) unanswered: Vec<u32>,
    /// The unanswered calls that do not overwrite.
    pub(crate) observers: Vec<u32>,
    /// The answered reads, sorted by answer. Empty if no call extends the state, because the
    /// look-ahead then finds nothing.
    pub(crate) reads: Vec<u32>,
    /// The number of slots.
    pub(crate) slots: u32,
}

impl Problem {
    /// The bytes that the lists of calls in progress would take. They grow with the square of the
    /// calls that overlap, so this is asked before they are built.
    pub(crate) fn bytes_in_progress(calls: &[Call]) -> u64 {
        let answered: Vec<_> = calls.iter().filter(|call| call.returned != NEVER).collect();
        let begun = |call: &&Call| answered.partition_point(|other| other.invoked < call.returned) as u64;
        let count = answered.len() as u64;
        // Before the first answer no call has ended, before the second one has, and so on.
        let ended = count * count.saturating_sub(1) / 2;
        (answered.iter().map(begun).sum::<u64>() - ended) * size_of::<u32>() as u64
    }

    /// Builds a problem from an initial state and calls, which are sorted by invocation. Unanswered
    /// calls that cannot change any state are left out, because no order needs them. So are
    /// unanswered ones that add something which no other call can notice.
    pub(crate) fn new(rules: &dyn Rules, known: &Known, root: StateId, mut calls: Vec<Call>) -> Self {
        let unplaced = |call| Placeable { call, place: NONE, twin: NONE };
        calls.retain(|call| call.returned != NEVER || known.facts(call.class).effect != Effect::Read);
        let is_noticed = |extension: &Call| {
            let mut others = calls.iter().filter(|call| extension.invoked < call.returned);
            others.any(|call| rules.may_notice(extension.class, call.class))
        };
        let may_be_needed = |call: &&Call| {
            call.returned != NEVER || known.facts(call.class).effect != Effect::Extend || is_noticed(call)
        };
        let mut problem = Self {
            root,
            calls: calls.iter().filter(may_be_needed).copied().map(unplaced).collect(),
            ..Self::default()
        };
        problem.number_unanswered(known);
        let by_answer = problem.by_answer();
        problem.link_twins(&by_answer);
        problem.sweep(known, &by_answer);
        problem.prepare_look_ahead(known, &by_answer);
        problem
    }

    #[inline]
    pub(crate) fn candidates(&self, answer: &Return) -> &[u32] {
        &self.in_progress[answer.in_progress.start as usize..answer.in_progress.end as usize]
    }

    #[inline]
    pub(crate) fn call(&self, call: u32) -> &Placeable {
        &self.calls[call as usize]
    }

    pub(crate) fn bytes(&self) -> u64 {
        let words = self.in_progress.capacity()
            + self.unanswered.capacity()
            + self.observers.capacity()
            + self.reads.capacity();
        let others =
            self.calls.capacity() * size_of::<Placeable>() + self.returns.capacity() * size_of::<Return>();
        (words * size_of::<u32>() + others) as u64
    }

    fn number_unanswered(&mut self, known: &Known) {
        for (position, call) in (0..).zip(&mut self.calls) {
            if call.call.returned == NEVER {
                call.place = self.unanswered.len() as u32;
                self.unanswered.push(position);
                if known.facts(call.call.class).effect != Effect::Overwrite {
                    self.observers.push(position);
                }
            }
        }
    }

    /// The answered calls, sorted by answer.
    fn by_answer(&self) -> Vec<u32> {
        let answered = |&call: &u32| self.call(call).call.returned != NEVER;
        let mut calls: Vec<_> = (0..self.calls.len() as u32).filter(answered).collect();
        sort::by_number(&mut calls, |&call| self.call(call).call.returned.into());
        calls
    }

    fn link_twins(&mut self, by_answer: &[u32]) {
        for order in [by_answer, &self.unanswered] {
            let mut latest = Lookup::default();
            for &call in order {
                let placeable = &mut self.calls[call as usize];
                placeable.twin = latest.insert(placeable.call.class, call).unwrap_or(NONE);
            }
        }
    }

    /// Goes through the events in order, gives slots to the answered calls, and lists the calls in
    /// progress at each answer.
    fn sweep(&mut self, known: &Known, by_answer: &[u32]) {
        let (mut invoked, mut unanswered, mut observers) = (0, 0, 0);
        // The answered calls in progress, sorted by answer.
        let mut open: Vec<(u32, u32)> = Vec::new();
        let mut free = Vec::new();
        for &call in by_answer {
            let event = self.call(call).call.returned;
            while let Some(next) = self.calls.get_mut(invoked).filter(|next| next.call.invoked < event) {
                if next.call.returned == NEVER {
                    unanswered += 1;
                    observers += u32::from(known.facts(next.call.class).effect != Effect::Overwrite);
                } else {
                    next.place = free.pop().unwrap_or_else(|| {
                        self.slots += 1;
                        self.slots - 1
                    });
                    let place = open.partition_point(|&(returned, _)| returned < next.call.returned);
                    open.insert(place, (next.call.returned, invoked as u32));
                }
                invoked += 1;
            }
            let start = self.in_progress.len() as u32;
            self.in_progress.extend(open.iter().map(|&(_, call)| call));
            let in_progress = start..self.in_progress.len() as u32;
            self.returns.push(Return {
                event,
                call,
                in_progress,
                unanswered,
                observers,
                reads: 0,
                next_obstacle: NEVER,
            });
            open.remove(0);
            free.push(self.call(call).place);
        }
    }

    fn prepare_look_ahead(&mut self, known: &Known, by_answer: &[u32]) {
        let facts = |call: u32| known.facts(self.call(call).call.class);
        if !(0..self.calls.len() as u32).any(|call| facts(call).effect == Effect::Extend) {
            return;
        }
        let is_read = |call: &u32| facts(*call).effect == Effect::Read;
        let reads: Vec<_> = by_answer.iter().copied().filter(is_read).collect();
        let obstacles: Vec<_> = (0..self.calls.len() as u32)
            .filter(|&call| facts(call).is_obstacle())
            .map(|call| self.call(call).call.invoked)
            .collect();
        for position in 0..self.returns.len() {
            let event = self.returns[position].event;
            let first = reads.partition_point(|&read| self.call(read).call.returned < event);
            self.returns[position].reads = first as u32;
            let next = obstacles.partition_point(|&invoked| invoked < event);
            self.returns[position].next_obstacle = obstacles.get(next).copied().unwrap_or(NEVER);
        }
        self.reads = reads;
    }
}
