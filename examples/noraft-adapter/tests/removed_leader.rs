//! Shows a bug in `noraft` 0.7.1, without wavetank. Because of it, the adapter removes no voter of
//! a cluster that has fewer than three.
//!
//! A leader that removes itself appends the configuration without it, and crashes before another
//! server has that. From then on it does not campaign, because its own log says that it is no
//! voter. The other voter still needs its vote, and does not get it, because its log is shorter.
//! Ongaro's dissertation says in §4.2.2 that such a server has to keep campaigning.
//!
//! If this test fails, `noraft` has been fixed: remove its entry from `known.ron`.

use noraft::{Action, ClusterConfig, Log, LogEntries, LogPosition, Message, Node, NodeId, Term};

/// Takes the messages that a node wants to send.
fn messages(node: &mut Node) -> Vec<Message> {
    let said = node.actions_mut().filter_map(|action| match action {
        Action::BroadcastMessage(message) | Action::SendMessage(_, message) => Some(message),
        _ => None,
    });
    said.collect()
}

/// Passes messages between two nodes until neither has any left.
fn talk(one: &mut Node, two: &mut Node) {
    loop {
        let (from_one, from_two) = (messages(one), messages(two));
        if from_one.is_empty() && from_two.is_empty() {
            return;
        }
        from_one.iter().for_each(|message| two.handle_message(message).expect("it is sound"));
        from_two.iter().for_each(|message| one.handle_message(message).expect("it is sound"));
    }
}

#[test]
fn a_leader_that_removes_itself_may_leave_no_electable_server() {
    let ids = [1, 2].map(NodeId::new);
    let founding = ClusterConfig { voters: ids.into(), ..ClusterConfig::new() };
    let log = Log::new(founding, LogEntries::new(LogPosition::ZERO));
    let [mut one, mut two] = ids.map(|id| Node::restart(id, Term::ZERO, None, log.clone()));
    one.handle_election_timeout();
    talk(&mut one, &mut two);
    assert!(one.role().is_leader());

    let without_one = one.config().to_joint_consensus(&[], &[ids[0]]);
    assert_ne!(one.propose_config(without_one), LogPosition::INVALID);
    messages(&mut one).iter().for_each(|message| two.handle_message(message).expect("it is sound"));
    messages(&mut two).iter().for_each(|message| one.handle_message(message).expect("it is sound"));
    assert!(one.config().voters == [ids[1]].into() && two.config().is_joint_consensus());

    // The leader has written everything, and crashes before it sends anything.
    let mut one = Node::restart(ids[0], one.current_term(), one.voted_for(), one.log().clone());
    for _ in 0..100 {
        one.handle_election_timeout();
        talk(&mut one, &mut two);
        two.handle_election_timeout();
        talk(&mut one, &mut two);
        assert!(!one.role().is_leader() && !two.role().is_leader());
    }
}
