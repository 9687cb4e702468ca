//! A script by hand goes exactly as the run. Otherwise a run that fails might have no scenario.

use wavetank_engine::{
    cluster::Cluster,
    environment::choices::{Choices, Random},
};
use wavetank_process::{
    Control,
    raft_core::{ConfChange, MemberChange, Transition},
};
use wavetank_runs::{
    random::{run, swarm::RunOptions},
    script::{Change, Scene, TransitionName},
};

use super::*;
use crate::failure::shrink::steps::order;

/// The same entry with its change of members as a step says it: in the order of the step, each server once.
fn as_scripted(cluster: &Cluster, entry: &Entry) -> Entry {
    let Action::Order { server, control } = &entry.action else { return entry.clone() };
    let action = order(*server, control).map(|step| Scene::of(cluster).action(&step).unwrap());
    Entry { action: action.unwrap_or_else(|| entry.action.clone()), ..entry.clone() }
}

#[test]
fn a_manually_scheduled_script_replays_the_run_exactly() {
    let core = [wavetank_built_in::reference()];
    let subject = || Subject::new(&core);
    let keep = Keep { recording: true, ..Keep::default() };
    let mut skipped = Vec::new();
    for seed in 0..40 {
        let options = RunOptions::choose(&*core[0], &mut Choices::new(Random::new(seed)));
        let done = run::run(&options, subject(), seed, keep).recording;
        let recovery = done.iter().position(|entry| entry.action == Action::StopClients);
        let done = &done[..recovery.unwrap_or(done.len())];
        let mut run = Player::for_recording(&options.cluster, subject(), Keep::default()).into_cluster();
        // If a run names a server twice in a change of members, it may go on otherwise.
        if done.iter().any(|entry| run.play(&as_scripted(&run, entry)).is_err()) {
            skipped.push(seed);
            continue;
        }
        let Script { cluster, steps } = transcript(&options.cluster, done, subject(), false);
        let mut player = Player::new(&cluster, &[], subject(), Keep::default());
        assert!(steps.iter().all(|step| player.take(step).is_ok()), "seed {seed}");
        let states = |cluster: &Cluster| {
            let servers = cluster.servers().iter();
            servers
                .map(|server| (server.observation, cluster.open_requests(server.id).len()))
                .collect::<Vec<_>>()
        };
        assert_eq!(states(player.cluster()), states(&run), "seed {seed}");
    }
    assert!(skipped.len() < 10, "too many seeds were not compared: {skipped:?}");
}

#[test]
fn a_change_without_an_equivalent_step_keeps_its_joint_configuration() {
    let [n1, n2] = [1, 2].map(|number| NodeId::new(number).unwrap());
    for (first, transition, expected) in [
        (MemberChange::Remove(n2), Transition::Automatic, TransitionName::Implicit),
        (MemberChange::Update(n1), Transition::JointExplicit, TransitionName::Explicit),
    ] {
        let changes = vec![first, MemberChange::AddLearner(n2)];
        let step = order(n1, &Control::Change(ConfChange { changes, transition, ..ConfChange::default() }));
        let Some(Step::Change(Change { learn, remove, transition, .. })) = step else { panic!("{step:?}") };
        assert_eq!((learn, remove, transition), (vec![Server::from(n2)], vec![], expected));
    }
}
