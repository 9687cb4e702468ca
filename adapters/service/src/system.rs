//! The operating system of a server, as its supervisor sees it.

use wavetank_process::{
    Boot, Context, Service,
    raft_core::NodeId,
    service::{Instruction, Notice, Remains},
};

use crate::messages::ServiceInput;

/// Has a server's files and sockets. It outlives a service that exits as expected.
pub(crate) trait System: 'static {
    fn boot(boot: &Boot, declared: &Service, seed: u64) -> Self;

    /// Handles a message from another server. Returns `true` if the service must be woken immediately.
    fn receive(&mut self, from: NodeId, message: &[u8], has_child: bool, now: u64) -> bool;

    /// Fires timers. If it returns `true`, the service is woken, and then this is called again.
    fn fire_timers(&mut self, context: &mut Context<'_>) -> bool;

    /// Sends the messages that are due.
    fn send(&mut self, context: &mut Context<'_>);

    fn deadline(&self) -> Option<u64>;

    /// The service has exited, and will start again.
    fn end_process(&mut self);

    /// A digest of what was written to files. Messages and replies are in the run's hash anyway.
    fn digest(&self) -> u64;

    /// Whether a thread waits for a sync while the others continue.
    fn is_syncing(&self) -> bool {
        false
    }

    /// Whether the whole process waits for the sync with this number.
    fn waits_for_sync(&self, _sync: u64) -> bool {
        true
    }

    /// A sync has ended for which only one thread waits. Returns the input that wakes it.
    fn end_sync(&mut self, _sync: u64) -> Option<ServiceInput<'static>> {
        None
    }

    /// Takes an instruction that concerns the system, before the service starts.
    fn prepare(&mut self, _: Instruction) {}

    fn take_notices(&mut self) -> Vec<Notice> {
        Vec::new()
    }

    /// Returns the path and the text of the last write of text to a file, unless the process has logged since.
    fn take_last_text(&mut self) -> Option<(String, String)> {
        None
    }

    fn remains(&self) -> Option<Remains> {
        None
    }
}
