//! Formats a profile as a table.
//!
//! Invariant: the table has nothing that depends on the machine, such as the command line of a subprocess. Users keep
//! it as a snapshot.

use std::{fmt, iter};

use linearizability::printable::printable;

use super::{
    Costs,
    measurement::{Gap, Measurement},
};

impl Costs {
    /// The heading of [`rows`](Self::rows).
    pub(crate) const COLUMNS: [&str; 5] = ["workload", "figure", "value", "minimum", ""];

    /// The cells of the table. Only the first row of a workload has its name.
    pub(crate) fn rows(&self) -> Vec<[String; 5]> {
        let mut rows = Vec::new();
        for Measurement { workload, figures, gap, .. } in &self.workloads {
            let mut names = iter::once(workload.clone()).chain(iter::repeat(String::new()));
            let mut add = |figure, value, minimum, remark| {
                rows.push([names.next().unwrap_or_default(), figure, value, minimum, remark]);
            };
            if let Some(gap) = gap {
                let remark = match gap {
                    Gap::Unsupported(why) => why.clone(),
                    Gap::Undecided(_) | Gap::Impossible(_) => String::new(),
                    Gap::Failed { check, .. } => format!("it violates {check}"),
                };
                add(String::new(), gap.status().to_owned(), String::new(), remark);
            }
            for figure in figures {
                let minimum = figure.minimum.map(|minimum| minimum.to_string()).unwrap_or_default();
                add(
                    figure.name.clone(),
                    figure.value.to_string(),
                    minimum,
                    figure.remark().unwrap_or_default(),
                );
            }
        }
        rows
    }
}

/// The widths of the first three columns. They are fixed, so that a changed figure changes only its own line.
const WORKLOAD_WIDTH: usize = 16;
const FIGURE_WIDTH: usize = 27;
const VALUE_WIDTH: usize = 13;

impl fmt::Display for Costs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let rows = self.rows();
        let width =
            rows.iter().map(|[workload, ..]| workload.chars().count()).fold(WORKLOAD_WIDTH, usize::max);
        for [workload, figure, value, minimum, remark] in
            iter::once(Self::COLUMNS.map(str::to_owned)).chain(rows)
        {
            let line = format!(
                "{workload:width$}  {figure:FIGURE_WIDTH$}  {value:>VALUE_WIDTH$}  {minimum:>7}  {remark}"
            );
            writeln!(f, "{}", printable(line.trim_end()))?;
        }
        Ok(())
    }
}
