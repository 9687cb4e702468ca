//! Checks queues in which each element is enqueued only once.
//!
//! If every operation has a response, there are only four kinds of violation (Henzinger et al.
//! 2013): a dequeued element was never enqueued, an element is dequeued twice, an element overtakes
//! another one, or the queue is reported as empty while it must contain an element.
//!
//! An enqueue with no response took effect if its element was dequeued; otherwise it can be left
//! out of the order. A dequeue with no response may have removed one of the *missing* elements,
//! which are those that were acknowledged but never returned by a dequeue. The earlier a missing
//! element was acknowledged, the earlier it blocks the elements behind it. The first missing
//! element is therefore assigned to the first such dequeue, and so on.

use super::{Fault, Prefix, Schedule};
use crate::{
    collection::{Access, Element},
    problem::NEVER,
    sort,
};

/// The events between which something happens. Either may be [`NEVER`].
#[derive(Clone, Copy)]
struct Span {
    begin: u32,
    end: u32,
}

/// The way of an element through the queue.
#[derive(Clone, Copy)]
struct Passage {
    element: Element,
    add: u32,
    take: Option<u32>,
    enters: Span,
    leaves: Span,
}

impl Passage {
    fn new(prefix: &Prefix<'_>, element: Element, add: u32, take: Option<u32>) -> Self {
        let taken = take.map_or(NEVER, |take| prefix.returned(take));
        let asked = take.map_or(NEVER, |take| prefix.invoked(take));
        // An element enters before it leaves.
        let enters = Span { begin: prefix.invoked(add), end: prefix.returned(add).min(taken) };
        let leaves = Span { begin: asked.max(enters.begin), end: taken };
        Self { element, add, take, enters, leaves }
    }

    fn is_missing(&self) -> bool {
        self.leaves.end == NEVER
    }
}

/// The moments at which the operations take effect.
pub(super) fn schedule(prefix: &Prefix<'_>) -> Result<Schedule, Fault> {
    let passages = passages(prefix)?;
    let mut order = order(&passages)?;
    let empties = empties(prefix, &passages)?;
    // Each element leaves before the first empty moment that allows it. This keeps the order valid.
    let empties_before =
        |passage: &Passage| empties.partition_point(|&(moment, _)| moment < passage.leaves.begin);
    sort::by_number(&mut order, |passage| empties_before(passage) as u64);
    let mut schedule = Vec::new();
    let mut empties = empties.iter().copied().peekable();
    let mut entered = 0;
    let mut left = 0;
    for passage in order {
        while let Some(empty) = empties.next_if(|&(moment, _)| moment < passage.leaves.begin) {
            schedule.push(empty);
            entered = entered.max(empty.0);
        }
        entered = entered.max(passage.enters.begin);
        schedule.push((entered, passage.add));
        if let Some(take) = passage.take {
            left = left.max(entered).max(passage.leaves.begin);
            schedule.push((left, take));
        }
    }
    schedule.extend(empties);
    Ok(schedule)
}

/// The elements that were in the queue, sorted by the event at which they had entered.
fn passages(prefix: &Prefix<'_>) -> Result<Vec<Passage>, Fault> {
    let adds = prefix.adds();
    let mut takes = vec![None; adds.len()];
    let mut passages = Vec::new();
    for (by, action) in prefix.answered() {
        let Access::Take(Some(element)) = *action else { continue };
        let add = prefix.origin(&adds, element, by)?;
        if let Some(first) = takes[element as usize].replace(by) {
            return Err(Fault::Twice { by, first, element });
        }
        passages.push(Passage::new(prefix, element, add, Some(by)));
    }
    let mut missing = Vec::new();
    for (add, action) in prefix.answered() {
        if let Access::Add(element) = *action
            && takes[element as usize].is_none()
        {
            missing.push((add, element));
        }
    }
    sort::by_number(&mut missing, |&(add, _)| prefix.returned(add).into());
    let mut unanswered = unanswered_takes(prefix);
    for (add, element) in missing {
        passages.push(Passage::new(prefix, element, add, unanswered.next()));
    }
    sort::by_number(&mut passages, |passage| passage.enters.end.into());
    Ok(passages)
}

/// The dequeues that may have taken any element, sorted by invocation.
pub(super) fn unanswered_takes(prefix: &Prefix<'_>) -> impl Iterator<Item = u32> {
    let takes = prefix.begun().filter(|(_, operation)| matches!(operation.action, Access::Take(_)));
    let takes = takes.map(|(position, _)| position);
    takes.filter(|&take| prefix.returned(take) == NEVER && !prefix.has_failed(take))
}

/// An order in which the elements can both enter and leave. An element can be next if no other one
/// had to enter before it, and no other one had to leave before it.
fn order(passages: &[Passage]) -> Result<Vec<&Passage>, Fault> {
    let mut doors =
        [Door::new(passages, |passage| passage.enters), Door::new(passages, |passage| passage.leaves)];
    let mut open_doors = vec![0; passages.len()];
    let mut is_placed = vec![false; passages.len()];
    let mut order = Vec::with_capacity(passages.len());
    while order.len() < passages.len() {
        let most_urgent = doors.each_mut().map(|door| door.most_urgent(&is_placed));
        let placed = order.len();
        for (door, (end, _)) in doors.iter_mut().zip(most_urgent) {
            while let Some((_, place)) = door.by_begin.pop_if(|(begin, _)| *begin <= end) {
                open_doors[place] += 1;
                if open_doors[place] == 2 {
                    is_placed[place] = true;
                    order.push(&passages[place]);
                }
            }
        }
        if order.len() == placed {
            // Each of these two can pass one door, so it waits for the other at the other door.
            let [(_, overtaken), (_, early)] = most_urgent;
            let early = &passages[early];
            let by = early.take.expect("it had to leave");
            return Err(Fault::Skipped {
                by,
                early: early.element,
                held: with_rivals(passages, &[overtaken]),
            });
        }
    }
    Ok(order)
}

/// The entrance or the exit of the queue: events and places of passages, with the earliest last.
struct Door {
    /// Those that cannot pass yet.
    by_begin: Vec<(u32, usize)>,
    by_end: Vec<(u32, usize)>,
}

impl Door {
    fn new(passages: &[Passage], span: fn(&Passage) -> Span) -> Self {
        let sorted = |event: fn(Span) -> u32| {
            let mut events: Vec<_> = passages.iter().map(span).map(event).zip(0..).collect();
            sort::by_number(&mut events, |&(event, _)| event.into());
            events.reverse();
            events
        };
        Self { by_begin: sorted(|span| span.begin), by_end: sorted(|span| span.end) }
    }

    /// Of the elements that are not placed, the one that has to pass first.
    fn most_urgent(&mut self, is_placed: &[bool]) -> (u32, usize) {
        while self.by_end.pop_if(|(_, place)| is_placed[*place]).is_some() {}
        *self.by_end.last().expect("an element is left")
    }
}

/// For each dequeue that found nothing: a moment at which the queue can be empty. Sorted.
fn empties(prefix: &Prefix<'_>, passages: &[Passage]) -> Result<Schedule, Fault> {
    // The times at which some element has entered, and cannot have left.
    let mut occupied: Vec<Span> = Vec::new();
    for passage in passages.iter().filter(|passage| passage.enters.end < passage.leaves.begin) {
        match occupied.last_mut() {
            Some(span) if passage.enters.end <= span.end => span.end = span.end.max(passage.leaves.begin),
            _ => occupied.push(Span { begin: passage.enters.end, end: passage.leaves.begin }),
        }
    }
    let mut empties = Vec::new();
    for (by, _) in prefix.answered().filter(|(_, action)| **action == Access::Take(None)) {
        let asked = Span { begin: prefix.invoked(by), end: prefix.returned(by) };
        let begun = &occupied[..occupied.partition_point(|span| span.begin <= asked.begin)];
        let moment = begun.last().map_or(asked.begin, |span| span.end.max(asked.begin));
        if asked.end <= moment {
            return Err(Fault::NotEmpty { by, held: with_rivals(passages, &occupants(passages, asked)) });
        }
        empties.push((moment, by));
    }
    sort::by_number(&mut empties, |&(moment, _)| moment.into());
    Ok(empties)
}

/// The places of a few elements of which one is in the queue at each moment of a span.
fn occupants(passages: &[Passage], span: Span) -> Vec<usize> {
    let mut occupants = Vec::new();
    let mut moment = span.begin;
    let mut seen = 0;
    while moment < span.end {
        let entered = passages.partition_point(|passage| passage.enters.end <= moment);
        // Of those that stay equally long, this takes the first.
        let longest = (seen..entered).rev().max_by_key(|&place| passages[place].leaves.begin);
        let longest = longest.expect("the queue is occupied at this moment");
        occupants.push(longest);
        moment = passages[longest].leaves.begin;
        seen = entered;
    }
    occupants
}

/// The elements at these places, which are sorted. A missing element is certain to stay only
/// together with the earlier missing ones, which use up the dequeues without an answer. So these
/// are included. Each element comes with its enqueue.
fn with_rivals(passages: &[Passage], places: &[usize]) -> Vec<(Element, u32)> {
    let last_missing = places.iter().rfind(|&&place| passages[place].is_missing());
    let is_needed = |(place, passage): &(usize, &Passage)| {
        places.binary_search(place).is_ok() || passage.is_missing() && Some(place) < last_missing
    };
    passages.iter().enumerate().filter(is_needed).map(|(_, passage)| (passage.element, passage.add)).collect()
}
