//! `Harness::diff` on two versions of a Raft in Rust.

use std::io;

use planted::whole::{self, Bug, Design, Variant};
use wavetank::{
    Failure, Harness, Raft, Storage,
    process::{
        Persist, Recovered, fs, message,
        raft_core::{self, EntryId, HardState, LogIndex, LogSlice},
    },
    raft::{Context, Entry, Input, Log, Role, Start, State, View},
};

#[track_caller]
fn changes(old: &Harness, new: &Harness) -> Vec<String> {
    match old.clone().quiet().seeds(0..2).try_diff(new) {
        Ok(()) => Vec::new(),
        Err(Failure::Diff { changes, .. }) if !changes.is_empty() => changes,
        Err(failure) => panic!("{failure}"),
    }
}

#[test]
fn a_bug_is_shown_with_its_failures_first() {
    // The messages of this Raft name its variant, so all of them differ too.
    let harness = |bug| Harness::implementation(whole::program(Variant { design: Design::Paper, bug }));
    let changes = changes(&harness(None), &harness(Some(Bug::ReadsUnconfirmed)));
    assert!(changes[0].starts_with("only the new build violates "), "{changes:#?}");
    assert!(
        changes.iter().any(|it| it.starts_with("a leader on a client's request now answers a client")),
        "{changes:#?}"
    );
}

#[derive(Clone, Debug)]
enum Message<const VERSION: u8> {
    Ping,
    Pong,
}

/// Never elects a leader. Each version has its own type of messages, like the versions of a crate.
struct Pinger<const VERSION: u8> {
    peer: u64,
    log: Vec<Entry<'static>>,
}

/// The version that does not answer.
const SILENT: u8 = 3;

impl<const VERSION: u8> Raft for Pinger<VERSION> {
    type Message = Message<VERSION>;

    fn start(start: Start) -> Self {
        Self { peer: start.id - 1, log: start.log }
    }

    fn handle(&mut self, input: Input<Self::Message>, context: &mut Context<Self::Message>) -> bool {
        match input {
            Input::ElectionTimeout if self.peer != 0 => context.send(self.peer, Message::Ping),
            Input::Message { from, message: Message::Ping } if VERSION != SILENT => {
                context.send(from, Message::Pong);
            }
            _ => return false,
        }
        true
    }

    fn view(&self) -> View<'_> {
        View::new(Role::Follower, None, 0, self.stored())
    }

    fn stored(&self) -> State<'_> {
        State::new(0, None, Log::of(&self.log, Entry::clone))
    }
}

#[test]
fn versions_with_their_own_types_of_messages_are_compared() {
    let old = Harness::raft::<Pinger<1>>();
    assert_eq!(changes(&old, &Harness::raft::<Pinger<2>>()), [""; 0]);
    let changes = changes(&old, &Harness::raft::<Pinger<SILENT>>());
    assert!(matches!(&changes[..], [only] if only.contains(" no longer sends ")), "{changes:#?}");
}

/// A log store that replaces one file at each write. It may sync that file twice.
#[derive(Default)]
struct OneFile<const SYNCS: usize>((HardState, LogIndex, Vec<raft_core::Entry>));

impl<const SYNCS: usize> Storage for OneFile<SYNCS> {
    const NAME: &'static str = "one-file";

    fn open() -> io::Result<(Self, Recovered)> {
        let store = match fs::read("log") {
            Ok(bytes) => Self(message::decode(&bytes).map_err(io::Error::other)?),
            Err(_) => Self::default(),
        };
        fs::File::open(".")?.sync_all()?;
        let (hard_state, commit, entries) = store.0.clone();
        let log = LogSlice::new(EntryId::ORIGIN, entries).map_err(io::Error::other)?;
        Ok((store, Recovered { hard_state, commit, snapshot: None, log }))
    }

    fn append(&mut self, write: &Persist) -> io::Result<()> {
        let (hard_state, commit, entries) = &mut self.0;
        *hard_state = write.hard_state.unwrap_or(*hard_state);
        *commit = write.commit;
        if let Some(new) = &write.entries {
            entries.truncate(new.prev().index.0 as usize);
            entries.extend_from_slice(new.entries());
        }
        fs::write("log.new", message::encode(&self.0))?;
        for _ in 0..SYNCS {
            fs::File::open("log.new")?.sync_all()?;
        }
        fs::rename("log.new", "log")?;
        fs::File::open(".")?.sync_all()
    }
}

#[test]
#[ignore = "needs many runs"]
fn each_version_has_its_own_files() {
    let old = Harness::storage::<OneFile<1>>();
    assert_eq!(changes(&old, &old), [""; 0]);
    let changes = changes(&old, &Harness::storage::<OneFile<2>>());
    assert!(
        changes.iter().any(|it| it == "a follower on AppendEntries makes more disk operations"),
        "{changes:#?}"
    );
}
