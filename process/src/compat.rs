//! Names of earlier releases. Each is re-exported at its old path.

#[doc(hidden)]
pub use crate::process::Choose as Chance;

pub(crate) mod message {
    #[doc(hidden)]
    pub use crate::message::render_value as words;
}
