//! The steps that only a service can take.

use wavetank_process::{counter::Counter, lack::Lack, service::Function};

use super::{Cluster, Played, Player, Server, Span, Step, possible};

impl Player {
    /// Tells the processes that the script has no `preempt`, which makes a service a fifth faster.
    pub fn stop_preempting(&mut self) {
        self.cluster.stop_preempting();
    }

    /// Adds the step `recover` if the service has a check, which relies on the final reads of that phase.
    pub fn recover_for_check(&mut self) {
        let has_check = self.cluster.service().is_some_and(|service| service.has(Function::Check));
        if has_check && self.recovery.is_none() {
            self.announce(&Step::Recover, "recover".to_owned());
            // This step is always possible.
            _ = self.take(&Step::Recover);
        }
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
            self.skipped.push(self.number);
            let doubt = format!(
                "{server} did not begin {name:?} within {within}, so the step after `run_until_disk` interrupted \
                 nothing. Correct the step, or remove it if the service has no such operation"
            );
            self.cluster.increment(Counter::Lack(Lack::doubt(doubt)));
        }
        Ok(())
    }
}
