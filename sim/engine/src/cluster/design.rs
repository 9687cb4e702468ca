//! Finds out whether an implementation has a feature, when a rule that depends on one is broken.
//!
//! Most implementations never break such a rule, so the [trial](super::trial) only runs on demand, and once for each
//! implementation and choice of its own settings. It has a thread of its own, since the state of the run that waits for it is local to its thread.
//!
//! Invariant: the answer does not depend on the options or the seed of the run that asks first.

use std::{
    sync::{Arc, Mutex, OnceLock, PoisonError, Weak},
    thread,
};

use wavetank_process::{Settings, waiting};

use super::{ClusterOptions, Subject, implementation::Implementation};
use crate::{
    checking::design::{Design, Feature},
    environment::client::{MakeRecorder, has_reads},
};

/// As much as the main thread has.
const STACK_BYTES: usize = 8 << 20;

/// The trial of one feature.
struct Tried {
    program: Weak<dyn Implementation>,
    settings: Settings,
    feature: Feature,
    result: Arc<OnceLock<Option<bool>>>,
}

static TRIED: Mutex<Vec<Tried>> = Mutex::new(Vec::new());

impl Subject<'_> {
    /// Whether a trial with the default settings shows a feature. It runs once for each implementation, so this is cheap to repeat.
    pub fn has(&self, feature: Feature) -> Option<bool> {
        self.design(Settings::new())(feature)
    }

    /// A feature is only known to be present or missing if all implementations and their versions agree.
    pub(super) fn design(&self, settings: Settings) -> Design {
        let programs = self.programs.to_vec();
        let recorder = self.recorder.factory();
        let can_read = has_reads(&*self.recorder);
        Arc::new(move |feature| {
            // Clients that cannot read show no lease, but those of another test may.
            let recorder = recorder.as_ref().filter(|_| can_read || feature != Feature::Leases)?;
            agreed(programs.iter().map(|program| has(program, &settings, feature, recorder)))
        })
    }
}

fn agreed(mut answers: impl Iterator<Item = Option<bool>>) -> Option<bool> {
    let first = answers.next()??;
    answers.all(|other| other == Some(first)).then_some(first)
}

fn has(
    program: &Arc<dyn Implementation>,
    settings: &Settings,
    feature: Feature,
    recorder: &MakeRecorder,
) -> Option<bool> {
    let of_version = |version: Arc<dyn Implementation>| {
        let subject = Subject { programs: &[version], recorder: recorder(), checks: Vec::new() };
        feature.is_in(subject, &ClusterOptions { settings: settings.clone(), ..ClusterOptions::default() })
    };
    let of_all_versions = || match Vec::from_iter((1..).map_while(|number| program.version(number))) {
        versions if versions.is_empty() => of_version(Arc::clone(program)),
        versions => agreed(versions.into_iter().map(of_version)),
    };
    let on_own_thread = || {
        thread::scope(|scope| {
            let trial = thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, of_all_versions);
            let result = trial.expect("a thread for the trial of a feature").join();
            result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
        })
    };
    let result = result_of(program, settings, feature);
    waiting::unwatched(|| *result.get_or_init(on_own_thread))
}

/// The place for the result of a trial, which all runs share.
fn result_of(
    program: &Arc<dyn Implementation>,
    settings: &Settings,
    feature: Feature,
) -> Arc<OnceLock<Option<bool>>> {
    let mut all = TRIED.lock().unwrap_or_else(PoisonError::into_inner);
    all.retain(|tried| 0 < tried.program.strong_count());
    let program = Arc::downgrade(program);
    let is_same = |tried: &&Tried| {
        tried.feature == feature && tried.program.ptr_eq(&program) && tried.settings == *settings
    };
    if let Some(tried) = all.iter().find(is_same) {
        return Arc::clone(&tried.result);
    }
    let result = Arc::default();
    all.push(Tried { program, settings: settings.clone(), feature, result: Arc::clone(&result) });
    result
}
