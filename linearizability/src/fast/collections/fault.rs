//! The kinds of violation that a collection can have, and the message for each kind.

use super::Prefix;
use crate::{
    collection::{Access, Element, Shape},
    history::ClientId,
    reason::shorten,
};

/// Why no order exists. `by` is the operation whose answer shows it.
#[derive(Debug)]
pub(super) enum Fault {
    /// An element was found before any add of it began, or all those adds failed.
    NeverAdded { by: u32, element: Element },
    /// An element is twice in a list, or was dequeued twice.
    Twice { by: u32, first: u32, element: Element },
    /// An element is missing that was there before the request, and so are the `others`.
    Lost { by: u32, element: Element, shown_by: u32, others: Vec<Element> },
    /// Each read has its element ahead of that of the other read.
    Forked { reads: [u32; 2], elements: [Element; 2] },
    /// A read has `early` ahead of an element. But `shown_by` had this element before `absent_for`
    /// began, which added `early` or did not find it.
    Overtaken { by: u32, element: Element, shown_by: u32, early: Element, absent_for: u32 },
    /// `early` was dequeued while one of the `held` elements was ahead of it. Each of those comes
    /// with its enqueue.
    Skipped { by: u32, early: Element, held: Vec<(Element, u32)> },
    /// A queue was called empty, but always had one of the `held` elements.
    NotEmpty { by: u32, held: Vec<(Element, u32)> },
}

/// The words for what a sentence names.
pub(super) struct Names<'a> {
    pub(super) collection: String,
    /// The client of the operation at a position.
    pub(super) client: &'a dyn Fn(u32) -> ClientId,
    pub(super) element: &'a dyn Fn(Element) -> String,
}

/// The most elements in an enumeration.
const MAX_ELEMENTS: usize = 5;

impl Names<'_> {
    fn one(&self, element: Element) -> String {
        format!("`{}`", shorten(&(self.element)(element)))
    }

    fn several(&self, elements: &[Element]) -> String {
        let names: Vec<_> = elements.iter().take(MAX_ELEMENTS).map(|&element| self.one(element)).collect();
        match elements.len() - names.len() {
            0 => names.join(", "),
            more => format!("{} and {more} more", names.join(", ")),
        }
    }
}

impl Fault {
    /// The operations that show the fault, sorted.
    pub(super) fn operations(&self) -> Vec<u32> {
        let mut operations = match *self {
            Self::NeverAdded { by, .. } => vec![by],
            Self::Twice { by, first, .. } => vec![by, first],
            Self::Lost { by, shown_by, .. } => vec![by, shown_by],
            Self::Forked { reads, .. } => reads.to_vec(),
            Self::Overtaken { by, shown_by, absent_for, .. } => vec![by, shown_by, absent_for],
            Self::Skipped { by, ref held, .. } | Self::NotEmpty { by, ref held } => {
                held.iter().map(|&(_, add)| add).chain([by]).collect()
            }
        };
        operations.sort_unstable();
        operations.dedup();
        operations
    }

    /// The elements without which there would be no fault, sorted.
    pub(super) fn elements(&self) -> Vec<Element> {
        let mut elements = match *self {
            Self::NeverAdded { element, .. } | Self::Twice { element, .. } | Self::Lost { element, .. } => {
                vec![element]
            }
            Self::Forked { elements, .. } => elements.to_vec(),
            Self::Overtaken { element, early, .. } => vec![element, early],
            Self::Skipped { early, ref held, .. } => {
                held.iter().map(|&(element, _)| element).chain([early]).collect()
            }
            Self::NotEmpty { ref held, .. } => held.iter().map(|&(element, _)| element).collect(),
        };
        elements.sort_unstable();
        elements
    }

    pub(super) fn sentence(&self, prefix: &Prefix<'_>, names: &Names<'_>) -> String {
        let Names { collection, client, element: _ } = names;
        let shape = prefix.history.shape;
        let (added, add) = match shape {
            Shape::Set => ("added", "add"),
            Shape::List => ("appended", "append"),
            Shape::Queue => ("enqueued", "enqueue"),
        };
        let was_there = |element: Element, shown_by: u32| {
            let element = names.one(element);
            let event = prefix.returned(shown_by);
            match prefix.operation(shown_by).action {
                Access::Add(_) => format!("the {add} of {element} had been acknowledged at event {event}"),
                _ => format!("{} had already seen {element} at event {event}", client(shown_by)),
            }
        };
        match *self {
            Self::NeverAdded { by, element } => {
                let mut adds =
                    prefix.begun().filter(|(_, operation)| operation.action == Access::Add(element));
                let name = names.one(element);
                let cause = match adds.find(|&(position, _)| prefix.has_failed(position)) {
                    Some((_, operation)) => format!("its {add} failed at event {}", operation.failed),
                    None => format!("no client had {added} {name}"),
                };
                format!("{} found {name} in {collection}, but {cause}.", client(by))
            }
            Self::Twice { by, first, element } => {
                let element = names.one(element);
                let found = if by == first {
                    format!("{} found {element} twice in {collection}", client(by))
                } else {
                    format!(
                        "{} dequeued {element} from {collection}, and so did {}",
                        client(first),
                        client(by)
                    )
                };
                format!("{found}, but it was only {added} once.")
            }
            Self::Lost { by, element, shown_by, ref others } => {
                let others = match others.as_slice() {
                    [] => String::new(),
                    others => format!(" Also missing: {}.", names.several(others)),
                };
                let name = names.one(element);
                let before = was_there(element, shown_by);
                format!("{} did not find {name} in {collection}, although {before}.{others}", client(by))
            }
            Self::Forked { reads, elements } => {
                let [one, other] = elements.map(|element| names.one(element));
                let [first, second] = reads.map(client);
                if shape == Shape::List {
                    format!("{first} found {one} in {collection} at the index where {second} found {other}.")
                } else {
                    format!(
                        "{first} found {one} but not {other} in {collection}, while {second} found {other} \
                         but not {one}."
                    )
                }
            }
            Self::Overtaken { by, element, shown_by, early, absent_for: _ } => {
                let is_found =
                    matches!(&prefix.operation(by).action, Access::Read(all) if all.contains(&element));
                let relation = if is_found { "ahead of" } else { "but not" };
                let before = was_there(element, shown_by);
                let [early, element] = [early, element].map(|element| names.one(element));
                let found = format!("{} found {early} {relation} {element} in {collection}", client(by));
                format!("{found}, although {before}, and {early} was only {added} later.")
            }
            Self::Skipped { by, early, ref held } => {
                let early = names.one(early);
                let (ahead, why) = stayed(prefix, names, held, was_there);
                let took = format!("{} dequeued {early} from {collection}", client(by));
                format!("{took} while {ahead} was ahead of it: {why}.")
            }
            Self::NotEmpty { by, ref held } => {
                let (element, why) = stayed(prefix, names, held, was_there);
                format!("{} found {collection} empty while it still contained {element}: {why}.", client(by))
            }
        }
    }
}

/// Names the elements of which one stayed in a queue, and says why. It is not certain which one it
/// was, but one that no dequeue of the whole history returns is probably lost.
fn stayed(
    prefix: &Prefix<'_>,
    names: &Names<'_>,
    held: &[(Element, u32)],
    was_there: impl Fn(Element, u32) -> String,
) -> (String, String) {
    let mut is_returned = vec![false; prefix.history.elements];
    for operation in &prefix.history.operations {
        if let Access::Take(Some(element)) = operation.action {
            is_returned[element as usize] = true;
        }
    }
    let why = match held.iter().rfind(|&&(element, _)| !is_returned[element as usize]) {
        Some(&(element, add)) => format!("{}, and no dequeue returned it", was_there(element, add)),
        None => was_there(held[0].0, held[0].1),
    };
    let latest_first: Vec<_> = held.iter().rev().map(|&(element, _)| element).collect();
    let one_of = if held.len() == 1 { "" } else { "one of " };
    (format!("{one_of}{}", names.several(&latest_first)), why)
}
