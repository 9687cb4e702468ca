//! Expands a `:drain`, which removes all elements from a queue, into individual dequeues: one per
//! element, plus one that finds the queue empty.
//!
//! If no other event occurs during the drain and its elements are not given as a set, the dequeues
//! run sequentially. Otherwise there is no way to know when each one took effect, so each dequeue
//! gets its own client and spans the whole drain.

use std::vec;

use super::{
    super::{
        Contents, ReadError, ReadProblem,
        edn::{NIL, Value},
    },
    Reading,
    event::{JepsenEvent, Process, name_of_key, pair},
    scan::{Record, scan},
};
use crate::hash::Lookup;

/// What is known of a drain when it has ended.
#[derive(Clone, Copy)]
struct Drain {
    dequeues: usize,
    /// Whether its elements have an order, and no event of a client came between its two events.
    is_in_order: bool,
}

/// The drains of a text.
pub(super) struct Drains {
    /// Those that are still to be invoked. `None` if it is unknown what one took.
    coming: vec::IntoIter<Option<Drain>>,
    open: Lookup<Process, Drain>,
}

fn is_drain(event: &JepsenEvent<'_>) -> bool {
    event.function == "drain" && event.process != Process::Nemesis
}

impl Drains {
    /// Reads ahead, because the number of dequeues has to be known when a drain is invoked.
    pub(super) fn of(text: &str, reading: Reading) -> Result<Self, ReadError> {
        let mut drains = Vec::new();
        let mut open = Lookup::default();
        let mut events = 0_u64;
        let mut look = |event: JepsenEvent<'_>| {
            events += u64::from(event.process != Process::Nemesis);
            if is_drain(&event) && event.kind == "invoke" {
                let key = key_and_elements(&event).0.map(name_of_key).transpose()?;
                open.insert(event.process, (drains.len(), events, key));
                drains.push(None);
            } else if is_drain(&event)
                && let Some((place, invoked, key)) = open.remove(&event.process)
                && event.kind != "info"
            {
                let (key_at_end, elements) = key_and_elements(&event);
                if key_at_end.is_some() && key_at_end.map(name_of_key).transpose()? != key {
                    return Err(ReadProblem::expected("the key that the `:drain` was invoked with"));
                }
                if reading.nil_is_unknown && event.kind == "ok" && *elements == NIL {
                    return Err(ReadProblem::expected(
                        "the drained elements; if `nil` means unknown, this drain may have removed any \
                         number of them",
                    ));
                }
                let has_order = !matches!(elements, Value::Set(_));
                let dequeues = taken(&event)?.len() + 1;
                drains[place] = Some(Drain { dequeues, is_in_order: has_order && invoked + 1 == events });
            }
            Ok(())
        };
        scan(text, &mut Contents::default(), &mut look)?;
        Ok(Self { coming: drains.into_iter(), open: Lookup::default() })
    }

    /// Records an event, or the events of the dequeues that it stands for.
    pub(super) fn expand<'a>(
        &mut self,
        event: JepsenEvent<'a>,
        record: &mut Record<'_, 'a>,
    ) -> Result<(), ReadProblem> {
        if !is_drain(&event) {
            return record(event);
        }
        let dequeue = |drain: Drain, number: usize, kind: &str, value: &Value<'a>| {
            let process = if drain.is_in_order || number == 0 {
                event.process.clone()
            } else {
                Process::Helper(Box::new(event.process.clone()), number)
            };
            JepsenEvent {
                key: key_and_elements(&event).0.cloned(),
                time_ns: event.time_ns,
                ..JepsenEvent::new(process, kind, "dequeue", value.clone())
            }
        };
        if event.kind == "invoke" {
            let unknown = "a `:drain` that ends with `:ok` or `:fail`; this one may have removed any number of \
                 elements";
            let drain = self.coming.next().flatten().ok_or_else(|| ReadProblem::expected(unknown))?;
            self.open.insert(event.process.clone(), drain);
            let begun = if drain.is_in_order { 1 } else { drain.dequeues };
            return (0..begun).try_for_each(|number| record(dequeue(drain, number, "invoke", &NIL)));
        }
        // The recorder refuses the end of what was not invoked.
        let Some(drain) = self.open.remove(&event.process) else { return record(event) };
        for (number, value) in taken(&event)?.iter().chain([&NIL]).enumerate() {
            if drain.is_in_order && 0 < number {
                record(dequeue(drain, number, "invoke", &NIL))?;
            }
            record(dequeue(drain, number, &event.kind, value))?;
        }
        Ok(())
    }
}

/// The key of a drain, if it has one, and the rest of its value. `[1 2]` is two elements.
fn key_and_elements<'e, 'a>(event: &'e JepsenEvent<'a>) -> (Option<&'e Value<'a>>, &'e Value<'a>) {
    let is_no_element = |value: &Value<'_>| {
        *value == NIL || matches!(value, Value::Vector(_) | Value::Group(_) | Value::Set(_))
    };
    match (&event.key, pair(&event.value)) {
        (None, Some((key, elements))) if is_no_element(elements) => (Some(key), elements),
        (key, _) => (key.as_ref(), &event.value),
    }
}

/// The elements that the end of a drain names.
fn taken<'e, 'a>(event: &'e JepsenEvent<'a>) -> Result<&'e [Value<'a>], ReadProblem> {
    match key_and_elements(event).1 {
        elements if event.kind != "ok" || *elements == NIL => Ok(&[]),
        Value::Vector(elements) | Value::Group(elements) | Value::Set(elements) => Ok(elements),
        _ => Err(ReadProblem::expected("the drained elements, such as `[1 2]`")),
    }
}

#[cfg(test)]
mod tests {
    use crate::{Budget, Verdict, check, formats::jepsen::read_queues, specifications::queue::Queues};

    /// The verdict or the refusal, after 1, 2 and 3 were enqueued.
    fn verdict(drains: &str) -> String {
        let enqueues: String =
            (1..=3).map(|value| format!("0 :invoke :enqueue {value}\n0 :ok :enqueue {value}\n")).collect();
        match read_queues(&(enqueues + drains))
            .map(|read| check(&Queues::default(), &read.history, Budget::default()))
        {
            Ok(report) if matches!(report.verdict, Verdict::Linearizable { .. }) => "linearizable".to_owned(),
            Ok(report) => report.verdict.to_string(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn the_clients_of_a_drain_are_explained() {
        let text = "2 :invoke :enqueue 5\n2 :ok :enqueue 5\n0 :invoke :drain\n0 :ok :drain #{5 6 7}\n";
        let recording = read_queues(text).unwrap();
        let all: Vec<_> = recording.history.operations().iter().map(|operation| operation.id).collect();
        let expected = [
            "client 1 is part of a drain by process 0",
            "client 3 to client 4 are part of a drain by process 0",
        ];
        assert_eq!(recording.who_did(&all), expected);
        assert!(recording.who_did(&all[..2]).is_empty());
    }

    #[test]
    fn a_drain_takes_all_elements() {
        for (drains, expected) in [
            ("0 :invoke :drain nil\n0 :ok :drain [1 2 3]\n", "linearizable"),
            ("0 :invoke :drain nil\n0 :ok :drain nil\n", "found queue empty while"),
            ("0 :invoke :drain nil\n0 :fail :drain nil\n", "linearizable"),
            ("0 :invoke :drain nil\n0 :ok :drain [1 2]\n", "found queue empty while it still contained `3`"),
            ("0 :invoke :drain nil\n0 :ok :drain [2 1 3]\n", "`2` from queue while `1` was ahead"),
            (
                "0 :invoke :drain nil\n1 :invoke :drain nil\n1 :ok :drain [2]\n0 :ok :drain [1 3]\n",
                "linearizable",
            ),
            ("0 :invoke :drain nil\n1 :invoke :drain nil\n1 :ok :drain []\n0 :ok :drain [1 3]\n", "`2`"),
            ("0 :invoke :drain nil\n0 :info :drain nil\n", "line 7: expected a `:drain` that ends"),
            ("0 :invoke :drain\n0 :ok :drain #{3 1 2}\n", "linearizable"),
            ("0 :invoke :drain\n0 :ok :drain #{2 1}\n", "`3`"),
            ("0 :invoke :drain\n0 :ok :drain (2 1 3)\n", "while `1` was ahead"),
            (
                "0 :invoke :enqueue [7 4]\n0 :ok :enqueue [7 4]\n0 :invoke :drain [7 nil]\n0 :ok :drain [7 [4]]\n",
                "linearizable",
            ),
            ("0 :invoke :drain [7 nil]\n0 :ok :drain [7 [1 2 3]]\n", "found `1` in 7"),
            ("0 :invoke :drain nil\n0 :ok :drain [7 [1]]\n", "line 8: expected the key"),
            ("0 :ok :drain [1]\n", "line 7: expected this event to end an open operation"),
        ] {
            assert!(verdict(drains).contains(expected), "{drains}{}", verdict(drains));
        }
    }
}
