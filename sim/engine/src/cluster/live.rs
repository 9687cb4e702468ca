//! Passes on the events of a trace while its run is still in progress, since a run may never end.
//!
//! Invariant: the receiver gets a prefix of one cluster's trace. Copies of that cluster send nothing.

use std::{cell::Cell, sync::mpsc::Sender};

use super::event::Event;

thread_local! {
    /// Waits here for the next cluster with a trace, which seeds, scenarios and saved runs each create differently.
    static UNCLAIMED: Cell<Option<Sender<Event>>> = const { Cell::new(None) };
}

/// Calls `play`, and sends the events of the first cluster with a trace that it creates.
pub fn send_trace<T>(sender: Sender<Event>, play: impl FnOnce() -> T) -> T {
    /// Closes an unused channel, also after a panic. Its receiver would otherwise wait for ever.
    struct Closer;
    impl Drop for Closer {
        fn drop(&mut self) {
            UNCLAIMED.set(None);
        }
    }
    let _closer = Closer;
    UNCLAIMED.set(Some(sender));
    play()
}

#[derive(Debug)]
pub(super) struct LiveTrace {
    sender: Sender<Event>,
    sent: usize,
}

impl LiveTrace {
    pub(super) fn claim() -> Option<Self> {
        UNCLAIMED.take().map(|sender| Self { sender, sent: 0 })
    }

    /// Sends the events that are new.
    pub(super) fn update(&mut self, trace: &[Event]) {
        for event in trace.iter().skip(self.sent) {
            // The receiver may have stopped early, which must not affect the run.
            _ = self.sender.send(event.clone());
            self.sent += 1;
        }
    }
}
