//! Scenario files: scripted runs that show one thing each.
//!
//! A file has these parts:
//!
//! - `story`: what the scenario shows;
//! - `cluster`: the [cluster](ScenarioCluster) that it needs;
//! - `given`: what the servers have [on their disks](Given) at the beginning, if anything;
//! - `script`: the [steps](Step). An `expect` among them must hold, or the scenario fails;
//! - `may`: what can happen after the script, if `wavetank model-check` is to try [every
//!   run](crate::exhaustive) from there.
//!
//! Nothing happens except what the script says. There are no random faults, disks answer at once,
//! and messages wait in mailboxes until a step delivers them by name or lets time pass.
//!
//! ```
//! # let programs = [wavetank::implementation::built_in().remove(0)];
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
//! let scenario = wavetank::scenario::parse("election.ron", file).map_err(|mistake| println!("{mistake}")).unwrap();
//! let outcome = wavetank::scenario::play(&scenario, wavetank::run::Subject::new(&programs));
//! assert_eq!(outcome.verdict, Ok(wavetank::run::Verdict::Pass));
//! ```
//!
//! # Scenarios of bugs
//!
//! When a run fails, its [minimal scenario](find) can be written to a file. Such a file expects
//! nothing itself. `breaks` names the check that failed, and the scenario passes once no check
//! fails. `implementation` names what was tested. The command plays the file on this, unless
//! `--implementation` names another one. Its `script` holds steps that a correct implementation can take as well. Steps that only
//! the bug made possible follow under `then`; those that cannot be taken are skipped.
//!
//! # The language
//!
//! Files are written in [RON](https://docs.rs/ron). Steps, conditions, settings and names are in
//! `snake_case`; only the [kinds](Kind) of messages are spelt as in the Raft paper, such as
//! `RequestVote`. Servers are `n1` to `n9`, or `leader`, `follower` and `last_crashed`, which are
//! resolved when the step is taken. Clients are `c1` to `c9`. Durations are texts: `"150ms"`. A
//! comment before a step appears in the trace.
//!
//! [`Step`] lists the steps and [`Condition`] what can be expected. These rules apply:
//!
//! - `deliver`, `drop`, `duplicate`, `hold`, `release` and `delay` act on *all* matching messages,
//!   in the order in which they were sent; `nth` picks one. Except in `delay`, `nth_last` counts from
//!   the end. Messages that a step causes are not among them, so a conversation takes several steps.
//! - Time passes only in `run_for` and `run_until`. Disks answer at once, within the step. After
//!   `slow`, each request takes the given time, and to make something durable takes two requests, a
//!   write and a sync.
//! - Beside its `voters`, a cluster may have `learners`, which get the log but have no vote, and
//!   `spares`, which can be added later. `change` changes the members. A removed server keeps
//!   running.
//! - `settle` delivers all messages, and those that they cause. `run_for("0s")` does nothing.
//! - A client has one open request. The next `put` makes an unanswered request time out, and the
//!   outcome of that request stays unknown.
//! - A step without an effect, such as a `heal` when no link is cut, is a [`Mistake`] in the
//!   script. So no script passes by accident. If the cluster has already reached the goal of a
//!   step, as with a `transfer` to the current leader, the step is skipped and reported.
//! - An injected disk fault must take effect before the script ends, and so must `busy`.
//! - With manual scheduling, [`by_hand`](ScenarioCluster::by_hand) in `cluster`, disks answer and timers fire only when
//!   a step says so. wavetank writes such a scenario if a failure depends on their order.

#[doc(inline)]
pub use wavetank_sim::{
    environment::disk::{Fate, Fates},
    script::{
        Change, ClientName, ClientOperation, Condition, EndpointName, Kind, Messages, RoleName,
        ScenarioCluster, Script, Server, Step, TransitionName,
    },
};

#[doc(hidden)]
pub use crate::compat::scenario::*;
#[doc(hidden)]
pub use crate::minimize::minimize_as_usual;
pub use crate::{
    files::{
        mistake::Mistake,
        scenario::{Given, Scenario, files_in, load, parse},
    },
    minimize::{Account, Found, Stage, find},
    play::{Outcome, examine, play, play_expecting, play_negated},
    search::{Unsearched, continue_search, search},
};
