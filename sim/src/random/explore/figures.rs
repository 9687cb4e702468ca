//! Counts how many runs had each value of each activity counter.
//!
//! A night has millions of runs, but their counters have far fewer values. So this needs little memory, and still
//! gives exact medians.

use std::collections::BTreeMap;

use super::Richness;

/// For each value of one counter, the number of runs.
type Histogram = BTreeMap<u64, u64>;

/// The activity counters of many runs.
#[derive(Clone, Debug, Default)]
pub struct Figures([Histogram; 6]);

impl Figures {
    pub(super) fn add(&mut self, run: Richness) {
        let Richness { events, elections, acknowledged, lossy_crashes, writes, snapshots } = run;
        let values = [events, elections, acknowledged, lossy_crashes, writes, snapshots];
        for (histogram, value) in self.0.iter_mut().zip(values) {
            *histogram.entry(value).or_default() += 1;
        }
    }

    /// Adds other runs.
    pub fn append(&mut self, other: Self) {
        for (histogram, other) in self.0.iter_mut().zip(other.0) {
            for (value, runs) in other {
                *histogram.entry(value).or_default() += runs;
            }
        }
    }

    /// The median of each counter. `None` if there are no runs.
    pub fn median(&self) -> Option<Richness> {
        self.each(|histogram| {
            let half = histogram.values().sum::<u64>() / 2;
            let mut so_far = 0;
            histogram.iter().find_map(|(value, runs)| {
                so_far += runs;
                (half < so_far).then_some(*value)
            })
        })
    }

    /// The largest value of each counter. `None` if there are no runs.
    pub fn most(&self) -> Option<Richness> {
        self.each(|histogram| histogram.keys().next_back().copied())
    }

    /// The sum of each counter.
    pub fn total(&self) -> Richness {
        self.each(|histogram| Some(histogram.iter().map(|(value, runs)| value * runs).sum()))
            .unwrap_or_default()
    }

    fn each(&self, figure: impl Fn(&Histogram) -> Option<u64>) -> Option<Richness> {
        let [events, elections, acknowledged, lossy_crashes, writes, snapshots] =
            self.0.each_ref().map(figure);
        Some(Richness {
            events: events?,
            elections: elections?,
            acknowledged: acknowledged?,
            lossy_crashes: lossy_crashes?,
            writes: writes?,
            snapshots: snapshots?,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::{super::Summary, *};

    #[test]
    fn condensing_changes_no_figure() {
        let of = |events: &[u64]| {
            let richness = events.iter().map(|&events| Richness { events, ..Richness::default() }).collect();
            Summary { richness, ..Summary::default() }
        };
        assert_eq!(of(&[]).median(), None);
        let mut condensed = of(&[9, 1, 1]);
        condensed.condense();
        assert!(condensed.richness.is_empty());
        let mut summary = of(&[1, 7, 20]);
        summary.append(condensed);
        let figures = summary.figures();
        let events = [figures.median(), figures.most(), Some(figures.total())].map(|it| it.unwrap().events);
        assert_eq!(events, [7, 20, 39]);
    }
}
