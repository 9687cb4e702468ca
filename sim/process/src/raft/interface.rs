//! The trait that users implement.

use std::fmt::Debug;

use super::{
    input::{Context, Input, Start},
    labels::Label,
    state::{State, View},
};
use crate::{declaration::Declaration, state_hasher::StateHasher};

/// One server of a Raft that does no I/O.
///
/// The same inputs must always give the same outputs. So read no clock, iterate over no `HashMap`, and take
/// random numbers from [`Start::seed`] or [`Context::election_timeout`].
///
/// # Example
///
/// This Raft only works alone, so test it with `Harness::raft::<LoneVoter>().cluster(1)`.
///
/// ```
#[doc = include_str!("../../doc/raft.rs")]
/// ```
pub trait Raft: Sized + 'static {
    /// What servers send to each other. Traces show the fields of its `Debug` output. Model checking tells
    /// messages apart by that output, so it needs all fields there.
    type Message: Clone + Debug + 'static;

    /// The implementation's name in reports.
    const NAME: &'static str = "raft";

    /// Whether the Raft continues while its disk is busy. It then gets inputs during a write, and can call
    /// [`Context::when_durable`] and [`Context::send_now`]. Every message needs a [`label`](Self::label), since
    /// the state in memory no longer shows what a message promises.
    const ASYNCHRONOUS_WRITES: bool = false;

    /// Creates a server from what it has stored before.
    fn start(start: Start) -> Self;

    /// Handles an input completely: passes it to the Raft, carries out the Raft's writes, and gives its
    /// messages to `context`.
    ///
    /// Returns `false` if the Raft refuses a request, or lacks the feature. [`Context::refuse`] adds the
    /// reason. Pass each request on in every role, so that the Raft's own guards are tested.
    fn handle(&mut self, input: Input<Self::Message>, context: &mut Context<Self::Message>) -> bool;

    /// Shows the state in memory.
    fn view(&self) -> View<'_>;

    /// Shows what the Raft has written to its storage. A crash loses whatever is not shown here. With
    /// [asynchronous writes](Self::ASYNCHRONOUS_WRITES), show each write as soon as the Raft has asked for it.
    ///
    /// If the Raft has no code for saving, return `self.view().state`.
    fn stored(&self) -> State<'_>;

    /// Describes a message exactly. For `None`, wavetank infers the description from the sender's state.
    fn label(_message: &Self::Message) -> Option<Label> {
        None
    }

    /// Declares how the design differs from the paper's. There, a membership change takes effect
    /// [when it is appended](crate::InForce::WhenAppended), and a removed server is
    /// [switched off](crate::RemovedServer::SwitchedOff). This is also the place for the Raft's own
    /// [settings](Declaration::setting).
    fn declare(_declaration: &mut Declaration) {}

    /// Returns a copy of the server. Model checking needs this, and it makes shrinking faster.
    fn fork(&self) -> Option<Self> {
        None
    }

    /// Adds the whole state to the hasher, and returns `true`. Only model checking needs this. If `Debug` shows
    /// all fields, `state.add(&format!("{self:?}"))` is enough.
    fn hash_state(&self, _state: &mut StateHasher) -> bool {
        false
    }
}
