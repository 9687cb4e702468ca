//! Access to the threads of a subprocess: the goroutines of a Raft in Go, or the threads of a service.

use crate::{preemption::Preemption, service::Thread};

/// Threads that the simulator can preempt, and whose stacks it can show.
pub trait Threads {
    /// Returns the preemption state. The process receives an [`Input::Timer`](crate::Input::Timer)
    /// after new orders are added.
    fn preemption(&mut self) -> &mut Preemption;

    /// Returns the threads with their stacks, or those at the end of the process. This may affect how
    /// the process would continue.
    fn stacks(&mut self) -> Vec<Thread>;
}
