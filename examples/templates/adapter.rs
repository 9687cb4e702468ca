//! An adapter to copy into a test. Replace every `todo!` and every example value.

use wavetank::{
    Adapter,
    process::{
        Boot, Bytes, Committed, Description, Observation, Outputs, Persist, Promise, Recovered, Refusal,
        Role, Semantics, message,
        raft_core::{Entry, EntryId, HardState, LogIndex, LogSlice, NodeId, Term},
    },
};

/// Replace this with the type of your messages.
type Message = String;

pub struct MyRaft {
    // Your Raft.
}

impl Adapter for MyRaft {
    const NAME: &'static str = "my-raft";

    /// What holds for your Raft. Without `read`, reads go through the log, so each answer is confirmed
    /// by a majority. If you add reads by a lease, remove `confirms_answers`.
    fn semantics(_program: &str) -> Semantics {
        Semantics { confirms_answers: true, ..Semantics::default() }
    }

    /// Starts server `boot.id` of the cluster `boot.voters` with what its disk holds.
    fn start(boot: &Boot, recovered: Recovered) -> Result<Self, String> {
        let id: u64 = boot.id.number(); // from 1 on
        let (Term(term), vote) = (recovered.hard_state.term(), recovered.hard_state.vote());
        let entries: &[Entry] = recovered.log.entries(); // from index 1 on
        // A no-op has no command.
        let commands: Vec<Option<&Bytes>> = entries.iter().map(|entry| entry.payload.command()).collect();
        todo!("heartbeats every {} ticks; {id} {term} {vote:?} {commands:?}", boot.options.heartbeat_ticks)
    }

    /// Lets time pass. After a pause of the process there are many ticks: send one heartbeat then,
    /// not a thousand.
    fn advance(&mut self, ticks: u64) {
        todo!("{ticks}")
    }

    // Every random number must follow from the seed. So ask for a timeout when the election timer
    // was reset. Or replace these two functions by `const DRAWS: bool = true;`, and draw from a
    // generator that starts from `boot.seed`.
    fn wants_election_timeout(&self) -> bool {
        todo!()
    }
    fn set_election_timeout(&mut self, ticks: u64) {
        todo!("{ticks}, from the timer's reset")
    }

    /// Takes a message. `message::encode` and `decode` work for every type that serde can write.
    fn step(&mut self, from: NodeId, bytes: &[u8]) -> Result<(), String> {
        todo!("{from} {bytes:?}")
    }

    /// Appends a command to the log. A refusal says that it was not appended and never will be.
    fn propose(&mut self, command: Bytes) -> Result<(), Refusal> {
        Err(Refusal::NotLeader { leader: None })
    }

    /// Called after every other call: what is to be sent, written and applied?
    fn drain(&mut self, outputs: &mut Outputs) {
        // `send` for messages that may leave now. `promises` for those that rest on a write below:
        // they wait until it is durable.
        let (to, message): (NodeId, Message) = todo!();
        outputs.send(to, message::encode(&message));
        outputs.promises.push((to, message::encode(&message)));
        // Each write once, with the commit index of that moment. Entries replace the log from the
        // first of them on: here everything after 1@6, the entry of term 1 at index 6. The payload
        // is `Some(command).into()`, or `None.into()` for a no-op.
        let entry = Entry { term: Term(2), payload: Some(Bytes::from("a command")).into() };
        outputs.writes.push(Persist {
            hard_state: Some(HardState::recovered(Term(2), NodeId::new(3))),
            commit: LogIndex(6),
            snapshot: None,
            entries: Some(LogSlice::new(EntryId::new(1, 6), vec![entry]).expect("the indexes are small")),
        });
        // Each committed entry once, in order, and again from the first after a restart. The
        // command of a no-op is `None`.
        outputs.committed.push(Committed { id: EntryId::new(1, 6), command: Some(Bytes::from("another")) });
    }

    /// The next write is durable. Called once for each, in order.
    fn persisted(&mut self) {
        todo!()
    }

    /// The state in memory, for the checks. It may be ahead of the disk, never behind it. `commit`
    /// is your Raft's own commit index, not limited to what is durable here.
    fn observe(&self) -> Observation {
        Observation {
            role: Role::Follower, // or Candidate, Leader, or PreCandidate during a pre-vote
            term: Term(2),
            vote: NodeId::new(3),
            leader: NodeId::new(3), // the leader that it follows or is, if it knows one
            last: EntryId::new(2, 7),
            commit: LogIndex(6),
            ..Observation::default()
        }
    }

    /// The whole log in memory, for traces and pages.
    fn log(&self) -> Option<LogSlice> {
        todo!()
    }

    /// A message in words, for traces.
    fn render(bytes: &[u8], command: &dyn Fn(&[u8]) -> String) -> String {
        message::render::<Message>(bytes, command)
    }

    /// The name of a message, and what its sender promises with it.
    /// `integration-reference.md` lists the names.
    fn describe(bytes: &[u8]) -> Option<Description> {
        let message: Message = message::decode(bytes).ok()?;
        let promise = match &*message {
            // A candidate has voted for itself.
            "RequestVote" => Promise::VOTE_FOR_SENDER,
            "RequestVoteReply, granted" => Promise::VOTE_FOR_RECEIVER,
            // The last entry that the sender has in common with the leader. `None` if you cannot
            // tell.
            "AppendEntriesReply, successful" => Promise::Holds { index: LogIndex(7) },
            _ => Promise::None,
        };
        Some(Description { kind: "AppendEntries", term: Term(2), promise })
    }
}
