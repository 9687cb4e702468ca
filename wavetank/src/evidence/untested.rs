//! Turns the lacks of a record into the list of what was not tested.

use super::{Evidence, Missing, Reason, Topic, Weight};

/// The subjects that share a line, because they have the same lack.
pub(crate) struct Alike<'e> {
    pub(crate) first: Missing<'e>,
    pub(crate) names: Vec<&'e str>,
    /// Those of them that were [injected without effect](Reason::NoEffect).
    pub(crate) ineffective: Vec<&'e str>,
}

impl Missing<'_> {
    /// Whether this is a check, a fault or a feature that has tested nothing, and that does not prevent a pass.
    pub(crate) fn is_untested_part(&self) -> bool {
        matches!(self.topic, Topic::Check | Topic::Fault | Topic::Feature)
            && self.lack.weight <= Weight::Listed
    }

    /// Whether more seeds or other settings would not test it.
    pub(crate) fn is_of_implementation(&self) -> bool {
        matches!(self.reason, Reason::Refused | Reason::NoRuleApplied | Reason::Unreported)
    }

    /// Whether it is a part of a feature that the runs have used otherwise. Their counts of that feature hide this lack.
    pub(crate) fn is_hidden_by_counts(&self) -> bool {
        self.topic == Topic::Feature && self.reason == Reason::NotReached
    }

    fn is_unplanned(&self) -> bool {
        matches!(self.reason, Reason::TurnedOff | Reason::NotDrawn | Reason::NoEffect | Reason::NotOffered)
    }
}

impl Evidence {
    /// All that is listed as not tested. A short summary has only the first items. So what its counts hide comes first,
    /// then what the implementation lacks or waives. The faults that no run has planned come last.
    pub(crate) fn untested(&self) -> Vec<Alike<'_>> {
        let mut lines = grouped(self.missing().filter(|missing| missing.lack.weight == Weight::Listed));
        lines.sort_by_key(|Alike { first, .. }| {
            (!first.is_hidden_by_counts(), first.is_unplanned(), first.reason != Reason::Refused)
        });
        lines
    }
}

/// Groups subjects by their lack, with faults apart from checks unless both need one feature.
pub(crate) fn grouped<'e>(all: impl IntoIterator<Item = Missing<'e>>) -> Vec<Alike<'e>> {
    // These two reasons share a line, to keep the summary short.
    let shown = |reason| if reason == Reason::NoEffect { Reason::NotDrawn } else { reason };
    let key = |it: &Missing<'e>| {
        (shown(it.reason), it.lack, it.topic == Topic::Check && !it.is_of_implementation())
    };
    let mut groups = Vec::<Alike<'_>>::new();
    for missing in all {
        let place = groups.iter().position(|alike| key(&alike.first) == key(&missing)).unwrap_or_else(|| {
            groups.push(Alike { first: missing, names: Vec::new(), ineffective: Vec::new() });
            groups.len() - 1
        });
        groups[place].names.push(missing.name);
        groups[place].ineffective.extend((missing.reason == Reason::NoEffect).then_some(missing.name));
    }
    groups
}

impl Alike<'_> {
    /// Describes the subjects in a line. `advice` follows those that are only idle.
    pub(crate) fn text(&self, advice: &str) -> String {
        let names = self.names.join(", ");
        let text = &self.first.lack.text;
        match (self.first.topic, self.first.reason) {
            (Topic::Check, Reason::Idle) => format!("checks that were never exercised: {names} ({advice})"),
            (Topic::Fault, Reason::Idle) => {
                format!("faults that never took effect: {names} ({advice})")
            }
            (Topic::Check, Reason::TurnedOff) => format!("checks that need a fault {text}: {names}"),
            (Topic::Fault, _) if self.first.is_unplanned() => {
                match (self.names.len() - self.ineffective.len(), self.ineffective.len()) {
                    (others, 0) => format!("{} {text}", kinds_of_faults(others)),
                    (0, ineffective) => format!("{} that had no effect", kinds_of_faults(ineffective)),
                    (others, ineffective) => {
                        format!("{} {text}, and {ineffective} that had no effect", kinds_of_faults(others))
                    }
                }
            }
            (Topic::Check | Topic::Fault, _) => format!("{text} ({names})"),
            _ => text.clone(),
        }
    }
}

fn kinds_of_faults(count: usize) -> String {
    if count == 1 { "1 kind of fault".to_owned() } else { format!("{count} kinds of faults") }
}
