//! Aliases for names used in earlier releases. Each module is re-exported at its old path.

pub(crate) mod network {
    #[doc(hidden)]
    pub use crate::network::connecting_member as caller;
}
