//! What a service declares about itself, in Go or in its service file.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::{FINAL, Operation, OperationKind, SETUP, STARTED};
use crate::settings::SettingValues;
pub use crate::settings::Settings;

/// Defines a struct whose first group of fields can be read by name. Two such structs can share one map in a user's
/// file. With `#[serde(flatten)]`, errors would lose their positions, and unknown fields would be accepted.
#[doc(hidden)] // Internal.
#[macro_export]
macro_rules! named_fields {
    (
        $(#[$about:meta])*
        pub struct $name:ident { $($(#[$field_about:meta])* $visibility:vis $field:ident: $type:ty,)+ }
        derived { $($derived:tt)+ }
    ) => {
        $(#[$about])*
        pub struct $name { $($(#[$field_about])* $visibility $field: $type,)+ $($derived)+ }

        impl $name {
            /// The fields that a user writes.
            pub const FIELDS: &[&str] = &[$(stringify!($field)),+];

            /// Reads the next value of a map into the field with this name, if there is one.
            pub fn read<'d, A: serde::de::MapAccess<'d>>(&mut self, name: &str, map: &mut A) -> Result<(), A::Error> {
                match name {
                    $(stringify!($field) => self.$field = map.next_value()?,)+
                    _ => (),
                }
                Ok(())
            }
        }
    };
}

named_fields! {
    /// A service file has these fields as they are written here, and Go has them in Pascal case.
    /// `docs/service-reference.md` describes them.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
    #[serde(default, rename_all = "PascalCase")]
    pub struct Service {
        /// The default is `Get` and `Put`.
        pub requests: Option<Vec<Function>>,
        pub operations: Vec<String>,
        pub long_operations: Vec<String>,
        pub maintenance: Vec<String>,
        pub recovery_factor: Option<u64>,
        /// This multiplies the timeout of `Setup` and `Started`, and the next that of `Final`.
        pub setup_factor: Option<u64>,
        pub final_factor: Option<u64>,
        pub faults_after_setup: bool,
        /// Whether a server forgets its data when it restarts.
        pub in_memory: bool,
        /// Whether the cluster may stop serving while one of its servers is down.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        pub no_failover: bool,
        pub cluster_sizes: Option<Vec<i64>>,
        /// This and the next three are parts of log lines.
        pub expected_exits: Vec<String>,
        pub snapshot_logs: Vec<String>,
        pub restore_logs: Vec<String>,
        pub forbidden_logs: Vec<String>,
        /// Paths, in which `*` stands for any characters.
        pub log_files: Vec<String>,
        /// Whether a read may return an old value.
        pub stale_reads: bool,
        /// Whether a write may be answered before it is committed.
        pub early_writes: bool,
        /// Whether a request that is sent again takes effect at most once.
        pub retries: bool,
        /// Whether a run may have more than one addition and one removal.
        pub repeated_changes: bool,
        /// Whether a power loss may destroy nearly everything that the man pages allow.
        pub strict_disks: bool,
        /// Whether the sync of a file also makes its rename over another file durable.
        #[serde(skip_serializing_if = "std::ops::Not::not")]
        pub durable_renames: bool,
        pub failing_syncs: bool,
        /// The damage that a minority may get.
        pub flipped_bits: bool,
        pub truncated_files: bool,
        pub lost_disks: bool,
        pub full_disks: bool,
        /// The rules that its Raft may break, each with a reason.
        #[serde(skip_serializing_if = "BTreeMap::is_empty")]
        pub deviations: BTreeMap<String, String>,
    }
    derived {
        /// The values of each setting. The first one is the default.
        pub settings: SettingValues,
        /// Why the build could not add its hooks to the service's Raft library.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub missing_hooks: Option<String>,
        /// In nanoseconds. The settings of a run cannot change it.
        #[serde(skip)]
        pub election_timeout: u64,
        /// The operations of all three lists.
        #[serde(skip)]
        pub own_operations: Vec<Operation>,
        /// Whether the user has written a service file, and not Go.
        #[serde(skip)]
        pub uses_snake_case: bool,
    }
}

/// A function of a Go service, or a request that the client of a binary answers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Function {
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
    Started,
}

/// Converts a name from Go to that in a service file.
pub fn snake_case(name: &str) -> String {
    let mut converted = String::new();
    for letter in name.chars() {
        if letter.is_ascii_uppercase() && !converted.is_empty() {
            converted.push('_');
        }
        converted.push(letter.to_ascii_lowercase());
    }
    converted
}

impl Service {
    /// Describes what is not tested because the build lacks its hooks, if it does.
    pub fn unchecked_rules(&self) -> Option<String> {
        self.missing_hooks.as_ref().map(|reason| format!("Raft's own invariants ({reason})"))
    }

    pub fn has(&self, function: Function) -> bool {
        self.requests.as_deref().unwrap_or(&[Function::Get, Function::Put]).contains(&function)
    }

    /// Returns `true` if the history of the clients must be linearizable as it is.
    pub fn is_linearizable(&self) -> bool {
        !self.stale_reads && !self.early_writes
    }

    /// Returns the value of every setting, given some of them.
    #[cfg(feature = "services")]
    pub fn settings_with(&self, given: &Settings) -> Settings {
        crate::settings::complete(&self.settings, given)
    }

    pub fn operation(&self, name: &str) -> Option<&Operation> {
        self.own_operations.iter().find(|operation| operation.name == name)
    }

    /// A [`Function`] counts as a request.
    pub fn kind_of(&self, name: &str) -> OperationKind {
        self.operation(name).map_or(OperationKind::Request, |operation| operation.kind)
    }

    /// Returns the nanoseconds within which a call should return.
    pub fn timeout_of(&self, name: &str) -> u64 {
        let factor = match name {
            _ if self.operation(name).is_some() => None,
            SETUP | STARTED => self.setup_factor,
            FINAL => self.final_factor,
            _ => None,
        };
        factor.unwrap_or(1) * self.kind_of(name).timeouts() * self.election_timeout
    }

    /// Returns the nanoseconds by which a factor has lengthened the timeout of a [`Function`].
    pub fn extra_time_of(&self, name: &str) -> u64 {
        self.timeout_of(name) - OperationKind::Request.timeouts() * self.election_timeout
    }

    /// Spells the fields in one of our messages as the user does. They are given as in Go, within backticks.
    pub fn spell(&self, message: &str) -> String {
        let spelled = |(position, part): (usize, &str)| {
            let is_field = position % 2 == 1;
            if is_field && self.uses_snake_case { format!("`{}`", snake_case(part)) } else { part.to_owned() }
        };
        message.split('`').enumerate().map(spelled).collect()
    }
}
