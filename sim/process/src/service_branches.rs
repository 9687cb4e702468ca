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
/// The function that prepares the cluster has succeeded.
pub const SET_UP: &str = "has_set_up_the_cluster";
/// A file operation has failed with `ENOSPC`.
pub const NO_SPACE: &str = "finds_its_disk_full";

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
/// One of the service's own requests has succeeded. It counts as a write, since it may be one.
pub const OPERATION_SUCCEEDED: &str = "operation_succeeded";
pub const WRITES_SUCCEEDED: [&str; 4] =
    [PUT_SUCCEEDED, DELETE_SUCCEEDED, APPEND_SUCCEEDED, OPERATION_SUCCEEDED];
pub const VALUE_RECORDED: &str = "value_recorded";
/// An operation has stated a value on which all must agree. The second counts those that another server had stated.
pub const VALUE_STATED: &str = "value_stated";
pub const VALUE_AGREED: &str = "value_agreed";
/// A run with planned faults has come to the end of its fault phase.
pub const FAULTS_PLANNED: &str = "faults_planned";
/// One of those faults has struck after a write was acknowledged.
pub const FAULT_AFTER_WRITE: &str = "fault_after_write";
/// The user's check has accepted a history.
pub const HISTORY_ACCEPTED: &str = "history_accepted";
/// A disk was damaged in this way.
pub const BIT_FLIPPED: &str = "bit_flipped";
pub const FILE_TRUNCATED: &str = "file_truncated";
pub const DISK_LOST: &str = "disk_lost";
/// A process has begun to report its assertions.
pub const ASSERTIONS_ON: &str = "assertions_on";
/// An assertion has failed after a disk error or damage, which it may not expect.
pub const ASSERTION_EXCUSED: &str = "assertion_excused";
pub const SERVED_WITHOUT_FIRST_LEADER: &str = "served_without_first_leader";
/// A run had enough founders to tolerate the loss of one.
pub const HAS_MINORITY: &str = "has_minority";
pub const TERMINATED: &str = "got_sigterm";
pub const SHUT_DOWN: &str = "exited_after_sigterm";
pub const PANIC_EXCUSED: &str = "panic_excused";
pub const ASSERTION_UNREADABLE: &str = "assertion_unreadable";
pub const ASSERTIONS_OPENED: &str = "assertions_opened";
/// The first part of a TCP segment has arrived before the rest.
pub const SHORT_READ: &str = "short_read";

/// A process has logged a line.
pub const HAS_LOGGED: &str = "has_logged";
/// A line matches `ForbiddenLogs`, but has followed a disk error or damage.
pub const FORBIDDEN_LINE_EXCUSED: &str = "forbidden_line_excused";
/// A process has written to one of its `LogFiles`.
pub const LOG_FILE_WRITTEN: &str = "log_file_written";
/// All members were restarted before the final reads.
pub const FINAL_RESTART: &str = "final_restart";
/// A run is to end with the loss of a server.
pub const LOSS_PLANNED: &str = "loss_planned";
/// The others have had to serve without one server until the end of a run.
pub const SERVER_LOST: &str = "server_lost";
/// A server was lost after the cluster had recovered. It may have come back.
pub const FINAL_LOSS: &str = "final_loss";

/// A process has opened the device for its Raft's facts.
pub const FACTS_OPENED: &str = "facts_opened";
/// It has reported a fact.
pub const FACT_REPORTED: &str = "fact_reported";
/// A process has several groups without names, so no facts are checked.
pub const GROUPS_UNNAMED: &str = "groups_unnamed";
/// The members of a group are no longer compared, because one of them was allowed to lose its state.
pub const GROUP_EXEMPT: &str = "group_exempt";

/// Returns an equal string that is never freed. Each is allocated only once.
#[cfg(feature = "services")]
pub fn interned(name: &str) -> &'static str {
    use std::{
        collections::BTreeSet,
        sync::{Mutex, PoisonError},
    };

    static NAMES: Mutex<BTreeSet<&str>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    if let Some(known) = names.get(name) {
        return known;
    }
    let name: &'static str = name.to_owned().leak();
    names.insert(name);
    name
}
