//! What the shadows of one run share, and what they have found.

use std::collections::BTreeMap;

use wavetank_process::{Input, Output, TypedMessage};
use wavetank_sim::random::run::Verdict;

use super::{
    change::{Change, Example, Occurrences},
    reaction::{Altered, Mismatch, Reaction},
    run_name::RunName,
};

/// A run with a difference is made three times: by the old build, by its shadows, and by the new build alone. To save
/// most of the second, only one in this many seeds is [thorough](Record::is_thorough).
const THOROUGH_SEEDS_APART: u64 = 4;

pub(super) struct Record {
    pub(super) run: RunName,
    /// The inputs of all servers so far.
    pub(super) inputs: u64,
    /// Those of them at which the builds were compared.
    pub(super) compared_inputs: u64,
    /// The last input at which a change was noted, or 0.
    pub(super) noted_at: u64,
    pub(super) changes: BTreeMap<Change, Occurrences>,
    /// Whether nothing at all has differed, not even what is too small to report.
    pub(super) is_identical: bool,
    /// Whether the new build's subprocess has ended, and with it all shadows.
    pub(super) has_lost_program: bool,
    /// Whether a problem of this computer has ended a shadow.
    pub(super) is_ended_by_host: bool,
    pub(super) switch: Option<Switch>,
    pub(super) twins: Twins,
}

/// An input at which a shadow replaces its process, so that a trace shows what the new build does.
pub(super) struct Switch {
    pub(super) input: u64,
    /// `None` unless the builds differ at that input.
    pub(super) example: Option<Example>,
}

impl Record {
    pub(super) fn new(run: RunName, switch: Option<u64>) -> Self {
        Self {
            run,
            inputs: 0,
            compared_inputs: 0,
            noted_at: 0,
            changes: BTreeMap::new(),
            is_identical: true,
            has_lost_program: false,
            is_ended_by_host: false,
            switch: switch.map(|input| Switch { input, example: None }),
            twins: Twins::default(),
        }
    }

    /// Whether a problem of this computer has ended a shadow, or a run with one of these verdicts.
    pub(super) fn is_disturbed(&self, verdicts: [&Verdict; 2]) -> bool {
        self.is_ended_by_host || verdicts.into_iter().any(Verdict::is_ended_by_host)
    }

    /// Whether shadows continue for as long as they can, however much they have differed.
    pub(super) fn is_thorough(&self) -> bool {
        match self.run {
            RunName::Question { .. } => true,
            RunName::Seed(seed) => seed.is_multiple_of(THOROUGH_SEEDS_APART),
        }
    }

    /// Counts a change at the present input. It `is_first` if nothing earlier in its process can have caused it.
    pub(super) fn note(&mut self, change: Change, is_first: bool, example: &dyn Fn() -> Example) {
        self.noted_at = self.inputs;
        if let Some(switch) = self.switch.as_mut().filter(|switch| switch.input == self.inputs) {
            switch.example.get_or_insert_with(example);
        }
        let Some(seen) = self.changes.get_mut(&change) else {
            let first_count = u64::from(is_first);
            self.changes.insert(change, Occurrences { count: 1, first_count, example: example() });
            return;
        };
        if is_first && seen.first_count == 0 {
            seen.example = example();
        }
        seen.count += 1;
        seen.first_count += u64::from(is_first);
    }
}

/// For each message that the old build has sent as a Rust value, the one that its shadow has sent.
///
/// Two versions of a crate have different types, even if they look the same. Then a shadow can only read what another
/// shadow has sent.
#[derive(Default)]
pub(super) struct Twins {
    has_other_type: bool,
    by_address: BTreeMap<usize, Twin>,
}

struct Twin {
    /// Keeps its address from being used again.
    _old: TypedMessage,
    new: TypedMessage,
    is_altered: bool,
}

/// The input for a shadow.
pub(super) struct Translated {
    pub(super) input: Input,
    /// Whether it says something else than the old build's input.
    pub(super) is_altered: bool,
}

impl Twins {
    /// Notes the messages of two equal reactions.
    pub(super) fn note_equal(&mut self, old: &[Output], new: &[Output]) {
        old.iter().zip(new).for_each(|(old, new)| self.note_pair(old, new, false));
    }

    /// Notes the messages that two different reactions have in common, or nearly so.
    pub(super) fn note_similar(&mut self, reactions: [Reaction<'_>; 2]) {
        let is_typed = |output: &&Output| matches!(output, Output::SendTyped { .. });
        let [old, new] = reactions.map(|reaction| Vec::from_iter(reaction.outputs.iter().filter(is_typed)));
        if old.is_empty() {
            return;
        }
        for Altered { items: [old, new], .. } in Mismatch::between(reactions).altered {
            self.note_pair(old.output, new.output, true);
        }
        for old in old {
            if let Some(new) = new.iter().find(|new| **new == old) {
                self.note_pair(old, new, false);
            }
        }
    }

    fn note_pair(&mut self, old: &Output, new: &Output, is_altered: bool) {
        if let (Output::SendTyped { message: old, .. }, Output::SendTyped { message: new, .. }) = (old, new)
            && !old.has_type_of(new)
        {
            self.has_other_type = true;
            self.by_address.insert(old.address(), Twin { _old: old.clone(), new: new.clone(), is_altered });
        }
    }

    /// Returns `None` for a message of the other type that no shadow has sent.
    pub(super) fn translate(&self, input: &Input) -> Option<Translated> {
        match input {
            Input::Typed { from, message } if self.has_other_type => {
                let Twin { new, is_altered, .. } = self.by_address.get(&message.address())?;
                let input = Input::Typed { from: *from, message: new.clone() };
                Some(Translated { input, is_altered: *is_altered })
            }
            _ => Some(Translated { input: input.clone(), is_altered: false }),
        }
    }
}
