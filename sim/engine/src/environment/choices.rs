//! Random decisions. All sources of nondeterminism are resolved here, such as which of two events
//! happens first, how long a message takes, and which sectors survive a crash.
//!
//! Each decision is a *choice*: a number less than some bound, requested from [`Choices`]. The
//! numbers come from a [`Source`]. [`Random`] derives them from a seed, and [`Given`] replays
//! recorded ones. A run is therefore fully determined by its configuration and its choices.
//!
//! Two rules make it possible to compare runs and to shrink a failing one:
//!
//! - **0 is the mildest** choice at every site. Nothing unusual happens in a run where every choice
//!   is 0.
//! - **Every choice has a [`Site`]**, which identifies its kind and subject. Making an extra choice
//!   at one site does not affect the choices at any other site.

use std::{
    fmt,
    hash::{Hash, Hasher},
};

use wavetank_process::Label;

use crate::environment::time::{Span, scale};

mod random;
mod given;

pub use given::Given;
pub use random::{MAPPING_VERSION, Random};

/// Identifies the kind and subject of a choice.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Site {
    /// The kind of choice.
    pub label: Label,
    /// The subject of the choice, such as a process or the two ends of a link. Unused elements are
    /// 0.
    pub subject: [u64; 2],
}

impl Site {
    /// Returns the site for a choice that applies to the whole run.
    pub const fn global(label: Label) -> Self {
        Self { label, subject: [0, 0] }
    }

    /// Returns the site for a choice that applies to one process or client.
    pub const fn of(label: Label, subject: u64) -> Self {
        Self { label, subject: [subject, 0] }
    }

    /// Whether the choice is made within a server: by its process, about the content of its disk,
    /// or about the order of inputs that wait. The actions in a recording do not determine such
    /// choices, so they are recorded as well.
    pub(crate) fn is_within(self) -> bool {
        let own = [labels::PARKED_ORDER, labels::DISK_UNSYNCED, labels::DISK_IN_FLIGHT, labels::DISK_TEAR];
        self.label < Label(256) || own.contains(&self.label)
    }
}

/// Hashes just the three numbers. The derived implementation would also hash the array's length,
/// and would hash its bytes one at a time.
impl Hash for Site {
    fn hash<H: Hasher>(&self, state: &mut H) {
        let Self { label, subject: [first, second] } = self;
        (label.0, first, second).hash(state);
    }
}

impl fmt::Display for Site {
    /// Writes the label (by name, if it belongs to the simulator) followed by the subject, as in
    /// `NET_LATENCY 1 2`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { label, subject: [first, second] } = self;
        match labels::name(*label) {
            Some(name) => write!(f, "{name} {first} {second}"),
            None => write!(f, "{} {first} {second}", label.0),
        }
    }
}

/// Declares the simulator's labels, and a table of their names.
macro_rules! labels {
    ($($(#[$doc:meta])+ $name:ident = $number:literal;)+) => {
        $($(#[$doc])+ pub const $name: Label = Label($number);)+

        /// All labels of the simulator, with their names.
        pub const ALL: &[(Label, &str)] = &[$(($name, stringify!($name))),+];
    };
}

/// The labels for the simulator's own choices. The choices that a seed produces depend on the label
/// numbers, so numbers are never reused.
pub mod labels {
    use super::Label;

    labels! {
        /// Breaks ties between events that are due at the same time.
        EVENT_TIE = 256;
        /// Selects which of a process's queued inputs is delivered first. The subject is the
        /// server.
        PARKED_ORDER = 258;

        /// Selects the latency of a message. For this label and the next five, the subject is the
        /// sender and the receiver.
        NET_LATENCY = 272;
        /// Decides whether a message takes much longer than usual.
        NET_TAIL = 273;
        /// Selects the factor by which such a message is slowed down.
        NET_TAIL_FACTOR = 274;
        /// Decides whether a message is lost.
        NET_LOSS = 275;
        /// Decides whether a message is duplicated.
        NET_DUPLICATE = 276;
        /// Selects the [priority](crate::network::Priorities) of a link or a message.
        NET_PRIORITY = 277;

        /// Selects the latency of a disk request. For this label and the next three, the subject is
        /// the server.
        DISK_LATENCY = 288;
        /// Selects what happens to an unsynced sector in a power loss.
        DISK_UNSYNCED = 289;
        /// Selects what happens to a sector that is being written when the power fails.
        DISK_IN_FLIGHT = 290;
        /// Selects the byte offset at which a sector is torn.
        DISK_TEAR = 291;

        /// Selects how long a client pauses before its next operation. For this label and the next
        /// four, the subject is the client.
        CLIENT_PAUSE = 304;
        /// Selects the server that a client sends its request to.
        CLIENT_TARGET = 305;
        /// Selects the kind of a client's next operation.
        CLIENT_OPERATION = 306;
        /// Selects the key for a client's next operation.
        CLIENT_KEY = 307;
        /// Selects the value for a client's next operation.
        CLIENT_VALUE = 308;

        /// Decides whether the first server to install a snapshot loses power.
        FAULT_SNAPSHOT = 320;
        /// Selects the event or protocol phase at which a fault is injected.
        FAULT_PLACE = 321;
        /// Selects the server that a fault affects.
        FAULT_VICTIM = 322;
        /// Selects the duration of a fault.
        FAULT_LENGTH = 323;
        /// Selects the topology of a partition.
        FAULT_PARTITION = 324;
        /// Selects which messages are held back, and whether a copy is delivered on time.
        FAULT_HOLD = 325;
        /// Selects the membership change to request, and which faults wait for a joint
        /// configuration.
        FAULT_CHANGE = 326;
        /// Selects the implementation version that a server restarts with. The subject is the
        /// server.
        FAULT_VERSION = 327;
        /// Selects which disk operation fails, and how slow a disk becomes.
        FAULT_DISK = 328;
        /// Decides whether a membership change also updates a member, and if so, which one.
        FAULT_UPDATE = 329;
        /// Selects the requests that servers receive after a fault. The subject is the fault kind.
        FAULT_REQUEST = 330;
        /// Selects the candidate and the events of each term in a run of short terms.
        FAULT_TERM = 331;
        /// Selects the file operation at which a service crashes, and its membership changes.
        FAULT_SERVICE = 337;
        /// The value of one of a service's own settings.
        SETTING = 350;
        /// Selects the server that a service loses at the end of a run.
        FINAL_LOSS = 351;
        /// Selects the places at which threads are preempted. The subject is the server.
        FAULT_PREEMPTION = 335;

        /// Selects a run's settings and fault counts, within the limits of the fault model.
        SWARM = 336;
    }

    /// Returns the name of a label, if it is one of the simulator's.
    pub fn name(label: Label) -> Option<&'static str> {
        ALL.iter().find(|(known, _)| *known == label).map(|(_, name)| *name)
    }
}

/// A source of choices.
pub trait Source {
    /// Returns the next choice at the given site, as a number less than `bound`. The bound is at
    /// least 2.
    fn decide(&mut self, site: Site, bound: u64) -> u64;
}

/// Makes the random choices for a run. See the [module documentation](self).
pub struct Choices {
    source: Box<dyn Source + Send>,
    /// The choices made [within](Site::is_within) servers, if they are recorded.
    noted: Option<Vec<u64>>,
    /// In a scenario with a timer seed: the source of the timeouts and seeds that its steps leave at 0.
    timers: Option<Box<Random>>,
}

impl Choices {
    /// Creates an instance that takes its choices from the given source.
    pub fn new(source: impl Source + Send + 'static) -> Self {
        Self { source: Box::new(source), noted: None, timers: None }
    }

    /// Creates an instance that always makes the mildest choice, 0.
    pub fn quiet() -> Self {
        Self::new(Given::default())
    }

    /// Replaces the source from now on.
    pub(crate) fn set_source(&mut self, source: impl Source + Send + 'static) {
        self.source = Box::new(source);
    }

    /// Lets this seed choose the timeouts and the seeds of servers, unless it is 0.
    pub fn seed_timers(&mut self, seed: u64) {
        self.timers = (seed != 0).then(|| Box::new(Random::new(seed)));
    }

    /// Records from now on which choices are made within servers.
    pub(crate) fn note_choices(&mut self) {
        self.noted = Some(Vec::new());
    }

    /// Takes out the choices made within servers since the last call, if they are recorded.
    pub(crate) fn take_noted(&mut self) -> Vec<u64> {
        self.noted.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Returns a number less than `bound`, where 0 is the mildest choice.
    ///
    /// # Panics
    /// Panics if `bound` is 0, or if the source returns a number that is out of range.
    pub fn choose(&mut self, site: Site, bound: u64) -> u64 {
        assert!(1 <= bound, "the choice at {site} has no options");
        if bound == 1 {
            return 0;
        }
        let mut choice = self.source.decide(site, bound);
        if let Some(timers) = &mut self.timers
            && choice == 0
            && matches!(site.label, Label::ELECTION_TIMEOUT | Label::SEED)
        {
            choice = timers.decide(site, bound);
        }
        assert!(choice < bound, "choice {choice} at {site} is not less than its bound, {bound}");
        if let Some(noted) = self.noted.as_mut().filter(|_| site.is_within()) {
            noted.push(choice);
        }
        choice
    }

    /// Returns `true` with probability `numerator / denominator`. The mildest result is `false`.
    ///
    /// If the numerator is 0 or is at least as large as the denominator, the result is certain and
    /// no choice is consumed.
    pub fn chance(&mut self, site: Site, numerator: u64, denominator: u64) -> bool {
        if numerator == 0 || denominator <= numerator {
            return numerator != 0;
        }
        denominator - numerator <= self.choose(site, denominator)
    }

    /// Returns a number between `lo` and `hi`, inclusive. The mildest result is `lo`.
    ///
    /// # Panics
    /// Panics if `hi` is less than `lo`, or if the size of the range does not fit in a `u64`.
    pub fn range(&mut self, site: Site, lo: u64, hi: u64) -> u64 {
        assert!(lo <= hi, "the choice at {site} has an empty range, {lo} to {hi}");
        assert!(hi - lo < u64::MAX, "the choice at {site} has too many options (2^64)");
        lo + self.choose(site, hi - lo + 1)
    }

    /// Returns one of the given options. The mildest result is the first one.
    ///
    /// # Panics
    /// Panics if `options` is empty.
    pub fn pick<'a, T>(&mut self, site: Site, options: &'a [T]) -> &'a T {
        &options[self.choose(site, options.len() as u64) as usize]
    }

    /// Like [`pick`](Self::pick), but returns `None` without consuming a choice if there are no options.
    pub fn pick_if_any<'a, T>(&mut self, site: Site, options: &'a [T]) -> Option<&'a T> {
        (!options.is_empty()).then(|| self.pick(site, options))
    }

    /// Returns a duration with a minimum of `min` and an average of `mean`. The excess over `min`
    /// is approximately exponentially distributed, and is at most eleven times its own average. The
    /// mildest result is `min`. If `mean` is not greater than `min`, this returns `min` without
    /// consuming a choice.
    pub fn latency(&mut self, site: Site, min: Span, mean: Span) -> Span {
        if mean <= min {
            return min;
        }
        min + exponential(mean - min, self.choose(site, EXPONENTIAL_BOUND))
    }
}

/// How many different choices [`exponential`] can turn into a duration.
const EXPONENTIAL_BOUND: u64 = 1 << 16;

/// Turns a uniform choice below [`EXPONENTIAL_BOUND`] into a duration with an exponential
/// distribution of this mean. 0 gives 0, and larger choices give longer durations.
///
/// The exponential distribution is `-ln(u)` of a uniform `u`. Floating-point logarithms differ
/// between computers, integers do not. So this takes the logarithm to base 2, with straight lines
/// between the powers of two. The result is a whole number of half-lives with a geometric
/// distribution (1 on average), plus a uniform fraction of a half-life (1/2 on average). So the
/// mean is 3/2 half-lives, and a half-life is 2/3 of the mean.
fn exponential(mean: Span, choice: u64) -> Span {
    let left = EXPONENTIAL_BOUND - choice;
    let power = left.ilog2();
    let part_above_power = (left - (1 << power)) << (EXPONENTIAL_BOUND.ilog2() - power);
    let logarithm = u64::from(power) * EXPONENTIAL_BOUND + part_above_power;
    let half_lives = u64::from(EXPONENTIAL_BOUND.ilog2()) * EXPONENTIAL_BOUND - logarithm;
    Span(scale(mean.0, half_lives * 2, 3 * EXPONENTIAL_BOUND))
}

impl fmt::Debug for Choices {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { noted, .. } = self;
        f.debug_struct("Choices").field("noted", noted).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use std::{
        collections::BTreeSet,
        sync::{Arc, Mutex},
    };

    use super::*;

    const SITE: Site = Site::global(labels::EVENT_TIE);
    const OTHER: Site = Site { label: labels::NET_LOSS, subject: [1, 2] };

    /// Always answers with the largest number, and records the requests.
    #[derive(Clone, Default)]
    struct Largest(Arc<Mutex<Vec<(Site, u64)>>>);

    impl Source for Largest {
        fn decide(&mut self, site: Site, bound: u64) -> u64 {
            self.0.lock().unwrap().push((site, bound));
            bound - 1
        }
    }

    #[test]
    fn labels_are_unique_and_belong_to_the_simulator() {
        let numbers = labels::ALL.iter().map(|(label, _)| *label).collect::<BTreeSet<_>>();
        assert_eq!(numbers.len(), labels::ALL.len(), "two labels share a number");
        for (label, name) in labels::ALL {
            assert!(Label(256) <= *label, "{name} is one of the processes' numbers");
            assert_eq!(labels::name(*label), Some(*name));
        }
    }

    #[test]
    fn a_choice_with_one_option_is_not_drawn() {
        let asked = Largest::default();
        let mut choices = Choices::new(asked.clone());
        assert_eq!(choices.choose(SITE, 5), 4);
        assert_eq!(choices.choose(SITE, 1), 0);
        assert_eq!(choices.choose(OTHER, u64::MAX), u64::MAX - 1);
        assert_eq!(choices.choose(SITE, 2), 1);
        assert_eq!(*asked.0.lock().unwrap(), [(SITE, 5), (OTHER, u64::MAX), (SITE, 2)]);
    }

    #[test]
    #[should_panic(expected = "has no options")]
    fn a_choice_needs_an_option() {
        Choices::new(Largest::default()).choose(SITE, 0);
    }

    #[test]
    #[should_panic(expected = "choice 3 at EVENT_TIE 0 0 is not less than its bound, 3")]
    fn a_source_keeps_below_the_bound() {
        struct Bound;
        impl Source for Bound {
            fn decide(&mut self, _: Site, bound: u64) -> u64 {
                bound
            }
        }
        Choices::new(Bound).choose(SITE, 3);
    }

    #[test]
    fn the_mildest_answers_come_from_0() {
        let mut choices = Choices::quiet();
        assert!(!choices.chance(SITE, 999, 1_000));
        assert_eq!(choices.range(SITE, 7, 9), 7);
        assert_eq!(choices.pick(SITE, &["first", "second"]), &"first");
    }

    #[test]
    fn the_wildest_answers_come_from_the_largest_choice() {
        let mut choices = Choices::new(Largest::default());
        assert!(choices.chance(SITE, 1, 1_000));
        assert_eq!(choices.range(SITE, 7, 9), 9);
        assert_eq!(choices.range(SITE, 1, u64::MAX), u64::MAX);
        assert_eq!(choices.pick(SITE, &["first", "second"]), &"second");
    }

    #[test]
    fn a_chance_has_its_stated_probability() {
        /// Answers 0, 1, 2 and so on.
        struct Counting(u64);
        impl Source for Counting {
            fn decide(&mut self, _: Site, bound: u64) -> u64 {
                self.0 += 1;
                self.0 % bound
            }
        }
        let mut choices = Choices::new(Counting(0));
        let hits = (0..1_000).filter(|_| choices.chance(SITE, 37, 1_000)).count();
        assert_eq!(hits, 37);
    }

    #[test]
    fn a_certain_outcome_draws_no_choice() {
        let asked = Largest::default();
        let mut choices = Choices::new(asked.clone());
        assert!(!choices.chance(SITE, 0, 1_000));
        assert!(choices.chance(SITE, 1_000, 1_000));
        assert!(choices.chance(SITE, 2_000, 1_000));
        assert!(asked.0.lock().unwrap().is_empty());
    }

    #[test]
    fn latencies_grow_with_the_choice_and_keep_their_mean() {
        let mean = Span::from_millis(10);
        let spans = (0..EXPONENTIAL_BOUND).map(|choice| exponential(mean, choice)).collect::<Vec<_>>();
        assert_eq!(spans[0], Span::ZERO);
        assert!(spans.is_sorted());
        assert!(spans.last() < Some(&(mean * 11)), "{:?}", spans.last());
        let average = spans.iter().map(|span| span.0).sum::<u64>() / EXPONENTIAL_BOUND;
        assert!((9_990_000..10_010_000).contains(&average), "{average}");
        let half_life = spans[EXPONENTIAL_BOUND as usize / 2];
        assert_eq!(half_life, Span(mean.0 * 2 / 3));
        assert_eq!(exponential(Span::MAX, EXPONENTIAL_BOUND - 1), Span::MAX);
    }

    #[test]
    fn a_latency_without_spread_is_no_choice() {
        let asked = Largest::default();
        let mut choices = Choices::new(asked.clone());
        assert_eq!(choices.latency(SITE, Span(5), Span(5)), Span(5));
        assert_eq!(choices.latency(SITE, Span(5), Span(4)), Span(5));
        assert!(asked.0.lock().unwrap().is_empty());
        assert!(Span(5) < choices.latency(SITE, Span(5), Span(6_000)));
    }

    #[test]
    fn choices_recorded_within_servers_replay() {
        let run = |choices: &mut Choices| {
            let site = |i: usize| Site {
                label: [labels::DISK_UNSYNCED, labels::NET_LATENCY][i % 2],
                subject: [1, 0],
            };
            (0..500).map(|i| choices.choose(site(i), 2 + i as u64)).step_by(2).collect::<Vec<_>>()
        };
        let mut choices = Choices::new(Random::new(7));
        choices.note_choices();
        let drawn = run(&mut choices);
        let noted = choices.take_noted();
        assert_eq!(noted, drawn);
        assert_eq!(run(&mut Choices::new(Given::new(&noted))), drawn);
        assert!(choices.take_noted().is_empty());
    }
}
