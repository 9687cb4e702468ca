//! Puts the difference between two reactions into words without values, by which changes are grouped.

use std::{collections::BTreeSet, mem::discriminant};

use wavetank_process::{
    Input, Observation, Output,
    disk::Request,
    fs::disk::{FileOperation, Operation},
};
use wavetank_sim::cluster::implementation::Implementation;

use super::{
    change::{Area, Effect},
    fields,
    reaction::{Act, Altered, Item, Mismatch, Moved, Reaction, State, Stored, UNDESCRIBED, describe},
};

/// The most fields that an effect names. Otherwise a new format would make an effect of each combination.
const NAMED_FIELDS: usize = 3;

/// Whether the new build understands a message of the old build differently, or not at all.
pub(super) fn is_misread(input: &Input, [old, new]: [&dyn Implementation; 2]) -> bool {
    let Input::Message { bytes, .. } = input else { return false };
    let head = |program| describe(program, bytes).map(|description| (description.kind, description.term));
    head(old).is_some_and(|meant| head(new) != Some(meant))
}

/// Whether only one of the builds halts.
pub(super) fn of_halt(reactions: [Reaction<'_>; 2]) -> Option<Effect> {
    let halts = |reaction: Reaction<'_>| reaction.outputs.iter().any(|it| matches!(it, Output::Halt { .. }));
    match reactions.map(halts) {
        [true, false] => Some(Effect::new(Area::Crash, "no longer halts")),
        [false, true] => Some(Effect::new(Area::Crash, "now halts")),
        _ => None,
    }
}

/// The most important difference in the state that decides nearly everything that a Raft does.
pub(super) fn of_core_state([old, new]: [Reaction<'_>; 2]) -> Option<Effect> {
    let words = match (old.after.observation, new.after.observation) {
        (Some(one), Some(other)) => core_words(old.before.observation, &one, &other)?,
        (Some(_), None) => "takes longer to recover".to_owned(),
        (None, Some(_)) => "recovers sooner".to_owned(),
        (None, None) => return None,
    };
    Some(Effect::new(Area::State, words))
}

fn core_words(before: Option<Observation>, old: &Observation, new: &Observation) -> Option<String> {
    if old.role != new.role {
        let (old_role, new_role) = (old.role.name(), new.role.name());
        return Some(match before.map(|before| before.role) {
            Some(role) if role == new.role => format!("no longer becomes a {old_role}"),
            Some(role) if role == old.role => format!("now becomes a {new_role}"),
            _ => format!("becomes a {new_role} instead of a {old_role}"),
        });
    }
    let words = if old.term != new.term {
        if new.term < old.term { "has a lower term" } else { "has a higher term" }
    } else if old.vote != new.vote {
        match (before.map(|before| before.vote), old.vote, new.vote) {
            (Some(None), Some(_), None) => "no longer votes",
            (_, _, None) => "forgets its vote",
            (Some(before), None, vote) if before == vote => "keeps its vote",
            (_, None, _) => "now votes",
            _ => "votes for another server",
        }
    } else if old.last.index != new.last.index {
        if new.last.index < old.last.index { "has a shorter log" } else { "has a longer log" }
    } else if old.last != new.last {
        "has another last entry"
    } else if old.commit != new.commit {
        if new.commit < old.commit { "has a lower commit index" } else { "has a higher commit index" }
    } else if old.applied != new.applied {
        if new.applied < old.applied { "applies fewer entries" } else { "applies more entries" }
    } else {
        return None;
    };
    Some(words.to_owned())
}

/// The other parts of the state that this input has made different.
pub(super) fn of_other_state([old, new]: [Reaction<'_>; 2]) -> Vec<Effect> {
    let differences = |old: &State, new: &State| {
        let [one, other] = [old, new].map(|state| state.observation.unwrap_or_default());
        let reads = old.last_read.zip(new.last_read);
        let has_other_index = reads.is_some_and(|((one, old), (other, new))| one == other && old != new);
        [
            has_other_index.then_some("confirms a read at another index"),
            (old.members != new.members).then_some("has other members"),
            (one.leader != other.leader).then_some("names another leader"),
            (one.machine_digest != other.machine_digest).then_some("has other data in its state machine"),
        ]
    };
    let earlier = differences(old.before, new.before);
    let new_ones = differences(old.after, new.after).into_iter().filter(|words| !earlier.contains(words));
    new_ones.flatten().map(|words| Effect::new(Area::State, words)).collect()
}

/// Whether the disk's answers to the old build also answer the requests of the new build.
pub(super) fn can_share_disk(reactions: [Reaction<'_>; 2]) -> bool {
    let [old, new] = reactions.map(|reaction| {
        let requests = reaction.outputs.iter().filter_map(|output| match output {
            Output::Disk { id, request } => Some((id, request)),
            _ => None,
        });
        Vec::from_iter(requests)
    });
    let has_same_answer = |old: &Request, new: &Request| match (old, new) {
        (Request::Write { file: one, .. }, Request::Write { file: other, .. }) => one == other,
        _ => old == new,
    };
    old.len() == new.len()
        && old.iter().zip(&new).all(|(old, new)| old.0 == new.0 && has_same_answer(old.1, new.1))
}

/// The difference in what is stored. Bytes say little, so the processes are asked what they mean.
pub(super) fn of_disk(reactions: [Reaction<'_>; 2], stored: &dyn Fn() -> [Stored; 2]) -> Option<Effect> {
    let [old, new] = reactions.map(|reaction| reaction.disk_outputs());
    if old == new {
        return None;
    }
    let [one, other] = stored();
    let words = match [one.log, other.log] {
        _ if one.snapshot != other.snapshot => "has another snapshot",
        [Some((one, _)), Some((other, _))] if one != other => "compacts its log differently",
        [Some(one), Some(other)] if one != other => "has other entries in its log",
        _ => match of_operations(reactions) {
            Some(effect) => return Some(effect),
            None => "writes other data to its disk",
        },
    };
    Some(Effect::new(Area::Disk, words))
}

/// The difference in the number and the kinds of disk operations, whatever their data.
pub(super) fn of_operations(reactions: [Reaction<'_>; 2]) -> Option<Effect> {
    let [old, new] = reactions.map(|reaction| reaction.disk_outputs());
    let words = match (old.len(), new.len()) {
        (1.., 0) => "no longer writes to its disk",
        (0, 1..) => "now writes to its disk",
        (old, new) if new < old => "makes fewer disk operations",
        (old, new) if old < new => "makes more disk operations",
        _ if old.iter().zip(&new).all(|(old, new)| is_same_kind(old, new)) => return None,
        _ => "makes other disk operations",
    };
    Some(Effect::new(Area::Disk, words))
}

fn is_same_kind(old: &Output, new: &Output) -> bool {
    use {
        FileOperation::{Edit, Sync},
        Operation::{File, Name},
    };
    match (old, new) {
        (Output::Disk { request: old, .. }, Output::Disk { request: new, .. }) => {
            discriminant(old) == discriminant(new)
        }
        (Output::File(old), Output::File(new)) => match (old, new) {
            (File(_, Edit(old)), File(_, Edit(new))) => discriminant(old) == discriminant(new),
            // A sync of the data alone promises less than a full one.
            (File(_, old @ Sync { .. }), File(_, new)) => old == new,
            (File(_, old), File(_, new)) => discriminant(old) == discriminant(new),
            (Name(old), Name(new)) => discriminant(old) == discriminant(new),
            _ => discriminant(old) == discriminant(new),
        },
        _ => false,
    }
}

/// The difference in which file operations a message or a reply waits for. The builds must have the same items.
pub(super) fn of_order(reactions: [Reaction<'_>; 2]) -> Option<Effect> {
    let Moved { item, waits_for: [old, new] } = Moved::between(reactions)?;
    let (now, earlier) = if new < old { ("before", "after") } else { ("after", "before") };
    Some(Effect::new(
        item.act.area(),
        format!("{} {now} a file operation instead of {earlier} it", item.act.words()),
    ))
}

/// The differences in messages and replies.
pub(super) fn of_items(reactions: [Reaction<'_>; 2]) -> Vec<Effect> {
    let Mismatch { only: [mut only_old, mut only_new], altered, is_reordered } = Mismatch::between(reactions);
    let [old, new] = reactions;
    let has = |items: &[Item<'_>], act: Act| items.iter().any(|item| item.act == act);
    let mut effects = BTreeSet::new();
    // If a receiver gets one thing in place of another, that is a single change.
    only_old.retain(|item| {
        let Some(place) = only_new.iter().position(|other| other.has_receiver_of(item)) else { return true };
        effects.insert(of_swap(item.act, only_new.remove(place).act));
        false
    });
    for Item { act, .. } in &only_old {
        let words = if has(&only_new, *act) {
            act.words() + other_receiver(*act)
        } else if has(&new.items(), *act) {
            format!("{} less often", act.words())
        } else {
            format!("no longer {}", act.words())
        };
        effects.insert(Effect::new(act.area(), words));
    }
    for Item { act, .. } in only_new.iter().filter(|item| !has(&only_old, item.act)) {
        let words = match has(&old.items(), *act) {
            true => format!("{} more often", act.words()),
            false => format!("now {}", act.words()),
        };
        effects.insert(Effect::new(act.area(), words));
    }
    effects.extend(altered.into_iter().map(|altered| of_content(altered, old)));
    if is_reordered && effects.is_empty() {
        effects.insert(Effect::new(Area::Message, "sends its messages in another order"));
    }
    Vec::from_iter(effects)
}

fn of_swap(old: Act, new: Act) -> Effect {
    let words = match (old, new) {
        (Act::Send(old), Act::Send(new)) => format!("sends {new} instead of {old}"),
        _ => format!("now {}, and no longer {}", new.words(), old.words()),
    };
    Effect::new(new.area(), words)
}

fn other_receiver(act: Act) -> &'static str {
    if matches!(act, Act::Send(_)) { " to another server" } else { ", but a different one" }
}

fn of_content(Altered { items: [old, new], fields }: Altered<'_>, old_build: Reaction<'_>) -> Effect {
    let Act::Send(kind) = old.act else {
        let words = match old.act {
            Act::RefuseClient => "refers a client to another leader",
            _ => "gives a client another answer",
        };
        return Effect::new(Area::Reply, words);
    };
    if let Output::Send { bytes, .. } = new.output
        && describe(old_build.program, bytes).is_none_or(|read| read.kind != kind)
        && kind != UNDESCRIBED
    {
        return Effect::new(Area::Format, format!("sends {kind} in a form that the old build cannot read"));
    }
    let fields = fields.unwrap_or_default();
    if let Some([old_name, new_name]) = fields::renamed(&fields) {
        return Effect::new(Area::Format, format!("sends {kind} with `{old_name}` renamed to `{new_name}`"));
    }
    let names = |has_values: [bool; 2]| {
        let chosen = fields.iter().filter(|field| field.values.each_ref().map(Option::is_some) == has_values);
        Vec::from_iter(chosen.map(|field| format!("`{}`", field.name)))
    };
    let [altered, removed, added] = [[true, true], [true, false], [false, true]].map(names);
    let listed = |names: &[String]| match names.len() {
        ..=NAMED_FIELDS => names.join(", "),
        _ => "several fields".to_owned(),
    };
    let mut parts = Vec::new();
    for (start, names) in
        [("with another value in", altered), ("without", removed), ("with the new field", added)]
    {
        if !names.is_empty() {
            parts.push(format!("{start} {}", listed(&names)));
        }
    }
    let how = if parts.is_empty() { "with other content".to_owned() } else { parts.join(", and ") };
    Effect::new(Area::Message, format!("sends {kind} {how}"))
}
