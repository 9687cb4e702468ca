//! The operating system of a server, as the rest of this crate sees it.

use std::any::Any;

use wavetank_process::{Context, raft_core::NodeId, service::Remains};

use crate::{
    child::{Child, Ended},
    record::{Order, Record, Report},
};

/// Gives a child its files and sockets. It outlives a child that exits as expected. Several methods return
/// an input, if the child needs one.
pub(crate) trait System: Any {
    /// Handles a record that concerns files or sockets. Returns what is left for the caller to handle.
    fn serve(
        &mut self,
        record: Record<Report>,
        child: &mut Child,
        context: &mut Context<'_>,
    ) -> Result<Option<Record<Report>>, Ended>;

    /// Handles a message from another server.
    fn receive(&mut self, from: NodeId, message: &[u8], has_child: bool, now: u64) -> Option<Record<Order>>;

    /// Fires timers. It is called until it returns `None`.
    fn wake(&mut self, context: &mut Context<'_>) -> Option<Record<Order>>;

    /// Sends the messages that are due.
    fn send(&mut self, context: &mut Context<'_>);

    fn deadline(&self) -> Option<u64>;

    /// The child has exited, and another one will start.
    fn end_process(&mut self);

    /// A digest of what was written to files. Messages and replies are in the run's hash anyway.
    fn digest(&self) -> u64;

    /// Queues what the child must know before its next input.
    fn prepare_input(&mut self, _child: &mut Child, _now: u64) {}

    /// Whether an idle child has goroutines to wake.
    fn has_urgent_news(&self) -> bool {
        false
    }

    /// Whether the whole process waits for the sync with this number.
    fn waits_for_sync(&self, _sync: u64) -> bool {
        true
    }

    /// A sync has ended for which only one goroutine waits.
    fn end_sync(&mut self, _sync: u64, _now: u64) -> Option<Record<Order>> {
        None
    }

    fn remains(&self) -> Option<Remains> {
        None
    }
}
