//! Tests the check of refusals with every kind of recorder, in each order of attempts, refusals and evidence.
//! Client 1 writes, and client 2 reads.

use wavetank_engine::{
    checking::{
        audit::{AuditEntry, DurableState, payload_digest},
        refusals::{Refusals, WrongRefusal},
    },
    environment::{
        client::{KvWorkload, Recorder, recorder},
        kv::{self, Command, Reply},
    },
};
use wavetank_process::{
    ClientId, Observation, RequestId, Role, Service, frame_command,
    raft_core::{EntryId, LogIndex, NodeId, Payload, Term},
};

use super::Clients;
use Step::*;

#[derive(Clone, Copy, Debug)]
enum Step {
    /// The request is sent to this server.
    Ask(u64),
    Refuse(u64),
    Acknowledge,
    /// The client gives up, and sends another request.
    MoveOn,
    /// The other client reads the written value.
    See,
    /// The other client reads no value.
    Miss,
    Append,
    AppendWithoutId,
    /// A later leader replaces the log.
    Overwrite,
    Commit,
}

fn put() -> Command {
    Command::Put { key: "x".into(), value: "1".into() }
}

fn get() -> Command {
    Command::Get { key: "x".into() }
}

/// Returns what the last step finds. No earlier one may find anything.
fn play(command: &Command, steps: &[Step]) -> Option<WrongRefusal> {
    play_with(&*recorder(KvWorkload::default()), command, steps)
}

fn node(number: u64) -> NodeId {
    NodeId::new(number).unwrap()
}

fn new_leader() -> Observation {
    Observation {
        role: Role::Leader,
        term: Term(1),
        vote: None,
        leader: None,
        last: EntryId::ORIGIN,
        commit: LogIndex(0),
        applied: LogIndex(0),
        machine_digest: 0,
    }
}

fn play_with(recorder: &dyn Recorder, command: &Command, steps: &[Step]) -> Option<WrongRefusal> {
    let id = RequestId { client: ClientId(1), sequence: 1 };
    let bytes = kv::encode(command);
    let entry = |term, payload| AuditEntry { term: Term(term), digest: payload_digest(&payload) };
    let mut refusals = Refusals::default();
    let mut log = DurableState::default();
    let mut now = new_leader();
    let mut found = None;
    for (sequence, step) in (1..).zip(steps) {
        assert!(found.is_none(), "{found:?} before the end of {steps:?}");
        match *step {
            Ask(server) => refusals.note_sent(id, node(server), &bytes, sequence == 1),
            Refuse(server) => found = refusals.check_refusal(id, node(server), recorder),
            Acknowledge => found = refusals.check_response(id, kv::encode(&Reply::Written), recorder),
            MoveOn => refusals.note_sent(RequestId { sequence, ..id }, node(1), &kv::encode(&get()), true),
            See | Miss => {
                let read = RequestId { client: ClientId(2), sequence };
                let value = matches!(step, See).then(|| "1".to_owned());
                refusals.note_sent(read, node(2), &kv::encode(&get()), true);
                found = refusals.check_response(read, kv::encode(&Reply::Value(value)), recorder);
            }
            Append => log.log.push(entry(1, Payload::Command(frame_command(id, &bytes)))),
            AppendWithoutId => log.log.push(entry(1, Payload::Command(bytes.clone()))),
            Overwrite => log.log = vec![entry(2, Payload::Noop)],
            Commit => now.commit = LogIndex(log.log.len() as u64),
        }
        now.last = log.last();
        found = found.or_else(|| refusals.check_log(&log, &now, recorder));
    }
    found
}

/// The recorder of the key-value store, and those of services with each of their weaker promises.
fn recorders() -> Vec<Box<dyn Recorder>> {
    let mut recorders = vec![recorder(KvWorkload::default())];
    for (stale_reads, early_writes) in [(false, false), (true, false), (false, true), (true, true)] {
        recorders.push(Box::new(Clients::new(Box::leak(Box::new(Service {
            stale_reads,
            early_writes,
            ..Service::default()
        })))));
    }
    recorders
}

#[test]
fn a_refused_write_that_takes_effect_is_found() {
    let wrong: &[&[Step]] = &[
        &[Ask(1), Refuse(1), See],
        &[Ask(1), See, Refuse(1)],
        &[Ask(3), Refuse(3), Ask(1), See, Refuse(1)],
        &[Ask(3), Refuse(3), Ask(1), MoveOn, Miss, Refuse(1), See],
        &[Ask(3), Refuse(3), Ask(1), See, Ask(2), Acknowledge, Refuse(1)],
        &[Ask(1), Append, Refuse(1), Commit],
        &[Ask(1), Refuse(1), Append, Commit],
        &[Ask(1), Append, Commit, MoveOn, Refuse(1)],
        &[Ask(3), Refuse(3), Ask(1), Append, Refuse(1), Ask(2), Append, Commit],
        &[Ask(1), Ask(1), Append, Commit, Refuse(1), Refuse(1)],
    ];
    for steps in wrong {
        for recorder in recorders() {
            let found = play_with(&*recorder, &put(), steps).map(|wrong| (wrong.rule.name, wrong.server));
            assert_eq!(found, Some(("refusal-final", node(1))), "{steps:?}");
        }
    }
}

#[test]
fn an_effect_that_another_attempt_explains_is_no_violation() {
    let correct: &[&[Step]] = &[
        &[Ask(1), Refuse(1), Miss, Ask(2), See, Acknowledge, See],
        &[Ask(1), Ask(2), Refuse(2), See],
        &[Ask(3), Refuse(3), Ask(1), Ask(2), See, Refuse(1)],
        &[Ask(1), See, Ask(1), Refuse(1)],
        &[Ask(1), Refuse(1), Ask(2), Append, Append, Commit],
        &[Ask(1), Append, Ask(1), Refuse(1), Commit],
    ];
    for steps in correct {
        for recorder in recorders() {
            assert!(play_with(&*recorder, &put(), steps).is_none(), "{steps:?}");
        }
    }
}

#[test]
fn a_read_or_a_replaced_entry_may_be_refused() {
    assert!(play(&get(), &[Ask(1), Append, Refuse(1), Commit]).is_none());
    assert!(play(&put(), &[Ask(1), Append, Refuse(1), Overwrite, Commit]).is_none());
}

#[test]
fn a_refusal_is_not_blamed_for_a_lost_write() {
    assert!(play(&put(), &[Ask(1), Refuse(1), Ask(2), Acknowledge, Miss]).is_none());
}

#[test]
fn an_entry_without_an_id_breaks_a_rule_of_its_own() {
    let wrong = play(&put(), &[Ask(1), AppendWithoutId, Refuse(1), Ask(2), Commit]).unwrap();
    assert_eq!(wrong.rule.name, "refused-not-committed");
}
