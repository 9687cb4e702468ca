//! Records where random runs have done less than their user expects: faults that were left out, and unused features.
//!
//! A count such as "55 membership changes" suggests that they were tested in full. These lacks correct that.

use wavetank_sim::random::{explore::Summary, fault_injector::FaultKind, swarm::FaultModel};

use super::{Evidence, Lack, Reason, Topic};

/// Warns of the faults that the user has turned off by name.
pub(super) fn turned_off(faults: &[String], evidence: &mut Evidence) {
    let text = match faults.len() {
        0 => return,
        all if all == FaultModel::reported_names().len() => "all faults are".to_owned(),
        _ => format!("{}:", faults.join(", ")),
    };
    let lack = Lack::warning(format!("{text} turned off, and therefore not tested"));
    evidence.lacks(Topic::Fault, "without", Reason::TurnedOff, lack);
}

/// Warns if preemptions were planned, but the implementation has no preemption points.
pub(super) fn no_preemption(summary: &Summary, is_binary: bool, evidence: &mut Evidence) {
    const FOR_GO: &str = "no goroutine was preempted, so races between critical sections were not tested. \
        Only packages other than `main` that lock or send in their own goroutines have preemption points";
    const FOR_BINARY: &str = "no thread was preempted, so races between threads were not tested";
    let name = FaultKind::Preemption.name();
    let is_idle = summary.faults.get(name).is_some_and(|counters| counters.fired == 0);
    // Failing runs may end before any thread is held.
    if is_idle && summary.failed.is_empty() {
        let text = if is_binary { FOR_BINARY } else { FOR_GO };
        evidence.lacks(Topic::Fault, name, Reason::NotReached, Lack::warning(text));
    }
}

/// Lists the additions or the removals of a Raft's members, if its changes have included none.
pub(super) fn one_sided_changes(summary: &Summary, evidence: &mut Evidence) {
    for (name, verb, changes_without) in [
        ("additions", "added", summary.changes_without_addition),
        ("removals", "removed", summary.changes_without_removal),
    ] {
        if 0 < summary.changes && summary.changes == changes_without {
            let text = format!("{name} of members: no change {verb} one (accept them, or try more seeds)");
            evidence.lacks(Topic::Feature, name, Reason::NotReached, Lack::listed(text));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_binary_has_threads() {
        let mut summary = Summary::default();
        summary.faults.entry("preemption".to_owned()).or_default().armed = 1;
        let mut evidence = Evidence::default();
        no_preemption(&summary, true, &mut evidence);
        assert!(evidence.missing().next().unwrap().lack.text.starts_with("no thread"));
    }

    #[test]
    fn a_kind_of_change_is_listed_only_if_no_run_had_it() {
        let listed = |changes, changes_without_addition, changes_without_removal| {
            let summary =
                Summary { changes, changes_without_addition, changes_without_removal, ..Summary::default() };
            let mut evidence = Evidence::default();
            one_sided_changes(&summary, &mut evidence);
            Vec::from_iter(evidence.missing().map(|missing| missing.name.to_owned()))
        };
        assert_eq!(listed(5, 5, 4), ["additions"]);
        assert_eq!(listed(5, 0, 5), ["removals"]);
        assert_eq!(listed(0, 0, 0), [""; 0]);
    }
}
