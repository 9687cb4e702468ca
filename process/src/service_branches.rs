//! Names of the events that only a service has.
//! The simulator counts them, and a trace prints them after the server's name.

/// The service has printed a line that matches its `SnapshotLogs`.
pub const SNAPSHOT_TAKEN: &str = "has_taken_a_snapshot";
/// The service has printed a line that matches its `RestoreLogs`.
pub const SNAPSHOT_RESTORED: &str = "has_restored_a_snapshot";
/// The service has exited, and its `ExpectedExits` excuse that.
pub const EXPECTED_EXIT: &str = "exits_as_expected";
/// Such an exit had an error code, and other log lines came after the one that excuses it.
pub const EXIT_AFTER_OTHER_LINE: &str = "has_logged_more_before_its_exit";
/// A server has had many such exits without a crash in between.
pub const KEEPS_EXITING: &str = "keeps_exiting";
/// The network delivers the next UDP datagram of this server twice, unless it loses one.
pub const DATAGRAM_DUPLICATED: &str = "sends_a_datagram_twice";
/// A server has begun to report that it leads.
pub const BECOMES_LEADER: &str = "becomes_leader";

// The simulator counts the following ones without adding them to the trace.

/// A server has reported a status that differs from its last one.
pub const STATUS_REPORTED: &str = "status_reported";
/// Its applied index has grown.
pub const APPLIED_GREW: &str = "status_applied_grew";
/// The status has a state.
pub const STATE_REPORTED: &str = "status_has_state";
/// That state differs from the first one of the run.
pub const STATE_CHANGED: &str = "status_state_changed";
/// A read was answered with a value.
pub const VALUE_READ: &str = "get_returned_a_value";
/// A write of this kind was acknowledged.
pub const PUT_SUCCEEDED: &str = "put_succeeded";
pub const DELETE_SUCCEEDED: &str = "delete_succeeded";
pub const APPEND_SUCCEEDED: &str = "append_succeeded";
pub const WRITES_SUCCEEDED: [&str; 3] = [PUT_SUCCEEDED, DELETE_SUCCEEDED, APPEND_SUCCEEDED];
