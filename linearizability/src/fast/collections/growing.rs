//! Checks grow-only sets and lists.
//!
//! Every read must contain all the elements of every shorter read. Sorting the reads by length
//! therefore reveals the order of the adds: first the elements of the shortest read, then that read
//! itself, then the additional elements of the next read, and finally the elements that no read
//! returned. A list also reveals the order of the adds between two reads; for a set, that order
//! does not matter. Each operation is scheduled as early as this order and its invocation allow. If
//! that is too late for any operation, no valid order exists.

use super::{Fault, Prefix, Schedule};
use crate::{
    collection::{Access, Element, Shape},
    problem::NEVER,
    sort,
};

/// A read of all elements that was answered.
#[derive(Clone, Copy)]
struct Read<'a> {
    position: u32,
    elements: &'a [Element],
}

/// An event, and the operation to which it belongs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Bound {
    event: u32,
    by: u32,
}

/// When the elements came into the collection.
struct Arrivals<'a> {
    prefix: &'a Prefix<'a>,
    /// The reads, sorted by length.
    reads: Vec<Read<'a>>,
    /// For each element: the first operation that may have added it.
    adds: Vec<Option<u32>>,
    /// For each element: the last invocation before which it was not there.
    after: Vec<Option<Bound>>,
    /// For each element: the first answer at which it was there.
    before: Vec<Option<Bound>>,
}

/// The moments at which the operations take effect.
pub(super) fn schedule(prefix: &Prefix<'_>) -> Result<Schedule, Fault> {
    let arrivals = Arrivals::new(prefix)?;
    arrivals.find_lost()?;
    arrivals.compare_reads()?;
    arrivals.schedule()
}

impl<'a> Arrivals<'a> {
    fn new(prefix: &'a Prefix<'a>) -> Result<Self, Fault> {
        let adds = prefix.adds();
        let invocation = |by| Bound { event: prefix.invoked(by), by };
        let mut after: Vec<_> = adds.iter().map(|add| add.map(invocation)).collect();
        let mut before: Vec<Option<Bound>> = vec![None; adds.len()];
        let mut last_found_by = vec![None; adds.len()];
        let mut reads = Vec::new();
        for (by, action) in prefix.answered() {
            let found = match action {
                Access::Add(element) | Access::Present(element) => std::slice::from_ref(element),
                Access::Read(elements) => {
                    reads.push(Read { position: by, elements });
                    elements
                }
                Access::Absent(element) => {
                    let after = &mut after[*element as usize];
                    *after = (*after).max(Some(invocation(by)));
                    continue;
                }
                Access::Take(_) | Access::Nothing => continue,
            };
            let answer = Bound { event: prefix.returned(by), by };
            for &element in found {
                prefix.origin(&adds, element, by)?;
                if last_found_by[element as usize].replace(by) == Some(by) {
                    return Err(Fault::Twice { by, first: by, element });
                }
                let before = before[element as usize].get_or_insert(answer);
                *before = answer.min(*before);
            }
        }
        sort::by_number(&mut reads, |read| read.elements.len() as u64);
        Ok(Self { prefix, reads, adds, after, before })
    }

    /// The operation that shows that an element was there before this event.
    fn shown_before(&self, element: Element, event: u32) -> Option<u32> {
        let before = self.before[element as usize].filter(|before| before.event < event)?;
        // The acknowledgement tells users more than a read that came a moment earlier.
        let acknowledged = self.adds[element as usize].filter(|&add| self.prefix.returned(add) < event);
        Some(acknowledged.unwrap_or(before.by))
    }

    /// Looks for an answer without an element that was there before the request.
    fn find_lost(&self) -> Result<(), Fault> {
        for (by, action) in self.prefix.answered() {
            if let Access::Absent(element) = *action
                && let Some(shown_by) = self.shown_before(element, self.prefix.invoked(by))
            {
                return Err(Fault::Lost { by, element, shown_by, others: Vec::new() });
            }
        }
        let mut answers: Vec<_> = self.before.iter().flatten().map(|before| before.event).collect();
        answers.sort_unstable();
        for read in &self.reads {
            let invoked = self.prefix.invoked(read.position);
            let is_due = |element: &Element| self.shown_before(*element, invoked).is_some();
            // Counting takes no longer than the read is long.
            let due = answers.partition_point(|&answer| answer < invoked);
            if read.elements.iter().filter(|element| is_due(element)).count() == due {
                continue;
            }
            let has = self.members(read.elements);
            let mut others: Vec<_> =
                self.elements().filter(|&element| !has[element as usize]).filter(is_due).collect();
            sort::by_number(&mut others, |&element| {
                self.before[element as usize].map_or(0, |before| before.event.into())
            });
            let element = others.remove(0);
            let shown_by = self.shown_before(element, invoked).expect("it is due");
            return Err(Fault::Lost { by: read.position, element, shown_by, others });
        }
        Ok(())
    }

    fn elements(&self) -> impl Iterator<Item = Element> + use<> {
        0..self.adds.len() as Element
    }

    /// For each element: whether it is among these.
    fn members(&self, elements: &[Element]) -> Vec<bool> {
        let mut members = vec![false; self.adds.len()];
        for &element in elements {
            members[element as usize] = true;
        }
        members
    }

    /// Checks that each read has all that the next shorter one has; in a list, at the same places.
    fn compare_reads(&self) -> Result<(), Fault> {
        let mut last_found_by = vec![None; self.adds.len()];
        for (shorter, longer) in self.reads.iter().zip(self.reads.iter().skip(1)) {
            let difference = if self.prefix.history.shape == Shape::List {
                let pairs = shorter.elements.iter().zip(longer.elements);
                pairs.map(|(one, other)| [*one, *other]).find(|[one, other]| one != other)
            } else {
                for &element in longer.elements {
                    last_found_by[element as usize] = Some(longer.position);
                }
                let is_missing =
                    |element: &&Element| last_found_by[**element as usize] != Some(longer.position);
                shorter.elements.iter().find(is_missing).map(|&one| {
                    let has = self.members(shorter.elements);
                    let other = longer.elements.iter().find(|&&other| !has[other as usize]);
                    [one, *other.expect("the longer read has something else instead")]
                })
            };
            if let Some(elements) = difference {
                return Err(Fault::Forked { reads: [shorter.position, longer.position], elements });
            }
        }
        Ok(())
    }

    fn schedule(&self) -> Result<Schedule, Fault> {
        let prefix = self.prefix;
        let absent = prefix.answered().filter(|(_, action)| matches!(action, Access::Absent(_)));
        let mut line = Scheduler {
            arrivals: self,
            schedule: absent.map(|(position, _)| (prefix.invoked(position), position)).collect(),
            moments: vec![NEVER; self.adds.len()],
            earliest_add: 0,
            earliest_read: 0,
            latest: None,
            ahead: None,
        };
        for read in &self.reads {
            for &element in read.elements {
                if line.add(element)? && prefix.history.shape == Shape::List {
                    line.close(read.position, line.earliest_read);
                }
            }
            let moment = line.earliest_read.max(prefix.invoked(read.position));
            line.schedule.push((moment, read.position));
            line.close(read.position, moment);
        }
        for element in self.elements().filter(|&element| self.before[element as usize].is_some()) {
            line.add(element)?;
        }
        // What remains needs only that its element is there.
        for (position, action) in prefix.answered() {
            if let Access::Add(element) | Access::Present(element) = *action
                && self.adds[element as usize] != Some(position)
            {
                line.schedule.push((line.moments[element as usize].max(prefix.invoked(position)), position));
            }
        }
        Ok(line.schedule)
    }
}

/// The adds and reads that have their moments.
struct Scheduler<'a> {
    arrivals: &'a Arrivals<'a>,
    schedule: Schedule,
    /// For each element: the moment of its add, or [`NEVER`].
    moments: Vec<u32>,
    /// The first moment for the next add.
    earliest_add: u32,
    /// The first moment for the next read.
    earliest_read: u32,
    /// The element that came last for certain, after its bound.
    latest: Option<(Bound, Element)>,
    /// The same, of the elements that are ahead of all further ones, and the read that shows this.
    ahead: Option<(Bound, Element, u32)>,
}

impl Scheduler<'_> {
    /// Gives an element its moment. Returns whether it had none.
    fn add(&mut self, element: Element) -> Result<bool, Fault> {
        let place = element as usize;
        if self.moments[place] != NEVER {
            return Ok(false);
        }
        if let Some((bound, early, by)) = self.ahead
            && let Some(shown_by) = self.arrivals.shown_before(element, bound.event)
        {
            return Err(Fault::Overtaken { by, element, shown_by, early, absent_for: bound.by });
        }
        let add = self.arrivals.adds[place].expect("what was found has an origin");
        let after = self.arrivals.after[place].expect("it was not there before its add");
        let moment = self.earliest_add.max(after.event);
        self.moments[place] = moment;
        self.schedule.push((moment, add));
        self.earliest_read = self.earliest_read.max(moment);
        self.latest = self.latest.max(Some((after, element)));
        Ok(true)
    }

    /// Puts all further adds after this moment and after the elements so far, as a read demands.
    fn close(&mut self, read: u32, moment: u32) {
        self.earliest_add = self.earliest_add.max(moment);
        self.ahead = self.latest.map(|(bound, element)| (bound, element, read));
    }
}
