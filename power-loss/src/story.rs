//! Formats the events that led to a failure as a list of steps.

use std::ops::Range;

use wavetank_fs::disk::{FileOperation, Operation, PAGE};

use crate::{
    disk::{Disk, File},
    fate::Fate,
    mounted::Event,
    notes::Note,
    recording::{End, Recording},
};

/// What a process did until its end, and what was left of it.
pub(crate) fn story(recording: &Recording, end: &End) -> Vec<String> {
    let mut disk = recording.disk.clone();
    let mut lines = vec!["open the store".to_owned()];
    for event in &recording.events[..end.after] {
        match event {
            Event::Done(operation, time) => {
                lines.push(format!("    {}", describe(operation, &disk)));
                _ = disk.apply(operation, *time);
            }
            Event::Note(Note::Begins { what, .. }) => lines.push(what.replace('\n', " ")),
            Event::Note(Note::Acknowledged) => lines.push("    → acknowledged".to_owned()),
            Event::Note(Note::Failed(error)) => {
                lines.push(format!("    → failed: {}", error.replace('\n', " ")));
            }
            Event::Note(_) | Event::Described(..) => (),
        }
    }
    let next = recording.events[end.after..].iter().find_map(|event| match event {
        Event::Done(operation, _) => Some(describe(operation, &disk)),
        _ => None,
    });
    let how = if end.fate.is_some() { ["POWER LOSS"; 2] } else { ["KILLED", "the process ends"] };
    lines.push(next.map_or(how[1].to_owned(), |next| format!("{}, before it {next}", how[0])));
    let Some(fate) = &end.fate else { return lines };
    let before = disk.clone();
    let names = disk.lose_power(&mut Fate::given(fate));
    for (names, fate) in names.iter().zip(["lost", "kept"]) {
        for (entry, node) in names {
            let change = if node.is_some() { "new name" } else { "removal of" };
            lines.push(format!("    {fate}: {change} {}", before.names.path_of(entry).display()));
        }
    }
    for (id, old, new) in before.common_files(&disk) {
        let [lost, kept] = unsynced_bytes(old, new);
        let (old, new) = (old.now.size, new.now.size);
        let length = (old != new).then(|| format!("length {new} instead of {old}"));
        let parts = [describe_ranges("lost", &lost), describe_ranges("kept", &kept), length];
        let parts: Vec<_> = parts.into_iter().flatten().collect();
        if !parts.is_empty() {
            let file = before.names.path(id).unwrap_or("a removed file".into());
            lines.push(format!("    {}: {}", file.display(), parts.join("; ")));
        }
    }
    lines
}

fn describe(operation: &Operation, disk: &Disk) -> String {
    let (.., words) = operation.describe(&disk.names);
    match operation {
        Operation::File(_, FileOperation::Sync { is_data_only: true }) => format!("{words} (fdatasync)"),
        _ => words,
    }
}

/// The bytes that are not as they were when the power failed, and those that are, and are not what
/// was synced. What lies beyond the end of the file now is not among them.
fn unsynced_bytes(before: &File, after: &File) -> [Vec<Range<u64>>; 2] {
    /// Bytes between two changes that are the same by chance.
    const GAP: u64 = 16;
    let mut ranges: [Vec<Range<u64>>; 2] = Default::default();
    let mut last = 0;
    for start in before.now.pages.keys().map(|page| page * PAGE as u64) {
        let [synced, before, after] =
            [&before.on_disk, &before.now, &after.now].map(|content| content.read(start, PAGE));
        for ((index, byte), at) in after.iter().enumerate().zip(start..) {
            let kind = if before.get(index).is_some_and(|before| before != byte) {
                0
            } else if synced.get(index) != Some(byte) {
                1
            } else {
                continue;
            };
            match ranges[kind].last_mut() {
                Some(range) if kind == last && at <= range.end + GAP => range.end = at + 1,
                _ => ranges[kind].push(at..at + 1),
            }
            last = kind;
        }
    }
    ranges
}

fn describe_ranges(what: &str, ranges: &[Range<u64>]) -> Option<String> {
    const SHOWN: usize = 6;
    let shown: Vec<_> =
        ranges.iter().take(SHOWN).map(|range| format!("{}..{}", range.start, range.end)).collect();
    let more = ranges.len().saturating_sub(SHOWN);
    let more = if more == 0 { String::new() } else { format!(" and {more} more ranges") };
    (!ranges.is_empty()).then(|| format!("{what} {}{more}", shown.join(", ")))
}

#[cfg(test)]
mod tests {
    use wavetank_fs::disk::Edit;

    use super::*;

    #[test]
    fn only_bytes_that_differ_are_reported() {
        let mut file = File::default();
        let write =
            |file: &mut File, offset, bytes: &[u8]| file.edit(Edit::Write(offset, bytes.to_vec().into()));
        write(&mut file, 0, &[1; 6_000]);
        file.sync(file.last(), None);
        let synced = file.clone();
        write(&mut file, 100, &[2; 50]);
        write(&mut file, 5_000, &[2; 2_000]);
        let told = |after| {
            let [lost, kept] = unsynced_bytes(&file, after);
            [describe_ranges("lost", &lost), describe_ranges("kept", &kept)].map(Option::unwrap_or_default)
        };
        assert_eq!(told(&synced), ["lost 100..150, 5000..6000", ""]);
        assert_eq!(told(&file), ["", "kept 100..150, 5000..7000"]);
        let mut torn = synced.clone();
        write(&mut torn, 100, &[2; 50]);
        assert_eq!(told(&torn), ["lost 5000..6000", "kept 100..150"]);
    }
}
