//! Represents operations on a register, with each value replaced by a number.

use crate::{
    partition::{End, Part},
    problem::NEVER,
    semantics::Seen,
    specification::Effect,
};

/// The number of a value. A key that was never written has one as well: that of its initial value,
/// or 0.
pub(super) type ValueId = u32;

/// The value that no operation wrote.
pub(super) const NOWHERE: ValueId = u32::MAX;

/// What an operation does. It may have no visible effect.
#[derive(Clone, Copy, Debug)]
pub(super) enum Kind {
    Write(ValueId),
    Read(ValueId),
    Swap {
        from: ValueId,
        to: ValueId,
    },
    Nothing,
    /// The operation has no general view.
    Unclear {
        may_write: bool,
    },
}

#[derive(Clone, Copy, Debug)]
pub(super) struct RegisterOperation {
    pub(super) invoked: u32,
    /// The event of the answer, or [`NEVER`].
    pub(super) returned: u32,
    /// The event at which the operation was known to have failed, or [`NEVER`].
    pub(super) failed: u32,
    pub(super) answered: Kind,
    /// What the operation may do, as long as its answer is unknown.
    pub(super) unanswered: Kind,
}

/// The operations on one key.
#[derive(Debug)]
pub(super) struct Register {
    /// The operations, sorted by invocation.
    pub(super) operations: Vec<RegisterOperation>,
    pub(super) initial: ValueId,
    /// The number of values.
    pub(super) values: usize,
}

impl Register {
    pub(super) fn read(part: &Part<'_>) -> Self {
        let semantics = &*part.semantics;
        let mut views = semantics.views();
        let initial = views.initial().map_or(0, value_id);
        let mut operations = Vec::with_capacity(part.operations.len());
        for (position, operation) in (0..).zip(&part.operations) {
            let (returned, failed, answered) = match operation.end {
                End::Never => (NEVER, NEVER, Kind::Nothing),
                End::Failed { event } => (NEVER, event, Kind::Nothing),
                End::Answered { event } => {
                    let may_write = || !semantics.is_pure(position);
                    (event, NEVER, kind(views.view(position, true), initial, may_write))
                }
            };
            let unanswered = match answered {
                Kind::Write(_) | Kind::Swap { .. } => answered,
                _ if semantics.effect(position) == Effect::Read => Kind::Nothing,
                _ => match kind(views.view(position, false), initial, || true) {
                    Kind::Read(_) => Kind::Nothing,
                    kind => kind,
                },
            };
            operations.push(RegisterOperation {
                invoked: operation.invoked,
                returned,
                failed,
                answered,
                unanswered,
            });
        }
        Self { operations, initial, values: views.count() + 1 }
    }
}

/// Views number their values from 0, which here stands for no value.
fn value_id(of_view: u32) -> ValueId {
    of_view + 1
}

/// What a view says. A swap of a value for itself is a read.
fn kind(view: Seen, initial: ValueId, may_write: impl Fn() -> bool) -> Kind {
    let nothing = if initial == 0 { 0 } else { NOWHERE };
    match view {
        Seen::Write(value) => Kind::Write(value_id(value)),
        Seen::Read(value) => Kind::Read(value.map_or(nothing, value_id)),
        Seen::Swap { from, to } if from == Some(to) => Kind::Read(value_id(to)),
        Seen::Swap { from, to } => Kind::Swap { from: from.map_or(nothing, value_id), to: value_id(to) },
        Seen::Opaque | Seen::Append(_) | Seen::ReadList => Kind::Unclear { may_write: may_write() },
    }
}
