//! The runs of a service are deep, their faults are aimed, and their reports name causes.

use planted::black_box::{self, Bug};
use wavetank::{Amount, FaultModel, implementation::Upgrade};
use wavetank_sim::{
    action::Action,
    choices::{Choices, Random},
    event::{Event, Message, UNDONE, What},
    implementation,
    network::Endpoint,
    run::{self, Keep, Report, Subject, Verdict},
    story,
    swarm::RunOptions,
};

fn traced(bugs: &[Bug], model: &FaultModel, seed: u64) -> Report {
    let programs = [black_box::with(bugs)];
    let options = RunOptions::choose_from(model, &*programs[0], &mut Choices::new(Random::new(seed)));
    run::run(&options, Subject::new(&programs), seed, Keep { trace: true, ..Keep::default() })
}

fn actions(trace: &[Event]) -> impl Iterator<Item = (&Event, &Action)> {
    trace.iter().filter_map(|event| match &event.what {
        What::Done { action, .. } => Some((event, action)),
        _ => None,
    })
}

#[test]
fn most_faults_wait_for_a_service_that_starts_slowly() {
    const START_TIMEOUTS: u64 = 15;
    let model = FaultModel { partitions: Amount::exactly(6), ..FaultModel::without_faults() };
    let waits = |seed: &u64| {
        let trace = traced(&[Bug::StartsSlowly(START_TIMEOUTS)], &model, *seed).trace;
        let start = Event::backdrop(&trace).unwrap().election_timeout * START_TIMEOUTS;
        start.0 < actions(&trace).next().unwrap().0.time.0
    };
    let waiting = (0..24).filter(waits).count();
    assert!((16..24).contains(&waiting), "{waiting} of 24");
}

#[test]
fn aimed_faults_take_effect_and_a_correct_service_survives_them() {
    let model = FaultModel {
        partitions: Amount::Within(0..=1),
        pauses: Amount::exactly(2),
        holds: Amount::exactly(1),
        short_terms: Amount::exactly(1),
        lost_servers: Amount::exactly(1),
        ..FaultModel::without_faults()
    };
    let reports = [0, 1, 2, 3].map(|seed| traced(&[], &model, seed));
    assert!(reports.iter().all(|report| report.verdict == Verdict::Pass));
    for Report { trace, .. } in &reports {
        let Some((_, loss)) = actions(trace).find(|(_, it)| matches!(it, Action::Abandon(_))) else {
            continue;
        };
        let lost = loss.servers()[0].into();
        // The clients of the recovery phase come after at most three ordinary ones and that of the injector.
        let is_probe =
            |it: &Message| it.to == lost && matches!(it.from, Endpoint::Client(client) if 4 < client.0);
        assert!(
            !trace.iter().any(|event| matches!(&event.what, What::Lost { message, .. } if is_probe(message)))
        );
    }
    for fault in ["pause", "hold", "short_term", "lost_server"] {
        let effective: u64 = reports.iter().map(|report| report.faults[fault].effective).sum();
        assert!(2 <= effective, "{fault} took effect {effective} times");
    }
}

#[test]
fn aimed_faults_use_no_fault_that_is_turned_off() {
    let model = FaultModel::default().without(&["power_loss", "partition", "one_way_cut"].map(str::to_owned));
    for seed in 0..8 {
        let trace = traced(&[], &model, seed).trace;
        let forbidden =
            actions(&trace).find(|(_, it)| matches!(it, Action::LosePower { .. } | Action::Cut { .. }));
        assert_eq!(forbidden, None);
    }
}

#[test]
fn a_report_names_the_file_that_a_power_loss_has_damaged() {
    let model = FaultModel { power_losses: Amount::exactly(4), ..FaultModel::without_faults() };
    let mut reports = (0..8).map(|seed| traced(&[Bug::UnsyncedIdentity], &model, seed));
    let Report { verdict, trace, .. } = reports.find(|report| report.verdict != Verdict::Pass).unwrap();
    let Verdict::Fail(violation) = verdict else { panic!("{verdict}") };
    let mut shown = story::for_report(&violation, &trace).into_iter().filter_map(|(_, line)| line.event);
    assert!(shown.any(
        |event| matches!(&event.what, What::File { operation: UNDONE, file, .. } if file == "identity")
    ));
}

#[test]
fn the_server_that_differs_from_the_majority_is_blamed() {
    let model = FaultModel { crashes: Amount::exactly(1), ..FaultModel::without_faults() };
    let blamed_victim = |seed| {
        let Report { verdict, trace, .. } = traced(&[Bug::StateHasRestarts], &model, seed);
        let victims = actions(&trace).next()?.1.servers();
        verdict.violation()?.about.servers.iter().eq(&victims).then_some(victims)
    };
    // Blaming a fixed server would be right for only one victim.
    let mut victims = (0..200).filter_map(blamed_victim);
    let first = victims.next().unwrap();
    assert!(victims.any(|victim| victim != first));
}

#[test]
fn damage_reaches_one_of_three_servers_and_only_if_it_is_declared() {
    let model = FaultModel { rotten_disks: Amount::exactly(4), ..FaultModel::without_faults() };
    let damaged = |bugs, seed| {
        let trace = traced(bugs, &model, seed).trace;
        let damages = actions(&trace).filter(|(_, action)| matches!(action, Action::Damage { .. }));
        damages.flat_map(|(_, action)| action.servers()).collect::<std::collections::BTreeSet<_>>().len()
    };
    assert_eq!([0, 1, 2].map(|seed| damaged(&[Bug::ClaimsLostDisks], seed)), [1; 3]);
    assert_eq!(damaged(&[], 0), 0);
}

#[test]
fn a_panic_after_sigterm_is_not_excused() {
    let model = FaultModel { stops: Amount::exactly(4), ..FaultModel::without_faults() };
    let verdict = traced(&[Bug::PanicsAtShutdown], &model, 0).verdict;
    assert!(
        matches!(&verdict, Verdict::Fail(it) if it.message.contains("the shutdown has failed")),
        "{verdict:?}"
    );
}

#[test]
fn an_upgrade_is_turned_off_by_its_own_name_and_not_with_stops() {
    let programs = [implementation::upgrade(black_box::with(&[]), black_box::with(&[]), Upgrade::OneWay)];
    let upgrades = |without: &[&str]| {
        let model =
            FaultModel::without_faults().without(&Vec::from_iter(without.iter().map(|it| it.to_string())));
        let model = FaultModel { storm_events: Amount::exactly(8_000), ..model };
        let options = RunOptions::choose_from(&model, &*programs[0], &mut Choices::new(Random::new(0)));
        let Report { trace, .. } =
            run::run(&options, Subject::new(&programs), 0, Keep { trace: true, ..Keep::default() });
        actions(&trace).filter(|(_, action)| matches!(action, Action::ChangeVersion { .. })).count()
    };
    assert_eq!(upgrades(&["stop"]), 3);
    assert_eq!(upgrades(&["stop", "upgrade"]), 0);
}

#[test]
fn a_trace_counts_bytes_and_undone_renames_apart() {
    let model = FaultModel { power_losses: Amount::exactly(4), ..FaultModel::without_faults() };
    let events = (0..8).flat_map(|seed| traced(&[Bug::UnsyncedIdentity], &model, seed).trace);
    let lines = Vec::from_iter(events.map(|event| event.what.to_string()));
    assert!(lines.iter().any(|line| line.contains("unsynced directory change")));
}
