//! Builds the legend of a report, which explains the step names and notation that appear in it.

use wavetank_sim::{
    checking::{checks::Violation, invariants},
    cluster::event::Event,
    failure::story::Line,
    script::Step,
};

use crate::files::scenario::messages;

/// A word of scenarios.
struct Word {
    is_in: fn(&Step) -> bool,
    meaning: &'static str,
}

const WORDS: [Word; 15] = [
    Word { is_in: |step| matches!(step, Step::Elect { .. }), meaning: "elect: campaign until elected" },
    Word {
        is_in: |step| matches!(step, Step::Elect { by, .. } if !by.is_empty()),
        meaning: "by: only these servers hear from the candidate",
    },
    Word {
        is_in: |step| matches!(step, Step::RunAmong { .. }),
        meaning: "run_among: only these servers run",
    },
    Word {
        is_in: |step| matches!(step, Step::SettleAmong(_)),
        meaning: "settle_among: deliver only the messages between these servers",
    },
    Word {
        is_in: |step| matches!(step, Step::Stall(..)),
        meaning: "stall(n1, 2): n1's disk completes 2 more requests, then hangs until `complete` or a restart",
    },
    Word {
        is_in: |step| matches!(step, Step::Complete(..)),
        meaning: "complete(n1, 2): n1's disk completes its second pending request",
    },
    Word {
        is_in: |step| matches!(step, Step::RunUntilDisk { .. }),
        meaning: "run_until_disk: wait until the server begins this file operation",
    },
    Word { is_in: |step| matches!(step, Step::Drop(_)), meaning: "drop: these messages are lost" },
    Word {
        is_in: |step| matches!(step, Step::Redeliver(_)),
        meaning: "redeliver: deliver an old message, possibly a second time",
    },
    Word { is_in: |step| step.all().into_iter().any(has_nth), meaning: "nth: 2: the 2nd matching message" },
    Word {
        is_in: |step| step.all().into_iter().filter_map(messages).any(|messages| messages.nth_last.is_some()),
        meaning: "nth_last: 1: the most recent matching message",
    },
    Word {
        is_in: |step| matches!(step, Step::Skew { ppm: Some(_), .. }),
        meaning: "skew with ppm: change the speed of one clock, in parts per million",
    },
    Word {
        is_in: |step| matches!(step, Step::Skew { forward, .. } if 0 < forward.0),
        meaning: "skew with forward: one clock jumps ahead",
    },
    Word { is_in: |step| matches!(step, Step::Wake(_)), meaning: "wake: the server's next timer fires" },
    Word {
        is_in: |step| matches!(step, Step::Recover),
        meaning: "recover: in-flight messages are lost, all faults heal, and the cluster must serve clients \
                  again",
    },
];

/// How traces write entries and membership changes, and what that means. Users keep traces as snapshots, so
/// their words cannot change.
const NOTATIONS: [(&str, &str); 7] = [
    ("@", "1@2: the entry with term 1 at index 2"),
    ("0@0", "0@0: no entry"),
    (" learn", "have n2 learn: make n2 a learner, which gets entries but has no vote"),
    (", jointly", "jointly: by joint consensus"),
    ("until told", "until told: the joint configuration lasts until the operator ends it"),
    ("changed at once", "changed at once: without joint consensus"),
    ("applied later", "applied later: the state machine was busy"),
];

/// The most characters of the words that an implementation explains.
const MAX_THEIR_WORDS: usize = 380;

/// The legend for these lines and this state; `None` if they need none.
pub(super) fn of<'l, 't: 'l>(
    lines: impl Iterator<Item = &'l Line<'t>> + Clone,
    trace: &[Event],
    state: &[String],
) -> Option<String> {
    let steps = lines.clone().filter_map(|line| line.event?.what.step()).collect::<Vec<_>>();
    let mut meanings = Vec::new();
    // What `settle_among` means also explains `settle`.
    if steps.contains(&&Step::Settle) && !steps.iter().any(|step| matches!(step, Step::SettleAmong(_))) {
        meanings.push("settle: deliver all messages");
    }
    for Word { is_in, meaning } in WORDS {
        if steps.iter().copied().any(is_in) {
            meanings.push(meaning);
        }
    }
    // A notation needs its explanation wherever the reader sees it, also in the words of an implementation.
    let has_entries = !crate::service_report::is_of_service(trace);
    for (notation, meaning) in NOTATIONS.into_iter().filter(|_| has_entries) {
        if lines.clone().map(|line| &line.text).chain(state).any(|text| has_notation(text, notation)) {
            meanings.push(meaning);
        }
    }
    if meanings.is_empty() { None } else { Some(format!("({})", meanings.join("; "))) }
}

/// What the servers and the words of a report are in the code of the implementation, if that has declared it.
pub(super) fn in_their_code<'l, 't: 'l>(
    lines: impl Iterator<Item = &'l Line<'t>>,
    trace: &[Event],
    violation: &Violation,
) -> Option<String> {
    let backdrop = Event::backdrop(trace)?;
    let mut texts = vec![violation.message.clone()];
    texts.extend(invariants::broken_by(violation));
    texts.extend(violation.about.state.iter().cloned());
    texts.extend(lines.map(|line| line.text.clone()));
    let words =
        texts.iter().flat_map(|text| text.split(|letter: char| !letter.is_alphabetic() && letter != '_'));

    // The words of the violation come first, and so have room.
    let mut meanings = Vec::from_iter(backdrop.server_numbers());
    meanings.extend(backdrop.index_numbers(&violation.about.indexes));
    for (word, meaning) in words.filter_map(|word| backdrop.vocabulary.words.get_key_value(word)) {
        let meaning = format!("{word}: {meaning}");
        let length = meanings.iter().map(String::len).sum::<usize>() + meaning.len();
        if length <= MAX_THEIR_WORDS && !meanings.contains(&meaning) {
            meanings.push(meaning);
        }
    }
    if meanings.is_empty() { None } else { Some(format!("in your code: {}", meanings.join("; "))) }
}

/// Whether the text has this notation, and not just a longer word or a field that begins with it.
fn has_notation(text: &str, notation: &str) -> bool {
    text.split(notation)
        .skip(1)
        .any(|rest| !rest.starts_with(|next: char| next.is_alphabetic() || next == ':'))
}

fn has_nth(step: &Step) -> bool {
    matches!(step, Step::Delay { nth: Some(_), .. })
        || messages(step).is_some_and(|messages| messages.nth.is_some())
}
