//! Names from earlier releases. Each module is re-exported at its old path.

/// `simulated::disk`, as the second release had it.
pub(crate) mod simulated_disk {
    // The variants and methods are those of the present types.
    #[doc(hidden)]
    pub use crate::disk::{Naming, Operation, Tree as Names};

    /// A numeric file id.
    #[doc(hidden)]
    pub type FileId = u64;

    /// A path relative to the root.
    #[doc(hidden)]
    pub type Name = String;
}
