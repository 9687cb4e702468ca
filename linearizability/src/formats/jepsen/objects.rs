//! Converts Jepsen events into operations on locks, sets and queues.

use std::collections::BTreeSet;

use super::{
    super::{
        AGAIN, ReadProblem, Recording,
        edn::{NIL, Value},
        found_in_set,
    },
    Reading,
    event::{JepsenEvent, content, name_of_key},
    recorder::Meaning,
};
use crate::specifications::{mutex, queue, set};

/// `:acquire` and `:release`.
pub(super) struct LockEvents;
/// `:add`, `:remove`, `:contains` and `:read`.
pub(super) struct SetEvents {
    reading: Reading,
    /// The number of reads that returned `nil`.
    nil_reads: u64,
}
/// `:enqueue`, `:dequeue` and `:drain`.
pub(super) struct QueueEvents;

/// The name of the set in histories without keys.
const ONE_SET: &str = "set";

fn element(value: &Value<'_>) -> Result<String, ReadProblem> {
    content(value).ok_or_else(|| ReadProblem::expected("an element that is a number or a string"))
}

/// Whether an `:ok` has the same value as the request, or none.
fn repeats<I: PartialEq>(
    event: &JepsenEvent<'_>,
    input: Result<I, ReadProblem>,
    asked: &I,
) -> Result<(), ReadProblem> {
    if *event.key_and_value().1 == NIL || input.as_ref() == Ok(asked) {
        return Ok(());
    }
    Err(ReadProblem::expected("the values that the operation was invoked with"))
}

impl Meaning for LockEvents {
    type Input = mutex::Input<String>;
    type Output = mutex::Output;

    fn input(&mut self, event: &JepsenEvent<'_>) -> Result<Self::Input, ReadProblem> {
        let key = event.key_or("lock")?;
        match &*event.function {
            "acquire" => Ok(mutex::Input::Acquire(key)),
            "release" => Ok(mutex::Input::Release(key)),
            _ => Err(ReadProblem::expected("a lock operation: `:acquire` or `:release`")),
        }
    }

    fn is_about(&self, event: &JepsenEvent<'_>, input: &Self::Input) -> bool {
        match input {
            mutex::Input::Acquire(_) => event.function == "acquire",
            mutex::Input::Release(_) => event.function == "release",
        }
    }

    fn output(&mut self, _: &JepsenEvent<'_>, _: &Self::Input) -> Result<Option<Self::Output>, ReadProblem> {
        Ok(Some(mutex::Output::Done))
    }
}

impl SetEvents {
    pub(super) fn new(reading: Reading) -> Self {
        Self { reading, nil_reads: 0 }
    }
}

impl Meaning for SetEvents {
    type Input = (String, set::Input<String>);
    type Output = set::Output<String>;

    fn input(&mut self, event: &JepsenEvent<'_>) -> Result<Self::Input, ReadProblem> {
        let (key, value) = event.key_and_value();
        // Some recorders put the later result into the request, which may be a vector of two.
        let is_result = event.function == "read" && event.key.is_none() && content(value).is_some();
        let key = key.filter(|_| !is_result).map_or_else(|| Ok(ONE_SET.to_owned()), name_of_key)?;
        let input = match &*event.function {
            "add" => set::Input::Add(element(value)?),
            "remove" => set::Input::Remove(element(value)?),
            "contains" => set::Input::Contains(element(value)?),
            "read" => set::Input::Elements,
            _ => {
                return Err(ReadProblem::expected(
                    "a set operation: `:add V`, `:remove V`, `:contains V` or `:read nil`",
                ));
            }
        };
        Ok((key, input))
    }

    fn is_about(&self, event: &JepsenEvent<'_>, (_, input): &Self::Input) -> bool {
        event.function
            == match input {
                set::Input::Add(_) => "add",
                set::Input::Remove(_) => "remove",
                set::Input::Contains(_) => "contains",
                set::Input::Elements => "read",
            }
    }

    fn output(
        &mut self,
        event: &JepsenEvent<'_>,
        asked: &Self::Input,
    ) -> Result<Option<Self::Output>, ReadProblem> {
        let (key, input) = asked;
        let value = match event.key_and_value() {
            (Some(other), value) if name_of_key(other).as_ref() == Ok(key) => value,
            _ => &event.value,
        };
        Ok(match (input, value) {
            (set::Input::Add(_) | set::Input::Remove(_), _) => {
                repeats(event, self.input(event), asked)?;
                Some(set::Output::Done)
            }
            (set::Input::Contains(_), Value::Word(word)) if word == "true" => Some(set::Output::Present),
            (set::Input::Contains(_), Value::Word(word)) if word == "false" => Some(set::Output::Absent),
            (set::Input::Contains(_), _) => return Err(ReadProblem::expected("`true` or `false`")),
            (set::Input::Elements, Value::Vector(all) | Value::Group(all) | Value::Set(all)) => {
                // Numbers and strings in quotes do not begin with these words.
                let elements = all.iter().map(element).collect::<Result<_, _>>()?;
                Some(set::Output::Elements(found_in_set(elements, AGAIN)))
            }
            // Clojure has `nil` for an empty sequence.
            (set::Input::Elements, value) if *value == NIL => {
                self.nil_reads += 1;
                (!self.reading.nil_is_unknown).then(|| set::Output::Elements(BTreeSet::new()))
            }
            (set::Input::Elements, _) => {
                return Err(ReadProblem::expected(
                    "all elements, as in `#{1 2}`; counters are not supported",
                ));
            }
        })
    }

    fn finish(&self, recording: &mut Recording<Self::Input, Self::Output>) {
        recording.nil_reads = self.nil_reads;
    }
}

impl Meaning for QueueEvents {
    type Input = queue::Input<String, String>;
    type Output = queue::Output<String>;

    const HAS_DRAINS: bool = true;

    fn input(&mut self, event: &JepsenEvent<'_>) -> Result<Self::Input, ReadProblem> {
        let key = event.key_or("queue")?;
        match &*event.function {
            "enqueue" => Ok(queue::Input::Enqueue(key, element(event.key_and_value().1)?)),
            "dequeue" => Ok(queue::Input::Dequeue(key)),
            _ => Err(ReadProblem::expected("`:enqueue V`, `:dequeue nil` or `:drain nil` for a queue")),
        }
    }

    fn is_about(&self, event: &JepsenEvent<'_>, input: &Self::Input) -> bool {
        match input {
            queue::Input::Enqueue(..) => event.function == "enqueue",
            queue::Input::Dequeue(_) => event.function == "dequeue",
        }
    }

    fn output(
        &mut self,
        event: &JepsenEvent<'_>,
        input: &Self::Input,
    ) -> Result<Option<Self::Output>, ReadProblem> {
        Ok(Some(match (input, event.key_and_value().1) {
            (queue::Input::Enqueue(..), _) => {
                repeats(event, self.input(event), input)?;
                queue::Output::Enqueued
            }
            (queue::Input::Dequeue(_), value) if *value == NIL => queue::Output::Empty,
            (queue::Input::Dequeue(_), value) => queue::Output::Dequeued(element(value)?),
        }))
    }
}
