//! The capabilities and settings that a program declares in its answer to `start`.

use std::{num::NonZeroU64, ops::RangeInclusive, sync::LazyLock};

use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::value::RawValue;
use wavetank_process::{Declaration, DeclarationSyntax, DeclaredFields, InForce, Integration, Setup};

/// What a program declares about itself. It is read once, before the first run.
#[derive(Debug)]
pub(crate) struct ProgramDeclaration {
    /// What every implementation may declare.
    pub(crate) common: Declaration,
    /// What else the program understands.
    supports: Vec<Extra>,
    /// Whether it takes snapshots by itself.
    pub(crate) own_snapshots: bool,
    /// After how many starts another process takes over.
    pub(crate) servers_per_process: Option<NonZeroU64>,
}

impl Default for ProgramDeclaration {
    fn default() -> Self {
        let mut common = Declaration::default();
        common.members_change = false;
        common.integration = Integration::Program;
        let mut declaration =
            Self { common, supports: Vec::new(), own_snapshots: false, servers_per_process: None };
        declaration.common.untold_settings = declaration.untold_settings();
        declaration
    }
}

/// A kind of question that a program is asked only if it says that it understands this kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Extra {
    /// `ProgramInput::Apply`: the program has a state machine of its own, which survives a crash.
    Apply,
    /// `ProgramInput::Read`. Without it, reads go through the log.
    Read,
    /// Changes that update a member.
    Update,
    /// `ProgramInput::ForgetLeader`.
    ForgetLeader,
    /// `ProgramInput::Unreachable`.
    Unreachable,
    /// Snapshots, for a program whose members never change.
    Snapshots,
    /// `ProgramInput::TakeSnapshot`, for a program that takes its own snapshots.
    TakeSnapshot,
    /// `ProgramInput::Preempt` and `ProgramInput::Resume`.
    Preempt,
    /// `ProgramInput::Threads`.
    Threads,
    /// `StartInput::limits`.
    Limits,
    /// `StartInput::incarnation`.
    Incarnation,
    /// A read that a client repeats has the same number as before.
    RepeatedRead,
    /// `ProgramInput::Applied`: applying may lag behind committing.
    ApplyLater,
}

/// The field of `semantics` in which it matters whether the default was written out.
#[derive(Deserialize)]
struct ChosenSemantics {
    configuration: Option<InForce>,
}

/// Lists the names of the fields.
struct FieldNames(Vec<&'static str>);

impl DeclaredFields for FieldNames {
    fn field<T>(&mut self, name: &'static str, _: &mut T) {
        self.0.push(name);
    }

    fn names(&mut self, name: &'static str, _: &mut &'static [&'static str]) {
        self.0.push(name);
    }
}

/// Sets the fields that an answer has.
struct FieldReader<'a> {
    given: &'a [(&'a str, &'a RawValue)],
    first_error: Option<String>,
}

impl FieldReader<'_> {
    /// `None` if the field is missing, `null` or invalid.
    fn read<T: DeserializeOwned>(&mut self, name: &str) -> Option<T> {
        let (_, json) = self.given.iter().rfind(|(given, _)| *given == name)?;
        serde_json::from_str(json.get()).unwrap_or_else(|error| {
            self.first_error.get_or_insert(format!("the program declared an invalid `{name}`: {error}"));
            None
        })
    }
}

impl DeclaredFields for FieldReader<'_> {
    fn field<T: DeserializeOwned>(&mut self, name: &'static str, value: &mut T) {
        if let Some(given) = self.read(name) {
            *value = given;
        }
    }

    fn names(&mut self, name: &'static str, value: &mut &'static [&'static str]) {
        if let Some(names) = self.read::<Vec<String>>(name) {
            // A declaration is read once, and kept until the end anyway.
            *value = names.into_iter().map(|name| &*name.leak()).collect::<Vec<_>>().leak();
        }
    }
}

/// The fixed election timeouts that a program may declare, in ticks.
const ELECTION_TICKS: RangeInclusive<u64> = 2..=10_000;

/// The numbers of voters that a program may declare. Scenarios can name nine servers.
const CLUSTER_SIZES: RangeInclusive<u64> = 1..=9;

impl ProgramDeclaration {
    fn for_each_field(&mut self, fields: &mut impl DeclaredFields) {
        let Self { common, supports, own_snapshots, servers_per_process } = self;
        common.for_each_field(fields);
        fields.field("supports", supports);
        fields.field("own_snapshots", own_snapshots);
        fields.field("servers_per_process", servers_per_process);
    }

    /// The names of the fields of an answer that declare something.
    pub(crate) fn field_names() -> &'static [&'static str] {
        static NAMES: LazyLock<FieldNames> = LazyLock::new(|| {
            let mut names = FieldNames(Vec::new());
            ProgramDeclaration::default().for_each_field(&mut names);
            names
        });
        &NAMES.0
    }

    /// Reads the declaration from these fields of an answer.
    ///
    /// # Errors
    /// When a field has an invalid value. The error names the field.
    pub(crate) fn read(given: &[(&str, &RawValue)]) -> Result<Self, String> {
        let mut declaration = Self::default();
        let mut reader = FieldReader { given, first_error: None };
        declaration.for_each_field(&mut reader);
        let chosen = reader.read::<ChosenSemantics>("semantics");
        declaration.common.has_chosen_configuration =
            chosen.is_some_and(|semantics| semantics.configuration.is_some());
        declaration.common.untold_settings = declaration.untold_settings();
        declaration.common.is_preemptible = declaration.supports(Extra::Preempt);
        // The module for Go lists this input for every library, even for one without snapshots.
        let is_own_claim = declaration.common.vocabulary.declarations == DeclarationSyntax::Json;
        declaration.common.claims_snapshots =
            is_own_claim && declaration.own_snapshots && declaration.supports(Extra::TakeSnapshot);
        // The module for Go chooses one of the other two.
        if declaration.common.vocabulary.declarations != DeclarationSyntax::Json {
            declaration.common.integration = Integration::GoLibrary;
        }
        reader.first_error.map_or(Ok(declaration), Err)
    }

    fn untold_settings(&self) -> Vec<&'static str> {
        let mut untold = Vec::new();
        if !self.supports(Extra::Limits) {
            untold.extend(["pre_vote", "check_quorum", "max_message_bytes", "max_inflight_messages"]);
        }
        // The limits tell a program that takes its own snapshots how often to take them.
        if !(self.takes_snapshots() || self.own_snapshots && self.supports(Extra::Limits)) {
            untold.push("snapshots");
        }
        if !self.supports(Extra::ApplyLater) {
            untold.push("tuning");
        }
        untold
    }

    pub(crate) fn supports(&self, extra: Extra) -> bool {
        self.supports.contains(&extra)
    }

    /// Whether the program gets snapshots.
    pub(crate) fn takes_snapshots(&self) -> bool {
        !self.own_snapshots && (self.common.members_change || self.supports(Extra::Snapshots))
    }

    /// Which declared number is out of its range, if any.
    pub(crate) fn out_of_range(&self) -> Option<String> {
        let outside = |field: &str, value: u64, allowed: RangeInclusive<u64>| {
            let least = allowed.start();
            let most = allowed.end();
            let fault = format!("invalid value {value} for `{field}`: must be between {least} and {most}");
            (!allowed.contains(&value)).then_some(fault)
        };
        let Setup { election_ticks, cluster_sizes, allows_empty_rejoin, never_reuses_ids, .. } =
            &self.common.setup;
        if *allows_empty_rejoin && *never_reuses_ids {
            return Some("`allows_empty_rejoin` contradicts `never_reuses_ids`: declare only one".to_owned());
        }
        let ticks = election_ticks.and_then(|ticks| outside("election_ticks", ticks, ELECTION_TICKS));
        ticks.or_else(|| cluster_sizes.iter().find_map(|size| outside("cluster_sizes", *size, CLUSTER_SIZES)))
    }
}
