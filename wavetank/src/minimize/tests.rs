//! A failing run becomes a scenario that fails in the same way, and names the faults that it needs.

use std::{ops::ControlFlow, sync::Arc};

use wavetank_process::{Boot, Description, Process, Role};
use wavetank_sim::{
    checking::checks::{Check, Fact, Finding, ObservedServer},
    cluster::{
        Keep, Subject,
        implementation::{Audit, Implementation},
    },
    environment::{
        choices::{Choices, Random},
        time::Span,
    },
    failure::shrink::{Shrunk, Work},
    limits::cutoff::Cutoff,
    random::{
        fault_injector::Budget,
        run::{Inconclusive, Verdict},
        swarm::RunOptions,
    },
    script::{ScenarioCluster, Step},
};

use super::*;
use crate::{
    files::scenario::{Scenario, parse},
    play::{Outcome, Skipping, play, play_to_report},
};

/// Objects to a second leader if the first still leads, or if a server has been restarted.
#[derive(Default)]
struct FaultsDecide {
    restarts: usize,
}

impl Check for FaultsDecide {
    fn name(&self) -> &'static str {
        "FaultsDecide"
    }

    fn check(&mut self, fact: &Fact<'_>, position: usize, cluster: &[ObservedServer]) -> Finding {
        let leads = |seen: &ObservedServer| seen.observation.is_some_and(|now| now.role == Role::Leader);
        match fact {
            Fact::Recovered { now, .. } => self.restarts += usize::from(0 < now.term.0),
            Fact::Observed { now, .. } if now.role == Role::Leader && 1 < now.term.0 => {
                let others = cluster.iter().enumerate().filter(|(place, _)| *place != position);
                if 0 < self.restarts || others.map(|(_, seen)| seen).any(leads) {
                    return Finding::violated("a second leader".to_owned());
                }
            }
            _ => (),
        }
        Finding::Holds
    }
}

fn with_faults_decide(programs: &[Arc<dyn Implementation>]) -> Subject<'_> {
    let checks = vec![Box::<FaultsDecide>::default() as Box<dyn Check>];
    Subject { checks, ..Subject::new(programs) }
}

/// A scenario with these steps after the election of n1.
fn scenario(script: &str) -> Scenario {
    let cluster = "pre_vote: false, check_quorum: false, heartbeat_ticks: 8";
    let text = format!(
        "Scenario(story: \"s\", cluster: ({cluster}), script: [campaign(n1), settle, expect(leader(n1)), {script}, campaign(n2), settle])"
    );
    parse("s.ron", &text).unwrap_or_else(|mistake| panic!("{mistake}"))
}

#[test]
fn a_report_names_the_faults_without_which_a_run_does_not_fail() {
    let core = [wavetank_built_in::reference()];
    let subject = || with_faults_decide(&core);
    for (script, needed) in [
        ("crash(n3), restart(n3)", &["n3 crashes"][..]),
        ("pause(n3), resume(n3), crash(n3), restart(n3)", &["n3 crashes"]),
        ("together([crash(n3), put(to: n1, key: \"x\", value: \"1\")]), restart(n3)", &["n3 crashes"]),
        ("partition([[n1], [n2, n3]])", &["a partition separates n1 from n2 and n3"]),
        ("campaign(n2), settle_among([n2, n3])", &["for a while, only n2 and n3 exchange messages"]),
        // Each of them is enough.
        ("crash(n3), restart(n3), crash(n2), restart(n2)", &["n3 crashes, or n2 crashes"]),
    ] {
        let scenario = scenario(script);
        let Outcome { verdict: Ok(Verdict::Fail(violation)), trace, events, .. } = play(&scenario, subject())
        else {
            panic!("{script} does not fail");
        };
        let cluster = scenario.cluster().cluster_options();
        let options = RunOptions { programs: Vec::new(), cluster, faults: Budget::default() };
        let shrunk = Shrunk { options, done: Vec::new(), runs: 0, is_minimal: true };
        let found = Found { shrunk, scenario: Some(scenario), runs: 0, ended_early: false };
        let account = Account::of(violation, trace, events);
        assert_eq!(found.needed_faults(&account, subject, || ControlFlow::Continue(())), needed, "{script}");
        assert!(found.needed_faults(&account, subject, || ControlFlow::Break(())).is_empty(), "{script}");
    }
}

/// Otherwise a scenario that was found would be played in another cluster.
#[test]
fn a_scenario_keeps_all_settings_of_its_cluster() {
    let core = wavetank_built_in::reference();
    for seed in 0..200 {
        let options = RunOptions::choose(&*core, &mut Choices::new(Random::new(seed)));
        // A scenario has at most 9 servers.
        let cluster = ScenarioCluster { spares: 0, ..ScenarioCluster::of(&options.cluster) };
        let script = Script { cluster: cluster.clone(), steps: vec![Step::Settle] };
        let written = text::scenario("s", None, "Votes", &script, 1);
        let played = written.map(|written| written.cluster().cluster_options());
        assert_eq!(played, Some(cluster.cluster_options()), "seed {seed}");
    }
}

#[test]
fn a_kept_scenario_passes_if_its_last_election_is_lost_without_the_bug() {
    let core = [wavetank_built_in::reference()];
    let may_lose = |steps: &str| {
        let text = format!("Scenario(story: \"s\", breaks: ElectionQuorum, script: [{steps}])");
        let scenario = parse("s.ron", &text).unwrap_or_else(|mistake| panic!("{mistake}"));
        let steps = scenario.possible_for(Subject::new(&core)).whole_script().steps;
        steps.iter().any(|step| matches!(step, Step::Elect { even_if_refused: true, .. }))
    };
    assert!(may_lose("settle, elect(server: n1)"));
    assert!(!may_lose("elect(server: n1), settle"));
}

/// Without a quorum, no Raft recovers. What clients saw before that still counts.
#[test]
fn a_cluster_whose_disks_have_lost_the_quorum_is_not_judged() {
    let core = [wavetank_built_in::reference()];
    let lose = |server: &str| format!("rot({server}, bit(550)), crash({server}), restart({server})");
    let script = |lost: &str| {
        let text = format!(
            "Scenario(story: \"s\", script: [campaign(n1), settle, put(to: n1, key: \"x\", value: \"1\"), settle, {lost}, recover])"
        );
        let scenario = parse("s.ron", &text).unwrap_or_else(|mistake| panic!("{mistake}"));
        play(&scenario, Subject::new(&core)).verdict.unwrap_or_else(|mistake| panic!("{mistake}"))
    };
    assert_eq!(script(&lose("n2")), Verdict::Pass);
    let reason =
        "there is no quorum without n2 n3 (permanently lost, or halted by a disk failure)".to_owned();
    assert_eq!(
        script(&format!("{}, {}", lose("n2"), lose("n3"))),
        Verdict::Inconclusive(Inconclusive::NoQuorum.because(reason))
    );
}

/// The reference Raft under a name with a slash.
struct Forked(Arc<dyn Implementation>);

impl Implementation for Forked {
    fn name(&self) -> &str {
        "tikv/raft"
    }

    fn boot(&self, boot: Boot, tick: Span) -> Box<dyn Process> {
        self.0.boot(boot, tick)
    }

    fn describe(&self, bytes: &[u8]) -> Option<Description> {
        self.0.describe(bytes)
    }

    fn render(&self, bytes: &[u8]) -> String {
        self.0.render(bytes)
    }

    fn audit(&self) -> Audit {
        self.0.audit()
    }
}

#[test]
fn a_slash_in_the_name_of_an_adapter_does_not_make_it_a_program() {
    let forked: [Arc<dyn Implementation>; 1] = [Arc::new(Forked(wavetank_built_in::reference()))];
    let subject = || with_faults_decide(&forked);
    let scenario = scenario("crash(n3), restart(n3)");
    let keep = Keep { recording: true, ..Keep::default() };
    let (whole, _) = play_to_report(&scenario, subject(), keep.into(), Skipping::Impossible).unwrap();
    let Verdict::Fail(violation) = &whole.verdict else { panic!("{}", whole.verdict) };
    let options = scenario.run_options(vec![forked[0].name().to_owned()]);
    let recording = &whole.recording;
    let reference = &wavetank_built_in::reference();
    let run =
        FailingRun { reference, options: &options, subject: &subject, violation, recording, script: None };
    // With so few runs, the settings stay as they are.
    let shrunk_failure = minimize(&run, &Limit::until(Work::Runs(3), &Cutoff::NEVER), &mut |_| ()).unwrap();
    let settings = shrunk_failure.found.settings().unwrap();
    assert!(settings.contains("pre_vote: false"), "{settings}");
}

#[test]
fn a_longer_time_is_suggested_even_after_the_longest() {
    assert_eq!(Effort::For(Duration::MAX).longer(), Duration::MAX);
}
