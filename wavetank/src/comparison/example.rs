//! Describes an input and the reactions to it with their values, for the example of a change.

use wavetank_process::{
    Control, Input, Observation, Outcome, Output, TypedMessage, disk::Request, raft_core::NodeId,
};
use wavetank_sim::{
    checking::members::Members,
    cluster::{implementation::Implementation, launcher::catch_crash},
};

use super::{
    fields::{Field, command_words},
    reaction::{Altered, Item, Mismatch, Moved, Reaction, State, UNDESCRIBED, describe},
};

/// Two long texts are shown from this many characters before their first difference.
const COMMON_CHARACTERS: usize = 24;

/// The kind of an input.
pub(super) fn kind_of(input: &Input, program: &dyn Implementation) -> &'static str {
    match input {
        Input::Start => "its start",
        Input::Message { bytes, .. } => describe(program, bytes).map_or(UNDESCRIBED, |message| message.kind),
        Input::Typed { message, .. } => message.description().kind,
        Input::Disk { result: Ok(_), .. } => "a completed write",
        Input::Disk { result: Err(_), .. } => "a disk error",
        Input::Request { .. } => "a client's request",
        Input::Timer => "a timeout",
        Input::Control(Control::Campaign) => "a request to campaign",
        Input::Control(Control::Transfer(_)) => "a request to transfer leadership",
        Input::Control(Control::Change(_)) => "a membership change",
        Input::Control(Control::ForgetLeader) => "a request to forget its leader",
        Input::Control(Control::Unreachable(_)) => "a report of an unreachable peer",
        Input::Control(Control::Snapshot) => "a request for a snapshot",
        Input::Control(Control::Compact) => "a request to compact its log",
    }
}

/// The state of a server, and the input that it gets. `last_writer` is the last input that has begun a write.
pub(super) fn situation(
    server: NodeId,
    state: &State,
    input: &Input,
    last_writer: Option<&Input>,
    program: &dyn Implementation,
) -> String {
    let Some(Observation { role, term, last, commit, .. }) = state.observation else {
        return format!("{server} starts, and recovers from its disk");
    };
    // A reply often waits for a write, and says little without its request.
    let received = match (input, last_writer) {
        (Input::Disk { result: Ok(_), .. }, Some(writer)) => {
            format!("completes a write, after it got {}", input_words(writer, program))
        }
        _ => format!("gets {}", input_words(input, program)),
    };
    format!("{server} ({} {term}, last {last}, commit {commit}) {received}", role.name())
}

fn input_words(input: &Input, program: &dyn Implementation) -> String {
    let kind = kind_of(input, program);
    match input {
        Input::Message { from, bytes } => format!("from {from}: {}", render(program, bytes)),
        Input::Typed { from, message } => format!("from {from}: {}", render_typed(program, message)),
        Input::Control(Control::Transfer(to)) => format!("{kind} to {to}"),
        Input::Control(Control::Change(change)) => format!("{kind}: {change}"),
        Input::Control(Control::Unreachable(peer)) => format!("{kind}: {peer}"),
        _ => kind.to_owned(),
    }
}

fn render(program: &dyn Implementation, bytes: &[u8]) -> String {
    catch_crash(|| program.render(bytes)).unwrap_or_else(|_| format!("({} bytes)", bytes.len()))
}

fn render_typed(program: &dyn Implementation, message: &TypedMessage) -> String {
    message.render(&|bytes| command_words(program, bytes))
}

/// What only the old build does, and what only the new build does.
pub(super) fn sides(reactions: [Reaction<'_>; 2]) -> [Vec<String>; 2] {
    let Mismatch { only, altered, is_reordered } = Mismatch::between(reactions);
    let programs = reactions.map(|reaction| reaction.program);
    let altered = Vec::from_iter(altered.into_iter().map(|altered| contrast(altered, programs)));
    let states = reactions.map(|reaction| state_parts(reaction.after));
    let moved = Moved::between(reactions);
    let disks = reactions.map(|reaction| reaction.disk_outputs());
    [0, 1].map(|side| {
        let own_state = states[side].iter().filter(|part| !states[1 - side].contains(part));
        let own_state = Vec::from_iter(own_state.map(String::as_str)).join(", ");
        let mut lines = Vec::from_iter((!own_state.is_empty()).then_some(own_state));
        lines.extend(only[side].iter().map(|item| words_of(item, programs[side])));
        lines.extend(altered.iter().map(|both| both[side].clone()));
        if is_reordered {
            lines.extend(reactions[side].items().iter().map(|item| words_of(item, programs[side])));
        }
        if let Some(Moved { item, waits_for }) = &moved {
            let operations = crate::figures::count(waits_for[side] as u64, "file operation");
            lines.push(format!("after {operations}, {}", words_of(item, programs[0])));
        }
        if disks[0] != disks[1] {
            lines.extend(disk_words(&disks[side]));
        }
        lines
    })
}

fn state_parts(State { observation, members, last_read, .. }: &State) -> Vec<String> {
    let Some(Observation { role, term, vote, leader, last, commit, applied, .. }) = observation else {
        return Vec::new();
    };
    let named = |server: &Option<NodeId>| server.map_or_else(|| "none".to_owned(), |id| id.to_string());
    let mut parts = vec![
        format!("is a {}", role.name()),
        format!("term {}", term.0),
        format!("vote {}", named(vote)),
        format!("leader {}", named(leader)),
        format!("last {last}"),
        format!("commit {commit}"),
        format!("applied {applied}"),
    ];
    parts.extend(
        last_read.map(|(id, index)| format!("read of {} #{} at index {index}", id.client, id.sequence)),
    );
    parts.extend(members.as_ref().map(|members| Members::from(members).to_string()));
    parts
}

fn words_of(Item { act, output, .. }: &Item<'_>, program: &dyn Implementation) -> String {
    match output {
        Output::Send { to, bytes } => format!("sends to {to}: {}", render(program, bytes)),
        Output::SendTyped { to, message } => format!("sends to {to}: {}", render_typed(program, message)),
        Output::Reply { id, outcome: Outcome::Done(answer) } => {
            format!("answers {} #{}: \"{}\"", id.client, id.sequence, answer.escape_ascii())
        }
        Output::Reply { id, outcome: Outcome::Refused { leader } } => {
            let hint = leader.map(|leader| format!(", and names {leader} as leader")).unwrap_or_default();
            format!("refuses {} #{}{hint}", id.client, id.sequence)
        }
        Output::ControlRefused { reason } => format!("{}: {reason}", act.words()),
        Output::MessageRefused { reason, .. } => format!("{}: {reason}", act.words()),
        Output::Halt { reason } => format!("{}: {reason}", act.words()),
        Output::Disk { .. } | Output::File(_) | Output::Reached { .. } => act.words(),
    }
}

/// Describes two similar items so that their difference fits on a line.
fn contrast(Altered { items, fields }: Altered<'_>, programs: [&dyn Implementation; 2]) -> [String; 2] {
    let [old, _] = items;
    let (Some(fields), Output::Send { to, .. } | Output::SendTyped { to, .. }) = (fields, old.output) else {
        return from_difference([0, 1].map(|side| match items[side].output {
            // The difference may be in what the usual words leave out.
            Output::SendTyped { to, message } => {
                format!("sends to {to}: {}", message.text_with(&|bytes| command_words(programs[side], bytes)))
            }
            _ => words_of(&items[side], programs[side]),
        }));
    };
    from_difference([0, 1].map(|side| {
        let words = |Field { name, values }: &Field<'_>| match &values[side] {
            Some(value) => format!("{name} {value}"),
            None => format!("no {name}"),
        };
        format!("{} to {to} with {}", old.act.words(), Vec::from_iter(fields.iter().map(words)).join(", "))
    }))
}

/// Leaves out the middle of a long common beginning.
fn from_difference(texts: [String; 2]) -> [String; 2] {
    let common = texts[0].chars().zip(texts[1].chars()).take_while(|(one, other)| one == other).count();
    if common <= 3 * COMMON_CHARACTERS {
        return texts;
    }
    texts.map(|text| {
        let start = String::from_iter(text.chars().take(COMMON_CHARACTERS));
        let end = String::from_iter(text.chars().skip(common - COMMON_CHARACTERS));
        format!("{start}…{end}")
    })
}

fn disk_words(outputs: &[&Output]) -> Option<String> {
    let words = |output: &&Output| match output {
        Output::Disk { request: Request::Read { file, .. }, .. } => Some(format!("reads {file}")),
        Output::Disk { request: Request::Sync { file }, .. } => Some(format!("syncs {file}")),
        Output::Disk { request: Request::Write { file, bytes, .. }, .. } => {
            Some(format!("writes {} bytes to {file}", bytes.len()))
        }
        _ => None,
    };
    let mut all = Vec::from_iter(outputs.iter().filter_map(words));
    let file_operations = (outputs.len() - all.len()) as u64;
    if 0 < file_operations {
        all.push(format!("makes {}", crate::figures::count(file_operations, "file operation")));
    }
    (!all.is_empty()).then(|| all.join(", "))
}
