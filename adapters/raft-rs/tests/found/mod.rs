//! Bugs of TiKV's `raft` 0.7.0, without the simulator and the adapter. Each test passes as long as its
//! bug is there.

use raft::{
    Config, RawNode, ReadOnlyOption, StateRole,
    eraftpb::{ConfChange, ConfChangeType, ConfState, EntryType, Message, MessageType, Snapshot},
    storage::MemStorage,
};

/// Starts one of three voters.
fn start(config: &Config) -> RawNode<MemStorage> {
    let storage = MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
    RawNode::new(config, storage, &slog::Logger::root(slog::Discard, slog::o!())).unwrap()
}

/// Gives a server those of the messages that are for it, does what the documentation asks for, and returns what it sends.
fn step(node: &mut RawNode<MemStorage>, messages: &[Message]) -> Vec<Message> {
    let id = node.raft.id;
    for message in messages.iter().filter(|message| message.to == id) {
        node.step(message.clone()).unwrap();
    }
    let mut sent = Vec::new();
    while node.has_ready() {
        let mut ready = node.ready();
        node.store().wl().append(ready.entries()).unwrap();
        sent.extend(ready.take_messages().into_iter().chain(ready.take_persisted_messages()));
        sent.extend(node.advance(ready).take_messages());
        node.advance_apply();
    }
    sent
}

/// With leases, a leader answers reads without asking the others. But it checks only once in every
/// election timeout whether they have replied since the last check. So it may lead for almost two
/// election timeouts after it was cut off, and the others need only one to elect a new leader.
///
/// The documentation warns of clocks that drift. Here, all clocks run alike.
#[test]
fn a_leader_answers_reads_after_its_lease() {
    let config = |id: u64| {
        // Server 1 campaigns first.
        let timeout = Config::default().election_tick + 5 * (id as usize - 1);
        let (min_election_tick, max_election_tick) = (timeout, timeout + 1);
        let read_only_option = ReadOnlyOption::LeaseBased;
        Config {
            check_quorum: true,
            read_only_option,
            min_election_tick,
            max_election_tick,
            ..Config::new(id)
        }
    };
    /// Lets a tick pass on all servers. The messages of these servers arrive.
    fn tick(servers: &mut [RawNode<MemStorage>], sent: &mut Vec<Message>) {
        servers.iter_mut().for_each(|server| _ = server.tick());
        *sent = servers.iter_mut().flat_map(|server| step(server, sent)).collect();
    }
    let mut servers = [1, 2, 3].map(|id| start(&config(id)));
    let mut sent = Vec::new();
    servers[2].campaign().unwrap();
    // Server 3 leads, and has heard from the others since its last check.
    for _ in 0..100 {
        tick(&mut servers, &mut sent);
    }
    while servers[2].raft.election_elapsed != 4 {
        tick(&mut servers, &mut sent);
    }
    // Now it is cut off. Server 1 takes over, and commits an entry.
    let committed = servers[2].raft.raft_log.committed;
    while servers[0].raft.raft_log.committed == committed {
        servers[2].tick();
        tick(&mut servers[..2], &mut sent);
    }
    assert_eq!(servers[0].raft.state, StateRole::Leader);
    servers[2].read_index(b"read".to_vec());
    let answered = servers[2].ready().take_read_states();
    assert_eq!(answered.iter().map(|state| state.index).collect::<Vec<_>>(), [committed]);
}

/// Exchanges messages among these servers until none are left.
fn settle(servers: &mut [RawNode<MemStorage>]) {
    let mut sent = Vec::new();
    loop {
        sent = servers.iter_mut().flat_map(|server| step(server, &sent)).collect();
        if sent.is_empty() {
            return;
        }
    }
}

/// A leader identifies a round of heartbeats by the context of the read that started it. If a client
/// repeats the read, a late reply from the first round confirms the second one, and all reads before it.
#[test]
fn a_late_reply_confirms_a_read_that_began_after_it() {
    let mut servers = [1, 2, 3].map(|id| start(&Config::new(id)));
    servers[0].campaign().unwrap();
    settle(&mut servers);
    servers[0].read_index(b"repeated".to_vec());
    let heartbeats = step(&mut servers[0], &[]);
    let [timely, late] = [1, 2].map(|follower| step(&mut servers[follower], &heartbeats));
    step(&mut servers[0], &timely);

    // The other two elect a leader, which commits an entry.
    servers[1].campaign().unwrap();
    settle(&mut servers[1..]);
    let committed = servers[1].raft.raft_log.committed;

    servers[0].read_index(b"new".to_vec());
    servers[0].read_index(b"repeated".to_vec());
    for reply in late {
        servers[0].step(reply).unwrap();
    }
    let answered = servers[0].ready().take_read_states();
    assert_eq!((&*answered[0].request_ctx, answered[0].index), (&b"new"[..], committed - 1));
}

/// After `advance_append_async`, the storage begins after the snapshot, but the applied index stays
/// before it until the write is durable. A campaign then asks for entries that are gone.
#[test]
#[should_panic(expected = "unexpected error getting unapplied entries")]
fn the_election_timer_fires_while_a_snapshot_is_being_written() {
    let mut server = start(&Config::new(1));
    let mut snapshot = Snapshot::default();
    let metadata = snapshot.mut_metadata();
    (metadata.index, metadata.term) = (5, 1);
    metadata.set_conf_state(ConfState::from((vec![1, 2, 3], vec![])));
    let mut message =
        Message { msg_type: MessageType::MsgSnapshot, from: 2, to: 1, term: 1, ..Message::default() };
    message.set_snapshot(snapshot);
    server.step(message).unwrap();

    let ready = server.ready();
    server.store().wl().apply_snapshot(ready.snapshot().clone()).unwrap();
    server.advance_append_async(ready);
    for _ in 0..Config::default().max_election_tick() {
        server.tick();
    }
}

/// A leader that has applied its own removal stays the leader, but no longer tracks its own progress.
#[test]
#[should_panic(expected = "called `Option::unwrap()` on a `None` value")]
fn a_removed_leader_finishes_a_write() {
    let mut servers = [1, 2, 3].map(|id| start(&Config::new(id)));
    servers[0].campaign().unwrap();
    settle(&mut servers);
    let removal = ConfChange { change_type: ConfChangeType::RemoveNode, node_id: 1, ..ConfChange::default() };
    servers[0].propose_conf_change(Vec::new(), removal.clone()).unwrap();
    let appends = step(&mut servers[0], &[]);
    let replies = step(&mut servers[1], &appends);

    // One `Ready` has both the committed removal and a new entry.
    let leader = &mut servers[0];
    for reply in replies {
        leader.step(reply).unwrap();
    }
    leader.propose(Vec::new(), b"command".to_vec()).unwrap();
    let ready = leader.ready();
    assert_eq!(ready.committed_entries()[0].entry_type, EntryType::EntryConfChange);
    leader.apply_conf_change(&removal).unwrap();
    leader.store().wl().append(ready.entries()).unwrap();
    leader.advance(ready);
}

/// Only a configuration that is not joint counts as a single voter. Otherwise a read waits for a reply
/// to a heartbeat, although the leader alone is a quorum.
#[test]
fn the_only_voter_of_a_joint_configuration_answers_no_read() {
    let members = ConfState { voters: vec![1], voters_outgoing: vec![1], ..ConfState::default() };
    let logger = slog::Logger::root(slog::Discard, slog::o!());
    let mut server =
        RawNode::new(&Config::new(1), MemStorage::new_with_conf_state(members), &logger).unwrap();
    server.campaign().unwrap();
    step(&mut server, &[]);
    assert!(server.raft.commit_to_current_term());

    server.read_index(b"read".to_vec());
    for _ in 0..100 {
        server.tick();
    }
    assert_eq!((server.raft.state, server.ready().take_read_states()), (StateRole::Leader, Vec::new()));
}
