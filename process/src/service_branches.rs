//! Names of the events that only a service reports, with an [`Output::Reached`](crate::Output::Reached).
//! The simulator counts them, and a trace prints them after the server's name.

/// The service has printed a line that matches its `SnapshotLogs`.
pub const SNAPSHOT_TAKEN: &str = "has_taken_a_snapshot";
/// The service has printed a line that matches its `RestoreLogs`.
pub const SNAPSHOT_RESTORED: &str = "has_restored_a_snapshot";
/// The service has exited, and its `ExpectedExits` excuse that.
pub const EXPECTED_EXIT: &str = "exits_as_expected";
/// A server has begun to report that it leads.
pub const BECOMES_LEADER: &str = "becomes_leader";
