//! Short traces, and the lines that explain them.

use std::iter;

use wavetank_engine::{
    checking::{checks::About, names},
    cluster::{
        action::Action,
        event::{EntryWords, Message},
    },
    environment::{disk::CrashReport, time::Time},
};
use wavetank_process::{
    ClientId, Observation, Promise, Role, branches,
    logging::{Level, Line},
    raft_core::{EntryId, LogIndex, NodeId, Term},
};

use super::*;

pub(super) fn observation(role: Role, term: u64) -> Observation {
    Observation {
        role,
        term: Term(term),
        vote: None,
        leader: None,
        last: EntryId::ORIGIN,
        commit: LogIndex(0),
        applied: LogIndex(0),
        machine_digest: 0,
    }
}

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
        promise: Promise::None,
        words: format!("AppendEntries t{term}"),
    })
}

fn lines(violation: &Violation, trace: &[Event], most: usize) -> Vec<String> {
    super::lines(violation, trace, most).into_iter().map(|line| line.text).collect()
}

fn report(violation: &Violation, trace: &[Event]) -> Vec<String> {
    for_report(violation, trace).into_iter().map(|(_, line)| line.text).collect()
}

fn violation(about: About) -> Violation {
    let message = "n3 leads t4 without the entry 2@2".to_owned();
    Violation { about, ..Violation::new("LeaderCompleteness", 9, message) }
}

/// The same violation, as another check would report it.
fn found_by(check: &str, Violation { event, message, about, .. }: Violation) -> Violation {
    Violation { about, ..Violation::new(check, event, message) }
}

#[test]
fn a_violation_depends_on_the_events_of_its_servers_and_their_causes() {
    let caused = |number, cause, what| Event { cause: Some(cause), ..event(number, what) };
    let campaigns = |number| {
        let now = observation(Role::Candidate, 4);
        What::State { server: server(number), before: Some(observation(Role::Follower, 3)), now, clock: None }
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
fn lines_show_steps_their_effects_and_lost_data() {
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
        "    n3 t3 follower, log to 0@0, and has lost its term t4, its vote for n2",
    ];
    assert_eq!(lines(&violation, &trace, 20), told);
    // Without room for everything, the first steps stand without their consequences.
    assert_eq!(lines(&violation, &trace, 5), [&told[..1], &told[3..]].concat());
}

/// A message may arrive while the server still writes.
#[test]
fn writes_before_a_crash_are_shown() {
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
fn warnings_are_shown_if_there_is_room() {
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
fn repeated_lines_do_not_hide_why_a_service_removes_a_folder() {
    let logged = |message: &str| {
        let line = Line { level: Level::Info, target: "log".to_owned(), message: message.to_owned() };
        What::Logged { server: server(1), line }
    };
    let file = |operation, file: &str| What::File {
        server: server(1),
        operation,
        file: file.to_owned(),
        words: String::new(),
    };
    // A line that also precedes the first fault is not shown for being unusual.
    let reason = logged("installing a snapshot");
    let fault = What::Done { action: Action::Pause(server(2)), effect: Effect::Done };
    let mut happened = vec![reason.clone(), file("write", "data/log"), fault, reason];
    let position_of_reason = happened.len() - 1;
    happened.extend(iter::repeat_n(logged("the leader is 1"), 20));
    happened.push(file("remove", "data"));

    let trace = Vec::from_iter(happened.into_iter().map(|what| event(1, what)));
    let shown = black_box::events(&violation(About::default()), &trace);
    assert!(shown.contains_key(&position_of_reason), "{shown:?}");
}

#[test]
fn the_recover_step_shows_its_actions_and_the_resulting_leader() {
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
    let violation = found_by("Liveness", violation(About::default()));
    let told = lines(&violation, &trace, 20);
    assert_eq!(told[..4], ["crash(n2)", "recover", "    n2 restarts", "    n1 t4 candidate → leader"]);
    assert_eq!(told[4..], ["    n1 → n2  AppendEntries t4 (25 times)"]);
}

#[test]
fn repeated_events_become_one_line_and_silence_is_shown() {
    let begin = event(1, step("recover"));
    let messages = (2..700).map(|number| event(number, message(3, number)));
    let trace = iter::once(begin).chain(messages).collect::<Vec<_>>();
    let about = About::default().servers([server(1), server(3)]);
    let violation = found_by("Liveness", violation(about));
    let told = [
        "recover",
        "    n1 → n3  AppendEntries t699 (698 times)",
        "    n1 sends only AppendEntries to n3",
        "    n3 sends nothing to n1",
    ];
    assert_eq!(lines(&violation, &trace, 20), told);
}

#[test]
fn the_earliest_lines_are_omitted_where_room_is_short() {
    let steps = ["settle", "settle", "settle", "campaign(n1)", "settle"];
    let trace = steps.map(|words| event(1, step(words)));
    let violation = violation(About::default());
    assert_eq!(lines(&violation, &trace, 5), steps);
    assert_eq!(lines(&violation, &trace, 4), ["(2 lines omitted)", "settle", "campaign(n1)", "settle"]);
}

#[test]
fn a_reply_is_shown_at_the_time_it_was_sent() {
    let reply = What::Message(Message {
        promise: Promise::None,
        from: server(3).into(),
        to: ClientId(1).into(),
        message: "Reply",
        term: None,
        words: "#1 written".to_owned(),
    });
    let trace =
        [event(1, message(3, 4)), event(2, message(3, 4)), Event { cause: Some(1), ..event(3, reply) }];
    let told = lines(&violation(About::default()), &trace, 20);
    assert_eq!(told[1], "    n3 replies to c1: #1 written", "{told:?}");
    assert_eq!(told.len(), 4, "{told:?}");
}

fn step(words: &str) -> What {
    // Some tests need long lines, which are no steps.
    What::heading_of(&words.parse().unwrap_or(Step::Settle), words.to_owned())
}

/// The log of a server has these entries of this term after an index.
fn entries(id: u64, kept: u64, term: u64, words: &[&str], is_own: bool) -> What {
    let entries =
        words.iter().map(|words| EntryWords { term: Term(term), words: (*words).to_owned(), request: None });
    What::Entries {
        server: server(id),
        durable: false,
        base: EntryId::ORIGIN,
        kept: LogIndex(kept),
        entries: entries.collect(),
        is_own,
    }
}

fn found() -> What {
    What::Violation { check: "X".to_owned(), message: String::new() }
}

#[test]
fn all_events_of_the_violated_entry_are_shown_however_old() {
    let early = [
        step("put(to: n1)"),
        entries(1, 0, 1, &["no-op"], true),
        entries(1, 1, 1, &["\"put x=1\""], true),
        entries(3, 0, 1, &["", ""], false),
        step("crash(n1)"),
        entries(3, 1, 2, &[""], false),
    ];
    let whats = early.into_iter().chain(noise(3, 40)).chain([found()]);
    let trace = (1..).zip(whats).map(|(number, what)| event(number, what)).collect::<Vec<_>>();
    let told = report(&violation(About::default().servers([server(3)]).indexes([LogIndex(2)])), &trace);
    let beginning = [
        "put(to: n1)",
        "    n1 appends 1@2 \"put x=1\"",
        "    n3 adds 1@1 to 1@2",
        "crash(n1)",
        "    n3 removes entry 2, and adds 2@2",
    ];
    assert_eq!(told[..5], beginning, "{told:#?}");
    // All 40 steps are shown, but the earliest messages, which are more recent than the entry, are not.
    assert_eq!(told[5..7], ["run_for(\"2s\")", "run_for(\"3s\")"], "{told:#?}");
    assert_eq!(told.len(), 40 + EFFECTS, "{told:#?}");
}

#[test]
fn a_request_that_is_in_the_log_twice_is_named() {
    let mut backdrop = wavetank_engine::cluster::backdrop::Backdrop::default();
    backdrop.commands =
        [(1, 2), (2, 4)].map(|(term, index)| (EntryId::new(term, index), "put".into())).into();
    let trace = [
        event(0, What::Opened { backdrop: backdrop.into() }),
        event(1, entries(1, 0, 1, &["no-op", "\"c1 #1 put x=1\""], true)),
        event(2, entries(2, 2, 2, &["no-op"], true)),
        event(3, entries(2, 3, 2, &["\"c1 #1 put x=1\""], true)),
    ];
    let violation = found_by("Linearizability", violation(About::default()));
    let twice = ["    n2 appends 2@3 no-op", "    n2 appends 2@4 \"c1 #1 put x=1\" (same request as 1@2)"];
    assert_eq!(lines(&violation, &trace, 20)[1..], twice);
}

#[test]
fn a_message_that_is_older_than_it_seems_says_so() {
    let sent = |number, cause, what| Event { cause: Some(cause), ..event(number, what) };
    let request = What::Message(Message {
        promise: Promise::None,
        from: ClientId(1).into(),
        to: server(3).into(),
        message: "Request",
        term: None,
        words: "#1 get x".to_owned(),
    });
    let trace = [
        sent(4, 2, message(3, 2)),
        sent(5, 2, message(3, 2)),
        sent(6, 1, message(3, 1)),
        sent(8, 7, request),
        sent(9, 3, message(3, 3)),
    ];
    let about = About { client: Some(ClientId(1)), ..About::default() }.servers([server(3)]);
    let told = [
        "    n1 → n3  AppendEntries t2",
        "    n1 → n3 (duplicate)  AppendEntries t2",
        "    n1 → n3 (out of order)  AppendEntries t1",
        "    c1 → n3  #1 get x",
        "    n1 → n3 (sent before c1's request)  AppendEntries t3",
    ];
    assert_eq!(lines(&violation(about), &trace, 20), told);
}

#[test]
fn a_message_that_arrives_before_its_server_has_started_says_so() {
    let sent = |number, what| Event { cause: Some(number - 1), ..event(number, what) };
    let now = observation(Role::Follower, 0);
    let started = What::State { server: server(3), before: None, now, clock: None };
    let trace = [sent(1, message(3, 1)), event(2, started), sent(3, message(3, 2))];
    let told = ["    n1 → n3 (n3 is still starting)  AppendEntries t1", "    n1 → n3  AppendEntries t2"];
    let violation = violation(About::default().servers([server(3)]));
    assert_eq!(lines(&violation, &trace, 20), told);

    let later = (4..).zip(noise(3, 40).chain([found()])).map(|(number, what)| sent(number, what));
    let long = trace.into_iter().chain(later).collect::<Vec<_>>();
    assert_eq!(report(&violation, &long)[0], told[0], "however long ago");
}

/// For each term from 2 up to `end`, a step and a message to this server.
fn noise(to: u64, end: u64) -> impl Iterator<Item = What> {
    (2..end).flat_map(move |term| [step(&format!("run_for(\"{term}s\")")), message(to, term)])
}

/// The trace has this, then much that is unrelated to n3, and then the violation.
fn long_ago(early: impl IntoIterator<Item = What>) -> Vec<Event> {
    let whats = early.into_iter().chain(noise(2, 40)).chain([found()]);
    (1..).zip(whats).map(|(number, what)| event(number, what)).collect()
}

#[test]
fn a_failed_sync_and_the_halt_after_it_are_shown_however_old() {
    let file = |operation, words: &str| What::File {
        server: server(3),
        operation,
        file: "log".to_owned(),
        words: words.to_owned(),
    };
    let early = [
        step("settle"),
        file("failed_sync", "fails to sync log"),
        What::Halted { server: server(3), reason: "no disk".to_owned() },
    ];
    let trace = long_ago(early.into_iter().chain(noise(3, 30)));
    let told = report(&violation(About::default().servers([server(3)])), &trace);
    assert_eq!(told[..3], ["settle", "    n3 fails to sync log", "    n3 halts: no disk"], "{told:#?}");
}

#[test]
fn the_snapshots_that_hold_an_entry_are_shown() {
    let reached = |id, branch| What::Reached { server: server(id), branch };
    let early = [step("settle"), reached(4, branches::TAKEN), reached(3, branches::INSTALLED)];
    let about = About::default().servers([server(3), server(4)]).indexes([LogIndex(2)]);
    let told = report(&violation(about), &long_ago(early.into_iter().chain(noise(3, 30))));
    assert_eq!(told[..3], ["settle", "    n4 snapshot taken", "    n3 snapshot installed"], "{told:#?}");
}

#[test]
fn a_wrong_reply_is_shown_with_its_request() {
    let mut violation = violation(About::default().servers([server(1), server(3)]));
    violation.add_sent("n3 → n1  AppendEntriesReply t1".to_owned());
    let told = report(&violation, &long_ago([step("settle"), message(3, 1)]));
    assert!(told.contains(&"    n1 → n3  AppendEntries t1".to_owned()), "{told:#?}");
}

#[test]
fn a_missing_quorum_is_shown_with_the_counted_replies() {
    let reply = What::Message(Message {
        promise: Promise::None,
        from: server(4).into(),
        to: server(3).into(),
        message: "AppendEntriesReply",
        term: Some(Term(1)),
        words: "AppendEntriesReply t1".to_owned(),
    });
    let trace = long_ago([step("settle"), reply].into_iter().chain(noise(3, 30)));
    let is_told = |check: &str| {
        let about = About::default().servers([server(3)]);
        let told = report(&found_by(check, violation(about)), &trace);
        told.contains(&"    n4 → n3  AppendEntriesReply t1".to_owned())
    };
    assert!(is_told(names::COMMIT_DURABILITY) && !is_told(names::LOG_MATCHING));
}

#[test]
fn any_number_of_lines_can_be_asked_for() {
    let whats = (1..20).flat_map(|term| [step(&format!("run_for(\"{term}s\")")), message(3, term)]);
    let trace = (1..).zip(whats).map(|(number, what)| event(number, what)).collect::<Vec<_>>();
    let violation = violation(About::default().servers([server(3)]));
    assert_eq!(lines(&violation, &trace, usize::MAX).len(), trace.len());
    assert_eq!(lines(&violation, &trace, 0), ["(19 lines omitted)"]);
    for most in 1..12 {
        assert!((1..=most).contains(&lines(&violation, &trace, most).len()), "{most}");
    }
}

#[test]
fn both_entries_of_a_comparison_are_shown() {
    let writes = |number, words: &str| {
        let entries = vec![EntryWords { term: Term(1), words: words.to_owned(), request: None }];
        let (base, kept) = (EntryId::ORIGIN, LogIndex(1));
        event(
            number,
            What::Entries { server: server(number), durable: false, base, kept, entries, is_own: false },
        )
    };
    let about = About::default().servers([server(1), server(3)]).indexes([LogIndex(2)]);
    let differ = found_by(names::LOG_MATCHING, violation(about));
    let rivals = rival_entries(&differ, &[writes(1, "put"), writes(2, "unrelated"), writes(3, "get")]);
    assert_eq!(rivals, ["n1 wrote 1@2 put", "n3 wrote 1@2 get"]);
    assert!(rival_entries(&differ, &[writes(1, "put"), writes(3, "put")]).is_empty());
}
