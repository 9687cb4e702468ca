//! The properties that an implementation declares about itself, collected in a single value.
//!
//! An adapter is queried for its declaration once, before the first run. Every integration trait
//! has a `declare` function that can modify it, so a new property only needs a field here and no
//! changes to those traits. Each field states its default, and how the pipe and `diff` treat it: see
//! `declaration/fields.rs`. A property that describes the design of a Raft belongs in [`Semantics`],
//! which is visible to every check. What follows from the integration belongs in `integration.rs`.
//!
//! For other languages, also add the property to `Program` in `adapters/go` and to
//! `docs/protocol.md`. During a rolling upgrade, the cluster uses the old version's value
//! unless `Derived::declaration` combines the two.

mod fields;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Display,
};

use serde::Deserialize;

use crate::{
    integration::{Integration, Visible},
    options::{RaftOption, Setup},
    semantics::{LastingFault, Semantics},
    service::Service,
    settings::{self, SettingValues, Settings},
};
pub use fields::DeclaredFields;
use fields::declaration;

declaration! {
    /// The properties that an implementation declares about itself.
    #[derive(Clone, Debug, PartialEq, Eq)]
    #[non_exhaustive]
    pub struct Declaration {
        /// The ways in which the implementation's design differs from etcd's.
        pub semantics: Semantics = Semantics::default(), pipe: whole, diff: each_field;
        /// The implementation's requirements for the cluster setup.
        pub setup: Setup = Setup::default(), pipe: each_field, diff: each_field;
        /// Whether membership changes are supported. If not, random runs do not request any.
        pub members_change: bool = true, pipe: whole, diff: whole;
        /// The lasting faults that the implementation tolerates: while a minority of servers has such a
        /// fault, the rest must keep serving clients. Some random runs end with one of these faults.
        pub endures: BTreeSet<LastingFault> = BTreeSet::new(), pipe: whole, diff: whole;
        /// The rules whose warnings are treated as failures. They also apply if a trial finds that they are for
        /// another design.
        pub enforces: BTreeSet<String> = BTreeSet::new(), pipe: whole, diff: whole;
        /// The options that the implementation follows. A search fails if one of them has no effect. Other options
        /// without an effect are only listed as not tested.
        pub options: BTreeSet<RaftOption> = BTreeSet::new(), pipe: whole, diff: whole;
        /// The implementation's own settings. Add one with [`setting`](Self::setting).
        pub settings: SettingValues = SettingValues::new(), pipe: no, diff: whole;
        /// The names of the implementation's coverage points. A test fails if any of them is never
        /// reached.
        pub moments: &'static [&'static str] = &[], pipe: names, diff: no;
        /// The implementation's own terminology, for use in reports.
        pub vocabulary: Vocabulary = Vocabulary::default(), pipe: whole, diff: no;
        /// Whether all disk errors reach the implementation. Otherwise, random runs do not inject any.
        #[doc(hidden)] // Internal.
        pub handles_disk_errors: bool = true, pipe: no, diff: whole;
        /// Whether failed syncs reach it. Blocking code gets those, but no other disk errors.
        #[doc(hidden)] // Internal.
        pub hears_of_failed_syncs: bool = true, pipe: no, diff: whole;
        /// Whether its state machine is on disk, like a [`Database`](crate::Database). If so, random runs also shut
        /// servers down gracefully.
        #[doc(hidden)] // Internal.
        pub keeps_state: bool = false, pipe: no, diff: whole;
        /// Whether it understands every [operator request](crate::Control), even if it refuses some. Otherwise, random
        /// runs only request leadership transfers and membership changes.
        #[doc(hidden)] // Internal.
        pub takes_requests: bool = false, pipe: no, diff: whole;
        /// Whether the library's leases, which an application may choose to use, assume that clocks do not drift.
        #[doc(hidden)] // Internal.
        pub leases_assume_no_drift: bool = false, pipe: no, diff: whole;
        /// Whether the implementation's threads can be preempted between critical sections.
        pub is_preemptible: bool = false, pipe: no, diff: whole;
        /// Whether the implementation has said that it takes a snapshot on request, so that it must not refuse all.
        pub claims_snapshots: bool = false, pipe: no, diff: whole;
        /// The cluster settings of a scenario that are not passed to the implementation. They are
        /// omitted from reports.
        pub untold_settings: Vec<&'static str> = Vec::new(), pipe: no, diff: no;
        /// Whether [`Semantics::configuration`] was set explicitly, even if only to the default value.
        /// If so, hints never suggest the other value.
        pub has_chosen_configuration: bool = false, pipe: no, diff: no;
        /// Set if the implementation is a service, whose terms, log and messages the checks cannot read.
        #[doc(hidden)] // Internal.
        pub service: Option<&'static Service> = None, pipe: no, diff: whole;
        /// How the implementation is connected to the simulator.
        #[doc(hidden)] // Internal.
        pub integration: Integration = Integration::Adapter, pipe: no, diff: whole;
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
}
