//! Generates set, queue and string histories in Jepsen's format.

use std::{collections::VecDeque, fmt::Write as _};

use crate::histories::Random;

/// What the clients use. No element is added twice.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Collection {
    /// Adds, and a few reads of all elements.
    Set,
    /// As many enqueues as dequeues.
    Queue,
    /// Appends, and a few reads of the whole text.
    Text,
}

const CLIENTS: usize = 10;
/// The reads of a set or a text. Each is as long as the history before it, so a fixed number of them
/// keeps the size of the file in proportion.
const READS: usize = 5;
/// One in this number of adds gets no answer, although it takes effect.
const UNANSWERED: u64 = 100;

/// An operation in progress.
struct Open {
    function: &'static str,
    /// The element that it adds.
    element: Option<usize>,
    /// The type and the value of its last event, once it has taken effect.
    end: Option<(&'static str, String)>,
}

/// A history of ten clients. If the store `loses_one` element, it does so in the middle.
pub fn generate(collection: Collection, operations: usize, mut loses_one: bool) -> String {
    let mut random = Random::new(1);
    let mut text = String::new();
    let mut held = VecDeque::new();
    let mut clients: [Option<Open>; CLIENTS] = Default::default();
    let mut invoked = 0;
    while invoked < operations || clients.iter().any(Option::is_some) {
        let client = random.below(CLIENTS as u64) as usize;
        let mut log = |kind: &str, function: &str, value: &str| {
            writeln!(text, "{client}\t:{kind}\t:{function}\t{value}").expect("a string takes everything");
        };
        match &mut clients[client] {
            None if invoked == operations => (),
            free @ None => {
                invoked += 1;
                let is_read = invoked.is_multiple_of(operations / READS);
                let (function, element) = match collection {
                    Collection::Queue if random.below(2) == 0 => ("dequeue", None),
                    Collection::Queue => ("enqueue", Some(invoked)),
                    Collection::Set if is_read => ("read", None),
                    Collection::Set => ("add", Some(invoked)),
                    Collection::Text if is_read => ("get", None),
                    Collection::Text => ("append", Some(invoked)),
                };
                log("invoke", function, &spelt(collection, element));
                *free = Some(Open { function, element, end: None });
            }
            Some(Open { element: Some(element), end: end @ None, .. }) => {
                let is_lost = loses_one && operations / 2 < *element;
                if is_lost {
                    loses_one = false;
                } else {
                    held.push_back(*element);
                }
                let kind = if !is_lost && random.below(UNANSWERED) == 0 { "info" } else { "ok" };
                *end = Some((kind, spelt(collection, Some(*element))));
            }
            Some(Open { element: None, end: end @ None, .. }) => {
                *end = Some(("ok", find(collection, &mut held)));
            }
            Some(Open { function, end: Some((kind, value)), .. }) => {
                log(kind, function, value);
                clients[client] = None;
            }
        }
    }
    text
}

/// An element as the value of an event.
fn spelt(collection: Collection, element: Option<usize>) -> String {
    match element {
        None => "nil".to_owned(),
        Some(element) if collection == Collection::Text => format!("\"{element} \""),
        Some(element) => element.to_string(),
    }
}

/// The answer to a read or a dequeue.
fn find(collection: Collection, held: &mut VecDeque<usize>) -> String {
    let all = || held.iter().map(|element| format!("{element} ")).collect::<String>();
    match collection {
        Collection::Set => format!("#{{{}}}", all()),
        Collection::Text => format!("\"{}\"", all()),
        Collection::Queue => spelt(collection, held.pop_front()),
    }
}
