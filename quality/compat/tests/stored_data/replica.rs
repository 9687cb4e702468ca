//! A replica on real files, and everything that it sends to a second one. This uses only names that
//! every release has, so that each of them can be recorded.

use std::{fs, ops::Range, path::Path};

use bytes::Bytes;
use raft_wal::{FileDisk, disk::Disk as _};
use wavetank_process::{
    Boot, Choose, ClientId, Context, Control, Input, Label, LocalTime, Output, Process as _, RaftOptions,
    Replica, RequestId, SnapshotOptions, WalStore,
    raft_core::{ConfChange, MemberChange, NodeId, Transition},
};
use wavetank_raft_core::RaftCore;
use wavetank_store::{Command, Kv, Request};

const TICK: u64 = 1_000_000;
const KEYS: u64 = 40;

struct Mildest;

impl Choose for Mildest {
    fn choose(&mut self, _label: Label, _bound: u64) -> u64 {
        0
    }
}

struct Member {
    id: NodeId,
    replica: Replica<RaftCore, WalStore, Kv>,
    disk: FileDisk,
    now: u64,
}

fn node(number: u64) -> NodeId {
    NodeId::new(number).unwrap()
}

impl Member {
    /// Starts a member of a cluster that began with n1 alone.
    fn start(id: u64, incarnation: u64, folder: &Path) -> Self {
        let snapshots = SnapshotOptions { snapshot_chunk_bytes: 256, ..SnapshotOptions::default() };
        let boot = Boot {
            program: String::new(),
            id: node(id),
            voters: vec![node(1)],
            learners: Vec::new(),
            incarnation,
            seed: 0,
            options: RaftOptions { snapshots, ..RaftOptions::default() },
        };
        fs::create_dir_all(folder).unwrap();
        let replica = Replica::new(boot, TICK).announcing();
        let mut member = Self { id: node(id), replica, disk: FileDisk::open(folder).unwrap(), now: 0 };
        assert!(member.input(Input::Start).is_empty());
        member
    }

    /// Handles an input, and answers what the replica asks of its disk. Returns the messages.
    fn input(&mut self, input: Input) -> Vec<Bytes> {
        let (mut inputs, mut messages) = (vec![input], Vec::new());
        while !inputs.is_empty() {
            let (mut outputs, mut choices) = (Vec::new(), Mildest);
            self.replica
                .handle(inputs.remove(0), &mut Context::new(LocalTime(self.now), &mut outputs, &mut choices));
            for output in outputs {
                match output {
                    Output::Send { bytes, .. } => messages.push(bytes),
                    Output::Disk { id, request } => {
                        self.disk.submit(id, request);
                        let (id, result) = self.disk.poll().unwrap();
                        inputs.push(Input::Disk { id, result });
                    }
                    Output::Reply { .. } | Output::Reached { .. } => {}
                    other => panic!("{}: {other:?}", self.id),
                }
            }
        }
        messages
    }

    fn tick(&mut self) -> Vec<Bytes> {
        self.now += TICK;
        self.input(Input::Timer)
    }

    fn wait(&mut self) {
        for _ in 0..100 {
            self.tick();
        }
    }

    /// Writes some keys. Returns the messages.
    fn put(&mut self, keys: Range<u64>) -> Vec<Bytes> {
        let put = |sequence| {
            let command = Command::Put { key: format!("key {sequence}"), value: format!("value {sequence}") };
            let bytes = Request::Command(command).encode_of_start(1);
            self.input(Input::Request { id: RequestId { client: ClientId(1), sequence }, bytes })
        };
        keys.flat_map(put).collect()
    }

    fn has_all_keys(&self) -> bool {
        let machine = self.replica.machine().unwrap();
        (1..KEYS).all(|key| machine.value(&format!("key {key}")) == Some(&format!("value {key}")))
    }
}

/// Writes the disk of n1 to `log`, and what n1 sends to n2 to `messages.txt`.
pub(crate) fn record(folder: &Path) {
    let mut leader = Member::start(1, 0, &folder.join("log"));
    leader.input(Input::Control(Control::Campaign));
    // It announces which formats it reads.
    leader.wait();
    leader.put(1..KEYS / 2);
    // The log keeps no entry that the snapshot covers.
    leader.input(Input::Control(Control::Snapshot));
    leader.wait();
    // So n2 gets the snapshot first.
    let changes = vec![MemberChange::AddLearner(node(2))];
    let change = ConfChange { transition: Transition::Automatic, changes, context: Bytes::new() };
    let mut messages = leader.input(Input::Control(Control::Change(change)));
    let scratch = tempfile::tempdir().unwrap();
    let mut follower = Member::start(2, 0, scratch.path());
    let mut text = String::new();
    for round in 0..10 {
        for bytes in std::mem::take(&mut messages) {
            text.extend(bytes.iter().map(|byte| format!("{byte:02x}")));
            text.push('\n');
            for bytes in follower.input(Input::Message { from: node(1), bytes }) {
                messages.extend(leader.input(Input::Message { from: node(2), bytes }));
            }
        }
        messages.extend(if round == 5 { leader.put(KEYS / 2..KEYS) } else { leader.tick() });
    }
    assert!(leader.has_all_keys() && follower.has_all_keys(), "the follower has not caught up");
    fs::write(folder.join("messages.txt"), text).unwrap();
}

/// The only voter starts from the recorded disk, and commits what its log holds.
pub(crate) fn recover(folder: &Path) {
    let mut member = Member::start(1, 1, &folder.join("log"));
    member.input(Input::Control(Control::Campaign));
    assert!(member.has_all_keys(), "the log or its snapshot lacks keys");
}

/// A new member gets the recorded messages.
pub(crate) fn receive(folder: &Path) {
    let mut follower = Member::start(2, 0, &folder.join("follower"));
    for line in fs::read_to_string(folder.join("messages.txt")).unwrap().lines() {
        let bytes = (0..line.len()).step_by(2).map(|at| u8::from_str_radix(&line[at..at + 2], 16).unwrap());
        follower.input(Input::Message { from: node(1), bytes: bytes.collect() });
    }
    assert!(follower.has_all_keys(), "the messages did not bring all keys");
}
