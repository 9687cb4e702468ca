//! One start of a service, as [its process](crate::process) sees it: a Go service, or a binary with its client.

use wavetank_process::Context;

use crate::{
    child::{Child, Ended, Start},
    record::{Order, Record, Report},
    system::System,
};

/// Starts a service. Its first input is the [order](Start::order) to start.
pub(crate) type Launcher = Box<dyn Fn(&Start<'_>) -> Result<Box<dyn Running>, Ended>>;

/// Its real processes are killed when this is dropped.
pub(crate) trait Running {
    fn begin_input(&mut self, input: &Record<Order>, system: &mut dyn System) -> Result<(), Ended>;

    /// Serves system calls until there is another report. The last one for an input is [`Report::Idle`].
    fn next_report(
        &mut self,
        system: &mut dyn System,
        context: &mut Context<'_>,
    ) -> Result<Record<Report>, Ended>;

    /// Whether something may have happened in the kernel that wakes a thread.
    fn needs_input(&self, system: &dyn System) -> bool;

    /// Lets it stop looking for places at which to hold a thread.
    fn end_preemption(&mut self) -> Result<(), Ended>;
}

impl Running for Child {
    fn begin_input(&mut self, input: &Record<Order>, system: &mut dyn System) -> Result<(), Ended> {
        system.prepare_input(self, input.first);
        self.begin(input)
    }

    fn next_report(
        &mut self,
        system: &mut dyn System,
        context: &mut Context<'_>,
    ) -> Result<Record<Report>, Ended> {
        let now = context.now().0;
        loop {
            let Some(record) = system.serve(self.next()?, self, context)? else { continue };
            if record.kind != Report::Idle || !system.has_urgent_news() {
                return Ok(record);
            }
            // This continues the same input, whose limits end an endless loop.
            system.prepare_input(self, now);
            self.answer(&Record::new(Order::Timer, now, 0, []))?;
        }
    }

    fn needs_input(&self, system: &dyn System) -> bool {
        system.has_urgent_news()
    }

    fn end_preemption(&mut self) -> Result<(), Ended> {
        self.stop_watching()
    }
}
