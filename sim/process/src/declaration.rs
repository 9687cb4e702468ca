//! The properties that an implementation declares about itself, collected in a single value.
//!
//! An adapter is queried for its declaration once, before the first run. Every integration trait
//! has a `declare` function that can modify it, so a new property only needs a field here and no
//! changes to those traits. The compiler then requires you to give the field a pipe protocol name
//! in `for_each_field`. A property that describes the design of a Raft belongs in [`Semantics`],
//! which is visible to every check. What follows from the integration belongs in `integration.rs`.
//!
//! For other languages, also add the property to `Program` in `adapters/go` and to
//! `docs/protocol.md`. During a rolling upgrade, the cluster uses the old version's value
//! unless `Derived::declaration` combines the two.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::{Debug, Display},
};

use serde::{Deserialize, de::DeserializeOwned};

use crate::{
    integration::{Integration, Visible},
    options::{RaftOption, Setup},
    semantics::{LastingFault, Semantics},
    service::Service,
    settings::{self, SettingValues, Settings},
};

/// The properties that an implementation declares about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Declaration {
    /// The ways in which the implementation's design differs from etcd's.
    pub semantics: Semantics,
    /// The implementation's requirements for the cluster setup.
    pub setup: Setup,
    /// Whether membership changes are supported. If not, random runs do not request any.
    pub members_change: bool,
    /// The lasting faults that the implementation tolerates: while a minority of servers has such a
    /// fault, the rest must keep serving clients. Some random runs end with one of these faults.
    pub endures: BTreeSet<LastingFault>,
    /// The rules whose warnings are treated as failures. They also apply if a trial finds that they are for
    /// another design.
    pub enforces: BTreeSet<String>,
    /// The options that the implementation follows. A search fails if one of them has no effect. Other options
    /// without an effect are only listed as not tested.
    pub options: BTreeSet<RaftOption>,
    /// The implementation's own settings. Add one with [`setting`](Self::setting).
    pub settings: SettingValues,
    /// The names of the implementation's coverage points. A test fails if any of them is never
    /// reached.
    pub moments: &'static [&'static str],
    /// The implementation's own terminology, for use in reports.
    pub vocabulary: Vocabulary,
    /// Whether all disk errors reach the implementation. Otherwise, random runs do not inject any.
    #[doc(hidden)] // Internal.
    pub handles_disk_errors: bool,
    /// Whether failed syncs reach it. Blocking code gets those, but no other disk errors.
    #[doc(hidden)] // Internal.
    pub hears_of_failed_syncs: bool,
    /// Whether its state machine is on disk, like a [`Database`](crate::Database). If so, random runs also shut
    /// servers down gracefully.
    #[doc(hidden)] // Internal.
    pub keeps_state: bool,
    /// Whether it understands every [operator request](crate::Control), even if it refuses some. Otherwise, random
    /// runs only request leadership transfers and membership changes.
    #[doc(hidden)] // Internal.
    pub takes_requests: bool,
    /// Whether the library's leases, which an application may choose to use, assume that clocks do not drift.
    #[doc(hidden)] // Internal.
    pub leases_assume_no_drift: bool,
    /// Whether the implementation's threads can be preempted between critical sections.
    pub is_preemptible: bool,
    /// Whether the implementation has said that it takes a snapshot on request, so that it must not refuse all.
    pub claims_snapshots: bool,
    /// The cluster settings of a scenario that are not passed to the implementation. They are
    /// omitted from reports.
    pub untold_settings: Vec<&'static str>,
    /// Whether [`Semantics::configuration`] was set explicitly, even if only to the default value.
    /// If so, hints never suggest the other value.
    pub has_chosen_configuration: bool,
    /// Set if the implementation is a service, whose terms, log and messages the checks cannot read.
    #[doc(hidden)] // Internal.
    pub service: Option<&'static Service>,
    /// How the implementation is connected to the simulator.
    #[doc(hidden)] // Internal.
    pub integration: Integration,
}

impl Default for Declaration {
    fn default() -> Self {
        Self {
            semantics: Semantics::default(),
            setup: Setup::default(),
            members_change: true,
            endures: BTreeSet::new(),
            enforces: BTreeSet::new(),
            options: BTreeSet::new(),
            settings: SettingValues::new(),
            moments: &[],
            vocabulary: Vocabulary::default(),
            handles_disk_errors: true,
            hears_of_failed_syncs: true,
            keeps_state: false,
            takes_requests: false,
            leases_assume_no_drift: false,
            is_preemptible: false,
            claims_snapshots: false,
            untold_settings: Vec::new(),
            has_chosen_configuration: false,
            service: None,
            integration: Integration::Adapter,
        }
    }
}

/// Maps the terms used in reports to an implementation's own terminology.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Vocabulary {
    /// Whether the implementation numbers its servers from 0. If so, n1 is its server 1 and the
    /// last server is its server 0.
    pub last_server_is_zero: bool,
    /// Whether the first entry of the implementation's log has index 0. Its adapter still counts
    /// from 1, and reports give both numbers.
    pub first_index_is_zero: bool,
    /// Terms that appear in reports, each mapped to its meaning in the implementation's code. A
    /// report explains the terms that it uses.
    pub words: BTreeMap<String, String>,
    /// How the authors of an external program write their declarations. Reports use this for their advice.
    pub declarations: DeclarationSyntax,
    /// Where the adapter lists the known failures of its library. Reports of a failure point there.
    pub known_failures: Option<String>,
}

/// How the authors of an external program write their declarations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum DeclarationSyntax {
    /// As JSON, in the answer to `start`.
    #[default]
    Json,
    /// As fields of `wavetank.Program` in Go.
    Go,
    /// They cannot declare anything, because they do not write the adapter. This applies to lab solutions.
    None,
}

/// A visitor that receives each declarable field along with its name in the pipe protocol.
pub trait DeclaredFields {
    /// Visits a field.
    fn field<T: DeserializeOwned>(&mut self, name: &'static str, value: &mut T);

    /// Visits a list of names with a static lifetime.
    fn names(&mut self, name: &'static str, value: &mut &'static [&'static str]);
}

/// Returns the fields of a struct with their names. It does not compile unless each field is listed or ignored.
macro_rules! named_fields {
    ($value:expr, $type:ident { $($field:ident),+ } $(ignoring { $($ignored:ident),+ })?) => {{
        let $type { $($field,)+ $($($ignored: _),+)? } = $value;
        [$((stringify!($field), $field as &dyn Debug)),+]
    }};
}

impl Declaration {
    /// Declares a setting of the implementation's own. Each random run chooses one of the values. The exam uses
    /// the first, and so does a scenario that names no other.
    ///
    /// # Panics
    /// Panics if there is no value.
    #[track_caller]
    pub fn setting(&mut self, name: &str, values: impl IntoIterator<Item = impl Display>) {
        let values = Vec::from_iter(values.into_iter().map(|value| value.to_string()));
        assert!(!values.is_empty(), "the setting {name:?} needs at least one value");
        self.settings.insert(name.to_owned(), values);
    }

    /// Returns the value of every setting, given some of them.
    #[doc(hidden)] // Internal.
    pub fn settings_with(&self, given: &Settings) -> Settings {
        settings::complete(&self.settings, given)
    }

    /// The properties that a user can declare and that affect a run, each with its name.
    #[doc(hidden)] // Internal.
    pub fn properties(&self) -> Vec<(&'static str, &dyn Debug)> {
        let semantics = named_fields!(
            &self.semantics,
            Semantics {
                configuration,
                writes,
                acknowledgement,
                links,
                removed_server,
                removed_leader_stays,
                steps_down_as_etcd,
                confirms_answers,
                answers_every_request,
                deviations,
                notices
            }
        );
        let setup = named_fields!(
            &self.setup,
            Setup {
                election_ticks,
                cluster_sizes,
                founding_entry,
                lacks_learners,
                lacks_persistence,
                never_reuses_ids,
                allows_empty_rejoin,
                commit_quorum,
                recovery_factor
            }
        );
        let others = named_fields!(self, Declaration {
            members_change, endures, enforces, is_preemptible, claims_snapshots, leases_assume_no_drift
        } ignoring {
            semantics, setup, options, settings, moments, vocabulary, untold_settings, has_chosen_configuration,
            handles_disk_errors, hears_of_failed_syncs, keeps_state, takes_requests, service, integration
        });
        [&semantics[..], &setup, &others].concat()
    }

    /// Whether the implementation runs in subprocesses. If so, its name is a command line.
    pub fn is_program(&self) -> bool {
        self.integration.is_program()
    }

    /// Whether a server may start as a learner. The pipe's basic protocol, without membership changes, has none.
    #[doc(hidden)] // Internal.
    pub fn knows_learners(&self) -> bool {
        let has_basic_protocol = self.is_program() && !self.members_change;
        !self.setup.lacks_learners && !has_basic_protocol
    }

    /// What the checks can observe of the implementation.
    #[doc(hidden)] // Internal.
    #[inline]
    pub fn visible(&self) -> Visible {
        self.integration.visible()
    }

    /// Whether the implementation has said that it supports membership changes. For an `Adapter` and a `Server`,
    /// [`members_change`](Self::members_change) is only the default.
    pub fn claims_changes(&self) -> bool {
        let is_opt_in =
            matches!(self.integration, Integration::Program | Integration::GoLibrary | Integration::Tokio);
        is_opt_in && self.members_change
    }

    #[doc(hidden)] // Internal.
    pub fn for_each_field(&mut self, fields: &mut impl DeclaredFields) {
        // The pipe works out by itself what is ignored here.
        let Self {
            semantics,
            setup,
            members_change,
            endures,
            enforces,
            options,
            moments,
            vocabulary,
            settings: _,
            handles_disk_errors: _,
            hears_of_failed_syncs: _,
            keeps_state: _,
            takes_requests: _,
            leases_assume_no_drift: _,
            is_preemptible: _,
            claims_snapshots: _,
            untold_settings: _,
            has_chosen_configuration: _,
            service: _,
            integration: _,
        } = self;
        let Setup {
            election_ticks,
            cluster_sizes,
            founding_entry,
            lacks_learners,
            lacks_persistence,
            never_reuses_ids,
            allows_empty_rejoin,
            commit_quorum,
            recovery_factor,
        } = setup;
        fields.field("members_change", members_change);
        fields.field("semantics", semantics);
        fields.field("endures", endures);
        fields.field("enforces", enforces);
        fields.field("options", options);
        fields.names("moments", moments);
        fields.field("vocabulary", vocabulary);
        fields.field("election_ticks", election_ticks);
        fields.field("cluster_sizes", cluster_sizes);
        fields.field("founding_entry", founding_entry);
        fields.field("lacks_learners", lacks_learners);
        fields.field("lacks_persistence", lacks_persistence);
        fields.field("never_reuses_ids", never_reuses_ids);
        fields.field("allows_empty_rejoin", allows_empty_rejoin);
        fields.field("commit_quorum", commit_quorum);
        fields.field("recovery_factor", recovery_factor);
    }
}
