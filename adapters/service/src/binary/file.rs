//! The service file as a user writes it. `docs/binaries.md` describes each field.

use std::{fmt, marker::PhantomData};

use serde::{
    Deserialize, Deserializer,
    de::{self, MapAccess, Visitor},
};

use super::template::List;
use crate::declaration::Declared;

/// The most entries of one map.
const MAX_ENTRIES: usize = 1_000;

/// The content of a service file.
#[derive(Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields, rename = "Service")]
pub struct ServiceFile {
    pub(super) mounts: Map<String>,
    pub(super) command: Vec<String>,
    pub(super) env: Map<String>,
    pub(super) folders: Vec<String>,
    pub(super) files: Map<String>,
    pub(super) setup: Vec<Vec<String>>,
    pub(super) first: Role,
    pub(super) added: Role,
    pub(super) lists: Map<List>,
    pub(super) client: Vec<String>,
    pub(super) client_env: Map<String>,
    requests: Option<Vec<Request>>,
    operations: Vec<String>,
    long_operations: Vec<String>,
    maintenance: Vec<String>,
    /// As it is written, such as `1s`.
    pub election_timeout: Option<String>,
    // Hints tell users to set these fields by their names in Go.
    #[serde(alias = "RecoveryFactor")]
    recovery_factor: Option<u64>,
    cluster_sizes: Option<Vec<i64>>,
    #[serde(alias = "ExpectedExits")]
    expected_exits: Vec<String>,
    #[serde(alias = "SnapshotLogs")]
    snapshot_logs: Vec<String>,
    #[serde(alias = "RestoreLogs")]
    restore_logs: Vec<String>,
    stale_reads: bool,
    early_writes: bool,
    retries: bool,
    repeated_changes: bool,
    strict_disks: bool,
    failing_syncs: bool,
    flipped_bits: bool,
    truncated_files: bool,
    lost_disks: bool,
    full_disks: bool,
}

/// What differs for some servers.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Role {
    pub(super) command: Option<Vec<String>>,
    pub(super) setup: Option<Vec<Vec<String>>>,
    pub(super) files: Option<Map<String>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Get,
    Put,
    Delete,
    Append,
    Status,
    AddMember,
    RemoveMember,
    Setup,
    Final,
    Check,
}

/// The client would take an operation with one of these names for a [`Request`].
const RESERVED: [&str; 10] =
    ["get", "put", "delete", "append", "status", "add_member", "remove_member", "setup", "final", "check"];

/// What is wrong with a service file.
#[derive(Debug)]
pub struct Problem {
    /// The name of a field, or the content of a string, at which to show the message.
    pub near: String,
    /// It says what to do, too.
    pub message: String,
}

impl Problem {
    pub(super) fn new(near: &str, message: &str) -> Self {
        Self { near: near.to_owned(), message: message.to_owned() }
    }
}

pub(super) fn ensure(holds: bool, near: &str, message: &str) -> Result<(), Problem> {
    if holds { Ok(()) } else { Err(Problem::new(near, message)) }
}

/// A map that refuses a repeated key, instead of dropping its first value.
#[derive(Debug)]
pub(super) struct Map<Value>(pub(super) Vec<(String, Value)>);

impl<Value> Default for Map<Value> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<'d, Value: Deserialize<'d>> Deserialize<'d> for Map<Value> {
    fn deserialize<D: Deserializer<'d>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(MapVisitor(PhantomData))
    }
}

struct MapVisitor<Value>(PhantomData<Value>);

impl<'d, Value: Deserialize<'d>> Visitor<'d> for MapVisitor<Value> {
    type Value = Map<Value>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<A: MapAccess<'d>>(self, mut access: A) -> Result<Map<Value>, A::Error> {
        let mut entries = Vec::new();
        while let Some(key) = access.next_key::<String>()? {
            if entries.iter().any(|(earlier, _)| *earlier == key) {
                return Err(de::Error::custom(format!("the key {key:?} appears twice")));
            }
            if entries.len() == MAX_ENTRIES {
                return Err(de::Error::custom(format!("a map may have at most {MAX_ENTRIES} entries")));
            }
            entries.push((key, access.next_value()?));
        }
        Ok(Map(entries))
    }
}

impl ServiceFile {
    fn has(&self, request: Request) -> bool {
        self.requests.as_deref().unwrap_or(&[Request::Get, Request::Put]).contains(&request)
    }

    fn check_declarations(&self) -> Result<(), Problem> {
        use Request::{AddMember, Append, Delete, Get, Put, RemoveMember};
        let has_workload = self.has(Get) == self.has(Put) && (self.has(Get) || !self.operations.is_empty());
        ensure(has_workload, "requests", "list both get and put, or else neither and some `operations`")?;
        ensure(
            self.has(Get) || !(self.has(Delete) || self.has(Append)),
            "requests",
            "delete and append need get and put",
        )?;
        ensure(
            self.has(AddMember) == self.has(RemoveMember),
            "requests",
            "list both add_member and remove_member, or neither",
        )?;
        for name in self.operations.iter().chain(&self.long_operations).chain(&self.maintenance) {
            ensure(
                !RESERVED.contains(&name.as_str()),
                name,
                "this is a built-in request: move it to `requests`, or rename it",
            )?;
        }
        let parts_of_lines = [
            ("expected_exits", &self.expected_exits),
            ("snapshot_logs", &self.snapshot_logs),
            ("restore_logs", &self.restore_logs),
        ];
        for (field, parts) in parts_of_lines {
            ensure(
                parts.iter().all(|part| !part.trim().is_empty()),
                field,
                "a blank string would match every line",
            )?;
        }
        ensure(self.recovery_factor != Some(0), "recovery_factor", "expected at least 1")
    }

    /// The election timeout is in nanoseconds.
    pub(super) fn declared(&self, election_timeout: i64) -> Result<Declared, Problem> {
        self.check_declarations()?;
        let declared = Declared {
            election_timeout,
            expected_exits: self.expected_exits.clone(),
            recovery_factor: self.recovery_factor,
            cluster_sizes: self.cluster_sizes.clone(),
            has_delete: self.has(Request::Delete),
            has_append: self.has(Request::Append),
            has_status: self.has(Request::Status),
            members_change: self.has(Request::AddMember),
            stale_reads: self.stale_reads,
            early_writes: self.early_writes,
            retries: self.retries,
            strict_disks: self.strict_disks,
            failing_syncs: self.failing_syncs,
            snapshot_logs: self.snapshot_logs.clone(),
            restore_logs: self.restore_logs.clone(),
            operations: self.operations.clone(),
            long_operations: self.long_operations.clone(),
            maintenance: self.maintenance.clone(),
            lacks_keys: !self.has(Request::Get),
            has_setup: self.has(Request::Setup),
            has_final: self.has(Request::Final),
            has_check: self.has(Request::Check),
            repeated_changes: self.repeated_changes,
            flipped_bits: self.flipped_bits,
            truncated_files: self.truncated_files,
            lost_disks: self.lost_disks,
            full_disks: self.full_disks,
            ..Declared::default()
        };
        declared.completed().map_err(|(near, message)| Problem::new(near, &message))
    }
}
