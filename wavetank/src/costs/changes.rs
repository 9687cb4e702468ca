//! Finds the figures that differ between the profiles of two builds.

use std::fmt;

use serde::Serialize;

use super::{
    Costs,
    figure::Value,
    measurement::{Gap, Measurement},
};

/// A figure that has changed by more than a quarter, or a workload that only one build completes.
#[derive(Clone, Debug, Serialize)]
pub(crate) struct CostChange {
    workload: String,
    /// `None` if the whole workload differs.
    figure: Option<String>,
    /// Both values as the table shows them.
    old: String,
    new: String,
}

impl fmt::Display for CostChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { workload, figure, old, new } = self;
        let figure = figure.as_ref().map(|figure| format!(", {figure}")).unwrap_or_default();
        write!(f, "{workload}{figure}: {old} → {new}")
    }
}

impl Costs {
    /// What differs in the profile of a `new` build, which has the same workloads.
    pub(crate) fn changes_to(&self, new: &Self) -> Vec<CostChange> {
        self.workloads.iter().zip(&new.workloads).flat_map(|(old, new)| changes(old, new)).collect()
    }

    /// The workloads that neither build completes. Their figures could not be compared.
    pub(crate) fn undecided_with<'a>(&'a self, other: &Self) -> Vec<&'a str> {
        let is_undecided =
            |gaps: [&Option<Gap>; 2]| gaps.iter().all(|gap| gap.as_ref().is_some_and(Gap::prevents_pass));
        let pairs = self.workloads.iter().zip(&other.workloads);
        pairs
            .filter(|(one, other)| is_undecided([&one.gap, &other.gap]))
            .map(|(one, _)| &*one.workload)
            .collect()
    }
}

fn changes(old: &Measurement, new: &Measurement) -> Vec<CostChange> {
    let change = |figure, [old_value, new_value]: [String; 2]| CostChange {
        workload: old.workload.clone(),
        figure,
        old: old_value,
        new: new_value,
    };
    let statuses = [old, new].map(|it| it.gap.as_ref().map_or("measured", Gap::status));
    if statuses[0] != statuses[1] {
        return vec![change(None, statuses.map(str::to_owned))];
    }
    let figures = old.figures.iter().zip(&new.figures).filter(|(old, new)| match (&old.value, &new.value) {
        (Value::Measured(old), Value::Measured(new)) => new.has_changed_from(*old),
        (Value::Unseen(_), Value::Unseen(_)) => false,
        (old, new) => old.to_string() != new.to_string(),
    });
    figures
        .map(|(old, new)| change(Some(old.name.clone()), [old, new].map(|it| it.value.to_string())))
        .collect()
}
