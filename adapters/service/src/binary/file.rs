//! The service file as a user writes it. `docs/service-reference.md` describes each field.

use std::{collections::BTreeSet, fmt, sync::LazyLock, time::Duration};

use serde::{
    Deserialize, Deserializer,
    de::{self, MapAccess, Visitor},
};
use wavetank_linux::{CALLS, name_of_call};
use wavetank_loader::protocol::Fork;
use wavetank_process::{
    Service, named_fields,
    service::{plain_text, snake_case},
};

use super::template::{BUILT_IN, List};
use crate::declaration::{self, FUNCTIONS, Problem, ensure};

/// The most entries of one map.
const MAX_ENTRIES: usize = 1_000;

/// A whole host name has at most 64 bytes.
const MAX_DOMAIN_BYTES: usize = 56;

named_fields! {
    /// The content of a service file.
    #[derive(Debug, Default)]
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
        pub(super) settings: Map<Vec<serde_json::Value>>,
        pub(super) fork: Fork,
        pub(super) failing_calls: Vec<String>,
        pub(super) domain: Option<String>,
        pub(super) client: Vec<String>,
        pub(super) client_env: Map<String>,
        pub(super) copy_client: bool,
        /// As it is written, such as `1s`.
        pub election_timeout: Option<String>,
    }
    derived {
        /// The remaining fields of the file, which a Go service has too.
        service: Service,
    }
}

static FIELDS: LazyLock<Vec<&str>> = LazyLock::new(|| [ServiceFile::FIELDS, Service::FIELDS].concat());

#[derive(Deserialize)]
#[serde(field_identifier)]
enum Field {
    Named(String),
}

impl<'d> Deserialize<'d> for ServiceFile {
    fn deserialize<D: Deserializer<'d>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_struct("Service", &FIELDS, Self::default())
    }
}

impl<'d> Visitor<'d> for ServiceFile {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("struct Service")
    }

    fn visit_map<A: MapAccess<'d>>(mut self, mut map: A) -> Result<Self, A::Error> {
        let mut seen = BTreeSet::new();
        while let Some(Field::Named(written)) = map.next_key()? {
            // Go's spelling is accepted too.
            let name = FIELDS.iter().find(|name| **name == snake_case(&written));
            let name = *name.ok_or_else(|| de::Error::unknown_field(&written, &FIELDS))?;
            if !seen.insert(name) {
                return Err(de::Error::duplicate_field(name));
            }
            self.read(name, &mut map)?;
            self.service.read(name, &mut map)?;
        }
        Ok(self)
    }
}

/// What differs for some servers.
#[derive(Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Role {
    pub(super) command: Option<Vec<String>>,
    pub(super) setup: Option<Vec<Vec<String>>>,
    pub(super) files: Option<Map<String>>,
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
        deserializer.deserialize_map(Self::default())
    }
}

impl<'d, Value: Deserialize<'d>> Visitor<'d> for Map<Value> {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a map")
    }

    fn visit_map<A: MapAccess<'d>>(self, mut access: A) -> Result<Self, A::Error> {
        let Self(mut entries) = self;
        while let Some(key) = access.next_key::<String>()? {
            if entries.iter().any(|(earlier, _)| *earlier == key) {
                return Err(de::Error::custom(format!("the key {key:?} appears twice")));
            }
            if entries.len() == MAX_ENTRIES {
                return Err(de::Error::custom(format!("a map may have at most {MAX_ENTRIES} entries")));
            }
            entries.push((key, access.next_value()?));
        }
        Ok(Self(entries))
    }
}

impl ServiceFile {
    pub(super) fn declared(&self, election_timeout: Duration) -> Result<&'static Service, Problem> {
        let mut service = Service { uses_snake_case: true, ..self.service.clone() };
        for (name, values) in &self.settings.0 {
            let is_taken =
                BUILT_IN.contains(&name.as_str()) || self.lists.0.iter().any(|(list, _)| list == name);
            ensure(!is_taken, name, "another placeholder has this name: rename the setting")?;
            let are_plain =
                values.iter().all(|value| value.is_string() || value.is_i64() || value.is_boolean());
            ensure(are_plain, name, "expected strings, integers or booleans: put other values in quotes")?;
            service.settings.insert(name.clone(), values.iter().map(plain_text).collect());
        }
        let service = declaration::complete(service, election_timeout)?;
        // The client could not tell such an operation from the request.
        for function in FUNCTIONS {
            let name = snake_case(&format!("{function:?}"));
            let message = "this is a built-in request: move it to `requests`, or rename it";
            ensure(service.operation(&name).is_none(), &name, message)?;
        }
        let parts_of_lines = [
            ("expected_exits", &service.expected_exits),
            ("snapshot_logs", &service.snapshot_logs),
            ("restore_logs", &service.restore_logs),
        ];
        for (field, parts) in parts_of_lines {
            let has_blank = parts.iter().any(|part| part.trim().is_empty());
            ensure(!has_blank, field, "a blank string would match every line")?;
        }
        for name in &self.failing_calls {
            let exists = CALLS.iter().any(|(_, number, ..)| name_of_call(*number) == *name);
            ensure(exists, name, "expected the name of a system call, such as \"shmget\"")?;
            let forks = ["fork", "vfork", "clone", "clone3"].contains(&name.as_str());
            ensure(!forks, name, "to let this call fail, set `fork: fails`")?;
        }
        let is_name = |domain: &String| {
            (1..=MAX_DOMAIN_BYTES).contains(&domain.len())
                && domain.bytes().all(|it| it.is_ascii_alphanumeric() || b".-".contains(&it))
        };
        ensure(self.domain.as_ref().is_none_or(is_name), "domain", "expected a short name such as \"test\"")?;
        ensure(service.recovery_factor != Some(0), "recovery_factor", "expected at least 1")?;
        Ok(service)
    }
}
