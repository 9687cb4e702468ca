//! Turns the lacks of a record into the list of what was not tested.

use super::{Evidence, Missing, Reason, Topic, Weight};

/// The subjects that share a line, because they have the same lack.
pub(crate) struct Alike<'e> {
    pub(crate) first: Missing<'e>,
    pub(crate) names: Vec<&'e str>,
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

    fn is_unplanned(&self) -> bool {
        matches!(self.reason, Reason::TurnedOff | Reason::NotDrawn | Reason::NotOffered)
    }
}

impl Evidence {
    /// All that is listed as not tested. What the implementation lacks or waives matters most, and comes first.
    /// The faults that no run has planned come last.
    pub(crate) fn untested(&self) -> Vec<Alike<'_>> {
        let mut lines = grouped(self.missing().filter(|missing| missing.lack.weight == Weight::Listed));
        lines.sort_by_key(|alike| (alike.first.is_unplanned(), alike.first.reason != Reason::Refused));
        lines
    }
}

/// Groups subjects by their lack, with faults apart from checks unless both need one feature.
pub(crate) fn grouped<'e>(all: impl IntoIterator<Item = Missing<'e>>) -> Vec<Alike<'e>> {
    // These two differ only in whether a test objects.
    let shown = |reason| if reason == Reason::NoEffect { Reason::Idle } else { reason };
    let key = |it: &Missing<'e>| {
        (shown(it.reason), it.lack, it.topic == Topic::Check && !it.is_of_implementation())
    };
    let mut groups = Vec::<Alike<'_>>::new();
    for missing in all {
        match groups.iter_mut().find(|alike| key(&alike.first) == key(&missing)) {
            Some(alike) => alike.names.push(missing.name),
            None => groups.push(Alike { first: missing, names: vec![missing.name] }),
        }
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
            (Topic::Fault, Reason::Idle | Reason::NoEffect) => {
                format!("faults that never took effect: {names} ({advice})")
            }
            (Topic::Check, Reason::TurnedOff) => format!("checks that need a fault {text}: {names}"),
            (Topic::Fault, _) if self.first.is_unplanned() => match self.names.len() {
                1 => format!("1 kind of fault {text}"),
                kinds => format!("{kinds} kinds of faults {text}"),
            },
            (Topic::Check | Topic::Fault, _) => format!("{text} ({names})"),
            _ => text.clone(),
        }
    }
}
