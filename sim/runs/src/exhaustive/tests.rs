//! Two states with the same digest go on alike, and what the search leaves out changes no result.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
};

use super::*;
use bytes::Bytes;
use position::Position;
use wavetank_engine::{
    cluster::{ClusterOptions, State, Subject, action::Action, implementation::Implementation},
    environment::{
        choices::Choices,
        client::{ClientOptions, KvWorkload, Workload as _},
        time::Time,
    },
};
use wavetank_process::{
    ClientId, Control,
    raft_core::{ConfChange, MemberChange, NodeId},
};

/// A cluster of three in which nothing has happened.
fn cluster(keep: Keep) -> Cluster {
    let programs = programs();
    let Subject { recorder, checks, .. } = Subject::new(&programs);
    let client = ClientOptions { operations: 0, ..ClientOptions::default() };
    let mut options = ClusterOptions { voters: 3, clients: vec![client], ..ClusterOptions::default() };
    (options.raft.pre_vote, options.raft.check_quorum) = (false, false);
    let mut cluster = Cluster::of(recorder, options, &[], &programs, checks, Choices::quiet(), keep);
    cluster.run_to(Time(1_000));
    cluster
}

fn programs() -> [Arc<dyn Implementation>; 1] {
    [wavetank_built_in::reference()]
}

/// A cluster of three whose leader is n1.
fn led(keep: Keep) -> Cluster {
    let mut cluster = cluster(keep);
    for action in [campaign(1), Action::Settle] {
        cluster.apply(action).expect("it is possible");
    }
    cluster
}

fn campaign(server: u64) -> Action {
    Action::Order { server: id(server), control: Control::Campaign }
}

fn id(server: u64) -> NodeId {
    NodeId::new(server).expect("it is not 0")
}

fn put(_: u8) -> Bytes {
    KvWorkload::encode(&wavetank_engine::environment::kv::Command::Put {
        key: "x".to_owned(),
        value: "1".to_owned(),
    })
}

fn scope(elections: u8, writes: u8, power_losses: u8) -> Scope {
    let mut options =
        vec![Possibility::campaign(elections), Possibility::ask("put", writes, ClientId(1), put)];
    options.extend((0 < power_losses).then(|| Possibility::restart(power_losses)));
    let options = options.into_iter().filter(|option| 0 < option.times).collect();
    Scope { options, power_losses, ..Scope::default() }
}

/// A digest that lacks something would make two states one, and what only the second leads to would never be tried.
#[test]
fn states_with_the_same_digest_behave_the_same() {
    let mut hasher = StateHasher::default();
    let slow = Scope { slow_disks: 2, ..scope(1, 1, 0) };
    for (scope, depth) in [(scope(2, 0, 0), 6), (scope(1, 1, 0), 8), (scope(1, 0, 1), 5), (slow, 5)] {
        let scope = Scope { every_order: true, ..scope }.complete();
        let mut known = BTreeMap::<(u128, Vec<u64>), BTreeSet<_>>::new();
        let (mut again, mut level) = (0, vec![Position::new(cluster(Keep::default()), &scope)]);
        for _ in 0..depth {
            let mut next_level = Vec::new();
            for position in level {
                let state = position.state(&mut hasher).expect("it can be recognised");
                let all = position.next(&scope, &mut hasher);
                let mut after = Vec::new();
                let interrupted = position
                    .interruptions(&scope)
                    .into_iter()
                    .flat_map(|what| [0, 1].map(|answers| Some((what, answers))));
                for interruption in iter::once(None).chain(interrupted) {
                    for place in 0..all.len() {
                        let turn = SearchTurn { step: place as u16, interruption };
                        let copy = position.fork_for(Some(&all[place])).expect("it can be copied");
                        // Most steps cannot be interrupted so.
                        after.extend(copy.after(&scope, &all, turn, &mut hasher));
                    }
                }
                let states = after.iter().map(|after| {
                    let state = after.state(&mut hasher).expect("it can be recognised");
                    (state.rest, state.messages)
                });
                let states = states.collect::<BTreeSet<_>>();
                match known.get(&(state.rest, state.messages.clone())) {
                    Some(before) => {
                        assert_eq!(*before, states);
                        again += 1;
                    }
                    None => {
                        known.insert((state.rest, state.messages), states);
                        next_level.append(&mut after);
                    }
                }
            }
            level = next_level;
        }
        assert!(50 < again, "only {again} states were reached twice");
    }
}

/// The leader is asked to remove this server.
fn remove(server: u64) -> Possibility {
    Possibility::new(format!("remove n{server}"), 1, move |cluster, _| {
        let leader = cluster.leader().map(|leader| cluster.servers()[leader].id);
        let changes = NodeId::new(server).into_iter().map(MemberChange::Remove).collect();
        let control = Control::Change(ConfChange { changes, ..ConfChange::default() });
        leader.map(|server| Action::Order { server, control }).into_iter().collect()
    })
}

#[test]
fn the_order_of_independent_steps_makes_no_difference() {
    let mut changes = scope(1, 0, 0);
    changes.options.push(remove(2));
    for scope in [scope(1, 1, 0), scope(1, 0, 1), changes] {
        let searched = |every_order| {
            let scope =
                Scope { every_order, in_order: true, options: scope.options.clone(), ..Scope::default() };
            let searched = search(cluster, scope, |_| ControlFlow::Continue(())).expect("it can be searched");
            assert_eq!(searched.verdict(), Verdict::Pass);
            searched
        };
        let (all, fewer) = (searched(true), searched(false));
        assert_eq!((fewer.states, fewer.depth, &fewer.checks), (all.states, all.depth, &all.checks));
        assert!(fewer.steps < all.steps * 4 / 5, "{} of {} steps", fewer.steps, all.steps);
    }
}

/// A leader may commit an entry that is durable on the others, but not on its own disk.
#[test]
fn a_slow_disk_answers_after_other_things_have_happened() {
    let searched = |slow_disks| {
        let seen = Arc::new(Mutex::new(false));
        let watched = Arc::clone(&seen);
        let watch = Possibility::new("watch", 1, move |cluster, _| {
            let leader = &cluster.servers()[0];
            let (shown, disk) = leader.observation.zip(leader.durable()).expect("it runs");
            *watched.lock().expect("no thread has panicked") |= disk.last().index < shown.commit;
            Vec::new()
        });
        let options = vec![Possibility::ask("put", 1, ClientId(1), put), watch];
        let scope = Scope { options, slow_disks, in_order: true, ..Scope::default() };
        let searched = search(led, scope, |_| ControlFlow::Continue(())).expect("it can be searched");
        assert!(matches!(searched.ending, Ending::Complete), "{:?}", searched.ending);
        assert!(searched.unrecognised.is_none(), "{:?}", searched.unrecognised);
        let seen = *seen.lock().expect("no thread has panicked");
        (searched.states, seen)
    };
    let [none, one, two] = [0, 1, 2].map(searched);
    assert!(!none.1 && one.1 && two.1);
    assert!(none.0 * 2 < one.0 && one.0 * 2 < two.0, "{none:?}, {one:?}, {two:?}");
}

#[test]
fn a_state_covers_those_with_fewer_messages() {
    let state = |messages: &[u64]| State { rest: 7, messages: messages.to_vec() };
    let covers = |one: &[u64], other: &[u64]| state(one).covers(&state(other));
    assert!(covers(&[], &[]) && covers(&[1, 2, 2, 5], &[2, 5]) && covers(&[1, 2, 2], &[2, 2]));
    assert!(!covers(&[1, 2], &[2, 2]) && !covers(&[1, 3], &[2]) && !covers(&[], &[1]));
    assert!(!state(&[1]).covers(&State { rest: 8, messages: Vec::new() }));
}
