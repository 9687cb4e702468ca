//! Scripts, which drive a cluster one step at a time.
//!
//! A [`Step`] can be as coarse as "deliver all messages" or as precise as "this disk completes its
//! second request". This lets people write scripts by hand, and lets every recorded run be written
//! as a script. The same [`Player`] plays scenarios, saved runs, the setup for model checking, and
//! the candidate scripts that the shrinker tries.
//!
//! A step refers to things by their state, such as `leader` or "the `RequestVote` to n2". The
//! player resolves these names and applies the resulting [actions](wavetank_engine::action). A step therefore
//! often keeps its meaning when other steps are removed or the implementation changes.
//!
//! # Adding a step or a condition
//!
//! Add a variant to [`Step`] in `language/step.rs`. The compiler then requires a row in
//! `language/table.rs`, the servers and clients that the step names, an action in
//! `script/player/action.rs`, and a translation for `wavetank export`. A step that takes time or
//! consists of several actions needs an arm in `Player::step` instead of an action. The tests
//! require a scenario or test that uses the step, and a row in `docs/scenario-reference.md`, which
//! `UPDATE_GOLDEN=1 cargo test -p wavetank --test tidy` generates.
//!
//! To add a condition, add a variant to [`Condition`], evaluate it in `script/evaluation.rs`, and
//! state what it must see in `script/sight.rs`.

mod scene;
mod messages;
mod evaluation;
mod impossible;
mod sight;
mod repertoire;
mod settings;
mod player;

pub use player::LateRefusal;
pub use player::{Failure, Played, Player, PreemptStep};
pub use repertoire::Repertoire;
pub use scene::Instead;
pub use scene::Scene;
pub(crate) use settings::unusual_settings;
pub use settings::{Environment, ScenarioCluster};

pub use crate::steering::Defeat;
pub use wavetank_engine::language::{
    Change, ClientName, ClientOperation, Condition, EndpointName, Kind, MAX_NAMED, Messages, RoleName,
    Server, Step, TransitionName,
};
pub use wavetank_engine::language::{Shrinking, language};

/// A cluster configuration and the steps to run on it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Script {
    /// The steps.
    pub steps: Vec<Step>,
    /// The cluster.
    pub cluster: ScenarioCluster,
}

impl Script {
    /// Returns `true` if every server and client in the steps can be named in a scenario file.
    pub fn has_names(&self) -> bool {
        self.steps.iter().flat_map(Step::endpoints).all(|end| match end {
            EndpointName::Server(Server::Number(number)) => number <= MAX_NAMED,
            EndpointName::Client(client) => client.0 <= MAX_NAMED,
            EndpointName::Server(_) => true,
        })
    }
}
