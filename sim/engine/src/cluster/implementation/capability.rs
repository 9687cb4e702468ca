//! What a fault may need from an implementation.
//!
//! Each fault in the [fault model](crate::model) lists the capabilities that it needs. Random runs inject
//! it only if the implementation [offers](super::Implementation::offers) all of them.

/// Something that an implementation supports, and that some faults need.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Capability {
    /// A server persists its state, and can be restarted.
    Restarts,
    /// The state machine keeps its state on disk.
    StateOnDisk,
    /// The simulator can read the terms, logs and members of the servers.
    VisibleState,
    /// The simulator can tell which server leads.
    VisibleLeader,
    /// The cluster survives the permanent loss of a server.
    Failover,
    /// Messages can arrive long after they were sent: single ones, or all that TCP has to resend.
    LateMessages,
    /// The simulator can tell the kind of a message.
    VisibleMessages,
    /// Servers receive the network's messages directly. TCP would turn most faults of single messages
    /// into delays.
    Datagrams,
    /// Messages may overtake each other.
    UnorderedLinks,
    /// An operator can request a membership change.
    MembershipChanges,
    /// An operator can request a leadership transfer.
    Transfers,
    /// The implementation understands every request of an operator.
    AllRequests,
    /// A server detects some operator errors.
    OperatorErrors,
    /// All disk errors reach the implementation.
    DiskErrors,
    /// Failed syncs reach the implementation.
    FailedSyncs,
    /// Several writes may be in progress.
    ConcurrentWrites,
    /// The implementation tolerates every file system, such as one that tears sectors.
    AnyFileSystem,
    /// Threads can be held between critical sections.
    Preemption,
    /// A process can get SIGTERM.
    Signals,
    /// A shutdown does more than a kill.
    Shutdowns,
    /// The cluster survives a full disk.
    FullDisks,
    /// The cluster survives the corruption or loss of durable data.
    Corruption,
    /// A removed server may rejoin with an empty disk.
    EmptyRejoins,
}
