//! Tests whose clients send the application's own commands.

use std::sync::Arc;

use wavetank_process::Server;
use wavetank_sim::{
    checking::names,
    environment::client::{Workload, recorder},
};

use super::Harness;
use crate::commands::Commands;
use crate::tested::Tested;

impl Harness {
    /// Creates a test for your own state machine and its commands. `S` is the Raft that replicates it:
    /// `wavetank_openraft_tokio::Openraft<YourApp>`, or `wavetank_tokio::Tokio<YourRaft>` for any other Raft
    /// on tokio. See the guide in `docs/application.md`.
    ///
    /// Replicas must have equal states at equal indexes. Replies are only checked if the commands have a
    /// [specification](Commands::specification).
    pub fn application<S: Server>(commands: Commands) -> Self {
        let mut harness = Self::server::<S>();
        harness.tested.is_application = true;
        harness.commands(commands)
    }

    /// This is not generic, so the checker is compiled with this crate instead of with each test.
    #[inline(never)]
    fn commands(self, commands: Commands) -> Self {
        let harness = if commands.has_specification() {
            Self { may_exceed_budget: true, ..self }
        } else {
            self.allow_idle(names::LINEARIZABILITY)
        };
        harness.workload(commands)
    }

    /// Replaces the clients' workload. The implementation must accept its operations.
    pub fn workload(self, workload: impl Workload) -> Self {
        // The built-in implementations only accept the operations of the key-value store.
        let tested = Tested { recorder: Arc::new(move || recorder(workload.clone())), ..self.tested };
        Self { others: Vec::new(), tested, ..self }
    }
}
