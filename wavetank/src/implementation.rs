//! What servers run, for [`Harness::implementation`](crate::Harness::implementation) and
//! [`Harness::new`](crate::Harness::new). The other constructors of a harness call these functions for you.

#[doc(inline)]
pub use wavetank_built_in::built_in;
#[cfg(feature = "pipe")]
#[doc(inline)]
pub use wavetank_built_in::piped;
#[doc(inline)]
pub use wavetank_sim::cluster::implementation::{
    Audit, Implementation, Upgrade, custom_replica, replica, server,
};
