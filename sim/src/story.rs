//! Explains a violation: which servers, terms and entries it is about, and which events led to it.

mod distance;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    mem,
};

use litemap::LiteMap;

use wavetank_process::{
    Observation,
    raft_core::{EntryId, NodeId, Term},
};

use crate::{
    checking::{checks::Violation, names},
    cluster::{
        action::Effect,
        event::{Event, Loss, Message, What},
    },
    script,
};

use distance::{FAR, distances};

pub use crate::checking::invariants::checks;
#[doc(hidden)]
pub use crate::compat::story::*;

/// The events that a violation rests on.
impl Violation {
    /// The events that led to this violation at the end of a trace: what happened on the servers
    /// that the violation is about, the messages that reached these servers, and in the same way
    /// what had led the senders to send these messages.
    pub fn leading_to<'t>(&self, trace: &'t [Event]) -> Vec<&'t Event> {
        // The position in the trace up to which each server matters.
        let mut until =
            self.about.servers.iter().map(|server| (*server, trace.len())).collect::<LiteMap<_, _>>();
        let mut needed = Vec::new();
        // The loop goes backwards. These servers were interrupted by a crash, and so many of their last
        // file operations before the crash matter.
        let mut interrupted =
            self.about.servers.iter().map(|server| (*server, FILE_OPERATIONS)).collect::<LiteMap<_, _>>();
        for (place, event) in trace.iter().enumerate().rev() {
            let matters = |server: Option<NodeId>| {
                until.is_empty()
                    || server.and_then(|server| until.get(&server)).is_some_and(|until| place <= *until)
            };
            let is_needed = match &event.what {
                What::Remark { .. } | What::Step { .. } | What::Violation { .. } => true,
                What::Lost { message, reason: Loss::Dropped } => {
                    !until.is_empty() && matters(message.to.server())
                }
                What::Lost { .. } | What::GaveUp { .. } => false,
                what if !what.has_line() || what.is_chatter() => false,
                // A wrong answer is explained by the messages from and to clients, and by the
                // leaders at that time.
                What::Message(Message { from, to, .. }) if self.check == names::LINEARIZABILITY => {
                    from.server().is_none() || to.server().is_none()
                }
                What::Durable { .. } if self.check == names::LINEARIZABILITY => false,
                What::Message(message) => matters(message.to.server()),
                // What was durable matters only for the servers that the violation is about.
                What::Durable { server, .. } => self.about.servers.contains(server),
                What::File { server, .. } => match interrupted.get_mut(server) {
                    Some(left @ 1..) => {
                        *left -= 1;
                        true
                    }
                    _ => false,
                },
                // Every server begins in term 0, so this explains nothing.
                What::State { before: None, now, .. } if now.term == Term(0) => false,
                what => matters(what.about().servers.first().copied()),
            };
            match &event.what {
                What::Done { action, effect: Effect::Crashed(_) } => {
                    interrupted.extend(action.servers().into_iter().map(|server| (server, FILE_OPERATIONS)));
                }
                What::State { server, .. } => _ = interrupted.remove(server),
                _ => (),
            }
            if !is_needed {
                continue;
            }
            needed.push(event);
            if let (What::Message(message), Some(cause)) = (&event.what, event.cause)
                && let Some(sender) = message.from.server().filter(|_| !until.is_empty())
            {
                let sent = trace[..place].partition_point(|event| event.event <= cause).saturating_sub(1);
                let until = until.entry(sender).or_default();
                *until = sent.max(*until);
            }
        }
        needed.reverse();
        needed
    }
}

/// The explanation has this many of the last file operations before a crash.
const FILE_OPERATIONS: usize = 6;

/// A line of the explanation, and the event that it shows. A line may also stand for several
/// events.
#[derive(Clone, Debug)]
pub struct Line<'t> {
    /// The line.
    pub text: String,
    /// The event.
    pub event: Option<&'t Event>,
}

/// What a line of the explanation shows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// A step, or an action of a run without a scenario, or that steps are left out.
    Step,
    /// Something that followed from the step above. Such lines are indented.
    Consequence,
}

/// A line, and how many causes lie between it and the violation.
struct Told<'t> {
    line: Line<'t>,
    distance: usize,
}

/// A step of a scenario, and what followed from it. Before the first step, there is none.
#[derive(Default)]
struct Step<'t> {
    words: Option<Line<'t>>,
    /// How often this step was done in a row.
    times: usize,
    consequences: Vec<Told<'t>>,
    /// Whether some consequences are left out.
    is_shortened: bool,
}

/// The events that led to a violation, as lines: the steps of a scenario, and below each its
/// consequences as far as they matter. If there are more than `most` lines, log lines are left out,
/// those that say the same become one, and then the consequences go that are furthest from the
/// violation.
pub fn lines<'t>(violation: &Violation, trace: &'t [Event], most: usize) -> Vec<Line<'t>> {
    outline(violation, trace, most).into_iter().map(|(_, line)| line).collect()
}

/// The same [`lines`], each with its level.
pub fn outline<'t>(violation: &Violation, trace: &'t [Event], most: usize) -> Vec<(Level, Line<'t>)> {
    let mut steps = told(violation, trace);
    let is_long = |steps: &[Step<'_>]| most < steps.iter().map(Step::lines).sum();
    if is_long(&steps) {
        let is_event =
            |told: &Told<'_>| told.line.event.is_none_or(|event| !matches!(event.what, What::Logged { .. }));
        steps.iter_mut().for_each(|step| step.consequences.retain(is_event));
    }
    if is_long(&steps) {
        steps.iter_mut().for_each(|step| step.join(violation.check == names::LIVENESS));
        let near = |told: &Told<'_>| told.distance <= FEW.max(most / 2);
        steps.iter_mut().for_each(|step| step.keep(near));
        steps = joined(steps);
    }
    // If there are many steps, the first ones are left out. What stands before them is no step.
    let consequences = steps.iter().map(|step| step.consequences.len()).sum::<usize>();
    let mut shown = steps.len() - 1;
    let excess = (shown + consequences.min(FEW).min(most / 2)).saturating_sub(most);
    let mut lines = Vec::new();
    if 1 < excess {
        let left_out = steps.drain(..excess + 2).map(|step| step.times).sum::<usize>();
        lines
            .push((Level::Step, Line { text: format!("({left_out} steps are left out here)"), event: None }));
        shown = lines.len() + steps.len();
    }
    keep_nearest(&mut steps, most.saturating_sub(shown));
    lines.extend(steps.into_iter().flat_map(Step::into_lines));
    lines
}

/// Keeps this many consequences, those that are nearest to the violation. Of those that are equally
/// far away, the last ones stay.
fn keep_nearest(steps: &mut [Step<'_>], room: usize) {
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

/// All steps, each with everything that followed and led to the violation.
fn told<'t>(violation: &Violation, trace: &'t [Event]) -> Vec<Step<'t>> {
    let needed = violation.leading_to(trace);
    let has_steps = needed.iter().any(|event| matches!(event.what, What::Step { .. }));
    let mut shown = LiteMap::<NodeId, Observation>::new();
    let mut steps = vec![Step::default()];
    let mut tell = |text: String, event: &'t Event, distance: Option<usize>| {
        let line = Line { text, event: Some(event) };
        match distance {
            None => steps.push(Step { words: Some(line), times: 1, ..Step::default() }),
            Some(distance) => {
                steps.last_mut().expect("there is one").consequences.push(Told { line, distance });
            }
        }
    };
    // `recover` stands for many actions, which depend on the cluster.
    let mut recovers = false;
    let distances = distances(violation, &needed);
    let act = act(violation, &needed);
    let mut answers = answers(&needed, &distances);
    for (event, distance) in needed.into_iter().zip(distances) {
        let begins = matches!(event.what, What::Step { .. });
        // An answer is shown at the moment when it was sent, because it says what the server knew
        // then.
        while answers.front().is_some_and(|(sent, ..)| *sent < event.event + u64::from(begins)) {
            let (_, answer, text, distance) = answers.pop_front().expect("it is there");
            tell(text, answer, Some(distance));
        }
        match &event.what {
            What::Step { words } => {
                recovers = event.what.step() == Some(script::Step::Recover);
                tell(words.clone(), event, None);
            }
            // The step already says what was done. Only immediate consequences are added.
            What::Done { effect: Effect::Crashed(_), .. } if has_steps => {
                tell(event.what.to_string(), event, Some(distance));
            }
            What::Done { .. } if has_steps && !recovers => (),
            // Without a scenario, the actions are the steps.
            what @ What::Done { .. } if !has_steps => tell(what.to_string(), event, None),
            What::Violation { .. } => (),
            What::State { server, before, now, .. } => {
                let last = shown.insert(*server, *now).filter(|_| before.is_none());
                let lost = last.map(|last| lost(&last, now)).unwrap_or_default();
                let log = before.map(|before| compared_log(*server, &before, now)).unwrap_or_default();
                let state = What::State { server: *server, before: *before, now: *now, clock: None };
                tell(format!("{state}{lost}{log}"), event, Some(distance));
            }
            what => tell(what.to_string(), event, Some(distance)),
        }
    }
    let silent = (violation.check == names::LIVENESS).then(|| silence(violation, trace));
    let last = act.into_iter().chain(silent.into_iter().flatten());
    let last = last.map(|text| Told { line: Line { text, event: None }, distance: 0 });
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
            What::State { .. } | What::Entries { .. } | What::Refused { .. } | What::Halted { .. }
        )
    };
    let is_shown = before.iter().rev().take_while(|event| event.event == last.event).any(is_act);
    // These checks find that a server does nothing.
    let is_idle = matches!(&*violation.check, names::LIVENESS | names::CATCH_UP);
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
    let servers = &violation.about.servers;
    let pairs = servers.iter().flat_map(move |from| servers.iter().map(move |to| (*from, *to)));
    pairs.filter(|(from, to)| from != to).filter_map(move |(from, to)| {
        let messages = end.iter().filter_map(|event| match &event.what {
            What::Message(message) | What::Lost { message, .. } => Some(message),
            _ => None,
        });
        let sent = messages.filter(|message| (message.from, message.to) == (from.into(), to.into()));
        let kinds = sent.map(|message| message.message).collect::<BTreeSet<_>>();
        match kinds.first() {
            None => Some(format!("{from} sends nothing to {to}")),
            Some(kind) if kinds.len() == 1 => Some(format!("{from} sends nothing but {kind} to {to}")),
            Some(_) => None,
        }
    })
}

/// What happens this often is what a cluster does all the time.
const OFTEN: usize = 10;

/// A summary has room for this many consequences, however many steps there are.
const FEW: usize = 8;

impl<'t> Step<'t> {
    fn lines(&self) -> usize {
        usize::from(self.words.is_some()) + self.consequences.len()
    }

    fn keep(&mut self, is_kept: impl FnMut(&Told<'t>) -> bool) {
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
            told.distance = if matters { 0 } else { nearest };
            if 1 < times {
                told.line.text += &format!(" (the last of {times})");
            }
            self.consequences.push(told);
        }
        self.consequences.reverse();
    }

    fn into_lines(self) -> impl Iterator<Item = (Level, Line<'t>)> {
        let times = self.times;
        let is_shortened = self.is_shortened && !self.consequences.is_empty();
        let words = self.words.map(|mut line| {
            if 1 < times {
                line.text += &format!(", {times} times");
            }
            if is_shortened {
                line.text += " (shown in part)";
            }
            (Level::Step, line)
        });
        words.into_iter().chain(self.consequences.into_iter().map(|Told { mut line, .. }| {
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
fn joined(steps: Vec<Step<'_>>) -> Vec<Step<'_>> {
    let mut joined = Vec::<Step<'_>>::new();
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
        let What::Message(Message { from, to, message: "Reply", words, .. }) = &event.what else { continue };
        let Some(sent) = event.cause else { continue };
        if needed[..place].last().is_some_and(|last| sent < last.event) {
            let text = format!("{from} answers {to}: {words}");
            answers.push_back((sent, event, text, distances[place]));
        }
    }
    answers.make_contiguous().sort_by_key(|(sent, ..)| *sent);
    answers
}

/// The log with which a server has compared a candidate's log before its vote (§5.4.1).
fn compared_log(server: NodeId, before: &Observation, now: &Observation) -> String {
    let is_new = (before.term, before.vote) != (now.term, now.vote);
    let votes = is_new && now.vote.is_some_and(|candidate| candidate != server);
    if votes && now.last != EntryId::ORIGIN {
        format!(", with its log to {}", now.last)
    } else {
        String::new()
    }
}

/// What a server has forgotten in a restart.
fn lost(before: &Observation, now: &Observation) -> String {
    let mut lost = Vec::new();
    if now.term < before.term {
        lost.push(format!("that it was in {}", before.term));
    }
    if let Some(vote) = before.vote.filter(|vote| now.term != before.term || now.vote != Some(*vote)) {
        lost.push(format!("its vote for {vote}"));
    }
    if now.last.index < before.last.index {
        lost.push(format!("its entries from {} to {}", now.last.index.0 + 1, before.last.index));
    }
    if lost.is_empty() { String::new() } else { format!(", and has lost {}", lost.join(", ")) }
}

#[cfg(test)]
mod tests {
    use std::iter;

    use wavetank_process::{
        ClientId, Role,
        logging::{Level, Line},
        raft_core::{NodeId, Term},
    };

    use super::*;
    use crate::{
        checking::checks::{About, testing::observation},
        cluster::{action::Action, event::Message},
        environment::{disk::CrashReport, time::Time},
    };

    fn server(number: u64) -> NodeId {
        NodeId::new(number).unwrap()
    }

    fn event(event: u64, what: What) -> Event {
        Event { event, time: Time(event), cause: None, what }
    }

    fn message(to: u64, term: u64) -> What {
        What::Message(Message {
            from: server(1).into(),
            to: server(to).into(),
            message: "AppendEntries",
            term: Some(Term(term)),
            words: format!("AppendEntries t{term}"),
        })
    }

    fn lines(violation: &Violation, trace: &[Event], most: usize) -> Vec<String> {
        super::lines(violation, trace, most).into_iter().map(|line| line.text).collect()
    }

    fn violation(about: About) -> Violation {
        let message = "n3 leads t4 without the entry 2@2".to_owned();
        Violation { check: "LeaderCompleteness".to_owned(), event: 9, message, about }
    }

    #[test]
    fn a_violation_rests_on_what_reached_its_servers_and_what_led_to_that() {
        let caused = |number, cause, what| Event { cause: Some(cause), ..event(number, what) };
        let campaigns = |number| {
            let now = observation(Role::Candidate, 4);
            What::State {
                server: server(number),
                before: Some(observation(Role::Follower, 3)),
                now,
                clock: None,
            }
        };
        let trace = [
            event(1, campaigns(2)),
            event(2, campaigns(1)),
            caused(3, 2, message(3, 4)),
            event(4, campaigns(1)),
            caused(5, 4, message(2, 4)),
            event(6, What::Violation { check: "X".to_owned(), message: String::new() }),
        ];
        let about = About::default().servers([server(3)]);
        let told = violation(about).leading_to(&trace);
        assert_eq!(told.iter().map(|event| event.event).collect::<Vec<_>>(), [2, 3, 6]);
    }

    #[test]
    fn lines_tell_steps_and_what_comes_of_them_and_what_a_server_has_lost() {
        let step = |words: &str| What::Step { words: words.to_owned() };
        let before = Observation { vote: Some(server(2)), ..observation(Role::Follower, 4) };
        let now = observation(Role::Follower, 3);
        let crashed = CrashReport { bytes_lost: 512, ..CrashReport::default() };
        let lose_power = Action::LosePower { server: server(3), fate: None };
        let trace = [
            event(1, step("deliver(to: n3)")),
            event(1, message(3, 4)),
            event(1, What::State { server: server(3), before: Some(now), now: before, clock: None }),
            event(2, step("lose_power(n3, lost)")),
            event(2, What::Done { action: lose_power, effect: Effect::Crashed(crashed) }),
            event(3, step("restart(n3)")),
            event(3, What::Done { action: Action::Start(server(3)), effect: Effect::Done }),
            event(3, What::State { server: server(3), before: None, now, clock: None }),
        ];
        let violation = violation(About::default().servers([server(3)]));
        let told = [
            "deliver(to: n3)",
            "    n1 → n3  AppendEntries t4",
            "    n3 t4 follower, votes n2",
            "lose_power(n3, lost)",
            "    n3 loses power, 512 unsynced bytes lost",
            "restart(n3)",
            "    n3 t3 follower, log to 0@0, and has lost that it was in t4, its vote for n2",
        ];
        assert_eq!(lines(&violation, &trace, 20), told);
        // Without room for everything, the first steps stand without their consequences.
        assert_eq!(lines(&violation, &trace, 5), [&told[..1], &told[3..]].concat());
    }

    /// A message may arrive while the server still writes.
    #[test]
    fn what_was_written_before_a_crash_is_told() {
        let words = "writes index".to_owned();
        let written = What::File { server: server(3), operation: "write", file: "index".to_owned(), words };
        let crashed = Effect::Crashed(CrashReport::default());
        let crash = What::Done { action: Action::Crash(server(3)), effect: crashed };
        let trace = [event(1, written), event(2, message(3, 4)), event(3, crash)];
        let told = violation(About::default().servers([server(3)])).leading_to(&trace);
        assert_eq!(told.iter().map(|event| event.event).collect::<Vec<_>>(), [1, 2, 3]);
    }

    /// A message that breaks a rule never arrives, and the trace has no line for an answer.
    #[test]
    fn the_last_line_says_what_a_server_did_wrong() {
        let told = |message: &str, sent: Option<&str>, before: Vec<Event>| {
            let found = What::Violation { check: "X".to_owned(), message: message.to_owned() };
            let trace = before.into_iter().chain([event(2, found)]).collect::<Vec<_>>();
            let about = About::default().servers([server(3)]);
            let mut violation = Violation { about, ..Violation::new("X", 2, message.to_owned()) };
            if let Some(sent) = sent {
                violation.add_sent(sent.to_owned());
            }
            lines(&violation, &trace, 20).pop()
        };
        let becomes = |role| What::State {
            server: server(3),
            before: Some(observation(Role::Candidate, 4)),
            now: observation(role, 4),
            clock: None,
        };
        let arrives = || event(2, message(3, 4));
        assert_eq!(told("n3 answers c1", None, vec![arrives()]).unwrap(), "    n3 answers c1");
        assert_eq!(
            told("n3 leads", Some("n3 → n1  Heartbeat t4"), vec![arrives()]).unwrap(),
            "    n3 → n1  Heartbeat t4"
        );
        let leads = vec![arrives(), event(2, becomes(Role::Leader))];
        assert_eq!(told("n3 leads", None, leads).unwrap(), "    n3 t4 candidate → leader");
    }

    #[test]
    fn warnings_are_told_where_there_is_room() {
        let logged = |level| {
            let line = Line { level, target: "raft".to_owned(), message: "x".to_owned() };
            What::Logged { server: server(3), line }
        };
        let trace = [
            event(1, message(3, 4)),
            event(1, logged(Level::Info)),
            event(1, logged(Level::Warn)),
            event(2, message(3, 5)),
        ];
        let protocol = ["    n1 → n3  AppendEntries t4", "    n1 → n3  AppendEntries t5"];
        let violation = violation(About::default());
        assert_eq!(lines(&violation, &trace, 3), [protocol[0], "    n3 WARN raft: x", protocol[1]]);
        assert_eq!(lines(&violation, &trace, 2), protocol);
    }

    #[test]
    fn what_recover_does_is_told_and_who_leads_by_then() {
        let step = |words: &str| What::Step { words: words.to_owned() };
        let done = |action| What::Done { action, effect: Effect::Done };
        let leads = What::State {
            server: server(1),
            before: Some(observation(Role::Candidate, 4)),
            now: observation(Role::Leader, 4),
            clock: None,
        };
        let start = [event(1, step("crash(n2)")), event(1, done(Action::Crash(server(2))))];
        let recovery = [event(2, step("recover")), event(3, done(Action::Start(server(2)))), event(4, leads)];
        let messages = (5..30).map(|number| event(number, message(2, 4)));
        let trace = start.into_iter().chain(recovery).chain(messages).collect::<Vec<_>>();
        let violation = Violation { check: "Liveness".to_owned(), ..violation(About::default()) };
        let told = lines(&violation, &trace, 20);
        assert_eq!(told[..4], ["crash(n2)", "recover", "    n2 restarts", "    n1 t4 candidate → leader"]);
        assert_eq!(told[4..], ["    n1 → n2  AppendEntries t4 (the last of 25)"]);
    }

    #[test]
    fn what_a_cluster_repeats_is_one_line_and_silence_is_told() {
        let begin = event(1, What::Step { words: "recover".to_owned() });
        let messages = (2..700).map(|number| event(number, message(3, number)));
        let trace = iter::once(begin).chain(messages).collect::<Vec<_>>();
        let about = About::default().servers([server(1), server(3)]);
        let violation = Violation { check: "Liveness".to_owned(), ..violation(about) };
        let told = [
            "recover",
            "    n1 → n3  AppendEntries t699 (the last of 698)",
            "    n1 sends nothing but AppendEntries to n3",
            "    n3 sends nothing to n1",
        ];
        assert_eq!(lines(&violation, &trace, 20), told);
    }

    #[test]
    fn equal_steps_are_joined_where_room_is_short() {
        let steps = ["settle", "settle", "settle", "campaign(n1)", "settle"];
        let trace = steps.map(|words| event(1, What::Step { words: words.to_owned() }));
        let violation = violation(About::default());
        assert_eq!(lines(&violation, &trace, 5), steps);
        assert_eq!(lines(&violation, &trace, 4), ["settle, 3 times", "campaign(n1)", "settle"]);
    }

    #[test]
    fn an_answer_stands_where_it_was_sent() {
        let reply = What::Message(Message {
            from: server(3).into(),
            to: ClientId(1).into(),
            message: "Reply",
            term: None,
            words: "#1 written".to_owned(),
        });
        let trace =
            [event(1, message(3, 4)), event(2, message(3, 4)), Event { cause: Some(1), ..event(3, reply) }];
        let told = lines(&violation(About::default()), &trace, 20);
        assert_eq!(told[1], "    n3 answers c1: #1 written", "{told:?}");
        assert_eq!(told.len(), 4, "{told:?}");
    }
}
