//! Names that the documentation no longer shows, and types that must not grow.
//! Users' programs contain them, so this has to compile.

#![expect(unused_imports, reason = "that they exist is all that counts")]

// Names of the first release.
use wavetank::{
    chance, command,
    harness::{Harness, Short},
    mistake, page, program, saved,
    scenario::{self, Call, Cluster as ClusterOfAScenario, Party, play_claiming},
    storm, tank,
};
use wavetank_driver::network::caller;
use wavetank_process::{Boot, Chance, Input, Output, Persist, Recovered, Semantics, message::words};
use wavetank_sim::{
    action::DiskAsked,
    checks::{Breach, Fact, Watched},
    cluster::story::{Line, lines},
    disk::{Damage, DiskFault, DiskOperation, FailedSyncs, SectorDisk},
    exhaustive::{self, interchangeable},
    explore::{self, explore_program},
    model::FaultModel,
    program::{Program, UnknownProgram},
    run::{CALM_LIMIT, Run, SHORT_CALM, judge_history},
    shrink::first_smaller,
    story::promise,
    swarm::RunOptions,
    tank::{Entry, Post, Tank, TankOptions, program as programs_of_a_tank},
};

// Modules that are now below `wavetank::sim` and `wavetank::process`.
use wavetank::{
    action as _, audit as _, choices as _, clock as _, cluster as _, disk as _, event as _, exhaustive as _,
    explain as _, explore as _, fault_injector as _, invariants as _, logging as _, members as _,
    network as _, run as _, shrink as _, stopwatch as _, story as _, swarm as _, time as _,
};

// Types that are now also at the root.
use wavetank::{
    checks::Check,
    client::{KvWorkload, Workload},
    harness::{Failure, TestCluster},
    swarm::{Amount, FaultModel as ModelOfSwarm},
};

// These come from `wavetank-sim`, and `api` does not see what a package exports of another one.
use wavetank::scenario::{
    Change, ClientName, ClientOperation, Condition, EndpointName, Kind, Messages, RoleName, ScenarioCluster,
    Server, Step, TransitionName,
};

/// A program of the second release takes the operation out of an output.
#[test]
fn operations_on_files_keep_their_old_names() {
    use wavetank_process::fs::simulated::disk::{FileId, Name, Names, Naming, Operation};
    let _ = |output| match output {
        Output::File(Operation::Name(naming)) => Some::<Naming>(naming),
        _ => None,
    };
    let _ = (Names::default(), FileId::default(), Name::new());
}

// Methods of the first release.
#[test]
fn methods_keep_their_old_names() {
    let _ = (Tank::cluster, Run::tank, storm::Storm::calm, RunOptions::draw, RunOptions::draw_from);
    let _ = (FaultModel::calm, Harness::program);
    let _ = |tank: &Tank| tank.begun_files(0).count();
    let _ = |disk: &SectorDisk| disk.begun_files().count();
    let _ = scenario::Found::tell;
    let _ = |scope: exhaustive::Scope| scope.interchangeable;
    let _ = |semantics: Semantics| semantics.ids_are_names;
}

/// Users match these types without a wildcard: no field and no variant may be added.
#[test]
fn some_types_never_grow() {
    let _ = |Boot { program: _, id: _, voters: _, learners: _, incarnation: _, seed: _, options: _ }| {};
    let _ = |Recovered { hard_state: _, commit: _, snapshot: _, log: _ }| {};
    let _ = |Persist { hard_state: _, commit: _, snapshot: _, entries: _ }| {};
    let _ = |Entry { event: _, clock: _, action: _, choices: _ }| {};
    let _ = |explore::Outcome { seed: _, verdict: _, hash: _, events: _ }| {};
    let _ = |scenario::Outcome { verdict: _, passed_over: _, trace: _, events: _, hash: _ }| {};
    let _ = |input| match input {
        Input::Start | Input::Timer | Input::Control(_) => {}
        Input::Message { from: _, bytes: _ } | Input::Disk { id: _, result: _ } => {}
        Input::Request { id: _, bytes: _ } => {}
    };
    let _ = |output| match output {
        Output::Send { to: _, bytes: _ } | Output::Disk { id: _, request: _ } | Output::File(_) => {}
        Output::Reply { id: _, outcome: _ } | Output::ControlRefused { reason: _ } => {}
        Output::MessageRefused { from: _, reason: _, is_impossible: _ } => {}
        Output::Reached { branch: _ } | Output::Halt { reason: _ } => {}
    };
    let _ = |fact: Fact<'_>| match fact {
        Fact::Observed { before: _, now: _ } | Fact::Recovered { now: _, log: _ } => {}
        Fact::Received { from: _, message: _ } | Fact::Sent { to: _, message: _ } => {}
        Fact::Wrote { kept: _ } | Fact::Persisted | Fact::Crashed => {}
    };
}
