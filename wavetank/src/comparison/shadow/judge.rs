//! Decides what to report of two reactions, and whether the comparison of their processes can continue.
//!
//! A shadow continues after a difference, so that a frequent change does not hide the others:
//!
//! | difference | what follows |
//! |---|---|
//! | a message, a reply, a timer, or the data of a write | the next input is compared as usual |
//! | the role, term, vote, end of the log or commit index | nothing is reported until these agree again |
//! | the requests to the disk, the threads that are held, a halt or a crash | the shadow ends |

use wavetank_process::{Abort, Input};
use wavetank_sim::{checking::names, cluster::launcher::Crash};

use crate::comparison::{
    change::{Area, Effect},
    effects,
    reaction::{Reaction, Stored},
};

/// A shadow ends if its state has differed for this many inputs, since it will hardly agree again.
const MAX_INPUTS_APART: u64 = 20;

/// Unless its run is thorough, a shadow ends this many inputs after its first change.
const INPUTS_AFTER_CHANGE: u64 = 20;

#[derive(Default)]
pub(super) struct Judge {
    /// Whether an earlier difference may be the cause of the next one.
    has_differed: bool,
    /// Whether the stored data differs. A write is seen before its consequences, which say more.
    has_other_data: bool,
    /// For how many inputs the state has differed.
    inputs_apart: u64,
    /// The inputs since the first change, including that one.
    inputs_since_change: u64,
    pub(super) has_ended: bool,
}

pub(super) fn cannot_read() -> Effect {
    Effect::new(Area::Format, "cannot read the old build's message")
}

impl Judge {
    /// Whether the builds have the same state, so that their reactions can be compared.
    pub(super) fn is_in_step(&self) -> bool {
        self.inputs_apart == 0
    }

    /// Whether nothing earlier in the process can have caused this effect.
    pub(super) fn is_first(&self, effect: &Effect) -> bool {
        let may_follow_from_data = self.has_other_data && effect.area == Area::Disk;
        !self.has_differed && !may_follow_from_data
    }

    /// Notes that the shadow's inputs, or the times of them, are no longer those of the old build.
    pub(super) fn note_other_input(&mut self) {
        self.has_differed = true;
    }

    /// Counts an input, which may have shown a change.
    pub(super) fn end_soon_after_change(&mut self, has_changed: bool) {
        self.inputs_since_change += u64::from(has_changed || 0 < self.inputs_since_change);
        self.has_ended |= INPUTS_AFTER_CHANGE < self.inputs_since_change;
    }

    pub(super) fn note_agreement(&mut self) {
        self.inputs_apart = 0;
    }

    /// A deadline is not noted, since it has no consequences until it is due.
    pub(super) fn note_reported(&mut self, effect: &Effect) {
        match effect.area {
            Area::Disk => self.has_other_data = true,
            _ => self.has_differed = true,
        }
    }

    /// Returns what to report of two reactions that are not identical.
    pub(super) fn effects(
        &mut self,
        reactions: [Reaction<'_>; 2],
        stored: &dyn Fn() -> [Stored; 2],
    ) -> Vec<Effect> {
        let was_in_step = self.is_in_step();
        let halt = effects::of_halt(reactions);
        let state = effects::of_core_state(reactions);
        let shares_disk = effects::can_share_disk(reactions);
        self.inputs_apart = if state.is_some() { self.inputs_apart + 1 } else { 0 };
        self.has_ended = halt.is_some() || !shares_disk || MAX_INPUTS_APART < self.inputs_apart;
        if !was_in_step {
            return Vec::new();
        }
        if let Some(cause) = halt.or(state) {
            return vec![cause];
        }
        if !shares_disk {
            // Messages may wait for the write of one build, so they would mislead.
            return Vec::from_iter(effects::of_disk(reactions, stored));
        }
        let mut all = effects::of_other_state(reactions);
        let of_items = effects::of_items(reactions);
        if of_items.is_empty() {
            all.extend(effects::of_order(reactions));
        }
        all.extend(of_items);
        // After one different write, all later ones may have other offsets and checksums.
        all.extend(match self.has_other_data {
            true => effects::of_operations(reactions),
            false => effects::of_disk(reactions, stored),
        });
        all
    }

    /// Returns what to report of the shadow's crash.
    pub(super) fn effect_of_crash(&self, crash: &Crash, input: &Input) -> Option<Effect> {
        if matches!((input, &crash.abort), (Input::Typed { .. }, Some(Abort::Unsupported(_)))) {
            return Some(cannot_read());
        }
        let words = match &*crash.check {
            names::PANIC => "now crashes".to_owned(),
            check => format!("now violates {check}"),
        };
        // A shadow that has differed may get inputs that it rightly takes for impossible, such as the reply to a
        // message that it never sent.
        (!self.has_differed).then(|| Effect::new(Area::Crash, words))
    }
}

#[cfg(test)]
mod tests {
    use wavetank_process::{
        Output,
        fs::disk::{Edit, FileOperation, Operation},
        raft_core::NodeId,
    };

    use super::*;
    use crate::comparison::reaction::State;

    const SYNC: Output = Output::File(Operation::File(1, FileOperation::Sync { is_data_only: false }));

    fn grow(size: u64) -> Output {
        Output::File(Operation::File(1, FileOperation::Edit(Edit::Grow(size))))
    }

    fn reported(judge: &mut Judge, outputs: [&[Output]; 2]) -> Vec<String> {
        let (programs, state) = (wavetank_built_in::built_in(), &State::default());
        let reactions =
            outputs.map(|outputs| Reaction { program: &*programs[0], outputs, before: state, after: state });
        let effects = judge.effects(reactions, &Default::default);
        effects.iter().for_each(|effect| judge.note_reported(effect));
        effects.into_iter().map(|effect| effect.words).collect()
    }

    #[test]
    fn a_message_that_no_longer_waits_for_a_sync_is_a_change() {
        let send = Output::Send { to: NodeId::new(2).unwrap(), bytes: Default::default() };
        let words = reported(&mut Judge::default(), [&[grow(1), SYNC, send.clone()], &[send, grow(1), SYNC]]);
        assert_eq!(words, ["sends a message before a file operation instead of after it"]);
    }

    #[test]
    fn other_data_hides_no_missing_sync() {
        let judge = &mut Judge::default();
        assert_eq!(reported(judge, [&[grow(1)], &[grow(2)]]), ["writes other data to its disk"]);
        assert_eq!(reported(judge, [&[grow(3)], &[grow(4)]]), [""; 0]);
        assert_eq!(reported(judge, [&[grow(5), SYNC], &[grow(6)]]), ["makes fewer disk operations"]);
        assert_eq!(reported(judge, [&[grow(7), SYNC], &[SYNC, grow(8)]]), ["makes other disk operations"]);
    }
}
