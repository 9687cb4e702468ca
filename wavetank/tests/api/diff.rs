//! `Harness::diff` on two versions of a Raft in Rust.

use std::io;

use planted::whole::{self, Bug, Design, Variant};
use wavetank::{
    Failure, Harness, Raft, Storage,
    process::{
        Persist, Recovered, fs, message,
        raft_core::{self, EntryId, HardState, LogIndex, LogSlice},
    },
    raft::{Context, Entry, Input, Label, Log, Role, Start, State, View},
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

#[test]
fn a_comparison_names_the_values_of_settings_that_it_has_left_out() {
    let harness = |bug| {
        let program = whole::program(Variant { design: Design::Paper, bug });
        Harness::implementation(program).setting("learners_first", [false, true])
    };
    let report = harness(None).quiet().seeds(0..1).try_diff(&harness(Some(Bug::NeverCommits))).unwrap_err();
    let words = Vec::from_iter(report.to_string().split_whitespace().map(str::to_owned)).join(" ");
    assert!(words.contains("Not compared: the questions with learners_first=true"), "{words}");
    assert!(words.contains("no run has chosen these settings: learners_first="), "{words}");
}

#[derive(Clone, Debug)]
enum Message<const VERSION: u8> {
    Ping,
    Pong,
    Refusal,
}

/// Never elects a leader. Each version has its own type of messages, like the versions of a crate.
struct Pinger<const VERSION: u8> {
    peer: u64,
    log: Vec<Entry<'static>>,
}

/// The version that does not answer.
const SILENT: u8 = 3;

/// The version that answers with another kind of message.
const REFUSING: u8 = 4;

impl<const VERSION: u8> Raft for Pinger<VERSION> {
    type Message = Message<VERSION>;

    fn start(start: Start) -> Self {
        Self { peer: start.id - 1, log: start.log }
    }

    fn handle(&mut self, input: Input<Self::Message>, context: &mut Context<Self::Message>) -> bool {
        match input {
            Input::ElectionTimeout if self.peer != 0 => context.send(self.peer, Message::Ping),
            Input::Message { from, message: Message::Ping } if VERSION != SILENT => {
                context.send(from, if VERSION == REFUSING { Message::Refusal } else { Message::Pong });
            }
            _ => return false,
        }
        true
    }

    fn label(message: &Self::Message) -> Option<Label> {
        let kind = match message {
            Message::Ping => "Ping",
            Message::Pong => "Pong",
            Message::Refusal => "Refusal",
        };
        Some(Label::new(kind, 0))
    }

    fn view(&self) -> View<'_> {
        View::new(Role::Follower, None, 0, self.stored())
    }

    fn stored(&self) -> State<'_> {
        State::new(0, None, Log::of(&self.log, Entry::clone))
    }
}

/// A `Pinger` fails the first questions, so nothing shows that two of them are the same.
#[track_caller]
fn assert_has_only_ended_early(old: &Harness, new: &Harness) {
    let Err(Failure::Diff { report, changes }) = old.clone().quiet().seeds(0..2).try_diff(new) else {
        panic!("an exam that ends early is inconclusive");
    };
    assert!(changes.is_empty() && report.contains("Some questions were not asked"), "{report}");
}

#[test]
fn the_settings_of_a_harness_apply_to_both_versions() {
    let plain = Harness::raft::<Pinger<1>>();
    assert_has_only_ended_early(&plain.clone().recovery_factor(3), &plain);
}

#[test]
fn another_declaration_is_a_change() {
    let plain = Harness::raft::<Pinger<1>>();
    assert_eq!(
        changes(&plain, &plain.clone().recovery_factor(3)),
        ["the new build declares other properties"]
    );
}

#[test]
fn a_swapped_reply_is_one_change() {
    let changes = changes(&Harness::raft::<Pinger<1>>(), &Harness::raft::<Pinger<REFUSING>>());
    assert!(
        matches!(&changes[..], [only] if only.ends_with(" sends Refusal instead of Pong")),
        "{changes:#?}"
    );
}

#[test]
fn versions_with_their_own_types_of_messages_are_compared() {
    let old = Harness::raft::<Pinger<1>>();
    assert_has_only_ended_early(&old, &Harness::raft::<Pinger<2>>());
    let changes = changes(&old, &Harness::raft::<Pinger<SILENT>>());
    assert!(matches!(&changes[..], [only] if only.contains(" no longer sends ")), "{changes:#?}");
}

/// A log store that replaces one file at each write. It may sync that file twice, or ignore a failed sync.
#[derive(Default)]
struct OneFile<const SYNCS: usize, const IS_CARELESS: bool = false>(
    (HardState, LogIndex, Vec<raft_core::Entry>),
);

impl<const SYNCS: usize, const IS_CARELESS: bool> Storage for OneFile<SYNCS, IS_CARELESS> {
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
            let synced = fs::File::open("log.new")?.sync_all();
            assert!(synced.is_ok() || IS_CARELESS);
        }
        fs::rename("log.new", "log")?;
        fs::File::open(".")?.sync_all()
    }
}

#[test]
#[ignore = "needs many runs"]
fn a_crash_that_is_excused_is_compared() {
    let changes = changes(&Harness::storage::<OneFile<1>>(), &Harness::storage::<OneFile<1, true>>());
    assert!(changes.iter().any(|it| it.ends_with(" no longer crashes")), "{changes:#?}");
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
