//! The steps that only a service can take.

use super::{Cluster, Played, Player, Server, Span, possible};

impl Player {
    /// Tells the processes that the script has no `preempt`, which makes a service a fifth faster.
    #[doc(hidden)] // Internal.
    pub fn stop_preempting(&mut self) {
        self.cluster.stop_preempting();
    }

    pub(super) fn run_until_disk(&mut self, server: Server, name: &str, nth: usize, within: Span) -> Played {
        possible(self.cluster.service().is_some(), "this step needs a service")?;
        let server = self.scene().id(server)?;
        let first = self.cluster.server(server).next_file_operation();
        let has_begun = |cluster: &Cluster| {
            let mut alike =
                cluster.server(server).file_operations()[first..].iter().filter(|other| *other == name);
            alike.nth(nth - 1).is_some()
        };
        let until = self.cluster.now() + within;
        self.pass(until, |scene| has_begun(scene.cluster))?;
        if !has_begun(&self.cluster) {
            self.cluster.run_to(until);
            // The next step interrupts nothing, so a pass says little about this operation.
            self.skipped.push(self.number);
        }
        Ok(())
    }
}
