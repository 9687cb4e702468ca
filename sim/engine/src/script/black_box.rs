//! What conditions cannot know about a service.

use super::scene::{Evaluation, Instead, Scene};

impl Scene<'_> {
    pub(super) fn require_reported_leaders(&self) -> Evaluation {
        if self.cluster.service().is_none() {
            return Ok(());
        }
        let advice = "a service does not report whom it follows: use `leader` or `role`";
        Err(Instead::Unjudged(advice.to_owned()))
    }
}
