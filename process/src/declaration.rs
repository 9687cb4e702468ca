//! Everything that an implementation declares about itself, as one value.
//!
//! An adapter is asked for it once, before the first run. Every way to connect a Raft has a function
//! `declare` that may change it, so a new declaration is a field here, and nothing in those traits.
//! The compiler then asks for its name in the pipe, in `for_each_field`. If it describes the design of
//! a Raft, it is a field of [`Semantics`], which every check sees. A check gets another field through
//! `ObservedServer::declare`.
//!
//! Outside Rust, add it to `Program` in `adapters/go`, and to `docs/any-language.md`. In a rolling
//! upgrade, the cluster has the value of the old version, unless `Derived::declaration` combines the two.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, de::DeserializeOwned};

use crate::{
    options::Setup,
    semantics::{LastingFault, Semantics},
};

/// What an implementation declares about itself.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Declaration {
    /// Where its design differs from etcd's.
    pub semantics: Semantics,
    /// What it demands of its clusters.
    pub setup: Setup,
    /// Whether the members of its cluster can change. If not, random runs ask for no changes.
    pub members_change: bool,
    /// The faults of a minority that do not keep the other servers from serving clients. Some random
    /// runs end with one of these faults.
    pub endures: BTreeSet<LastingFault>,
    /// The rules whose warnings fail a run. This demands only as much of a rule as holds in every
    /// design. A declaration in [`Semantics`] demands more.
    pub enforces: BTreeSet<String>,
    /// The names of its coverage points. A test fails if no run reaches one of them.
    pub moments: &'static [&'static str],
    /// What its authors call the things that reports speak of.
    pub vocabulary: Vocabulary,
    /// Whether it is a program behind the pipe. Its name is then a command line.
    pub is_program: bool,
    /// Whether its threads can be held between their critical sections.
    pub is_preemptible: bool,
    /// The settings of a scenario's cluster that do not reach it. Reports leave them out.
    pub untold_settings: Vec<&'static str>,
    /// Whether [`Semantics::configuration`] was chosen, even if it has the default value. No hint
    /// advises the other value then.
    pub has_chosen_configuration: bool,
}

impl Default for Declaration {
    fn default() -> Self {
        Self {
            semantics: Semantics::default(),
            setup: Setup::default(),
            members_change: true,
            endures: BTreeSet::new(),
            enforces: BTreeSet::new(),
            moments: &[],
            vocabulary: Vocabulary::default(),
            is_program: false,
            is_preemptible: false,
            untold_settings: Vec::new(),
            has_chosen_configuration: false,
        }
    }
}

/// What the authors of an implementation call the things that reports speak of.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(default, deny_unknown_fields)]
#[non_exhaustive]
pub struct Vocabulary {
    /// Whether their servers count from 0: n1 is their server 1, and the last one their server 0.
    pub last_server_is_zero: bool,
    /// Words of reports, each with what it means in their code. A report explains those that it uses.
    pub words: BTreeMap<String, String>,
}

/// Gets each field that a program may declare, with its name in the pipe.
#[doc(hidden)]
pub trait DeclaredFields {
    fn field<T: DeserializeOwned>(&mut self, name: &'static str, value: &mut T);

    /// A list of names that last as long as the process.
    fn names(&mut self, name: &'static str, value: &mut &'static [&'static str]);
}

impl Declaration {
    #[doc(hidden)]
    pub fn for_each_field(&mut self, fields: &mut impl DeclaredFields) {
        // The pipe works out by itself what is ignored here.
        let Self {
            semantics,
            setup,
            members_change,
            endures,
            enforces,
            moments,
            vocabulary,
            is_program: _,
            is_preemptible: _,
            untold_settings: _,
            has_chosen_configuration: _,
        } = self;
        let Setup { election_ticks, cluster_sizes, founding_entry, lacks_learners, lacks_persistence } =
            setup;
        fields.field("members_change", members_change);
        fields.field("semantics", semantics);
        fields.field("endures", endures);
        fields.field("enforces", enforces);
        fields.names("moments", moments);
        fields.field("vocabulary", vocabulary);
        fields.field("election_ticks", election_ticks);
        fields.field("cluster_sizes", cluster_sizes);
        fields.field("founding_entry", founding_entry);
        fields.field("lacks_learners", lacks_learners);
        fields.field("lacks_persistence", lacks_persistence);
    }
}
