//! Explains a violation with a short excerpt from its trace.
//!
//! A violation identifies the servers, entries, terms and request involved. Events that created,
//! changed or removed any of these have the highest priority, no matter how long ago they happened
//! (`topic.rs`). The remaining space is filled with the most direct causes of the last event
//! (`distance.rs`). If the cluster is stuck, `stall.rs` reports where progress stopped.

mod logs;
mod distance;
mod timers;
mod stall;
mod topic;
mod wording;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    mem,
};

use distance::{FAR, distances};
use logs::LogChanges;
pub use stall::Stall;
use topic::EarlyArrivals;
pub use wavetank_engine::checking::invariants::checks;
use wavetank_engine::{
    checking::{checks::Violation, names},
    cluster::{
        action::Effect,
        event::{Event, Message, What},
    },
    script::Step,
};
use wavetank_process::MessageKind;

#[doc(hidden)]
pub use crate::compat::story::*;

/// A line of the explanation, together with the event that it describes. A single line may
/// summarize several events.
#[derive(Clone, Debug)]
pub struct Line<'t> {
    /// The text of the line.
    pub text: String,
    /// The event that the line describes, if any.
    pub event: Option<&'t Event>,
}

/// The nesting level of a line in the explanation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// A scenario step, an action in a run that has no scenario, or a note that steps were omitted.
    Step,
    /// An effect of the preceding step. These lines are indented.
    Consequence,
}

/// A line, and how far it is from the violation. The nearest lines are shown.
#[derive(Clone)]
struct ToldLine<'t> {
    line: Line<'t>,
    distance: usize,
    /// How long the server had waited for this. Lines that differ only in that say the same.
    waited: Option<String>,
}

/// A step of a scenario, and what followed from it. Before the first step, there is none.
#[derive(Clone, Default)]
struct ToldStep<'t> {
    words: Option<Line<'t>>,
    /// Whether the step is a fault or an order.
    intervenes: bool,
    /// How often this step was done in a row.
    times: usize,
    consequences: Vec<ToldLine<'t>>,
    /// Whether some consequences are left out.
    is_shortened: bool,
    /// How many steps are left out between the one above and this one.
    gap: usize,
}

/// Returns lines that describe how a violation came about: the steps of the scenario, each followed
/// by its relevant effects. If the result would exceed `most` lines, log lines are dropped first,
/// then repeated lines are merged, and finally the effects least related to the violation are
/// dropped.
pub fn lines<'t>(violation: &Violation, trace: &'t [Event], most: usize) -> Vec<Line<'t>> {
    outline(violation, trace, most).into_iter().map(|(_, line)| line).collect()
}

/// Like [`lines`], but also returns the level of each line.
pub fn outline<'t>(violation: &Violation, trace: &'t [Event], most: usize) -> Vec<(Level, Line<'t>)> {
    Story::of(violation, trace).outline(most)
}

/// All lines that could help explain a violation. Outlines of different lengths can be built from
/// them.
#[expect(missing_debug_implementations, reason = "its outline shows it")]
#[doc(hidden)]
pub struct Story<'t> {
    steps: Vec<ToldStep<'t>>,
    /// Whether the violation is that something does not happen.
    is_stuck: bool,
}

impl<'t> Story<'t> {
    pub fn of(violation: &Violation, trace: &'t [Event]) -> Self {
        Self { steps: told(violation, trace), is_stuck: names::is_about_inaction(&violation.check) }
    }

    /// See [`outline`].
    pub fn outline(&self, most: usize) -> Vec<(Level, Line<'t>)> {
        let mut steps = self.steps.clone();
        let is_long = |steps: &[ToldStep<'_>]| most < steps.iter().map(ToldStep::lines).sum();
        if is_long(&steps) {
            let is_event = |told: &ToldLine<'_>| {
                told.line.event.is_none_or(|event| !matches!(event.what, What::Logged { .. }))
            };
            steps.iter_mut().for_each(|step| step.consequences.retain(is_event));
        }
        if is_long(&steps) {
            steps.iter_mut().for_each(|step| step.join(self.is_stuck));
            let near = |told: &ToldLine<'_>| told.distance <= FEW.max(most / 2);
            steps.iter_mut().for_each(|step| step.keep(near));
            steps = joined(steps);
        }
        let consequences = steps.iter().map(|step| step.consequences.len()).sum::<usize>();
        let count_steps = |steps: &[ToldStep<'_>]| steps.iter().filter(|step| step.words.is_some()).count();
        // What the servers did explains more than the steps that set the scene.
        let least = consequences.min(most / 2);
        // A line that says what is left out would take the place of a single step.
        if count_steps(&steps) + least <= most.saturating_add(1) {
            let room = most.saturating_sub(count_steps(&steps));
            keep_nearest(&mut steps, room);
            return steps.into_iter().flat_map(ToldStep::into_lines).collect();
        }
        let (left_out, steps) = deciding(steps, most.saturating_sub(1));
        let gap = match left_out {
            0 => None,
            1 => Some("(1 step omitted)".to_owned()),
            count => Some(format!("({count} steps omitted)")),
        };
        gap.map(|text| (Level::Step, Line { text, event: None }))
            .into_iter()
            .chain(steps.into_iter().flat_map(ToldStep::into_lines))
            .collect()
    }
}

/// Chooses among steps that have no room together. Also returns how many are left out before the first.
///
/// The steps with the nearest consequences come first. The room that is left goes to *bare* steps, which
/// are shown without consequences: first to the wanted ones, and among equals to the latest.
fn deciding(mut steps: Vec<ToldStep<'_>>, room: usize) -> (usize, Vec<ToldStep<'_>>) {
    // The last step, the faults and the orders are wanted also without consequences.
    let mut is_wanted = steps.iter().map(|step| step.intervenes).collect::<Vec<_>>();
    is_wanted[steps.len() - 1] = true;

    let spare = make_room(&mut steps, &is_wanted, room);
    let mut bare = (0..steps.len()).rev().filter(|place| steps[*place].is_bare()).collect::<Vec<_>>();
    bare.sort_by_key(|place| !is_wanted[*place]);
    bare.truncate(spare);

    let mut shown = Vec::new();
    let mut gap = 0;
    for (place, step) in steps.into_iter().enumerate() {
        if step.has_consequences() || bare.contains(&place) {
            shown.push(ToldStep { gap: mem::take(&mut gap), ..step });
        } else {
            gap += step.times;
        }
    }
    let left_out = shown.first_mut().map_or(gap, |first| mem::take(&mut first.gap));
    (left_out, shown)
}

/// Drops the furthest consequences, until the others fit into the room with their steps and with some wanted
/// bare steps. Returns how many lines are left for bare steps.
fn make_room(steps: &mut [ToldStep<'_>], is_wanted: &[bool], room: usize) -> usize {
    // Each consequence may need a line for its step too.
    let most_consequences = room * 2 / 3;
    let most_reserved = room.div_ceil(4);
    for consequences in (0..=most_consequences).rev() {
        keep_nearest(steps, consequences);
        let used = steps.iter().filter(|step| step.has_consequences()).map(ToldStep::lines).sum::<usize>();
        let wanted = steps.iter().zip(is_wanted).filter(|(step, is_wanted)| **is_wanted && step.is_bare());
        let reserved = wanted.count().min(most_reserved);
        if used + reserved <= room {
            return room - used;
        }
    }
    room
}

/// Keeps this many consequences, those that are nearest to the violation. Of those that are equally
/// far away, the last ones stay.
fn keep_nearest(steps: &mut [ToldStep<'_>], room: usize) {
    let consequences = steps.iter().flat_map(|step| &step.consequences);
    let mut distances = consequences.map(|told| told.distance).collect::<Vec<_>>();
    distances.sort_unstable();
    let Some(&limit) = distances.get(room) else { return };
    let mut excess = distances[room..].iter().take_while(|distance| **distance == limit).count();
    for step in steps {
        step.keep(|told| {
            let goes = told.distance == limit && 0 < excess;
            excess -= usize::from(goes);
            told.distance <= limit && !goes
        });
    }
}

/// A cause is this much further away than an event that the violation is about, unless it is part of the
/// last event.
const MERE_CAUSE: usize = 2;

/// The positions of the events that explain a violation, each with its distance.
fn explaining(
    violation: &Violation,
    trace: &[Event],
    changes: &LogChanges,
    early: &EarlyArrivals,
) -> BTreeMap<usize, usize> {
    let places = violation.causes(trace);
    let causes = places.iter().map(|place| &trace[*place]).collect::<Vec<_>>();
    // If something does not happen, the last events are like any others.
    let is_idle = names::is_about_inaction(&violation.check);
    let last = trace.last().map(|event| event.event).filter(|_| !is_idle);
    let further = if is_idle { 2 * MERE_CAUSE } else { MERE_CAUSE };
    let mut chosen = topic::events(violation, trace, changes, early);
    for (place, distance) in places.into_iter().zip(distances(violation, &causes)) {
        let distance = if Some(trace[place].event) == last { distance } else { distance + further };
        let known = chosen.entry(place).or_insert(distance);
        *known = distance.min(*known);
    }
    chosen
}

enum ToldAs {
    Step {
        intervenes: bool,
    },
    /// With its distance from the violation, and how long it was [waited](ToldLine::waited) for.
    Consequence(usize, Option<String>),
}

/// All steps, each with everything that followed and explains the violation.
fn told<'t>(violation: &Violation, trace: &'t [Event]) -> Vec<ToldStep<'t>> {
    let changes = logs::changes(trace);
    let early = topic::early_arrivals(trace);
    let chosen = explaining(violation, trace, &changes, &early);
    let needed = chosen.keys().map(|place| &trace[*place]).collect::<Vec<_>>();
    let has_steps = needed.iter().any(|event| matches!(event.what, What::Step { .. }));
    let mut texts = wording::texts(violation, trace, &changes, &early);
    let mut waits = timers::waits(violation, trace);
    let mut steps = vec![ToldStep::default()];
    let mut tell = |text: String, event: &'t Event, told_as: ToldAs| {
        let line = Line { text, event: Some(event) };
        match told_as {
            ToldAs::Step { intervenes } => {
                steps.push(ToldStep { words: Some(line), intervenes, times: 1, ..ToldStep::default() });
            }
            ToldAs::Consequence(distance, waited) => {
                steps.last_mut().expect("there is one").consequences.push(ToldLine {
                    line,
                    distance,
                    waited,
                });
            }
        }
    };
    // `recover` stands for many actions, which depend on the cluster.
    let mut recovers = false;
    let distances = chosen.values().copied().collect::<Vec<_>>();
    let act = act(violation, &needed);
    let mut answers = answers(&needed, &distances);
    // The arrival of such an answer adds little.
    let answered = answers.iter().map(|(_, answer, ..)| answer.event).collect::<BTreeSet<_>>();
    for (place, distance) in chosen {
        let event = &trace[place];
        let begins = matches!(event.what, What::Step { .. });
        // An answer is shown at the moment when it was sent, because it says what the server knew
        // then.
        while answers.front().is_some_and(|(sent, ..)| *sent < event.event + u64::from(begins)) {
            let (_, answer, text, distance) = answers.pop_front().expect("it is there");
            tell(text, answer, ToldAs::Consequence(distance, None));
        }
        match &event.what {
            What::Step { words } => {
                // A program of an earlier release adds only the heading to a trace.
                let step = Event::step_at(trace, place).cloned().or_else(|| event.what.step());
                recovers = step == Some(Step::Recover);
                tell(
                    words.clone(),
                    event,
                    ToldAs::Step { intervenes: step.is_some_and(|step| step.intervenes()) },
                );
            }
            // The step already says what was done. Only immediate consequences are added.
            What::Done { effect: Effect::Crashed(_), .. } if has_steps => {
                tell(event.what.to_string(), event, ToldAs::Consequence(distance, None));
            }
            What::Done { .. } if has_steps && !recovers => (),
            // Without a scenario, the actions are the steps.
            what @ What::Done { .. } if !has_steps => {
                tell(what.to_string(), event, ToldAs::Step { intervenes: false });
            }
            What::Violation { .. } => (),
            what @ What::Message(message)
                if message.known_kind() == MessageKind::Reply && answered.contains(&event.event) =>
            {
                tell(what.to_string(), event, ToldAs::Consequence(FAR, None));
            }
            what => tell(
                texts.remove(&place).unwrap_or_else(|| what.to_string()),
                event,
                ToldAs::Consequence(distance, waits.campaigns.remove(&place)),
            ),
        }
    }
    let silent = names::is_about_inaction(&violation.check).then(|| silence(violation, trace));
    let last = act.into_iter().chain(silent.into_iter().flatten()).chain(waits.overdue);
    let last = last.map(|text| ToldLine { line: Line { text, event: None }, distance: 0, waited: None });
    steps.last_mut().expect("there is one").consequences.extend(last);
    steps
}

/// What a server did wrong in the last event, if none of the `needed` events says so.
fn act(violation: &Violation, needed: &[&Event]) -> Option<String> {
    if let Some(sent) = &violation.about.sent {
        return Some(sent.clone());
    }
    let (last, before) = needed.split_last()?;
    let is_act = |event: &&Event| {
        matches!(
            event.what,
            What::State { .. }
                | What::Entries { .. }
                | What::Refused { .. }
                | What::Halted { .. }
                | What::Durable { .. }
                | What::Done { effect: Effect::Crashed(_), .. }
        )
    };
    let is_shown = before.iter().rev().take_while(|event| event.event == last.event).any(is_act);
    let is_idle = names::is_about_inaction(&violation.check);
    let has_acted = matches!(last.what, What::Violation { .. }) && !violation.about.servers.is_empty();
    if !has_acted || is_shown || is_idle {
        return None;
    }
    violation.message.lines().next().map(str::to_owned)
}

/// What the servers that a violation is about send each other in the end, if that is only one kind of
/// message, or nothing.
fn silence(violation: &Violation, trace: &[Event]) -> impl Iterator<Item = String> {
    let begin = trace.iter().rposition(|event| matches!(event.what, What::Step { .. })).unwrap_or_default();
    let end = &trace[begin.midpoint(trace.len())..];
    // Silence matters only if it lasts for some time.
    let has_lasted = end.first().zip(end.last()).is_some_and(|(first, last)| first.time < last.time);
    let servers = &violation.about.servers;
    // Among more than two servers, some are followers, and those never send each other anything.
    let is_telling = has_lasted && servers.len() == 2;
    let pairs = servers.iter().flat_map(move |from| servers.iter().map(move |to| (*from, *to)));
    pairs.filter(move |(from, to)| is_telling && from != to).filter_map(move |(from, to)| {
        let messages = end.iter().filter_map(|event| match &event.what {
            What::Message(message) | What::Lost { message, .. } => Some(message),
            _ => None,
        });
        let sent = messages.filter(|message| (message.from, message.to) == (from.into(), to.into()));
        let kinds = sent.map(|message| message.message).collect::<BTreeSet<_>>();
        match kinds.first() {
            None => Some(format!("{from} sends nothing to {to}")),
            Some(kind) if kinds.len() == 1 => Some(format!("{from} sends only {kind} to {to}")),
            Some(_) => None,
        }
    })
}

/// What happens this often is what a cluster does all the time.
const OFTEN: usize = 10;

/// Consequences up to this distance may be shown, however little room there is.
const FEW: usize = 8;

impl<'t> ToldStep<'t> {
    fn lines(&self) -> usize {
        usize::from(self.words.is_some()) + self.consequences.len()
    }

    fn has_consequences(&self) -> bool {
        !self.consequences.is_empty()
    }

    /// Whether this is a step without consequences. What stands before the first step is no step.
    fn is_bare(&self) -> bool {
        self.words.is_some() && !self.has_consequences()
    }

    fn keep(&mut self, is_kept: impl FnMut(&ToldLine<'t>) -> bool) {
        let all = self.consequences.len();
        self.consequences.retain(is_kept);
        self.is_shortened |= self.consequences.len() < all;
    }

    /// Joins the consequences that say the same. If a cluster does not go on, `is_stuck`, then what it
    /// repeats all the time matters most.
    fn join(&mut self, is_stuck: bool) {
        let mut times = BTreeMap::<String, (usize, usize)>::new();
        for told in &self.consequences {
            let (times, nearest) = times.entry(shape(&told.line.text)).or_insert((0, told.distance));
            *times += 1;
            *nearest = told.distance.min(*nearest);
        }
        // The last one stays.
        let mut consequences = mem::take(&mut self.consequences);
        for mut told in consequences.drain(..).rev() {
            let Some((times, nearest)) = times.remove(&shape(&told.line.text)) else { continue };
            let matters = is_stuck && OFTEN <= times && nearest < FAR;
            told.distance = if matters { nearest.min(MERE_CAUSE) } else { nearest };
            if 1 < times {
                told.line.text += &format!(" (last of {times})");
            }
            self.consequences.push(told);
        }
        self.consequences.reverse();
    }

    fn into_lines(self) -> impl Iterator<Item = (Level, Line<'t>)> {
        let Self { times, gap, .. } = self;
        let is_shortened = self.is_shortened && !self.consequences.is_empty();
        let words = self.words.map(|mut line| {
            if 1 < times {
                line.text += &format!(", {times} times");
            }
            match (gap, is_shortened) {
                (0, false) => (),
                (0, true) => line.text += " (some events omitted)",
                (1, _) => line.text += " (after 1 omitted step)",
                _ => line.text += &format!(" (after {gap} omitted steps)"),
            }
            (Level::Step, line)
        });
        words.into_iter().chain(self.consequences.into_iter().map(|ToldLine { mut line, waited, .. }| {
            line.text.extend(waited.map(|waited| format!(", {waited}")));
            line.text.insert_str(0, "    ");
            (Level::Consequence, line)
        }))
    }
}

/// A line without its terms and ticks. Lines of the same shape say the same.
fn shape(text: &str) -> String {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    let mut last = "";
    let mut words = text.split(' ').collect::<Vec<_>>();
    words.retain(|word| {
        let counts = word.strip_prefix('t').is_some_and(is_number) || last == "tick" && is_number(word);
        last = word;
        !counts
    });
    words.join(" ")
}

/// Joins equal steps in a row of which no consequences are shown.
fn joined(steps: Vec<ToldStep<'_>>) -> Vec<ToldStep<'_>> {
    let mut joined = Vec::<ToldStep<'_>>::new();
    for step in steps {
        let same = joined.last_mut().filter(|last| {
            let [last_words, words] = [&**last, &step].map(|step| step.words.as_ref().map(|line| &line.text));
            last_words == words && last.consequences.is_empty() && step.consequences.is_empty()
        });
        match same {
            Some(last) => last.times += step.times,
            None => joined.push(step),
        }
    }
    joined
}

/// The servers' answers to clients, each with the event that sent it. Answers that arrive at once
/// are left out, because their arrival already says the same.
fn answers<'t>(needed: &[&'t Event], distances: &[usize]) -> VecDeque<(u64, &'t Event, String, usize)> {
    let mut answers = VecDeque::new();
    for (place, &event) in needed.iter().enumerate() {
        let What::Message(message @ Message { from, to, words, .. }) = &event.what else { continue };
        if message.known_kind() != MessageKind::Reply {
            continue;
        }
        let Some(sent) = event.cause else { continue };
        if needed[..place].last().is_some_and(|last| sent < last.event) {
            let text = format!("{from} replies to {to}: {words}");
            answers.push_back((sent, event, text, distances[place]));
        }
    }
    answers.make_contiguous().sort_by_key(|(sent, ..)| *sent);
    answers
}

#[cfg(test)]
mod tests;
