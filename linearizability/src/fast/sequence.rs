//! Checks parts in which no two operations overlap.
//!
//! Only one order is possible, so a single state can be updated in place. The search, by contrast,
//! would keep a copy of the state for each operation.

use super::{Decision, with_events};
use crate::{
    partition::{End, Part, ended},
    specification::Effect,
};

/// Decides a part, if nothing overlaps and the specification can
/// [apply operations in place](crate::Specification::apply_in_place).
pub(crate) fn decide(part: &Part<'_>) -> Option<Decision> {
    let mut apply = part.semantics.in_place();
    let mut order = Vec::new();
    let mut previous_end = 0;
    // Operations without an end are left out, so this is not the only order if one of them writes.
    let mut has_choice = false;
    for (position, operation) in (0..).zip(&part.operations) {
        if operation.invoked < previous_end {
            return None;
        }
        match operation.end {
            End::Never => has_choice |= part.semantics.effect(position) != Effect::Read,
            End::Failed { event } => previous_end = event,
            End::Answered { event } => {
                previous_end = event;
                order.push(position);
                if apply(position)? {
                    continue;
                }
                let next = part.operations.get(position as usize + 1);
                let is_certain = !has_choice && next.is_none_or(|next| event < next.invoked);
                return is_certain.then(|| Decision::Refuted {
                    event,
                    core: ended(part, event),
                    is_first: true,
                    proof: None,
                });
            }
        }
    }
    Some(Decision::Explained(with_events(part, &order)))
}
