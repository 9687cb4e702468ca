//! Runs TiKV's [`raft`] crate (raft-rs) in the simulator. See [`RaftRs`].
//!
//! This adapter also demonstrates that a Raft implementation can be tested without being written
//! for wavetank. It uses the asynchronous interface of raft-rs. It immediately stores each `Ready`
//! in memory, submits it to be written, and calls `on_persist_ready` once the write is durable. The
//! adapter holds back messages until the write they depend on is durable. A leader's messages are
//! sent immediately, as raft-rs allows (§10.2.1).
//!
//! The adapter does not work around the bugs of raft-rs, so some runs fail. `known.ron` in this
//! package lists these failures. Each start of a server takes `batch_append`, `skip_bcast_commit`,
//! and whether `applied` lies beyond the snapshot, from its seed.
//!
//! The adapter writes only what a `Ready` contains. It panics if the crate contradicts its documentation of
//! `must_sync`, `has_ready`, the committed entries, the size limits or `max_inflight_msgs`.
//!
//! Several behaviours of raft-rs complicate simulation. The adapter handles them as follows:
//!
//! - **Election timeouts come from `thread_rng`.** They are generated inside `reset`, and the
//!   random source cannot be replaced. Only `tick` reads them, so before every tick the adapter
//!   restores the simulator's timeout using an undocumented setter. The timeouts that raft-rs
//!   generates never take effect and are never exposed.
//! - **Time advances one tick at a time**, and raft-rs does not report when its next timer will
//!   fire. The adapter computes this from the tick counters.
//! - **Broadcasts follow hash map iteration order.** The map is not randomly seeded, but its order
//!   is unspecified, so the adapter sorts messages by receiver.
//! - **Requests are rejected silently.** raft-rs drops a read if no entry from the current term is
//!   committed, and ignores an impossible leadership transfer. The adapter reports these as refusals.
//!   A follower forwards commands and reads in runs with `forward_requests`, but no operator's request.
//! - **Pending reads are silently dropped** when leadership is lost. The adapter reports them as
//!   lost.
//! - **Leases are off**, unless a test calls `setting("leases", [true])` on its harness, and allows the
//!   deviation `answer-confirmed`. With leases, a partitioned leader serves reads for up to two election
//!   timeouts, while the other servers may elect a new leader after just one.
//! - **Priorities are off**, unless a test calls `setting("priorities", [true])`. A server with a higher
//!   priority defeats leadership transfers, and [panics](https://github.com/tikv/raft-rs/issues/511) if it
//!   refuses a pre-vote in term 0.
//! - **An entry without data is a no-op**, so an empty command would be indistinguishable from one.
//!   The adapter rejects empty commands.
//! - **Node id zero means "none".** raft-rs also treats a message with term zero as a local
//!   message, and does not check its term. The adapter rejects such messages, as well as message
//!   types that a peer should never send. It also rejects membership changes in the older raft-rs
//!   format.
//! - **An invalid membership change becomes an empty entry**, or fails when it is applied. Unless a
//!   run sets `replace_unfit_changes`, the adapter validates changes before proposing them.
//! - **A removed leader remains the leader** and drops every command, because raft-rs leaves this
//!   case to the application. Unless a run sets `removed_leader_stays`, the adapter makes the leader
//!   step down.
//! - **The storage must produce snapshots on demand**, from inside `send`. The adapter's storage
//!   returns the metadata of the replica's latest snapshot. The resulting message is sent together
//!   with the snapshot data.
//! - **A late pre-vote reply is counted in the next pre-vote.** A server may therefore campaign
//!   even though no majority would vote for it. This only disrupts the current leader, and is a
//!   known failure of the pre-vote check.
//! - **A reply from a higher term looks like an acknowledgement** of index 0, and the adapter
//!   describes it as one.
//! - **Invalid messages may cause a panic.** A heartbeat with a commit index past the end of the
//!   follower's log crashes the process. An empty append is acknowledged if its preceding entry has
//!   term 0 and lies past the end of the log. The adapter leaves both behaviours unchanged, so that
//!   the simulator tests raft-rs as it is.

mod storage;
mod members;
mod log;
mod changes;
mod snapshot;
mod message;
mod observation;
mod timers;
mod start;
mod writes;
mod reads;
mod contract;
mod adapter;

pub use adapter::RaftRs;
