//! Derives everything that lists the fields of a [`Declaration`](super::Declaration) from its definition, so that no
//! list can omit one.
//!
//! A field is written as `pub name: Type = default, pipe: HOW, diff: HOW;`. `pipe` says how a program declares it in
//! its answer to `start`, and `diff` how two builds are compared. Each `HOW` is a function of the module of that name:
//!
//! | `HOW` | meaning |
//! |---|---|
//! | `whole` | as one value, under the field's name |
//! | `each_field` | each field of this struct under its own name |
//! | `names` | like `whole`, for a static list of names |
//! | `no` | the pipe works the value out by itself; `diff` ignores it, because it only concerns reports |

use std::fmt::Debug;

use serde::de::DeserializeOwned;

use crate::{options::Setup, semantics::Semantics};

/// A visitor that receives each declarable field along with its name in the pipe protocol.
pub trait DeclaredFields {
    /// Visits a field.
    fn field<T: DeserializeOwned>(&mut self, name: &'static str, value: &mut T);

    /// Visits a list of names with a static lifetime.
    fn names(&mut self, name: &'static str, value: &mut &'static [&'static str]);
}

/// The name and the value of a field.
pub(crate) type Property<'a> = (&'static str, &'a dyn Debug);

macro_rules! declaration {
    (
        $(#[$about:meta])*
        pub struct $name:ident {
            $($(#[$field_about:meta])* pub $field:ident: $type:ty = $default:expr, pipe: $pipe:ident, diff: $diff:ident;)+
        }
    ) => {
        $(#[$about])*
        pub struct $name { $($(#[$field_about])* pub $field: $type,)+ }

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: $default,)+ }
            }
        }

        impl $name {
            /// Visits the fields that a program on the pipe can declare.
            #[doc(hidden)] // Internal.
            pub fn for_each_field(&mut self, visitor: &mut impl DeclaredFields) {
                $(fields::pipe::$pipe(visitor, stringify!($field), &mut self.$field);)+
            }

            /// The properties that affect a run, each with its name.
            #[doc(hidden)] // Internal.
            pub fn properties(&self) -> Vec<fields::Property<'_>> {
                [$(fields::diff::$diff(stringify!($field), &self.$field)),+].concat()
            }
        }
    };
}
pub(super) use declaration;

pub(super) mod pipe {
    use super::{DeclaredFields, DeserializeOwned, Nested};

    pub(crate) fn whole(
        visitor: &mut impl DeclaredFields,
        name: &'static str,
        value: &mut impl DeserializeOwned,
    ) {
        visitor.field(name, value);
    }

    pub(crate) fn each_field(visitor: &mut impl DeclaredFields, _: &str, value: &mut impl Nested) {
        value.for_each_field(visitor);
    }

    pub(crate) fn names(
        visitor: &mut impl DeclaredFields,
        name: &'static str,
        value: &mut &'static [&'static str],
    ) {
        visitor.names(name, value);
    }

    pub(crate) fn no<T>(_: &mut impl DeclaredFields, _: &str, _: &mut T) {}
}

pub(super) mod diff {
    use super::{Debug, Nested, Property};

    pub(crate) fn whole<'a>(name: &'static str, value: &'a dyn Debug) -> Vec<Property<'a>> {
        vec![(name, value)]
    }

    pub(crate) fn each_field<'a>(_: &str, value: &'a impl Nested) -> Vec<Property<'a>> {
        value.properties()
    }

    pub(crate) fn no<T>(_: &str, _: &T) -> Vec<Property<'static>> {
        Vec::new()
    }
}

/// A struct in a declaration whose fields have names of their own.
pub(crate) trait Nested {
    fn for_each_field(&mut self, visitor: &mut impl DeclaredFields);

    fn properties(&self) -> Vec<Property<'_>>;
}

/// Implements [`Nested`]. It does not compile unless every field is listed.
macro_rules! nested {
    ($type:ident: $($field:ident),+) => {
        impl Nested for $type {
            fn for_each_field(&mut self, visitor: &mut impl DeclaredFields) {
                $(visitor.field(stringify!($field), &mut self.$field);)+
            }

            fn properties(&self) -> Vec<Property<'_>> {
                let Self { $($field),+ } = self;
                vec![$((stringify!($field), $field as &dyn Debug)),+]
            }
        }
    };
}

nested! {
    Semantics: configuration, writes, acknowledgement, links, removed_server, removed_leader_stays, steps_down_as_etcd,
    confirms_answers, answers_every_request, deviations, notices
}

nested! {
    Setup: election_ticks, cluster_sizes, founding_entry, lacks_learners, lacks_persistence, never_reuses_ids,
    allows_empty_rejoin, commit_quorum, recovery_factor
}
