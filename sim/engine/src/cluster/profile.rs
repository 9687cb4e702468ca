//! What [trials](super::trial) have shown of an implementation: the features that it has, lacks or ignores.
//!
//! The exam, random runs, the checks and all other jobs ask a [`Profile`], so they agree. Most jobs need few of the
//! answers, so each trial runs on demand. Its result is kept for as long as the implementation exists.
//!
//! A profile is about one value of each of the implementation's own settings. [`Profile::scope`] asks about all values.
//!
//! Invariant: an answer does not depend on the job or the run that asks first. So the result of a trial that was cut
//! off is not kept.

mod scope;

use std::{
    fmt, slice,
    sync::{Arc, Mutex, OnceLock, PoisonError, Weak},
    thread,
};

use wavetank_process::{Description, RaftOption, Settings, waiting};

use super::{
    ClusterOptions, Subject,
    implementation::Implementation,
    trial::{self, PreVotes, ReportedState},
};
use crate::{
    checking::design::{Design, Feature},
    environment::{client::MakeRecorder, network::Endpoint},
    limits::cutoff,
};
pub use scope::{Scope, describe};

/// As much as the main thread has.
const STACK_BYTES: usize = 8 << 20;

/// The version with which the servers of an upgrade start.
const FIRST_VERSION: u64 = 1;

/// The features of an implementation, with one value of each of its settings. It is cheap to create.
#[derive(Clone)]
pub struct Profile {
    program: Arc<dyn Implementation>,
    recorder: MakeRecorder,
    conditions: Conditions,
    results: Arc<Results>,
}

/// All that the result of a trial depends on, besides the implementation.
#[derive(Clone, PartialEq)]
struct Conditions {
    version: u64,
    workload: &'static str,
    /// Its settings have only the values that differ from the defaults.
    cluster: ClusterOptions,
}

/// The results of the trials that have run.
#[derive(Default)]
struct Results {
    has: Memo<Feature, OnceLock<Option<bool>>>,
    ignores: Memo<Feature, OnceLock<bool>>,
    pre_votes: OnceLock<Option<PreVotes>>,
    reported_state: OnceLock<Option<ReportedState>>,
    first_messages: OnceLock<Option<Vec<(Endpoint, Description)>>>,
}

impl Profile {
    /// Returns the profile in a cluster with the settings, the timeouts and the disks of `like`.
    pub fn new(program: &Arc<dyn Implementation>, recorder: &MakeRecorder, like: ClusterOptions) -> Self {
        let conditions =
            Conditions { version: FIRST_VERSION, workload: recorder().workload(), cluster: like };
        Self::under(program, recorder, conditions)
    }

    fn under(program: &Arc<dyn Implementation>, recorder: &MakeRecorder, mut conditions: Conditions) -> Self {
        let declared = program.declaration();
        let defaults = declared.settings_with(&Settings::new());
        let cluster = &mut conditions.cluster;
        cluster.voters = declared.setup.nearest_size(ClusterOptions::default().voters);
        cluster.settings = declared.settings_with(&cluster.settings);
        cluster.settings.retain(|name, value| defaults[name] != *value);
        let results = results_of(program, &conditions);
        Self { program: Arc::clone(program), recorder: Arc::clone(recorder), conditions, results }
    }

    fn changed(&self, change: impl FnOnce(&mut Conditions)) -> Self {
        let mut conditions = self.conditions.clone();
        change(&mut conditions);
        Self::under(&self.program, &self.recorder, conditions)
    }

    /// Returns the profile with these values. The other settings have their defaults.
    #[must_use]
    pub fn with_settings(&self, settings: &Settings) -> Self {
        self.changed(|conditions| conditions.cluster.settings.clone_from(settings))
    }

    /// Returns the profile in a cluster in which [`pre_vote`](wavetank_process::RaftOptions::pre_vote) has this value.
    #[must_use]
    pub fn with_pre_vote(&self, is_on: bool) -> Self {
        self.changed(|conditions| conditions.cluster.raft.pre_vote = is_on)
    }

    /// Whether the implementation has a feature. `None` if its cluster does not work well enough to tell.
    pub fn has(&self, feature: Feature) -> Option<bool> {
        self.result(&self.results.has.get(feature), |subject, like| feature.is_in(subject, like))
    }

    /// Whether the implementation has declared that it lacks a feature, or a trial shows that.
    pub fn lacks(&self, feature: Feature) -> bool {
        self.is_declared_absent(feature) || self.has(feature) == Some(false)
    }

    /// Whether the implementation accepts the [requests](Feature::REQUESTED) for a feature again and again, without
    /// any effect.
    pub fn ignores(&self, feature: Feature) -> bool {
        let is_offered = Feature::REQUESTED.contains(&feature) && !self.is_declared_absent(feature);
        is_offered
            && self.result(&self.results.ignores.get(feature), |subject, like| {
                feature.is_ignored_by(subject, like)
            })
    }

    /// Whether the implementation fails to follow a cluster that turns this option on, or off.
    pub fn disregards(&self, option: RaftOption, is_on: bool) -> bool {
        match option {
            RaftOption::PreVote => {
                let profile = self.with_pre_vote(is_on);
                // Some implementations give their pre-votes no name, and others send them only after a leader's silence.
                let Some(has_named) = profile.has(Feature::PreVotes) else { return false };
                let holds_pre_votes = has_named || profile.pre_votes().is_some();
                holds_pre_votes != is_on
            }
            RaftOption::CheckQuorum => {
                let profile = self.changed(|conditions| conditions.cluster.raft.check_quorum = is_on);
                let parts = [Feature::CheckQuorum, Feature::LeaderStickiness];
                parts.into_iter().any(|part| profile.has(part) == Some(!is_on))
            }
            RaftOption::MaxMessageBytes => is_on && self.lacks(Feature::SmallBatches),
            _ => false,
        }
    }

    /// How the implementation reports its pre-votes. `None` if it holds none.
    pub fn pre_votes(&self) -> Option<PreVotes> {
        self.result(&self.results.pre_votes, PreVotes::find)
    }

    /// What the implementation reports of its state machine. `None` if the cluster does not work well enough to tell.
    pub fn reported_state(&self) -> Option<ReportedState> {
        self.result(&self.results.reported_state, ReportedState::find)
    }

    /// The messages that elect a leader and commit an entry, each with its sender. `None` if the cluster does not get
    /// that far.
    pub fn first_messages(&self) -> Option<Vec<(Endpoint, Description)>> {
        self.result(&self.results.first_messages, trial::first_messages)
    }

    fn is_declared_absent(&self, feature: Feature) -> bool {
        feature == Feature::MembershipChanges && !self.program.declaration().members_change
    }

    /// Returns the result of a trial, which runs on this thread if it has not run yet.
    fn result<T: Clone>(
        &self,
        kept: &OnceLock<T>,
        trial: impl FnOnce(Subject<'_>, &ClusterOptions) -> T,
    ) -> T {
        if let Some(result) = kept.get() {
            return result.clone();
        }
        // A lock around the trial could deadlock, since a waiting thread of the pool may take up other work.
        let result = self.run(trial);
        if cutoff::has_come() { result } else { kept.get_or_init(|| result).clone() }
    }

    fn run<T>(&self, trial: impl FnOnce(Subject<'_>, &ClusterOptions) -> T) -> T {
        let Conditions { version, cluster, .. } = &self.conditions;
        let later_version = self.program.version(*version).filter(|_| FIRST_VERSION < *version);
        let program = later_version.as_ref().unwrap_or(&self.program);
        // A later version may have other defaults.
        let settings = self.program.declaration().settings_with(&cluster.settings);
        let subject = Subject::of(slice::from_ref(program), &self.recorder, &[]);
        trial(subject, &ClusterOptions { settings, ..cluster.clone() })
    }

    /// Like [`has`](Self::has), while a run waits for the answer. The state of that run is local to its thread, so the
    /// trial gets another one.
    fn has_during_run(&self, feature: Feature) -> Option<bool> {
        let trial = || self.run(|subject, like| feature.is_in(subject, like));
        let on_own_thread = || {
            thread::scope(|scope| {
                let trial = thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, trial);
                let result = trial.expect("a thread for the trial of a feature").join();
                result.unwrap_or_else(|panic| std::panic::resume_unwind(panic))
            })
        };
        let kept = self.results.has.get(feature);
        waiting::unwatched(|| *kept.get_or_init(on_own_thread))
    }

    /// This profile, and that of each later version of an upgrade.
    fn versions(self) -> Vec<Self> {
        let later = (FIRST_VERSION + 1..).take_while(|version| self.program.version(*version).is_some());
        let later = Vec::from_iter(later.map(|version| self.changed(|it| it.version = version)));
        [self].into_iter().chain(later).collect()
    }
}

impl fmt::Debug for Profile {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut fields = f.debug_struct("Profile");
        fields.field("program", &self.program.name()).field("settings", &self.conditions.cluster.settings);
        fields.finish_non_exhaustive()
    }
}

impl Subject<'_> {
    /// Returns the profile of each implementation and each of its versions. There are none if the workload cannot be
    /// used in trials.
    pub fn profiles(&self, settings: &Settings) -> Vec<Profile> {
        profiles(self.programs, self.recorder.factory().as_ref(), settings)
    }

    /// A feature is only known to be present or missing if all implementations and their versions agree.
    pub(super) fn design(&self, settings: Settings) -> Design {
        let programs = self.programs.to_vec();
        let recorder = self.recorder.factory();
        // Most runs never ask.
        let all = OnceLock::new();
        Arc::new(move |feature| {
            let all = all.get_or_init(|| profiles(&programs, recorder.as_ref(), &settings));
            agreed(all.iter().map(|profile| profile.has_during_run(feature)))
        })
    }
}

fn profiles(
    programs: &[Arc<dyn Implementation>],
    recorder: Option<&MakeRecorder>,
    settings: &Settings,
) -> Vec<Profile> {
    let Some(recorder) = recorder else { return Vec::new() };
    let like = ClusterOptions { settings: settings.clone(), ..ClusterOptions::default() };
    programs.iter().flat_map(|program| Profile::new(program, recorder, like.clone()).versions()).collect()
}

fn agreed(mut answers: impl Iterator<Item = Option<bool>>) -> Option<bool> {
    let first = answers.next()??;
    answers.all(|other| other == Some(first)).then_some(first)
}

/// Values that threads share, each of which is created when its key is first used.
struct Memo<K, V>(Mutex<Vec<(K, Arc<V>)>>);

impl<K, V> Default for Memo<K, V> {
    fn default() -> Self {
        Self(Mutex::default())
    }
}

impl<K: PartialEq, V: Default> Memo<K, V> {
    fn get(&self, key: K) -> Arc<V> {
        let mut all = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let place = all.iter().position(|(known, _)| *known == key).unwrap_or_else(|| {
            all.push((key, Arc::default()));
            all.len() - 1
        });
        Arc::clone(&all[place].1)
    }
}

/// An implementation that has been asked about, and its results.
type Probed = (Weak<dyn Implementation>, Memo<Conditions, Results>);

fn results_of(program: &Arc<dyn Implementation>, conditions: &Conditions) -> Arc<Results> {
    static PROBED: Mutex<Vec<Probed>> = Mutex::new(Vec::new());

    let mut all = PROBED.lock().unwrap_or_else(PoisonError::into_inner);
    all.retain(|(known, _)| 0 < known.strong_count());
    let program = Arc::downgrade(program);
    let place = all.iter().position(|(known, _)| known.ptr_eq(&program)).unwrap_or_else(|| {
        all.push((program, Memo::default()));
        all.len() - 1
    });
    all[place].1.get(conditions.clone())
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use wavetank_raft_core::RaftCore;

    use super::*;
    use crate::{cluster::implementation, limits::cutoff::Cutoff};

    fn profile(program: &Arc<dyn Implementation>) -> Profile {
        Subject::new(slice::from_ref(program)).profiles(&Settings::new()).remove(0)
    }

    #[test]
    fn a_run_gets_the_result_of_an_earlier_trial() {
        let core = implementation::replica::<RaftCore>();
        profile(&core).results.has.get(Feature::Leases).set(Some(true)).unwrap();
        assert_eq!(profile(&core).has(Feature::Leases), Some(true));
        assert_eq!(Subject::new(&[core]).design(Settings::new())(Feature::Leases), Some(true));
        assert_eq!(profile(&implementation::replica::<RaftCore>()).has(Feature::Leases), Some(false));
    }

    #[test]
    fn the_result_of_a_trial_that_was_cut_off_is_not_kept() {
        let profile = profile(&implementation::replica::<RaftCore>());
        let cut_off = Cutoff::after(Duration::ZERO).enter(|| profile.has(Feature::CheckQuorum));
        assert_ne!(cut_off, Some(true));
        assert_eq!(profile.has(Feature::CheckQuorum), Some(true));
    }

    #[test]
    fn the_core_follows_each_option_in_both_directions() {
        let profile = profile(&implementation::replica::<RaftCore>());
        for option in [RaftOption::PreVote, RaftOption::CheckQuorum, RaftOption::MaxMessageBytes] {
            assert_eq!(
                [true, false].map(|is_on| profile.disregards(option, is_on)),
                [false; 2],
                "{option:?}"
            );
        }
    }
}
