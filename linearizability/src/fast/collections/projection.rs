//! Lets the [oracle] confirm a violation, regardless of the length of the history.
//!
//! The history is projected onto a few elements: operations on all other elements are dropped, and
//! those elements are removed from the results of reads. Any order that is valid for the history is
//! also valid for the projection. So if the projection has no valid order, neither does the
//! history.

use std::collections::BTreeSet;

use super::{Fault, Prefix, queues::unanswered_takes};
use crate::{
    collection::{Access, Element, Shape},
    history::{ClientId, Ending, EventNumber, Operation, OperationId},
    oracle::{self, Tried},
    problem::NEVER,
    search::NEVER_STOPPED,
    specification::Specification,
    specifications::{append_list, queue, set},
    states::StatesOf,
};

/// The most bytes for the orders of a projection.
const MAX_BYTES: u64 = 16 << 20;

/// The core of a fault, and whether the oracle found an order for it.
pub(super) fn confirm(prefix: &Prefix<'_>, fault: &Fault) -> (Vec<u32>, Tried) {
    let elements = fault.elements();
    let matters = |element: &Element| elements.binary_search(element).is_ok();
    let is_about_staying = matches!(fault, Fault::Skipped { .. } | Fault::NotEmpty { .. });
    let mut positions = fault.operations();
    for (position, operation) in prefix.begun() {
        match &operation.action {
            Access::Add(element) if matters(element) => positions.push(position),
            Access::Take(Some(element)) if is_about_staying && matters(element) => positions.push(position),
            _ => (),
        }
    }
    if is_about_staying {
        positions.extend(unanswered_takes(prefix));
    }
    positions.sort_unstable();
    positions.dedup();
    let tried = try_orders(prefix, &positions, &matters);
    // A dequeue outside the core could have had any answer, and so have taken the element.
    let core = prefix.begun().filter(|(position, operation)| {
        let is_take = matches!(operation.action, Access::Take(_));
        let has_ended = operation.returned.min(operation.failed) <= prefix.last;
        has_ended && (positions.binary_search(position).is_ok() || is_about_staying && is_take)
    });
    (core.map(|(position, _)| position).collect(), tried)
}

fn try_orders(prefix: &Prefix<'_>, positions: &[u32], matters: &dyn Fn(&Element) -> bool) -> Tried {
    match prefix.history.shape {
        // The oracle has sets of `usize` anyway, so these need not be compiled.
        Shape::Set => try_as(&set::Set::default(), prefix, positions, |action| match *action {
            Access::Add(element) => (set::Input::Add(element as usize), set::Output::Done),
            Access::Present(element) => (set::Input::Contains(element as usize), set::Output::Present),
            Access::Absent(element) => (set::Input::Contains(element as usize), set::Output::Absent),
            Access::Read(ref all) => {
                let mut found = BTreeSet::new();
                found.extend(all.iter().copied().filter(matters).map(|element| element as usize));
                (set::Input::Elements, set::Output::Elements(found))
            }
            Access::Take(_) | Access::Nothing => unreachable!("{action:?} is not a set operation"),
        }),
        Shape::List => {
            try_as(&append_list::AppendLists::default(), prefix, positions, |action| match *action {
                Access::Add(element) => {
                    (append_list::Input::Append((), element), append_list::Output::Appended)
                }
                Access::Read(ref all) => {
                    let found = all.iter().copied().filter(matters).collect();
                    (append_list::Input::Read(()), append_list::Output::Elements(found))
                }
                _ => unreachable!("{action:?} is not a list operation"),
            })
        }
        Shape::Queue => try_as(&queue::Queues::default(), prefix, positions, |action| match *action {
            Access::Add(element) => (queue::Input::Enqueue((), element), queue::Output::Enqueued),
            Access::Take(taken) => {
                (queue::Input::Dequeue(()), taken.map_or(queue::Output::Empty, queue::Output::Dequeued))
            }
            _ => unreachable!("{action:?} is not a queue operation"),
        }),
    }
}

/// Tries the orders of some operations. `translate` gives the input of each, and the output that it
/// has if it was answered.
fn try_as<S: Specification>(
    spec: &S,
    prefix: &Prefix<'_>,
    positions: &[u32],
    translate: impl Fn(&Access) -> (S::Input, S::Output),
) -> Tried {
    let number = |event: u32| EventNumber(u64::from(event));
    let translated = positions.iter().map(|&position| {
        let operation = prefix.operation(position);
        let (input, output) = translate(&operation.action);
        let ending = match (operation.returned, operation.failed) {
            (NEVER, NEVER) => Ending::Open,
            (NEVER, failed) => Ending::Failed { event: number(failed) },
            (returned, _) => Ending::Completed { event: number(returned), at_ns: 0, output },
        };
        let id = OperationId(u64::from(position) + 1);
        Operation {
            id,
            client: ClientId(id.0),
            input,
            invoked: number(operation.invoked),
            invoked_at_ns: 0,
            ending,
        }
    });
    let operations: Vec<_> = translated.collect();
    let operations: Vec<_> = operations.iter().collect();
    // These specifications begin empty, whatever the keys are.
    let mut states = StatesOf::new(spec, &[], &operations);
    oracle::explain(&mut states, number(prefix.last), &|_| true, MAX_BYTES, &NEVER_STOPPED)
}
