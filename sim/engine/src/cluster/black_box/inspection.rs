//! Looks into the servers of a service, for a dump or for the report of a stall.

use crate::{
    checking::names,
    cluster::{Cluster, dump},
};

impl Cluster {
    /// Takes the dump once its event has passed. Call this only between events.
    pub(in crate::cluster) fn dump_if_due(&mut self) {
        if self.world.keeps_trace() && dump::update(|dump| dump.wanted <= self.shown_events()) == Some(true) {
            self.finish_dump();
        }
    }

    pub(in crate::cluster) fn inspect_at_end(&mut self) {
        if self.service().is_none() || !self.world.keeps_trace() {
            return;
        }
        self.finish_dump();
        if self.violation().is_some_and(|violation| names::is_about_inaction(&violation.check)) {
            let stacks = self.ids().map(|id| (id, self.simulated[id].stacks(self.world.now))).collect();
            if let Some(backdrop) = self.world.backdrop() {
                backdrop.stacks = stacks;
            }
        }
    }

    fn finish_dump(&mut self) {
        dump::update(|dump| {
            for id in self.ids() {
                let has_failed =
                    self.violation().is_some_and(|it| it.ends_process() && it.about.servers.contains(&id));
                dump.server(id).disk = self.simulated[id].present_files(has_failed);
                dump.server(id).stacks = self.simulated[id].stacks(self.world.now);
            }
            dump.calls.clone_from(&self.world.service.history.calls);
            dump.history = self.recorder().write().unwrap_or_default();
            dump.taken_at = Some(self.shown_events());
        });
    }
}
