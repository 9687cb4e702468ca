//! Names from earlier releases, each re-exported at its old path.

#[doc(hidden)]
pub use crate::process::Choose as Chance;

pub(crate) mod message {
    #[doc(hidden)]
    pub use crate::message::render_value as words;
}
