//! What servers run, for [`Harness::implementation`](crate::Harness::implementation) and
//! [`Harness::new`](crate::Harness::new). The other constructors of a harness call these functions for you.

#[doc(inline)]
pub use wavetank_sim::cluster::implementation::{
    Audit, Implementation, Upgrade, built_in, custom_replica, piped, replica, server,
};
