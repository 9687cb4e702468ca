//! Looks for another verdict when a history is read with other options. Files do not give the
//! initial values of keys, and Jepsen's files do not define what a failed comparison, a `nil`
//! and a number in quotes mean.

use std::{collections::BTreeMap, fmt};

use linearizability::{
    Ending, History, Verdict,
    formats::{
        Order,
        jepsen::{Reading, Recording},
    },
    specifications::key_value::{Command, Reply},
};
use serde::Serialize;

use super::{super::implementations::quoted, Arguments};

/// A verdict that differs from the printed one.
#[derive(Debug, Serialize)]
pub(super) struct Otherwise {
    /// The options that lead to this verdict.
    options: Vec<String>,
    verdict: &'static str,
    #[serde(skip)]
    supposing: String,
    #[serde(skip)]
    event: Option<u64>,
}

/// Shows the command-line options.
impl fmt::Display for Otherwise {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { options, verdict, supposing, event } = self;
        let options = options.iter().map(|word| quoted(word)).collect::<Vec<_>>().join(" ");
        match event {
            None => {
                write!(f, "This rests on how the file is read. If {supposing}, it is {verdict}: {options}")
            }
            Some(event) => write!(f, "If {supposing}, it is a {verdict} at event {event}: {options}"),
        }
    }
}

/// One way to read a history.
#[derive(Clone, Debug)]
pub(super) struct Taken {
    pub(super) reading: Reading,
    initial: Option<String>,
    pub(super) by_time: bool,
    /// The options for this reading, beside those that were given.
    options: Vec<String>,
    supposing: Vec<String>,
}

impl Taken {
    /// The reading that was asked for.
    pub(super) fn of(arguments: &Arguments) -> Self {
        let Arguments { strict_cas, nil_unknown, ignore_quotes, ref initial, by_time, .. } = *arguments;
        let reading = Reading {
            failed_cas_compared: strict_cas,
            nil_is_unknown: nil_unknown,
            ignores_quotes: ignore_quotes,
        };
        Self { reading, initial: initial.clone(), by_time, options: Vec::new(), supposing: Vec::new() }
    }

    /// The initial value of every key, spelt as this reading spells the values of the file.
    pub(super) fn initial(&self) -> Option<&str> {
        let initial = self.initial.as_deref()?;
        let bare = initial.trim_matches('"');
        Some(if self.reading.ignores_quotes && bare.parse::<f64>().is_ok() { bare } else { initial })
    }

    fn with(&self, option: &[&str], supposing: &str, change: impl Fn(&mut Self)) -> Self {
        let mut taken = self.clone();
        taken.options.extend(option.iter().map(|word| (*word).to_owned()));
        taken.supposing.push(supposing.to_owned());
        change(&mut taken);
        taken
    }
}

impl Otherwise {
    /// Checks the other readings of a file for a different verdict. `judge` gives the verdict of a
    /// reading.
    pub(super) fn find<I, O>(
        taken: &Taken,
        recording: &Recording<I, O>,
        verdict: &Verdict,
        guess_initial: impl Fn(&History<I, O>) -> Option<String>,
        judge: impl Fn(&Taken) -> Option<Verdict>,
    ) -> Option<Self> {
        let Taken { reading, initial, .. } = taken;
        let mut ways = vec![taken.clone()];
        let mut add = |way: &dyn Fn(&Taken) -> Taken| ways.extend(ways.iter().map(way).collect::<Vec<_>>());
        let first_bad = match verdict {
            Verdict::Unknown { .. } => return None,
            Verdict::Linearizable { .. } => {
                if !reading.failed_cas_compared && 0 < recording.unexplained_cas {
                    let supposing = "each `:cas` that failed has compared, and found something else";
                    add(&|way| {
                        way.with(&["--strict-cas"], supposing, |way| way.reading.failed_cas_compared = true)
                    });
                }
                None
            }
            Verdict::Violation(violation) => {
                if recording.mixes_quotes && !reading.ignores_quotes {
                    let supposing = "a number in quotes is the same value as that number";
                    add(&|way| {
                        way.with(&["--ignore-quotes"], supposing, |way| way.reading.ignores_quotes = true)
                    });
                }
                if initial.is_none()
                    && let Some(value) = guess_initial(&recording.history)
                {
                    let supposing = format!("every key holds `{value}` in the beginning");
                    add(&|way| {
                        way.with(&["--initial", &value], &supposing, |way| way.initial = Some(value.clone()))
                    });
                }
                if 0 < recording.nil_reads && !reading.nil_is_unknown {
                    let supposing = "`:read nil` says that the value is not known";
                    add(&|way| {
                        way.with(&["--nil-unknown"], supposing, |way| way.reading.nil_is_unknown = true)
                    });
                }
                Some(violation.first_bad.0)
            }
        };
        // Small contradictions are usual, and those who trust the order of the file are right. So they
        // only matter if they can explain a violation.
        let is_doubtful = recording.order == Order::DoubtfulFile;
        if is_doubtful || first_bad.is_some() && recording.order == Order::File && 0 < recording.disorder_ns {
            add(&|way| {
                way.with(&["--by-time"], "its events happened in the order of their times", |way| {
                    way.by_time = true;
                })
            });
        }
        // An initial value is only a guess. It also explains a read that stands above its write.
        ways.sort_by_key(|way| way.initial != *initial);
        let mut later = None;
        for way in &ways[1..] {
            let (verdict, event) = match judge(way) {
                Some(Verdict::Linearizable { .. }) => ("linearizable", None),
                Some(Verdict::Violation(violation)) => ("violation", Some(violation.first_bad.0)),
                Some(Verdict::Unknown { .. }) | None => continue,
            };
            let supposing = way.supposing.join(", and ");
            let otherwise = Self { options: way.options.clone(), verdict, supposing, event };
            match (first_bad, event) {
                (Some(_), None) | (None, Some(_)) => return Some(otherwise),
                // Sorted events have other numbers.
                (Some(before), Some(event)) if before < event && !way.by_time => {
                    later = later.or(Some(otherwise));
                }
                _ => (),
            }
        }
        later
    }
}

/// The initial value that keys seem to have: the first value that was read from a key before any
/// write of it began. No other initial value would explain that read.
pub(super) fn read_before_written(history: &History<Command, Reply>) -> Option<String> {
    // The first invocation that may have written a value to a key. `None` stands for all values,
    // because an append may lead to any.
    let mut first_writes = BTreeMap::new();
    let mut reads = Vec::new();
    for operation in history.operations() {
        let mut write = |key, value| _ = first_writes.entry((key, value)).or_insert(operation.invoked);
        let answer = match &operation.ending {
            Ending::Failed { .. } => continue,
            Ending::Completed { event, output, .. } => Some((*event, output)),
            Ending::Open | Ending::Abandoned { .. } => None,
        };
        match (&operation.input, answer) {
            (Command::Cas { .. }, Some((_, Reply::CasFailed | Reply::CasResult { ok: false, .. }))) => (),
            (Command::Put { key, value } | Command::Cas { key, value, .. }, _) => write(key, Some(value)),
            (Command::PutAll { values }, _) => values.iter().for_each(|(key, value)| write(key, Some(value))),
            (Command::Append { key, .. }, _) => write(key, None),
            (Command::Get { .. } | Command::GetAll { .. } | Command::Delete { .. }, _) => (),
        }
        match (&operation.input, answer) {
            (Command::Get { key }, Some((event, Reply::Value(Some(value)))))
            | (Command::Cas { key, .. }, Some((event, Reply::CasResult { ok: _, actual: Some(value) }))) => {
                reads.push((event, key, value));
            }
            (_, Some((event, Reply::Values(values)))) => {
                reads.extend(values.iter().map(|(key, value)| (event, key, value)));
            }
            _ => (),
        }
    }
    let is_unwritten = |&(answered, key, value): &(_, _, _)| {
        let mut writes = [Some(value), None].into_iter().filter_map(|value| first_writes.get(&(key, value)));
        writes.all(|&invoked| answered < invoked)
    };
    let (_, _, value) = reads.into_iter().filter(is_unwritten).min()?;
    Some(value.clone())
}
