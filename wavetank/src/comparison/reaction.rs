//! What a process does in response to one input.

use wavetank_process::{
    Description, FollowerProgress, Observation, Outcome, Output, Process, RequestId, Role,
    raft_core::{Configuration, EntryId, LogIndex, LogSlice, NodeId, SnapshotMeta},
};
use wavetank_sim::cluster::{implementation::Implementation, launcher::catch_crash};

use super::{
    change::Area,
    fields::{self, Field},
};

/// The kind of a message that its build cannot describe.
pub(super) const UNDESCRIBED: &str = "a message";

/// What a process shows between two inputs, apart from its timer.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct State {
    /// `None` while it recovers, and after it has halted.
    pub(super) observation: Option<Observation>,
    pub(super) members: Option<Configuration>,
    pub(super) last_read: Option<(RequestId, LogIndex)>,
    /// This is a leader's bookkeeping and no behaviour, so it is never reported. But checks read it.
    progress: Vec<FollowerProgress>,
}

impl State {
    pub(super) fn of(process: &dyn Process) -> Self {
        let observation = process.observe();
        let is_leader = matches!(observation, Some(Observation { role: Role::Leader, .. }));
        Self {
            observation,
            members: process.configuration_in_force().or_else(|| process.configuration()),
            last_read: process.last_read(),
            progress: if is_leader { process.progress() } else { Vec::new() },
        }
    }

    pub(super) fn role(&self) -> Option<Role> {
        self.observation.map(|observation| observation.role)
    }
}

/// What a process has stored, or is about to store.
#[derive(Default)]
pub(super) struct Stored {
    pub(super) snapshot: Option<SnapshotMeta>,
    /// The entry before its log, and the log.
    pub(super) log: Option<(EntryId, LogSlice)>,
}

impl Stored {
    pub(super) fn of(process: &dyn Process) -> Self {
        Self { snapshot: process.snapshot(), log: process.log_behind(LogIndex(0)) }
    }
}

/// The reaction of one build.
#[derive(Clone, Copy)]
pub(super) struct Reaction<'a> {
    pub(super) program: &'a dyn Implementation,
    pub(super) outputs: &'a [Output],
    pub(super) before: &'a State,
    pub(super) after: &'a State,
}

/// The kind of an output that others can notice.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Act {
    Send(&'static str),
    Answer,
    RefuseClient,
    RefuseOperator,
    RejectMessage,
    Halt,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Receiver {
    Server(NodeId),
    Client(RequestId),
    Operator,
}

/// Such an output.
#[derive(Clone, Copy)]
pub(super) struct Item<'a> {
    pub(super) act: Act,
    receiver: Receiver,
    pub(super) output: &'a Output,
}

/// The items in which two reactions differ.
pub(super) struct Mismatch<'a> {
    /// The items of the old build that the new one lacks, and the reverse.
    pub(super) only: [Vec<Item<'a>>; 2],
    /// The items that have the same kind and receiver in both, but not the same content.
    pub(super) altered: Vec<Altered<'a>>,
    /// Whether the common items have another order.
    pub(super) is_reordered: bool,
}

pub(super) struct Altered<'a> {
    pub(super) items: [Item<'a>; 2],
    /// The fields that differ, if they are known.
    pub(super) fields: Option<Vec<Field<'a>>>,
}

/// An item that follows another number of file operations in each build.
pub(super) struct Moved<'a> {
    pub(super) item: Item<'a>,
    /// These numbers, for the old and the new build.
    pub(super) waits_for: [usize; 2],
}

/// Describes a message, which may be the other build's and therefore crash this one.
pub(super) fn describe(program: &dyn Implementation, bytes: &[u8]) -> Option<Description> {
    catch_crash(|| program.describe(bytes)).ok().flatten()
}

impl Act {
    pub(super) fn area(self) -> Area {
        match self {
            Self::Send(_) | Self::RejectMessage => Area::Message,
            Self::Answer | Self::RefuseClient | Self::RefuseOperator => Area::Reply,
            Self::Halt => Area::Crash,
        }
    }

    pub(super) fn words(self) -> String {
        match self {
            Self::Send(kind) => format!("sends {kind}"),
            Self::Answer => "answers a client".to_owned(),
            Self::RefuseClient => "refuses a client's request".to_owned(),
            Self::RefuseOperator => "refuses the operator's request".to_owned(),
            Self::RejectMessage => "rejects the message".to_owned(),
            Self::Halt => "halts".to_owned(),
        }
    }
}

impl<'a> Reaction<'a> {
    pub(super) fn items(&self) -> Vec<Item<'a>> {
        self.outputs.iter().filter_map(|output| self.item(output)).collect()
    }

    fn item(&self, output: &'a Output) -> Option<Item<'a>> {
        let (act, receiver) = match output {
            Output::Send { to, bytes } => {
                let kind = describe(self.program, bytes).map_or(UNDESCRIBED, |description| description.kind);
                (Act::Send(kind), Receiver::Server(*to))
            }
            Output::SendTyped { to, message } => {
                (Act::Send(message.description().kind), Receiver::Server(*to))
            }
            Output::Reply { id, outcome: Outcome::Done(_) } => (Act::Answer, Receiver::Client(*id)),
            Output::Reply { id, outcome: Outcome::Refused { .. } } => {
                (Act::RefuseClient, Receiver::Client(*id))
            }
            Output::ControlRefused { .. } => (Act::RefuseOperator, Receiver::Operator),
            Output::MessageRefused { from, .. } => (Act::RejectMessage, Receiver::Server(*from)),
            Output::Halt { .. } => (Act::Halt, Receiver::Operator),
            Output::Disk { .. } | Output::File(_) | Output::Reached { .. } => return None,
        };
        Some(Item { act, receiver, output })
    }

    /// Its items, each with the number of file operations before it, and the number of all file operations.
    fn placed_items(&self) -> (Vec<(Item<'a>, usize)>, usize) {
        let (mut items, mut operations) = (Vec::new(), 0);
        for output in self.outputs {
            operations += usize::from(matches!(output, Output::File(_)));
            items.extend(self.item(output).map(|item| (item, operations)));
        }
        (items, operations)
    }

    /// Its requests to the disk, and its file operations.
    pub(super) fn disk_outputs(&self) -> Vec<&'a Output> {
        self.outputs.iter().filter(|output| matches!(output, Output::Disk { .. } | Output::File(_))).collect()
    }

    pub(super) fn is_idle(&self) -> bool {
        self.before == self.after
            && self.outputs.iter().all(|output| matches!(output, Output::Reached { .. }))
    }
}

impl Item<'_> {
    pub(super) fn has_receiver_of(&self, other: &Self) -> bool {
        self.receiver == other.receiver
    }

    fn is_like(&self, other: &Self) -> bool {
        self.act == other.act && self.has_receiver_of(other)
    }

    fn is_same(&self, other: &Self) -> bool {
        // The wording of a reason is no behaviour.
        let has_only_reason = matches!(self.act, Act::RefuseOperator | Act::RejectMessage | Act::Halt);
        self.is_like(other) && (has_only_reason || self.output == other.output)
    }
}

impl<'a> Moved<'a> {
    /// Finds the first such item.
    pub(super) fn between(reactions: [Reaction<'a>; 2]) -> Option<Self> {
        let [(old, old_operations), (new, new_operations)] =
            reactions.map(|reaction| reaction.placed_items());
        // Otherwise an item may follow more operations only because there are more of them.
        if old_operations != new_operations {
            return None;
        }
        let mut pairs = old.into_iter().zip(new);
        let ((item, old), (_, new)) = pairs.find(|(old, new)| old.0.is_like(&new.0) && old.1 != new.1)?;
        Some(Self { item, waits_for: [old, new] })
    }
}

impl<'a> Mismatch<'a> {
    pub(super) fn between([old, new]: [Reaction<'a>; 2]) -> Self {
        let mut only_new = new.items();
        let mut unequal = Vec::new();
        let mut last_place = 0;
        let mut is_reordered = false;
        for item in old.items() {
            let Some(place) = only_new.iter().position(|other| item.is_same(other)) else {
                unequal.push(item);
                continue;
            };
            only_new.remove(place);
            is_reordered |= place < last_place;
            last_place = place;
        }

        let mut only_old = Vec::new();
        let mut altered = Vec::new();
        for item in unequal {
            let Some(place) = only_new.iter().position(|other| item.is_like(other)) else {
                only_old.push(item);
                continue;
            };
            let other = only_new.remove(place);
            let fields = fields::differing([item.output, other.output], old.program);
            // Otherwise only the spelling of the JSON differs.
            if fields.as_ref().is_none_or(|fields| !fields.is_empty()) {
                altered.push(Altered { items: [item, other], fields });
            }
        }
        Self { only: [only_old, only_new], altered, is_reordered }
    }
}
