//! Clients that send your application's own commands. See [`Commands`].
//!
//! Commands and replies travel as JSON, and that is how steps and traces show them. The types of the
//! application are erased here, so a test does not compile the linearizability checker again.

mod specification;

use std::{fmt, hash::Hash, sync::Arc};

use bytes::Bytes;
use linearizability::Budget;
use serde::{
    Serialize,
    de::{DeserializeOwned, IgnoredAny},
};
use wavetank_sim::environment::{
    choices::labels,
    client::{Retries, Turn, Workload},
};

#[doc(hidden)] // Internal.
pub use specification::{ErasedModel, ErasedSpecification};

/// How many nodes the checker may search for one reply. A model gives it no hints, so the search is exponential
/// in the number of unanswered commands. Another seed is a better use of that time.
const SEARCH_NODES: u64 = 10_000;

/// A workload that consists of your own commands, for [`Harness::application`](crate::Harness::application).
///
/// ```
/// # use serde::{Deserialize, Serialize};
/// #[derive(Serialize, Deserialize)]
/// enum Command {
///     Add { counter: String, amount: u64 },
/// }
///
/// let commands = wavetank::Commands::new(|client| Command::Add { counter: client.key(), amount: client.below(10) });
///
/// // Optional: also check the replies. Each counter has its own model, a number that starts at 0.
/// let commands = commands.without_retries().specification(
///     |Command::Add { counter, .. }: &Command| counter.clone(),
///     |total: &mut u64, Command::Add { amount, .. }: &Command| {
///         *total += amount;
///         *total
///     },
/// );
/// ```
#[must_use]
#[derive(Clone)]
pub struct Commands {
    generate: Arc<dyn Fn(&mut Client<'_, '_>) -> String + Send + Sync>,
    validate: fn(&str) -> Result<(), String>,
    specification: ErasedSpecification,
    retries: Retries,
    /// This client's last answered command, and the reply.
    last: Option<(String, String)>,
}

impl fmt::Debug for Commands {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Commands").field("retries", &self.retries).finish_non_exhaustive()
    }
}

impl Commands {
    /// Creates clients that call `generate` for each of their commands. It must take all its random
    /// numbers from the [`Client`].
    ///
    /// A run panics if a command cannot be serialized as JSON.
    pub fn new<C: Serialize + DeserializeOwned>(
        generate: impl Fn(&mut Client<'_, '_>) -> C + Send + Sync + 'static,
    ) -> Self {
        Self {
            generate: Arc::new(move |client| specification::to_json(&generate(client))),
            validate: |json| serde_json::from_str::<C>(json).map(drop).map_err(|error| error.to_string()),
            specification: ErasedSpecification::NONE,
            retries: Retries::MayApplyTwice,
            last: None,
        }
    }

    /// Makes clients abandon a request that has timed out, instead of sending it again. Use this if your
    /// application has no client sessions, and therefore applies a retried command twice.
    pub fn without_retries(self) -> Self {
        Self { retries: Retries::Never, ..self }
    }

    /// Checks that the replies are linearizable with respect to a sequential model.
    ///
    /// `key` returns the part of the state that a command accesses. Each key has its own model of type `M`,
    /// which starts at its default. If a command can access several parts, return `()` for all commands.
    ///
    /// `apply` updates the model and returns the expected reply. The actual reply is deserialized as an `R`
    /// before the two are compared, so a field that `R` does not have is ignored. They are compared as JSON,
    /// so `R` must not contain a `HashSet`.
    ///
    /// If a run has so many unanswered commands that a reply takes too long to check, its later replies are
    /// not checked. Such a run is inconclusive. A test accepts that in at most one in ten random runs.
    ///
    /// If a command has several possible results, implement [`Workload`] instead.
    pub fn specification<C, K, M, R>(
        self,
        key: impl Fn(&C) -> K + Send + Sync + 'static,
        apply: impl Fn(&mut M, &C) -> R + Send + Sync + 'static,
    ) -> Self
    where
        C: DeserializeOwned + 'static,
        K: fmt::Debug + 'static,
        M: Clone + Default + Eq + Hash + fmt::Debug + Send + Sync + 'static,
        R: Serialize + DeserializeOwned + 'static,
    {
        Self { specification: ErasedSpecification::new(key, apply), ..self }
    }

    pub(crate) fn has_specification(&self) -> bool {
        self.specification.checks_replies()
    }
}

/// The client for which a command is generated. Its random numbers follow from the run's seed.
#[derive(Debug)]
pub struct Client<'a, 'b> {
    turn: &'a mut Turn<'b>,
    last: Option<&'a (String, String)>,
}

impl Client<'_, '_> {
    /// Returns a random number less than `bound`.
    ///
    /// # Panics
    /// Panics if `bound` is 0.
    pub fn below(&mut self, bound: u64) -> u64 {
        self.turn.choose(labels::CLIENT_OPERATION, bound)
    }

    /// Returns one of the few keys that all clients share, such as `k2`.
    pub fn key(&mut self) -> String {
        format!("k{}", 1 + self.turn.choose(labels::CLIENT_KEY, self.turn.options.keys))
    }

    /// Returns a string that identifies this command within the run, such as `c2.7`.
    pub fn value(&self) -> String {
        format!("c{}.{}", self.id(), self.sequence())
    }

    /// Returns the client's id, which starts at 1.
    pub fn id(&self) -> u64 {
        self.turn.client.0
    }

    /// Returns the number of this command among those of the client, which starts at 1.
    pub fn sequence(&self) -> u64 {
        self.turn.sequence
    }

    /// Returns the client's last answered command and the reply to it. Returns `None` if there is none, or
    /// if they do not have these types.
    pub fn last<C: DeserializeOwned, R: DeserializeOwned>(&self) -> Option<(C, R)> {
        let (command, reply) = self.last?;
        serde_json::from_str(command).ok().zip(serde_json::from_str(reply).ok())
    }
}

/// These bytes as text, if they are JSON.
fn json(bytes: &[u8]) -> Result<String, String> {
    serde_json::from_slice::<IgnoredAny>(bytes).map_err(|error| format!("expected JSON: {error}"))?;
    Ok(String::from_utf8_lossy(bytes).into_owned())
}

impl Workload for Commands {
    type Input = String;
    type Output = String;
    type Specification = ErasedSpecification;

    fn specification(&self) -> ErasedSpecification {
        self.specification.clone()
    }

    fn budget(&self) -> Budget {
        Budget { nodes: SEARCH_NODES, ..Budget::default() }
    }

    fn next(&mut self, turn: &mut Turn<'_>) -> String {
        (self.generate)(&mut Client { turn, last: self.last.as_ref() })
    }

    fn learn(&mut self, command: &String, reply: &String) {
        self.last = Some((command.clone(), reply.clone()));
    }

    fn retries(&self) -> Retries {
        self.retries
    }

    fn validate(&self, command: &String) -> Result<(), String> {
        (self.validate)(command)
    }

    fn encode(command: &String) -> Bytes {
        command.clone().into()
    }

    fn decode_input(bytes: &[u8]) -> Result<String, String> {
        json(bytes)
    }

    fn parse(text: &str) -> Result<String, String> {
        json(text.as_bytes())
    }

    fn decode_output(bytes: &[u8]) -> Result<String, String> {
        json(bytes)
    }

    fn unreadable() -> String {
        "a reply that is not JSON".to_owned()
    }
}
