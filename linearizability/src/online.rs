//! Checks a history while it is being recorded. Each response is checked as it arrives, so a test
//! can stop at the event that violates linearizability.
//!
//! For each part of the history, the checker maintains one order that explains all events so far.
//! An operation that has just completed can usually be appended to this order. If it cannot, the
//! checker searches for a new suffix:
//!
//! - The order is kept up to a point before which no operation is still in progress. The *window*
//!   after that point contains a few dozen operations, regardless of the length of the history.
//! - An operation that is in progress may be placed in the window with any response, or left out.
//!   It is checked again when its response arrives.
//! - If no order is found, an earlier choice may have been wrong, so the search is repeated on
//!   progressively longer suffixes.
//! - If searching the entire history still finds no order, this response is the first one that
//!   cannot be explained.

use std::collections::BTreeSet;

use crate::{
    check::{check, check_with_candidate},
    hash::Interner,
    history::{Ending, Event, EventKind, EventNumber, OperationId},
    model::{ClassId, Known, Rules, Specified, StateId, Values},
    oracle::{self, Tried},
    partition::bare,
    problem::{Call, NEVER, Problem},
    reason::no_order,
    search::{self, Allowance, NEVER_STOPPED, Reductions, Searched, Step},
    sort,
    specification::{Effect, HistoryOf, Keys, OperationOf, Specification},
    states::StatesOf,
    story::UNCONFIRMED,
    verdict::{Budget, Confirmation, Precision, Report, Story, UnknownReason, Verdict, Violation},
};

/// The verdict for the events checked so far.
#[must_use]
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Progress<'a> {
    /// The history is linearizable so far.
    Explained,
    /// A violation was found. The history is linearizable before the violating event, and later
    /// events were not checked.
    Violation(&'a Violation),
    /// Checking a response exceeded the search budget. Later events were not checked.
    Unknown(UnknownReason),
}

/// An incremental checker that checks a history while it is being recorded.
#[derive(Debug)]
pub struct Online<S: Specification> {
    spec: S,
    /// The budget for each answer.
    budget: Budget,
    keys: Interner<S::Key>,
    /// For each key: its part.
    part_of_key: Vec<usize>,
    parts: Vec<GrowingPart<S>>,
    /// For each operation: its part, and its position there.
    places: Vec<(usize, u32)>,
    /// The only part, if some operation concerned all keys.
    everything: Option<usize>,
    /// How many events were checked.
    events: u64,
    state: Standing,
    answers: u64,
    telling_answers: u64,
    explains: bool,
}

#[derive(Debug)]
enum Standing {
    Explained,
    Violation(Box<Violation>),
    Unknown(UnknownReason),
}

/// The result of an event for its part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Checked {
    Explained,
    Violated,
    Spent(UnknownReason),
}

impl<S: Specification> Online<S> {
    /// Creates a checker for a new history. The budget applies to each response separately.
    pub fn new(spec: S, budget: Budget) -> Self {
        Self {
            spec,
            budget,
            keys: Interner::default(),
            part_of_key: Vec::new(),
            parts: Vec::new(),
            places: Vec::new(),
            everything: None,
            events: 0,
            state: Standing::Explained,
            answers: 0,
            telling_answers: 0,
            explains: true,
        }
    }

    /// Disables explanations. After this call, a violation reports only the event at which it
    /// occurred and is not confirmed by a second search.
    ///
    /// Explaining a violation takes much longer than finding it, so use this when checking hundreds
    /// of similar histories.
    pub fn be_brief(&mut self) {
        self.explains = false;
    }

    /// Creates a checker with the same settings and runs it on `history`, which must be a copy of
    /// this checker's history. `spec` must be the same specification that this checker uses.
    #[must_use]
    pub fn again(&self, spec: S, history: &HistoryOf<S>) -> Self {
        let mut copy = Self { explains: self.explains, ..Self::new(spec, self.budget) };
        _ = copy.advance(history);
        copy
    }

    /// Returns the verdict for the events checked so far.
    pub fn progress(&self) -> Progress<'_> {
        match &self.state {
            Standing::Explained => Progress::Explained,
            Standing::Violation(violation) => Progress::Violation(violation),
            Standing::Unknown(reason) => Progress::Unknown(*reason),
        }
    }

    /// Returns the number of responses checked so far.
    pub fn answers(&self) -> u64 {
        self.answers
    }

    /// Returns the number of checked responses that depended on the state. The remaining responses
    /// would be valid in any state.
    pub fn telling_answers(&self) -> u64 {
        self.telling_answers
    }

    /// Checks the events that were recorded since the last call. Every call must pass the same
    /// history.
    ///
    /// # Panics
    /// Panics if the history is shorter than on the previous call, and under the same conditions as
    /// [`check`].
    pub fn advance(&mut self, history: &HistoryOf<S>) -> Progress<'_> {
        let seen = usize::try_from(self.events).expect("events are in memory");
        for event in &history.events()[seen..] {
            if !matches!(self.state, Standing::Explained) {
                break;
            }
            self.take(history, *event);
            self.events += 1;
        }
        self.progress()
    }

    /// Returns a report for the whole history, as [`check`] would.
    ///
    /// If all events were checked without finding a violation, the order is already known and only
    /// needs to be replayed. After a [contradiction](UnknownReason::Contradiction), the history is
    /// never reported as linearizable.
    ///
    /// # Panics
    /// Panics under the same conditions as [`check`].
    pub fn report(&self, history: &HistoryOf<S>) -> Report {
        let is_all = self.events == history.events().len() as u64;
        match self.state {
            Standing::Explained if is_all => {
                let mut steps = Vec::new();
                for part in &self.parts {
                    part.order.add_steps(&mut steps);
                }
                let candidate = merged(steps);
                check_with_candidate(&self.spec, history, candidate, self.budget)
            }
            Standing::Unknown(reason @ UnknownReason::Contradiction { event }) => {
                let report = check(&self.spec, history, self.budget);
                match report.verdict {
                    Verdict::Linearizable { .. } => {
                        Report { verdict: self.undecided(history, reason, event), ..report }
                    }
                    Verdict::Violation(_) | Verdict::Unknown { .. } => report,
                }
            }
            Standing::Explained | Standing::Violation(_) | Standing::Unknown(_) => {
                check(&self.spec, history, self.budget)
            }
        }
    }

    /// The result for an event whose keys are undecided.
    fn undecided(&self, history: &HistoryOf<S>, reason: UnknownReason, event: EventNumber) -> Verdict {
        let id = history.events()[(event.0 - 1) as usize].operation;
        let (part, _) = self.places[(id.0 - 1) as usize];
        let undecided_keys = self.parts[part].keys.iter().map(|key| self.spec.show_key(key)).collect();
        Verdict::Unknown { reason, undecided_keys }
    }

    fn take(&mut self, history: &HistoryOf<S>, event: Event) {
        let operation = history.operation(event.operation).expect("an event is about an operation");
        let number = bare(event.number.0);
        if event.kind == EventKind::Invoke {
            let part = self.part(history, &operation.input);
            let position = self.parts[part].invoke(&self.spec, event.operation, number, &operation.input);
            self.places.push((part, position));
            return;
        }
        let (place, position) = self.places[(event.operation.0 - 1) as usize];
        let part = &mut self.parts[place];
        let effect = match (event.kind, &operation.ending) {
            (EventKind::Complete, Ending::Completed { output, .. }) => {
                self.answers += 1;
                let is_blind =
                    matches!(self.spec.effect(&operation.input), Effect::Overwrite | Effect::Extend);
                self.telling_answers += u64::from(!is_blind);
                let class = part.class(&self.spec, &operation.input, Some(output));
                let mut rules = Specified { spec: &self.spec, values: &mut part.values };
                part.order.answer(&mut rules, position, class, number, self.budget)
            }
            (EventKind::Fail, _) => {
                let mut rules = Specified { spec: &self.spec, values: &mut part.values };
                part.order.fail(&mut rules, position, number, self.budget)
            }
            (EventKind::Abandon | EventKind::Invoke | EventKind::Complete, _) => {
                part.order.abandon(position);
                Checked::Explained
            }
        };
        match effect {
            Checked::Explained => (),
            Checked::Violated => self.state = self.unexplained(history, event.number, place),
            Checked::Spent(reason) => self.state = Standing::Unknown(reason),
        }
    }

    /// The result for an event for which a part has no order. [`check`] describes the violation.
    fn unexplained(&self, history: &HistoryOf<S>, event: EventNumber, part: usize) -> Standing {
        let without_core = |confirmation, story| {
            let (keys, core, precision) = (Vec::new(), Vec::new(), Precision::Exact);
            let violation = Violation { keys, first_bad: event, precision, core, confirmation, story };
            Standing::Violation(Box::new(violation))
        };
        if !self.explains {
            return without_core(Confirmation::Nothing, Story::of_reason(no_order(event)));
        }
        let contradiction = UnknownReason::Contradiction { event };
        let mut story = match check(&self.spec, &history.prefix(event), self.budget).verdict {
            Verdict::Violation(violation) => {
                let agrees = violation.first_bad <= event && violation.precision == Precision::Exact;
                assert!(!agrees || violation.first_bad == event, "{}, not {event}", violation.first_bad);
                let violation = Violation { first_bad: event, precision: Precision::Exact, ..*violation };
                return Standing::Violation(Box::new(violation));
            }
            Verdict::Linearizable { .. }
            | Verdict::Unknown { reason: UnknownReason::Contradiction { .. }, .. } => {
                return Standing::Unknown(contradiction);
            }
            Verdict::Unknown { .. } => Story::of_reason(no_order(event)),
        };
        let GrowingPart { keys, order, .. } = &self.parts[part];
        let ids = order.operations.iter().map(|operation| operation.id);
        let operations: Vec<_> = ids.filter_map(|id| history.operation(id)).collect();
        let mut states = StatesOf::new(&self.spec, keys, &operations);
        let tried = oracle::explain(&mut states, event, &|_| true, self.budget.bytes, &NEVER_STOPPED);
        match tried {
            Tried::OneExplains => Standing::Unknown(contradiction),
            Tried::NoneExplains => without_core(Confirmation::Violation, story),
            Tried::Spent => {
                story.remarks.push(UNCONFIRMED.to_owned());
                without_core(Confirmation::Nothing, story)
            }
        }
    }

    /// The part of an operation. If its keys are in several parts, these are merged.
    fn part(&mut self, history: &HistoryOf<S>, input: &S::Input) -> usize {
        let keys = self.spec.keys(input);
        let is_everything = self.everything.is_some() || matches!(keys, Keys::All);
        let mut parts: Vec<_> = match keys {
            Keys::One(key) => vec![self.part_of(key)],
            Keys::Several(keys) => keys.into_iter().map(|key| self.part_of(key)).collect(),
            Keys::All if self.everything.is_some() => Vec::new(),
            Keys::All => (0..self.parts.len()).collect(),
        };
        parts.extend(self.everything);
        sort::by_comparing(&mut parts);
        parts.dedup();
        let part = if let [part] = *parts { part } else { self.merge(history, &parts) };
        self.everything = is_everything.then_some(part);
        part
    }

    fn part_of(&mut self, key: S::Key) -> usize {
        let number = self.keys.intern(key.clone()) as usize;
        if number == self.part_of_key.len() {
            self.part_of_key.push(self.parts.len());
            self.parts.push(GrowingPart::new(&self.spec, vec![key]));
        }
        self.part_of_key[number]
    }

    /// Merges several parts. Their operations are added again, from the beginning.
    fn merge(&mut self, history: &HistoryOf<S>, parts: &[usize]) -> usize {
        let merged = self.parts.len();
        let mut keys: Vec<_> = parts.iter().flat_map(|&part| self.parts[part].keys.clone()).collect();
        sort::by_comparing(&mut keys);
        keys.dedup();
        let mut part = GrowingPart::new(&self.spec, keys);
        for group in &mut self.part_of_key {
            if parts.contains(group) {
                *group = merged;
            }
        }
        for (number, place) in (1..).zip(&mut self.places) {
            if parts.contains(&place.0) {
                let operation = history.operation(OperationId(number)).expect("it was invoked");
                let invoked = bare(operation.invoked.0);
                *place = (merged, part.invoke(&self.spec, operation.id, invoked, &operation.input));
                part.retell(&self.spec, place.1, operation, self.events);
            }
        }
        for &part in parts {
            self.parts[part] = GrowingPart::new(&self.spec, self.parts[part].keys.clone());
        }
        part.order.is_stale = true;
        self.parts.push(part);
        merged
    }
}

/// One order of the operations of all parts. The sort is stable, so each part keeps its order.
fn merged(mut steps: Vec<(u32, OperationId)>) -> Vec<OperationId> {
    sort::by_number(&mut steps, |&(event, _)| event.into());
    steps.into_iter().map(|(_, id)| id).collect()
}

/// The operations on some keys.
#[derive(Debug)]
struct GrowingPart<S: Specification> {
    keys: Vec<S::Key>,
    values: Values<S>,
    order: RunningOrder,
}

impl<S: Specification> GrowingPart<S> {
    fn new(spec: &S, keys: Vec<S::Key>) -> Self {
        let mut values = Values::new(keys.len());
        let root = values.state(spec, spec.initial(&keys));
        Self { keys, values, order: RunningOrder { root, ..RunningOrder::default() } }
    }

    fn class(&mut self, spec: &S, input: &S::Input, output: Option<&S::Output>) -> ClassId {
        self.values.class(spec, &mut self.order.known, input, output)
    }

    fn invoke(&mut self, spec: &S, id: OperationId, invoked: u32, input: &S::Input) -> u32 {
        let unanswered = self.class(spec, input, None);
        self.order.invoke(id, invoked, unanswered)
    }

    /// Adds how an operation has ended by now.
    fn retell(&mut self, spec: &S, position: u32, operation: &OperationOf<S>, events: u64) {
        match &operation.ending {
            Ending::Completed { event, at_ns: _, output } if event.0 <= events => {
                let class = self.class(spec, &operation.input, Some(output));
                self.order.end(position, KnownEnding::Answered { event: bare(event.0), class });
            }
            Ending::Failed { event } if event.0 <= events => self.order.leave_out(position),
            Ending::Abandoned { event } if event.0 <= events => self.order.abandon(position),
            Ending::Open | Ending::Completed { .. } | Ending::Failed { .. } | Ending::Abandoned { .. } => (),
        }
    }
}

/// The operations of a part in numbers, and an order that explains them.
#[derive(Debug, Default)]
struct RunningOrder {
    known: Known,
    root: StateId,
    operations: Vec<Followed>,
    order: Vec<Placed>,
    /// For each operation: its position in the order.
    positions: Vec<Option<u32>>,
    /// The length of the settled beginning. It is searched anew only if nothing else helps.
    settled: usize,
    /// The operations that are not settled, sorted, without abandoned ones that change nothing.
    window: Vec<u32>,
    /// The invocations of the operations in progress.
    open: BTreeSet<usize>,
    /// The first open operation when the order was last settled.
    settled_for: Option<u32>,
    /// Whether the order does not explain all operations.
    is_stale: bool,
}

#[derive(Clone, Copy, Debug)]
struct Followed {
    id: OperationId,
    invoked: u32,
    /// The class of the operation if it is unanswered.
    unanswered: ClassId,
    ending: KnownEnding,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum KnownEnding {
    Open,
    Abandoned,
    Failed,
    Answered { event: u32, class: ClassId },
}

/// An operation in the order.
#[derive(Clone, Copy, Debug)]
struct Placed {
    position: u32,
    /// The state after the operation.
    state: StateId,
}

/// How much of the order is searched anew first, if the window is not enough.
const FIRST_STEP_BACK: usize = 64;

impl RunningOrder {
    fn invoke(&mut self, id: OperationId, invoked: u32, unanswered: ClassId) -> u32 {
        let position = bare(self.operations.len() as u64);
        self.operations.push(Followed { id, invoked, unanswered, ending: KnownEnding::Open });
        self.positions.push(None);
        self.window.push(position);
        self.open.insert(invoked as usize);
        position
    }

    fn end(&mut self, position: u32, ending: KnownEnding) {
        let operation = &mut self.operations[position as usize];
        operation.ending = ending;
        self.open.remove(&(operation.invoked as usize));
    }

    /// Removes a failed operation.
    fn leave_out(&mut self, position: u32) {
        self.end(position, KnownEnding::Failed);
        self.window.retain(|&other| other != position);
    }

    fn abandon(&mut self, position: u32) {
        self.end(position, KnownEnding::Abandoned);
        let class = self.operations[position as usize].unanswered;
        if self.known.facts(class).effect == Effect::Read {
            self.window.retain(|&other| other != position);
        }
    }

    fn fail(&mut self, rules: &mut dyn Rules, position: u32, event: u32, budget: Budget) -> Checked {
        self.leave_out(position);
        if self.positions[position as usize].is_none() && !self.is_stale {
            return Checked::Explained;
        }
        self.search(rules, event, budget)
    }

    fn answer(
        &mut self,
        rules: &mut dyn Rules,
        position: u32,
        class: ClassId,
        event: u32,
        budget: Budget,
    ) -> Checked {
        self.end(position, KnownEnding::Answered { event, class });
        let fits = !self.is_stale
            && match self.positions[position as usize] {
                Some(place) => self.agrees(rules, place as usize, class),
                None => self.append(rules, position, class),
            };
        let effect = if fits { Checked::Explained } else { self.search(rules, event, budget) };
        if effect == Checked::Explained {
            self.settle();
        }
        effect
    }

    fn state_before(&self, place: usize) -> StateId {
        place.checked_sub(1).map_or(self.root, |last| self.order[last].state)
    }

    /// Whether the answer of an operation agrees with its place in the order.
    fn agrees(&mut self, rules: &mut dyn Rules, place: usize, class: ClassId) -> bool {
        let next = self.known.next(rules, self.state_before(place), class);
        let state = self.order[place].state;
        (0..).map_while(|one| self.known.alternative(next, one)).any(|one| one == state)
    }

    /// Adds an operation at the end of the order, if it is possible there.
    fn append(&mut self, rules: &mut dyn Rules, position: u32, class: ClassId) -> bool {
        let next = self.known.next(rules, self.state_before(self.order.len()), class);
        let Some(state) = self.known.alternative(next, 0) else { return false };
        self.place(position, state);
        true
    }

    fn place(&mut self, position: u32, state: StateId) {
        self.positions[position as usize] = Some(self.order.len() as u32);
        self.order.push(Placed { position, state });
    }

    /// Looks for another order that keeps as much as possible of the beginning of the present one.
    fn search(&mut self, rules: &mut dyn Rules, event: u32, budget: Budget) -> Checked {
        let mut beginning = self.settled;
        let mut step_back = FIRST_STEP_BACK;
        loop {
            self.give_up(beginning);
            match self.search_behind(rules, event, budget) {
                Searched::Order(steps) => {
                    steps.into_iter().for_each(|step| self.place_step(rules, step));
                    self.is_stale = false;
                    self.settled_for = None;
                    return Checked::Explained;
                }
                Searched::Spent(reason) => return Checked::Spent(reason),
                Searched::Stuck(_) if beginning == 0 => return Checked::Violated,
                Searched::Stuck(_) => beginning = beginning.saturating_sub(step_back),
            }
            step_back *= 4;
        }
    }

    /// Removes everything from the order except its beginning.
    fn give_up(&mut self, beginning: usize) {
        let given_up = self.order.split_off(beginning);
        for Placed { position, state: _ } in &given_up {
            self.positions[*position as usize] = None;
        }
        let settled = given_up.get(..self.settled.saturating_sub(beginning)).unwrap_or_default();
        let has_failed = |position: &u32| self.operations[*position as usize].ending == KnownEnding::Failed;
        self.window.extend(settled.iter().map(|placed| placed.position).filter(|place| !has_failed(place)));
        self.window.sort_unstable();
        self.settled = self.settled.min(beginning);
    }

    /// Searches for an order of the operations that are not in it yet.
    fn search_behind(&mut self, rules: &mut dyn Rules, event: u32, budget: Budget) -> Searched {
        let root = self.state_before(self.order.len());
        let calls = self.window.iter().map(|&name| {
            let Followed { id: _, invoked, unanswered, ending } = self.operations[name as usize];
            let (class, returned) = match ending {
                KnownEnding::Answered { event: returned, class } => {
                    assert!(returned <= event, "event {returned} is not known at event {event}");
                    (class, returned)
                }
                KnownEnding::Open | KnownEnding::Abandoned => (unanswered, NEVER),
                KnownEnding::Failed => panic!("a window cannot contain a failed operation"),
            };
            Call { name, class, invoked, returned }
        });
        let calls = calls.collect();
        let problem = Problem::new(rules, &self.known, root, calls);
        let Budget { nodes, bytes } = budget;
        let allowance = Allowance::new(nodes, bytes);
        search::search(rules, &mut self.known, &problem, Reductions::ALL, allowance).0
    }

    fn place_step(&mut self, rules: &mut dyn Rules, step: Step) {
        let state = step.state.unwrap_or_else(|| {
            let class = match self.operations[step.name as usize].ending {
                KnownEnding::Answered { event: _, class } => class,
                KnownEnding::Open | KnownEnding::Abandoned | KnownEnding::Failed => {
                    self.operations[step.name as usize].unanswered
                }
            };
            let next = self.known.next(rules, self.state_before(self.order.len()), class);
            self.known.alternative(next, 0).expect("what overwrites is possible in every state")
        });
        self.place(step.name, state);
    }

    /// Settles the beginning of the order: up to the last operation that was answered before any
    /// open operation was invoked. The settled beginning contains no open operations.
    fn settle(&mut self) {
        let first_open = self.open.first().map_or(NEVER, |&invoked| invoked as u32);
        if self.settled_for == Some(first_open) && first_open != NEVER {
            return;
        }
        self.settled_for = Some(first_open);
        let is_over = |placed: &Placed| match self.operations[placed.position as usize].ending {
            KnownEnding::Answered { event, class: _ } => event < first_open,
            KnownEnding::Open | KnownEnding::Abandoned | KnownEnding::Failed => false,
        };
        let behind = &self.order[self.settled..];
        let Some(last) = behind.iter().rposition(is_over) else { return };
        self.settled += last + 1;
        let is_settled = |position: &u32| {
            self.positions[*position as usize].is_some_and(|place| (place as usize) < self.settled)
        };
        self.window.retain(|position| !is_settled(position));
    }

    /// Adds the order to `steps`. Each operation has an event at which it was in progress.
    fn add_steps(&self, steps: &mut Vec<(u32, OperationId)>) {
        let mut latest = 0;
        for placed in &self.order {
            let operation = &self.operations[placed.position as usize];
            latest = operation.invoked.max(latest);
            steps.push((latest, operation.id));
        }
    }
}
