//! Ten mistakes that are made in storage, networks and handlers for openraft. The simulator finds
//! each of them.
//!
//! The application is unchanged. Its parts are wrapped in others that make one mistake.

use std::{
    fmt::Debug,
    io::{self, Cursor},
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};

use bytes::Bytes;
use futures_util::Stream;
use openraft::{
    AsyncRuntime, BasicNode, Config, Entry, EntryPayload, LogId, LogState, OptionalSend, Raft,
    RaftNetworkFactory, RaftSnapshotBuilder, SnapshotMeta, StoredMembership, Vote,
    alias::SnapshotOf,
    storage::{EntryResponder, IOFlushed, RaftLogStorage, RaftStateMachine},
};
use openraft_app::{
    log_store::LogStore,
    state_machine::{Request, State, StateMachine},
};
use wavetank::{
    Amount, FaultModel, implementation,
    kv::{self, Command, Reply},
    process::{Outcome, RequestId},
    sim::{
        choices::{Choices, Random},
        run::{self, Keep, Subject, Verdict},
        swarm::RunOptions,
    },
};
use wavetank_openraft::{Application, Connection, LeaderId, Network, Openraft, Runtime};

use crate::app::{self, App, Types};

#[derive(Clone, Copy, Debug, PartialEq)]
enum Defect {
    VoteSavedInTheBackground,
    AppendAcknowledgedBeforeSync,
    OneEntryTooManyTruncated,
    WholeLogPurged,
    LastLogIdForgottenWithTheLastEntry,
    LastEntryAppliedAgainAfterRestart,
    StateLostAndCommittedNotSaved,
    SnapshotForgetsWhatWasAnswered,
    ConnectionToAnotherServer,
    ReadWithoutAskingTheOthers,
}

use Defect::*;

const DEFECTS: [Defect; 10] = [
    VoteSavedInTheBackground,
    AppendAcknowledgedBeforeSync,
    OneEntryTooManyTruncated,
    WholeLogPurged,
    LastLogIdForgottenWithTheLastEntry,
    LastEntryAppliedAgainAfterRestart,
    StateLostAndCommittedNotSaved,
    SnapshotForgetsWhatWasAnswered,
    ConnectionToAnotherServer,
    ReadWithoutAskingTheOthers,
];

/// The index of the present defect in `DEFECTS`. At first there is none.
static PRESENT: AtomicUsize = AtomicUsize::new(usize::MAX);

fn has(defect: Defect) -> bool {
    DEFECTS.get(PRESENT.load(Ordering::Relaxed)) == Some(&defect)
}

#[derive(Clone)]
struct BrokenLog(LogStore<Types>);

impl RaftLogStorage<Types> for BrokenLog {
    type LogReader = LogStore<Types>;

    async fn get_log_state(&mut self) -> io::Result<LogState<Types>> {
        let state = self.0.get_log_state().await?;
        let is_empty = state.last_log_id == state.last_purged_log_id;
        let forgets = is_empty && has(LastLogIdForgottenWithTheLastEntry);
        Ok(LogState { last_log_id: state.last_log_id.filter(|_| !forgets), ..state })
    }

    async fn get_log_reader(&mut self) -> LogStore<Types> {
        self.0.clone()
    }

    async fn save_vote(&mut self, vote: &Vote<LeaderId>) -> io::Result<()> {
        if !has(VoteSavedInTheBackground) {
            return self.0.save_vote(vote).await;
        }
        let (mut log, vote) = (self.0.clone(), *vote);
        drop(Runtime::spawn(async move {
            Runtime::sleep(Duration::from_millis(5)).await;
            log.save_vote(&vote).await
        }));
        Ok(())
    }

    async fn append<I>(&mut self, entries: I, flushed: IOFlushed<Types>) -> io::Result<()>
    where
        I: IntoIterator<Item = Entry<LeaderId, EntryPayload<Request, u64, BasicNode>>> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        if !has(AppendAcknowledgedBeforeSync) {
            return self.0.append(entries, flushed).await;
        }
        self.0.write(entries)?;
        flushed.io_completed(Ok(()));
        Ok(())
    }

    async fn truncate_after(&mut self, last: Option<LogId<LeaderId>>) -> io::Result<()> {
        let before = |last: LogId<LeaderId>| {
            let index = last.index.checked_sub(1)?;
            Some(LogId { index, ..last })
        };
        let last = if has(OneEntryTooManyTruncated) { last.and_then(before) } else { last };
        self.0.truncate_after(last).await
    }

    async fn purge(&mut self, last: LogId<LeaderId>) -> io::Result<()> {
        let whole = self.0.get_log_state().await?.last_log_id.filter(|_| has(WholeLogPurged));
        self.0.purge(whole.unwrap_or(last)).await
    }
}

#[derive(Clone)]
struct BrokenMachine(StateMachine<Types>);

type Data = Cursor<Vec<u8>>;

/// Returns a snapshot as this application takes it.
fn taken(mut snapshot: SnapshotOf<Types, Data>) -> SnapshotOf<Types, Data> {
    if has(SnapshotForgetsWhatWasAnswered) {
        let mut state: State<Types> =
            serde_json::from_slice(snapshot.snapshot.get_ref()).expect("it was just written");
        state.answered.clear();
        snapshot.snapshot = Cursor::new(serde_json::to_vec(&state).expect("it was read"));
    }
    snapshot
}

impl RaftSnapshotBuilder<Types> for BrokenMachine {
    type SnapshotData = Data;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<Types, Data>> {
        self.0.build_snapshot().await.map(taken)
    }
}

impl RaftStateMachine<Types> for BrokenMachine {
    type SnapshotData = Data;
    type SnapshotBuilder = Self;

    async fn applied_state(
        &mut self,
    ) -> io::Result<(Option<LogId<LeaderId>>, StoredMembership<LeaderId, u64, BasicNode>)> {
        self.0.applied_state().await
    }

    async fn apply<S>(&mut self, entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + OptionalSend,
    {
        self.0.apply(entries).await
    }

    async fn get_snapshot_builder(&mut self) -> Self {
        self.clone()
    }

    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMeta<LeaderId, u64, BasicNode>,
        snapshot: Data,
    ) -> io::Result<()> {
        self.0.install_snapshot(meta, snapshot).await
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, Data>>> {
        Ok(self.0.get_current_snapshot().await?.map(taken))
    }
}

/// With its defect, this connects to the server that was asked for the last time.
struct BrokenNetwork(Network<Types>, Option<u64>);

impl RaftNetworkFactory<Types> for BrokenNetwork {
    type Network = Connection<Types>;

    async fn new_client(&mut self, target: u64, node: &BasicNode) -> Connection<Types> {
        let last = self.1.replace(target).filter(|_| has(ConnectionToAnotherServer));
        self.0.new_client(last.unwrap_or(target), node).await
    }
}

struct Broken;

impl Application for Broken {
    const NAME: &'static str = "broken";

    type Types = Types;
    type Log = BrokenLog;
    type Machine = BrokenMachine;
    type Network = BrokenNetwork;

    fn open() -> io::Result<(BrokenLog, BrokenMachine)> {
        let (log, machine) = App::open()?;
        if has(StateLostAndCommittedNotSaved) {
            let mut state = machine.state();
            state.values.clear();
            state.answered.clear();
            (state.revision, state.applied) = (0, None);
        }
        if has(LastEntryAppliedAgainAfterRestart)
            && let Some(applied) = &mut machine.state().applied
        {
            applied.index = applied.index.saturating_sub(1);
        }
        Ok((BrokenLog(log), BrokenMachine(machine)))
    }

    fn network(network: Network<Types>) -> BrokenNetwork {
        BrokenNetwork(network, None)
    }

    fn configure(config: &mut Config) {
        App::configure(config);
    }

    async fn serve(
        raft: Raft<Types, BrokenMachine>,
        machine: BrokenMachine,
        id: RequestId,
        request: Bytes,
    ) -> Option<Outcome> {
        if has(ReadWithoutAskingTheOthers)
            && let Ok(Command::Get { key }) = kv::decode(&request)
        {
            let value = machine.0.state().values.get(&key).cloned();
            return Some(Outcome::Done(kv::encode(&Reply::Value(value))));
        }
        app::serve(raft, machine.0, id, request).await
    }

    fn digest(machine: &BrokenMachine) -> u128 {
        App::digest(&machine.0)
    }
}

/// Looks for a defect in 2,000 runs, and prints in which one it was found. Returns whether it was.
#[expect(clippy::disallowed_types, reason = "how long it takes is what somebody waits")]
fn is_found(place: usize) -> bool {
    PRESENT.store(place, Ordering::Relaxed);
    let programs = [implementation::server::<Openraft<Broken>>()];
    let model =
        FaultModel { disk_latency_micros: Amount::OneOf(vec![200, 1_000, 3_000]), ..FaultModel::default() };
    let start = std::time::Instant::now();
    let found = (0..2_000).find_map(|seed| {
        let options = RunOptions::choose_from(&model, &*programs[0], &mut Choices::new(Random::new(seed)));
        match run::run(&options, Subject::new(&programs), seed, Keep::default()).verdict {
            Verdict::Fail(violation) => Some((seed, violation)),
            Verdict::Pass | Verdict::Inconclusive(_) => None,
        }
    });
    if let Some((seed, violation)) = &found {
        println!("{:?}: seed {seed}, after {:.1?}\n    {violation}", DEFECTS[place], start.elapsed());
    }
    found.is_some()
}

#[test]
fn every_defect_is_found() {
    let missed = (0..DEFECTS.len()).filter(|place| !is_found(*place)).map(|place| DEFECTS[place]);
    assert_eq!(missed.collect::<Vec<_>>(), []);
}
