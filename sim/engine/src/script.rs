//! Scripts: what is done to a cluster, step by step.
//!
//! A [`Step`] is as coarse as "all messages arrive", or as exact as "this disk completes its second
//! request". So a person can write a script, and every recorded run can be written as one. One
//! [`Player`] plays scenarios, saved runs, the beginning of an exhaustive search, and the scripts that
//! are tried while a failing run is shrunk.
//!
//! A step names things by their state: `leader`, or "the `RequestVote` to n2". The player resolves the
//! names, and applies the resulting [actions](crate::action). So a step often keeps its meaning if others
//! are left out, or if the implementation changes.
//!
//! # To add a step or a condition
//!
//! A step is a variant of [`Step`], in `language/step.rs`. The compiler then asks for its row in
//! `language/table.rs`, for the servers and times that it names, for its action in
//! `script/player/action.rs`, and for what `wavetank export` makes of it. A step that takes time or
//! several actions has no action there, and needs an arm in `Player::step`. Tests ask for a scenario
//! or a test that takes the step, and for its row in `docs/reference.md`, which
//! `UPDATE_GOLDEN=1 cargo test --test tidy` writes.
//!
//! A condition is a variant of [`Condition`], which `script/evaluation.rs` evaluates.

mod scene;
mod evaluation;
mod settings;
mod player;

pub use player::{Failure, Played, Player};
pub use scene::Instead;
#[doc(hidden)] // Internal.
pub use scene::Scene;
pub use settings::ScenarioCluster;
pub(crate) use settings::unusual_settings;

pub use crate::language::{
    Change, ClientName, ClientOperation, Condition, EndpointName, Kind, MAX_NAMED, Messages, RoleName,
    Server, Step, TransitionName,
};
#[doc(hidden)] // Internal.
pub use crate::language::{Shrinking, language};

/// A cluster, and the steps that are taken in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Script {
    /// The steps.
    pub steps: Vec<Step>,
    /// The cluster.
    pub cluster: ScenarioCluster,
}

impl Script {
    /// Whether a file can name all servers and clients of the steps.
    pub fn has_names(&self) -> bool {
        self.steps.iter().flat_map(Step::endpoints).all(|end| match end {
            EndpointName::Server(Server::Number(number)) => number <= MAX_NAMED,
            EndpointName::Client(client) => client.0 <= MAX_NAMED,
            EndpointName::Server(_) => true,
        })
    }
}
