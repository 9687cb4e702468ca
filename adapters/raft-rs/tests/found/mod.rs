//! A fault of TiKV's `raft` 0.7.0 that no scenario shows, because the adapter uses no leases. The test
//! passes as long as the fault is there.

use raft::{Config, RawNode, ReadOnlyOption, StateRole, eraftpb::Message, storage::MemStorage};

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
    let mut servers = [1, 2, 3].map(|id| {
        let storage = MemStorage::new_with_conf_state((vec![1, 2, 3], vec![]));
        RawNode::new(&config(id), storage, &slog::Logger::root(slog::Discard, slog::o!())).unwrap()
    });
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
