//! Scenario files describe scripted runs, each of which demonstrates one behavior.
//!
//! A file has the following sections:
//!
//! - `story`: a description of what the scenario demonstrates;
//! - `cluster`: the [cluster settings](ScenarioCluster);
//! - `seed`: a seed for its timers and latencies, as `wavetank run --seeds` reports it;
//! - `given`: the initial [disk contents](Given) of the servers, if any;
//! - `script`: the [steps](Step) to execute. The scenario fails if an `expect` step does not hold;
//! - `variants`: other cases of the scenario. Each says how it differs in `about`, and replaces some
//!   sections or adds steps in `more`;
//! - `may`: what can happen after the script. `wavetank model-check` uses this to try every
//!   possible run from that point;
//! - `costs`: the figures that [`Harness::costs_of`](crate::Harness::costs_of) and `wavetank costs` measure.
//!
//! Only the events in the script happen. There are no random faults, disk requests complete
//! immediately, and messages stay queued until a step delivers them explicitly or advances time.
//!
//! ```
//! # use wavetank_raft_core::RaftCore as MyRaft;
//! let file = r#"
//! Scenario(
//!     story: "A server campaigns, and leads as soon as a majority has voted for it.",
//!     cluster: (voters: 3, pre_vote: false),
//!     script: [
//!         campaign(n1),
//!         deliver(kind: RequestVote, to: n2),
//!         deliver(kind: RequestVoteReply, from: n2),
//!         expect(leader(n1)),
//!         expect(role(n3, follower)),
//!     ],
//! )
//! "#;
//! wavetank::Harness::adapter::<MyRaft>().play(file);
//! ```
//!
//! # Scenarios that reproduce bugs
//!
//! When a run fails, its shrunk scenario can be saved to a file. Such a file contains no
//! expectations. Instead, `breaks` names the check that failed, and the scenario passes when all
//! checks pass. `implementation` names the implementation that was tested, which `wavetank` uses
//! unless `--implementation` selects a different one. `script` contains the steps that a correct
//! implementation can also execute. Steps that were only possible because of the bug are listed
//! under `then`, and are skipped if they cannot be executed.
//!
//! # Syntax and semantics
//!
//! Files are written in [RON](https://docs.rs/ron). Steps, conditions, settings and names use
//! `snake_case`. The exception is [message kinds](Kind), such as `RequestVote`, which are spelled
//! as in the Raft paper. Servers are named `n1` to `n9`. You can also refer to a server as
//! `leader`, `follower` or `last_crashed`; these names are resolved when the step is executed.
//! Clients are named `c1` to `c9`. Durations are strings, such as `"150ms"`. A comment before a
//! step is copied to the trace.
//!
//! See [`Step`] for the available steps and [`Condition`] for the conditions that can be used in
//! expectations. The following rules apply:
//!
//! - `deliver`, `drop`, `duplicate`, `hold`, `release` and `delay` act on *all* matching messages,
//!   in the order they were sent. Use `nth` to select a single message, or `nth_last` to count from
//!   the end (not supported by `delay`). A step does not act on messages that are sent as a result
//!   of it, so an exchange of messages takes several steps.
//! - `keep_dropping` and `keep_holding` also act on later messages, until `lift`.
//! - `repeat(3, [wake(n1), settle])` stands for three copies of its steps.
//! - Time advances only in `run_for` and `run_until`. Disk requests complete immediately, within
//!   the same step. After `slow`, each disk request takes the given time. Making data durable takes
//!   two requests: a write and a sync.
//! - In addition to its `voters`, a cluster can have `learners`, which receive the log but do not
//!   vote, and `spares`, which can be added later. Use `change` to make a membership change. A
//!   removed server keeps running.
//! - `settle` delivers all queued messages, including any that are sent in response.
//!   `run_for("0s")` does nothing.
//! - Each client has at most one request in flight. If that request is still unanswered, the
//!   client's next `put` causes it to time out, and its outcome remains unknown.
//! - A step that has no effect, such as `heal` when no link is cut, is an error in the script (a
//!   [`Mistake`]). This prevents scripts from passing by accident. If the cluster is already in the
//!   state that a step asks for, as with a `transfer` to the current leader, the step is skipped
//!   and reported.
//! - Injected disk faults and `busy` must take effect before the script ends.
//! - With manual scheduling ([`by_hand`](ScenarioCluster::by_hand) in `cluster`), disk requests
//!   complete and timers fire only when a step triggers them. wavetank generates such a scenario if
//!   a failure depends on the order of these events.

#[doc(inline)]
pub use wavetank_sim::{
    environment::disk::{Fate, Fates},
    script::{
        Change, ClientName, ClientOperation, Condition, EndpointName, Kind, Messages, RoleName,
        ScenarioCluster, Script, Server, Step, TransitionName,
    },
};

pub use crate::files::{
    mistake::Mistake,
    scenario::{Given, Scenario, load, parse},
};
