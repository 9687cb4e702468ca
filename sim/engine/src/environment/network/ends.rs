//! The key by which each message finds its link.

use std::hash::{Hash, Hasher};

use super::Endpoint;

/// The sender and the receiver of a link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Ends(pub(super) Endpoint, pub(super) Endpoint);

/// Hashes one word. The derived implementation would hash four.
impl Hash for Ends {
    fn hash<H: Hasher>(&self, state: &mut H) {
        state.write_u64(self.0.subject().rotate_left(16) ^ self.1.subject());
    }
}
