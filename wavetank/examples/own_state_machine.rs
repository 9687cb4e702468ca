//! Tests a custom state machine with its own client workload: a single counter that clients add to.
//!
//! [`Counter`] is the replicated state machine. [`CounterWorkload`] generates client requests, and
//! [`CounterSpecification`] defines the correct responses. Neither depends on how the counter is
//! implemented. The second test shows that the check can fail: a counter that does not deduplicate
//! requests applies a retried request twice.

use std::{collections::BTreeMap, fmt};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use wavetank::{
    Harness, StateMachine, Workload,
    client::Turn,
    linearizability::{Effect, Keys, Outcomes, Specification},
    process::{ClientId, RequestId, RestoreError, StateHasher, message},
    sim::choices::labels,
};
use wavetank_raft_core::RaftCore;

/// A client request.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) enum Ask {
    /// Returns the current total.
    Read,
    /// Adds this amount and returns the new total.
    Add(u64),
}

impl fmt::Display for Ask {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Read => f.write_str("read"),
            Self::Add(amount) => write!(f, "add {amount}"),
        }
    }
}

/// The counter. If `REMEMBERS` is `true`, it deduplicates retried requests, as Raft requires
/// (§6.3).
#[derive(Clone, Debug, Default, Hash, Serialize, Deserialize)]
pub(crate) struct Counter<const REMEMBERS: bool> {
    total: u64,
    /// Each client's last request and the response to it.
    pub(crate) sessions: BTreeMap<ClientId, (u64, u64)>,
}

impl<const REMEMBERS: bool> StateMachine for Counter<REMEMBERS> {
    fn is_query(request: &[u8]) -> bool {
        CounterWorkload::decode_input(request) == Ok(Ask::Read)
    }

    fn apply(&mut self, id: RequestId, command: &[u8]) -> Bytes {
        // Every replica applies every log entry, so a malformed command must not crash them.
        let Ok(Ask::Add(amount)) = CounterWorkload::decode_input(command) else { return Bytes::new() };
        match self.sessions.get(&id.client) {
            Some((last, _)) if REMEMBERS && id.sequence < *last => return Bytes::new(),
            Some((last, total)) if REMEMBERS && id.sequence == *last => return message::encode(total),
            Some(_) | None => (),
        }
        self.total = self.total.wrapping_add(amount);
        self.sessions.insert(id.client, (id.sequence, self.total));
        message::encode(&self.total)
    }

    fn query(&self, _request: &[u8]) -> Bytes {
        message::encode(&self.total)
    }

    fn render(command: &[u8]) -> String {
        CounterWorkload::decode_input(command)
            .map_or_else(|error| format!("({error})"), |ask| ask.to_string())
    }

    fn digest(&self) -> u128 {
        let mut state = StateHasher::default();
        state.add(self);
        state.digest()
    }

    fn snapshot(&self) -> Bytes {
        message::encode(self)
    }

    fn restore(&mut self, snapshot: &[u8]) -> Result<(), RestoreError> {
        *self = message::decode(snapshot).map_err(RestoreError)?;
        Ok(())
    }
}

/// Generates client requests for the counter.
#[derive(Clone, Debug)]
pub(crate) struct CounterWorkload;

impl Workload for CounterWorkload {
    type Input = Ask;
    type Output = String;
    type Specification = CounterSpecification;

    fn specification(&self) -> CounterSpecification {
        CounterSpecification
    }

    fn next(&mut self, turn: &mut Turn<'_>) -> Ask {
        match turn.choose(labels::CLIENT_OPERATION, 3) {
            0 => Ask::Read,
            _ => Ask::Add(1 + turn.choose(labels::CLIENT_VALUE, 9)),
        }
    }

    fn encode(input: &Ask) -> Bytes {
        message::encode(input)
    }

    fn decode_input(bytes: &[u8]) -> Result<Ask, String> {
        message::decode(bytes)
    }

    fn decode_output(bytes: &[u8]) -> Result<String, String> {
        message::decode::<u64>(bytes).map(|total| total.to_string())
    }

    fn unreadable() -> String {
        "unreadable".to_owned()
    }
}

/// Defines the correct responses of the counter.
#[derive(Debug)]
pub(crate) struct CounterSpecification;

impl Specification for CounterSpecification {
    /// There is only one counter, so histories are not partitioned by key.
    type Key = ();
    type Input = Ask;
    type Output = String;
    type State = u64;
    type Value = ();

    fn keys(&self, _input: &Ask) -> Keys<()> {
        Keys::One(())
    }

    fn initial(&self, _keys: &[()]) -> u64 {
        0
    }

    fn apply(&self, state: &u64, input: &Ask) -> Outcomes<String, u64> {
        let total = match input {
            Ask::Read => *state,
            Ask::Add(amount) => state.wrapping_add(*amount),
        };
        Outcomes::one(total.to_string(), total)
    }

    fn effect(&self, input: &Ask) -> Effect {
        match input {
            Ask::Read => Effect::Read,
            Ask::Add(_) => Effect::Update,
        }
    }
}

fn harness<const REMEMBERS: bool>() -> Harness {
    Harness::state_machine::<RaftCore, Counter<REMEMBERS>>(CounterWorkload)
        .seeds(0..24)
        .allow_idle("transfer")
}

fn main() {
    harness::<true>().run();
    match harness::<false>().try_run() {
        Ok(_) => println!("the counter without deduplication passed"),
        Err(failure) => println!("{failure}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use wavetank::Failure;

    #[test]
    fn a_counter_counts() {
        harness::<true>().run();
    }

    #[test]
    fn a_counter_that_adds_a_retry_twice_is_found() {
        let failure = harness::<false>().seeds(0..4).try_run().unwrap_err();
        let Failure::Run(failed) = failure else { panic!("{failure}") };
        assert_eq!(failed.violation().map(|violation| violation.check.as_str()), Some("Linearizability"));
        assert!(
            failed.report.trace.iter().any(|event| event.what.to_string().contains("add ")),
            "its commands are rendered"
        );
    }
}
