//! Explains a violation with a short excerpt from its trace.
//!
//! A violation identifies the servers, entries, terms and request involved. Events that created,
//! changed or removed any of these have the highest priority, no matter how long ago they happened
//! (`topic.rs`). The remaining space is filled with the most direct causes of the last event
//! (`distance.rs`). If the cluster is stuck, `stall.rs` reports where progress stopped. A service shows
//! none of this, so `black_box.rs` selects its events.

mod logs;
mod distance;
mod stall;
mod topic;
mod rivals;
mod gist;
mod wording;
mod opening;
mod black_box;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    mem,
};

use distance::{FAR, distances};
use gist::{Gist, Remark};
use logs::LogChanges;
pub use rivals::rival_entries;
pub use stall::Stall;
use topic::EarlyArrivals;
pub use wavetank_engine::checking::invariants::checks;
use wavetank_engine::{
    checking::checks::Violation,
    cluster::{
        action::Effect,
        event::{Event, Message, What},
    },
};
use wavetank_process::MessageKind;
use wavetank_runs::script::Step;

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
struct StoryLine<'t> {
    line: Line<'t>,
    distance: usize,
    gist: Gist<'t>,
}

impl<'t> StoryLine<'t> {
    fn new(line: Line<'t>, distance: usize, gist: Option<Gist<'t>>) -> Self {
        Self { gist: gist.unwrap_or_else(|| Gist::Verbatim(line.text.clone())), line, distance }
    }
}

/// A step of a scenario, and its effects. The effects before the first step have no `words`.
#[derive(Default)]
struct StoryStep<'t> {
    words: Option<Line<'t>>,
    consequences: Vec<StoryLine<'t>>,
    /// Whether some consequences are omitted.
    is_shortened: bool,
}

/// A script with up to this many steps is shown whole.
const WHOLE_SCRIPT: usize = 60;

/// The number of effects that a report shows. A single step can have thousands.
const EFFECTS: usize = 24;

/// Returns the steps that led to a violation, each followed by its most relevant effects.
pub fn for_report<'t>(violation: &Violation, trace: &'t [Event]) -> Vec<(Level, Line<'t>)> {
    let mut selected = select(violation, trace);
    opening::fold(violation, trace, &mut selected);
    let effects = if selected.is_brief { usize::MAX } else { EFFECTS };
    with_effects(violation, build_steps(violation, trace, selected), effects)
}

/// Returns at most `most` lines that describe how a violation came about: the steps of the scenario,
/// each followed by its relevant effects. The effects least related to the violation are dropped
/// first, and then the earliest lines.
pub fn lines<'t>(violation: &Violation, trace: &'t [Event], most: usize) -> Vec<Line<'t>> {
    outline(violation, trace, most).into_iter().map(|(_, line)| line).collect()
}

/// Like [`lines`], but also returns the level of each line.
pub fn outline<'t>(violation: &Violation, trace: &'t [Event], most: usize) -> Vec<(Level, Line<'t>)> {
    let steps = build_steps(violation, trace, select(violation, trace));
    let headings = steps.iter().filter(|step| step.words.is_some()).count();
    let mut lines = with_effects(violation, steps, most.saturating_sub(headings).max(most / 2));
    if most < lines.len() {
        let omitted = lines.len() - most.saturating_sub(1);
        lines.splice(..omitted, [omission(omitted, "line")]);
    }
    lines
}

fn omission<'t>(count: usize, thing: &str) -> (Level, Line<'t>) {
    let text = format!("({count} {thing}{} omitted)", if count == 1 { "" } else { "s" });
    (Level::Step, Line { text, event: None })
}

/// Returns the steps with at most this many effects in total.
fn with_effects<'t>(
    violation: &Violation,
    mut steps: Vec<StoryStep<'t>>,
    effects: usize,
) -> Vec<(Level, Line<'t>)> {
    let are_too_many =
        |steps: &[StoryStep<'_>]| effects < steps.iter().map(|step| step.consequences.len()).sum();
    if are_too_many(&steps) {
        let is_event = |effect: &StoryLine<'_>| {
            effect.line.event.is_none_or(|event| !matches!(event.what, What::Logged { .. }))
        };
        steps.iter_mut().for_each(|step| step.consequences.retain(is_event));
    }
    if are_too_many(&steps) {
        let is_stuck = violation.is_inaction();
        steps.iter_mut().for_each(|step| step.join(is_stuck));
        keep_nearest(&mut steps, effects);
    }

    // Of a longer script, only the last step and those with an effect on display are shown.
    let is_whole = steps.iter().filter(|step| step.words.is_some()).count() <= WHOLE_SCRIPT;
    let last = steps.len() - 1;
    let mut lines = Vec::new();
    let mut gap = 0;
    for (position, step) in steps.into_iter().enumerate() {
        if is_whole || position == last || !step.consequences.is_empty() {
            if 0 < gap {
                lines.push(omission(mem::take(&mut gap), "step"));
            }
            lines.extend(step.into_lines());
        } else {
            gap += usize::from(step.words.is_some());
        }
    }
    lines
}

/// Keeps this many consequences, those that are nearest to the violation. Of those that are equally
/// far away, the last ones stay.
fn keep_nearest(steps: &mut [StoryStep<'_>], room: usize) {
    let consequences = steps.iter().flat_map(|step| &step.consequences);
    let mut distances = consequences.map(|effect| effect.distance).collect::<Vec<_>>();
    distances.sort_unstable();
    let Some(&limit) = distances.get(room) else { return };
    let mut excess = distances[room..].iter().take_while(|distance| **distance == limit).count();
    for step in steps {
        step.keep(|effect| {
            let goes = effect.distance == limit && 0 < excess;
            excess -= usize::from(goes);
            effect.distance <= limit && !goes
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
    let is_idle = violation.is_inaction();
    let last = trace.last().map(|event| event.event).filter(|_| !is_idle);
    let further = if is_idle { 2 * MERE_CAUSE } else { MERE_CAUSE };
    let of_others = topic::of_other_requests(violation, trace);
    let mut chosen = topic::events(violation, trace, changes, early, &of_others);
    for (place, distance) in places.into_iter().zip(distances(violation, &causes)) {
        // A server uses its files all the time, and no other server sees them.
        let what = &trace[place].what;
        let is_concerned = || what.about().servers.iter().any(|id| violation.about.servers.contains(id));
        if FAR <= distance && matches!(what, What::File { .. }) && !is_concerned() {
            continue;
        }
        let distance = if Some(trace[place].event) == last { distance } else { distance + further };
        let known = chosen.entry(place).or_insert(distance);
        *known = distance.min(*known);
    }
    chosen.retain(|place, _| !of_others.contains(place));
    chosen
}

/// The events to show, by position.
struct Selected {
    distances: BTreeMap<usize, usize>,
    /// The texts that replace the usual ones.
    texts: BTreeMap<usize, String>,
    remarks: BTreeMap<usize, Remark>,
    /// Whether the selection has limits of its own, so that a report shows all of it.
    is_brief: bool,
}

fn select(violation: &Violation, trace: &[Event]) -> Selected {
    if black_box::applies_to(trace) {
        let events = black_box::events(violation, trace);
        return Selected {
            distances: events.keys().map(|position| (*position, 0)).collect(),
            texts: events.into_iter().filter_map(|(position, text)| Some((position, text?))).collect(),
            remarks: BTreeMap::new(),
            is_brief: true,
        };
    }
    let changes = logs::changes(trace);
    let early = topic::early_arrivals(trace);
    let (texts, remarks) = wording::texts(violation, trace, &changes, &early);
    let (suspects, evidence) = Stall::of(violation, trace).map(|it| (it.servers, it.evidence)).unzip();
    // The cause of a stall may be on other servers than its symptom.
    let about = violation.about.clone().servers(suspects.into_iter().flatten());
    let mut distances = explaining(&Violation { about, ..violation.clone() }, trace, &changes, &early);
    distances.extend(evidence.into_iter().flatten().map(|place| (place, 0)));
    Selected { distances, texts, remarks, is_brief: false }
}

enum ShownAs<'t> {
    Step,
    /// With its distance from the violation.
    Consequence(usize, Option<Gist<'t>>),
}

/// All steps, each with everything that followed and explains the violation.
fn build_steps<'t>(violation: &Violation, trace: &'t [Event], selected: Selected) -> Vec<StoryStep<'t>> {
    let Selected { distances: chosen, mut texts, mut remarks, is_brief } = selected;
    let needed = chosen.keys().map(|place| &trace[*place]).collect::<Vec<_>>();
    let has_steps = needed.iter().any(|event| matches!(event.what, What::Step { .. }));
    let mut steps = vec![StoryStep::default()];
    let mut show = |text: String, event: &'t Event, shown_as: ShownAs<'t>| {
        let line = Line { text, event: Some(event) };
        match shown_as {
            ShownAs::Step => steps.push(StoryStep { words: Some(line), ..StoryStep::default() }),
            ShownAs::Consequence(distance, gist) => {
                steps
                    .last_mut()
                    .expect("there is one")
                    .consequences
                    .push(StoryLine::new(line, distance, gist));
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
            show(text, answer, ShownAs::Consequence(distance, None));
        }
        match &event.what {
            What::Step { step, words } => {
                recovers = **step == Step::Recover;
                show(words.clone(), event, ShownAs::Step);
            }
            // The step already says what was done. Only immediate consequences are added.
            What::Done { effect: Effect::Crashed(_), .. } if has_steps => {
                show(event.what.to_string(), event, ShownAs::Consequence(distance, None));
            }
            What::Done { .. } if has_steps && !recovers => (),
            // Without a scenario, the actions are the steps.
            what @ What::Done { .. } if !has_steps => {
                show(what.to_string(), event, ShownAs::Step);
            }
            What::Violation { .. } | What::Warning { .. } => (),
            what @ What::Message(message)
                if message.known_kind() == MessageKind::Reply && answered.contains(&event.event) =>
            {
                if !is_brief {
                    show(what.to_string(), event, ShownAs::Consequence(FAR, Gist::of(what, None)));
                }
            }
            what => {
                let text = texts.remove(&place).unwrap_or_else(|| what.to_string());
                show(text, event, ShownAs::Consequence(distance, Gist::of(what, remarks.remove(&place))));
            }
        }
    }
    let silent = violation.is_inaction().then(|| silence(violation, trace));
    let last = act.into_iter().chain(silent.into_iter().flatten());
    let last = last.map(|text| StoryLine::new(Line { text, event: None }, 0, None));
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
    let is_idle = violation.is_inaction();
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
        let messages = end.iter().filter_map(|event| event.what.message());
        let sent = messages.filter(|message| (message.from, message.to) == (from.into(), to.into()));
        let kinds = sent.map(|message| message.message).collect::<BTreeSet<_>>();
        match kinds.first() {
            None => Some(format!("{from} sends nothing to {to}")),
            Some(kind) if kinds.len() == 1 && MessageKind::of(kind) != MessageKind::Tcp => {
                Some(format!("{from} sends only {kind} to {to}"))
            }
            Some(_) => None,
        }
    })
}

/// What happens this often is what a cluster does all the time.
const OFTEN: usize = 10;

impl<'t> StoryStep<'t> {
    fn keep(&mut self, is_kept: impl FnMut(&StoryLine<'t>) -> bool) {
        let all = self.consequences.len();
        self.consequences.retain(is_kept);
        self.is_shortened |= self.consequences.len() < all;
    }

    /// Joins the consequences that repeat each other. If a cluster does not go on, `is_stuck`, then what it
    /// repeats all the time matters most.
    fn join(&mut self, is_stuck: bool) {
        let mut times = BTreeMap::<Gist<'t>, (usize, usize)>::new();
        for effect in &self.consequences {
            let (times, nearest) = times.entry(effect.gist.clone()).or_insert((0, effect.distance));
            *times += 1;
            *nearest = effect.distance.min(*nearest);
        }
        // The last one stays.
        let mut consequences = mem::take(&mut self.consequences);
        for mut effect in consequences.drain(..).rev() {
            let Some((times, nearest)) = times.remove(&effect.gist) else { continue };
            let matters = is_stuck && OFTEN <= times && nearest < FAR;
            effect.distance = if matters { nearest.min(MERE_CAUSE) } else { nearest };
            if 1 < times {
                effect.line.text += &format!(" ({times} times)");
            }
            self.consequences.push(effect);
        }
        self.consequences.reverse();
    }

    fn into_lines(self) -> impl Iterator<Item = (Level, Line<'t>)> {
        let is_shortened = self.is_shortened && !self.consequences.is_empty();
        let words = self.words.map(|mut line| {
            line.text.extend(is_shortened.then_some(" (some events omitted)"));
            (Level::Step, line)
        });
        words.into_iter().chain(self.consequences.into_iter().map(|StoryLine { mut line, .. }| {
            line.text.insert_str(0, "    ");
            (Level::Consequence, line)
        }))
    }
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
