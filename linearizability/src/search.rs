//! A depth-first search for an order of all calls that explains every response.
//!
//! A *call* is a numerically encoded operation (`problem::Call`). The order is built *just in time*
//! (Lowe 2017): a call is placed only when a response requires it. On reaching a response whose
//! call is not yet placed, the search places some of the calls in progress, followed by that call.
//! No valid order is missed this way. In any valid order, each call can be delayed until just
//! before the earliest response that belongs to it or to a later call. This preserves the order,
//! and each call still takes effect while it is in progress.
//!
//! A configuration ([`Node`]) holds everything that the rest of the search depends on: the next
//! response, the placed calls that are still in progress, the placed calls that have no response,
//! and the state.
//!
//! Five reductions prune the search. None of them may change the verdict, and the tests verify this
//! by disabling each one. The correctness argument for each is documented on the function that
//! applies it:
//!
//! - `PureAtOnce`: a call that does not change the state is placed immediately; see `place_pure`.
//! - `Twins`: identical calls are placed in a fixed order; see `waits_for_twin`.
//! - `Dominance`: a configuration is skipped if a visited one allows all of its continuations; see
//!   `dominates`.
//! - `OverwritesWait`: an overwrite that no other call observes need not be placed; see `waits`.
//! - `LookAhead`: a configuration is skipped if it makes an upcoming read impossible; see
//!   `has_future`.

mod reductions;
#[cfg(test)]
mod tests;

use std::sync::atomic::{AtomicBool, Ordering};

use crate::{
    hash::{Table, mix},
    model::{ClassId, Known, Next, Rules, StateId},
    problem::{NEVER, NONE, Placeable, Problem, Return},
    sets::{Mask, SetId, SharedSets},
    sort,
    specification::Effect,
    verdict::UnknownReason,
};
use reductions::Reduction;
pub(crate) use reductions::Reductions;

/// The limits of a search.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Allowance<'a> {
    pub(crate) nodes: u64,
    pub(crate) bytes: u64,
    /// When this becomes true, the search ends as if its nodes were spent.
    pub(crate) stop: &'a AtomicBool,
}

/// For searches without a time limit.
pub(crate) static NEVER_STOPPED: AtomicBool = AtomicBool::new(false);

impl Allowance<'static> {
    pub(crate) const fn new(nodes: u64, bytes: u64) -> Self {
        Self { nodes, bytes, stop: &NEVER_STOPPED }
    }
}

/// The result of a search.
#[derive(Debug)]
pub(crate) enum Searched {
    /// An order that explains everything.
    Order(Vec<Step>),
    /// There is no such order.
    Stuck(Stuck),
    /// A limit ended the search.
    Spent(UnknownReason),
}

/// A call in an order.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Step {
    /// The number of the call in the part of the history.
    pub(crate) name: u32,
    /// An event at which the call was in progress. Along an order it never decreases.
    pub(crate) event: u32,
    /// The state after the call; `None` if the next call overwrites that state anyway.
    pub(crate) state: Option<StateId>,
}

/// How far the search got.
#[derive(Clone, Debug)]
pub(crate) struct Stuck {
    /// The event of the first answer that no order explains.
    pub(crate) event: u32,
    /// All states that are possible before this answer, sorted.
    pub(crate) states: Vec<StateId>,
    /// Whether knowledge of later answers may have stopped the search too early.
    pub(crate) foresight: Foresight,
}

/// Whether answers after the event may have influenced the search.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Foresight {
    Unused,
    MaybeUsed,
}

/// The cost of a search.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Spending {
    pub(crate) nodes: u64,
    pub(crate) bytes: u64,
}

/// Searches for an order.
pub(crate) fn search(
    rules: &mut dyn Rules,
    known: &mut Known,
    problem: &Problem,
    reductions: Reductions,
    allowance: Allowance<'_>,
) -> (Searched, Spending) {
    Search::new(rules, known, problem, reductions).run(allowance)
}

/// A configuration, and how it was reached.
#[derive(Clone, Debug)]
struct Node {
    /// The next answer whose call is not placed; the number of answers when all are.
    answer: u32,
    state: StateId,
    /// The placed calls whose answers are still to come.
    placed: Mask,
    unanswered: SetId,
    /// Overwrites invoked before this event can be absorbed; see `waits`.
    absorbs_before: u32,
    last: Last,
    /// The previous node.
    parent: u32,
    /// The call that led here from the previous node.
    call: u32,
    how: How,
    /// Another visited node with the same answer, placed calls and state. The nodes form a list.
    alike: u32,
}

/// Whether the last call must be noticed by the next one; see `waits`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Last {
    Settled,
    /// The next call must not be an overwrite.
    Unnoticed,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum How {
    Placed,
    Absorbed,
}

/// How many children of a node were tried.
#[derive(Clone, Copy, Debug)]
struct Branch {
    node: u32,
    turn: u32,
    /// Which of several possible next states comes next.
    alternative: u32,
}

/// First, a pure call is tried.
const PURE_TURN: u32 = 0;
/// Then the answered call is absorbed, if possible.
const ABSORB_TURN: u32 = 1;
/// Then the calls are tried one by one.
const FIRST_CALL_TURN: u32 = 2;
/// The turn of a node with nothing left to try.
const EXHAUSTED: u32 = u32::MAX;

/// How many comparisons take as long as everything else that is done for a node.
const COMPARISONS_IN_A_NODE: u64 = 1_000;

/// The most coming reads that the look-ahead checks.
const READS_AHEAD: usize = 64;

struct Search<'p> {
    rules: &'p mut dyn Rules,
    known: &'p mut Known,
    problem: &'p Problem,
    reductions: Reductions,
    sets: SharedSets,
    nodes: Vec<Node>,
    visited: Table,
    mask_bytes: u64,
    /// Nodes with untried children. A child lies above its parent, and the top is tried next.
    stack: Vec<Branch>,
    /// The latest answer that ruled something out.
    latest_knowledge: u32,
    /// How often a new node was compared with a visited one.
    comparisons: u64,
}

impl<'p> Search<'p> {
    fn new(
        rules: &'p mut dyn Rules,
        known: &'p mut Known,
        problem: &'p Problem,
        reductions: Reductions,
    ) -> Self {
        for call in &problem.calls {
            known.settle_overwrite(rules, call.call.class, problem.root);
        }
        Self {
            rules,
            known,
            problem,
            reductions,
            sets: SharedSets::new(),
            nodes: Vec::new(),
            visited: Table::default(),
            mask_bytes: Mask::empty(problem.slots).heap_bytes(),
            stack: Vec::new(),
            latest_knowledge: 0,
            comparisons: 0,
        }
    }

    fn run(mut self, allowance: Allowance<'_>) -> (Searched, Spending) {
        let outcome = self.find(allowance);
        let spending = Spending { nodes: self.spent().min(allowance.nodes), bytes: self.bytes() };
        (outcome, spending)
    }

    /// How many nodes count as searched. With many unanswered calls, most of the time goes into
    /// comparisons. They count too, so that a node stands for about the same time in every search.
    fn spent(&self) -> u64 {
        self.nodes.len() as u64 + self.comparisons / COMPARISONS_IN_A_NODE
    }

    fn find(&mut self, allowance: Allowance<'_>) -> Searched {
        let mut next = Some(Node {
            answer: 0,
            state: self.problem.root,
            placed: Mask::empty(self.problem.slots),
            unanswered: SharedSets::EMPTY,
            absorbs_before: 0,
            last: Last::Settled,
            parent: NONE,
            call: NONE,
            how: How::Placed,
            alike: NONE,
        });
        while let Some(node) = next {
            if node.answer as usize == self.problem.returns.len() {
                return Searched::Order(self.order(&node));
            }
            if allowance.nodes <= self.spent() {
                return Searched::Spent(UnknownReason::Nodes { budget: allowance.nodes });
            }
            // A single node can add many large states.
            if allowance.bytes < self.bytes() {
                return Searched::Spent(UnknownReason::Bytes { budget: allowance.bytes });
            }
            if allowance.stop.load(Ordering::Relaxed) {
                return Searched::Spent(UnknownReason::Nodes { budget: self.spent() });
            }
            self.admit(node);
            next = self.next_node();
        }
        Searched::Stuck(self.stuck())
    }

    fn bytes(&self) -> u64 {
        let nodes = self.nodes.capacity() * size_of::<Node>() + self.stack.capacity() * size_of::<Branch>();
        nodes as u64
            + self.nodes.len() as u64 * self.mask_bytes
            + self.visited.bytes()
            + self.sets.bytes()
            + self.rules.bytes()
            + self.known.bytes()
            + self.problem.bytes()
    }

    /// Adds a node, unless a visited one dominates it.
    fn admit(&mut self, mut node: Node) {
        let number = u32::try_from(self.nodes.len()).expect("fewer nodes than 32 bits can number");
        let place = (u64::from(node.answer) << 32) | u64::from(node.state);
        let hash = mix(node.placed.fingerprint(), place);
        let nodes = &self.nodes;
        let is_alike = |other: u32| {
            let other = &nodes[other as usize];
            (other.answer, other.state) == (node.answer, node.state) && other.placed == node.placed
        };
        if let Some(first) = self.visited.find(hash, is_alike) {
            let mut other = first;
            while other != NONE {
                self.comparisons += 1;
                if self.dominates(&self.nodes[other as usize], &node) {
                    return;
                }
                other = self.nodes[other as usize].alike;
            }
            node.alike = self.nodes[first as usize].alike;
            self.nodes[first as usize].alike = number;
        } else {
            self.visited.insert(hash, number);
        }
        self.stack.push(Branch { node: number, turn: PURE_TURN, alternative: 0 });
        self.nodes.push(node);
    }

    /// Whether `one` can do everything that `other` can. They have the same answer, placed calls
    /// and state. Fewer placed unanswered calls leave more possibilities, and so does a last call
    /// that need not be noticed.
    fn dominates(&self, one: &Node, other: &Node) -> bool {
        let fewer = if self.reductions.has(Reduction::Dominance) {
            self.sets.is_subset(one.unanswered, other.unanswered)
        } else {
            one.unanswered == other.unanswered
        };
        let freer = one.last == Last::Settled || other.last == Last::Unnoticed;
        fewer && freer && other.absorbs_before <= one.absorbs_before
    }

    /// The next node, from the deepest one with untried children.
    fn next_node(&mut self) -> Option<Node> {
        while let Some(mut branch) = self.stack.pop() {
            if let Some(child) = self.next_child(&mut branch) {
                if branch.turn != EXHAUSTED {
                    self.stack.push(branch);
                }
                return Some(child);
            }
        }
        None
    }

    /// The next untried child of a node.
    fn next_child(&mut self, branch: &mut Branch) -> Option<Node> {
        let problem = self.problem;
        let answer = &problem.returns[self.nodes[branch.node as usize].answer as usize];
        if branch.turn == PURE_TURN {
            branch.turn = ABSORB_TURN;
            if let Some(child) = self.place_pure(branch.node, answer) {
                branch.turn = EXHAUSTED;
                return Some(child);
            }
        }
        if branch.turn == ABSORB_TURN {
            branch.turn = FIRST_CALL_TURN;
            if let Some(child) = self.absorb(branch.node, answer) {
                return Some(child);
            }
        }
        let candidates = problem.candidates(answer);
        loop {
            let turn = (branch.turn - FIRST_CALL_TURN) as usize;
            let call = match candidates.get(turn) {
                Some(&call) => call,
                None if turn - candidates.len() < answer.unanswered as usize => {
                    problem.unanswered[turn - candidates.len()]
                }
                None => return None,
            };
            if let Some(next) = self.placeable(branch.node, call)
                && let Some(state) = self.known.alternative(next, branch.alternative)
            {
                branch.alternative += 1;
                if let Some(child) = self.place(branch.node, answer, call, state) {
                    return Some(child);
                }
            } else {
                (branch.turn, branch.alternative) = (branch.turn + 1, 0);
            }
        }
    }

    fn node(&self, node: u32) -> &Node {
        &self.nodes[node as usize]
    }

    fn is_placed(&self, node: u32, call: &Placeable) -> bool {
        if call.call.returned == NEVER {
            self.sets.contains(self.node(node).unanswered, call.place)
        } else {
            self.node(node).placed.contains(call.place)
        }
    }

    /// Places a pure call, if one is possible now. Nothing else needs to be tried.
    ///
    /// An answered call is *pure* if it leaves every state unchanged in which its answer is
    /// possible. In any order from here on, it can move to the front without an effect on other
    /// calls.
    fn place_pure(&mut self, parent: u32, answer: &Return) -> Option<Node> {
        if !self.reductions.has(Reduction::PureAtOnce) {
            return None;
        }
        for &number in self.problem.candidates(answer) {
            let call = self.problem.call(number);
            if !self.known.facts(call.call.class).is_pure || self.is_placed(parent, call) {
                continue;
            }
            let state = self.node(parent).state;
            match self.known.next(self.rules, state, call.call.class) {
                Next::Impossible => (),
                next => {
                    let class = call.call.class;
                    assert!(next == Next::One(state), "{}", self.impure(class, state));
                    return Some(self.child(parent, answer, number, state));
                }
            }
        }
        None
    }

    #[cold]
    fn impure(&self, class: ClassId, state: StateId) -> String {
        let (input, state) = self.rules.show(class, state);
        format!("{input} is declared pure, but it changed {state}")
    }

    /// Puts the answered call directly before an overwrite that was placed while it was in
    /// progress.
    fn absorb(&mut self, parent: u32, answer: &Return) -> Option<Node> {
        let Node { absorbs_before, last, state, .. } = *self.node(parent);
        let call = self.problem.call(answer.call).call;
        let absorbable = self.waits(answer.call) && call.invoked < absorbs_before && last == Last::Settled;
        absorbable.then(|| Node { how: How::Absorbed, ..self.child(parent, answer, answer.call, state) })
    }

    /// Whether a call is an overwrite that waits. It is placed only if it is the answered call, or
    /// if the next call *notices* it. A call notices an overwrite if it does not itself overwrite
    /// the state.
    ///
    /// Directly before another overwrite, an overwrite has no effect on any answer. So when its
    /// answer comes, it may be *absorbed*: put, in retrospect, directly before an overwrite that
    /// was placed while it was in progress. An unanswered call of any kind is never followed by an
    /// overwrite, since it could as well be left out.
    ///
    /// This reduction never changes a verdict. Of all valid orders, take one with the fewest
    /// unanswered calls. None of these leaves the state unchanged or is followed by an overwrite,
    /// or it could be removed. Remove the *hidden* calls: answered overwrites followed by another
    /// overwrite. Place the others just in time. Then every overwrite that its own answer does not
    /// force is followed by a call that notices it. A hidden one is forced at its answer. If a call
    /// after it in the order is placed by then, so is the overwrite that hides it. That one was
    /// placed while the hidden one was in progress, so the hidden one is absorbed. Otherwise it is
    /// placed now, and the next overwrite hides it after all.
    fn waits(&self, call: u32) -> bool {
        let class = self.problem.call(call).call.class;
        self.reductions.has(Reduction::OverwritesWait) && self.known.facts(class).overwrites
    }

    /// The result of placing a call, if it is possible and no reduction forbids it.
    fn placeable(&mut self, parent: u32, number: u32) -> Option<Next> {
        let call = self.problem.call(number);
        if self.is_placed(parent, call) {
            return None;
        }
        if self.node(parent).last == Last::Unnoticed && self.waits(number) {
            return None;
        }
        // This check comes first: if the call is impossible, its own answer has ruled it out, and
        // `possible` must record that.
        match self.possible(self.node(parent).state, call) {
            Next::Impossible => None,
            _ if self.waits_for_twin(parent, call) => None,
            next => Some(next),
        }
    }

    /// Whether an equal call must be placed first: of answered calls the one with the earliest
    /// answer, of unanswered ones the one that was invoked first. In any order, equal calls can
    /// change places.
    fn waits_for_twin(&self, parent: u32, call: &Placeable) -> bool {
        if !self.reductions.has(Reduction::Twins) {
            return false;
        }
        let answer = &self.problem.returns[self.node(parent).answer as usize];
        let mut number = call.twin;
        while number != NONE {
            let twin = self.problem.call(number);
            let is_open = twin.call.invoked < answer.event && answer.event <= twin.call.returned;
            if is_open && !self.is_placed(parent, twin) {
                return true;
            }
            // All twins before this one are placed: answered ones because their answers have
            // passed, unanswered ones because they were placed in this order.
            if twin.call.returned < answer.event || twin.call.returned == NEVER {
                return false;
            }
            number = twin.twin;
        }
        false
    }

    /// The result of a call in a state. Records answers that rule something out.
    fn possible(&mut self, state: StateId, call: &Placeable) -> Next {
        let next = self.known.next(self.rules, state, call.call.class);
        let is_knowledge = next == Next::Impossible && call.call.returned != NEVER;
        if is_knowledge && self.known.facts(call.call.class).effect != Effect::Read {
            self.latest_knowledge = self.latest_knowledge.max(call.call.returned);
        }
        next
    }

    /// The configuration after a call, or `None` if a reduction excludes it. An unanswered call
    /// that does not change the state is not placed, except as described at `hides_others`.
    fn place(&mut self, parent: u32, answer: &Return, number: u32, state: StateId) -> Option<Node> {
        let is_unanswered = self.problem.call(number).call.returned == NEVER;
        if is_unanswered
            && self.reductions.has(Reduction::Dominance)
            && state == self.node(parent).state
            && !self.hides_others(parent, answer, number)
        {
            return None;
        }
        let mut child = self.child(parent, answer, number, state);
        let waits = self.waits(number);
        if waits {
            child.absorbs_before = answer.event;
        }
        let may_wait = is_unanswered && self.reductions.has(Reduction::OverwritesWait) || waits;
        if may_wait && number != answer.call {
            child.last = Last::Unnoticed;
            if !self.can_be_noticed(&child, answer) {
                return None;
            }
        }
        self.has_future(&child).then_some(child)
    }

    /// Whether placing an unanswered overwrite allows another one to be absorbed. Then it is placed
    /// even if it leaves the state unchanged, as the last of: write 1, write 2, write 1. If no
    /// other call gains from it, the hidden ones can be absorbed before an earlier overwrite, and
    /// an order without it exists. The answered call does not count, because it can be placed now.
    fn hides_others(&self, parent: u32, answer: &Return, number: u32) -> bool {
        let absorbs_before = self.node(parent).absorbs_before;
        let gains = |&other: &u32| {
            let call = self.problem.call(other);
            absorbs_before <= call.call.invoked && self.waits(other) && !self.is_placed(parent, call)
        };
        self.waits(number) && self.problem.candidates(answer)[1..].iter().any(gains)
    }

    /// The configuration after a call, without any checks.
    fn child(&mut self, parent: u32, answer: &Return, number: u32, state: StateId) -> Node {
        let Node { answer: next, placed, unanswered, absorbs_before, .. } = &self.nodes[parent as usize];
        let call = self.problem.call(number);
        let mut child = Node {
            answer: *next,
            state,
            placed: placed.clone(),
            unanswered: *unanswered,
            absorbs_before: *absorbs_before,
            last: Last::Settled,
            parent,
            call: number,
            how: How::Placed,
            alike: NONE,
        };
        if call.call.returned == NEVER {
            child.unanswered = self.sets.with(child.unanswered, call.place);
            return child;
        }
        if number != answer.call {
            child.placed.insert(call.place);
            return child;
        }
        // Skip the answers whose calls are already placed.
        child.answer += 1;
        while let Some(passed) = self.problem.returns.get(child.answer as usize) {
            let place = self.problem.call(passed.call).place;
            if !child.placed.contains(place) {
                break;
            }
            child.placed.remove(place);
            child.answer += 1;
        }
        child
    }

    /// Whether the last call can be noticed: an answered call that does not overwrite can come
    /// next, perhaps after unanswered calls that do not overwrite either.
    fn can_be_noticed(&mut self, child: &Node, answer: &Return) -> bool {
        let problem = self.problem;
        // Unanswered calls that only extend the state must be able to turn it into one that an
        // answered call needs.
        let mut can_grow_into_it = false;
        for &number in problem.candidates(answer) {
            let call = problem.call(number);
            if child.placed.contains(call.place) || self.waits(number) {
                continue;
            }
            if self.possible(child.state, call) != Next::Impossible {
                return true;
            }
            can_grow_into_it |= self.known.can_reach(self.rules, child.state, call.call.class);
        }
        let (mut can_change, mut can_do_more) = (false, false);
        for &number in &problem.observers[..answer.observers as usize] {
            let Placeable { call, place, .. } = *problem.call(number);
            if self.sets.contains(child.unanswered, place) {
                continue;
            }
            let next = self.known.next(self.rules, child.state, call.class);
            can_change |= next != Next::Impossible && next != Next::One(child.state);
            can_do_more |= self.known.facts(call.class).effect != Effect::Extend
                && self.known.can_reach(self.rules, child.state, call.class);
        }
        can_change && (can_grow_into_it || can_do_more)
    }

    /// Whether the coming reads are still possible. If only reads and extensions can take effect
    /// before some read is answered, the state must be able to grow into what that read found.
    fn has_future(&mut self, child: &Node) -> bool {
        let problem = self.problem;
        if problem.reads.is_empty() || !self.reductions.has(Reduction::LookAhead) {
            return true;
        }
        let Some(answer) = problem.returns.get(child.answer as usize) else { return true };
        if self.has_obstacle(child, answer) {
            return true;
        }
        let coming = problem.reads[answer.reads as usize..].iter().map(|&read| problem.call(read));
        let coming = coming.take_while(|read| read.call.returned < answer.next_obstacle);
        for read in coming.take(READS_AHEAD) {
            let is_placed = read.call.invoked < answer.event && child.placed.contains(read.place);
            if !is_placed && !self.known.can_reach(self.rules, child.state, read.call.class) {
                self.latest_knowledge = self.latest_knowledge.max(read.call.returned);
                return false;
            }
        }
        true
    }

    /// Whether a call in progress may do more than extend the state.
    fn has_obstacle(&self, child: &Node, answer: &Return) -> bool {
        let problem = self.problem;
        let is_obstacle = |call: &Placeable| self.known.facts(call.call.class).is_obstacle();
        let mut answered = problem.candidates(answer).iter().map(|&call| problem.call(call));
        let mut unanswered =
            problem.unanswered[..answer.unanswered as usize].iter().map(|&call| problem.call(call));
        answered.any(|call| is_obstacle(call) && !child.placed.contains(call.place))
            || unanswered.any(|call| is_obstacle(call) && !self.sets.contains(child.unanswered, call.place))
    }

    /// The order of calls that leads to a node.
    fn order(&self, end: &Node) -> Vec<Step> {
        let mut path = Vec::new();
        let mut node = end;
        while node.parent != NONE {
            path.push(node);
            node = self.node(node.parent);
        }
        path.reverse();
        let (mut steps, mut hidden) = (Vec::with_capacity(path.len()), Vec::new());
        let mut overwrite = 0;
        for node in path {
            let name = self.problem.call(node.call).call.name;
            let event = self.problem.returns[self.node(node.parent).answer as usize].event;
            match node.how {
                How::Placed => {
                    if self.waits(node.call) {
                        overwrite = steps.len();
                    }
                    steps.push(Step { name, event, state: Some(node.state) });
                }
                How::Absorbed => hidden.push((overwrite, name)),
            }
        }
        if hidden.is_empty() { steps } else { unhide(&steps, hidden) }
    }

    /// The result when no nodes are left: the furthest answer that was reached.
    fn stuck(&self) -> Stuck {
        let furthest = self.nodes.iter().map(|node| node.answer).max().unwrap_or(0);
        let at_furthest = self.nodes.iter().filter(|node| node.answer == furthest);
        let mut states = at_furthest.map(|node| node.state).collect();
        sort::distinct(&mut states);
        let answer = &self.problem.returns[furthest as usize];
        let may_tell = |&call: &u32| {
            let facts = self.known.facts(self.problem.call(call).call.class);
            facts.effect != Effect::Read && (facts.is_pure || facts.is_choosy)
        };
        let others = &self.problem.candidates(answer)[1..];
        let used = answer.event < self.latest_knowledge || others.iter().any(may_tell);
        let foresight = if used { Foresight::MaybeUsed } else { Foresight::Unused };
        Stuck { event: answer.event, states, foresight }
    }
}

/// Inserts absorbed calls directly before the overwrites that hide them.
fn unhide(steps: &[Step], mut hidden: Vec<(usize, u32)>) -> Vec<Step> {
    sort::by_number(&mut hidden, |&(place, _)| place as u64);
    let mut hidden = hidden.into_iter().peekable();
    let mut all = Vec::with_capacity(steps.len() + hidden.len());
    for (place, step) in steps.iter().enumerate() {
        while let Some((_, name)) = hidden.next_if(|&(before, _)| before == place) {
            all.push(Step { name, event: step.event, state: None });
        }
        all.push(*step);
    }
    all
}
